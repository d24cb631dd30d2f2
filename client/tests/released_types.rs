//! Released types: programs match the enums without a wildcard, and build the structs by literals.
//!
//! A further variant or field breaks such a program, and then this file does not compile. The lists
//! are those of version 0.3. Never extend them: give new data a method or a new type.

use rookery_client::{Acks, After, Credential, Deletion, Effect, Event, GroupRefused, Happened};
use rookery_client::{Marks, Options, Seen, Settings, Why, frames, http, media, protocol};

/// Takes a struct apart and builds it again, with exactly these fields.
macro_rules! fields {
    ($($path:ident)::+: $($field:ident),+) => {
        let _ = |$($path)::+ { $($field),+ }| $($path)::+ { $($field),+ };
    };
}

#[test]
fn structs_keep_their_fields() {
    fields!(http::Pass: user, token);
    fields!(http::Receipted: mid, seq, at, dup);
    fields!(media::Attachment: id, key, sha256, size, media_type, name, w, h, thumb, pack, ms, wave, text);
    fields!(media::Status: phase, done, total);
    fields!(Options: urls, user, credential, device, label, format, resume, acks, heartbeat, window, outbox_max, events_max, observer, keeper);
    fields!(protocol::Message: mid, conv, from, device, seq, at, kind, body, reply_to, client, ttl_s, erased);
    fields!(protocol::Sent: mid, conv, seq, at, cid, device, kind, body, reply_to, client, ttl_s, erased);
    fields!(protocol::Receipt: conv, by, delivered, read, at);
    fields!(protocol::Expired: conv, mid, seq);
    fields!(protocol::Erased: conv, mid, seq);
    fields!(protocol::Hello: node, heartbeat_ms, window, nodes);
    fields!(protocol::Presence: user, online, last_seen_ms);
    fields!(protocol::Typing: conv, from, on);
    fields!(protocol::GroupLink: secret, url);
    fields!(protocol::Group: group, title, icon, status, post, link, members, created_at);
    fields!(protocol::Member: user, role, name);
    fields!(protocol::Listed: group, title, role);
    fields!(protocol::Progress: user, delivered, read);
    fields!(protocol::Update: title, icon, status, post);
    fields!(protocol::Change: conv, seq, at, by, news);
    fields!(protocol::Profile: name, about, avatar);
    fields!(protocol::Accepted: mid, seq, at, dup);
    fields!(protocol::Welcome: epoch, n, head, resumed, reason, heartbeat_ms);
    fields!(protocol::Fault: code, message, retry, retry_after_ms);
    fields!(protocol::Device: device, label, last_seen_ms, acked_n, connected, current);
    fields!(protocol::Letter: to, cid, kind, body, reply_to, client, ttl_s);
    fields!(protocol::Resume: n, epoch);
    fields!(Settings: device, renewable, nodes, window, outbox_max, acks);
    fields!(Marks: sent, delivered, read);
}

