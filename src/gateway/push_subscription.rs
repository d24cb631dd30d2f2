//! Push subscriptions: the request `device.push`, with which a browser asks for notifications while
//! no page is open.

use actors::packet::Question;
use actors::session::RequestRef;

use super::act::{Act, refuse};
use super::in_flight::{Named, Waiting};
use super::rules::Connection;
use super::wire::{Body, Code, Error};
use super::{GatewayEnv, Now};

impl Connection {
    pub(super) fn subscribe(
        &mut self,
        id: Option<Box<str>>,
        subscription: Option<Box<str>>,
        acts: &mut Vec<Act>,
    ) {
        let request = self.in_flight.start(id, None, Named::Nothing);
        acts.push(Act::CheckSubscription(request, subscription));
    }

    /// Stores a subscription after its check. `key` is the server's key for further subscriptions.
    pub(super) fn subscription_checked(
        &mut self,
        request: RequestRef,
        subscription: Option<Box<str>>,
        key: Result<Option<Box<str>>, Error>,
        now: Now,
        acts: &mut Vec<Act>,
    ) {
        let (key, device) = match (key, self.session.device().cloned()) {
            (Ok(key), Some(device)) => (key, device),
            (Err(error), _) => {
                let Waiting { id, .. } = self.in_flight.finish(request);
                return acts.push(refuse(id, error));
            }
            (Ok(_), None) => return,
        };
        let Some(subscription) = subscription else {
            return self.answer(request, Ok(Body::PushKey(key)), now, acts);
        };
        self.in_flight.rename(request, Named::PushKey(key));
        let subscription = Some(subscription).filter(|text| !text.is_empty());
        let question = Question::Subscribe { device, subscription };
        let mut out = Vec::new();
        self.session.question(request, question, now.running, &mut out);
        self.carry(out, now, acts);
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
