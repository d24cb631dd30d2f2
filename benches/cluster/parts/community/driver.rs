//! Load driver: plays the schedule on the devices of all users, and feeds the oracle.

use std::ops::Range;
use std::time::Duration;

use actors::clock;
use anyhow::Context;
use serde_json::{Value, json};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;
use tokio::time::{sleep_until, timeout};

use super::device::{Command, Device, Events, Report, integer, text};
use super::mix::{self, Action, Chat, Message, Mix, Step};
use super::oracle::{Entry, Oracle};
use crate::crowd::{user_id, user_number};
use crate::nodes::Nodes;

/// Maximum number of unfinished commands. It is low, so that the groups stay interleaved at full
/// speed.
const PENDING_MAX: usize = 128;
/// Maximum wait for the next reply or event.
const SILENCE_MAX: Duration = Duration::from_secs(90);

/// Devices of all users on one node.
pub(super) struct Driver<'a> {
    mix: &'a Mix,
    /// Conversation of each group: `g:` and its id.
    groups: Vec<String>,
    events: Events,
    devices: Vec<UnboundedSender<Command>>,
    reports: UnboundedReceiver<Report>,
    /// Number of unfinished commands.
    pending: usize,
    /// Result of the command that finished last.
    last_result: Value,
    oracle: Oracle,
    _tasks: JoinSet<()>,
}

impl<'a> Driver<'a> {
    /// Creates the accounts and groups on an empty node. The devices ignore all events.
    pub(super) async fn populate(mix: &'a Mix, nodes: &Nodes) -> anyhow::Result<Self> {
        let mut driver = Self::new(mix, nodes, Vec::new(), Events::Ignore);
        for user in 0..mix.accounts {
            driver.command(user, Command::Come).await?;
            driver.command(user, Command::Leave).await?;
        }
        driver.finish_commands().await?;
        for (group, members) in mix.groups.iter().enumerate() {
            let others: Vec<_> = members[1..].iter().map(|user| user_id(*user)).collect();
            let d = json!({"title": "Neighbours", "cid": format!("g{group}"), "members": others});
            driver.command(members[0], Command::Request("group.create", d)).await?;
            driver.finish_commands().await?;
            driver.groups.push(format!("g:{}", text(&driver.last_result, "group")?));
        }
        driver.disconnect().await?;
        Ok(driver)
    }

    /// Continues after a history that the active users have acknowledged. Also returns the number
    /// of deliveries in that history.
    pub(super) fn resume(
        mix: &'a Mix,
        nodes: &Nodes,
        groups: Vec<String>,
        history: Duration,
    ) -> (Self, usize) {
        let (mut driver, mut deliveries) = (Self::new(mix, nodes, groups, Events::Receive), 0);
        for step in mix.messages(&(Duration::ZERO..history)) {
            if let Action::Send(message) = step.action {
                driver.oracle.record_sent(message.chat);
                deliveries += mix.recipients(message.chat);
            }
        }
        driver.oracle.record_skip();
        (driver, deliveries)
    }

    pub(super) fn groups(&self) -> &[String] {
        &self.groups
    }

    /// Carries out steps as fast as the node answers.
    pub(super) async fn play_at_full_speed(&mut self, steps: Vec<Step>) -> anyhow::Result<()> {
        for step in steps {
            self.start(&step).await?;
        }
        self.finish_commands().await
    }

    /// Plays a span of the schedule, `speed` times as fast as in real life. Returns the number of
    /// deliveries.
    pub(super) async fn play(
        &mut self,
        span: Range<Duration>,
        speed: u32,
    ) -> anyhow::Result<usize> {
        let (steps, begin, mut deliveries) = (self.mix.steps(&span), clock::monotonic(), 0);
        let wait_for = |time: Duration| sleep_until((begin + (time - span.start) / speed).into());
        for step in steps {
            wait_for(step.due).await;
            deliveries += self.start(&step).await?;
        }
        wait_for(span.end).await;
        self.finish_commands().await?;
        Ok(deliveries)
    }

    /// Lets the active users acknowledge and read all their messages, without a download.
    pub(super) async fn skip(&mut self) -> anyhow::Result<()> {
        let mix = self.mix;
        for user in mix.active_users() {
            self.command(user, Command::Skip).await?;
            for chat in mix.chats(user) {
                // A `seq` above the newest message counts as the newest message.
                let d = json!({"conv": self.conversation(user, chat), "seq": u32::MAX});
                self.command(user, Command::Request("read", d)).await?;
            }
        }
        self.finish_commands().await
    }

