//! Thread affinity: moves the task of a connection to the worker of its user's shard.
//!
//! Any worker can accept a connection. After the move, deliveries and acknowledgements cross no
//! thread on the node that leads the shard. The shards also spread the connections evenly over the
//! workers. The socket follows its task with the next read (`http/idle_timeout.rs`).
//! In the run queue of its new thread, the task ranks before connections that have not logged in.

use std::sync::Arc;

use actors::ids::ShardId;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use crate::run_queue::{self, Queued, Rank};

/// Channel by which a connection names the shard of its user. `None` if the task does not move.
pub(super) type ShardReport = Option<oneshot::Sender<ShardId>>;

/// Starts the task of a connection on this thread, and moves it when it reports a shard.
pub(super) fn spawn<F>(workers: &Arc<[Handle]>, connection: impl FnOnce(ShardReport) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let (report, shard) = oneshot::channel();
    let (mut connection, workers) = (Box::pin(connection(Some(report))), Arc::clone(workers));
    run_queue::spawn(Rank::New, async move {
        let shard = tokio::select! {
            // In this order, the task moves in the turn of its login.
            biased;
            () = &mut connection => return,
            Ok(shard) = shard => shard,
        };
        let worker = workers.get(usize::from(shard.0) % workers.len().max(1));
        let worker = worker.cloned().unwrap_or_else(Handle::current);
        worker.spawn(Queued::new(Rank::LoggedIn, connection));
    });
}

#[cfg(test)]
mod tests {
    use tokio::runtime::Builder;

    use super::*;

    #[tokio::test]
    async fn a_connection_continues_on_the_worker_of_its_shard() {
        let other = Builder::new_multi_thread().worker_threads(1).build().unwrap();
        let (here, (done, moved_to)) = (Handle::current().id(), oneshot::channel());
        spawn(&[Handle::current(), other.handle().clone()].into(), |report| async move {
            report.unwrap().send(ShardId(7)).unwrap();
            for _ in 0..10 {
                tokio::task::yield_now().await;
            }
            done.send(Handle::current().id()).unwrap();
        });
        assert_ne!(moved_to.await.unwrap(), here);
        other.shutdown_background();
    }
}