#[test]
fn enums_of_the_client_keep_their_variants() {
    let _ = |value: Happened| match value {
        Happened::Event(_)
        | Happened::Answered { number: _, result: _ }
        | Happened::Replied { ticket: _, result: _ } => {}
    };
    let _ = |value: Deletion| match value {
        Deletion::Message { conv: _, mid: _ } | Deletion::UpTo { conv: _, n: _, at: _ } => {}
    };
    let _ = |value: Credential| match value {
        Credential::Token(_) | Credential::Password { password: _, register: _ } => {}
    };
    let _ = |value: Why| match value {
        Why::Closed(_, _)
        | Why::Unreachable(_)
        | Why::Silent
        | Why::GoAway
        | Why::Refused(_)
        | Why::Asked => {}
    };
    let _ = |value: Event| match value {
        Event::Connected { node: _, n: _, head: _, resumed: _ }
        | Event::Disconnected { why: _, retry_in: _ }
        | Event::Fresh { n: _, reason: _ }
        | Event::Message { n: _, message: _ }
        | Event::Sent { n: _, sent: _ }
        | Event::Receipt { n: _, receipt: _ }
        | Event::Group { n: _, change: _ }
        | Event::Expired { n: _, expired: _ }
        | Event::Erased { n: _, erased: _ }
        | Event::Other { n: _, ev: _, d: _ }
        | Event::Unreadable { n: _, why: _ }
        | Event::CaughtUp { n: _ }
        | Event::Delayed { conv: _, fault: _, retry_in: _ }
        | Event::Ticks { conv: _, marks: _ }
        | Event::Presence(_)
        | Event::Typing(_)
        | Event::Signal { ev: _, d: _ }
        | Event::Fault(_) => {}
    };
    let _ = |value: GroupRefused| match value {
        GroupRefused::NotAllowed(_)
        | GroupRefused::NotFound(_)
        | GroupRefused::Conflict(_)
        | GroupRefused::TooLarge(_)
        | GroupRefused::Malformed(_)
        | GroupRefused::Later(_)
        | GroupRefused::Impossible(_) => {}
    };
    let _ = |value: Seen<'_>| match value {
        Seen::Opened(_) | Seen::Out(_) | Seen::In(_) | Seen::Ended => {}
    };
    let _ = |value: After| match value {
        After::Resume | After::Renew | After::Afresh | After::Stop => {}
    };
    let _ = |value: Acks| match value {
        Acks::Taken | Acks::Manual | Acks::Never => {}
    };
    let _ = |value: Effect| match value {
        Effect::Dial { renew: _ }
        | Effect::HangUp
        | Effect::Prefer(_)
        | Effect::Learn(_)
        | Effect::Write(_)
        | Effect::Store(_)
        | Effect::Tell(_)
        | Effect::Answer { number: _, result: _ }
        | Effect::Reply { ticket: _, result: _ } => {}
    };
}

#[test]
fn enums_of_the_protocol_keep_their_variants() {
    let _ = |value: protocol::Entry| match value {
        protocol::Entry::Message(_)
        | protocol::Entry::Sent(_)
        | protocol::Entry::Receipt(_)
        | protocol::Entry::Group(_)
        | protocol::Entry::Expired(_)
        | protocol::Entry::Erased(_)
        | protocol::Entry::Other { ev: _, d: _ }
        | protocol::Entry::Unreadable { why: _ } => {}
    };
    let _ = |value: protocol::Signal| match value {
        protocol::Signal::Hello(_)
        | protocol::Signal::Pong { head: _, server_time_ms: _ }
        | protocol::Signal::CaughtUp { n: _ }
        | protocol::Signal::GoAway { wait_ms: _, url: _ }
        | protocol::Signal::Presence(_)
        | protocol::Signal::Typing(_)
        | protocol::Signal::Other { ev: _, d: _ } => {}
    };
    let _ = |value: protocol::Role| match value {
        protocol::Role::Admin | protocol::Role::Member => {}
    };
    let _ = |value: protocol::Posters| match value {
        protocol::Posters::All | protocol::Posters::Admins => {}
    };
    let _ = |value: protocol::News| match value {
        protocol::News::Created { title: _, users: _ }
        | protocol::News::Updated { title: _, icon: _, status: _, post: _ }
        | protocol::News::Added { title: _, users: _ }
        | protocol::News::Removed { users: _ }
        | protocol::News::Left
        | protocol::News::Role { user: _, role: _ }
        | protocol::News::Other => {}
    };
    let _ = |value: protocol::LastSeen| match value {
        protocol::LastSeen::Everyone
        | protocol::LastSeen::Contacts
        | protocol::LastSeen::Nobody => {}
    };
    let _ = |value: protocol::GroupAdd| match value {
        protocol::GroupAdd::Everyone
        | protocol::GroupAdd::Contacts
        | protocol::GroupAdd::Nobody => {}
    };
    let _ = |value: protocol::Frame| match value {
        protocol::Frame::Ok { re: _, with: _ }
        | protocol::Frame::Err { re: _, fault: _ }
        | protocol::Frame::Entry { n: _, entry: _ }
        | protocol::Frame::Signal(_)
        | protocol::Frame::Unreadable { re: _, n: _, why: _ } => {}
    };
    let _ = |value: protocol::Reply| match value {
        protocol::Reply::Accepted(_) | protocol::Reply::Welcome(_) | protocol::Reply::Other => {}
    };
    let _ = |value: protocol::Request| match value {
        protocol::Request::Auth { id: _, token: _, device: _, resume: _, heartbeat_ms: _ }
        | protocol::Request::Send { id: _, letter: _ }
        | protocol::Request::Ack { n: _ }
        | protocol::Request::Ping { n: _ }
        | protocol::Request::Pull { id: _, after: _, limit: _ }
        | protocol::Request::Read { id: _, conv: _, seq: _ }
        | protocol::Request::Other { id: _, op: _, d: _ } => {}
    };
}

