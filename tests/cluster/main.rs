//! Cluster tests: real node processes and real sockets, with one module per guarantee.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a failed test panics"
)]

mod accounts;
mod connections;
mod faults;
mod files;
mod messages;
mod stored_data;

use testkit::cluster::{ClusterLease, SharedCluster};

testkit::program_under_test!();

/// Returns the cluster with the default settings that all tests without node failures share.
async fn shared() -> ClusterLease {
    static CLUSTER: SharedCluster = SharedCluster::new();
    CLUSTER.get(ROOKERY, "").await
}
