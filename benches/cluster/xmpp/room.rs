//! XMPP room: one member sends to a multi-user chat (MUC, XEP-0045), and all members receive.

use std::cell::RefCell;

use anyhow::Context;
use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;

use super::{PATIENCE, Socket, enter, hear};
use crate::group_progress::{GroupProgress, run_members};
use crate::load::Load;

const ROOM: &str = "bench@conference.localhost";

/// Runs the measurement, and returns the counts like the load example.
pub(super) async fn measure(
    port: u16,
    load: Load,
    members: usize,
    seconds: f64,
) -> anyhow::Result<Value> {
    let mut sockets = Vec::new();
    for member in 0..members {
        sockets.push(join(port, &format!("m{member}")).await?);
    }
    let progress = RefCell::new(GroupProgress::new(load, members, seconds)?);
    let members = (0..).zip(sockets).map(|(member, socket)| take_part(member, socket, &progress));
    run_members(members, seconds).await?;
    let [rate, p50, p99] = progress.borrow().results();
    Ok(json!({"ok": true, "posts_per_s": rate, "post_to_last_member_ms": {"p50": p50, "p99": p99}}))
}

/// Logs in, and enters the room. The first member creates it.
async fn join(port: u16, user: &str) -> anyhow::Result<Socket> {
    let mut socket = enter(port, user).await?;
    let presence = format!(
        "<presence xmlns='jabber:client' to='{ROOM}/{user}'>\
         <x xmlns='http://jabber.org/protocol/muc'/></presence>"
    );
    socket.send(Message::text(presence)).await?;
    // The room's subject is the last stanza of a successful entry.
    let entered = timeout(PATIENCE, hear(&mut socket, "<subject")).await;
    entered.with_context(|| format!("{user} cannot enter the room"))??;
    Ok(socket)
}

async fn take_part(
    member: usize,
    mut socket: Socket,
    progress: &RefCell<GroupProgress>,
) -> anyhow::Result<()> {
    let next_message = || progress.borrow_mut().next_message(member);
    loop {
        while let Some((id, body)) = next_message() {
            let message = format!(
                "<message xmlns='jabber:client' to='{ROOM}' id='{id}' type='groupchat'>\
                 <body>{body}</body></message>"
            );
            socket.send(Message::text(message)).await?;
        }
        if progress.borrow().is_complete() {
            return Ok(());
        }
        let text = socket.next().await.context("the server closed the connection")??.into_text()?;
        anyhow::ensure!(!text.contains("type='error'"), "refused: {text}");
        if let Some((_, body)) = text.split_once("<body>") {
            let number = body.split(':').next().unwrap_or_default().parse()?;
            progress.borrow_mut().record(member, number)?;
        }
    }
}
