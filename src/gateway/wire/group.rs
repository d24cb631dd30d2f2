//! Group frames: decode requests about groups, and encode their results.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors::ids::{Cid, Conversation, GroupId, Seq, UserId};
use actors::message::group::{
    Access, Call, Info, LinkHash, MEMBERS_MAX, News, Posters, Progress, TEXT_BYTES_MAX,
    TITLE_BYTES_MAX,
};
use actors::message::people::is_visible;

use super::raw::Raw;
use super::request::{Request, fields, flag, parsed, text, whole, wrong};
use super::writer::Writer;
use super::{Code, Error};
use crate::protocol::group_links::{self, GroupLink};

/// Request about a group.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum GroupRequest {
    /// `group.create`
    Create {
        /// Id that makes a retry safe.
        cid: Cid,
        /// Title of the group.
        title: Box<str>,
        /// Members besides the caller.
        members: Vec<UserId>,
    },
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

impl GroupRequest {
    /// Returns the number of users that the gateway must look up.
    pub(crate) fn names(&self) -> u32 {
        let names = match self {
            Self::Create { members: users, .. } | Self::Call(_, Call::Add(users)) => users.len(),
            _ => 0,
        };
        u32::try_from(names).unwrap_or(u32::MAX)
    }
}

/// Decodes a request about groups; `None` if `op` is no such request.
pub(super) fn request(op: &str, d: Raw<'_>) -> Option<Result<Request, Error>> {
    let asked = match op {
        "group.create" => create(d),
        "group.info" => of(d, &["group"]).map(|(group, [_])| GroupRequest::Info(group)),
        "group.list" => fields(d, &[]).map(|[]| GroupRequest::List),
        "group.update" => update(d),
        "group.add" => users(d, Call::Add),
        "group.remove" => users(d, Call::Remove),
        "group.leave" => {
            of(d, &["group"]).map(|(group, [_])| GroupRequest::Call(group, Call::Leave))
        }
        "group.role" => role(d),
        "group.link" => link(d),
        "group.join" => join(d),
        "receipts" => receipts(d),
        _ => return None,
    };
    Some(asked.map(|asked| Request::Group(Box::new(asked))))
}

