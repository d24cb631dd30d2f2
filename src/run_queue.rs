//! Run queue: limits how many connections are ready to run on one thread.
//!
//! Owns      a queue for each thread, with the woken tasks of connections.
//! Promises  any other task of the thread, such as Raft's worker, timer or link, waits for at most
//!           `READY_MAX` connections. Logged-in clients go before new ones, and no task starves.
//! Never     delays a task while few are ready.
//! Fails by  nothing: a dropped task passes its place on.
//!
//! Tokio runs woken tasks in one line. A leader change wakes thousands of sockets, and each step of
//! an election would wait for all of them. So the waker of a connection takes one of a few places
//! in that line, or waits here until a task that begins to run passes its place on.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};

/// Maximum number of connections in Tokio's line: about a millisecond of work.
const READY_MAX: usize = 64;
/// Number of places from which waiting new connections get one.
const NEW_EVERY: u32 = 4;

// States of a task. They change only under the lock of its queue.
const IDLE: u8 = 0;
const WAITING: u8 = 1;
const READY: u8 = 2;
const ENDED: u8 = 3;

thread_local! {
    static QUEUE: Arc<Mutex<Queue>> = Arc::default();
}

/// Priority of a connection.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Rank {
    /// WebSocket whose client has shown a valid token.
    LoggedIn,
    /// Any other connection.
    New,
}

/// Future that is woken through the run queue of the thread that polls it first.
pub(crate) struct Queued<F> {
    future: Pin<Box<F>>,
    rank: Rank,
    task: Option<Arc<Task>>,
}

struct Task {
    queue: Arc<Mutex<Queue>>,
    /// Waker of Tokio.
    waker: Waker,
    rank: Rank,
    state: AtomicU8,
}

#[derive(Default)]
struct Queue {
    /// Number of tasks in Tokio's line.
    ready: usize,
    /// Waiting tasks by rank.
    waiting: [VecDeque<Arc<Task>>; 2],
    /// Number of places that were passed on.
    passed: u32,
}

/// Spawns the task of a connection on the present runtime.
pub(crate) fn spawn(rank: Rank, connection: impl Future<Output = ()> + Send + 'static) {
    tokio::spawn(Queued::new(rank, Box::pin(connection)));
}

impl<F> Queued<F> {
    /// Wraps a future, which must become a task of its own.
    pub(crate) const fn new(rank: Rank, future: Pin<Box<F>>) -> Self {
        Self { future, rank, task: None }
    }
}

impl<F: Future> Future for Queued<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let Self { future, rank, task } = self.get_mut();
        let task = task.get_or_insert_with(|| {
            let (queue, waker) = (QUEUE.with(Arc::clone), context.waker().clone());
            Arc::new(Task { queue, waker, rank: *rank, state: AtomicU8::new(IDLE) })
        });
        task.leave_line(IDLE);
        future.as_mut().poll(&mut Context::from_waker(&Waker::from(Arc::clone(task))))
    }
}

impl<F> Drop for Queued<F> {
    fn drop(&mut self) {
        self.task.iter().for_each(|task| task.leave_line(ENDED));
    }
}

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let mut queue = self.lock();
        if self.state.load(Ordering::Relaxed) != IDLE {
            return;
        }
        if queue.ready < READY_MAX {
            queue.ready += 1;
            self.state.store(READY, Ordering::Relaxed);
            drop(queue);
            self.waker.wake_by_ref();
        } else {
            self.state.store(WAITING, Ordering::Relaxed);
            queue.waiting[self.rank as usize].push_back(Arc::clone(self));
        }
    }
}

impl Task {
    /// Changes the state, and passes on the task's place in Tokio's line if it has one.
    fn leave_line(&self, state: u8) {
        let mut queue = self.lock();
        if self.state.swap(state, Ordering::Relaxed) == READY {
            let next = queue.pass_place();
            drop(queue);
            next.into_iter().for_each(|task| task.waker.wake_by_ref());
        }
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Queue {
    /// Returns the task that gets a free place. Skips those that have run or ended meanwhile.
    fn pass_place(&mut self) -> Option<Arc<Task>> {
        self.passed = self.passed.wrapping_add(1);
        let [first, second] = match &mut self.waiting {
            [logged_in, new] if self.passed.is_multiple_of(NEW_EVERY) => [new, logged_in],
            [logged_in, new] => [logged_in, new],
        };
        let mut waiting = std::iter::from_fn(|| first.pop_front().or_else(|| second.pop_front()));
        let next = waiting.find(|task| task.state.load(Ordering::Relaxed) == WAITING);
        match &next {
            Some(task) => task.state.store(READY, Ordering::Relaxed),
            None => self.ready -= 1,
        }
        next
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::{mpsc, oneshot};
    use tokio::task::{JoinHandle, yield_now};

    use super::*;

    type Log = mpsc::UnboundedSender<&'static str>;

    /// Starts a task that logs its name when it is woken. `None` bypasses the run queue.
    async fn sleeper(
        rank: Option<Rank>,
        name: &'static str,
        log: &Log,
    ) -> (oneshot::Sender<()>, JoinHandle<()>) {
        let ((wake, woken), log) = (oneshot::channel(), log.clone());
        let task = Box::pin(async move {
            woken.await.unwrap();
            log.send(name).unwrap();
        });
        let task = match rank {
            Some(rank) => tokio::spawn(Queued::new(rank, task)),
            None => tokio::spawn(task),
        };
        yield_now().await;
        (wake, task)
    }

    /// Wakes groups of tasks at once, and aborts those named `aborted`. Returns the order of the rest.
    async fn order(groups: &[(usize, Option<Rank>, &'static str)]) -> Vec<&'static str> {
        let ((log, mut logged), mut tasks) = (mpsc::unbounded_channel(), Vec::new());
        for &(count, rank, name) in groups {
            for _ in 0..count {
                tasks.push((name, sleeper(rank, name, &log).await));
            }
        }
        drop(log);
        for (name, (wake, task)) in tasks {
            wake.send(()).unwrap();
            if name == "aborted" {
                task.abort();
            }
        }
        let mut order = Vec::new();
        while logged.recv_many(&mut order, usize::MAX).await > 0 {}
        order
    }

    #[tokio::test]
    async fn another_task_waits_for_few_of_many_connections() {
        let order = order(&[(2_000, Some(Rank::LoggedIn), "socket"), (1, None, "raft")]).await;
        assert_eq!(order.len(), 2_001);
        assert_eq!(order.iter().position(|name| *name == "raft"), Some(READY_MAX));
    }

    #[tokio::test]
    async fn logged_in_clients_go_first_and_new_ones_keep_a_share() {
        let groups = [(1_000, Some(Rank::New), "new"), (300, Some(Rank::LoggedIn), "known")];
        let order = order(&groups).await;
        let known = order[READY_MAX..READY_MAX + 400].iter().filter(|name| **name == "known");
        assert_eq!((order.len(), known.count()), (1_300, 300));
        assert!(order[READY_MAX..READY_MAX + 4].contains(&"new"));
    }

    #[tokio::test]
    async fn an_aborted_task_passes_its_place_on() {
        let groups = [(200, Some(Rank::New), "aborted"), (200, Some(Rank::New), "other")];
        assert_eq!(order(&groups).await, ["other"; 200]);
        assert_eq!(QUEUE.with(|queue| queue.lock().unwrap().ready), 0);
    }
}
