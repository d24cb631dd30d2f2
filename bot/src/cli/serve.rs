//! `rookery-bot serve`: stays connected, and answers other programs until a signal ends it.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use clap::Args;
use clap::builder::BoolishValueParser;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

use super::folder::{Folder, POLL};
use super::{Failure, Outcome, report};
use crate::bot::{Bot, HTTP_PATIENCE};
use crate::control::{self, Control, Reply, Request};
use crate::store::settings::Choice;
use crate::{listener, session, trust};

#[derive(Args)]
pub(super) struct Serve {
    /// Address to listen on. Requests are not encrypted, so keep other machines out.
    #[arg(long, value_name = "IP:PORT", default_value = report::DEFAULT_ADDRESS, value_parser = address)]
    listen: SocketAddr,
    /// Do not print the addresses, which contain secrets. `rookery-bot chats` prints them.
    #[arg(long)]
    quiet: bool,
    /// Deliver `voice`, `video`, `audio` and `location` updates instead of `document` and `text`.
    /// The choice is saved [initially on, or off for a bot created by version 0.4.0].
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    media_updates: Option<bool>,
    /// Drop updates that are older than 24 hours. The choice is saved [initially on, or off for a
    /// bot created by version 0.4.0].
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    update_expiry: Option<bool>,
}

impl Serve {
    pub(super) async fn run(self, folder: &Folder) -> Outcome {
        let (bot, control) = open(folder).await?;
        bot.store.with(|tables| {
            tables.choose(Choice::MediaUpdates, self.media_updates)?;
            tables.choose(Choice::UpdateExpiry, self.update_expiry)
        })?;
        let failed = |error| {
            Failure::of(format!(
                "cannot listen on {}: {error}. Change it with --listen",
                self.listen
            ))
        };
        let socket = TcpListener::bind(self.listen).await.map_err(failed)?;
        let address = socket.local_addr().map_err(failed)?;
        if !address.ip().is_loopback() {
            tracing::warn!(%address, "other machines can connect, and their requests are clear text");
        }
        tracing::info!(%address, "listening");
        let stop = stop_signal()
            .map_err(|error| Failure::of(format!("cannot wait for signals: {error}")))?;
        let until_stopped = async {
            tokio::select! {
                never = listener::serve(&bot, socket) => match never {},
                Err(failure) = self.print(&bot, address) => return Err(failure),
                () = stop => session::close(&bot).await,
            }
            Ok(())
        };
        tokio::select! {
            outcome = until_stopped => outcome,
            failure = session::keep(&bot) => Err(failure.into()),
            failure = control.serve(&bot, Some(address)) => Err(failure.into()),
        }
    }

    async fn print(&self, bot: &Bot, address: SocketAddr) -> Outcome {
        if !self.quiet {
            // Without a connection, the list has the stored chats.
            let _ = bot.online(HTTP_PATIENCE).await;
            report::say(&report::table(&trust::overview(bot).await?, Some(address)));
        }
        Ok(())
    }
}

/// Reads an address. A port alone stands for loopback.
fn address(typed: &str) -> Result<SocketAddr, String> {
    let port = typed.strip_prefix("localhost:").unwrap_or(typed).parse::<u16>();
    let on_loopback = port.map(|port| (Ipv4Addr::LOCALHOST, port).into());
    on_loopback.or(typed.parse()).map_err(|_| format!("write it like {}", report::DEFAULT_ADDRESS))
}

/// Opens the bot. Waits for a running command, but not for another `serve`.
async fn open(folder: &Folder) -> Result<(Arc<Bot>, Control), Failure> {
    folder.enter()?;
    loop {
        if let Some(opened) = folder.open()? {
            return Ok(opened);
        }
        if let Ok(Ok(Reply::Address(Some(address)))) =
            control::call(&Request::Address, None::<&[u8]>).await
        {
            return Err(Failure::of(format!("this bot is already served at {address}")));
        }
        tokio::time::sleep(POLL).await;
    }
}

fn stop_signal() -> std::io::Result<impl Future<Output = ()>> {
    let (mut terminate, mut interrupt) =
        (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    })
}
