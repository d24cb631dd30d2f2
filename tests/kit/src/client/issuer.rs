//! Issuer: a user of an external issuer of tokens, whose mailbox must survive upgrades.

use std::fs;
use std::time::Duration;

use actors::clock;
use actors::level::NEWEST;
use hyper::Method;
use jsonwebtoken::Algorithm;
use serde_json::json;
use tempfile::TempDir;

use super::signer::{Signer, jwks};
use super::socket::Socket;
use super::web;
use crate::cluster::versions::rises;
use crate::cluster::{Cluster, Program};

/// External issuer of tokens, with the user carol.
pub struct Issuer {
    /// Section of the configuration.
    pub settings: String,
    carol: String,
    _dir: TempDir,
}

impl Issuer {
    pub fn new(program: Program) -> Self {
        let (signer, dir) = (Signer::new("k1", Algorithm::ES256), program.scratch());
        let file = dir.path().join("jwks.json");
        fs::write(&file, jwks(&[&signer])).unwrap();
        let settings = format!("[auth.issuer]\njwks = '{}'\naudience = 'chat'", file.display());
        let end = clock::wall().after(Duration::from_secs(600)).0 / 1_000;
        let carol = signer.sign(&json!({"sub": "carol", "aud": "chat", "exp": end}));
        Self { settings, carol, _dir: dir }
    }

    pub async fn write_note(&self, cluster: &Cluster) {
        let mut socket = Socket::login(&cluster.first_url(), &self.carol, "phone").await;
        socket.send("u:carol", "m1", "note").await;
    }

    /// Checks carol's mailbox before and after the level has risen.
    pub async fn assert_note_is_kept(&self, cluster: &Cluster) {
        let page = format!("{}/v1/conversations", cluster.first_url());
        for level in [None, Some(NEWEST)] {
            if let Some(level) = level {
                rises(cluster, level).await;
            }
            let list = web::call(Method::GET, &page, Some(&self.carol), None).await.unwrap();
            assert!(list.text.contains("note"), "at level {level:?}: {list:?}");
            let mut socket = Socket::connect(&cluster.first_url()).await;
            assert_eq!(socket.auth(&self.carol, "phone", None).await["user"], "carol");
        }
    }
}
