//! Large groups: the size of a group, and an admin's choice to encrypt it.

use rookery_client_core::protocol::{Fault, conversation_id};
use rookery_e2ee::{GroupSize, Refusal, Rules, Unencrypted};

use super::{Encryption, refused};

impl Encryption {
    /// Returns the size of a group of the user and these members. Warn the user before an addition
    /// that changes the size of an encrypted group.
    ///
    /// # Errors
    /// The client has stopped, or a node has refused a request.
    pub async fn group_size(&self, members: &[String]) -> Result<GroupSize, Fault> {
        loop {
            let size = self.0.lock().rules().group_size(members, self.0.now());
            match size {
                Ok(size) => return Ok(size),
                Err(needs) => self.0.supply(needs).await?,
            }
        }
    }

    /// Encrypts a group for good, also a [`GroupSize::Large`] one. Warn the user first: older
    /// clients cannot write in a large encrypted group.
    ///
    /// # Errors
    /// `forbidden` unless the user is an admin. Otherwise as for [`Encryption::send`]. A failure
    /// before the invitation of the members leaves the group as it was.
    pub async fn encrypt_group(&self, conv: &str) -> Result<(), Fault> {
        let conv = conversation_id(conv);
        let group = self.0.directory.group(conv.strip_prefix("g:").unwrap_or(&conv)).await?;
        if !group.has_admin(&self.0.user()) {
            return Err(Fault::here("forbidden", "only an admin can encrypt this group", false));
        }
        if self.group_size(&group.users()).await? == GroupSize::TooLarge {
            return Err(refused(&Unencrypted::TooManyDevices));
        }
        let next_step = |rules: &mut Rules, members: &[String], now| {
            rules.begin_encryption(&conv, members, now).map_err(|refusal| match refusal {
                // The text of this refusal is about earlier messages, and the group may have none.
                Refusal::Downgrade(reason) => refused(&reason),
                other => refused(&other),
            })
        };
        self.0.prepare(&conv, next_step).await
    }
}
