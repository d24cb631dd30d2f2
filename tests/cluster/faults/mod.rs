//! Faults: crashed actors, and killed and frozen nodes, lose no data.

mod actor_tree;
mod failover;
mod quorum;
