//! Upload quota: reserves the length of an upload before anything is stored.
//!
//! Each node counts the uploads that pass through it, in memory. An upload can end through another
//! node, so a node asks the stores about open uploads before it refuses a new one.
//! A shard counts the total of each account (`actors/src/features/uploaders/usage.rs`).

mod rules;

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use actors::clock;
use actors::files::{Plan, Stored, UploadName};
use actors::ids::UserId;
use actors::message::uploaders::{Charge, ChargeKind};
use actors::message::{self, Limit};
use futures_util::future::join_all;

use crate::api::{Code, Problem};
use crate::config;
use crate::media::Media;
use crate::media::replication::upload::OngoingUpload;
use rules::{DAY, FILE_COST_MIN, Refusal, Rules, share_of_room};

pub(crate) use rules::End;

/// Maximum number of unfinished uploads of a user, unless `media.uploads_per_user` is higher.
const OPEN_MAX: u32 = 100;
/// Number of open uploads that one request looks up before it is refused.
const CHECKS_MAX: usize = 4;

/// Upload quotas of one node.
pub(crate) struct Quota {
    rules: Mutex<Rules>,
    started: Instant,
}

impl Quota {
    pub(crate) fn new(settings: &config::Media) -> Self {
        let open_max = OPEN_MAX.max(settings.uploads_per_user) as usize;
        let rules = Mutex::new(Rules::new(open_max, settings.user_bytes_per_day));
        Self { rules, started: clock::monotonic() }
    }

    /// Counts received bytes of an upload that the stores have.
    pub(crate) fn receive(&self, user: &UserId, name: &UploadName, bytes: u64) {
        self.rules().receive(user, name, bytes, self.started.elapsed());
    }

    /// Ends the reservation of an upload.
    pub(crate) fn end(&self, user: &UserId, name: &UploadName, end: End) {
        self.rules().end(user, name, end);
    }

    fn reserve(&self, user: &UserId, name: &UploadName, missing: u64) -> Result<(), Refusal> {
        self.rules().reserve(user, name, missing, self.started.elapsed())
    }

