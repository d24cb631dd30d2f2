//! Audit events of connections: records authentications, removed devices and revoked tokens.

use super::action::Action;
use super::close_reason::CloseReason;
use super::wire::{Body, Code, Outgoing};
use crate::audit::{self, Event};

/// Records an action of a connection, if it concerns the access to an account.
pub(super) fn record(action: &Action) {
    let event = Event { by: "user", result: "ok", ..Event::default() };
    match action {
        Action::Tell(Outgoing::Ok { body: Body::Auth(reply), .. }) => {
            audit::about(&reply.user);
            let device = Some(reply.device.as_str());
            audit::record(Event { event: "connect", device, ..event });
        }
        Action::DeviceRemoved(device, refused) => {
            let (device, result) = (Some(device.as_str()), refused.map_or("ok", Code::as_str));
            audit::record(Event { event: "remove_device", device, result, ..event });
        }
        // Without a valid token, the user is unknown. The refusal of the token is recorded elsewhere.
        Action::Close(
            why @ (CloseReason::AuthenticationFailed
            | CloseReason::TooManyDevices
            | CloseReason::DeviceRemoved
            | CloseReason::Erased
            | CloseReason::Revoked),
        ) if audit::knows_user() => {
            let (result, reason) = (Code::Unauthenticated.as_str(), Some(why.reason()));
            audit::record(Event { event: "disconnect", result, reason, ..event });
        }
        _ => {}
    }
}