/// Decodes fields. The first of them is the id of the group.
fn of<'a, const N: usize>(
    d: Raw<'a>,
    names: &[&str; N],
) -> Result<(GroupId, [Option<Raw<'a>>; N]), Error> {
    let found = fields(d, names)?;
    Ok((parsed("group", found[0], crate::protocol::names::group)?, found))
}

fn create(d: Raw<'_>) -> Result<GroupRequest, Error> {
    let [given, members, cid] = fields(d, &["title", "members", "cid"])?;
    let title = title(&text("title", given)?)?;
    let members = match members.filter(|members| !members.is_null()) {
        None => Vec::new(),
        some => names("members", some)?,
    };
    Ok(GroupRequest::Create { cid: parsed("cid", cid, Cid::parse)?, title, members })
}

fn update(d: Raw<'_>) -> Result<GroupRequest, Error> {
    let names = ["group", "title", "icon", "status", "post"];
    let (group, [_, given, icon, status, post]) = of(d, &names)?;
    let there = |raw: Option<Raw<'_>>| raw.is_some_and(|raw| !raw.is_null());
    if ![given, icon, status, post].into_iter().any(there) {
        return Err(wrong("d", "an object with title, icon, status or post"));
    }
    let optional = |name: &'static str, raw: Option<Raw<'_>>| {
        let raw = raw.filter(|raw| !raw.is_null());
        raw.map(|raw| bounded(name, &text(name, Some(raw))?, TEXT_BYTES_MAX)).transpose()
    };
    let given = given.filter(|raw| !raw.is_null());
    let title = given.map(|raw| title(&text("title", Some(raw))?)).transpose()?;
    let (icon, status) = (optional("icon", icon)?, optional("status", status)?);
    let posters = post.filter(|raw| !raw.is_null()).map(posters).transpose()?;
    let call = match posters {
        Some(posters) => Call::Configure { title, icon, status, posters },
        None => Call::Update { title, icon, status },
    };
    Ok(GroupRequest::Call(group, call))
}

fn posters(post: Raw<'_>) -> Result<Posters, Error> {
    match text("post", Some(post))?.as_ref() {
        "all" => Ok(Posters::All),
        "admins" => Ok(Posters::Admins),
        _ => Err(wrong("post", "all or admins")),
    }
}

fn link(d: Raw<'_>) -> Result<GroupRequest, Error> {
    let (group, [_, on]) = of(d, &["group", "on"])?;
    Ok(match flag("on", on)? {
        true => GroupRequest::CreateLink(group),
        false => GroupRequest::Call(group, Call::Link(None)),
    })
}

fn join(d: Raw<'_>) -> Result<GroupRequest, Error> {
    let [secret] = fields(d, &["secret"])?;
    let (group, hash) = group_links::read(&text("secret", secret)?)
        .ok_or_else(|| Error::new(Code::NotFound, group_links::UNKNOWN_SECRET))?;
    Ok(GroupRequest::Join(group, hash))
}

fn title(title: &str) -> Result<Box<str>, Error> {
    if !is_visible(title) {
        return Err(wrong("title", "a string with a visible character"));
    }
    bounded("title", title, TITLE_BYTES_MAX)
}

fn bounded(name: &str, text: &str, max: usize) -> Result<Box<str>, Error> {
    if text.len() > max {
        return Err(Error::new(Code::TooLarge, format!("{name}: at most {max} bytes")));
    }
    Ok(text.into())
}

fn users(d: Raw<'_>, call: fn(Vec<UserId>) -> Call) -> Result<GroupRequest, Error> {
    let (group, [_, users]) = of(d, &["group", "users"])?;
    let users = names("users", users)?;
    if users.is_empty() {
        return Err(wrong("users", "a list with at least one user name"));
    }
    Ok(GroupRequest::Call(group, call(users)))
}

fn names(name: &str, raw: Option<Raw<'_>>) -> Result<Vec<UserId>, Error> {
    let raw = raw.filter(|raw| !raw.is_null());
    let raw = raw.ok_or_else(|| Error::new(Code::BadRequest, format!("{name}: is missing")))?;
    let users = raw.texts().ok_or_else(|| wrong(name, "a list of user names"))?;
    if users.len() > MEMBERS_MAX {
        let message = format!("{name}: at most {MEMBERS_MAX} users");
        return Err(Error::new(Code::TooLarge, message));
    }
    let user = |user: &String| UserId::parse(user).map_err(|bad| wrong(name, bad.shape));
    users.iter().map(user).collect()
}

fn role(d: Raw<'_>) -> Result<GroupRequest, Error> {
    let (group, [_, user, role]) = of(d, &["group", "user", "role"])?;
    let user = parsed("user", user, UserId::parse)?;
    let admin = match &*text("role", role)? {
        "admin" => true,
        "member" => false,
        _ => return Err(wrong("role", "admin or member")),
    };
    Ok(GroupRequest::Call(group, Call::Role { user, admin }))
}

fn receipts(d: Raw<'_>) -> Result<GroupRequest, Error> {
    let [conv, seq] = fields(d, &["conv", "seq"])?;
    if let Some(seq) = seq.filter(|seq| !seq.is_null()) {
        // The reply covers all messages, so the number is only checked.
        let _any = Seq(whole("seq", Some(seq))?);
    }
    match parsed("conv", conv, crate::protocol::names::conversation)? {
        Conversation::Group(group) => Ok(GroupRequest::Receipts(group)),
        Conversation::User(_) => Err(wrong("conv", "g:<group>")),
    }
}

/// Result of a group request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum GroupBody {
    /// Result of `group.create`.
    Made(GroupId),
    /// Result of `group.info`, with the known display names of the members.
    Info(GroupId, Box<Info>, Access, BTreeMap<UserId, Arc<str>>),
    /// Result of `group.link`.
    Link(Box<GroupLink>),
    /// Result of `group.list`: id, title, and whether the caller is an admin.
    List(Vec<(GroupId, Box<str>, bool)>),
    /// Result of `receipts`.
    Receipts(Vec<Progress>),
}

const fn post_of(posters: Posters) -> &'static str {
    match posters {
        Posters::All => "all",
        Posters::Admins => "admins",
    }
}

const fn role_of(admin: bool) -> &'static str {
    if admin { "admin" } else { "member" }
}

