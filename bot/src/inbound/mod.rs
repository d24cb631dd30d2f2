//! Inbound: turns the events of the cluster into updates, and keeps the list of chats current.
//!
//! Promises  that an update was encrypted by the known keys of a person who may command the bot.
//!           Only the changes of members are reports of the nodes.

mod members;
mod messages;

use futures_util::{StreamExt, TryStreamExt, stream};
use rookery_client::protocol::{Change, Message};
use rookery_client::{Event, Group, GroupRefused};
use rookery_client_encryption::{Contact, Notice, Protection, Unreadable};

use crate::account::is_bot_device;
use crate::bot::{Bot, BotSession};
use crate::chat_id::direct;
use crate::refusal::Refusal;
use crate::store::held::{Arrival, Held, Reason};
use crate::store::records::Action;
use crate::store::settings::Stage;
use crate::store::{Stored, Tables};
use crate::system;
use crate::text::Text;

/// Number of groups that are loaded at the same time.
const AT_ONCE: usize = 16;
/// Age at which an unreadable message is given up: 30 days.
const UNREADABLE_MAX_MS: u64 = 30 * 86_400_000;

pub(crate) struct Inbound<'a> {
    bot: &'a Bot,
    session: &'a BotSession,
    /// Results of events since the last commit.
    steps: Vec<Step>,
}

enum Step {
    Pass(Arrival),
    Hold(Held),
    /// A held message has no result.
    Release(String),
    /// A decrypted message must never pass.
    Drop(String),
    Sent {
        cid: String,
        mid: String,
    },
    Erased(String),
    Timer(Box<Event>),
}

impl<'a> Inbound<'a> {
    pub(crate) const fn new(bot: &'a Bot, session: &'a BotSession) -> Self {
        Self { bot, session, steps: Vec::new() }
    }

    /// Takes an event. Its result is stored by the next [`Inbound::commit`].
    pub(crate) async fn take(&mut self, event: Event) -> Stored<()> {
        if let Event::Message { n, message } = event {
            return self.take_message(n, message).await;
        }
        match self.session.encryption.open(event).await {
            Some((Event::Sent { sent, .. }, _)) => {
                self.steps.push(Step::Sent { cid: sent.cid, mid: sent.mid });
            }
            Some((Event::Erased { erased, .. }, _)) => self.steps.push(Step::Erased(erased.mid)),
            Some((Event::Group { change, .. }, _)) => self.take_change(&change).await?,
            Some((Event::Delayed { conv, fault, .. }, _)) => {
                tracing::warn!(conv, %fault, "messages delayed");
            }
            _ => {}
        }
        Ok(())
    }

    pub(crate) async fn take_notice(&mut self, notice: Notice) -> Stored<()> {
        match notice {
            Notice::Readable(_) => self.open_held().await?,
            Notice::NewKeys(user) => tracing::warn!(user, "new keys: see `rookery-bot chats`"),
            Notice::Failed(why) => tracing::warn!(why, "encryption failed"),
            Notice::Device(_) | Notice::Request(_) => {}
        }
        Ok(())
    }

    /// Loads all groups after the events that waited, because the oldest of these can be deleted.
    pub(crate) async fn catch_up(&mut self) -> Stored<()> {
        self.commit()?;
        let client = &self.session.client;
        let listed = client.groups().await.map_err(|refused| unavailable(&refused))?;
        let loads =
            stream::iter(listed).map(|it| async move { member_of(client.group(&it.group).await) });
        let groups: Vec<Option<Group>> = loads.buffer_unordered(AT_ONCE).try_collect().await?;
        for group in groups.iter().flatten() {
            self.keep_group(group).await?;
        }
        self.bot.store.with(|tables| {
            let mut left = tables.groups()?;
            left.retain(|known| !groups.iter().flatten().any(|it| it.group == known.conv[2..]));
            left.iter().try_for_each(|group| tables.remove_group(&group.conv))?;
            tables.change_progress(|it| it.stage = it.stage.max(Stage::Keys))
        })?;
        self.open_held().await?;
        self.commit()
    }

