//! Standing: closes an account, ends a theft, and tells the devices of a user about such steps.

use std::sync::Arc;

use actors::ids::{Cid, Conversation, DeviceId, GroupId, Kind, UserId};
use actors::message::access::{Access, Grant};
use actors::message::provisional::{self, Provisional};
use actors::message::recovery::Present;
use actors::message::sign_in::{Attempt, Credential};
use actors::message::standing::{Call, Standing};
use actors::message::{self, Content, Extra, Refusal, group};
use actors::packet::{
    ChangeGroup, ChangeProvisional, ChangeStanding, GetGroup, GetProvisional, GetStanding,
    ListGroups,
};
use futures_util::future::try_join_all;
use rand::Rng;

use super::{AT_ONCE, Accounts};

/// Kind of the silent message that tells the user's devices about a step. Its body names the step.
const NOTICE: &str = ".account";

impl Accounts {
    /// Returns the standing of a user. It is empty without a mailbox.
    pub(crate) async fn standing(&self, user: &UserId) -> Result<Box<Standing>, Refusal> {
        match self.ask(user, GetStanding).await {
            Err(Refusal::NotFound | Refusal::Gone) => Ok(Box::default()),
            standing => standing,
        }
    }

    /// Returns the chain of a user with its provisional keys.
    pub(crate) async fn provisional(
        &self,
        user: &UserId,
    ) -> Result<(Present, Provisional), Refusal> {
        Ok(*self.ask(user, GetProvisional).await?)
    }

    pub(crate) async fn change_standing(&self, user: &UserId, call: Call) -> Result<(), Refusal> {
        self.revoke(user, ChangeStanding { call: Box::new(call) }).await
    }

    pub(crate) async fn change_provisional(
        &self,
        user: &UserId,
        call: provisional::Call,
    ) -> Result<(), Refusal> {
        self.ask(user, ChangeProvisional { call: Box::new(call) }).await
    }

    /// Closes an account for an older token. Returns the number of its groups.
    pub(crate) async fn close(&self, user: &UserId, grant: &Grant) -> Result<usize, Refusal> {
        let groups = self.ask(user, ListGroups).await?.len();
        self.change_standing(user, Call::Close(grant.clone())).await?;
        self.tell_devices(user, grant, "deleted").await;
        Ok(groups)
    }

    /// Ends all logins, credentials, links and devices of a user, except the device of `by`. Spare keys
    /// stop logging in, and still open the backup.
    pub(crate) async fn end_theft(
        &self,
        user: &UserId,
        credential: Credential,
        by: Option<&Grant>,
    ) -> Result<(), Refusal> {
        let attempt = Attempt(rand::rng().random());
        self.change_standing(user, Call::EndTheft { attempt, credential, by: by.cloned() }).await?;
        match self.change_provisional(user, provisional::Call::EndTheft).await {
            Err(Refusal::NotFound) => {}
            barred => barred?,
        }
        self.remove_devices(user, by.and_then(|grant| grant.device.as_ref())).await?;
        let mut groups = self.ask(user, ListGroups).await?;
        groups.retain(|(_, _, is_admin)| *is_admin);
        for some in groups.chunks(AT_ONCE.into()) {
            let ends = some.iter().map(|(group, ..)| self.end_link(group, user));
            try_join_all(ends).await?;
        }
        self.tell_devices(user, &Grant::default(), "secured").await;
        Ok(())
    }

    /// Tells the devices of a user about a step. The step stands if this fails.
    pub(crate) async fn tell_devices(&self, user: &UserId, by: &Grant, step: &str) {
        let cid = format!("account-{:032x}", rand::rng().random::<u128>());
        let kind = Kind::parse(NOTICE).expect("a valid kind");
        let content = Content { kind, body: step.into(), reply_to: None, extra: Extra::default() };
        let send = message::Send {
            from: user.clone(),
            device: device_of(by),
            to: Conversation::User(user.clone()),
            cid: Cid::parse(&cid).expect("digits are a valid cid"),
            content: Arc::new(content),
        };
        if let Err(refusal) = self.backend.send_once(send, self.timeout).await {
            tracing::warn!(%refusal, step, "devices not told about a change of their account");
        }
    }

    pub(super) async fn end_link(&self, group: &GroupId, admin: &UserId) -> Result<(), Refusal> {
        let end = ChangeGroup { by: admin.clone(), call: Box::new(group::Call::Link(None)) };
        let ended = match self.ask(group, GetGroup { by: admin.clone() }).await {
            Ok((_, _, access)) if access.has_link => self.ask(group, end).await,
            other => other.map(drop),
        };
        match ended {
            Err(Refusal::NotFound | Refusal::NotAMember | Refusal::NotAnAdmin) => Ok(()),
            ended => ended,
        }
    }
}

/// Returns the device that a token names, or else the one that has last used its login.
pub(crate) fn known_device(grant: &Grant, access: &Access) -> Option<DeviceId> {
    grant.device.as_ref().or(access.device_of(grant.login)).cloned()
}

/// Returns the device of a token, or `http` if any device can use it.
pub(crate) fn device_of(grant: &Grant) -> DeviceId {
    grant.device.clone().unwrap_or_else(|| DeviceId::parse("http").expect("a valid name"))
}
