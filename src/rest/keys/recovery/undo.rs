//! Undo: a spare key brings back the chain that an older token has replaced.

use std::sync::Arc;

use actors::ids::{DeviceId, UserId};
use actors::message::Refusal;
use actors::message::keys::hash;
use actors::message::provisional::{Call, Marks, Provisional};
use actors::message::recovery::{Present, Spare};
use axum::body::Body;
use axum::extract::State;
use axum::http::{Request, StatusCode};

use super::forms::UndoRequest;
use crate::api::{Code, Problem, input};
use crate::rest::Rest;
use crate::rest::authentication::Authenticated;
use crate::rest::keys::chain_check::Keys;
use crate::rest::keys::entries_of;

/// Spare key that has signed a request.
pub(super) struct Signer {
    pub(super) name: DeviceId,
    pub(super) spare: Spare,
    /// Marks of its chain.
    pub(super) marks: Marks,
    /// Hash of the newest entry of its chain, if that is a former one.
    former: Option<Box<str>>,
}

impl Signer {
    /// Finds the key in the present chain, or else in a former one.
    pub(super) async fn find(
        rest: &Rest,
        user: &UserId,
        signed: &str,
        signature: &str,
    ) -> Result<Option<Self>, Refusal> {
        let (Present { chain, spares, .. }, Provisional { marks, former }) =
            rest.accounts.provisional(user).await?;
        let former = former.into_iter().map(|it| (it.entries, it.spares, it.marks, true));
        let mut chains = std::iter::once((chain, spares, marks, false)).chain(former);
        Ok(chains.find_map(|(entries, spares, marks, is_former)| {
            let keys = Keys::of(&entries);
            let has_signed = |name: &DeviceId| keys.has_signed(name.as_str(), signed, signature);
            let (name, spare) = spares.into_iter().find(|(name, _)| has_signed(name))?;
            let former = entries.last().filter(|_| is_former).map(|newest| hash(newest).into());
            Some(Self { name, spare, marks, former })
        }))
    }

    /// Makes the chain of this key the present one.
    pub(super) async fn restore_chain(&self, rest: &Rest, user: &UserId) -> Result<(), Refusal> {
        let Some(chain) = self.former.clone() else { return Ok(()) };
        rest.accounts.change_provisional(user, Call::Undo { name: self.name.clone(), chain }).await
    }
}

/// Restores the caller's device chain, if an older token replaced it within the last 14 days.
///
/// A spare key of that chain signs the lines `rookery undo 1`, `user USER` and `chain HASH`, with
/// the SHA-256 of the current chain's newest entry.
///
/// Fails with 404 `not_found` for any other key.
#[utoipa::path(
    post,
    path = "/v1/spares/undo",
    operation_id = "undo_new_chain",
    tag = "recovery",
    request_body(content = UndoRequest, example = json!({"signature": "Zt0a…"})),
    responses((status = 204, description = "The spare key is in the current chain.")),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn undo(
    State(rest): State<Arc<Rest>>,
    Authenticated(user): Authenticated,
    request: Request<Body>,
) -> Result<StatusCode, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let signature = input::text("signature", input::object::<UndoRequest<'_>>(&bytes)?.signature)?;
    rest.rate_limits.chain_entry(&user)?;
    let newest = entries_of(&rest, &user).await?.pop().unwrap_or_default();
    let signed = format!("rookery undo 1\nuser {user}\nchain {}\n", hash(&newest));
    let detail = "no chain of this spare key can come back; begin anew, and open its backup then";
    let key = Signer::find(&rest, &user, &signed, &signature).await?;
    let key = key.ok_or_else(|| Problem::new(Code::NotFound, detail).of("signature"))?;
    key.restore_chain(&rest, &user).await?;
    Ok(StatusCode::NO_CONTENT)
}
