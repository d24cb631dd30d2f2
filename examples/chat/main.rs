//! Terminal chat: example client for conversations with users and groups.
//!
//! In a terminal, the program draws the conversation. In a pipe, it sends each input line and
//! prints one line for each event. Lines that begin with a slash are commands; `/help` lists them.
//!
//! ```text
//! cargo run --example chat -- --user alice --with bob
//! cargo run --example chat -- --user bob --with alice --url http://127.0.0.1:8081
//! ```

mod arguments;
mod clock;
mod commands;
mod conversation;
mod deleted_messages;
mod disappearing_timers;
mod encryption;
mod files;
mod help;
mod history;
mod large_groups;
mod paths;
mod pipe_mode;
mod presence;
mod recovery;
mod restore;
mod screen;

use std::collections::{BTreeMap, BTreeSet};
use std::io::IsTerminal;
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use ratatui::crossterm::event::KeyEvent;
use rookery_client::said::{Message, Sent};
use rookery_client::{
    Accepted, Acks, Change, Client, Credential, Event, Fault, Letter, News, Options,
};
use rookery_client_encryption::Encryption;
use time::{OffsetDateTime, UtcOffset};
use tokio::sync::mpsc;

use self::arguments::Arguments;
use self::commands::{Outcome, learn_titles};
use self::conversation::{Conversation, Fate, Item, conversation_of};
use self::deleted_messages::DELETED;
use self::disappearing_timers::StoredTimers;
use self::files::Transfers;
use self::presence::Watch;

/// Event that drives the program.
enum Moment {
    Heard(Event),
    Ended,
    /// Reply to a message, identified by its conversation and its index there.
    Answered(String, usize, Result<Accepted, Fault>),
    Done(Outcome),
    Keys(encryption::EncryptionEvent),
    /// Progress of a file, identified by its conversation and the index of its notice there.
    Moved(String, usize, String),
    Seen {
        user: String,
        online: bool,
        last_seen_ms: Option<u64>,
    },
    Key(KeyEvent),
    Resized,
    InputLine(String),
    NoMoreInput,
}

/// Conversations, and the state of the program.
struct Chat {
    arguments: Arguments,
    /// Open conversation.
    conversation: Conversation,
    others: BTreeMap<String, Conversation>,
    /// Missing if the user does not want encryption.
    encryption: Option<Encryption>,
    waits_for_approval: bool,
    status: String,
    watch: Watch,
    input: String,
    cursor: usize,
    /// Time of the last typing notice that was sent, in Unix milliseconds.
    typed: u64,
    offset: UtcOffset,
    /// Number of commands that a node has not answered.
    asking: usize,
    transfers: Transfers,
    timers: StoredTimers,
    /// Newly created groups without any event. A node lists a group only after its first event.
    coming: BTreeSet<String>,
    /// Conversations of the last list of groups, in its order.
    listed: Vec<String>,
    backlog: Backlog,
    /// Number of unannounced messages in each other conversation.
    elsewhere: BTreeMap<String, u64>,
}

/// Whether older messages are still arriving.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Backlog {
    Arriving,
    Over,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    match run(arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: Arguments) -> anyhow::Result<()> {
    // The time offset is available only before the process has other threads.
    let offset = UtcOffset::current_local_offset().unwrap_or(UtcOffset::UTC);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let outcome = runtime.block_on(conversation(arguments, offset));
    runtime.shutdown_background();
    outcome
}

async fn conversation(arguments: Arguments, offset: UtcOffset) -> anyhow::Result<()> {
    let mut first_command = None;
    let credential = match &arguments.token {
        _ if arguments.recover => {
            let (credential, command) = recovery::sign_in(&arguments).await?;
            first_command = Some(command);
            credential
        }
        Some(token) => Credential::Token(token.clone()),
        None => Credential::Password { password: arguments.password.clone(), register: true },
    };
    let mut options = Options::new(&arguments.urls, &arguments.user, credential);
    options.device.clone_from(&arguments.device);
    // An event is acknowledged after its content is stored. So a crash loses no message.
    options.acks = Acks::Manual;
    let timers = StoredTimers::open(encryption::path_of(&arguments, "timers")?)?;
    let (client, events) = Client::connect(options);
    let (moments, mut inbox) = mpsc::channel(1_024);
    let encryption = match arguments.unencrypted {
        true => None,
        false => Some(encryption::start(&client, &arguments, &moments)?),
    };
    tokio::spawn(encryption::listen(client.clone(), encryption.clone(), events, moments.clone()));
    let mut chat = Chat { encryption, timers, ..Chat::new(arguments, offset) };
    chat.arguments.plain |= !std::io::stdout().is_terminal() || !std::io::stdin().is_terminal();
    if let Some(command) = first_command {
        chat.execute_recovery(command, &client, &moments).map_err(anyhow::Error::msg)?;
    }
    if !chat.arguments.plain {
        screen::run(chat, &client, &moments, &mut inbox).await
    } else {
        pipe_mode::run(chat, &client, &moments, &mut inbox).await
    }
}

