//! Writers: bots that send to groups, and get no keys of the other members.
//!
//! The first entry of its chain makes a user a writer. A writer has a stream of its own, because
//! members would reuse its keys in the common one.

use super::{Incoming, LoadedChain, Rules};
use crate::chain::is_writer;
use crate::streams::{stream, writer_stream};

impl Rules {
    /// Returns whether a user only writes in groups: by the loaded chain, or else by the expected one.
    pub(super) fn is_writer(&self, user: &str) -> bool {
        match self.chain(user) {
            Some(LoadedChain { chain: Ok(chain), .. }) if chain.first().is_some() => {
                is_writer(chain.entries())
            }
            _ => is_writer(self.known_chain(user)),
        }
    }

    /// Returns the stream in which a user sends to a conversation.
    pub(super) fn stream_of(&self, conv: &str, from: &str) -> String {
        match conv.starts_with("g:") && self.is_writer(from) {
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
