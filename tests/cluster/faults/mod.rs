//! Faults: killed and frozen nodes lose no data.

mod failover;
mod quorum;