    /// Connects these users, and waits until they have all their messages. Returns the number of
    /// distinct messages that were checked since `resume`.
    pub(super) async fn verify(&mut self, users: &[usize]) -> anyhow::Result<usize> {
        let mix = self.mix;
        for &user in users {
            self.command(user, Command::Come).await?;
        }
        for &user in users {
            for chat in mix.chats(user) {
                let arrived = self.until(|driver| driver.oracle.missing(user, chat) == 0).await;
                arrived.with_context(|| {
                    let (name, missing) = (user_id(user), self.oracle.missing(user, chat));
                    format!("{name} lacks {missing} messages of {}", self.conversation(user, chat))
                })?;
            }
        }
        self.disconnect().await?;
        Ok(self.oracle.checked_messages())
    }

    pub(super) async fn disconnect(&mut self) -> anyhow::Result<()> {
        for user in 0..self.mix.accounts {
            self.command(user, Command::Leave).await?;
        }
        self.finish_commands().await
    }

    fn new(mix: &'a Mix, nodes: &Nodes, groups: Vec<String>, events: Events) -> Self {
        let url = format!("{}/v1/socket", nodes.urls().replace("http://", "ws://"));
        let ((reporter, reports), mut tasks) = (unbounded_channel(), JoinSet::new());
        let spawn = |user| {
            let (sender, commands) = unbounded_channel();
            tasks.spawn(Device::new(user, url.clone(), events, reporter.clone()).run(commands));
            sender
        };
        Self {
            mix,
            groups,
            events,
            devices: (0..mix.accounts).map(spawn).collect(),
            reports,
            pending: 0,
            last_result: Value::Null,
            oracle: Oracle::new(mix),
            _tasks: tasks,
        }
    }

    /// Starts a step, and returns the number of its deliveries.
    async fn start(&mut self, step: &Step) -> anyhow::Result<usize> {
        let command = match step.action {
            Action::Come => Command::Come,
            Action::Read => Command::Read,
            Action::Leave => Command::Leave,
            Action::Send(message) => return self.send(step.user, message).await,
        };
        self.command(step.user, command).await.map(|()| 0)
    }

    async fn send(&mut self, user: usize, message: Message) -> anyhow::Result<usize> {
        let Message { number, chat, is_reaction } = message;
        let to = self.conversation(user, chat);
        // Typing leaves nothing in a history.
        if !is_reaction && self.events == Events::Receive {
            self.command(user, Command::Request("typing", json!({"to": to, "on": true}))).await?;
        }
        let (kind, body) = (if is_reaction { ".mls" } else { "mls" }, mix::body(number));
        let d = json!({"to": to, "cid": number.to_string(), "kind": kind, "body": body});
        self.oracle.record_sent(chat);
        self.command(user, Command::Request("send", d)).await?;
        Ok(self.mix.recipients(chat))
    }

    /// Queues a command for a device. Waits while too many commands are unfinished.
    async fn command(&mut self, user: usize, command: Command) -> anyhow::Result<()> {
        self.until(|driver| driver.pending < PENDING_MAX).await?;
        self.pending += 1;
        self.devices[user].send(command).ok().context("a device has stopped")
    }

    async fn finish_commands(&mut self) -> anyhow::Result<()> {
        self.until(|driver| driver.pending == 0).await
    }

    /// Handles reports until none waits and the condition holds.
    async fn until(&mut self, is_done: impl Fn(&Self) -> bool) -> anyhow::Result<()> {
        while !self.reports.is_empty() || !is_done(self) {
            let report = timeout(SILENCE_MAX, self.reports.recv()).await.ok().flatten();
            match report.with_context(|| format!("no reply or event for {SILENCE_MAX:?}"))? {
                Report::Done(result) => {
                    self.pending -= 1;
                    self.last_result = result;
                }
                Report::Event(user, event) => self.check(user, &event).with_context(|| {
                    format!("{} in the conversation {}", user_id(user), event["d"]["conv"])
                })?,
                Report::Failed(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn check(&mut self, user: usize, event: &Value) -> anyhow::Result<()> {
        let d = &event["d"];
        let group = self.groups.iter().position(|conv| d["conv"] == **conv).map(Chat::Group);
        let (chat, message) = match (text(event, "ev")?, group) {
            ("message", _) => {
                let from = user_number(text(d, "from")?).context("the sender is unknown")?;
                (group.unwrap_or(Chat::Direct { from, to: user }), Some((from, text(d, "body")?)))
            }
            ("sent" | "group", Some(chat)) => (chat, None),
            ("expired", _) => anyhow::bail!("a message has expired or is lost: {d}"),
            _ => return Ok(()),
        };
        self.oracle.check(user, &Entry { chat, seq: integer(d, "seq")?, message })
    }

    /// Returns the name that a chat has for one of its users.
    fn conversation(&self, user: usize, chat: Chat) -> String {
        match chat {
            Chat::Group(group) => self.groups[group].clone(),
            Chat::Direct { from, to } => {
                format!("u:{}", user_id(if user == from { to } else { from }))
            }
        }
    }
}