impl Chat {
    fn new(arguments: Arguments, offset: UtcOffset) -> Self {
        Self {
            conversation: Conversation::new(&conversation_of(&arguments.peer)),
            arguments,
            others: BTreeMap::new(),
            encryption: None,
            waits_for_approval: false,
            status: "connecting…".to_owned(),
            watch: Watch::default(),
            input: String::new(),
            cursor: 0,
            typed: 0,
            offset,
            asking: 0,
            transfers: Transfers::default(),
            timers: StoredTimers::default(),
            coming: BTreeSet::new(),
            listed: Vec::new(),
            backlog: Backlog::Arriving,
            elsewhere: BTreeMap::new(),
        }
    }

    /// Returns a conversation, open or not.
    fn of(&mut self, conv: &str) -> &mut Conversation {
        if conv == self.conversation.conv {
            return &mut self.conversation;
        }
        self.others.entry(conv.to_owned()).or_insert_with(|| Conversation::new(conv))
    }

    /// Opens a conversation.
    fn open(&mut self, conv: &str) {
        if conv != self.conversation.conv {
            let next = self.others.remove(conv).unwrap_or_else(|| Conversation::new(conv));
            let before = std::mem::replace(&mut self.conversation, next);
            self.others.insert(before.conv.clone(), before);
        }
        self.elsewhere.remove(conv);
    }

    /// Returns a line of the open conversation. Keeps a line of another one until the user opens
    /// it.
    fn line(&mut self, conv: &str, line: String) -> Option<String> {
        if conv == self.conversation.conv {
            return Some(line);
        }
        self.of(conv).miss(line);
        None
    }

    /// Sends a message. `ttl_s` replaces the timer of the conversation.
    fn send(
        &mut self,
        body: &str,
        ttl_s: Option<u32>,
        client: &Client,
        moments: &mpsc::Sender<Moment>,
    ) -> usize {
        let conv = self.conversation.conv.clone();
        let ttl_s = ttl_s.or(self.timers.ttl_s(&conv));
        let letter = Letter { ttl_s, ..client.letter(&conv, "text", body) };
        let accepted = Box::pin(client.send_letter(letter));
        let at = crate::clock::wall_ms();
        let index =
            self.conversation.say(Item::Mine { body: body.to_owned(), fate: Fate::Waiting, at });
        self.conversation.unanswered += 1;
        self.check_protection(moments);
        let (accepted, moments) = (self.with_report(accepted, moments), moments.clone());
        tokio::spawn(async move {
            let _ = moments.send(Moment::Answered(conv, index, accepted.await)).await;
        });
        index
    }

    /// Renews subscription and group titles on a new connection.
    fn renew(&mut self, event: &Event, client: &Client, moments: &mpsc::Sender<Moment>) {
        if matches!(event, Event::Connected { .. }) {
            self.watch.renew(client, self.conversation.peer(), moments);
            learn_titles(client, moments);
            self.check_protection(moments);
        }
    }

    /// Takes the expired messages of a conversation before its check marks.
    fn follow_expiry(&mut self, event: &Event, client: &Client) {
        let conv = match event {
            Event::Receipt { receipt, .. } => &receipt.conv,
            Event::Expired { expired, .. } => &expired.conv,
            _ => return,
        };
        self.of(conv).expired = client.expired(conv);
    }

