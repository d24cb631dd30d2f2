//! Device limit: lets the client of a refused device remove another one, and authenticate again.
//!
//! A user with a new phone and the password can so make room, although all old devices are lost.

use std::time::Duration;

use actors::ids::DeviceId;
use actors::message::Refusal;
use actors::packet::{ListDevices, RemoveDevice};
use actors::session::Output;

use super::action::{Action, refuse};
use super::close_reason::NotAdmitted;
use super::in_flight::RequestSubject;
use super::rules::{Connection, Stage};
use super::wire::{Body, Code, Error, Request};
use super::{Limits, Now, VerifiedToken};

/// Time for the next request. The connection then closes with code 4306.
const NEXT_WITHIN: Duration = Duration::from_secs(1);
/// Time for all requests. The leader checks the token again when the client authenticates again.
const ALL_WITHIN: Duration = Duration::from_secs(10);

impl Connection {
    /// Refuses a device because the user has too many.
    pub(super) fn refuse_device(
        &mut self,
        re: Option<Box<str>>,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        actions.push(refuse(re, Refusal::TooManyDevices.into()));
        let (until, end) = (now.running + NEXT_WITHIN, now.running + ALL_WITHIN);
        self.stage = Stage::DeviceRefused { until, end };
    }

    /// Handles a request after `refuse_device`.
    pub(super) fn frame_of_refused_device(
        &mut self,
        id: Option<Box<str>>,
        request: Result<Request, Error>,
        limits: &Limits,
        now: Now,
        admit: impl FnOnce(&str) -> Result<VerifiedToken, NotAdmitted>,
        actions: &mut Vec<Action>,
    ) {
        let may = |request: Request| {
            self.may(id.as_deref(), &request, None, limits, now).map(|()| request)
        };
        let request = match request.and_then(may) {
            Ok(request) => request,
            Err(error) => return actions.push(refuse(id, error)),
        };
        if let Stage::DeviceRefused { until, end } = &mut self.stage {
            *until = (*end).min(now.running + NEXT_WITHIN);
        }
        let mut out = Vec::new();
        match request {
            Request::Auth(login) => match admit(&login.token) {
                Err(why) => self.not_admitted(id, why, actions),
                Ok(verified) if self.session.user() == Some(&verified.user) => {
                    self.log_in(id, *login, verified, now, actions);
                }
                Ok(_) => actions.push(refuse(id, Error::new(Code::BadRequest, Self::OTHER_USER))),
            },
            Request::Devices => self.list_devices(id, now, &mut out),
            Request::RemoveDevice(device) => self.remove_device(id, device, now, &mut out),
            _ => actions.push(refuse(id, Refusal::TooManyDevices.into())),
        }
        self.carry(out, now, actions);
    }

    pub(super) fn list_devices(&mut self, id: Option<Box<str>>, now: Now, out: &mut Vec<Output>) {
        let request = self.in_flight.start(id, None, RequestSubject::Nothing);
        self.ask(request, ListDevices, now, out);
    }

    pub(super) fn remove_device(
        &mut self,
        id: Option<Box<str>>,
        device: DeviceId,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        let request = self.in_flight.start(id, None, RequestSubject::Device(device.clone()));
        self.ask(request, RemoveDevice { device, by: self.session.login() }, now, out);
    }

    /// Converts the answer to a repeated `device.remove`. The reply to the first request can be lost
    /// with its connection, so the first repetition on another connection succeeds.
    pub(super) fn removed_once(
        &mut self,
        named: &RequestSubject,
        result: Result<Body, Refusal>,
    ) -> Result<Body, Refusal> {
        let RequestSubject::Device(device) = named else { return result };
        let is_known = self.removed.as_deref() == Some(device);
        if matches!(result, Ok(_) | Err(Refusal::AlreadyRemoved)) && !is_known {
            self.removed = Some(Box::new(device.clone()));
            return Ok(Body::Done);
        }
        result
    }
}
