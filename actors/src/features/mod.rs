//! Features: the data that a mailbox holds beside its queue, each with its requests and its rules.
//!
//! A feature is a folder. Its `mod.rs` declares the requests ([`request`]), and implements
//! [`Feature`] for its state. Its `model.rs` has the types that requests and commands carry.
//!
//! `groups` and `directory` have no part in [`Features`]. The changes of a group are entries of its
//! queue (`mailbox/groups.rs`), and the directory belongs to a whole shard.

pub(crate) mod bots;
pub mod change;
pub mod contacts;
pub mod devices;
pub mod directory;
pub(crate) mod forks;
pub(crate) mod gaps;
pub(crate) mod groups;
pub mod keys;
pub(crate) mod logins;
mod now;
pub(crate) mod own_messages;
pub(crate) mod password;
pub(crate) mod push;
pub mod reports;
pub(crate) mod request;
pub(crate) mod rollback;
pub(crate) mod settings;
pub(crate) mod sign_in;
pub(crate) mod standing;
pub(crate) mod uploaders;

pub use now::{Now, Policy};
use serde::de::DeserializeOwned;

use crate::codec::{self, BadBytes};
use crate::ids::{DeviceId, Timestamp, UserId};
use crate::lazy_box::{Empty, LazyBox};
use crate::message::Refusal;
use crate::message::access::Access;
use crate::message::people::AccountPart;

/// Replicated state of a feature, with its rules.
pub(crate) trait Feature: Default {
    /// Command of the feature. [`Features::apply`] takes it from a `Change`.
    type Call;

    /// Applies a command. It can concern other features, too.
    fn apply(all: &mut Features, call: Self::Call, now: Now, events: &mut dyn Events) -> Applied;

    /// Returns the approximate memory size in bytes.
    fn weight(&self) -> usize {
        0
    }

    /// Returns the earliest time at which data expires.
    fn due(&self, _policy: Policy) -> Option<Timestamp> {
        None
    }

    /// Removes expired data.
    fn expire(&mut self, _now: Now) {}

    /// Deletes the data of an erased account.
    fn erase(&mut self, _level: u8) {
        *self = Self::default();
    }

    /// Ends data that must not become valid again, after a restore has lost the newest changes.
    fn renew(&mut self, _restored: Timestamp) {}
}

/// Result of a command.
pub(crate) type Applied = Result<(), Refusal>;

/// Receiver of the changes that the owner's sessions must learn.
pub(crate) trait Events {
    fn device_gone(&mut self, device: DeviceId);
    fn revoked(&mut self, access: &Access);
    fn changed(&mut self, part: AccountPart);
    /// Reports a change in the visibility of the owner's presence: for one user, or for all.
    fn visibility(&mut self, user: Option<UserId>);
}

macro_rules! features {
    ($($name:ident: $type:ty,)*) => {
        /// All features of one mailbox.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub(crate) struct Features {
            pub(crate) owner: UserId,
            $(pub(crate) $name: $type,)*
        }

        impl Features {
            pub(crate) fn new(owner: UserId) -> Self {
                Self { owner, $($name: Default::default(),)* }
            }

            pub(crate) fn weight(&self) -> usize {
                0 $(+ Feature::weight(&self.$name))*
            }

            pub(crate) fn due(&self, policy: Policy) -> Option<Timestamp> {
                [$(self.$name.due(policy)),*].into_iter().flatten().min()
            }

            pub(crate) fn expire(&mut self, now: Now, events: &mut dyn Events) {
                self.remove_silent_devices(now, events);
                $(self.$name.expire(now);)*
            }

            pub(crate) fn erase(&mut self, level: u8) {
                $(self.$name.erase(level);)*
            }

            pub(crate) fn renew(&mut self, restored: Timestamp) {
                $(self.$name.renew(restored);)*
            }
        }
    };
}

features! {
    password: password::Password,
    devices: devices::Devices,
    peers: contacts::Peers,
    settings: LazyBox<settings::UserSettings>,
    access: LazyBox<Access>,
    subscriptions: push::Subscriptions,
    keys: LazyBox<keys::KeyDirectory>,
    sign_in: LazyBox<sign_in::SignIn>,
    uploaders: LazyBox<uploaders::UploaderTable>,
    reports: LazyBox<reports::Reports>,
    standing: LazyBox<standing::model::Standing>,
    bots: LazyBox<bots::model::Bots>,
    gaps: LazyBox<gaps::Gaps>,
    dormant: LazyBox<devices::dormant::Dormant>,
    last_renewal: rollback::LastRenewal,
    forks: LazyBox<forks::Forks>,
    own_messages: LazyBox<own_messages::OwnMessages>,
}

