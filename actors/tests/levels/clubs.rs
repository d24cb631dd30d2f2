//! Clubs: the changes of level 6 in a recorded log, which random commands would not reach.
//!
//! Noa leads a choir, whose link lets Oli and Pia in. Oli mutes it except for mentions.

use actors::ids::{Conversation, DeviceId, Epoch, GroupId, UserId};
use actors::mailbox::change::Change;
use actors::message::group::{Call, LinkHash, Posters};
use actors::message::people;

use super::recording::{BEGIN, DAY, user};

const EPOCH: Epoch = Epoch::new(BEGIN, 6);

/// Returns changes that all succeed, each with the owner of its mailbox.
pub(super) fn changes() -> Vec<(UserId, Change)> {
    let choir = GroupId::parse("choir").unwrap();
    let register = Change::Register { epoch: EPOCH, password: "$argon2id$".into() };
    let mut changes = Vec::from(["noa", "oli", "pia"].map(|name| (user(name), register.clone())));
    changes.extend(calls().map(|(by, call)| {
        let change = Change::Group { by: user(by), call: Box::new(call), epoch: EPOCH };
        (UserId::of_group(&choir), change)
    }));
    changes.extend(notifications(choir).map(|change| (user("oli"), change)));
    changes
}

/// Returns the calls to the group, each with its caller.
fn calls() -> [(&'static str, Call); 8] {
    let (first, second) = (LinkHash([6; 32]), LinkHash([7; 32]));
    let open = |hash| Call::OpenLink { hash, expires_at: BEGIN.after(DAY) };
    let (title, icon, status, posters) = (None, None, None, None);
    [
        ("noa", Call::Create { title: "Choir".into(), members: Vec::new() }),
        ("noa", Call::Control { title, icon, status, posters, control: Posters::Admins }),
        ("noa", open(first)),
        ("oli", Call::AdmitAccount(first)),
        ("oli", Call::Join(first)),
        ("pia", Call::Join(first)),
        ("noa", Call::Remove(vec![user("pia")])),
        ("noa", open(second)),
    ]
}

/// Subscribes a browser that reports its looks, and mutes a group except for mentions.
fn notifications(group: GroupId) -> [Change; 4] {
    let device = DeviceId::parse("browser").unwrap();
    let mutes = vec![(Conversation::Group(group.clone()), BEGIN.after(365 * DAY))];
    [
        Change::Connect { device: device.clone(), epoch: EPOCH },
        Change::Subscribe { device: device.clone(), subscription: Some("{}".into()) },
        Change::AddLookingBrowser(device),
        Change::People(people::Call::MuteExceptMentions { mutes, groups: vec![group] }),
    ]
}
