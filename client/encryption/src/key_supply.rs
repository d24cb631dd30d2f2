//! Key supply: loads device chains, key packages and invitations that the rules need.

use std::time::Duration;

use futures_util::future::join_all;
use rookery_client_core::protocol::Fault;
use rookery_e2ee::{Keys, Need, Rules};

use super::batches::Chains;
use super::directory::AllChains;
use super::{EncryptionState, Notice};

/// Maximum size of an invitation in a file, in bytes. One for 2,048 devices has about 700 KB, and
/// 2.4 MB with the largest valid key packages.
const WELCOME_MAX: usize = 3 << 20;
/// Maximum number of profiles that are read at once. A large group can have hundreds of members without
/// a chain.
const PROFILES_MAX: usize = 16;

impl EncryptionState {
    /// Loads the data that the rules need. Tells the application about unexpected keys.
    pub(super) async fn supply(&self, needs: Vec<Need>) -> Result<(), Fault> {
        let (mut known, mut users, mut welcomes) = (Chains::new(), Vec::new(), Vec::new());
        for need in needs {
            match need {
                Need::Chain(user) => {
                    let entries = self.lock().rules().known_chain(&user).to_vec();
                    known.insert(user, entries);
                }
                Need::Packages(user) => users.push(user),
                Need::Welcome(file) => welcomes.push((self.welcome(&file).await, file)),
            }
        }
        let chains = self.directory.chains(known).await?;
        let profiles = self.profiles_without(&chains).await;
        let ended = self.ended_with_account(&chains).await;
        let packages = self.directory.packages_of_all(users).await?;
        let changed = self.change(|rules| {
            for (user, only_writes) in &profiles {
                rules.learn_profile(user, *only_writes);
            }
            for (user, packages) in &packages {
                rules.learn_packages(user, packages, self.now());
            }
            for (welcome, file) in welcomes {
                rules.learn_welcome(&file, welcome);
            }
            let changed = chains
                .into_iter()
                .filter(|(user, entries)| learn(rules, user, entries, self.now()));
            let changed: Vec<String> = changed.map(|(user, _)| user).collect();
            for (user, ended) in &ended {
                rules.learn_ended_chains(user, ended, self.now());
            }
            changed
        })?;
        changed.into_iter().for_each(|user| self.notify(Notice::NewKeys(user)));
        Ok(())
    }

    /// Loads a device chain.
    pub(super) async fn load_chain(&self, user: &str) -> Result<(), Fault> {
        self.supply(vec![Need::Chain(user.to_owned())]).await
    }

    /// Loads the ended chains of a user, together with the present one.
    pub(super) async fn load_ended_chains(&self, user: &str) -> Result<(), Fault> {
        let AllChains { entries, ended } = self.directory.all_chains(user).await?;
        let has_changed = self.change(|rules| {
            let has_changed = learn(rules, user, &entries, self.now());
            rules.learn_ended_chains(user, &ended, self.now());
            has_changed
        })?;
        if has_changed {
            self.notify(Notice::NewKeys(user.to_owned()));
        }
        Ok(())
    }

    /// Returns the ended chains of known users whose chain the nodes no longer serve. After a
    /// failure, the next load asks again.
    async fn ended_with_account(&self, chains: &Chains) -> Vec<(String, Vec<Vec<String>>)> {
        let keyless = chains.iter().filter(|(_, entries)| entries.is_empty()).map(|(user, _)| user);
        let known = keyless.filter(|user| self.lock().rules().can_end(user));
        let users: Vec<String> = known.take(PROFILES_MAX).cloned().collect();
        let reads = users.into_iter().map(|user| async move {
            let AllChains { entries, ended } = self.directory.all_chains(&user).await.ok()?;
            entries.is_empty().then_some((user, ended))
        });
        join_all(reads).await.into_iter().flatten().collect()
    }

    /// Returns users with an empty chain, and whether their profiles name bots that only write.
    async fn profiles_without(&self, chains: &Chains) -> Vec<(String, bool)> {
        let keyless = chains.iter().filter(|(_, entries)| entries.is_empty()).map(|(user, _)| user);
        let unknown = keyless.filter(|user| self.lock().rules().lacks_profile(user));
        let users: Vec<String> = unknown.take(PROFILES_MAX).cloned().collect();
        let reads = users.into_iter().map(|user| async move {
            self.directory.only_writes(&user).await.map(|only_writes| (user, only_writes))
        });
        join_all(reads).await.into_iter().flatten().collect()
    }

    async fn welcome(&self, file: &str) -> Option<Vec<u8>> {
        let welcome = self.client.media().load(file, WELCOME_MAX).await;
        if let Err(error) = &welcome {
            tracing::warn!(file, %error, "invitation to a group cannot be loaded");
        }
        welcome.ok().map(|bytes| bytes.to_vec())
    }
}

/// Passes a chain to the rules. Returns whether the user's keys have changed unexpectedly.
fn learn(rules: &mut Rules, user: &str, entries: &[String], now: Duration) -> bool {
    let contact = rules.contact(user).ok().flatten();
    let is_known = contact.is_some_and(|contact| contact.new_keys) || user == rules.user();
    let keys = rules.learn_chain(user, entries, now);
    if let Err(error) = &keys {
        // The rules encrypt nothing for this user.
        tracing::warn!(user, %error, "device chain refused");
    }
    keys == Ok(Keys::New) && !is_known
}
