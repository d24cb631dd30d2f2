//! Writers: bots that send to groups, and get no keys of the other members.
//!
//! The first entry of its chain makes a user a writer. A writer has a stream of its own, because
//! members would reuse its keys in the common one.

use super::{Incoming, LoadedChain, Rules};
use crate::chain::is_writer;
use crate::streams::{stream, writer_stream};

impl Rules {
    /// Returns whether [`Rules::learn_profile`] is due for a user without a device chain.
    #[must_use]
    pub fn lacks_profile(&self, user: &str) -> bool {
        user != self.user && !self.profiles.contains_key(user)
    }

    /// Records whether the profile of a user names a bot that only writes. A bot is a member before it
    /// has a chain, and must cause no clear text meanwhile. A profile gives nobody a key.
    pub fn learn_profile(&mut self, user: &str, only_writes: bool) {
        self.profiles.insert(user.to_owned(), only_writes);
    }

    /// Returns whether a user only writes in groups: by the loaded chain, or else by the expected one
    /// or the profile.
    pub(super) fn is_writer(&self, user: &str) -> bool {
        match self.chain(user) {
            Some(LoadedChain { chain: Ok(chain), .. }) if chain.first().is_some() => {
                is_writer(chain.entries())
            }
            _ => is_writer(self.known_chain(user)) || self.profiles.get(user) == Some(&true),
        }
    }

    /// Ends the right of a writer to earlier messages of groups, whatever its later chains say.
    pub(super) fn exclude_if_writer(&mut self, user: &str) {
        if user != self.user && self.is_writer(user) {
            self.members.values_mut().for_each(|members| members.retain(|it| it != user));
            self.exclude_from_audiences(user);
        }
    }

    /// Returns the stream in which a user sends to a conversation.
    pub(super) fn stream_of(&self, conv: &str, from: &str) -> String {
        self.stream_as(conv, from, self.is_writer(from))
    }

    /// The same for a user whose role is known.
    pub(super) fn stream_as(&self, conv: &str, from: &str, is_writer: bool) -> String {
        match conv.starts_with("g:") && is_writer {
            true => writer_stream(conv, from),
            false => stream(conv, from, &self.user),
        }
    }

    /// Returns the stream in which this user sends to a conversation.
    pub(super) fn own_stream(&self, conv: &str) -> String {
        self.stream_of(conv, &self.user)
    }

    /// Returns whether a message can belong to a stream, whatever the chain of its sender says.
    pub(super) fn can_be_in(&self, Incoming { conv, from, .. }: &Incoming<'_>, name: &str) -> bool {
        name == stream(conv, from, &self.user)
            || (conv.starts_with("g:") && name == writer_stream(conv, from))
    }

    /// Returns the members of a group that get the keys of this user's messages.
    pub(super) fn without_writers(&self, members: &[String]) -> Vec<String> {
        let reads = |user: &&String| **user == self.user || !self.is_writer(user);
        members.iter().filter(reads).cloned().collect()
    }
}
