//! Group requests: create, change, join and read groups.

use actors::ids::{Cid, Conversation, GroupId, UserId};
use actors::message::group::{
    Call, LinkHash, MEMBERS_MAX, Posters, TEXT_BYTES_MAX, TITLE_BYTES_MAX,
};
use actors::message::people::is_visible;

use super::field::{self, Field, incoming, optional, wrong};
use super::request::Request;
use super::{Code, Error};
use crate::protocol::schemas::{self, Conv, Group, Role, Title, User};
use crate::protocol::{group_links, names};

/// Request about a group.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum GroupRequest {
    /// `group.create`
    Create(CreateGroupRequest),
    /// `group.update`, `group.add`, `group.remove`, `group.leave`, `group.role`, and `group.link` to
    /// end a link
    Call(GroupId, Call),
    /// `group.link` to create a link
    CreateLink(GroupId),
    /// `group.join`
    Join(GroupId, LinkHash),
    /// `group.info`
    Info(GroupId),
    /// `group.list`
    List,
    /// `receipts`
    Receipts(GroupId),
}

incoming! {
    /// Title, members and `cid` of a new group.
    pub(crate) struct CreateGroupRequest {
        /// Title of the group.
        pub title: Box<str> as Title = read_title,
        /// Initial members besides the caller. A group has at most 1,024 members.
        #[schema(max_items = 1024)]
        pub members: Vec<UserId> as Option<Vec<User>> = read_first_members,
        /// Idempotency key, unique among the caller's groups. A retry returns the same group.
        pub cid: Cid as schemas::Cid = field::cid,
    }

    /// Group that the request is about.
    pub(super) struct GroupReference {
        /// Id of the group.
        pub group: GroupId as Group = field::group,
    }

    /// New values for a group. At least one of `title`, `icon`, `status`, `post` and `control` is
    /// required; missing fields keep their value.
    pub(super) struct UpdateGroupRequest {
        /// Id of the group.
        group: GroupId as Group = field::group,
        /// New title of the group.
        title: Option<Box<str>> as Option<Title> = optional(read_title),
        /// New icon, such as a picture's URL: at most 1,024 bytes. An empty string removes it.
        #[schema(max_length = 1024)]
        icon: Option<Box<str>> = optional(field::limited_text::<TEXT_BYTES_MAX>),
        /// New status text: at most 1,024 bytes. An empty string removes it.
        #[schema(max_length = 1024)]
        status: Option<Box<str>> = optional(field::limited_text::<TEXT_BYTES_MAX>),
        /// Members who can post.
        post: Option<Posters> as Option<schemas::Posters> = optional(read_posters),
        /// Members who can set timers, pin messages and start calls.
        control: Option<Posters> as Option<schemas::Posters> = optional(read_posters),
    }

    /// Group whose link is created or revoked.
    pub(super) struct GroupLinkRequest {
        /// Id of the group.
        group: GroupId as Group = field::group,
        /// `true` creates a link, `false` revokes it.
        on: bool = field::flag,
    }

    /// Secret of a group's link.
    pub(super) struct JoinGroupRequest {
        /// Secret of the link.
        secret: Box<str> = field::text,
    }

    /// Users to add to a group, or to remove from a group.
    pub(super) struct GroupMembersRequest {
        /// Id of the group.
        pub group: GroupId as Group = field::group,
        /// Names of the users, 1 to 1,024.
        #[schema(min_items = 1, max_items = 1024)]
        pub users: Vec<UserId> as Vec<User> = read_some_members,
    }

    /// New role of a group member.
    pub(super) struct SetMemberRoleRequest {
        /// Id of the group.
        group: GroupId as Group = field::group,
        /// User name of the member.
        user: UserId as User = field::user,
        /// New role of the member.
        role: bool as Role = read_is_admin,
    }

    /// Group whose delivery and read positions are requested.
    pub(super) struct GroupReceiptsRequest {
        /// Ignored.
        seq: Option<u64> = optional(field::whole),
        /// Conversation of the group: `g:<group>`.
        conv: Conversation as Conv = field::conversation,
    }
}

pub(super) fn update(request: UpdateGroupRequest) -> Result<Request, Error> {
    let UpdateGroupRequest { group, title, icon, status, post, control } = request;
    let call = Call::update([title, icon, status], post, control)
        .ok_or_else(|| wrong("d", "an object with title, icon, status or post"))?;
    Ok(GroupRequest::Call(group, call).into())
}

pub(super) fn link(request: GroupLinkRequest) -> Result<Request, Error> {
    Ok(match request.on {
        true => GroupRequest::CreateLink(request.group).into(),
        false => GroupRequest::Call(request.group, Call::Link(None)).into(),
    })
}

pub(super) fn join(request: JoinGroupRequest) -> Result<Request, Error> {
    let (group, hash) = group_links::read(&request.secret)
        .ok_or_else(|| Error::new(Code::NotFound, group_links::UNKNOWN_SECRET))?;
    Ok(GroupRequest::Join(group, hash).into())
}

pub(super) fn role(request: SetMemberRoleRequest) -> Result<Request, Error> {
    let SetMemberRoleRequest { group, user, role: admin } = request;
    Ok(GroupRequest::Call(group, Call::Role { user, admin }).into())
}

pub(super) fn receipts(request: GroupReceiptsRequest) -> Result<Request, Error> {
    match request.conv {
        Conversation::Group(group) => Ok(GroupRequest::Receipts(group).into()),
        Conversation::User(_) => Err(wrong("conv", "g:<group>")),
    }
}

fn read_title(field: Field<'_>) -> Result<Box<str>, Error> {
    if !is_visible(&field.string()?) {
        return Err(field.must_be("a string with a visible character"));
    }
    field::limited_text::<TITLE_BYTES_MAX>(field)
}

fn read_members(field: Field<'_>) -> Result<Vec<UserId>, Error> {
    field.users(MEMBERS_MAX, || field.at_most(MEMBERS_MAX, "users"))
}

fn read_first_members(field: Field<'_>) -> Result<Vec<UserId>, Error> {
    optional(read_members)(field).map(Option::unwrap_or_default)
}

fn read_some_members(field: Field<'_>) -> Result<Vec<UserId>, Error> {
    let users = Some(read_members(field)?).filter(|users| !users.is_empty());
    users.ok_or_else(|| field.must_be("a list with at least one user name"))
}

fn read_posters(field: Field<'_>) -> Result<Posters, Error> {
    names::posters(&field.string()?).ok_or_else(|| field.must_be("all or admins"))
}

fn read_is_admin(field: Field<'_>) -> Result<bool, Error> {
    names::is_admin(&field.string()?).ok_or_else(|| field.must_be("admin or member"))
}
