//! Pipe mode: reads lines to send and prints events, for scripts and tests.

use std::collections::{BTreeMap, VecDeque};
use std::io::{BufRead, Write};
use std::time::Duration;

use anyhow::Context;
use rookery_client::{Client, Event, Why};
use tokio::sync::mpsc;

use super::commands::{InputLine, read};
use super::{Chat, Moment, disconnect};

/// Input lines and their results.
#[derive(Default)]
struct Input {
    /// Lines that wait for their turn.
    held: VecDeque<String>,
    over: bool,
    bodies: BTreeMap<(String, usize), String>,
    refused: usize,
    /// Whether the newest command chooses the conversation.
    choosing: bool,
    /// Whether the newest command that chooses a conversation has failed. The messages after it
    /// must not reach the previous conversation.
    target_failed: bool,
    /// Number of failed connection attempts in a row.
    unreached: usize,
}

/// Failed attempts for each node before the program gives up. They take 10 to 30 seconds, longer
/// than a cluster needs to recover.
const TRIES: usize = 6;

/// Sends the lines of the input and prints events, until the input ends and all lines are
/// acknowledged. Fails if any line was refused.
pub(super) async fn run(
    mut chat: Chat,
    client: &Client,
    moments: &mpsc::Sender<Moment>,
    inbox: &mut mpsc::Receiver<Moment>,
) -> anyhow::Result<()> {
    let typed = moments.clone();
    std::thread::spawn(move || read_lines(&typed));
    let mut input = Input::default();
    loop {
        while let Some(line) = input.next(&chat) {
            input.take(&line, &mut chat, client, moments)?;
        }
        if input.over && input.held.is_empty() && input.bodies.is_empty() && chat.asking == 0 {
            break;
        }
        let Some(moment) = inbox.recv().await else {
            break;
        };
        match moment {
            Moment::Heard(event) => {
                input.try_again(&event, &chat)?;
                chat.renew(&event, client, moments);
                chat.follow_expiry(&event, client);
                print(chat.heard(event))?;
                chat.shown(chat.conversation.newest_theirs(), client);
            }
            Moment::Answered(conv, index, result) => {
                let body = input.bodies.remove(&(conv.clone(), index)).unwrap_or_default();
                match &result {
                    Ok(accepted) => print(Some(format!("✓ {} {body}", accepted.seq)))?,
                    Err(fault) => {
                        input.refused += 1;
                        eprintln!("not sent: {body:?}: {fault}");
                    }
                }
                chat.of(&conv).answered(index, result);
            }
            Moment::Done(outcome) => {
                let done = chat.done(outcome, client, moments);
                input.show(done)?;
                chat.shown(chat.conversation.newest_theirs(), client);
            }
            Moment::Keys(news) => print(chat.learned(news, moments))?,
            Moment::Moved(conv, item, text) => print(chat.progressed(&conv, item, text))?,
            Moment::InputLine(line) if !line.is_empty() => input.held.push_back(line),
            Moment::Seen { user, online, last_seen_ms } => {
                chat.of(&format!("u:{user}")).seen(online, last_seen_ms);
            }
            Moment::NoMoreInput => input.over = true,
            Moment::Ended => {
                input.give_up();
                anyhow::bail!("{}", chat.status);
            }
            Moment::InputLine(_) | Moment::Key(_) | Moment::Resized => {}
        }
    }
    linger(&mut chat, client, moments, inbox).await?;
    chat.back_up_at_end().await;
    disconnect(client, inbox).await;
    let refused = match input.refused {
        0 => return Ok(()),
        1 => "1 line".to_owned(),
        count => format!("{count} lines"),
    };
    anyhow::bail!("refused: {refused}")
}

