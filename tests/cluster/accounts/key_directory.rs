//! Key directory: the directory of device chains and key packages for end-to-end encryption.

use std::collections::BTreeSet;

use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::HEXLOWER;
use futures_util::future::join_all;
use hyper::Method;
use serde_json::{Value, json};
use testkit::client::key_directory::{add, call, entry, publish};
use testkit::client::web::{self, Answer};
use testkit::cluster::{Cluster, User};

use crate::{ROOKERY, shared};

/// Returns the body of an answer without the cluster's time, which it must have.
fn without_time(Answer { mut body, .. }: Answer) -> Value {
    let time = body.as_object_mut().unwrap().remove("server_time_ms");
    assert!(time.and_then(|ms| ms.as_u64()).is_some_and(|ms| ms > 1_700_000_000_000), "{body}");
    body
}

#[tokio::test]
async fn a_device_chain_grows_in_one_order() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let url = cluster.url("a");
    let append = async |entry: &str| {
        let body = Some(json!({"entry": entry}));
        let answer = call(&url, Method::POST, "/v1/devices", &ann, body).await;
        (answer.status, answer.body["code"].as_str().unwrap_or_default().to_owned())
    };
    let path = format!("/v1/users/{}/devices", ann.name);
    let chain = async |node| call(&cluster.url(node), Method::GET, &path, &bob, None).await.body;
    assert_eq!(chain("b").await, json!({"entries": []}));

    let first = entry(&ann, 1, None, &add("phone"), &["phone"]);
    for _retry in 0..2 {
        assert_eq!(append(&first).await, (204, String::new()));
    }
    let rival = entry(&ann, 1, None, &add("tablet"), &["tablet"]);
    assert_eq!(append(&rival).await, (409, "conflict".to_owned()));
    let second = entry(&ann, 2, Some(&first), &add("laptop"), &["laptop", "phone"]);
    assert_eq!(append(&second).await.0, 204);
    assert_eq!(chain("c").await, json!({"entries": [first, second]}));
    assert_eq!(append(&entry(&bob, 3, Some(&second), "remove phone", &["phone"])).await.0, 400);
    assert_eq!(append("remove phone").await, (400, "bad_request".to_owned()));
}

#[tokio::test]
async fn an_entry_that_clients_would_refuse_is_not_stored() {
    let cluster = shared().await;
    let (ann, url) = (cluster.user("ann").await, cluster.url("a"));
    let append = async |entry: &str| {
        call(&url, Method::POST, "/v1/devices", &ann, Some(json!({"entry": entry}))).await
    };
    let first = entry(&ann, 1, None, &add("phone"), &["phone"]);
    assert_eq!(append(&first).await.status, 204);
    let next = |n: &str, change: &str, by: &[&str]| entry(&ann, n, Some(&first), change, by);
    let (tv, old_key) = (add("tv"), add("phone").replace("add phone", "add tv"));
    for bad in [
        next("2", &tv, &["tv"]),
        next("2", &tv, &["tv", "tv"]),
        next("2", &tv, &["phone", "tv"]),
        next("2", &tv, &["tv", "spy"]).replace("sign spy", "sign phone"),
        next("2", &tv, &["spy", "phone"]).replace("sign spy", "sign tv"),
        next("2", &tv, &["tv", "phone", "phone"]),
        next("2", &tv, &["tv", "phone"]) + "\n",
        next("02", &tv, &["tv", "phone"]),
        next("2", "add tv ed25519:AAAA", &["tv", "phone"]),
        next("2", &old_key, &["phone", "phone"]).replacen("sign phone", "sign tv", 1),
        next("2", &add("phone"), &["phone", "phone"]),
        next("2", "remove tv", &["phone"]),
        next("2", "remove phone", &["spy"]),
        next("1", "remove phone", &["phone"]),
        next("1", &tv, &["spy"]).replace("sign spy", "sign tv"),
    ] {
        let refused = append(&bad).await;
        assert_eq!((refused.status, &refused.body["field"]), (400, &json!("entry")), "{bad}");
    }
    assert_eq!(append(&next("1", &tv, &["tv"])).await.status, 204, "a new chain");
}

#[tokio::test]
async fn the_token_of_a_device_writes_only_its_own_packages() {
    let cluster = shared().await;
    let (ann, url) = (cluster.user("ann").await, cluster.url("a"));
    publish(&url, &ann, &["b25l"]).await;
    let login = json!({"user": ann.name, "password": web::PASSWORD, "device": "tv"});
    let login = web::call(Method::POST, &format!("{url}/v1/login"), None, Some(&login)).await;
    let token = login.unwrap().body["token"].as_str().unwrap().to_owned();
    let tv = User { name: ann.name.clone(), token };
    let (phone, keys) = ("/v1/devices/phone/keys", json!({"single": [], "last": "dHY="}));
    let refused = call(&url, Method::PUT, phone, &tv, Some(keys.clone())).await;
    assert_eq!((refused.status, &refused.body["code"]), (403, &json!("forbidden")));
    assert_eq!(call(&url, Method::GET, phone, &ann, None).await.body["single"], 1);
    assert_eq!(call(&url, Method::PUT, "/v1/devices/tv/keys", &tv, Some(keys)).await.status, 204);
}

