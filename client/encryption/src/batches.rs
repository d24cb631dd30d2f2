//! Batches: device chains and key packages of many users, in few requests.
//!
//! Older nodes lack these calls, and get one request for each user.

use std::collections::BTreeMap;

use futures_util::{StreamExt, TryStreamExt, stream};
use hyper::Method;
use rookery_client_core::protocol::Fault;
use rookery_e2ee::entry_hash;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::directory::{Directory, Key, Packages, packages_of};

/// Maximum number of users in a batch.
const USERS_MAX: usize = 256;
/// Number of single requests at the same time.
const AT_ONCE: usize = 16;

/// Entries of device chains, by user.
pub(super) type Chains = BTreeMap<String, Vec<String>>;

#[derive(Deserialize)]
struct ChainBatch {
    chains: Vec<UserChain>,
}

#[derive(Deserialize)]
struct UserChain {
    user: String,
    entries: Vec<String>,
}

#[derive(Deserialize)]
struct KeyBatch {
    users: Vec<UserKeys>,
    server_time_ms: Option<u64>,
}

#[derive(Deserialize)]
struct UserKeys {
    user: String,
    keys: Vec<Key>,
}

/// Answer to a batch, with the users who have no result in it.
#[derive(Deserialize)]
struct Answer<T> {
    #[serde(flatten)]
    results: T,
    later: Vec<String>,
}

impl Directory {
    /// Replaces known chains by those that the nodes have.
    pub(super) async fn chains(&self, mut chains: Chains) -> Result<Chains, Fault> {
        let body = |users: &[String]| {
            let newest = users.iter().filter_map(|user| chains.get(user)?.last());
            json!({"users": users, "known": newest.map(|it| entry_hash(it)).collect::<Vec<_>>()})
        };
        let users = chains.keys().cloned().collect();
        let (batches, left) = self.batches::<ChainBatch>("/v1/chains", users, body).await?;
        for UserChain { user, entries } in batches.into_iter().flat_map(|batch| batch.chains) {
            chains.entry(user).and_modify(|known| *known = entries);
        }
        let singles = stream::iter(left)
            .map(|user| async move { self.chain(&user).await.map(|chain| (user, chain)) });
        chains.extend(singles.buffer_unordered(AT_ONCE).try_collect::<Vec<_>>().await?);
        Ok(chains)
    }

    /// Takes key packages of each of these users.
    pub(super) async fn packages_of_all(
        &self,
        users: Vec<String>,
    ) -> Result<BTreeMap<String, Packages>, Fault> {
        let mut all: BTreeMap<_, _> = users.iter().map(|it| (it.clone(), Vec::new())).collect();
        let body = |users: &[String]| json!({"users": users});
        let (batches, left) = self.batches::<KeyBatch>("/v1/keys", users, body).await?;
        self.clock.set(batches.last().and_then(|batch| batch.server_time_ms));
        for UserKeys { user, keys } in batches.into_iter().flat_map(|batch| batch.users) {
            all.entry(user).and_modify(|packages| *packages = packages_of(keys));
        }
        let singles = stream::iter(left)
            .map(|user| async move { self.packages(&user).await.map(|packages| (user, packages)) });
        all.extend(singles.buffer_unordered(AT_ONCE).try_collect::<Vec<_>>().await?);
        Ok(all)
    }

    /// Returns the results of batches, and the users who need a request of their own.
    async fn batches<T: DeserializeOwned>(
        &self,
        path: &str,
        mut users: Vec<String>,
        body: impl Fn(&[String]) -> Value,
    ) -> Result<(Vec<T>, Vec<String>), Fault> {
        let mut batches = Vec::new();
        while users.len() > 2 {
            let count = users.len().min(USERS_MAX);
            let given = body(&users[..count]);
            let Answer { results, later } = match self.call(Method::POST, path, Some(&given)).await
            {
                // `too_large`: the operator has lowered the size of requests.
                Err(fault) if ["not_found", "too_large"].contains(&fault.code.as_str()) => break,
                answer => answer?,
            };
            batches.push(results);
            let asked: Vec<String> = users.drain(..count).collect();
            let again: Vec<String> = asked.into_iter().filter(|it| later.contains(it)).collect();
            let is_stuck = again.len() == count;
            users.extend(again);
            if is_stuck {
                break;
            }
        }
        Ok((batches, users))
    }
}