/// Prints events for the time that the user has chosen.
async fn linger(
    chat: &mut Chat,
    client: &Client,
    moments: &mpsc::Sender<Moment>,
    inbox: &mut mpsc::Receiver<Moment>,
) -> anyhow::Result<()> {
    let until = tokio::time::sleep(Duration::from_secs(chat.arguments.linger));
    tokio::pin!(until);
    loop {
        tokio::select! {
            () = &mut until => return Ok(()),
            moment = inbox.recv() => match moment {
                Some(Moment::Heard(event)) => {
                    chat.follow_expiry(&event, client);
                    print(chat.heard(event))?;
                    chat.shown(chat.conversation.newest_theirs(), client);
                }
                Some(Moment::Keys(news)) => print(chat.learned(news, moments))?,
                _ => {}
            },
        }
    }
}

impl Input {
    /// Returns the next line, if its turn has come. A command can change the conversation for later
    /// lines, and can overtake a message in flight. So a command waits for all messages, and all
    /// lines wait for a command.
    fn next(&mut self, chat: &Chat) -> Option<String> {
        let waits = |line: &String| line.starts_with('/') && !self.bodies.is_empty();
        if chat.asking > 0 || !chat.coming.is_empty() || self.held.front().is_some_and(waits) {
            return None;
        }
        self.held.pop_front()
    }

    fn take(
        &mut self,
        line: &str,
        chat: &mut Chat,
        client: &Client,
        moments: &mpsc::Sender<Moment>,
    ) -> anyhow::Result<()> {
        let typed = read(line);
        if !matches!(typed, InputLine::Message(_)) {
            self.choosing =
                ["/to", "/create"].contains(&line.split(' ').next().unwrap_or_default());
            self.target_failed &= !self.choosing;
        }
        match typed {
            InputLine::Message(body) if self.target_failed => {
                self.refused += 1;
                eprintln!("not sent: {body:?}: the command that chooses its conversation failed");
            }
            InputLine::Message(body) => {
                let index = chat.send(&body, None, client, moments);
                self.bodies.insert((chat.conversation.conv.clone(), index), body);
            }
            InputLine::Command(command) => {
                let output = chat.execute(command, client, moments);
                self.show(output)?;
                chat.shown(chat.conversation.newest_theirs(), client);
            }
            InputLine::Wrong(why) => self.show(Err(why))?,
        }
        Ok(())
    }

    /// Counts failed connection attempts. Fails after too many, because a script must not wait
    /// forever.
    fn try_again(&mut self, event: &Event, chat: &Chat) -> anyhow::Result<()> {
        match event {
            Event::Connected { .. } => self.unreached = 0,
            Event::Disconnected { why: Why::Unreachable(why), retry_in: Some(_) } => {
                self.unreached += 1;
                if self.unreached >= TRIES * chat.arguments.urls.len() {
                    self.give_up();
                    anyhow::bail!(
                        "cannot reach any node ({why}): start the cluster, or name its nodes with \
                         --url"
                    );
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn give_up(&self) {
        for body in self.bodies.values().chain(&self.held) {
            eprintln!("not confirmed: {body:?}");
        }
    }

    fn show(&mut self, lines: Result<Vec<String>, String>) -> anyhow::Result<()> {
        match lines {
            Ok(lines) => lines.into_iter().try_for_each(|line| print(Some(line)))?,
            Err(why) => {
                self.refused += 1;
                self.target_failed |= self.choosing;
                eprintln!("command failed: {why}");
            }
        }
        Ok(())
    }
}

fn read_lines(moments: &mpsc::Sender<Moment>) {
    // Invalid UTF-8 is sent with replacement characters, and does not end the input.
    for line in std::io::stdin().lock().split(b'\n') {
        let Ok(line) = line else { break };
        let line = String::from_utf8_lossy(&line).trim_end_matches('\r').to_owned();
        if moments.blocking_send(Moment::InputLine(line)).is_err() {
            return;
        }
    }
    let _ = moments.blocking_send(Moment::NoMoreInput);
}

fn print(line: Option<String>) -> anyhow::Result<()> {
    let Some(line) = line else { return Ok(()) };
    let mut out = std::io::stdout().lock();
    writeln!(out, "{line}")?;
    out.flush().context("cannot print")
}
