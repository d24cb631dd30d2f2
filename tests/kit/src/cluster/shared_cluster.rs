//! Shared cluster: one cluster for all tests that let no node fail.

use std::ops::Deref;
use std::sync::Arc;

use tokio::sync::OnceCell;

use super::{Cluster, Program};
use crate::capacity::{self, Load, Share};

/// Cluster for a static variable, started by its first user.
///
/// A static is never dropped. So the nodes stop at the end of their standard input, and the next run
/// removes their directory.
#[derive(Default)]
pub struct SharedCluster(OnceCell<Cluster>);

/// Use of a shared cluster by one test. Prints the nodes' logs if the test fails.
pub struct ClusterLease {
    cluster: &'static Cluster,
    _share: Arc<Share>,
}

impl SharedCluster {
    /// Returns a cluster that is not started.
    #[must_use]
    pub const fn new() -> Self {
        Self(OnceCell::const_new())
    }

    /// Returns the ready cluster. The first call starts three nodes with the product's defaults and
    /// additional settings.
    pub async fn get(&'static self, program: Program, settings: &str) -> ClusterLease {
        let share = capacity::reserve(Load::Light);
        let cluster = self.0.get_or_init(|| async {
            program.remove_old_directories();
            let mut cluster = Cluster::with(program.with_product_defaults(), 3, settings).await;
            // Each test brings its own share.
            cluster.share = None;
            cluster
        });
        ClusterLease { cluster: cluster.await, _share: share }
    }
}

impl Deref for ClusterLease {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        self.cluster
    }
}

impl Drop for ClusterLease {
    fn drop(&mut self) {
        self.cluster.show_logs_of_failure();
    }
}
