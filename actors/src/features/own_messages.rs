//! Own messages: the owner's newest messages in groups, by which replies to them are recognised.
//!
//! The log has the same messages, but it may be on disk. Each member of a group would have to read
//! it for each reply.

use std::convert::Infallible;

use serde::{Deserialize, Serialize};

use super::{Applied, Events, Feature, Features, Now};
use crate::ids::{Kind, MessageId};
use crate::lazy_box::Empty;
use crate::migration;

/// Maximum number of messages. The oldest ones are forgotten.
pub(crate) const OWN_MESSAGES_MAX: usize = 64;

/// Random end of a message id. Another id with the same end costs one needless notification.
type Suffix = [u8; 4];

/// Ends of the ids of the messages, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OwnMessages(Vec<Suffix>);

impl OwnMessages {
    pub(crate) fn contains(&self, mid: MessageId) -> bool {
        self.0.contains(&suffix(mid))
    }
}

impl Features {
    /// Records a message of the owner in a group, if a reply to it could cause a notification.
    pub(crate) fn record_own_message(&mut self, mid: MessageId, kind: &Kind, level: u8) {
        if !migration::records_own_messages(level) || kind.is_silent() || self.is_writer() {
            return;
        }
        let suffixes = &mut self.own_messages.0;
        if suffixes.len() == OWN_MESSAGES_MAX {
            suffixes.remove(0);
        }
        suffixes.push(suffix(mid));
    }
}

const fn suffix(mid: MessageId) -> Suffix {
    let [.., a, b, c, d] = mid.0.to_be_bytes();
    [a, b, c, d]
}

impl Empty for OwnMessages {
    const EMPTY: &'static Self = &Self(Vec::new());

    fn is_unused(&self) -> bool {
        self.0.is_empty()
    }
}

/// The queue records the messages, so the feature has no command.
impl Feature for OwnMessages {
    type Call = Infallible;

    fn apply(_: &mut Features, call: Infallible, _: Now, _: &mut dyn Events) -> Applied {
        match call {}
    }

    fn weight(&self) -> usize {
        size_of::<Self>() + size_of_val(self.0.as_slice())
    }
}
