//! Changes: commands that a mailbox executes, and their outcomes.

use serde::{Deserialize, Serialize};

use super::contacts::Peers;
use super::devices::Devices;
use super::keys::KeyDirectory;
use super::password::Password;
use super::push::Subscriptions;
use super::reports::Reports;
use super::settings::UserSettings;
use super::sign_in::SignIn;
use super::uploaders::UploaderTable;
use super::{Applied, Events, Feature, Features, Now};
use crate::directory;
use crate::ids::{Conversation, DeviceId, Epoch, MessageId, Number, Seq, Timestamp, UserId};
use crate::message::access::{Access, Grant, LoginId, Revocation};
use crate::message::group::Call;
use crate::message::{
    Accepted, ErasureTarget, Refusal, Send, bots, keys, moderation, people, sign_in, standing,
    uploaders,
};

/// A change of one mailbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Stores a message.
    Append {
        /// The message id to assign. A retry of a stored message keeps its first id.
        mid: MessageId,
        /// The message.
        send: Box<Send>,
    },
    /// Creates the account with a password hash.
    Register {
        /// The epoch of the new mailbox.
        epoch: Epoch,
        /// The password hash as a PHC string.
        password: Box<str>,
    },
    /// Registers a connecting device. Creates the mailbox if it is missing.
    Connect {
        /// The device.
        device: DeviceId,
        /// The epoch to assign if the mailbox is new.
        epoch: Epoch,
    },
    /// Moves a device's cursor to `n` and updates the time when the device was last seen.
    Acknowledge {
        /// The device.
        device: DeviceId,
        /// The newest entry that the device has received.
        n: Number,
    },
    /// Marks a conversation as read.
    Read {
        /// The conversation.
        conv: Conversation,
        /// The newest message read; all earlier ones count as read.
        seq: Seq,
    },
    /// Removes a device.
    RemoveDevice(DeviceId),
    /// Applies the time limits: removes unseen devices, expires undelivered messages and deletes
    /// old history.
    Expire,
    /// Applies a user's request to a group. The changed mailbox belongs to the group.
    Group {
        /// The user who sent the request.
        by: UserId,
        /// The request.
        call: Box<Call>,
        /// The epoch to assign if this request creates the group's mailbox.
        epoch: Epoch,
    },
    /// Creates the mailbox of a user who was authenticated by an external issuer, unless it exists.
    Open {
        /// The epoch to assign if the mailbox is new.
        epoch: Epoch,
    },
    /// Replaces the password hash. Refused unless `old` is the stored hash.
    Password {
        /// The PHC string against which the old password was verified. Empty for a user without a
        /// password.
        old: Box<str>,
        /// The new PHC string.
        new: Box<str>,
    },
    /// Deletes the owner's data.
    Erase,
    /// Changes the owner's profile, privacy settings or block list.
    People(people::Call),
    /// Marks a conversation as read, and tells the owner's other devices.
    ReadOn {
        /// The device on which it was read.
        device: DeviceId,
        /// The conversation.
        conv: Conversation,
        /// The newest message read; all earlier ones count as read.
        seq: Seq,
    },
    /// Registers a connecting device and the login that it uses. Creates the mailbox if it is
    /// missing.
    LogIn {
        /// The device.
        device: DeviceId,
        /// The epoch to assign if the mailbox is new.
        epoch: Epoch,
        /// The device's token.
        grant: Box<Grant>,
    },
    /// Replaces the password hash and revokes tokens.
    ChangePassword {
        /// The PHC string against which the old password was verified. Empty for a user without a
        /// password.
        old: Box<str>,
        /// The new PHC string.
        new: Box<str>,
        /// The tokens to revoke.
        revocation: Option<Revocation>,
    },
    /// Revokes tokens.
    Revoke(Revocation),
    /// Removes a device and revokes its tokens.
    LogOutDevice {
        /// The device.
        device: DeviceId,
        /// The login of the request.
        by: Option<LoginId>,
    },
    /// Erases a message for everyone. The changed mailbox has accepted it.
    EraseMessage {
        /// The user who asks.
        by: UserId,
        /// The message.
        mid: MessageId,
        /// Authors can erase messages accepted at this time or later.
        since: Timestamp,
        /// Sequence number of a message that the ledger does not know any more. The leader has then
        /// checked author and time: `since` is 0 if the author may erase the message.
        place: Option<Seq>,
    },
    /// Erases the copies of messages whose time is over.
    EndMessages(Vec<ErasureTarget>),
    /// Replaces the push subscription of a device.
    Subscribe {
        /// The device.
        device: DeviceId,
        /// JSON text of the browser. `None` ends the subscription.
        subscription: Option<Box<str>>,
    },
    /// Ends a push subscription that its push service does not know.
    EndSubscription(Box<str>),
    /// Changes a key directory.
    Keys {
        /// The change.
        call: keys::Call,
        /// The epoch to assign if the directory is new.
        epoch: Epoch,
    },
    /// Changes the owner's entry in the directory of accounts.
    Directory(directory::Change),
    /// Changes credentials or links.
    SignIn {
        /// The change.
        call: Box<sign_in::Call>,
        /// The epoch to assign if the mailbox is new.
        epoch: Epoch,
    },
    /// Changes the uploaders of a file.
    Uploaders {
        /// The file.
        file: uploaders::FileKey,
        /// The change.
        call: Box<uploaders::Call>,
        /// The epoch to assign if the mailbox is new.
        epoch: Epoch,
    },
    /// Lets a device count as seen until it detaches or the leader's term ends.
    Attach(DeviceId),
    /// Ends the attachment of a device.
    Detach {
        /// The device.
        device: DeviceId,
        /// Time of the device's last sign of life.
        seen: Timestamp,
    },
    /// Changes a mailbox of reports.
    Report {
        /// The change.
        call: Box<moderation::Call>,
        /// The epoch to assign if the mailbox is new.
        epoch: Epoch,
    },
    /// Changes the total size of an account's files.
    FileCharge {
        /// The change.
        charge: Box<uploaders::Charge>,
        /// The epoch to assign if the mailbox is new.
        epoch: Epoch,
    },
    /// Changes the standing of an account.
    Standing(Box<standing::Call>),
    /// Creates or changes a bot, or changes the list of an owner.
    Bots {
        /// The change.
        call: Box<bots::Call>,
        /// The epoch to assign if the mailbox is new.
        epoch: Epoch,
    },
    /// Begins a new epoch after a rollback, and ends the sessions.
    Renew {
        /// The new epoch.
        epoch: Epoch,
        /// Whether a device has reported the rollback. Such renewals are rate-limited.
        is_reported: bool,
    },
    /// Records that a subscribed browser reports its looks.
    AddLookingBrowser(DeviceId),
}

