//! Owner: an account with a phone and a spare key, which writes its texts without a client library.

use actors::message::keys::hash;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::client::files::{File, upload};
use crate::client::key_directory::{add, call, entry, key_pair, publish};
use crate::client::web::{self, Answer, ok, text};
use crate::cluster::User;

pub const SPARE: &str = ".spare-card";

pub struct Owner {
    pub url: String,
    pub user: User,
}

impl Owner {
    pub async fn new(url: String, user: User) -> Self {
        publish(&url, &user, &[]).await;
        let owner = Self { url, user };
        let entry = owner.next_entry(&add(SPARE), &[SPARE, "phone"]).await;
        ok(owner
            .send("POST /v1/devices", json!({"entry": entry, "spare": owner.record(SPARE)}))
            .await);
        owner
    }

    /// Sends a request such as `PUT /v1/backup`. `null` stands for no body.
    pub async fn send(&self, request: &str, body: Value) -> Answer {
        let (method, path) = request.split_once(' ').unwrap();
        let body = Some(body).filter(|body| !body.is_null());
        call(&self.url, method.parse().unwrap(), path, &self.user, body).await
    }

    pub async fn get(&self, path: &str) -> Value {
        ok(self.send(&format!("GET {path}"), Value::Null).await)
    }

    pub async fn chain(&self) -> Vec<String> {
        let chain = self.get(&format!("/v1/users/{}/devices", self.user.name)).await;
        chain["entries"].as_array().unwrap().iter().map(text).collect()
    }

    pub async fn next_entry(&self, change: &str, by: &[&str]) -> String {
        let chain = self.chain().await;
        entry(&self.user, chain.len() + 1, chain.last().map(String::as_str), change, by)
    }

    pub async fn first_entry(&self, device: &str) -> String {
        entry(&self.user, 1, self.chain().await.pop().as_deref(), &add(device), &[device])
    }

    pub fn record(&self, by: &str) -> String {
        let user = &self.user.name;
        signed(
            &format!("rookery spare 1\nuser {user}\nname {SPARE}\nkind code\nopen x25519:AA\n"),
            by,
        )
    }

    /// Uploads a list, and returns its id.
    pub async fn list(&self, lines: &str) -> String {
        upload(&self.url, &self.user, &File::of(lines.to_owned().into())).await
    }

    /// Uploads a list, and returns a head with it.
    pub async fn head(&self, n: u64, lines: &str, by: &str) -> String {
        let (list, chain) = (self.list(lines).await, hash(self.chain().await.last().unwrap()));
        let start = format!("rookery backup 1\nuser {}\nn {n}\n", self.user.name);
        signed(&format!("{start}chain {chain}\nfor {SPARE} AA\nlist {list}\n"), by)
    }

    pub async fn put(&self, head: &str) -> Answer {
        self.send("PUT /v1/backup", json!({"head": head})).await
    }

    pub async fn write(&self, n: u64, lines: &str) -> Answer {
        self.put(&self.head(n, lines, "phone").await).await
    }

    /// Logs in with the spare key, and keeps a new token.
    pub async fn recover(&mut self) -> Answer {
        let answer = recover(&self.url, &proof(&self.url, &self.user.name, SPARE).await).await;
        if answer.status == 200 {
            self.user.token = text(&answer.body["token"]);
        }
        answer
    }
}

/// Returns the body of a login of the device `new` with a key.
pub async fn proof(url: &str, user: &str, key: &str) -> Value {
    let answer = web::post(&format!("{url}/v1/recover/challenge"), &json!({})).await.unwrap();
    let challenge = text(&ok(answer)["challenge"]);
    let lines = format!("rookery recover 1\nuser {user}\ndevice new\nchallenge {challenge}\n");
    json!({"user": user, "device": "new", "challenge": challenge, "signature": sign(&lines, key)})
}

pub async fn recover(url: &str, proof: &Value) -> Answer {
    web::post(&format!("{url}/v1/recover"), proof).await.unwrap()
}

fn sign(lines: &str, key: &str) -> String {
    STANDARD.encode(key_pair(key).sign(lines.as_bytes()))
}

pub fn signed(lines: &str, key: &str) -> String {
    format!("{lines}sign {key} {}\n", sign(lines, key))
}
