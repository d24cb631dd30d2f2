//! Batches: device chains and key packages of many users in one request, for groups.
//!
//! Promises  each user of a batch passes the checks and rate limits of the call for one user. All
//!           packages that a mailbox has given out are in the answer.
//! Fails by  naming the users without a result in `later`. Refuses a batch without any result.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use actors::ids::UserId;
use actors::message::Refusal;
use aws_lc_rs::digest::{SHA256, digest};
use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::Request;
use axum::response::{IntoResponse, Response};
use data_encoding::HEXLOWER;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::{DeviceKey, entries_of, keys_of};
use crate::api::rate_limits::Lookup;
use crate::api::{ASKED_AT_ONCE, Problem, input, peer_of};
use crate::auth::VerifiedToken;
use crate::http::limited_address;
use crate::protocol::schemas::User;
use crate::rest::Rest;

/// Maximum number of users in a batch.
const USERS_MAX: usize = 256;
/// Size of the results from which no further user is begun, in bytes. With the users in progress,
/// an answer stays below the 4 MiB that the Rust client reads.
const RESULTS_BYTES: usize = 1 << 20;
/// Time after which no further user is begun. Clients wait 10 s for an answer.
const BEGIN_WITHIN: Duration = Duration::from_secs(2);

/// Users and their known device chains.
#[derive(Deserialize, ToSchema)]
struct ChainBatchRequest<'a> {
    /// Names of 1 to 256 different users.
    #[serde(borrow)]
    #[schema(value_type = Vec<User>, min_items = 1, max_items = 256)]
    users: Option<&'a RawValue>,
    /// SHA-256 of the newest entry of each chain that the caller has, in lower-case hexadecimal
    /// digits. The order does not matter.
    #[serde(borrow)]
    #[schema(value_type = Option<Vec<String>>, max_items = 256)]
    known: Option<&'a RawValue>,
}

/// Device chains that the caller lacks.
#[derive(Serialize, ToSchema)]
struct ChainBatchResponse {
    /// Chains of the users, except the chains whose newest entry is in `known`.
    chains: Vec<UserChain>,
    /// Users without a result. Ask for these users again.
    #[schema(value_type = Vec<User>)]
    later: Vec<UserId>,
}

/// Device chain of one user of a batch.
#[derive(Serialize, ToSchema)]
struct UserChain {
    /// Name of the user.
    #[schema(value_type = User)]
    user: UserId,
    /// Entries, oldest first. Empty for a user without keys.
    #[schema(value_type = Vec<String>)]
    entries: Vec<Box<str>>,
}

/// Users whose key packages are needed.
#[derive(Deserialize, ToSchema)]
struct KeyBatchRequest<'a> {
    /// Names of 1 to 256 different users.
    #[serde(borrow)]
    #[schema(value_type = Vec<User>, min_items = 1, max_items = 256)]
    users: Option<&'a RawValue>,
}

/// Key packages of several users.
#[derive(Serialize, ToSchema)]
struct KeyBatchResponse {
    /// Packages of each user who is not in `later`.
    users: Vec<UserKeys>,
    /// Users without a result. Ask for these users again.
    #[schema(value_type = Vec<User>)]
    later: Vec<UserId>,
    /// Cluster clock, for the lifetimes of packages, in milliseconds since the Unix epoch.
    server_time_ms: u64,
}

/// Key packages of one user of a batch.
#[derive(Serialize, ToSchema)]
struct UserKeys {
    /// Name of the user.
    #[schema(value_type = User)]
    user: UserId,
    /// One package of each device in the device chain. Devices without packages are missing.
    keys: Vec<DeviceKey>,
}

/// Results of a batch.
struct Gathered<T> {
    results: Vec<T>,
    /// Users who were not begun.
    skipped: Vec<UserId>,
    failed: Vec<UserId>,
    /// First failure.
    refusal: Option<Refusal>,
}

impl<T> Gathered<T> {
    /// Returns the results and the users without one. Failed users are last, so that a shard without
    /// a majority does not hold up the next batch.
    fn finish(self) -> Result<(Vec<T>, Vec<UserId>), Refusal> {
        match self.refusal {
            Some(refusal) if self.results.is_empty() => Err(refusal),
            _ => Ok((self.results, [self.skipped, self.failed].concat())),
        }
    }
}

/// Returns the changed device chains of several users.
///
/// Omits a chain if `known` has the SHA-256 of its newest entry, in hexadecimal.
#[utoipa::path(
    post,
    path = "/v1/chains",
    operation_id = "get_device_chains",
    tag = "keys",
    request_body(content = ChainBatchRequest, example = json!({
        "users": ["bob", "carol"],
        "known": ["9f31c0de5b7a44e1a2c86d0f3e9b17c54a6d28f0b1e37c9d5a40f86e2b7c913d"],
    })),
    responses((status = 200, description = "The changed chains.", body = ChainBatchResponse)),
)]
pub(in crate::rest) async fn chains(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let from = peer_of(&request).map(limited_address);
    let caller = rest.caller(request.headers()).await?.user;
    let (bytes, _permit) = rest.body(request).await?;
    let ChainBatchRequest { users, known } = input::object(&bytes)?;
    let (users, known) = (users_in(users)?, hashes_in(known)?);
    let counted = rest.rate_limits.batch(Lookup::Chain, &caller, from, users.len())?;
    let gathered = gather(&users, counted.users(), |user| changed_chain(&rest, user, &known)).await;
    counted.keep(users.len() - gathered.skipped.len());
    let (chains, later) = gathered.finish()?;
    let chains = chains.into_iter().flatten().collect();
    Ok(Json(ChainBatchResponse { chains, later }).into_response())
}

