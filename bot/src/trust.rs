//! Trust: the owner's view of the chats, and the consent to a person or to new keys.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hyper::Method;
use rookery_client::{Fault, Profile};
use rookery_client_encryption::Contact;
use serde::{Deserialize, Serialize};

use crate::bot::{Bot, BotSession};
use crate::chat_id::{ChatId, direct};
use crate::inbound;
use crate::refusal::Refusal;
use crate::store::chats::Chat;
use crate::store::held::{Held, Reason};
use crate::store::{Stored, Tables};

/// Time for which a command waits for a connection.
pub(crate) const PATIENCE: Duration = Duration::from_secs(10);

/// Everything that the owner needs to connect programs.
#[derive(Serialize, Deserialize)]
pub(crate) struct Overview {
    pub(crate) user: String,
    pub(crate) only_writes: bool,
    pub(crate) api_token: String,
    pub(crate) chats: Vec<ListedChat>,
    /// Safety numbers of the people with new keys.
    pub(crate) new_keys: BTreeMap<String, String>,
    /// Number of messages in the queue.
    pub(crate) queued: u64,
    /// Reason why the bot is not connected.
    pub(crate) offline: Option<String>,
    /// Names of the chats with messages that cannot leave, with the reason.
    pub(crate) obstacles: BTreeMap<String, String>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ListedChat {
    pub(crate) name: String,
    pub(crate) id: ChatId,
    pub(crate) conv: String,
    /// Secret of the hook.
    pub(crate) hook: String,
}

/// Lists all groups, and the people that the owner has chosen.
pub(crate) async fn overview(bot: &Bot) -> Stored<Overview> {
    let account = &bot.account;
    let (mut chats, people, held) =
        bot.store.with(|it| Ok((it.groups()?, it.people()?, it.held()?)))?;
    chats.sort_by_key(|group| group.title.to_lowercase());
    chats.extend(people.into_iter().filter(|person| person.is_trusted));
    let senders = held.into_iter().filter(|it| it.reason != Reason::Unreadable);
    let users = senders.map(|it| it.message.from).chain([account.owner.clone()]).collect();
    // Without a connection, the numbers are unknown.
    let new_keys = tokio::time::timeout(PATIENCE, new_keys(bot, users)).await.unwrap_or_default();
    let listed = |tables: &Tables, chat: &Chat| {
        let (conv, hook) = (chat.conv.clone(), account.hook_secret(chat.long_id()));
        Ok(ListedChat { name: chat.name(), id: tables.id_of(&conv)?, conv, hook })
    };
    let obstacles = bot.obstacles().clone().into_iter();
    let named = |(conv, fault): (String, Fault)| {
        Ok((bot.store.with(|it| it.chat_or_new(&conv))?.name(), fault.message))
    };
    Ok(Overview {
        user: account.user.clone(),
        only_writes: account.only_writes(),
        api_token: account.api_token(),
        chats: bot.store.with(|tables| chats.iter().map(|chat| listed(tables, chat)).collect())?,
        new_keys,
        queued: bot.store.with(Tables::queue_length)?,
        offline: bot.status.borrow().problem().cloned(),
        obstacles: obstacles.map(named).collect::<Stored<_>>()?,
    })
}

/// Accepts the new keys of a person, if they have the typed safety number. Without new keys, lets the
/// person command the bot. Returns a sentence for the owner.
pub(crate) async fn grant(bot: &Bot, user: &str, typed: Option<&str>) -> Stored<String> {
    let session = bot.online(PATIENCE).await?;
    let keys =
        session.encryption.contact(user).await.map_err(|it| Refusal::Unavailable(it.message))?;
    let Contact { number, new_keys, .. } =
        keys.ok_or_else(|| Refusal::invalid(format!("@{user} does not exist, or has no keys")))?;
    if typed.is_none() && !new_keys {
        add_person(bot, &session, user).await?;
        return Ok(format!("@{user} can command the bot. Safety number: {number}"));
    }
    // The keys can change again between the comparison and this command.
    let digits = |text: &str| text.replace(|c: char| !c.is_ascii_digit(), "");
    if typed.map(digits) != Some(digits(&number)) {
        return Err(Refusal::Invalid(match new_keys {
            true if typed.is_none() => advice(user, &number),
            true => format!("the number does not match. {}", advice(user, &number)),
            false => format!("the number does not match, and the keys of @{user} have not changed"),
        }));
    }
    let accepted = session.encryption.accept_keys(user, user == bot.account.owner);
    accepted.map_err(|fault| Refusal::Disk(fault.message))?;
    bot.obstacles().clear();
    let count = bot.change(|tables| release(tables, user, &number))?;
    Ok(format!("The keys of @{user} are accepted. Held messages passed on: {count}"))
}

/// Tells the owner how to accept new keys.
pub(crate) fn advice(user: &str, number: &str) -> String {
    format!(
        "@{user} has new keys. If @{user} sees this safety number in the chat with the bot, run: \
         rookery-bot trust @{user} '{number}'"
    )
}

/// Ends the hook of a person, and the right to command the bot without a common group.
pub(crate) fn revoke(bot: &Bot, user: &str) -> Stored<String> {
    bot.store.with(|tables| {
        let conv = direct(user);
        if user == bot.account.owner || !tables.chat_or_new(&conv)?.is_trusted {
            return Err(Refusal::invalid(format!("`rookery-bot trust` has not added @{user}")));
        }
        tables.change_chat(&conv, |it| it.is_trusted = false)?;
        Ok(format!("@{user} can command the bot only as a member of its groups."))
    })
}

/// Trusts a person, and stores the display name if a node tells it.
pub(crate) async fn add_person(bot: &Bot, session: &BotSession, user: &str) -> Stored<()> {
    let path = format!("/v1/users/{user}/profile");
    let profile = session.call::<Profile>(Method::GET, &path, None).await;
    let name = profile.ok().and_then(|profile| profile.name);
    bot.store.with(|tables| {
        tables.change_chat(&direct(user), |chat| {
            chat.is_trusted = true;
            name.into_iter().for_each(|name| chat.title = name);
        })
    })
}

/// Returns the safety numbers of the users with new keys.
async fn new_keys(bot: &Bot, users: BTreeSet<String>) -> BTreeMap<String, String> {
    let mut numbers = BTreeMap::new();
    let Some(session) = bot.session() else { return numbers };
    for user in users {
        if let Ok(Some(Contact { number, new_keys: true, .. })) =
            session.encryption.contact(&user).await
        {
            numbers.insert(user, number);
        }
    }
    numbers
}

/// Passes on the held messages that the accepted keys have sent, and drops those of any other keys.
fn release(tables: &Tables, user: &str, accepted: &str) -> Stored<usize> {
    let mut count = 0;
    for Held { message, reason } in tables.held()?.into_iter().filter(|it| it.message.from == user)
    {
        match reason {
            Reason::NewKeys(number) if number == accepted => {
                inbound::pass(tables, message)?;
                count += 1;
            }
            Reason::NewKeys(_) => tables.drop_message(&message.mid)?,
            Reason::Unreadable => {}
        }
    }
    Ok(count)
}
