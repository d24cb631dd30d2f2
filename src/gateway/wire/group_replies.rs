//! Group replies: the results of requests about groups.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors::ids::{GroupId, UserId};
use actors::message::group::{Details, Progress, Receipts};

use super::encode::{Encode, outgoing};
use super::writer::Writer;
use crate::protocol::expired::{self, ExpiredRange};
use crate::protocol::group_links::GroupLink;
use crate::protocol::names;
use crate::protocol::schemas::{self, Group, Role, User};

/// Result of a group request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum GroupBody {
    /// Result of `group.create`.
    Made(GroupId),
    /// Result of `group.info`, with the known display names of the members.
    Info(Box<Details>, BTreeMap<UserId, Arc<str>>),
    /// Result of `group.link`.
    Link(Box<GroupLink>),
    /// Result of `group.list`: id, title, and whether the caller is an admin.
    List(Vec<(GroupId, Box<str>, bool)>),
    /// Result of `receipts`.
    Receipts(Vec<Receipts>),
}

outgoing! {
    /// Id of the created group.
    pub(super) struct CreateGroupResponse<'a> {
        /// Id of the group. Its conversation is `g:<group>`.
        group: &'a GroupId as Group,
    }

    /// Group with its members.
    pub(super) struct GroupDetails<'a> {
        /// Id of the group.
        group: &'a GroupId as Group,
        /// Title of the group.
        title: &'a str,
        /// Icon of the group, such as a picture's URL, if set.
        #[schema(nullable = false)]
        icon: Option<&'a str>,
        /// Status text of the group, if set.
        #[schema(nullable = false)]
        status: Option<&'a str>,
        /// Members who can post.
        post: &'a str as schemas::Posters,
        /// Present as `admins` if only admins can set timers, pin messages and start calls. Implied
        /// by `"post":"admins"`.
        #[schema(nullable = false)]
        control: Option<&'a str> as Option<schemas::Posters>,
        /// Whether users can join by a link.
        link: bool,
        /// Present as `true` once the group has had an encrypted message (kind `mls` or `.mls`).
        #[schema(nullable = false)]
        encrypted: Option<bool>,
        /// Members of the group, longest-standing member first.
        members: Vec<GroupMember<'a>>,
        /// Creation time of the group, in milliseconds since the Unix epoch.
        created_at: u64,
        /// Number of members.
        count: u64,
    }

    /// Member of a group.
    struct GroupMember<'a> {
        /// User name of the member.
        user: &'a UserId as User,
        /// Role of the member in the group.
        role: &'a str as Role,
        /// Display name of the member. Missing if unset, or if the profile lookup timed out.
        #[schema(nullable = false)]
        name: Option<&'a str>,
    }

    /// Join link of a group. Empty if the link was revoked.
    pub(super) struct GroupLinkResponse<'a> {
        /// Secret of the link. Missing if `on` is `false`.
        #[schema(nullable = false)]
        secret: Option<&'a str>,
        /// Shareable URL with the secret. Requires `[http] group_link_url`.
        #[schema(nullable = false)]
        url: Option<&'a str>,
    }

    /// Groups of the caller.
    pub(super) struct GroupsResponse<'a> {
        /// All groups that the caller is a member of.
        groups: Vec<GroupSummary<'a>>,
    }

    /// Group with the caller's role.
    struct GroupSummary<'a> {
        /// Id of the group.
        group: &'a GroupId as Group,
        /// Title of the group.
        title: &'a str,
        /// Role of the caller in the group.
        role: &'a str as Role,
    }

    /// Delivery and read positions of all members of a group.
    pub(super) struct GroupReceiptsResponse<'a> {
        /// One entry for each member, including the caller.
        receipts: Vec<MemberReceipt<'a>>,
    }

    /// Delivery and read position of a group member.
    struct MemberReceipt<'a> {
        /// User name of the member.
        user: &'a UserId as User,
        /// `seq` up to which all messages have reached a device of the member.
        delivered: u64,
        /// `seq` up to which the member has read all messages.
        read: u64,
        /// Ranges of messages that expired before the member received them, if any.
        #[schema(nullable = false)]
        expired: Option<Vec<ExpiredRange>>,
        /// `seq` of the event that added the member. Missing until a cluster upgrade is complete.
        #[schema(nullable = false)]
        since: Option<u64>,
    }
}

impl Encode for GroupBody {
    fn encode(&self, frame: &mut Writer) {
        match self {
            Self::Made(group) => CreateGroupResponse { group }.encode(frame),
            Self::Link(link) => {
                let (secret, url) = (Some(&*link.secret), link.url.as_deref());
                GroupLinkResponse { secret, url }.encode(frame);
            }
            Self::Info(details, names) => {
                let Details { id: group, info, access, control, .. } = &**details;
                let members = info.members.iter().map(|(user, admin)| GroupMember {
                    user,
                    role: names::role(*admin),
                    name: names.get(user).map(|name| &**name),
                });
                let details = GroupDetails {
                    group,
                    title: &info.title,
                    icon: info.icon.as_deref(),
                    status: info.status.as_deref(),
                    post: names::post(access.posters),
                    control: names::control(*control),
                    link: access.has_link,
                    encrypted: access.is_encrypted.then_some(true),
                    members: members.collect(),
                    created_at: info.created_at.0,
                    count: info.members.len() as u64,
                };
                details.encode(frame);
            }
            Self::List(groups) => {
                let groups = groups.iter().map(|(group, title, admin)| GroupSummary {
                    group,
                    title,
                    role: names::role(*admin),
                });
                GroupsResponse { groups: groups.collect() }.encode(frame);
            }
            Self::Receipts(members) => {
                let receipts = members.iter().map(|member| {
                    let Progress { user, delivered, read } = &member.progress;
                    let (expired, since) = (expired::field(&member.expired), member.since);
                    let since = since.map(|since| since.0);
                    MemberReceipt { user, delivered: delivered.0, read: read.0, expired, since }
                });
                GroupReceiptsResponse { receipts: receipts.collect() }.encode(frame);
            }
        }
    }
}
