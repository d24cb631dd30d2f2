//! Groups: requests about groups.
//!
//! Promises  to repeat each request for one minute, until a node accepts it or refuses it for good.
//!           Repeating `group.create` with the same `cid` creates one group only.
//! Never     cancels a request when its future is dropped. The request may still take effect.

use std::ops::RangeInclusive;

use serde_json::{Value, json};

use super::expired_ranges::Range;
use super::handle::{Client, parse};
use super::protocol::{Fault, Group, GroupLink, Listed, Progress, Role, Update};

/// Error of a request about a group. The request had no effect, except perhaps after `Later`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GroupRefused {
    /// The user is no member or no admin of the group.
    #[error("not allowed: {}", .0.message)]
    NotAllowed(Fault),
    /// The group or a user does not exist.
    #[error("not found: {}", .0.message)]
    NotFound(Fault),
    /// The `cid` belongs to another group, or the group would lose its last admin.
    #[error("conflict: {}", .0.message)]
    Conflict(Fault),
    /// The group would have too many members, or a text is too long.
    #[error("too large: {}", .0.message)]
    TooLarge(Fault),
    /// The request has a wrong field. The message names it.
    #[error("bad request: {}", .0.message)]
    Malformed(Fault),
    /// No attempt succeeded within one minute. The outcome is unknown: try again, with the same
    /// `cid`.
    #[error("no success within one minute: {0}")]
    Later(Fault),
    /// The client has stopped, or the node does not support the request.
    #[error("{0}")]
    Impossible(Fault),
}

impl From<Fault> for GroupRefused {
    fn from(fault: Fault) -> Self {
        match fault.code.as_str() {
            "forbidden" => Self::NotAllowed(fault),
            "not_found" => Self::NotFound(fault),
            "conflict" => Self::Conflict(fault),
            "too_large" => Self::TooLarge(fault),
            "bad_request" => Self::Malformed(fault),
            _ if fault.retry => Self::Later(fault),
            _ => Self::Impossible(fault),
        }
    }
}

/// Reply with the id of a group.
#[derive(serde::Deserialize)]
struct GroupIdReply {
    group: String,
}

impl Client {
    /// Creates a group with these members. The user becomes its admin. Returns the id of the group.
    ///
    /// The list must fit into one frame, by default 64 KiB or about 1,000 names. Add further
    /// members with [`Client::add_to_group`].
    ///
    /// # Errors
    /// A member does not exist, the group is too large, or the title is empty or too long.
    pub async fn create_group(
        &self,
        title: &str,
        members: &[&str],
    ) -> Result<String, GroupRefused> {
        self.create_group_with(&self.next_cid(), title, members).await
    }

    /// Creates a group with a `cid` that the application chooses. A retry returns the same group.
    ///
    /// # Errors
    /// The errors of [`Client::create_group`]. Also `Conflict` if the `cid` was used with another
    /// title or other members.
    pub async fn create_group_with(
        &self,
        cid: &str,
        title: &str,
        members: &[&str],
    ) -> Result<String, GroupRefused> {
        let d = json!({"title": title, "members": members, "cid": cid});
        let created: GroupIdReply = self.request_as("group.create", d).await?;
        Ok(created.group)
    }

    /// Returns a group of the user, with its members.
    ///
    /// # Errors
    /// The user is not a member.
    pub async fn group(&self, group: &str) -> Result<Group, GroupRefused> {
        self.request_as("group.info", json!({"group": group})).await
    }

    /// Returns all groups of the user.
    ///
    /// # Errors
    /// No attempt succeeded within one minute.
    pub async fn groups(&self) -> Result<Vec<Listed>, GroupRefused> {
        #[derive(serde::Deserialize)]
        struct List {
            groups: Vec<Listed>,
        }
        let list: List = self.request_as("group.list", json!({})).await?;
        Ok(list.groups)
    }

    /// Changes the title, icon or status text of a group, or the members who can post.
    ///
    /// # Errors
    /// The user is not an admin, or a text is too long.
    pub async fn update_group(&self, group: &str, update: &Update) -> Result<(), GroupRefused> {
        let mut d = json!(update);
        d["group"] = json!(group);
        self.request("group.update", d).await.map(drop)
    }