    /// Stores the results of the events so far, in one transaction.
    pub(crate) fn commit(&mut self) -> Stored<()> {
        if self.steps.is_empty() {
            return Ok(());
        }
        let steps = std::mem::take(&mut self.steps);
        self.bot.change(|tables| steps.into_iter().try_for_each(|step| self.apply(tables, step)))
    }

    async fn take_message(&mut self, n: u64, message: Message) -> Stored<()> {
        let is_old = self.bot.store.with(|tables| {
            if tables.progress()?.stage == Stage::Backlog {
                tables.change_progress(|it| it.ignored_until = it.ignored_until.max(message.at))?;
            }
            Ok(tables.is_decided(&message.mid)? || message.at <= tables.progress()?.ignored_until)
        })?;
        if is_old { Ok(()) } else { self.open(n, message).await }
    }

    async fn open(&mut self, n: u64, message: Message) -> Stored<()> {
        let (encryption, sealed) = (&self.session.encryption, Arrival::from(message.clone()));
        let step = match encryption.open(Event::Message { n, message }).await {
            // The person may have started over because somebody has stolen these keys.
            Some((_, Protection::Encrypted)) if encryption.has_former_keys(&sealed.mid) => {
                tracing::warn!(user = sealed.from, "message ignored: its keys have ended since");
                Step::Drop(sealed.mid)
            }
            Some((Event::Message { message, .. }, Protection::Encrypted))
                if messages::KINDS.contains(&message.kind.as_str()) =>
            {
                let contact = encryption.contact(&message.from).await;
                judge(message.into(), contact.map_err(|fault| unavailable(&fault))?)
            }
            Some((event, Protection::Encrypted)) => {
                self.steps.push(Step::Timer(Box::new(event)));
                Step::Release(sealed.mid)
            }
            Some((_, Protection::Unreadable(why))) if can_become_readable(&sealed, &why) => {
                Step::Hold(Held { message: sealed, reason: Reason::Unreadable })
            }
            Some(_) => {
                tracing::info!(
                    user = sealed.from,
                    "message ignored: it is clear text, erased or unreadable"
                );
                Step::Release(sealed.mid)
            }
            None if encryption.is_awaited(&sealed.mid) => {
                Step::Hold(Held { message: sealed, reason: Reason::Unreadable })
            }
            None => Step::Release(sealed.mid),
        };
        self.steps.push(step);
        Ok(())
    }

    /// Opens the unreadable messages again. Their senders may have handed out the texts.
    async fn open_held(&mut self) -> Stored<()> {
        self.commit()?;
        for Held { message, reason } in self.bot.store.with(Tables::held)? {
            match reason {
                Reason::Unreadable if is_recent(&message) => self.open(0, message.into()).await?,
                // Opening it would begin its requests anew.
                Reason::Unreadable => self.steps.push(Step::Release(message.mid)),
                Reason::NewKeys(_) => {}
            }
        }
        Ok(())
    }

    async fn take_change(&mut self, change: &Change) -> Stored<()> {
        // Earlier messages count with the earlier members.
        self.commit()?;
        let (bot, conv) = (self.bot, &change.conv);
        let before = bot.store.with(|tables| tables.chat_or_new(conv))?;
        match member_of(self.session.client.group(conv.trim_start_matches("g:")).await)? {
            Some(group) => self.keep_group(&group).await?,
            None => bot.store.with(|tables| tables.remove_group(conv))?,
        }
        bot.change(|tables| members::keep(tables, change, &before, &bot.account.user))
    }

    /// Stores a group. Loads the keys of new members first, so that a later change of them shows.
    async fn keep_group(&self, group: &Group) -> Stored<()> {
        let members: Vec<String> = group.members.iter().map(|it| it.user.clone()).collect();
        let is_known = self.bot.store.with(|tables| {
            let known = tables.chat_or_new(&format!("g:{}", group.group))?;
            Ok(known.members == members && tables.progress()?.stage > Stage::Backlog)
        })?;
        if !is_known {
            // The size needs the chains of all members.
            self.session.encryption.group_size(&members).await.map_err(|it| unavailable(&it))?;
        }
        self.bot.store.with(|tables| tables.keep_group(group))
    }

