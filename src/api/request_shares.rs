//! Request shares: limits the simultaneous HTTP requests of each account and each address.
//!
//! A request counts while its body arrives, and until a large answer has been sent. So the shares
//! also limit the memory that a slow client holds.

use std::cell::RefCell;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use actors::ids::UserId;
use axum::body::{Body, HttpBody, to_bytes};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;

use super::{Code, Problem, SharedApi, peer_of};
use crate::http::remote_address;
use crate::shares::{Place, Shares, hold_until_sent};

/// Minimum share of an account, in requests.
pub(super) const SHARE_MIN: usize = 4;
/// Size from which an answer counts until it is sent, in bytes.
const LARGE_ANSWER: u64 = 32 << 10;

tokio::task_local! {
    /// Place of the present request, once its handler has authenticated the caller.
    static ACCOUNT_PLACE: RefCell<Option<Place<UserId>>>;
    /// Address that the present request counts for.
    static ADDRESS: Option<IpAddr>;
}

/// Requests in progress on one node.
pub(crate) struct RequestShares {
    accounts: Arc<Shares<UserId>>,
    addresses: Arc<Shares<IpAddr>>,
}

impl RequestShares {
    /// Gives an account a quarter of the node's requests, and an address half.
    pub(crate) fn new(requests_max: usize) -> Self {
        let quarter = (requests_max / 4).max(SHARE_MIN);
        Self { accounts: Shares::new(quarter), addresses: Shares::new(2 * quarter) }
    }

    /// Counts the present request for an account.
    pub(crate) fn count_for(&self, user: &UserId) -> Result<(), Problem> {
        let place = self.accounts.take(user.clone());
        let place = place.ok_or_else(|| too_many("of this user", "requests"))?;
        let _route_without_shares = ACCOUNT_PLACE.try_with(|held| held.replace(Some(place)));
        Ok(())
    }
}

/// Returns the client address of the present request. `None` for loopback, and in the admin API.
pub(super) fn client_address() -> Option<IpAddr> {
    ADDRESS.try_with(|address| *address).ok().flatten()
}

/// Middleware: holds the places of a request.
pub(crate) async fn within_shares(
    State(api): State<SharedApi>,
    request: Request,
    next: Next,
) -> Result<Response, Problem> {
    let take = |address| {
        let place = api.shares.addresses.take(address);
        place.ok_or_else(|| too_many("from this address", "address_requests"))
    };
    let address = peer_of(&request).and_then(remote_address);
    let of_address = address.map(take).transpose()?;
    let handler = async { (next.run(request).await, ACCOUNT_PLACE.with(RefCell::take)) };
    let handler = ADDRESS.scope(address, handler);
    let (response, of_account) = ACCOUNT_PLACE.scope(RefCell::default(), handler).await;
    // Streams have limits of their own.
    if response.body().size_hint().exact().is_none_or(|size| size < LARGE_ANSWER) {
        return Ok(response);
    }
    let (head, body) = response.into_parts();
    let bytes = to_bytes(body, usize::MAX).await.map_err(|_| Problem::internal())?;
    Ok(Response::from_parts(head, Body::from(hold_until_sent(bytes, (of_address, of_account)))))
}

fn too_many(holder: &str, limit: &'static str) -> Problem {
    let detail = format!("too many simultaneous requests {holder}; wait until one has ended");
    Problem::new(Code::RateLimited, detail).after(Duration::from_secs(1)).limit(limit)
}
