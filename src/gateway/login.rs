//! Login: authenticates a connection, and extends its life with newer tokens.

use std::time::Duration;

use actors::ids::millis;
use actors::message::access::Grant;
use actors::message::{Position, Refusal};
use actors::packet::{Answer, AttentionReport, GetAccess, Start, Wire};
use actors::session::{Identity, Output, RequestRef};

use super::action::{Action, refuse};
use super::close_reason::{CloseReason, NotAdmitted};
use super::heartbeat::Heartbeat;
use super::in_flight::RequestSubject;
use super::people::Lookup;
use super::rules::{Connection, Stage};
use super::wire::{AuthResponse, Body, Code, Error, Login, Outgoing};
use super::{Limits, Now, TokenRefused, VerifiedToken};

/// Newer token of an authenticated connection.
#[derive(Debug)]
pub(super) struct Renewal {
    /// Time at which the token expires, counted from the start of the gateway.
    ends: Duration,
    heartbeat: Option<Duration>,
    grant: Grant,
}

impl Connection {
    /// Message for a token of another user than the one of the first `auth`.
    pub(super) const OTHER_USER: &str =
        "token: belongs to another user; open another connection for that user";

    /// Handles the first `auth` request with a valid token.
    pub(super) fn log_in(
        &mut self,
        re: Option<Box<str>>,
        login: Login,
        verified: VerifiedToken,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let left = verified.expires_at.since(now.wall);
        self.token_ends = Some(now.running.saturating_add(left));
        self.set_interval(login.heartbeat(), now);
        // The network can deliver the `auth` of an abandoned connection late. Of two connections of a
        // device, the one that was opened later stays.
        let opened = match self.stage {
            Stage::Greeted { since, .. } => since,
            _ => now.wall,
        };
        self.stage = Stage::Authenticating { re };
        let (user, running, mut out) = (verified.user, now.running, Vec::new());
        let identity = Identity::new(user, login.device, verified.grant);
        if let Some(is_attended) = login.attended {
            self.session.attend(is_attended, running, &mut out);
        }
        let start = login.resume.unwrap_or(Start::Device);
        self.session.authenticate(identity, start, opened, running, &mut out);
        self.carry(out, now, actions);
    }

    /// Handles an `auth` request on an authenticated connection: a newer token extends the life of
    /// the connection. A refusal changes nothing.
    pub(super) fn renew(
        &mut self,
        re: Option<Box<str>>,
        login: &Login,
        verified: Result<VerifiedToken, NotAdmitted>,
        now: Now,
        out: &mut Vec<Output>,
        actions: &mut Vec<Action>,
    ) {
        let verified = match verified {
            Ok(verified) => verified,
            Err(why) => {
                return actions
                    .push(refuse(re, Error::new(Code::Unauthenticated, why.to_string())));
            }
        };
        let wrong = if self.session.user() != Some(&verified.user) {
            Some(Self::OTHER_USER)
        } else if self.session.device() != Some(&login.device) {
            Some("device: differs from the first auth; open another connection for that device")
        } else {
            None
        };
        if let Some(message) = wrong {
            return actions.push(refuse(re, Error::new(Code::BadRequest, message)));
        }
        if let Some(is_attended) = login.attended {
            self.session.attend(is_attended, now.running, out);
        }
        let ends = now.running.saturating_add(verified.expires_at.since(now.wall));
        let renewal = Renewal { ends, heartbeat: login.heartbeat(), grant: verified.grant };
        let request = self.in_flight.start(re, None, RequestSubject::Nothing);
        self.lookups.push((request, Lookup::Token(Box::new(renewal))));
        self.session.question(request, GetAccess.into(), now.running, out);
    }