/// Claims one key package for each device of several users.
///
/// Applies the rules and rate limit of the single call to each user.
#[utoipa::path(
    post,
    path = "/v1/keys",
    operation_id = "take_keys_of_users",
    tag = "keys",
    request_body(content = KeyBatchRequest, example = json!({"users": ["bob", "carol"]})),
    responses((status = 200, description = "The packages.", body = KeyBatchResponse)),
)]
pub(in crate::rest) async fn keys(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let from = peer_of(&request).map(limited_address);
    let caller = rest.caller(request.headers()).await?;
    let (bytes, _permit) = rest.body(request).await?;
    let KeyBatchRequest { users } = input::object(&bytes)?;
    let users = users_in(users)?;
    let counted = rest.rate_limits.batch(Lookup::Keys, &caller.user, from, users.len())?;
    let gathered = gather(&users, counted.users(), |user| taken_keys(&rest, user, &caller)).await;
    counted.keep(users.len() - gathered.skipped.len());
    let (users, later) = gathered.finish()?;
    let server_time_ms = rest.accounts.backend.now().0;
    Ok(Json(KeyBatchResponse { users, later, server_time_ms }).into_response())
}

async fn changed_chain(
    rest: &Rest,
    user: UserId,
    known: &BTreeSet<Vec<u8>>,
) -> Result<(Option<UserChain>, usize), Refusal> {
    let entries = entries_of(rest, &user).await?;
    let newest = entries.last().map(|newest| digest(&SHA256, newest.as_bytes()));
    if newest.is_some_and(|hash| known.contains(hash.as_ref())) {
        return Ok((None, 0));
    }
    let size = entries.iter().map(|entry| entry.len()).sum();
    Ok((Some(UserChain { user, entries }), size))
}

async fn taken_keys(
    rest: &Rest,
    user: UserId,
    caller: &VerifiedToken,
) -> Result<(UserKeys, usize), Refusal> {
    let keys = keys_of(rest, &user, caller).await?;
    let size = keys.iter().map(|key| key.package.len() + key.long.as_ref().map_or(0, String::len));
    let size = size.sum();
    Ok((UserKeys { user, keys }, size))
}

/// Asks for up to `count` of the users. `ask` returns a result with its size in bytes.
async fn gather<T, F: Future<Output = Result<(T, usize), Refusal>>>(
    users: &[UserId],
    count: usize,
    ask: impl Fn(UserId) -> F,
) -> Gathered<T> {
    let (start, mut begun, mut bytes) = (clock::monotonic(), 0, 0);
    let (mut results, mut failed, mut refusal) = (Vec::new(), Vec::new(), None);
    let mut running = FuturesUnordered::new();
    loop {
        let has_room = begun == 0 || bytes < RESULTS_BYTES && start.elapsed() < BEGIN_WITHIN;
        while has_room && begun < count && running.len() < ASKED_AT_ONCE {
            let (index, asked) = (begun, ask(users[begun].clone()));
            running.push(async move { (index, asked.await) });
            begun += 1;
        }
        match running.next().await {
            Some((_, Ok((result, size)))) => {
                bytes += size;
                results.push(result);
            }
            Some((index, Err(refused))) => {
                failed.push(users[index].clone());
                refusal.get_or_insert(refused);
            }
            None => return Gathered { results, skipped: users[begun..].to_vec(), failed, refusal },
        }
    }
}

fn users_in(raw: Option<&RawValue>) -> Result<Vec<UserId>, Problem> {
    let wrong = || Problem::field("users", "must be a list of 1 to 256 different user names");
    let names = raw.and_then(texts_in).filter(|names| !names.is_empty()).ok_or_else(wrong)?;
    let users = names.iter().map(|name| input::name("users", UserId::parse(name)));
    let users: Vec<UserId> = users.collect::<Result<_, _>>()?;
    let are_different = users.iter().collect::<BTreeSet<_>>().len() == users.len();
    if are_different { Ok(users) } else { Err(wrong()) }
}

fn hashes_in(raw: Option<&RawValue>) -> Result<BTreeSet<Vec<u8>>, Problem> {
    let hash = |text: &String| HEXLOWER.decode(text.as_bytes()).ok().filter(|it| it.len() == 32);
    let hashes = raw.map_or(Some(Vec::new()), texts_in);
    hashes.and_then(|texts| texts.iter().map(hash).collect()).ok_or_else(|| {
        Problem::field("known", "must be a list of at most 256 texts of 64 hexadecimal digits")
    })
}

fn texts_in(raw: &RawValue) -> Option<Vec<String>> {
    serde_json::from_str(raw.get()).ok().filter(|texts: &Vec<String>| texts.len() <= USERS_MAX)
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::*;

    fn users(count: usize) -> Vec<UserId> {
        (0..count).map(|n| UserId::parse(&format!("user-{n}")).unwrap()).collect()
    }

    #[tokio::test]
    async fn a_full_answer_has_all_begun_users_and_names_the_others() {
        let users = users(2 * ASKED_AT_ONCE);
        let gathered = gather(&users, users.len(), |user| ready(Ok((user, RESULTS_BYTES)))).await;
        let (results, later) = gathered.finish().unwrap();
        assert_eq!((results.len(), &later[..]), (ASKED_AT_ONCE, &users[ASKED_AT_ONCE..]));
    }

    #[tokio::test]
    async fn a_failed_user_is_named_last_and_fails_only_a_batch_without_results() {
        let users = users(3);
        let ask =
            |user| ready(if user == users[0] { Err(Refusal::Upgrading) } else { Ok((user, 0)) });
        let later = vec![users[2].clone(), users[0].clone()];
        assert_eq!(gather(&users, 2, ask).await.finish(), Ok((vec![users[1].clone()], later)));
        assert_eq!(gather(&users, 1, ask).await.finish(), Err(Refusal::Upgrading));
    }
}
