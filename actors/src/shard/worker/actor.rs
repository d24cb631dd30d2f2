//! Shard worker actor: runs a worker in a node, with its child actors and their supervisors.

mod output_queue;
mod ticker;

use std::pin::pin;
use std::sync::{Arc, PoisonError, RwLock};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use ractor::{Actor, ActorCell, ActorId, ActorProcessingErr, ActorRef, SupervisionEvent};
use rand::Rng;

use super::child_actors::Kind;
use super::outputs::keep;
use super::{Child, Disks, Host, HostedShard, Msg, Settings, WorkerCore};
use crate::clock;
use crate::group::{self, GroupActor};
use crate::mailbox::{self, Mailbox};
use crate::restart::{Restarts, Verdict};
use crate::router::Router;
use crate::supervision::{ActorKind, Running};
use crate::user::{self, User};
use output_queue::OutputQueue;
use ticker::{Phase, Ticker};

/// Number of failures of one kind of actor within `FAILURES_WINDOW` after which their supervisor
/// fails as well. All actors of this kind then start again.
const FAILURES_MAX: usize = 100;
const FAILURES_WINDOW: Duration = Duration::from_secs(10);
/// Number of failures of the supervisors after which the worker gives up.
const SUPERVISOR_FAILURES_MAX: usize = 5;

/// The actor of a shard worker.
pub struct Worker;

/// Start arguments of a shard worker.
pub struct Arguments {
    /// The worker's shards, restored from disk.
    pub shards: Vec<HostedShard>,
    /// Storage for all its shards.
    pub disks: Disks,
    /// Connections to sessions, other workers and other nodes.
    pub router: Router,
    /// Settings, the same for all workers of a node.
    pub settings: Settings,
    /// Number of workers of this node.
    pub workers: usize,
}

/// State of the actor.
pub struct State {
    core: WorkerCore,
    actors: Arc<Actors>,
    /// Empty list for the output queue, which saves its allocation.
    spare_outputs: Vec<Msg>,
    ticker: Ticker,
    failures: Restarts,
    _running: Running,
}

impl Actor for Worker {
    type Msg = Msg;
    type State = State;
    type Arguments = Arguments;

    async fn pre_start(
        &self,
        myself: ActorRef<Msg>,
        arguments: Arguments,
    ) -> Result<State, ActorProcessingErr> {
        let Arguments { shards, disks, router, settings, workers } = arguments;
        let actors = Arc::new(Actors::start(&myself).await?);
        let ticker = Ticker::start(settings.tick, move || drop(myself.cast(Msg::Tick)));
        let host = Arc::clone(&actors);
        let mut core = WorkerCore::new(host, Arc::new(disks), router, settings, workers);
        core.handle(Msg::Host(shards))?;
        let failures = Restarts::new(SUPERVISOR_FAILURES_MAX, FAILURES_WINDOW);
        let (spare_outputs, _running) = (Vec::new(), ActorKind::ShardWorker.started());
        Ok(State { core, actors, spare_outputs, ticker, failures, _running })
    }

    async fn handle(
        &self,
        _myself: ActorRef<Msg>,
        message: Msg,
        state: &mut State,
    ) -> Result<(), ActorProcessingErr> {
        state.handle_outputs()?;
        let checks_leaders = matches!(message, Msg::Tick | Msg::LinkLost(_));
        let begins_batch = matches!(message, Msg::RequestsDue);
        state.core.handle(message)?;
        if begins_batch && state.core.requests.is_batch_full() {
            // Links and timers share this thread, and must run before the next batch.
            tokio::task::yield_now().await;
        }
        if checks_leaders {
            state.ticker.set(if state.core.reaches_leaders() { Phase::Common } else { Phase::Own });
        }
        Ok(())
    }

    async fn handle_supervisor_evt(
        &self,
        _myself: ActorRef<Msg>,
        event: SupervisionEvent,
        state: &mut State,
    ) -> Result<(), ActorProcessingErr> {
        match event {
            SupervisionEvent::ActorFailed(who, error) => {
                state.supervisor_failed(who.get_id(), &error).await
            }
            _ => Ok(()),
        }
    }
}

impl State {
    fn handle_outputs(&mut self) -> Result<(), ActorProcessingErr> {
        let mut outputs = self.actors.take_outputs(std::mem::take(&mut self.spare_outputs));
        outputs.drain(..).try_for_each(|output| self.core.handle(output))?;
        keep(&mut self.spare_outputs, outputs);
        Ok(())
    }

    /// Replaces a failed supervisor, whose actors have stopped with it.
    async fn supervisor_failed(
        &mut self,
        id: ActorId,
        error: &ActorProcessingErr,
    ) -> Result<(), ActorProcessingErr> {
        let Some(kind) = self.actors.kind_of(id) else { return Ok(()) };
        tracing::error!(?kind, %error, "supervisor failed; restarting its actors");
        kind.supervisor().failed();
        if self.failures.allow(self.core.now()) == Verdict::GiveUp {
            return Err(format!("the supervisor of {kind:?} failed too often: {error}").into());
        }
        self.actors.restart(kind).await?;
        self.core.all_gone(kind);
        Ok(())
    }
}

/// The worker's address, and the supervisors of its child actors.
pub(super) struct Actors {
    worker: ActorRef<Msg>,
    outputs: OutputQueue,
    mailboxes: RwLock<ActorRef<()>>,
    groups: RwLock<ActorRef<()>>,
    users: RwLock<ActorRef<()>>,
}