    /// Handles an event. Returns the line to print in pipe mode.
    fn heard(&mut self, event: Event) -> Option<String> {
        if self.follow_deletions(&event) || self.is_repeated(&event) {
            return None;
        }
        match event {
            _ if disappearing_timers::is_setting(&event) => self.follow_timer(&event),
            Event::Connected { node, .. } => {
                self.backlog = Backlog::Arriving;
                self.now(format!("connected to {node}"))
            }
            Event::CaughtUp { .. } => {
                self.backlog = Backlog::Over;
                self.tell_of_others()
            }
            Event::Delayed { conv, fault, .. } => {
                let before = self.of(&conv).delayed.replace(fault);
                let news = before.is_none() && conv == self.conversation.conv;
                if news { Some(format!("* {}", self.trouble()?)) } else { None }
            }
            Event::Disconnected { why, retry_in: Some(_) } => {
                self.conversation.online = None;
                self.others.values_mut().for_each(|conversation| conversation.online = None);
                self.now(format!("reconnecting… ({why})"))
            }
            Event::Disconnected { why, retry_in: None } => {
                self.now(format!("disconnected ({why})"))
            }
            Event::Message { message, .. } => self.received(message),
            Event::Sent { sent, .. } => self.sent(sent),
            Event::Receipt { receipt, .. } => {
                let conversation = self.of(&receipt.conv);
                conversation.last_seen = conversation.last_seen.max(Some(receipt.at));
                None
            }
            Event::Ticks { conv, marks } => {
                let line = self.of(&conv).ticked(marks);
                line.filter(|_| conv == self.conversation.conv)
            }
            Event::Group { change, .. } => self.changed(&change),
            Event::Other { ev, d, .. } if ev == "group" => self.access_changed(&d),
            Event::Expired { expired, .. } => {
                let text = format!("message {} has expired: no device fetched it", expired.seq);
                let line = self.of(&expired.conv).note(text);
                self.line(&expired.conv, line)
            }
            Event::Erased { erased, .. } => {
                let line = self.of(&erased.conv).erased(&erased.mid)?;
                self.line(&erased.conv, line)
            }
            Event::Unreadable { n: Some(_), why } => {
                let text = format!("a message cannot be shown: {why}");
                Some(self.conversation.note(text))
            }
            Event::Fresh { reason, .. } => Some(self.lost_position(&reason)),
            Event::Presence(presence) => {
                let conv = format!("u:{}", presence.user);
                self.of(&conv).seen(presence.online, presence.last_seen_ms);
                (conv == self.conversation.conv)
                    .then(|| format!("* {}", self.conversation_status()))
            }
            Event::Typing(typing) => {
                let before = self.of(&typing.conv).typing.is_some();
                self.of(&typing.conv).types(typing.from, typing.on, crate::clock::wall_ms());
                let news = typing.on && !before && typing.conv == self.conversation.conv;
                news.then(|| format!("* {}", self.conversation_status()))
            }
            _ => None,
        }
    }

    /// Shows a message from another device of this user. This device already shows its own messages.
    fn sent(&mut self, sent: Sent) -> Option<String> {
        let body = match sent.body {
            _ if sent.erased => DELETED.to_owned(),
            body => self.of(&sent.conv).text_of(&sent.kind.unwrap_or_default(), &body?),
        };
        let line = format!("{} (on {}): {}", self.arguments.user, sent.device, one_line(&body));
        let fate = Fate::Sent(sent.seq);
        let index = self.of(&sent.conv).say(Item::Mine { body, fate, at: sent.at });
        self.of(&sent.conv).learn(sent.mid, index);
        self.line(&sent.conv, line)
    }

    fn received(&mut self, message: Message) -> Option<String> {
        let Message { mid, conv, from, kind, body, seq, at, erased, .. } = message;
        let conversation = self.of(&conv);
        let body = if erased { DELETED.to_owned() } else { conversation.text_of(&kind, &body) };
        let line = format!("{from}: {}", one_line(&body));
        conversation.typing = None;
        conversation.last_seen = conversation.last_seen.max(Some(at));
        let index = conversation.say(Item::Theirs { from, body, seq, at });
        conversation.learn(mid, index);
        let line = self.line(&conv, line);
        if line.is_some() {
            return line;
        }
        *self.elsewhere.entry(conv).or_default() += 1;
        if self.backlog == Backlog::Over { self.tell_of_others() } else { None }
    }

    fn changed(&mut self, change: &Change) -> Option<String> {
        self.coming.remove(&change.conv);
        let line = self.of(&change.conv).changed(change)?;
        let line = self.line(&change.conv, line);
        let me = &self.arguments.user;
        let invited = match &change.news {
            News::Created { users, .. } | News::Added { users, .. } => users.contains(me),
            _ => false,
        };
        if line.is_some() || !invited || change.by == *me {
            return line;
        }
        let name = self.of(&change.conv).name().to_owned();
        let text = format!("{} added you to “{name}”: open it with /to {}", change.by, change.conv);
        Some(self.conversation.note(text))
    }

