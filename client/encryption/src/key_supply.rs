//! Key supply: loads device chains, key packages and invitations that the rules need.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use rookery_client_core::protocol::Fault;
use rookery_e2ee::{Keys, Need, Rules};

use super::{EncryptionState, Notice};

/// Number of requests at the same time.
const AT_ONCE: usize = 16;
/// Maximum size of an invitation in a file, in bytes. One for 500 devices has about 200 KB.
const WELCOME_MAX: usize = 1024 * 1024;

/// Loaded data.
enum SupplyItem {
    Chain(String, Vec<String>),
    Packages(String, Vec<(String, String)>),
    Welcome(String, Option<Bytes>),
}

impl EncryptionState {
    /// Loads the data that the rules need. Tells the application about unexpected keys.
    pub(super) async fn supply(&self, needs: Vec<Need>) -> Result<(), Fault> {
        let loaded = stream::iter(needs).map(|need| self.load(need)).buffer_unordered(AT_ONCE);
        let loaded: Vec<SupplyItem> = loaded.try_collect().await?;
        let changed = self.change(|rules| {
            let changed = loaded.into_iter().filter_map(|one| learn(rules, one, self.now()));
            changed.collect::<Vec<String>>()
        })?;
        changed.into_iter().for_each(|user| self.notify(Notice::NewKeys(user)));
        Ok(())
    }

    /// Loads a device chain.
    pub(super) async fn load_chain(&self, user: &str) -> Result<(), Fault> {
        self.supply(vec![Need::Chain(user.to_owned())]).await
    }

    async fn load(&self, need: Need) -> Result<SupplyItem, Fault> {
        Ok(match need {
            Need::Chain(user) => {
                let entries = self.directory.chain(&user).await?;
                SupplyItem::Chain(user, entries)
            }
            Need::Packages(user) => {
                let packages = self.directory.packages(&user).await?;
                SupplyItem::Packages(user, packages)
            }
            Need::Welcome(file) => {
                let welcome = self.client.media().load(&file, WELCOME_MAX).await;
                if let Err(error) = &welcome {
                    tracing::warn!(file, %error, "invitation to a group cannot be loaded");
                }
                SupplyItem::Welcome(file, welcome.ok())
            }
        })
    }
}

/// Passes loaded data to the rules. Returns a user whose keys have changed unexpectedly.
fn learn(rules: &mut Rules, loaded: SupplyItem, now: Duration) -> Option<String> {
    match loaded {
        SupplyItem::Chain(user, entries) => {
            let contact = rules.contact(&user).ok().flatten();
            let is_known = contact.is_some_and(|contact| contact.new_keys) || user == rules.user();
            match rules.learn_chain(&user, &entries, now) {
                Ok(Keys::New) if !is_known => return Some(user),
                Ok(_) => {}
                // The rules encrypt nothing for this user.
                Err(error) => tracing::warn!(user, %error, "device chain refused"),
            }
        }
        SupplyItem::Packages(user, packages) => rules.learn_packages(&user, &packages, now),
        SupplyItem::Welcome(file, welcome) => {
            rules.learn_welcome(&file, welcome.map(|bytes| bytes.to_vec()));
        }
    }
    None
}