#[test]
fn enums_of_frames_http_and_files_keep_their_variants() {
    let _ = |value: frames::Format| match value {
        frames::Format::Json | frames::Format::Msgpack => {}
    };
    let _ = |value: frames::Unreadable| match value {
        frames::Unreadable::Json(_)
        | frames::Unreadable::Msgpack(_)
        | frames::Unreadable::Shapeless => {}
    };
    let _ = |value: http::Failed| match value {
        http::Failed::Address(_)
        | http::Failed::Unreachable { url: _, why: _ }
        | http::Failed::Refused(_) => {}
    };
    let _ = |value: media::Pack| match value {
        media::Pack::Gzip => {}
    };
    let _ = |value: media::MediaError| match value {
        media::MediaError::File(_)
        | media::MediaError::Unreadable(_)
        | media::MediaError::Damaged(_)
        | media::MediaError::TooLarge { size_max: _ }
        | media::MediaError::Unreachable(_)
        | media::MediaError::Refused(_)
        | media::MediaError::Cancelled => {}
    };
    let _ = |value: media::Phase| match value {
        media::Phase::Preparing | media::Phase::Moving => {}
    };
    let _ = |value: media::Content| match value {
        media::Content::File(_) | media::Content::Bytes(_) => {}
    };
}

/// `.ci/run` compiles this with clippy.
#[cfg(feature = "encryption")]
#[test]
fn types_of_the_encryption_keep_their_shapes() {
    use rookery_client::encryption::{self, Approval, SpareChange, StoreError};

    fields!(encryption::Contact: number, verified, new_keys, devices);
    fields!(encryption::Readable: mid, conv, from, kind, body);
    fields!(encryption::SavedMessage: mid, kind, body, conv, from, at, seq, n, epoch, reply_to, client, ttl_s);
    let _ = |value: Approval| match value {
        Approval::Unknown
        | Approval::First
        | Approval::Active
        | Approval::Waiting { digits: _ } => {}
    };
    let _ = |value: StoreError| match value {
        StoreError::File { path: _, why: _ }
        | StoreError::InUse(_)
        | StoreError::Unreadable { path: _, why: _ } => {}
    };
    let _ = |value: SpareChange| match value {
        SpareChange::Added(_)
        | SpareChange::Removed(_)
        | SpareChange::Used(_)
        | SpareChange::SignedIn(_) => {}
    };
    let _ = |value: encryption::Notice| match value {
        encryption::Notice::Device(_)
        | encryption::Notice::Request(_)
        | encryption::Notice::NewKeys(_)
        | encryption::Notice::Readable(_)
        | encryption::Notice::Failed(_) => {}
    };
    let _ = |value: encryption::Protection| match value {
        encryption::Protection::Encrypted
        | encryption::Protection::None
        | encryption::Protection::Missing
        | encryption::Protection::Unreadable(_) => {}
    };
    let _ = |value: encryption::Next| match value {
        encryption::Next::Encrypted
        | encryption::Next::EncryptedExcept(_)
        | encryption::Next::Unencrypted(_)
        | encryption::Next::Refused(_) => {}
    };
}
