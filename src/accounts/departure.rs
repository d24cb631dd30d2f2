//! Departure: offboards a user, or erases an account. The steps reach the shards of all their groups.

use actors::ids::{DeviceId, GroupId, UserId};
use actors::message::Refusal;
use actors::message::access::Revocation;
use actors::message::group::Call;
use actors::packet::{
    ChangeGroup, EraseMailbox, GetAccess, GetGroup, ListDevices, ListGroups, RemoveDevice, Revoke,
};
use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{AT_ONCE, Accounts};

/// Changes by one request to offboard a user.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Offboarded {
    /// Number of removed devices.
    pub devices: usize,
    /// Groups that the user has left.
    pub groups: Vec<LeftGroup>,
}

/// Group that an offboarded user has left.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LeftGroup {
    /// Id of the group.
    pub group: String,
    /// Title of the group.
    pub title: String,
    /// Member who has become an admin, or `null`.
    pub new_admin: Option<String>,
    /// Whether the group's link was revoked.
    pub link_ended: bool,
}

impl Accounts {
    /// Erases an account with its bots. Returns the number of groups that the user has left.
    pub(crate) async fn erase(&self, user: &UserId) -> Result<usize, Refusal> {
        // The owner goes last, because a repetition finds the bots only in that mailbox.
        try_join_all(self.bots_of(user).await?.iter().map(|bot| self.erase_bot(&bot.user))).await?;
        self.erase_one(user).await
    }

    /// Erases the account of a bot. A repetition succeeds.
    pub(crate) async fn erase_bot(&self, user: &UserId) -> Result<(), Refusal> {
        let erased = self.erase_one(user).await;
        self.access.forget(user);
        if erased == Err(Refusal::Gone) { Ok(()) } else { erased.map(drop) }
    }

    /// Removes a user from all groups, and erases the account. Returns the number of groups.
    async fn erase_one(&self, user: &UserId) -> Result<usize, Refusal> {
        let groups = self.ask(user, ListGroups).await?;
        for (group, ..) in &groups {
            match self
                .ask(group, ChangeGroup { by: user.clone(), call: Box::new(Call::Leave) })
                .await
            {
                // An earlier request has left the group already, and its answer was lost.
                Err(Refusal::NotAMember | Refusal::NotFound) => {}
                left => left?,
            }
        }
        self.find(&UserId::of_keys(user), EraseMailbox).await?;
        // The profile names the picture only until the erasure.
        self.delete_picture(user).await?;
        self.ask(user, EraseMailbox).await?;
        Ok(groups.len())
    }

    /// Locks an account, removes its devices, and hands its groups over, if possible to `successor`.
    pub(crate) async fn offboard(
        &self,
        user: &UserId,
        successor: Option<&UserId>,
    ) -> Result<Offboarded, Refusal> {
        self.revoke(user, Revoke { revocation: Revocation::Lock }).await?;
        let devices = self.remove_devices(user, None).await?;
        let mut groups = Vec::new();
        for some in self.ask(user, ListGroups).await?.chunks(AT_ONCE.into()) {
            let left = some.iter().map(|(group, ..)| self.leave(group, user, successor));
            groups.extend(try_join_all(left).await?.into_iter().flatten());
        }
        Ok(Offboarded { devices, groups })
    }

    /// Removes all devices of a user, except `kept`. Returns their number.
    pub(super) async fn remove_devices(
        &self,
        user: &UserId,
        kept: Option<&DeviceId>,
    ) -> Result<usize, Refusal> {
        let mut devices = self.ask(user, ListDevices).await?;
        devices.retain(|info| Some(&info.device) != kept);
        for device in &devices {
            match self.ask(user, RemoveDevice { device: device.device.clone(), by: None }).await {
                Err(Refusal::NotFound | Refusal::AlreadyRemoved) => {}
                removed => removed?,
            }
        }
        Ok(devices.len())
    }

    /// Returns whether an account exists, and is neither locked nor closed.
    pub(crate) async fn is_active(&self, user: &UserId) -> Result<bool, Refusal> {
        match self.ask(user, GetAccess).await {
            Err(Refusal::NotFound | Refusal::Gone) => Ok(false),
            access => Ok(!access?.is_locked() && self.standing(user).await?.closure.is_none()),
        }
    }

    /// Hands a group over and leaves it, in the name of the user. Returns `None` if the user has left.
    async fn leave(
        &self,
        group: &GroupId,
        user: &UserId,
        successor: Option<&UserId>,
    ) -> Result<Option<LeftGroup>, Refusal> {
        let (_, info, access) = match self.ask(group, GetGroup { by: user.clone() }).await {
            Err(Refusal::NotAMember | Refusal::NotFound) => return Ok(None),
            found => found?,
        };
        let is_admin = info.members.contains(&(user.clone(), true));
        let heir = if is_admin { self.heir(info.members, successor).await? } else { None };
        // An admin can know the secret of the link.
        let link_ended = is_admin && access.has_link;
        let role = heir.clone().map(|user| Call::Role { user, admin: true });
        let link = link_ended.then_some(Call::Link(None));
        for call in role.into_iter().chain(link).chain([Call::Leave]) {
            match self.ask(group, ChangeGroup { by: user.clone(), call: Box::new(call) }).await {
                Err(Refusal::NotAMember) => {}
                changed => changed?,
            }
        }
        let new_admin = heir.map(|heir| heir.to_string());
        Ok(Some(LeftGroup {
            group: group.to_string(),
            title: info.title.into(),
            new_admin,
            link_ended,
        }))
    }

    /// Chooses a new admin, unless an admin can log in: the successor, or else the longest-standing
    /// member who can log in. Ignores bots. Never adds a member, who could then read the group.
    async fn heir(
        &self,
        mut members: Vec<(UserId, bool)>,
        successor: Option<&UserId>,
    ) -> Result<Option<UserId>, Refusal> {
        members.sort_by_key(|(member, is_admin)| (!is_admin, Some(member) != successor));
        for (member, is_admin) in members {
            if self.is_active(&member).await? && self.bot(&member).await?.is_none() {
                return Ok((!is_admin).then_some(member));
            }
        }
        Ok(None)
    }
}
