//! Report: the texts that the commands print.

use std::io::Write;
use std::net::SocketAddr;
use std::path::Path;

use serde_json::{Value, json};

use crate::trust::{ListedChat, Overview, advice};

pub(super) const DEFAULT_ADDRESS: &str = "127.0.0.1:8790";

/// Prints a text on standard output. A reader such as `head` can have left.
pub(super) fn say(text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
}

/// Replaces the characters by which a title of another user could control the terminal.
pub(super) fn printable(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}

pub(super) fn welcome(overview: &Overview, folder: &Path) -> String {
    let names: Vec<String> = overview.chats.iter().map(|chat| printable(&chat.name)).collect();
    format!(
        "{} has joined. Its keys are in {}.\nChats: {}\nNext: `rookery-bot send CHAT TEXT`, or `rookery-bot serve`.",
        heading(overview),
        folder.display(),
        names.join(", "),
    )
}

pub(super) fn table(overview: &Overview, address: Option<SocketAddr>) -> String {
    let base = base_of(address);
    let mut lines = vec![
        heading(overview),
        String::new(),
        format!("Telegram API  {base}"),
        format!("Token         {}", overview.api_token),
        String::new(),
    ];
    let names: Vec<String> = overview.chats.iter().map(|chat| printable(&chat.name)).collect();
    let width = names.iter().map(|name| name.chars().count()).fold("chat".len(), usize::max);
    lines.push(format!("{:width$}  {:>17}  hook", "chat", "chat id"));
    for (name, chat) in names.iter().zip(&overview.chats) {
        lines.push(format!("{name:width$}  {:>17}  {}", chat.id.0, hook_of(&base, chat)));
    }
    lines.extend(
        overview.new_keys.iter().map(|(user, number)| format!("\n{}", advice(user, number))),
    );
    lines.extend(overview.offline.iter().map(|why| format!("\nNot connected: {}", printable(why))));
    if overview.queued > 0 {
        lines.push(format!("\nMessages in the queue: {}", overview.queued));
    }
    for (chat, why) in &overview.obstacles {
        lines.push(format!("\nMessages to {} wait: {}", printable(chat), printable(why)));
    }
    if address.is_none() {
        lines.push("\nThe addresses work while `rookery-bot serve` runs without --listen.".into());
    }
    lines.join("\n")
}

pub(super) fn json(overview: &Overview, address: Option<SocketAddr>) -> Value {
    let base = base_of(address);
    let chat = |it: &ListedChat| json!({"name": it.name, "id": it.id, "conv": it.conv, "hook": hook_of(&base, it)});
    json!({
        "user": overview.user,
        "api": base,
        "token": overview.api_token,
        "chats": overview.chats.iter().map(chat).collect::<Vec<_>>(),
        "new_keys": overview.new_keys,
        "offline": overview.offline,
        "queued": overview.queued,
        "waiting": overview.obstacles,
    })
}

fn heading(Overview { user, only_writes, .. }: &Overview) -> String {
    format!("@{user} ({})", if *only_writes { "only writes in groups" } else { "reads everything" })
}

fn base_of(address: Option<SocketAddr>) -> String {
    format!("http://{}", address.map_or_else(|| DEFAULT_ADDRESS.to_owned(), |it| it.to_string()))
}

fn hook_of(base: &str, chat: &ListedChat) -> String {
    format!("{base}/hooks/{}", chat.hook)
}
