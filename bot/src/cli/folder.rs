//! Folder: the place of one bot. One process has its database, and the others ask that one.

use std::fs::{self, DirBuilder, Permissions};
use std::io::{self, Read, Seek};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Failure;
use crate::bot::Bot;
use crate::control::{self, Control, Reply, Request};
use crate::refusal::Refusal;
use crate::store::settings::Stage;
use crate::store::{Store, Stored};
use crate::{outbound, session, trust};

const DATABASE: &str = "bot.redb";
/// Time between attempts while another process opens or closes the database.
pub(super) const POLL: Duration = Duration::from_millis(20);
/// Maximum time for these attempts.
const BUSY_MAX: Duration = Duration::from_secs(60);

pub(super) struct Folder(PathBuf);

impl Folder {
    pub(super) fn at(given: Option<PathBuf>) -> Result<Self, Failure> {
        let variable =
            || std::env::var_os("ROOKERY_BOT_DIR").filter(|it| !it.is_empty()).map(PathBuf::from);
        let default = || Some(std::env::home_dir()?.join(".local/state/rookery-bot"));
        let path =
            given.or_else(variable).or_else(default).and_then(|it| std::path::absolute(it).ok());
        path.map(Self).ok_or_else(|| Failure::of("no folder for the keys: name one with --dir"))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    /// Creates the folder, or takes an empty one. Only its owner can then read it.
    pub(super) fn create(&self) -> Result<(), Failure> {
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&self.0)
            .map_err(|it| self.failed(&it))?;
        let has_files = fs::read_dir(&self.0).map_err(|it| self.failed(&it))?.next().is_some();
        if has_files && !self.0.join(DATABASE).exists() {
            return Err(Failure::of(format!(
                "{} has other files: name an empty folder with --dir",
                self.0.display()
            )));
        }
        fs::set_permissions(&self.0, Permissions::from_mode(0o700))
            .map_err(|it| self.failed(&it))?;
        self.make_current()
    }

    /// Makes the folder of a joined bot the working directory.
    pub(super) fn enter(&self) -> Result<(), Failure> {
        match self.0.join(DATABASE).try_exists().map_err(|error| self.failed(&error))? {
            true => self.make_current(),
            false => Err(self.has_no_bot()),
        }
    }

    /// Opens the database. `None` while another process has it.
    pub(super) fn store(&self) -> Result<Option<Store>, Failure> {
        Ok(Store::open(&self.0.join(DATABASE))?)
    }

    /// Opens the bot, with the socket for other commands. `None` while another process has it.
    pub(super) fn open(&self) -> Result<Option<(Arc<Bot>, Control)>, Failure> {
        let Some(store) = self.store()? else { return Ok(None) };
        let (account, progress) =
            store.with(|tables| Ok((tables.account()?, tables.progress()?)))?;
        let account =
            account.filter(|_| progress.stage == Stage::Ready).ok_or_else(|| self.has_no_bot())?;
        let bot = Bot::new(&self.0, store, account)?;
        Ok(Some((bot, Control::bind().map_err(|error| self.failed(&error))?)))
    }

    /// Passes a request to the process with the keys. Without one, this process connects for a moment.
    ///
    /// The request is repeated if the other process ends before its reply.
    pub(super) async fn ask(
        &self,
        request: &Request,
        file: Option<(&fs::File, u64)>,
    ) -> Result<Reply, Failure> {
        self.enter()?;
        let call = async || {
            file.map(|(mut file, _)| file.rewind()).transpose()?;
            control::call(request, file.map(|(file, size)| file.take(size))).await
        };
        let mut busy_since = Instant::now();
        loop {
            let started = Instant::now();
            let error = match call().await {
                Ok(reply) => return Ok(reply?),
                Err(error) => error,
            };
            busy_since += started.elapsed();
            if let Some((bot, control)) = self.open()? {
                return tokio::select! {
                    reply = call_own(&bot, &call) => Ok(reply.map_err(|error| self.failed(&error))??),
                    failure = session::keep(&bot) => Err(failure.into()),
                    failure = control.serve(&bot, None) => Err(failure.into()),
                };
            }
            if busy_since.elapsed() > BUSY_MAX {
                return Err(Failure::of(format!(
                    "another rookery-bot has the folder, and does not answer: {error}"
                )));
            }
            sleep(POLL).await;
        }
    }

    fn make_current(&self) -> Result<(), Failure> {
        // Files of another user, such as root, would lock the owner out.
        let owner = fs::metadata(&self.0).map_err(|error| self.failed(&error))?.uid();
        if owner != rustix::process::geteuid().as_raw() {
            let why = format!(
                "{} belongs to the user with the id {owner}: run this as that user",
                self.0.display()
            );
            return Err(Failure::of(why));
        }
        rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
        std::env::set_current_dir(&self.0).map_err(|error| self.failed(&error))
    }

    fn has_no_bot(&self) -> Failure {
        Failure::of(format!(
            "no bot has joined in {}: run `rookery-bot join LINK`, or name its folder with --dir",
            self.0.display()
        ))
    }

    fn failed(&self, error: &io::Error) -> Failure {
        Refusal::Disk(format!("{}: {error}", self.0.display())).into()
    }
}

/// Makes a call to the bot of this process, and closes its connection.
async fn call_own(
    bot: &Bot,
    call: impl AsyncFn() -> io::Result<Stored<Reply>>,
) -> io::Result<Stored<Reply>> {
    let mut reply = call().await;
    // No `serve` empties the queue.
    if matches!(reply, Ok(Err(Refusal::QueueFull(_)))) && bot.online(trust::PATIENCE).await.is_ok()
    {
        // A part of the queue is enough.
        let _ = tokio::time::timeout(BUSY_MAX, outbound::finish(bot)).await;
        reply = call().await;
    }
    session::close(bot).await;
    reply
}
