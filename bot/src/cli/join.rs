//! `rookery-bot join`: uses a link, publishes the keys of the device, and compares those of the owner.
//!
//! Each step can be repeated, so the same command continues after a failure.

use std::time::Duration;

use clap::Args;
use rookery_client::Fault;
use rookery_client::http::{self, Failed};
use rookery_client_encryption::Approval;

use super::folder::Folder;
use super::{Failure, Outcome, report};
use crate::account::Account;
use crate::bot::{Bot, keys_in};
use crate::chat_id::direct;
use crate::link::Link;
use crate::store::settings::{Progress, Stage};
use crate::store::{Store, Tables};
use crate::{session, trust};

/// Maximum time for the steps after the use of the link.
const PATIENCE: Duration = Duration::from_secs(60);

#[derive(Args)]
pub(super) struct Join {
    /// Link from "Add a bot" in the web chat, or from `rookery bot add`.
    link: String,
    /// Address of the server, if this machine cannot reach the one in the link.
    #[arg(long, value_name = "URL", value_parser = http::address)]
    server: Option<String>,
}

impl Join {
    pub(super) async fn run(self, folder: &Folder) -> Outcome {
        let link = Link::parse(&self.link).map_err(Failure::of)?;
        let link = Link { server: self.server.unwrap_or(link.server), ..link };
        folder.create()?;
        let busy =
            || Failure::of("another rookery-bot uses the folder: stop `rookery-bot serve` first");
        let store = folder.store()?.ok_or_else(busy)?;
        let account = use_link(folder, &store, &link).await?;
        let bot = Bot::new(folder.path(), store, account)?;
        let late = |_| Failure::of("the server does not answer: run this command again");
        tokio::select! {
            done = tokio::time::timeout(PATIENCE, publish_keys(&bot, &link)) => done.map_err(late)??,
            failure = session::keep(&bot) => return Err(failure.into()),
        }
        let overview = trust::overview(&bot).await?;
        report::say(&report::welcome(&overview, folder.path()));
        Ok(())
    }
}

async fn use_link(folder: &Folder, store: &Store, link: &Link) -> Result<Account, Failure> {
    let (previous, salt) = store.with(|tables| Ok((tables.account()?, tables.salt()?)))?;
    if let Some(other) = previous.as_ref().filter(|it| it.user != link.user) {
        let (path, user) = (folder.path().display(), &other.user);
        return Err(Failure::of(format!(
            "{path} belongs to the bot @{user}: name another folder with --dir"
        )));
    }
    let (account, token) = Account::join(link, &salt, previous.as_ref()).await.map_err(|failed| match failed {
        Failed::Refused(fault) if ["not_found", "gone"].contains(&fault.code.as_str()) => {
            Failure::of(
                "the link is used, expired or replaced: ask the owner of the bot for a new link",
            )
        }
        Failed::Refused(fault) => Failure::of(fault.message),
        failed => Failure::of(format!(
            "{failed}. If the server has another address here, name it with --server"
        )),
    })?;
    let replaced = previous.filter(|previous| previous.device != account.device);
    store.with(|tables| {
        tables.set_account(&account)?;
        tables.change_progress(|progress| {
            if replaced.is_some() {
                *progress = Progress {
                    timers: std::mem::take(&mut progress.timers),
                    ..Progress::default()
                };
            }
            progress.token = Some(token);
        })
    })?;
    if let Some(Err(error)) = replaced.map(|it| std::fs::remove_file(keys_in(folder.path(), &it))) {
        tracing::warn!(%error, "former keys not deleted");
    }
    Ok(account)
}

async fn publish_keys(bot: &Bot, link: &Link) -> Outcome {
    let (session, owner) = (bot.online(PATIENCE).await?, &bot.account.owner);
    let (encryption, failed) = (&session.encryption, |fault: Fault| Failure::of(fault.message));
    // This call waits for the first attempt to register the device.
    encryption.next(&direct(owner)).await.map_err(failed)?;
    if encryption.approval() != Approval::Active {
        encryption.begin_anew().await.map_err(failed)?;
    }
    if let Some(proof) = &link.proof
        && bot.store.with(Tables::progress)?.stage != Stage::Ready
        && !encryption.answer_proof(owner, proof).await.map_err(failed)?
    {
        return Err(Failure::of(format!(
            "the server has other keys of @{owner} than the link. If @{owner} has new keys, ask for a \
             new link. Otherwise, somebody has changed the link or the server"
        )));
    }
    trust::add_person(bot, &session, owner).await?;
    bot.change(|tables| tables.change_progress(|it| it.stage = Stage::Ready))?;
    session::close(bot).await;
    Ok(())
}
