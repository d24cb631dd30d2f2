//! Presence requests: online status, attention and typing events for one connection.

use actors::ids::{Conversation, UserId};
use actors::message::Refusal;
use actors::packet::GetPresence;
use actors::session::{Output, RequestRef};

use super::action::{Action, done, refuse};
use super::in_flight::RequestSubject;
use super::leader_requests::Relayed;
use super::rules::Connection;
use super::wire::{Code, Error, PresenceRequest, TypingRequest};
use super::{Limits, Now};

impl Connection {
    pub(super) fn presence(
        &mut self,
        id: Option<Box<str>>,
        asked: PresenceRequest,
        limits: &Limits,
        now: Now,
        out: &mut Vec<Output>,
        actions: &mut Vec<Action>,
    ) {
        match asked {
            PresenceRequest::Watch(users, with_profiles) => {
                if let Err(too_many) = self.session.may_watch(&users, now.running, out) {
                    let error =
                        Error::new(Code::TooLarge, too_many.to_string()).limit("watched_users");
                    return actions.push(refuse(id, error));
                }
                // The session answers like a leader, with the presence of all these users.
                let request = self.in_flight.start_watch(id, GetPresence::decode);
                if with_profiles {
                    self.session.follow_profiles();
                }
                self.session.watch(request, users, now.running, out);
            }
            PresenceRequest::Unwatch(users) => {
                self.session.unwatch(&users, out);
                done(id, actions);
            }
            PresenceRequest::Attention(is_attended) => {
                self.session.attend(is_attended, now.running, out);
                done(id, actions);
            }
            PresenceRequest::ConfirmRing(ring) => {
                self.session.confirm_ring(ring, out);
                done(id, actions);
            }
            PresenceRequest::Typing(TypingRequest { to, on }) => {
                let (rate, burst) = (limits.typings_per_second, limits.typings_burst);
                if let Err(wait) = self.typings.take(10, rate, burst, now.running) {
                    let error = Error::too_fast("too many typing requests; try again later", wait);
                    return actions.push(refuse(id, error.limit("typing")));
                }
                self.session.typing(&to, on, out);
                done(id, actions);
            }
        }
    }

    /// Refuses a `watch` request that names an unknown user.
    pub(super) fn is_unknown(
        &mut self,
        request: RequestRef,
        user: UserId,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        self.in_flight.rename(request, RequestSubject::To(Conversation::User(user)));
        self.answer(request, Err(Refusal::NotFound), now, actions);
    }
}