impl Actors {
    pub(super) async fn start(worker: &ActorRef<Msg>) -> Result<Self, ActorProcessingErr> {
        let mailboxes = RwLock::new(supervise(worker, Kind::Mailboxes).await?);
        let groups = RwLock::new(supervise(worker, Kind::Groups).await?);
        let users = RwLock::new(supervise(worker, Kind::Users).await?);
        Ok(Self {
            worker: worker.clone(),
            outputs: OutputQueue::default(),
            mailboxes,
            groups,
            users,
        })
    }

    /// Returns the waiting outputs of the child actors. The empty list `next` collects further ones.
    pub(super) fn take_outputs(&self, next: Vec<Msg>) -> Vec<Msg> {
        self.outputs.take(next)
    }

    const fn supervisor(&self, kind: Kind) -> &RwLock<ActorRef<()>> {
        match kind {
            Kind::Mailboxes => &self.mailboxes,
            Kind::Groups => &self.groups,
            Kind::Users => &self.users,
        }
    }

    fn cell(&self, kind: Kind) -> ActorCell {
        self.supervisor(kind).read().unwrap_or_else(PoisonError::into_inner).get_cell()
    }

    fn kind_of(&self, id: ActorId) -> Option<Kind> {
        [Kind::Mailboxes, Kind::Groups, Kind::Users]
            .into_iter()
            .find(|kind| self.cell(*kind).get_id() == id)
    }

    async fn restart(&self, kind: Kind) -> Result<(), ActorProcessingErr> {
        let supervisor = supervise(&self.worker, kind).await?;
        *self.supervisor(kind).write().unwrap_or_else(PoisonError::into_inner) = supervisor;
        Ok(())
    }
}

impl Host for Actors {
    fn send(&self, message: Msg) {
        if matches!(message, Msg::SendQueue(..) | Msg::Group(..) | Msg::User(..)) {
            self.outputs.push(message, &self.worker);
        } else {
            let _stopping = self.worker.cast(message);
        }
    }

    fn send_after(&self, wait: Duration, message: fn() -> Msg) {
        self.worker.send_after(wait, message);
    }

    fn random(&self) -> u128 {
        rand::rng().random()
    }

    fn start_mailbox(&self, arguments: mailbox::Arguments) -> Option<Box<dyn Child<mailbox::Msg>>> {
        let actor = start(Mailbox, arguments, self.cell(Kind::Mailboxes))?;
        Some(Box::new(actor))
    }

    fn start_group(&self, arguments: group::Arguments) -> Option<Box<dyn Child<group::Msg>>> {
        let actor = start(GroupActor, arguments, self.cell(Kind::Groups))?;
        Some(Box::new(actor))
    }

    fn start_user(&self, arguments: user::Arguments) -> Option<Box<dyn Child<user::Msg>>> {
        let actor = start(User, arguments, self.cell(Kind::Users))?;
        Some(Box::new(actor))
    }
}

impl<M: ractor::Message> Child<M> for ActorRef<M> {
    fn id(&self) -> ActorId {
        self.get_id()
    }

    fn send(&self, message: M) {
        let _gone_is_told = self.cast(message);
    }

    fn stop(&self) {
        self.get_cell().stop(None);
    }
}

/// Starts an actor whose `pre_start` never waits, without awaiting it. An `await` here would make
/// the future of every message handler larger. Returns `None` if the supervisor has failed.
fn start<A: Actor>(
    child: A,
    arguments: A::Arguments,
    supervisor: ActorCell,
) -> Option<ActorRef<A::Msg>> {
    // Without `unconstrained`, Tokio's cooperative scheduling could return `Pending` after a long
    // turn of the worker.
    let started = Actor::spawn_linked(None, child, arguments, supervisor);
    let started = pin!(tokio::task::unconstrained(started));
    match started.poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(started) => started.ok().map(|(actor, _)| actor),
        Poll::Pending => unreachable!("the `pre_start` of a child actor must not wait"),
    }
}

/// Starts the supervisor of one kind of actor.
async fn supervise(worker: &ActorRef<Msg>, kind: Kind) -> Result<ActorRef<()>, ActorProcessingErr> {
    let failures = Restarts::new(FAILURES_MAX, FAILURES_WINDOW);
    let (started, _running) = (clock::monotonic(), kind.supervisor().started());
    let state = SupervisorState { kind, worker: worker.clone(), failures, started, _running };
    let (supervisor, _) = Actor::spawn_linked(None, Supervisor, state, worker.get_cell()).await?;
    Ok(supervisor)
}

/// The supervisor of all actors of one kind.
struct Supervisor;

struct SupervisorState {
    kind: Kind,
    worker: ActorRef<Msg>,
    failures: Restarts,
    started: std::time::Instant,
    _running: Running,
}

impl Actor for Supervisor {
    type Msg = ();
    type State = SupervisorState;
    type Arguments = SupervisorState;

    async fn pre_start(
        &self,
        _myself: ActorRef<()>,
        state: SupervisorState,
    ) -> Result<SupervisorState, ActorProcessingErr> {
        Ok(state)
    }

    async fn handle_supervisor_evt(
        &self,
        _myself: ActorRef<()>,
        event: SupervisionEvent,
        state: &mut SupervisorState,
    ) -> Result<(), ActorProcessingErr> {
        match event {
            SupervisionEvent::ActorFailed(who, error) => {
                tracing::error!(kind = ?state.kind, %error, "actor failed");
                state.kind.actor().failed();
                let _stopping = state.worker.cast(Msg::ChildGone(state.kind, who.get_id()));
                let now = clock::monotonic().saturating_duration_since(state.started);
                match state.failures.allow(now) {
                    Verdict::Restart => Ok(()),
                    Verdict::GiveUp => Err("too many actors of one kind failed".into()),
                }
            }
            SupervisionEvent::ActorTerminated(who, ..) => {
                let _stopping = state.worker.cast(Msg::ChildGone(state.kind, who.get_id()));
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
