//! Attachments: proposes the commands for last-seen times (see `features::devices::last_seen`).

use crate::ids::{SessionId, ShardId, Timestamp, UserId, millis};
use crate::mailbox::change::Change;
use crate::shard::replica::Origin;
use crate::shard::state::Command;
use crate::shard::worker::WorkerCore;
use crate::shard::worker::connected_users::Departure;
use crate::user::rules as user;

impl WorkerCore {
    /// Handles a sign of life of a session. Only the first one causes a command.
    pub(in crate::shard::worker) fn alive(
        &mut self,
        shard: ShardId,
        user: UserId,
        session: SessionId,
    ) {
        self.users.mark_alive(&user, session, self.now());
        let Some(device) = self.users.device_of(&user, session) else { return };
        let until = self.now() + super::SILENT;
        if let Some(hosted) = self.shards.get_mut(&shard) {
            hosted.leader.keep_time_until(until);
        }
        if self.users.mark_stored(&user, session) {
            self.propose_attachment(shard, user, Change::Attach(device));
        }
    }

    /// Sends an input to a user's actor, if the user is connected. `Detach` is a sign of life.
    pub(in crate::shard::worker) fn send_to_connected(
        &mut self,
        shard: ShardId,
        term: u64,
        user: &UserId,
        input: user::Input,
    ) {
        if let user::Input::Detach { session, .. } = input {
            self.users.mark_alive(user, session, self.now());
        }
        self.users.send_if_connected(shard, term, user, input);
        self.store_departures();
    }

    /// Proposes the ends of the attachments whose sessions are gone.
    pub(super) fn store_departures(&mut self) {
        for Departure { user, device, heard } in self.users.take_departures() {
            let shard = self.router.shard_of(&user);
            let silence = millis(self.now().saturating_sub(heard));
            let seen = Timestamp(self.wall().0.saturating_sub(silence));
            let stays = self.users.sessions_of(&user).iter().any(|(_, other)| *other == device);
            let change =
                if stays { Change::Attach(device) } else { Change::Detach { device, seen } };
            self.propose_attachment(shard, user, change);
        }
    }

    fn propose_attachment(&mut self, shard: ShardId, user: UserId, change: Change) {
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        // A proposal is lost only with the leadership, which ends all attachments of its term.
        if hosted.replica.propose(Command::Mailbox(user, change), Origin::Shard).is_ok() {
            self.touch(shard);
        }
    }
}
