//! Password queue: shares the password checks of a node among client addresses.
//!
//! Promises  addresses take turns, and a few addresses cannot fill the queue. Waiting checks leave
//!           half of the node's request slots to other requests.
//! Fails by  refusing with `Busy`.

use std::net::IpAddr;
use std::sync::Arc;

use tokio::sync::Semaphore;

use super::request_shares::{SHARE_MIN, client_address};
use crate::auth::{PasswordRefused, Passwords, Verdict};
use crate::shares::Turns;

/// Hashes and verifies passwords for the client of the present request.
pub(crate) struct PasswordQueue {
    passwords: Passwords,
    /// Places of running and waiting jobs.
    places: Semaphore,
    /// Number of places that only the first job of an address can take.
    reserved: usize,
    addresses: Arc<Turns<IpAddr>>,
}

impl PasswordQueue {
    /// Runs `parallel` jobs at the same time, on a node with `requests_max` request slots.
    pub(super) fn new(parallel: usize, requests_max: usize) -> Self {
        let passwords = Passwords::new(parallel);
        let places = passwords.jobs_max().min((requests_max / 2).max(SHARE_MIN));
        Self {
            passwords,
            places: Semaphore::new(places),
            reserved: places / 2,
            addresses: Turns::new(parallel.max(1)),
        }
    }

    /// See [`Passwords::hash`].
    pub(crate) async fn hash(&self, password: String) -> Result<Box<str>, PasswordRefused> {
        self.in_turn(self.passwords.hash(password)).await
    }

    /// See [`Passwords::verify`].
    pub(crate) async fn verify(
        &self,
        stored: Option<Box<str>>,
        password: String,
    ) -> Result<Verdict, PasswordRefused> {
        self.in_turn(self.passwords.verify(stored, password)).await
    }

    async fn in_turn<T>(
        &self,
        job: impl Future<Output = Result<T, PasswordRefused>>,
    ) -> Result<T, PasswordRefused> {
        let _place = self.places.try_acquire().map_err(|_| PasswordRefused::Busy)?;
        let Some(address) = client_address() else { return job.await };
        let ticket = self.addresses.enter(address);
        if !ticket.is_first() && self.places.available_permits() < self.reserved {
            return Err(PasswordRefused::Busy);
        }
        ticket.in_turn(job).await
    }
}