/// Part at the end of a mailbox's stored head.
struct Part {
    is_used: fn(&Features) -> bool,
    save: fn(&Features, &mut Vec<u8>),
    load: fn(&mut Features, &mut &[u8]) -> Result<(), BadBytes>,
}

/// Returns the part that stores a field of `Features`, or a field within one.
macro_rules! part {
    ($($field:ident).+) => {
        Part {
            is_used: |all| !is_default(&all.$($field).+),
            save: |all, bytes| codec::append(bytes, &all.$($field).+),
            load: |all, bytes| {
                if let Some(part) = take_used(bytes)? {
                    all.$($field).+ = part;
                }
                Ok(())
            },
        }
    };
}

/// Parts in their stored order. A head ends with its last used part, so new ones go to the end.
const PARTS: &[Part] = &[
    part!(subscriptions),
    part!(keys),
    part!(keys.extras),
    part!(sign_in),
    devices::last_seen::PART,
    part!(uploaders),
    part!(reports),
    part!(keys.recovery),
    part!(settings.mutes),
    part!(standing),
    part!(keys.provisional),
    part!(bots),
    part!(keys.formats),
    part!(gaps),
    part!(keys.ended),
    part!(dormant),
    part!(last_renewal),
    part!(forks),
    part!(settings.mention_exceptions),
    part!(own_messages),
    part!(subscriptions.looking),
];

impl Features {
    /// Returns a function for each part, which appends it to a head.
    pub(crate) fn parts(&self) -> impl Iterator<Item = impl FnOnce(&mut Vec<u8>)> {
        let count = PARTS.iter().rposition(|part| (part.is_used)(self)).map_or(0, |last| last + 1);
        PARTS[..count].iter().map(move |part| move |head: &mut Vec<u8>| (part.save)(self, head))
    }

    /// Reads the parts from the end of a head. Devices and settings must be read before.
    pub(crate) fn load(&mut self, mut bytes: &[u8]) -> Result<(), BadBytes> {
        PARTS.iter().try_for_each(|part| (part.load)(self, &mut bytes))?;
        if bytes.is_empty() { Ok(()) } else { Err(BadBytes::Malformed) }
    }

    /// Appends the used parts for a digest, in the order of the released levels. Their digests have
    /// the attachments and the mutes in other places.
    pub(crate) fn digest(&self, bytes: &mut Vec<u8>) {
        let parts = [0, 5, 1, 6, 7, 2, 3].into_iter().chain(9..PARTS.len()).map(|at| &PARTS[at]);
        parts.filter(|part| (part.is_used)(self)).for_each(|part| (part.save)(self, bytes));
    }
}

fn is_default<T: Default + PartialEq>(part: &T) -> bool {
    *part == T::default()
}

/// Decodes the next part of a head. `None` for an empty part, and at the end of the head.
fn take_used<T>(bytes: &mut &[u8]) -> Result<Option<T>, BadBytes>
where
    T: DeserializeOwned + Default + PartialEq,
{
    codec::take_or_default(bytes).map(|part| Some(part).filter(|part| !is_default(part)))
}

/// An unused feature takes no memory.
impl<T: Feature + Empty> Feature for LazyBox<T> {
    type Call = T::Call;

    fn apply(all: &mut Features, call: T::Call, now: Now, events: &mut dyn Events) -> Applied {
        T::apply(all, call, now, events)
    }

    fn weight(&self) -> usize {
        self.used_weight(T::weight)
    }

    fn due(&self, policy: Policy) -> Option<Timestamp> {
        T::due(self, policy)
    }

    fn expire(&mut self, now: Now) {
        self.used().into_iter().for_each(|used| used.expire(now));
    }

    fn erase(&mut self, level: u8) {
        self.modify(|value| value.erase(level));
    }

    fn renew(&mut self, restored: Timestamp) {
        self.modify(|value| value.renew(restored));
    }
}