    /// Creates a link by which users can join a group, and ends the previous one.
    ///
    /// # Errors
    /// The user is not an admin.
    pub async fn create_group_link(&self, group: &str) -> Result<GroupLink, GroupRefused> {
        self.request_as("group.link", json!({"group": group, "on": true})).await
    }

    /// Ends the link of a group. Members who have joined by it stay.
    ///
    /// # Errors
    /// The user is not an admin.
    pub async fn end_group_link(&self, group: &str) -> Result<(), GroupRefused> {
        self.request("group.link", json!({"group": group, "on": false})).await.map(drop)
    }

    /// Joins a group by the secret of its link. Returns the id of the group, also for members.
    ///
    /// # Errors
    /// The link was replaced or ended, an admin has removed the user since it was created, or the
    /// group is full.
    pub async fn join_group(&self, secret: &str) -> Result<String, GroupRefused> {
        let joined: GroupIdReply = self.request_as("group.join", json!({"secret": secret})).await?;
        Ok(joined.group)
    }

    /// Adds users to a group. Existing members are unchanged.
    ///
    /// # Errors
    /// The user is not an admin, a new member does not exist, or the group is full.
    pub async fn add_to_group(&self, group: &str, users: &[&str]) -> Result<(), GroupRefused> {
        self.request("group.add", json!({"group": group, "users": users})).await.map(drop)
    }

    /// Removes users from a group. Users who are not members are ignored. Use
    /// [`Client::leave_group`] to leave a group.
    ///
    /// # Errors
    /// The user is not an admin.
    pub async fn remove_from_group(&self, group: &str, users: &[&str]) -> Result<(), GroupRefused> {
        self.request("group.remove", json!({"group": group, "users": users})).await.map(drop)
    }

    /// Leaves a group. Succeeds also if the user is not a member.
    ///
    /// # Errors
    /// The group does not exist.
    pub async fn leave_group(&self, group: &str) -> Result<(), GroupRefused> {
        match self.request("group.leave", json!({"group": group})).await {
            // After a lost reply, a retry is refused because the user has already left.
            Ok(_) | Err(GroupRefused::NotAllowed(_)) => Ok(()),
            Err(refused) => Err(refused),
        }
    }

    /// Sets the role of a member.
    ///
    /// If admins remove their own role and the reply is lost, the retry fails with `NotAllowed`.
    /// The role is then already removed.
    ///
    /// # Errors
    /// The user is not an admin, the other user is not a member, or no admin would remain.
    pub async fn set_role(&self, group: &str, user: &str, role: Role) -> Result<(), GroupRefused> {
        let d = json!({"group": group, "user": user, "role": role});
        self.request("group.role", d).await.map(drop)
    }

    /// Returns the progress of each member of the conversation `g:<group>`.
    ///
    /// # Errors
    /// The user is not a member.
    pub async fn receipts(&self, conv: &str) -> Result<Vec<Progress>, GroupRefused> {
        let receipts = self.receipts_with_expired(conv).await?;
        Ok(receipts.into_iter().map(|(progress, _)| progress).collect())
    }

    /// Like [`Client::receipts`], with the ranges of `seq` that each member never got.
    ///
    /// # Errors
    /// The user is not a member.
    pub async fn receipts_with_expired(
        &self,
        conv: &str,
    ) -> Result<Vec<(Progress, Vec<RangeInclusive<u64>>)>, GroupRefused> {
        #[derive(serde::Deserialize)]
        struct Receipts {
            receipts: Vec<MemberReceipt>,
        }
        #[derive(serde::Deserialize)]
        struct MemberReceipt {
            #[serde(flatten)]
            progress: Progress,
            #[serde(default)]
            expired: Vec<Range>,
        }
        let receipts: Receipts = self.request_as("receipts", json!({"conv": conv})).await?;
        let split = |MemberReceipt { progress, expired }| {
            (progress, expired.into_iter().map(Range::inclusive).collect())
        };
        Ok(receipts.receipts.into_iter().map(split).collect())
    }

    async fn request(&self, op: &str, d: Value) -> Result<Value, GroupRefused> {
        Ok(self.ask_with_retries(op, d).await?)
    }

    async fn request_as<T: serde::de::DeserializeOwned>(
        &self,
        op: &str,
        d: Value,
    ) -> Result<T, GroupRefused> {
        Ok(parse(self.request(op, d).await?)?)
    }
}