impl Change {
    /// Returns the change that marks a conversation as read, on this device if it is known.
    #[must_use]
    pub fn read(device: Option<DeviceId>, conv: Conversation, seq: Seq) -> Self {
        match device {
            Some(device) => Self::ReadOn { device, conv, seq },
            None => Self::Read { conv, seq },
        }
    }

    /// Returns whether the user's clients cause this change by receiving or reading messages, or
    /// the cluster by the passing of time. Nobody waits for its outcome.
    #[must_use]
    pub(crate) const fn is_progress(&self) -> bool {
        matches!(
            self,
            Self::Acknowledge { .. }
                | Self::Read { .. }
                | Self::ReadOn { .. }
                | Self::Expire
                | Self::Attach(_)
                | Self::Detach { .. }
                | Self::EndMessages(_)
        )
    }
}

impl Features {
    /// Passes a change to its feature.
    pub(crate) fn apply(&mut self, change: Change, now: Now, events: &mut dyn Events) -> Applied {
        match change {
            Change::Register { password, .. } => self.password = Password::new(password),
            Change::Password { old, new } => self.password.change(&old, new, now.level)?,
            Change::Bots { call, .. } => bots::Bots::apply(self, *call, now, events)?,
            Change::ChangePassword { old, new, revocation } => {
                Password::apply(self, (old, new, revocation), now, events)?
            }
            Change::Detach { device, seen } => Devices::apply(self, (device, seen), now, events)?,
            Change::People(people::Call::Accept(user)) => Peers::apply(self, user, now, events)?,
            Change::People(call) => UserSettings::apply(self, call, now, events)?,
            Change::Revoke(revocation) => Access::apply(self, revocation, now, events)?,
            Change::Subscribe { device, subscription } => {
                Subscriptions::apply(self, (device, subscription), now, events)?
            }
            Change::EndSubscription(subscription) => self.end_subscription(&subscription),
            Change::AddLookingBrowser(device) => self.add_looking_browser(device),
            Change::Keys { call, .. } => KeyDirectory::apply(self, call, now, events)?,
            Change::SignIn { call, .. } => SignIn::apply(self, *call, now, events)?,
            Change::Uploaders { file, call, .. } => {
                UploaderTable::apply(self, (file, *call), now, events)?
            }
            Change::FileCharge { charge, .. } => self.uploaders.charge(&charge)?,
            Change::Report { call, .. } => Reports::apply(self, *call, now, events)?,
            Change::Standing(call) => standing::Standing::apply(self, *call, now, events)?,
            // The queue applies these changes (`Mailbox::apply`), and the shard the last three.
            Change::Append { .. }
            | Change::Acknowledge { .. }
            | Change::Read { .. }
            | Change::ReadOn { .. }
            | Change::Expire
            | Change::EraseMessage { .. }
            | Change::EndMessages(_)
            | Change::Group { .. }
            | Change::Connect { .. }
            | Change::LogIn { .. }
            | Change::RemoveDevice(_)
            | Change::LogOutDevice { .. }
            | Change::Erase
            | Change::Renew { .. }
            | Change::Open { .. }
            | Change::Directory(_)
            | Change::Attach(_) => {}
        }
        Ok(())
    }
}

/// The outcome of a command, returned to its proposer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The message is stored, by this command or by an earlier attempt.
    Accepted(Accepted),
    /// The command was applied.
    Done,
    /// The command was refused and changed nothing.
    Refused(Refusal),
}
