//! Operations tests: the procedures of operators, damaged machines and limits, with real processes.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a failed test panics"
)]

mod accounts;
mod commands;
mod connections;
mod faults;
mod files;
mod load;
mod shares;
mod sweep_switch;

use testkit::cluster::{ClusterLease, SharedCluster};

testkit::program_under_test!();

/// Returns the cluster with the default settings that all tests without node failures share.
async fn shared() -> ClusterLease {
    static CLUSTER: SharedCluster = SharedCluster::new();
    CLUSTER.get(ROOKERY, "").await
}