pub(super) fn write_body(frame: &mut Writer, body: &GroupBody) {
    match body {
        GroupBody::Made(group) => {
            frame.map(1);
            frame.key("group").text(group.as_str());
        }
        GroupBody::Link(link) => {
            frame.map(1 + usize::from(link.url.is_some()));
            frame.key("secret").text(&link.secret);
            if let Some(url) = &link.url {
                frame.key("url").text(url);
            }
        }
        GroupBody::Info(group, info, access, names) => {
            let more = [("icon", &info.icon), ("status", &info.status)];
            let there = more.iter().filter(|(_, text)| text.is_some()).count();
            frame.map(7 + there + usize::from(access.is_encrypted));
            frame.key("group").text(group.as_str());
            frame.key("title").text(&info.title);
            for (key, text) in more {
                if let Some(text) = text {
                    frame.key(key).text(text);
                }
            }
            frame.key("post").text(post_of(access.posters));
            frame.key("link").flag(access.has_link);
            if access.is_encrypted {
                frame.key("encrypted").flag(true);
            }
            frame.key("members").list(info.members.len());
            for (user, admin) in &info.members {
                let name = names.get(user);
                frame.item();
                frame.map(2 + usize::from(name.is_some()));
                frame.key("user").text(user.as_str());
                frame.key("role").text(role_of(*admin));
                if let Some(name) = name {
                    frame.key("name").text(name);
                }
                frame.end_map();
            }
            frame.end_list();
            frame.key("created_at").number(info.created_at.0);
            frame.key("count").number(info.members.len() as u64);
        }
        GroupBody::List(groups) => {
            frame.map(1);
            frame.key("groups").list(groups.len());
            for (group, title, admin) in groups {
                frame.item();
                frame.map(3);
                frame.key("group").text(group.as_str());
                frame.key("title").text(title);
                frame.key("role").text(role_of(*admin));
                frame.end_map();
            }
            frame.end_list();
        }
        GroupBody::Receipts(members) => write_receipts(frame, members),
    }
}

fn write_receipts(frame: &mut Writer, members: &[Progress]) {
    frame.map(1);
    frame.key("receipts").list(members.len());
    for Progress { user, delivered, read } in members {
        frame.item();
        frame.map(3);
        frame.key("user").text(user.as_str());
        frame.key("delivered").number(delivered.0);
        frame.key("read").number(read.0);
        frame.end_map();
    }
    frame.end_list();
}

/// Returns the number of fields that only this kind of change has.
pub(super) fn fields_of(news: &News) -> usize {
    match news {
        News::Created { .. } | News::Added { .. } | News::Role { .. } => 2,
        News::Updated { title, icon, status } => {
            [title, icon, status].into_iter().flatten().count()
        }
        News::Configured { title, icon, status, .. } => {
            1 + [title, icon, status].into_iter().flatten().count()
        }
        News::Removed(_) => 1,
        News::Left => 0,
    }
}

pub(super) const fn name_of(news: &News) -> &'static str {
    match news {
        News::Created { .. } => "created",
        News::Updated { .. } | News::Configured { .. } => "updated",
        News::Added { .. } => "added",
        News::Removed(_) => "removed",
        News::Left => "left",
        News::Role { .. } => "role",
    }
}

pub(super) fn write_news(frame: &mut Writer, news: &News) {
    match news {
        News::Created { title, users } | News::Added { title, users } => {
            frame.key("title").text(title);
            write_users(frame, users);
        }
        News::Updated { title, icon, status } | News::Configured { title, icon, status, .. } => {
            for (key, text) in [("title", title), ("icon", icon), ("status", status)] {
                if let Some(text) = text {
                    frame.key(key).text(text);
                }
            }
            if let News::Configured { posters, .. } = news {
                frame.key("post").text(post_of(*posters));
            }
        }
        News::Removed(users) => write_users(frame, users),
        News::Left => {}
        News::Role { user, admin } => {
            frame.key("user").text(user.as_str());
            frame.key("role").text(role_of(*admin));
        }
    }
}

fn write_users(frame: &mut Writer, users: &[UserId]) {
    frame.key("users").list(users.len());
    for user in users {
        frame.item();
        frame.text(user.as_str());
    }
    frame.end_list();
}
