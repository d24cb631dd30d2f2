//! Limits: divides the simultaneous transfers of a node among users, links and directions.
//!
//! | holder | places of 256 |
//! |---|---|
//! | all downloads | 224: an eighth is kept for uploads |
//! | downloads of one user | 64 |
//! | downloads by links | 120: places remain beside a user who also uses links |
//! | downloads by links from one address | 60 |
//! | uploads of one user | `media.uploads_per_user`, at most 128 |

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use actors::files::FileId;
use actors::ids::UserId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::api::{Code, Problem};
use crate::config;
use crate::http::CONNECTION_DOWNLOADS_MAX;
use crate::shares::{Place, Shares};

/// Time after which a client may repeat a refused transfer.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Limits of one node.
pub(crate) struct Limits {
    transfers_max: usize,
    transfers: Arc<Semaphore>,
    downloads: Arc<Semaphore>,
    link_downloads: Arc<Semaphore>,
    upload_shares: Arc<Shares<Holder>>,
    download_shares: Arc<Shares<Holder>>,
    link_shares: Arc<Shares<Holder>>,
}

/// Holder of a share of the transfers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Holder {
    User(UserId),
    /// Client with a signed link.
    Address(IpAddr),
    /// All clients with the link to this file, behind a proxy that names no addresses.
    Link(FileId),
}

/// Permission for one transfer, until it is dropped.
pub(crate) struct Transfer {
    _share: Place<Holder>,
    _slots: Vec<OwnedSemaphorePermit>,
}

impl Limits {
    /// Takes the limits from the configuration.
    pub(crate) fn new(settings: &config::Media) -> Self {
        let all = settings.transfers_max as usize;
        let half = all.div_ceil(2);
        let downloads = (all * 7 / 8).max(1);
        // A small node still serves all simultaneous downloads of one browser.
        let of_user = (all / 4).max(half.min(CONNECTION_DOWNLOADS_MAX));
        let by_links = ((downloads - of_user) * 3 / 4).max(1);
        Self {
            transfers_max: all,
            transfers: Arc::new(Semaphore::new(all)),
            downloads: Arc::new(Semaphore::new(downloads)),
            link_downloads: Arc::new(Semaphore::new(by_links)),
            upload_shares: Shares::new(half.min(settings.uploads_per_user as usize)),
            download_shares: Shares::new(of_user),
            link_shares: Shares::new(by_links.div_ceil(2)),
        }
    }

    /// Returns whether any transfer is in progress.
    pub(crate) fn has_transfers(&self) -> bool {
        self.transfers.available_permits() < self.transfers_max
    }

    /// Begins a download.
    pub(crate) fn download(&self, holder: Holder) -> Result<Transfer, Problem> {
        if matches!(holder, Holder::User(_)) {
            let share = self.download_shares.take(holder);
            let share = share.ok_or_else(|| too_many("downloads of this user", "downloads"))?;
            return Transfer::begin(share, &[&self.downloads, &self.transfers]);
        }
        let share = self.link_shares.take(holder);
        let share = share.ok_or_else(|| too_many("downloads by links", "link_downloads"))?;
        Transfer::begin(share, &[&self.link_downloads, &self.downloads, &self.transfers])
    }

    /// Begins a request with bytes of an upload.
    pub(crate) fn upload(&self, user: &UserId) -> Result<Transfer, Problem> {
        let share = self.upload_shares.take(Holder::User(user.clone()));
        let share = share.ok_or_else(|| too_many("uploads of this user", "uploads"))?;
        Transfer::begin(share, &[&self.transfers])
    }
}

impl Transfer {
    /// Takes a slot of each pool.
    fn begin(share: Place<Holder>, pools: &[&Arc<Semaphore>]) -> Result<Self, Problem> {
        let slots = pools.iter().map(|pool| Arc::clone(pool).try_acquire_owned());
        let slots = slots.collect::<Result<_, _>>().map_err(|_| {
            let detail = "the node has its maximum number of transfers; try again in a second";
            Problem::new(Code::Unavailable, detail).after(RETRY_AFTER).limit("transfers")
        })?;
        metrics::gauge!("rookery_media_transfers").increment(1.0);
        Ok(Self { _share: share, _slots: slots })
    }
}

impl Drop for Transfer {
    fn drop(&mut self) {
        metrics::gauge!("rookery_media_transfers").decrement(1.0);
    }
}

fn too_many(transfers: &str, limit: &'static str) -> Problem {
    let detail = format!("too many simultaneous {transfers}; wait until one has ended");
    Problem::new(Code::RateLimited, detail).after(RETRY_AFTER).limit(limit)
}

#[cfg(test)]
mod tests {
    use std::iter::from_fn;

    use super::*;

    fn user(number: u8) -> UserId {
        UserId::parse(&format!("user{number}")).unwrap()
    }

    #[test]
    fn one_user_with_many_addresses_leaves_places_and_downloads_leave_places_for_uploads() {
        let limits = Limits::new(&config::Media::default());
        let addresses = [1, 2, 3].map(|last| Holder::Address([192, 0, 2, last].into()));
        let holders = addresses.into_iter().chain([1, 2, 3].map(user).map(Holder::User));
        let all_of = |holder: Holder| from_fn(|| limits.download(holder.clone()).ok()).collect();
        let mut held: Vec<Vec<Transfer>> = holders.map(all_of).collect();
        held.extend((1..=5).map(|at| from_fn(|| limits.upload(&user(at)).ok()).collect()));
        let counts: Vec<usize> = held.iter().map(Vec::len).collect();
        assert_eq!(counts, [60, 60, 0, 64, 40, 0, 8, 8, 8, 8, 0]);
        drop(held);
        assert!(!limits.has_transfers());
    }

    #[test]
    fn a_small_node_serves_each_kind_of_transfer() {
        for transfers_max in 1..40 {
            let limits = Limits::new(&config::Media { transfers_max, ..config::Media::default() });
            assert!(limits.download(Holder::Address([192, 0, 2, 1].into())).is_ok());
            assert!(limits.download(Holder::User(user(1))).is_ok());
            assert!(limits.upload(&user(1)).is_ok());
        }
    }
}
