//! Push subscriptions: the request `device.push`, with which a browser asks for notifications while
//! no page is open.

use actors::packet::Subscribe;
use actors::session::RequestRef;

use super::action::{Action, refuse};
use super::in_flight::{PendingRequest, RequestSubject};
use super::rules::Connection;
use super::wire::{Body, Code, Error};
use super::{GatewayEnv, Now};

impl Connection {
    pub(super) fn subscribe(
        &mut self,
        id: Option<Box<str>>,
        subscription: Option<Box<str>>,
        actions: &mut Vec<Action>,
    ) {
        let request = self.in_flight.start(id, None, RequestSubject::Nothing);
        actions.push(Action::CheckSubscription(request, subscription));
    }

    /// Stores a subscription after its check. `key` is the server's key for further subscriptions.
    pub(super) fn subscription_checked(
        &mut self,
        request: RequestRef,
        subscription: Option<Box<str>>,
        key: Result<Option<Box<str>>, Error>,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let (key, device) = match (key, self.session.device().cloned()) {
            (Ok(key), Some(device)) => (key, device),
            (Err(error), _) => {
                let PendingRequest { id, .. } = self.in_flight.finish(request);
                return actions.push(refuse(id, error));
            }
            (Ok(_), None) => return,
        };
        let Some(subscription) = subscription else {
            return self.answer(request, Ok(Body::PushKey(key)), now, actions);
        };
        self.in_flight.rename(request, RequestSubject::PushKey(key));
        let subscription = Some(subscription).filter(|text| !text.is_empty());
        let mut out = Vec::new();
        self.ask(request, Subscribe { device, subscription }, now, &mut out);
        self.carry(out, now, actions);
    }
}

impl GatewayEnv {
    /// Checks the subscription of a browser, if there is one. Returns the key for subscriptions, or
    /// `None` if this server notifies no browsers.
    pub(super) fn push_key(&self, subscription: Option<&str>) -> Result<Option<Box<str>>, Error> {
        let subscription = subscription.filter(|subscription| !subscription.is_empty());
        let Some(web_push) = &self.web_push else {
            let message = "subscription: this server sends no notifications to browsers";
            let refused = || Error::new(Code::Forbidden, message);
            return subscription.map_or(Ok(None), |_| Err(refused()));
        };
        if let Some(Err(bad)) = subscription.map(|subscription| web_push.check(subscription)) {
            return Err(Error::new(Code::BadRequest, format!("subscription: {bad}")));
        }
        Ok(Some(web_push.key().into()))
    }
}
