//! Tests of the issuer's users: each has a mailbox of their own, and keeps it.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Mutex;

use actors::ids::UserId;
use actors::message::Refusal;
use actors::message::people::{Call, Profile};
use actors::packet::{Answer, GetPassword, GetProfile, Question, SetProfile};
use jsonwebtoken::Algorithm;
use serde_json::{Value, json};

use super::{IssuerFixture, Signer, claims, jwks, with};
use crate::accounts::tests::{done, reply};
use crate::auth::{Mailboxes, TokenRefused, Tokens, is_mark};

/// A mailbox: password or mark, profile, and whether it was erased.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct StoredMailbox {
    password: Option<Box<str>>,
    profile: Profile,
    is_erased: bool,
}

/// Mailboxes that follow the rules of the shards.
#[derive(Default)]
struct Shards {
    users: Mutex<BTreeMap<String, StoredMailbox>>,
}

impl Shards {
    fn add(&self, user: &str, password: Option<&str>) {
        let stored =
            StoredMailbox { password: password.map(Into::into), ..StoredMailbox::default() };
        self.users.lock().unwrap().insert(user.to_owned(), stored);
    }

    fn get(&self, user: &str) -> Option<StoredMailbox> {
        self.users.lock().unwrap().get(user).cloned()
    }

    fn answer(&self, user: &UserId, question: Question) -> Result<Answer, Refusal> {
        let mut users = self.users.lock().unwrap();
        let stored = users.get_mut(user.as_str());
        let Some(stored) = stored else {
            let Question::Register(password) = question else { return Err(Refusal::NotFound) };
            let new = StoredMailbox { password: Some(password), ..StoredMailbox::default() };
            users.insert(user.to_string(), new);
            return done();
        };
        match question {
            Question::Credentials => return reply::<GetPassword>(stored.password.clone()),
            Question::Register(_) => return Err(Refusal::Taken),
            _ if stored.is_erased => return Err(Refusal::Gone),
            Question::Password { old, new, .. } => {
                let is_first = old.is_empty() && stored.password.is_none();
                if !is_first && stored.password.as_ref() != Some(&old) {
                    return Err(Refusal::Conflict);
                }
                stored.password = Some(new);
            }
            Question::Profile { .. } => {
                return reply::<GetProfile>(Box::new(stored.profile.clone()));
            }
            Question::People(Call::Describe(new)) => {
                stored.profile.update(new);
                return reply::<SetProfile>(Box::new(stored.profile.clone()));
            }
            question => panic!("{question:?}"),
        }
        done()
    }
}

impl Mailboxes for Shards {
    fn ask<'a>(
        &'a self,
        user: &'a UserId,
        question: Question,
    ) -> Pin<Box<dyn Future<Output = Result<Answer, Refusal>> + Send + 'a>> {
        Box::pin(async move { self.answer(user, question) })
    }
}

struct Cluster {
    office: IssuerFixture,
    signer: Signer,
    tokens: Tokens,
    shards: Shards,
}

impl Cluster {
    fn new() -> Self {
        let signer = Signer::new("k1", Algorithm::EdDSA);
        let office = IssuerFixture::new(&jwks(&[&signer]));
        let tokens = office.tokens("jwks").with_clock(|| super::NOW);
        Self { office, signer, tokens, shards: Shards::default() }
    }

    /// Returns the user of a token with these claims. Every second node has just started.
    async fn user(&self, claims: &Value) -> String {
        let token = self.signer.sign(claims);
        let started = self.office.tokens("jwks").with_clock(|| super::NOW);
        let first = started.admit(&token, &self.shards).await.unwrap().user;
        let again = self.tokens.admit(&token, &self.shards).await.unwrap().user;
        assert_eq!(first, again, "all nodes agree");
        assert_eq!(self.tokens.verify(&token).unwrap().user, again, "sockets have the same user");
        first.to_string()
    }
}

#[tokio::test]
async fn a_local_account_and_a_user_of_the_issuer_never_share_a_mailbox() {
    let cluster = Cluster::new();
    cluster.shards.add("alice", Some("$argon2id$…"));
    let alice = cluster.user(&claims()).await;
    assert!(alice.starts_with("alice-") && alice.len() == 22, "{alice}");
    // The name stays, also when the local account is erased.
    let erased = StoredMailbox { is_erased: true, ..StoredMailbox::default() };
    cluster.shards.users.lock().unwrap().insert("alice".to_owned(), erased);
    let started =
        Cluster { tokens: cluster.office.tokens("jwks").with_clock(|| super::NOW), ..cluster };
    assert_eq!(started.user(&claims()).await, alice);
    // Another provider's alice is another person.
    let other = started.user(&with("iss", json!("https://id.example.com"))).await;
    assert!(other.starts_with("alice-") && other != alice, "{other}");
    assert_eq!(started.user(&with("sub", json!("bob"))).await, "bob");
    let mark = started.shards.get("bob").unwrap().password.unwrap();
    assert!(is_mark(&mark), "{mark}");
    assert_ne!(started.user(&json!({"sub": "bob", "aud": "chat", "exp": super::END})).await, "bob");
}

#[test]
fn a_user_whose_mailbox_was_not_looked_up_is_refused() {
    let cluster = Cluster::new();
    let token = cluster.signer.sign(&claims());
    assert_eq!(cluster.tokens.verify(&token), Err(TokenRefused::NoMailbox));
}

#[tokio::test]
async fn users_who_came_before_keep_their_mailbox() {
    let cluster = Cluster::new();
    cluster.shards.add("alice", None);
    assert_eq!(cluster.user(&claims()).await, "alice");
    assert!(cluster.shards.get("alice").unwrap().password.is_some(), "the mailbox has the mark");
}

#[tokio::test]
async fn names_of_well_known_providers_are_accepted() {
    let cluster = Cluster::new();
    let subjects = [
        "auth0|5c6b7a89d0e1f2a3b4c5d6e7",
        "google-oauth2|103547991597142817347",
        "Xy7Kq2LmN0PqRsTuVwXyZ1234567",
        "AAAAAAAAAAAAAAAAAAAAAIkzqFVrSaSaFHy782bbtaQ",
        "user_2NNEqL2nrIRdJ194ndJqAHwEfxC",
        "f:0b1c2d3e:Ann Smith",
        "..",
    ];
    let mut names = std::collections::BTreeSet::new();
    for subject in subjects {
        let name = cluster.user(&with("sub", json!(subject))).await;
        assert!(UserId::parse(&name).is_ok() && names.insert(name.clone()), "{subject}: {name}");
    }
}

#[tokio::test]
async fn a_new_profile_has_the_name_and_the_picture_of_the_token() {
    let cluster = Cluster::new();
    let picture = "https://id.example.org/alice.png";
    let mut token = with("name", json!("Alice Liddell"));
    token["picture"] = json!(picture);
    cluster.user(&token).await;
    let profile = cluster.shards.get("alice").unwrap().profile;
    assert_eq!(
        (profile.name.as_deref(), profile.avatar.as_deref()),
        (Some("Alice Liddell"), Some(picture))
    );
    token["name"] = json!("Queen Alice");
    cluster.user(&token).await;
    assert_eq!(cluster.shards.get("alice").unwrap().profile, profile, "only a new profile");
    // Texts that no profile may have are left out.
    let mut odd = with("sub", json!("bob"));
    odd["name"] = json!("x".repeat(500));
    odd["picture"] = json!(7);
    cluster.user(&odd).await;
    assert_eq!(cluster.shards.get("bob").unwrap().profile, Profile::default());
}
