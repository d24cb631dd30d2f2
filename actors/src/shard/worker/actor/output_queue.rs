//! Output queue: collects the outputs of child actors, so that many share one message.
//!
//! A message of `ractor` costs more than most outputs do.

use std::sync::{Mutex, MutexGuard, PoisonError};

use ractor::ActorRef;

use crate::ids::NodeId;
use crate::shard::worker::Msg;

/// Message that causes no work. The public `Msg` cannot get a variant for this.
const WAKE_UP: Msg = Msg::Packets(NodeId(0), Vec::new());

/// Outputs that wait for a worker, which must call `take` before it handles any message. So no
/// message overtakes an earlier output. An output can overtake an earlier message.
#[derive(Default)]
pub(super) struct OutputQueue(Mutex<Vec<Msg>>);

impl OutputQueue {
    /// Adds an output. The first one wakes the worker.
    pub(super) fn push(&self, output: Msg, worker: &ActorRef<Msg>) {
        let mut waiting = self.lock();
        waiting.push(output);
        if waiting.len() == 1 && worker.cast(WAKE_UP).is_err() {
            waiting.clear();
        }
    }

    /// Returns the waiting outputs. The empty list `next` collects the following ones.
    pub(super) fn take(&self, next: Vec<Msg>) -> Vec<Msg> {
        std::mem::replace(&mut self.lock(), next)
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Msg>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