    /// Takes a newer token into use, unless the answer of the shard leader shows that it was revoked.
    pub(super) fn renewed(
        &mut self,
        request: RequestRef,
        renewal: Renewal,
        answer: Result<Answer, Refusal>,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let Renewal { ends, heartbeat, grant } = renewal;
        let checked =
            GetAccess::result(answer).and_then(|it| it.check(&grant, self.session.device()));
        let body = checked.and_then(|()| {
            self.token_ends = self.token_ends.max(Some(ends));
            self.set_interval(heartbeat, now);
            let position = self.session.position().ok_or(Refusal::Unavailable)?;
            self.body(position).ok_or(Refusal::Unavailable)
        });
        let mut out = Vec::new();
        if body.is_ok() {
            self.session.renew(Box::new(grant), now.running, &mut out);
        }
        self.answer(request, body, now, actions);
        self.carry(out, now, actions);
    }

    /// Refuses a request on a connection without authentication.
    pub(super) fn not_yet(&mut self, limits: &Limits, now: Now) -> Error {
        let (rate, burst) = (limits.frames_per_second, limits.frames_burst);
        match self.bucket.take(10, rate, burst, now.running) {
            Ok(()) => Error::new(Code::Unauthenticated, "this connection must send auth first"),
            Err(wait) => Error::too_fast("too many requests; try again later", wait),
        }
    }

    fn set_interval(&mut self, wanted: Option<Duration>, now: Now) {
        if let Some(interval) = wanted {
            self.heartbeat = Heartbeat::new(interval, now.running);
        }
    }

    /// Returns the reply to `auth`.
    fn body(&self, position: Position) -> Option<Body> {
        let user = self.session.user()?.clone();
        let device = self.session.device()?.clone();
        let mut reply = AuthResponse::new(user, device, position, self.heartbeat.interval());
        reply.attention_ms =
            self.session.reports_attention().then(|| millis(AttentionReport::LEASE));
        Some(Body::Auth(reply.into()))
    }

    pub(super) fn not_admitted(
        &mut self,
        id: Option<Box<str>>,
        why: NotAdmitted,
        actions: &mut Vec<Action>,
    ) {
        let (code, close_reason) = match why {
            NotAdmitted::Token(TokenRefused::Expired) => {
                (Code::Unauthenticated, CloseReason::TokenExpired)
            }
            NotAdmitted::Token(TokenRefused::NoMailbox | TokenRefused::NoKeys) => {
                (Code::Unavailable, CloseReason::Unavailable)
            }
            NotAdmitted::Token(_) => (Code::Unauthenticated, CloseReason::AuthenticationFailed),
            NotAdmitted::TooMany => (Code::Forbidden, CloseReason::TooManyConnections),
        };
        let limit = matches!(why, NotAdmitted::TooMany).then_some("sockets");
        actions.push(refuse(id, Error { limit, ..Error::new(code, why.to_string()) }));
        self.close(close_reason, actions);
    }

    pub(super) fn attached(&mut self, position: Position, now: Now, actions: &mut Vec<Action>) {
        let Stage::Authenticating { re } = &mut self.stage else { return };
        let re = re.take();
        self.stage = Stage::Open;
        self.heartbeat.heard(now.running);
        if let (Some(re), Some(body)) = (re, self.body(position)) {
            actions.push(Action::Tell(Outgoing::Ok { re, body }));
        }
    }

    pub(super) fn refused(&mut self, refusal: Refusal, now: Now, actions: &mut Vec<Action>) {
        let Stage::Authenticating { re } = &mut self.stage else {
            // The leader accepted this device before.
            let why = match refusal {
                Refusal::Revoked | Refusal::Locked | Refusal::OtherDevice => CloseReason::Revoked,
                Refusal::TooManyDevices => CloseReason::TooManyDevices,
                // The client learns the reason at its next login.
                _ => CloseReason::Unavailable,
            };
            return self.close(why, actions);
        };
        let re = re.take();
        if refusal == Refusal::TooManyDevices {
            return self.refuse_device(re, now, actions);
        }
        actions.push(refuse(re, refusal.into()));
        self.close(CloseReason::AuthenticationFailed, actions);
    }

    pub(super) fn unavailable(&mut self, actions: &mut Vec<Action>) {
        if let Stage::Authenticating { re } = &mut self.stage {
            let re = re.take();
            actions.push(refuse(re, Refusal::Unavailable.into()));
        }
        self.close(CloseReason::Unavailable, actions);
    }
}
