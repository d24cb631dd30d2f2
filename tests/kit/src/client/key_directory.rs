//! Key directory: signed entries of device chains, and their publication.

use std::fmt::Display;

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::Method;
use serde_json::{Value, json};

use super::web::{self, Answer};
use crate::cluster::User;

/// Returns the keys of a device, which depend only on its name.
pub fn key_pair(device: &str) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(digest(&SHA256, device.as_bytes()).as_ref()).unwrap()
}

/// Returns the line that adds a device.
pub fn add(device: &str) -> String {
    format!("add {device} ed25519:{}", STANDARD.encode(key_pair(device).public_key()))
}

/// Returns an entry of a device chain, with the signatures of the devices in `by`.
pub fn entry(
    user: &User,
    n: impl Display,
    previous: Option<&str>,
    change: &str,
    by: &[&str],
) -> String {
    let before = previous.map_or_else(
        || "0".repeat(64),
        |previous| {
            let hash = digest(&SHA256, previous.as_bytes());
            hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
        },
    );
    let name = &user.name;
    let signed = format!("rookery device 1\nuser {name}\nn {n}\nbefore {before}\n{change}\n");
    by.iter().fold(signed.clone(), |text, device| {
        let signature = STANDARD.encode(key_pair(device).sign(signed.as_bytes()));
        format!("{text}sign {device} {signature}\n")
    })
}

pub async fn call(url: &str, method: Method, path: &str, by: &User, body: Option<Value>) -> Answer {
    let answer = web::call(method, &format!("{url}{path}"), Some(&by.token), body.as_ref()).await;
    answer.expect("an answer")
}

/// Adds the device `phone` and stores its packages.
pub async fn publish(url: &str, user: &User, single: &[&str]) {
    let first = entry(user, 1, None, &add("phone"), &["phone"]);
    let added = call(url, Method::POST, "/v1/devices", user, Some(json!({"entry": first}))).await;
    assert_eq!(added.status, 204, "{}", added.text);
    let keys = json!({"single": single, "last": "TEFTVA=="});
    let stored = call(url, Method::PUT, "/v1/devices/phone/keys", user, Some(keys)).await;
    assert_eq!(stored.status, 204, "{}", stored.text);
}
