//! Program under test: the build under test, and its cluster for all tests without node failures.

use testkit::cluster::{ClusterLease, Program, SharedCluster};

/// Program that cargo has built for these tests.
pub(crate) const ROOKERY: Program =
    Program { path: env!("CARGO_BIN_EXE_rookery"), scratch: env!("CARGO_TARGET_TMPDIR") };

/// Returns the cluster with the default settings that all tests without node failures share.
pub(crate) async fn shared() -> ClusterLease {
    static CLUSTER: SharedCluster = SharedCluster::new();
    CLUSTER.get(ROOKERY, "").await
}