    fn access_changed(&mut self, change: &serde_json::Value) -> Option<String> {
        let conv = change["conv"].as_str()?;
        let line = self.of(conv).access_changed(change)?;
        self.line(conv, line)
    }

    /// Returns one line about new messages in other conversations.
    fn tell_of_others(&mut self) -> Option<String> {
        let others = std::mem::take(&mut self.elsewhere);
        let messages = match others.values().sum::<u64>() {
            0 => return None,
            1 => "1 new message".to_owned(),
            count => format!("{count} new messages"),
        };
        let ways = others.into_keys().map(|conv| {
            let name = self.of(&conv).name().to_owned();
            format!("{name} (/to {})", conv.trim_start_matches("u:"))
        });
        let ways = ways.collect::<Vec<_>>().join(", ");
        Some(self.conversation.note(format!("{messages} in other conversations: {ways}")))
    }

    /// Returns the reason why messages wait, if any do.
    fn trouble(&self) -> Option<String> {
        let kept = match self.conversation.unanswered {
            0 => return None,
            1 => "your message is kept and sent again".to_owned(),
            count => format!("your {count} messages are kept and sent again"),
        };
        let why = match &self.conversation.delayed {
            _ if !self.connected() => "not connected".to_owned(),
            Some(fault) if fault.code == "unavailable" => {
                "the cluster cannot store messages at the moment".to_owned()
            }
            // The own storage has the same code.
            Some(fault) if fault.code == "mailbox_full" && fault.message.contains("recipient") => {
                let whose = self.conversation.peer().unwrap_or("a member");
                format!("the mailbox of {whose} is full")
            }
            Some(fault) => fault.to_string(),
            None => return None,
        };
        Some(format!("{why}; {kept}"))
    }

    fn connected(&self) -> bool {
        self.status.starts_with("connected")
    }

    fn now(&mut self, status: String) -> Option<String> {
        self.status = status;
        Some(format!("* {}", self.status))
    }

    /// Reports visible messages as read.
    fn shown(&mut self, seq: u64, client: &Client) {
        if seq > self.conversation.read {
            self.conversation.read = seq;
            client.read(&self.conversation.conv, seq);
        }
    }

    fn clock(&self, at_ms: u64) -> String {
        let at = OffsetDateTime::from_unix_timestamp((at_ms / 1_000).cast_signed());
        let at = at.unwrap_or(OffsetDateTime::UNIX_EPOCH).to_offset(self.offset);
        format!("{:02}:{:02}", at.hour(), at.minute())
    }

    fn conversation_status(&self) -> String {
        let name = self.conversation.name();
        let is_group = self.conversation.group().is_some();
        match (
            self.conversation.typing_at(crate::clock::wall_ms()),
            self.conversation.online,
            self.conversation.last_seen,
        ) {
            (Some(who), ..) => format!("{who} is typing…"),
            _ if is_group => format!("{name} · group"),
            (_, Some(true), _) => format!("{name} · online"),
            (_, _, Some(at)) => format!("{name} · last seen {}", self.ago(at)),
            (..) => name.to_owned(),
        }
    }

    fn ago(&self, at: u64) -> String {
        match crate::clock::wall_ms().saturating_sub(at) / 1_000 {
            3_600..=86_399 => format!("at {}", self.clock(at)),
            _ => ago(at),
        }
    }
}

fn ago(at: u64) -> String {
    match crate::clock::wall_ms().saturating_sub(at) / 1_000 {
        0..=59 => "just now".to_owned(),
        seconds @ 60..=3_599 => format!("{} min ago", seconds / 60),
        seconds @ 3_600..=86_399 => format!("{} h ago", seconds / 3_600),
        seconds => format!("{} days ago", seconds / 86_400),
    }
}

/// Closes the connection, and waits at most one second for its end.
async fn disconnect(client: &Client, inbox: &mut mpsc::Receiver<Moment>) {
    client.close();
    let ended = async {
        while let Some(moment) = inbox.recv().await {
            if matches!(moment, Moment::Ended) {
                return;
            }
        }
    };
    let _ = tokio::time::timeout(Duration::from_secs(1), ended).await;
}

/// Replaces control characters, because messages must not control the terminal.
fn clean(body: &str) -> String {
    body.chars().map(|c| if c.is_control() && c != '\n' { ' ' } else { c }).collect()
}

fn one_line(body: &str) -> String {
    clean(body).replace('\n', " ")
}
