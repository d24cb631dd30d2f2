//! Faulty cluster: three nodes whose links and disks can get [defects](super::defects).

use std::fmt::Write;
use std::fs;
use std::ops::Deref;

use super::config_edit::edited;
use super::defects::{Defect, Machine};
use super::faulty_disk::FaultyDisk;
use super::proxy::Proxy;
use super::{Cluster, Program};

/// Cluster of the nodes a, b and c.
pub struct FaultyCluster {
    cluster: Cluster,
    pub proxy: Proxy,
    disks: Vec<FaultyDisk>,
}

impl FaultyCluster {
    /// Starts the nodes with the product's timers, and waits until their leaders have settled.
    /// `edit` is for [`edited`].
    pub async fn start(program: Program, edit: &str) -> Self {
        let cluster = Cluster::prepared(program.with_product_timers(), 3, "");
        fs::write(cluster.config_file(), edited(&cluster, edit)).unwrap();
        let links: Vec<_> = cluster.config.nodes.iter().map(|node| node.cluster_listen).collect();
        let (proxy, mut disks) = (Proxy::start(&links, 0).await.unwrap(), Vec::new());
        for (from, name) in cluster.names().iter().enumerate() {
            let mut dials = String::new();
            for (to, other) in cluster.names().iter().enumerate() {
                writeln!(dials, "node.{other}.cluster_dial = '{}'", proxy.dial(from, to)).unwrap();
            }
            let config = cluster.config_file().with_file_name(format!("{name}.toml"));
            fs::write(&config, edited(&cluster, &dials)).unwrap();
            let mut command = program.command();
            disks.push(FaultyDisk::new(cluster.dir.path(), name).unwrap());
            disks[from].attach(&mut command);
            cluster.spawn_node(command, name, &config);
        }
        cluster.ready().await;
        Self { cluster, proxy, disks }
    }

    /// Returns the number of shards that each node leads, according to node a.
    pub async fn leads(&self) -> Vec<u64> {
        let view = self.view("a").await;
        view["nodes"].as_array().unwrap().iter().filter_map(|it| it["leads"].as_u64()).collect()
    }

    /// Gives node c, or its link to node b, a defect until `work` has ended.
    pub async fn during<T>(&self, defect: Defect, work: impl Future<Output = T>) -> T {
        let (process, disk, proxy) = (self.process("c"), &self.disks[2], &self.proxy);
        Machine { process, disk, proxy, index: 2, peer: 1 }.during(defect, work).await
    }
}

impl Deref for FaultyCluster {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}
