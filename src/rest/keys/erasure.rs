//! Erasure of a device: checks the signed order, and passes it on before the removal.
//!
//! The device verifies the order again. Released pages do not, so they rely on this check.

use actors::ids::{Conversation, DeviceId};
use actors::message::recovery::is_spare;
use actors::packet::{OrderErasure, Signal};
use rand::Rng;

use super::chain_check::Keys;
use super::entries_of;
use crate::accounts::device_of;
use crate::api::Problem;
use crate::auth::VerifiedToken;
use crate::rest::Rest;

/// Tells a connected device to erase its data, if the caller and the order permit that.
pub(in crate::rest) async fn pass_on(
    rest: &Rest,
    caller: &VerifiedToken,
    device: &DeviceId,
    order: Option<String>,
) -> Result<(), Problem> {
    if !rest.tokens.is_fresh(caller) {
        return Ok(());
    }
    let (user, chain) = (&caller.user, entries_of(rest, &caller.user).await?);
    let keys = Keys::of(&chain);
    match (&order, keys.key_of(device.as_str())) {
        (Some(order), Some(key)) => {
            let signed =
                format!("rookery erase 1\nuser {user}\ndevice {device} ed25519:{key}\nsign ");
            let signer = keys.signer(order).filter(|_| order.starts_with(&signed));
            if signer.is_none_or(|signer| is_spare(signer) || signer == device.as_str()) {
                let must = "must name this device and its key, and be signed by another active one";
                return Err(Problem::field("order", must));
            }
        }
        // A device can have keys outside the chain: it waits for approval, or another has begun anew.
        (_, None) if chain.is_empty() => {}
        _ => return Ok(()),
    }
    let signal = |body: String| Signal {
        id: rand::rng().random(),
        conv: Conversation::User(user.clone()),
        from: user.clone(),
        device: device_of(&caller.grant),
        body: body.into(),
        urgent: false,
    };
    let order = order.filter(|_| !chain.is_empty()).map(signal).map(Box::new);
    Ok(rest.accounts.ask(user, OrderErasure { device: device.clone(), order }).await?)
}
