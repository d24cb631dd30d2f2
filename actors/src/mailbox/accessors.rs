//! Accessors: the features of a mailbox, for the shard and for other crates.

use super::rules::{Effect, Mailbox, Now};
use crate::directory::AccountSummary;
use crate::features::contacts::Peer;
use crate::features::devices::last_seen::Terms;
use crate::features::keys::KeyDirectory;
use crate::features::reports::Reports;
use crate::features::request::View;
use crate::features::{Applied, Feature};
use crate::ids::{Conversation, DeviceId, Epoch, Timestamp, UserId};
use crate::message::Refusal;
use crate::message::access::{Access, Revocation};
use crate::message::people::{Call, Profile, Settings, VisibleProfile};
use crate::message::uploaders::{Charge, FileKey, Request, Uploaders};
use crate::packet::Signal;

/// Defines methods that call the method of the same name in `Features`.
macro_rules! forward {
    ($(fn $name:ident($this:ident: $self:ty $(, $arg:ident: $type:ty)*) $(-> $out:ty)?;)*) => {$(
        #[doc = concat!("Calls `", stringify!($name), "` of the features.")]
        pub fn $name($this: $self $(, $arg: $type)*) $(-> $out)? {
            $this.features.$name($($arg),*)
        }
    )*};
}

impl Mailbox {
    forward! {
        fn peer(self: &Self, user: &UserId) -> Peer;
        fn is_contact(self: &Self, user: &UserId) -> bool;
        fn is_known(self: &Self, user: &UserId) -> bool;
        fn contacts(self: &Self, after: Option<&UserId>) -> Vec<UserId>;
        fn blocks(self: &Self, user: &UserId) -> bool;
        fn blocks_anybody(self: &Self) -> bool;
        fn blocked(self: &Self) -> Vec<UserId>;
        fn admit_adding(self: &Self, by: &UserId) -> Result<(), Refusal>;
        fn settings(self: &Self) -> Settings;
        fn hides(self: &Self) -> bool;
        fn shows_itself_to(self: &Self, user: &UserId) -> bool;
        fn profile_for(self: &Self, user: &UserId) -> Profile;
        fn profile_tag(self: &Self, user: &UserId) -> u32;
        fn summary_for(self: &Self, user: &UserId) -> VisibleProfile;
        fn muted_until(self: &Self, conv: &Conversation) -> Timestamp;
        fn change_settings(self: &mut Self, call: Call, effects: &mut Vec<Effect>) -> Applied;
        fn attach(self: &mut Self, device: &DeviceId, term: u64, now: Now);
        fn detach(self: &mut Self, device: &DeviceId, seen: Timestamp, now: Now);
        fn update_seen(self: &mut Self, terms: &Terms, current: Option<u64>);
        fn oldest_term(self: &Self) -> Option<u64>;
        fn last_seen(self: &Self, terms: &Terms) -> Option<Timestamp>;
        fn has_subscriptions(self: &Self) -> bool;
        fn subscription(self: &Self, device: &DeviceId) -> Option<&str>;
        fn subscribe(self: &mut Self, device: DeviceId, text: Option<Box<str>>) -> Applied;
        fn uploaders(self: &Self, request: &Request) -> Vec<(FileKey, Uploaders)>;
        fn result_of_charge(self: &Self, charge: &Charge) -> Option<Result<(), Refusal>>;
    }

    /// Returns the password hash, or `None` for users without a password.
    #[must_use]
    pub fn password(&self) -> Option<&str> {
        self.features.password.hash()
    }

    /// Returns the owner's logins and revoked tokens.
    #[must_use]
    pub fn access(&self) -> &Access {
        &self.features.access
    }

    /// Returns the key directory, if the owner is one.
    #[must_use]
    pub fn keys(&self) -> &KeyDirectory {
        &self.features.keys
    }

    /// Returns the time from which a node must renew a backup. 0 if it must erase the account.
    #[must_use]
    pub(crate) fn node_work_due(&self) -> Option<Timestamp> {
        let closure = self.features.standing.closure.filter(|closure| closure.is_final);
        let renewal = || self.keys().heads_to_renew().map(|head| head.renew_at).min();
        closure.map(|_| Timestamp(0)).or_else(renewal)
    }

    /// Returns the reports, if the owner is a mailbox of reports.
    #[must_use]
    pub fn reports(&self) -> &Reports {
        &self.features.reports
    }

    /// Returns the part of the account that the directory copies.
    #[must_use]
    pub(crate) fn account_summary(&self) -> AccountSummary {
        self.features.account_summary(self.erased)
    }

    /// Returns whether the owner learns of the activity of other users in a conversation.
    #[must_use]
    pub fn reads(&self, conv: &Conversation) -> bool {
        matches!(conv, Conversation::User(_)) || !self.features.is_writer()
    }

    /// Returns whether the owner's devices may receive a signal.
    pub(crate) fn admit_signal(&self, signal: &Signal) -> Result<(), Refusal> {
        if self.erased {
            return Err(Refusal::Gone);
        }
        if !self.reads(&signal.conv) {
            return Err(Refusal::OnlyWrites);
        }
        if self.blocks(&signal.from) { Err(Refusal::Blocked) } else { Ok(()) }
    }

    /// Revokes tokens of the owner, or locks the account.
    pub fn revoke(&mut self, revocation: Revocation, now: Now, effects: &mut Vec<Effect>) {
        let _never_refused = Access::apply(&mut self.features, revocation, now, effects);
    }

    /// Returns a mailbox as the rules of requests see it.
    pub(crate) fn view(mailbox: Option<&Self>, epoch: Epoch) -> View<'_> {
        View {
            features: mailbox.map(|mailbox| &mailbox.features),
            group: mailbox.and_then(Self::group),
            is_erased: mailbox.is_some_and(Self::is_erased),
            epoch,
        }
    }
}