#[tokio::test]
async fn key_packages_are_given_out_once_each() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let url = cluster.url("a");
    let keys = "/v1/devices/phone/keys";
    publish(&url, &ann, &["b25l", "dHdv"]).await;
    let supply = format!("{keys}?time=true");
    let left =
        async || without_time(call(&cluster.url("b"), Method::GET, &supply, &ann, None).await);
    assert_eq!(left().await, json!({"single": 2, "last": true, "long": false, "format": 1}));

    let path = format!("/v1/users/{}/keys", ann.name);
    let take = async || call(&cluster.url("c"), Method::POST, &path, &bob, None).await;
    for package in ["b25l", "dHdv", "TEFTVA==", "TEFTVA=="] {
        let expected = json!({"keys": [{"device": "phone", "package": package}]});
        assert_eq!(without_time(take().await), expected);
    }
    assert_eq!(left().await, json!({"single": 0, "last": true, "long": false, "format": 1}));

    let long = "A".repeat(8_000);
    for bad in [
        json!({"single": "b25l", "last": "TEFTVA=="}),
        json!({"single": ["no base64"], "last": "TEFTVA=="}),
        json!({"single": [long], "last": "TEFTVA=="}),
        json!({"single": vec!["b25l"; 33], "last": "TEFTVA=="}),
        json!({"single": []}),
        json!({"single": [], "last": "TEFTVA==", "long": "no base64"}),
    ] {
        let refused = call(&url, Method::PUT, keys, &ann, Some(bad)).await;
        assert_eq!((refused.status, &refused.body["code"]), (400, &json!("bad_request")));
    }
}

#[tokio::test]
async fn a_batch_has_only_the_chains_that_the_caller_lacks() {
    let cluster = shared().await;
    let (ann, bob) = tokio::join!(cluster.user("ann"), cluster.user("bob"));
    let url = cluster.url("a");
    tokio::join!(publish(&url, &ann, &[]), publish(&url, &bob, &[]));
    let [of_ann, of_bob] = [&ann, &bob].map(|it| entry(it, 1, None, &add("phone"), &["phone"]));
    let second = entry(&ann, 2, Some(&of_ann), &add("tv"), &["tv", "phone"]);
    call(&url, Method::POST, "/v1/devices", &ann, Some(json!({"entry": second}))).await;
    let known =
        [&of_ann, &of_bob].map(|it| HEXLOWER.encode(digest(&SHA256, it.as_bytes()).as_ref()));
    let batch = json!({"users": [ann.name, bob.name, "nobody-at-all"], "known": known});
    let mut answer = call(&url, Method::POST, "/v1/chains", &bob, Some(batch)).await.body;
    answer["chains"].as_array_mut().unwrap().sort_by_key(|chain| chain["user"].to_string());
    let chains = json!([
        {"user": ann.name, "entries": [of_ann, second]},
        {"user": "nobody-at-all", "entries": []},
    ]);
    assert_eq!(answer, json!({"chains": chains, "later": []}));
}

#[tokio::test]
async fn a_wrong_batch_is_refused_and_takes_no_package() {
    let cluster = shared().await;
    let (ann, url) = (cluster.user("ann").await, cluster.url("a"));
    publish(&url, &ann, &["b25l"]).await;
    let refusal = async |path: &str, body: Value| {
        let Answer { status, body, .. } = call(&url, Method::POST, path, &ann, Some(body)).await;
        (status, body["field"].clone())
    };
    let (name, many): (_, Vec<_>) = (&ann.name, (0..257).map(|n| format!("user-{n}")).collect());
    for users in
        [json!([]), json!(name), json!([name, name]), json!([name, "no name"]), json!(many)]
    {
        for path in ["/v1/chains", "/v1/keys"] {
            assert_eq!(refusal(path, json!({"users": users})).await, (400, json!("users")));
        }
    }
    for known in [json!("00"), json!(["00"]), json!(vec!["0".repeat(64); 257])] {
        let batch = json!({"users": [name], "known": known});
        assert_eq!(refusal("/v1/chains", batch).await, (400, json!("known")));
    }
    let supply = call(&url, Method::GET, "/v1/devices/phone/keys", &ann, None).await;
    assert_eq!(supply.body["single"], 1);
}

#[tokio::test]
async fn no_key_package_is_given_out_twice_after_a_crash() {
    const USERS: usize = 9;
    const PACKAGES: usize = 16;
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let bob = cluster.user("bob").await;
    let names: Vec<String> = (10..10 + PACKAGES).map(|n| format!("cGFja{n}A")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut users = Vec::new();
    for n in 0..USERS {
        let user = cluster.user(&format!("u{n}")).await;
        publish(&cluster.url("b"), &user, &names).await;
        users.push(user);
    }
    let survivors = [cluster.url("b"), cluster.url("c")];
    // The directories have leaders on all nodes, so the killed one leads about three of them.
    let take = async |user: &User| {
        let (mut given, path) = (Vec::new(), format!("/v1/users/{}/keys", user.name));
        for round in 0..PACKAGES {
            let url = &survivors[round % survivors.len()];
            let answer = call(url, Method::POST, &path, &bob, None).await;
            given.extend(answer.body["keys"][0]["package"].as_str().map(str::to_owned));
        }
        given
    };
    let kill = async {
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        cluster.kill9("a");
    };
    let (all, ()) = tokio::join!(join_all(users.iter().map(take)), kill);
    for given in all {
        let single: Vec<&String> = given.iter().filter(|package| *package != "TEFTVA==").collect();
        let different: BTreeSet<_> = single.iter().collect();
        assert_eq!(different.len(), single.len(), "{given:?}");
        assert!(single.len() > PACKAGES / 2, "{given:?}");
    }
}
