//! Send check: `GET /sendz`, which fails whenever people cannot send messages.
//!
//! An idle node does not notice a hung disk. So the check also writes to a register.

use std::sync::Arc;
use std::time::{Duration, Instant};

use actors::clock;
use actors::router::Router as Cluster;
use axum::extract::State;
use axum::routing::get;
use axum::{Json, Router};
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::cluster_problems::{leaderless, lost_without_all};
use super::full_disks::refuses_messages;
use super::json_register::JsonRegister;
use super::settled_view::settled;
use super::unfit_nodes::has_hung_disk;
use super::{ClusterView, StatusSource};
use crate::api::{Code, Problem};

/// Time for which a result is used again. Anybody can ask, and each test writes to the disks.
const VALID_FOR: Duration = Duration::from_secs(5);
/// Time for the write.
const WRITE_WITHIN: Duration = Duration::from_secs(5);

/// Success, or a reason that the public may read.
type Verdict = Result<(), &'static str>;

/// Check on one node.
pub(crate) struct SendCheck {
    observed: Arc<dyn StatusSource>,
    writes: JsonRegister<u64>,
    last: Arc<Mutex<Option<(Instant, Verdict)>>>,
}

impl SendCheck {
    pub(crate) fn new(cluster: &Cluster, observed: Arc<dyn StatusSource>) -> Arc<Self> {
        Arc::new(Self {
            observed,
            writes: JsonRegister::new(cluster, "send-check/1"),
            last: Arc::default(),
        })
    }

    /// Returns the route for the client listener.
    pub(crate) fn routes(self: Arc<Self>) -> Router {
        let answer = async |State(check): State<Arc<Self>>| -> Result<Json<Value>, Problem> {
            let verdict = check.verdict().await;
            verdict.map_err(|reason| Problem::new(Code::Unavailable, reason).after(VALID_FOR))?;
            Ok(Json(json!({"status": "ok"})))
        };
        Router::new().route("/sendz", get(answer)).with_state(self)
    }

    pub(super) async fn verdict(self: Arc<Self>) -> Verdict {
        let mut last = Arc::clone(&self.last).lock_owned().await;
        if let Some((_, verdict)) = last.filter(|(at, _)| clock::monotonic() < *at + VALID_FOR) {
            return verdict;
        }
        // A caller that hangs up must not cause a further test.
        let test = async move {
            let verdict = self.test().await;
            *last = Some((clock::monotonic(), verdict));
            verdict
        };
        tokio::spawn(test).await.unwrap_or(Err("the node is stopping"))
    }

    async fn test(&self) -> Verdict {
        let view = settled(clock::monotonic(), || self.observed.cluster()).await;
        judge(&view)?;
        let count = |writes: &mut u64| Ok(std::mem::replace(writes, writes.wrapping_add(1)));
        match timeout(WRITE_WITHIN, self.writes.update(count)).await {
            Ok(Ok(_)) => Ok(()),
            _ => Err("the cluster confirms no write; see `rookery status`"),
        }
    }
}

fn judge(view: &ClusterView) -> Verdict {
    let hung = view.nodes.iter().filter(|node| has_hung_disk(node));
    let hung: Vec<&str> = hung.map(|node| node.name.as_str()).collect();
    if leaderless(view) > 0 {
        Err("shards have no leader; see `rookery status`")
    } else if view.nodes.iter().any(refuses_messages) {
        Err("a disk is nearly full; see `rookery status`")
    } else if !lost_without_all(view, &hung).is_empty() {
        Err("a disk does not answer; see `rookery status`")
    } else {
        Ok(())
    }
}
