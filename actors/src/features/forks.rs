//! Forks: the earlier epochs of a user's log, and how far each shares its entries.
//!
//! A renewal or a restore begins a new epoch, but keeps the entries and their numbers. Devices record
//! gaps, deletions and the contents of backups by these numbers. With the forks, such a record stays
//! valid for the shared entries, even after the log has dropped them.

use std::convert::Infallible;

use serde::{Deserialize, Serialize};

use super::request::{reply, requests};
use super::{Applied, Events, Feature, Features, Now};
use crate::ids::{Epoch, Number};
use crate::lazy_box::Empty;

/// Maximum number of forks of a log. The oldest ones are forgotten.
const FORKS_MAX: usize = 16;

requests! {
    /// Lists the earlier epochs of a log, oldest first, each with its newest shared entry.
    ListForks {} -> Vec<(Epoch, Number)>, to User,
        |view| reply(view.account()?.forks.0.clone());
}

/// Earlier epochs, oldest first, each with the newest entry that the present log has taken over.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Forks(Vec<(Epoch, Number)>);

impl Forks {
    /// Records the end of an epoch.
    pub(crate) fn add(&mut self, epoch: Epoch, head: Number) {
        if self.0.len() == FORKS_MAX {
            self.0.remove(0);
        }
        self.0.push((epoch, head));
    }
}

impl Empty for Forks {
    const EMPTY: &'static Self = &Self(Vec::new());

    fn is_unused(&self) -> bool {
        self.0.is_empty()
    }
}

/// The queue applies the renewal, so the feature has no command.
impl Feature for Forks {
    type Call = Infallible;

    fn apply(_: &mut Features, call: Infallible, _: Now, _: &mut dyn Events) -> Applied {
        match call {}
    }

    fn weight(&self) -> usize {
        size_of::<Self>() + size_of_val(self.0.as_slice())
    }
}
