//! Quiescence: the wait until a cluster has no work left.

use serde_json::Value;

use super::Cluster;
use super::probe::metric;
use crate::client::web;
use crate::deadline::eventually;

impl Cluster {
    /// Waits until the running nodes have finished all work from before the call:
    ///
    /// - the preferred replica leads each shard, or another one if that replica has no process,
    /// - each running replica has the whole log of its shard,
    /// - no message between shards waits, such as the sender's copy or a receipt.
    ///
    /// Takes at least a second. Needs a majority for each shard, no suspended node and no traffic.
    pub async fn settled(&self) {
        self.ready().await;
        let names: Vec<String> = self.lock().keys().cloned().collect();
        futures_util::future::join_all(names.iter().map(|name| self.measures_again(name))).await;
        eventually("the cluster should settle", || async {
            for name in &names {
                self.is_settled(name).await.then_some(())?;
            }
            Some(())
        })
        .await;
    }

    /// Waits until the figures of a node are newer than this call. A node measures once a second,
    /// and its next report can have begun already.
    async fn measures_again(&self, name: &str) {
        let reported_at = async || {
            let view = self.view(name).await;
            let own = view["nodes"].as_array()?.iter().find(|node| node["name"] == name)?;
            own["metrics"]["at"].as_u64()
        };
        let mut last = reported_at().await;
        for _ in 0..2 {
            let next = || async { reported_at().await.filter(|at| Some(*at) != last) };
            last = Some(eventually(&format!("node {name} should report its metrics"), next).await);
        }
    }

    async fn is_settled(&self, name: &str) -> bool {
        let (view, url) = (self.view(name).await, format!("{}/metrics", self.admin_url(name)));
        let metrics = web::get(&url).await.expect("the node answers").text;
        let shards = view["shards"].as_array().expect("shards");
        view["changing"] != true
            && metric(&metrics, "rookery_outbox_bytes") == Some(0.0)
            && shards.iter().all(|shard| self.is_shard_settled(shard))
    }

    fn is_shard_settled(&self, shard: &Value) -> bool {
        let runs = |node: &Value| node.as_str().is_some_and(|name| !self.has_ended(name));
        let replicas = shard["replicas"].as_array().expect("replicas");
        let (leader, preferred) = (&shard["leader"], &shard["replicas"][0]["node"]);
        let mut running = replicas.iter().filter(|replica| runs(&replica["node"]));
        runs(leader)
            && (leader == preferred || !runs(preferred))
            && running.all(|replica| replica["behind"] == 0)
    }
}
