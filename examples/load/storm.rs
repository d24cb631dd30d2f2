//! Reconnect storm: thousands of users lose their connections at once, and reconnect at once.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use hdrhistogram::Histogram;
use rookery_client::{Connection, Event, Happened, Letter, Options, Resume};
use serde::Serialize;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::clock;
use crate::report::Percentiles;
use crate::shared_state::{CONNECTING_MAX, Clients, LONGEST_US};

/// Maximum time without a new connection before the measurement fails.
const PATIENCE: Duration = Duration::from_secs(30);
/// Number of users who send messages to the disconnected ones. A single user may not send that many
/// per second.
const WRITERS: usize = 8;
/// Time between the first connections and the disconnect.
const STAYING: Duration = Duration::from_secs(2);

/// Result of one connection round.
#[derive(Serialize)]
pub(crate) struct ConnectionRound {
    what: &'static str,
    users: usize,
    /// Number of users who resumed at their position in the log.
    resumed: usize,
    /// Time until the last user was authenticated, in seconds.
    authenticated_s: f64,
    /// Time until the last user had all waiting messages, in seconds.
    caught_up_s: f64,
    per_s: f64,
    /// Time until each user had all waiting messages, in milliseconds.
    caught_up_ms: Percentiles,
}

impl fmt::Display for ConnectionRound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:<12} {} users, {} resumed: authenticated after {:.2} s, caught up after {:.2} s \
             ({:.0}/s; p50 {:.0} ms, p99 {:.0} ms)",
            self.what,
            self.users,
            self.resumed,
            self.authenticated_s,
            self.caught_up_s,
            self.per_s,
            self.caught_up_ms.p50,
            self.caught_up_ms.p99,
        )
    }
}

/// Progress of one connection round.
struct Turn {
    begin: Instant,
    authenticated: Cell<Duration>,
    resumed: Cell<usize>,
    received: Cell<usize>,
    caught_up: RefCell<Histogram<u64>>,
    places: Semaphore,
}

/// Connects all users, disconnects them, and connects them again.
pub(crate) async fn measure(clients: &Rc<Clients>, users: usize) -> anyhow::Result<()> {
    // Tokens are created in advance, because real clients already have them.
    let options: Vec<Options> =
        (0..users).map(|i| clients.options(&format!("{}-u{i}", clients.run), i, "storm")).collect();
    let first = clients.arguments.parallel.unwrap_or(CONNECTING_MAX);
    let crowd = come(clients, "first", options.clone(), first, 0).await?;
    tokio::time::sleep(STAYING).await;
    let positions: Vec<Option<Resume>> = crowd.iter().map(Connection::position).collect();
    crate::mark("dropping");
    drop(crowd);
    write_to_all(clients, users).await?;
    crate::mark("coming back");
    let back = options
        .into_iter()
        .zip(positions)
        .map(|(options, resume)| Options { resume, ..options })
        .collect();
    let parallel = clients.arguments.parallel.unwrap_or(users);
    let crowd = come(clients, "back again", back, parallel, 1).await?;
    crate::mark("back");
    if clients.arguments.hold > 0.0 {
        crate::mark("holding");
        tokio::time::sleep(Duration::from_secs_f64(clients.arguments.hold)).await;
    }
    drop(crowd);
    Ok(())
}

/// Sends one message to each disconnected user.
async fn write_to_all(clients: &Rc<Clients>, users: usize) -> anyhow::Result<()> {
    let writers = (0..WRITERS).map(|writer| async move {
        let name = format!("{}-w{writer}", clients.run);
        let mut connection = clients.ready(&name, writer, "writer").await?;
        let mut unanswered = 0;
        for i in (writer..users).step_by(WRITERS) {
            let to = format!("u:{}", name_of(clients, i));
            connection.send(Letter::text(&to, format!("{}-{i}", clients.salt), "while away"))?;
            unanswered += 1;
        }
        while unanswered > 0 {
            match connection.step().await {
                Some(Happened::Answered { result, .. }) => {
                    result?;
                    unanswered -= 1;
                }
                Some(_) => {}
                None => anyhow::bail!("{name} cannot send: the connection ended"),
            }
        }
        Ok(())
    });
    try_join_all(writers).await.map(drop)
}

fn name_of(clients: &Clients, i: usize) -> String {
    format!("{}-u{i}", clients.run)
}

/// Connects all users, each with this many waiting messages. Returns the connections in the order
/// of the users.
async fn come(
    clients: &Rc<Clients>,
    what: &'static str,
    options: Vec<Options>,
    parallel: usize,
    waiting: usize,
) -> anyhow::Result<Vec<Connection>> {
    let users = options.len();
    let turn = Rc::new(Turn {
        begin: clock::monotonic(),
        authenticated: Cell::default(),
        resumed: Cell::new(0),
        received: Cell::new(0),
        caught_up: RefCell::new(Histogram::new_with_max(LONGEST_US, 3)?),
        places: Semaphore::new(parallel),
    });
    let mut coming = JoinSet::new();
    for (i, options) in options.into_iter().enumerate() {
        let one = one(Rc::clone(clients), Rc::clone(&turn), options);
        coming.spawn_local(async move { one.await.map(|connection| (i, connection)) });
    }
    let mut crowd = BTreeMap::new();
    while !coming.is_empty() {
        match tokio::time::timeout(PATIENCE, coming.join_next()).await {
            Ok(Some(came)) => {
                let (i, connection) = came??;
                crowd.insert(i, connection);
            }
            Ok(None) => break,
            Err(_) => {
                let errors = &clients.counts.borrow().errors;
                anyhow::bail!(
                    "{what}: only {} of {users} users connected: {errors:?}",
                    crowd.len()
                );
            }
        }
    }
    let caught_up = turn.begin.elapsed().as_secs_f64();
    let round = ConnectionRound {
        what,
        users,
        resumed: turn.resumed.get(),
        authenticated_s: turn.authenticated.get().as_secs_f64(),
        caught_up_s: caught_up,
        per_s: users as f64 / caught_up,
        caught_up_ms: Percentiles::of(&turn.caught_up.borrow()),
    };
    eprintln!("{round}");
    clients.connection_rounds.borrow_mut().push(round);
    let (received, wanted) = (turn.received.get(), users * waiting);
    anyhow::ensure!(received == wanted, "{what}: {received} of {wanted} messages were delivered");
    Ok(crowd.into_values().collect())
}

/// Connects one user, and tries again after a refusal like any client.
async fn one(clients: Rc<Clients>, turn: Rc<Turn>, options: Options) -> anyhow::Result<Connection> {
    let _permit = turn.places.acquire().await?;
    let user = options.user.clone();
    let mut connection = Connection::new(options);
    while let Some(happened) = connection.step().await {
        clients.note_connection(&happened);
        match happened {
            Happened::Event(Event::Connected { resumed, .. }) => {
                turn.authenticated.set(turn.begin.elapsed());
                turn.resumed.set(turn.resumed.get() + usize::from(resumed));
            }
            Happened::Event(Event::Message { .. }) => turn.received.set(turn.received.get() + 1),
            Happened::Event(Event::CaughtUp { .. }) => {
                let after = u64::try_from(turn.begin.elapsed().as_micros()).unwrap_or(u64::MAX);
                let _ = turn.caught_up.borrow_mut().record(after);
                return Ok(connection);
            }
            Happened::Event(Event::Disconnected { why, retry_in: None }) => {
                return Err(clients.not_let_in(&user, &why));
            }
            _ => {}
        }
    }
    anyhow::bail!("{user} cannot connect: the client has stopped")
}