    fn rules(&self) -> MutexGuard<'_, Rules> {
        self.rules.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Media {
    /// Reserves an upload, and then starts it on its stores.
    pub(in crate::media) async fn begin_within_quota(
        &self,
        user: &UserId,
        name: UploadName,
        plan: Plan,
    ) -> Result<OngoingUpload, Problem> {
        if self.quota.reserve(user, &name, plan.length).is_err() {
            // A stored file and an interrupted upload need less than their length.
            let stored = match self.repeated(&plan).await? {
                Some(_) => plan.length,
                None => self.flushed(&name).await.unwrap_or_default(),
            };
            self.reserve(user, &name, plan.length.saturating_sub(stored)).await?;
        }
        let begun = Box::pin(self.begin_within_total(user, &name, plan)).await;
        match begun {
            Ok(_) => self.quota.receive(user, &name, 0),
            Err(_) => self.quota.end(user, &name, End::NotBegun),
        }
        begun
    }

    /// Changes the total of an account by a file of this size.
    pub(in crate::media) async fn charge(
        &self,
        kind: ChargeKind,
        user: &UserId,
        name: &UploadName,
        size: u64,
    ) -> Result<(), Problem> {
        let until = match kind {
            ChargeKind::Reserve | ChargeKind::Cancel => (self.clock)().after(DAY),
            ChargeKind::Store | ChargeKind::Keep => self.until(),
        };
        let (bytes, usual_max) = (size.max(FILE_COST_MIN), self.settings.user_stored_max);
        let room = (kind == ChargeKind::Reserve).then(|| self.room()).flatten();
        let bytes_max = room.map_or(usual_max, |room| usual_max.min(share_of_room(room, bytes)));
        let charge = Charge { kind, upload: name.short_hash(), bytes, until, bytes_max };
        match self.api.accounts.charge_file(user, charge).await {
            Err(message::Refusal::Limit(Limit::StoredFiles)) if bytes_max < usual_max => {
                let detail = "the server's disks are filling up, and your files take more than three \
                              times the space that is left; wait until old files expire, or tell the operator";
                Err(Problem::new(Code::TooLarge, detail).limit("stored_files"))
            }
            charged => Ok(charged?),
        }
    }

    /// Returns the space for new files that enough nodes have for all copies, in bytes. `None` if a
    /// bucket stores them, or if too few nodes answer.
    fn room(&self) -> Option<u64> {
        let peers = self.peers.all();
        let staying = peers.values().filter(|peer| self.peers.stays(peer.id));
        let own = self.peers.stays(self.me).then(|| self.status());
        let statuses = staying.filter_map(|peer| peer.status()).chain(own);
        let mut rooms: Vec<u64> =
            statuses.map(|it| it.room.unwrap_or(if it.has_space { u64::MAX } else { 0 })).collect();
        rooms.sort_unstable();
        rooms
            .into_iter()
            .nth_back(self.copies().saturating_sub(1))
            .filter(|_| self.bucket.is_none())
    }

    /// Deletes an upload, and ends its reservations.
    pub(in crate::media) async fn cancel(&self, user: &UserId, name: &UploadName) {
        self.discard(name).await;
        self.quota.end(user, name, End::Cancelled);
        let _expires_otherwise = self.charge(ChargeKind::Cancel, user, name, 0).await;
    }

    /// Charges for restarting the retention time of a file, and then lets `extend` do so.
    pub(in crate::media) async fn extend_within_quota<T>(
        &self,
        user: &UserId,
        file: &Stored,
        extend: impl Future<Output = Result<T, Problem>>,
    ) -> Result<T, Problem> {
        let added = Duration::from_millis(self.until().0.saturating_sub(file.until.0));
        let now = self.quota.started.elapsed();
        let cost = self.quota.rules().extend(user, file.size, added, self.retention, now);
        let cost = cost.map_err(problem_of)?;
        extend.await.inspect_err(|_| self.quota.rules().refund(user, cost))
    }

    /// Reserves the missing bytes of an upload.
    pub(in crate::media) async fn reserve(
        &self,
        user: &UserId,
        name: &UploadName,
        missing: u64,
    ) -> Result<(), Problem> {
        let quota = &self.quota;
        if quota.reserve(user, name, missing).is_ok() {
            return Ok(());
        }
        let checks = quota.rules().next_checks(user, CHECKS_MAX, quota.started.elapsed());
        for open in checks {
            if self.flushed(&open).await.is_none() {
                quota.end(user, &open, End::Completed);
            }
        }
        quota.reserve(user, name, missing).map_err(problem_of)
    }

    async fn begin_within_total(
        &self,
        user: &UserId,
        name: &UploadName,
        plan: Plan,
    ) -> Result<OngoingUpload, Problem> {
        let stores = self.storage(name.prefix()).await?;
        self.charge(ChargeKind::Reserve, user, name, plan.length).await?;
        let begun = self.begin(name.clone(), plan, stores).await;
        if begun.is_err() && self.flushed(name).await.unwrap_or_default() == 0 {
            let _expires_otherwise = self.charge(ChargeKind::Cancel, user, name, 0).await;
        }
        begun
    }

    /// Returns the stored length of an unfinished upload. `None` if no reachable store has it.
    async fn flushed(&self, name: &UploadName) -> Option<u64> {
        let silent = self.silent();
        let mut stores = self.others(name.prefix());
        stores.retain(|store| store.node().is_none_or(|node| !silent.contains(&node)));
        stores.push(self.here());
        stores.extend(self.bucket());
        let states = join_all(stores.iter().map(|store| store.progress(name))).await;
        states.into_iter().flatten().flatten().map(|state| state.flushed).max()
    }
}

fn problem_of(refusal: Refusal) -> Problem {
    let (limit, wait, detail) = match refusal {
        Refusal::TooManyOpen => (
            "open_uploads",
            Duration::from_secs(5),
            "too many unfinished uploads of this user; complete or cancel one, or wait a day",
        ),
        Refusal::DailyBytes(wait) => (
            "upload_bytes",
            wait,
            "the uploads of this user exceed the maximum size per day; try again later, or cancel \
             an unfinished upload",
        ),
    };
    Problem::new(Code::RateLimited, detail).after(wait).limit(limit)
}
