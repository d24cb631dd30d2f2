//! Session count: tells each session of a user whether the user has more than one.

use super::{Output, User};
use crate::packet::ShardEvent;

impl User {
    /// Tells sessions whether others exist, given that there were `before` of them: all sessions if
    /// that has changed, otherwise only one that has just attached.
    pub(super) fn tell_others(&self, before: usize, attaching: bool, out: &mut Vec<Output>) {
        let others = self.sessions.len() > 1;
        let notified = if others != (before > 1) {
            &self.sessions[..]
        } else if attaching && others {
            &self.sessions[self.sessions.len() - 1..]
        } else {
            &[]
        };
        let tell = |generation| ShardEvent::OtherSessions { generation, others };
        out.extend(notified.iter().map(|a| Output::Tell(a.session, tell(a.generation))));
    }
}