    fn apply(&self, tables: &Tables, step: Step) -> Stored<()> {
        match step {
            Step::Pass(message) => pass(tables, message),
            Step::Hold(held) if tables.may_command(&held.message.conv, &held.message.from)? => {
                self.tell_owner(tables, &held)?;
                tables.hold(&held)
            }
            Step::Hold(held) => tables.drop_message(&held.message.mid),
            Step::Release(mid) => tables.release(&mid),
            Step::Drop(mid) => tables.drop_message(&mid),
            Step::Sent { cid, mid } => match tables.record_of_cid(&cid)? {
                Some(record) if record.mid.is_none() => tables.finish(record.id, Ok(Some(mid))),
                _ => Ok(()),
            },
            Step::Erased(mid) => tables.erase(&mid),
            Step::Timer(event) => {
                tables.change_progress(|it| drop(it.timers.apply(&event, &self.bot.account.user)))
            }
        }
    }

    /// Tells the owner of the first message that a member's new keys have sent.
    fn tell_owner(&self, tables: &Tables, Held { message, reason }: &Held) -> Stored<()> {
        let (user, owner) = (&message.from, &self.bot.account.owner);
        let is_same = |other: &Held| other.reason == *reason && other.message.from == *user;
        if *reason == Reason::Unreadable || user == owner || tables.held()?.iter().any(is_same) {
            return Ok(());
        }
        let text = Text::plain(&format!(
            "@{user} has new keys, so I hold their messages. Ask them if that is right, and then run \
             this on my machine: rookery-bot trust @{user}"
        ));
        tables.add_if_room(self.bot.draft(&direct(owner), Action::Alert, text.into()))
    }
}

/// Returns whether a sender can still hand out the text of an unreadable message.
fn can_become_readable(message: &Arrival, why: &str) -> bool {
    let is_final =
        [Unreadable::Malformed, Unreadable::WrongSender].iter().any(|it| it.to_string() == why);
    !is_final && is_recent(message)
}

fn is_recent(message: &Arrival) -> bool {
    system::now_ms().saturating_sub(message.at) < UNREADABLE_MAX_MS
}

/// Decides about a decrypted message by the keys of its sender.
fn judge(message: Arrival, sender: Option<Contact>) -> Step {
    match sender {
        // Two bots could answer each other without end.
        Some(sender) if sender.devices.iter().any(|it| is_bot_device(it)) => {
            Step::Release(message.mid)
        }
        Some(Contact { new_keys: false, .. }) => Step::Pass(message),
        Some(Contact { number, .. }) => {
            Step::Hold(Held { message, reason: Reason::NewKeys(number) })
        }
        None => Step::Hold(Held { message, reason: Reason::NewKeys(String::new()) }),
    }
}

/// Makes a decrypted message an update, if its sender may command the bot.
pub(crate) fn pass(tables: &Tables, message: Arrival) -> Stored<()> {
    tables.release(&message.mid)?;
    if !tables.may_command(&message.conv, &message.from)? {
        tracing::info!(
            user = message.from,
            conv = message.conv,
            "message ignored: the sender may not command the bot"
        );
        return tables.drop_message(&message.mid);
    }
    match tables.record_of_mid(&message.mid)? {
        Some(_) => Ok(()),
        None => messages::keep(tables, &message),
    }
}

/// Returns the answer about a group. `None` if the bot is no member.
fn member_of<T>(answer: Result<T, GroupRefused>) -> Stored<Option<T>> {
    match answer {
        Ok(group) => Ok(Some(group)),
        Err(GroupRefused::NotAllowed(_) | GroupRefused::NotFound(_)) => Ok(None),
        Err(refused) => Err(unavailable(&refused)),
    }
}

fn unavailable(error: &dyn std::error::Error) -> Refusal {
    Refusal::Unavailable(error.to_string())
}
