//! Node directory: `/chat/nodes.json`, by which a browser finds a node while the domain is silent.
//!
//! A browser that was last used before the cluster grew knows no other node. It stores the names that
//! `rookery setup --join` will give, and tries them. Somebody else may own such a name, so the list
//! is signed, with a key that the browser has got from the domain.

use std::sync::Arc;

use aws_lc_rs::hmac;
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
use axum::http::header::{ACCESS_CONTROL_ALLOW_ORIGIN, CACHE_CONTROL};
use axum::routing::get;
use axum::{Json, Router as Routes};
use data_encoding::BASE64;
use serde_json::{Value, json};

use super::status::View;
use crate::config::{self, Config, origin_of};

/// Returns the route of the directory.
pub(super) fn routes(config: &Config, own: &config::Node, view: &Arc<View>) -> Routes {
    let cookie = hmac::Key::new(hmac::HMAC_SHA256, config.cluster.cookie.reveal().as_bytes());
    let seed = hmac::sign(&cookie, b"rookery node directory 1");
    let key = Ed25519KeyPair::from_seed_unchecked(seed.as_ref()).expect("the seed has 32 bytes");
    let names = ["a", "b", "c"].into_iter().filter(|_| config.acme.is_some());
    let former = config.http.former_urls.iter().chain(&own.node_url);
    let fixed = json!({
        "url": own.url,
        "former": former.map(|url| origin_of(url).to_ascii_lowercase()).collect::<Vec<_>>(),
        "candidates": names.map(|name| own.url_of_subdomain(name)).collect::<Vec<_>>(),
        "key": BASE64.encode(key.public_key().as_ref()),
    });
    let (key, view) = (Arc::new(key), Arc::clone(view));
    let answer = move || {
        let (urls, mut directory): (_, Value) = (view.member_urls(), fixed.clone());
        let signature = key.sign(format!("rookery nodes 1\n{}", urls.join("\n")).as_bytes());
        directory["signature"] = BASE64.encode(signature.as_ref()).into();
        directory["urls"] = urls.into();
        let headers = [(ACCESS_CONTROL_ALLOW_ORIGIN, "*"), (CACHE_CONTROL, "no-store")];
        std::future::ready((headers, Json(directory)))
    };
    Routes::new().route("/chat/nodes.json", get(answer))
}
