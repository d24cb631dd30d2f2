//! Web Push: browsers without an open page get encrypted notifications through their push service.

use std::sync::{Arc, Mutex};

use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::agreement::{self, ECDH_P256, PrivateKey};
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use aws_lc_rs::signature::{self, ECDSA_P256_SHA256_FIXED};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::{Method, Request, Response};
use serde_json::{Value, json};
use testkit::client::mock_server;
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::{Cluster, User};
use testkit::deadline::{eventually, without_pause};

use crate::ROOKERY;

/// Request that the push service has received.
#[derive(Debug, Clone)]
struct Heard {
    path: String,
    authorization: String,
    urgency: String,
    body: Vec<u8>,
}

type Heards = Arc<Mutex<Vec<Heard>>>;

/// Push service of a browser, on a thread of its own. Answers 410 below `/gone/`, and 201 elsewhere.
#[derive(Clone)]
struct Service {
    address: String,
    heard: Heards,
}

impl Service {
    fn start() -> Self {
        let heard = Heards::default();
        let serving = Arc::clone(&heard);
        let address =
            mock_server::start(move |request| Self::answer(Arc::clone(&serving), request));
        Self { address: format!("http://{address}"), heard }
    }

    async fn answer(heard: Heards, request: Request<Incoming>) -> Response<Full<Bytes>> {
        let (parts, body) = request.into_parts();
        let header = |name: &str| parts.headers[name].to_str().unwrap().to_owned();
        assert_eq!(header("content-encoding"), "aes128gcm");
        let path = parts.uri.path().to_owned();
        let status = if path.starts_with("/gone/") { 410 } else { 201 };
        let (authorization, urgency) = (header("authorization"), header("urgency"));
        let body = body.collect().await.unwrap().to_bytes().to_vec();
        heard.lock().unwrap().push(Heard { path, authorization, urgency, body });
        Response::builder().status(status).body(Full::default()).unwrap()
    }

    /// Returns all requests to a path.
    fn at(&self, path: &str) -> Vec<Heard> {
        let heard = self.heard.lock().unwrap();
        heard.iter().filter(|heard| heard.path == path).cloned().collect()
    }

    /// Waits for the next request to a path, and returns it.
    async fn next(&self, path: &str, seen: usize) -> Heard {
        let next = || async { self.at(path).get(seen).cloned() };
        eventually(&format!("request {} to {path}", seen + 1), next).await
    }

    /// Checks that the owner of `key` has signed a request to this service (RFC 8292).
    fn check(&self, request: &Heard, key: &str) {
        let (token, public) =
            request.authorization.strip_prefix("vapid t=").unwrap().split_once(", k=").unwrap();
        assert_eq!(public, key);
        let (signed, tag) = token.rsplit_once('.').unwrap();
        let public = BASE64.decode(public).unwrap();
        let signer = signature::UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, public);
        signer.verify(signed.as_bytes(), &BASE64.decode(tag).unwrap()).expect("valid signature");
        let claims = BASE64.decode(signed.split_once('.').unwrap().1).unwrap();
        let claims: Value = serde_json::from_slice(&claims).unwrap();
        assert_eq!(claims["aud"], self.address);
    }
}

/// Keys of a browser.
struct Browser {
    private: PrivateKey,
    auth: [u8; 16],
}

/// HKDF-SHA256 with at most 32 bytes.
fn derive(salt: &[u8], secret: &[u8], info: &[&[u8]]) -> [u8; 32] {
    let mut bytes = [0; 32];
    let prk = Salt::new(HKDF_SHA256, salt).extract(secret);
    prk.expand(info, HKDF_SHA256).unwrap().fill(&mut bytes).unwrap();
    bytes
}

impl Browser {
    fn new() -> Self {
        Self { private: PrivateKey::generate(&ECDH_P256).unwrap(), auth: [5; 16] }
    }

    fn public(&self) -> Vec<u8> {
        self.private.compute_public_key().unwrap().as_ref().to_vec()
    }

    /// Returns the text of a subscription with this address.
    fn subscription(&self, endpoint: &str) -> String {
        let (public, auth) = (BASE64.encode(self.public()), BASE64.encode(self.auth));
        json!({"endpoint": endpoint, "keys": {"p256dh": public, "auth": auth}}).to_string()
    }

    /// Decrypts the body of a request (RFC 8188 and 8291).
    fn open(&self, body: &[u8]) -> Value {
        let (salt, rest) = body.split_at(16);
        let (sender, sealed) = rest[5..].split_at(usize::from(rest[4]));
        let peer = agreement::UnparsedPublicKey::new(&ECDH_P256, sender);
        let shared = agreement::agree(&self.private, peer, (), |secret| Ok(secret.to_vec()));
        let info = [b"WebPush: info\0", &self.public()[..], sender];
        let secret = derive(&self.auth, &shared.unwrap(), &info);
        let key = derive(salt, &secret, &[b"Content-Encoding: aes128gcm\0"]);
        let nonce = derive(salt, &secret, &[b"Content-Encoding: nonce\0"]);
        let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &key[..16]).unwrap());
        let nonce = Nonce::try_assume_unique_for_key(&nonce[..12]).unwrap();
        let mut sealed = sealed.to_vec();
        let text = key.open_in_place(nonce, Aad::empty(), &mut sealed).expect("for this browser");
        let end = text.iter().rposition(|byte| *byte != 0).unwrap();
        assert_eq!(text[end], 2, "the last record");
        serde_json::from_slice(&text[..end]).unwrap()
    }
}

/// Opens a page, reads all messages, optionally subscribes the browser, and closes the page. Returns
/// the key of the server.
async fn visit(url: &str, user: &User, subscription: Option<&str>) -> String {
    let mut page = Socket::login(url, &user.token, "web").await;
    if let Some(newest) = page.backlog().await.last() {
        page.ack(newest["n"].as_u64().unwrap()).await;
    }
    let reply = page.request("device.push", json!({"subscription": subscription})).await.unwrap();
    page.leave().await;
    reply["key"].as_str().unwrap().to_owned()
}

/// Sends a message that wakes sleeping devices at once.
async fn ring(from: &mut Socket, to: &User, cid: &str) {
    let d = json!({"to": to.conv(), "cid": cid, "kind": "text", "body": "secret", "urgent": true});
    from.request("send", d).await.unwrap();
}

#[tokio::test]
async fn a_browser_without_a_page_gets_encrypted_notifications() {
    let (service, browser) = (Service::start(), Browser::new());
    let hosts = format!("web_hosts = [\"{}\"]", service.address);
    let settings = format!("[push]\nweb = true\npush_after = \"2s\"\n{hosts}");
    let cluster = Cluster::with(ROOKERY.with_product_timers(), 3, &settings).await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut keys = Vec::new();
    for node in ["a", "b", "c"] {
        let mut page = Socket::login(&cluster.url(node), &bob.token, "web").await;
        keys.push(page.request("device.push", json!({})).await.unwrap()["key"].clone());
        let elsewhere = browser.subscription("https://push.example.org/bob");
        let d = json!({"subscription": elsewhere});
        assert_eq!(page.refused("device.push", d).await, "bad_request");
        page.leave().await;
    }
    let subscription = browser.subscription(&format!("{}/bob", service.address));
    let key = visit(&cluster.url("b"), &bob, Some(&subscription)).await;
    assert_eq!(keys, [&*key; 3], "all nodes have the same key");

    a.send(&bob.conv(), "m1", "secret").await;
    let first = service.next("/bob", 0).await;
    service.check(&first, &key);
    let text = browser.open(&first.body);
    let fields = (&text["conv"], &text["user"], &text["message_kind"], &text["unread"]);
    assert_eq!(fields, (&json!(ann.conv()), &json!(bob.name), &json!("text"), &json!(1)));
    assert!(!text.to_string().contains("secret"), "{text}");
    assert_eq!(first.urgency, "high");

    // The subscription and the key survive a crash of all nodes.
    drop(a);
    cluster.kill9_all();
    cluster.start_all();
    // Each further leader would repeat a notification.
    cluster.settled().await;
    let leader = cluster.leader_of(&bob.name, "a").await;
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let seen = service.at("/bob").len();
    ring(&mut a, &bob, "m2").await;
    let mut after = service.next("/bob", seen).await;
    if browser.open(&after.body)["urgent"] != true {
        // The new leader repeats the recent notification.
        after = service.next("/bob", seen + 1).await;
    }
    service.check(&after, &key);
    assert_eq!((&*after.urgency, &browser.open(&after.body)["urgent"]), ("high", &json!(true)));

    // The push service does not know the next subscription, so the cluster forgets it.
    let gone = browser.subscription(&format!("{}/gone/bob", service.address));
    visit(&cluster.url("c"), &bob, Some(&gone)).await;
    ring(&mut a, &bob, "m3").await;
    service.next("/gone/bob", 0).await;
    let metrics = format!("{}/metrics", cluster.admin_url(&leader));
    eventually("the subscription should be removed", || async {
        let page = web::get(&metrics).await.ok()?.text;
        page.contains("rookery_web_push_total{result=\"gone\"} 1").then_some(())
    })
    .await;
    let seen = service.at("/bob").len();
    visit(&cluster.url("a"), &bob, None).await;
    ring(&mut a, &bob, "m4").await;
    visit(&cluster.url("a"), &bob, Some(&subscription)).await;
    ring(&mut a, &bob, "m5").await;
    let last = service.next("/bob", seen).await;
    assert_eq!(browser.open(&last.body)["n"], 5);
    assert_eq!(service.at("/gone/bob").len(), 1);
}

#[tokio::test]
async fn mentions_and_replies_pass_a_mute_that_excepts_them() {
    let (service, browser) = (Service::start(), Browser::new());
    let hosts = format!("web_hosts = [\"{}\"]", service.address);
    let cluster = Cluster::with(ROOKERY, 1, &format!("[push]\nweb = true\n{hosts}")).await;
    let (ann, bob, url) = (cluster.user("ann").await, cluster.user("bob").await, cluster.url("a"));
    let mut b = Socket::login(&url, &bob.token, "desktop").await;
    let made = json!({"title": "Club", "members": [ann.name], "cid": "club"});
    let group = b.request("group.create", made).await.unwrap()["group"].clone();
    let conv = format!("g:{}", group.as_str().unwrap());
    let question = b.send(&conv, "question", "Who has the key?").await["mid"].clone();
    b.leave().await;
    visit(&url, &bob, Some(&browser.subscription(&format!("{}/bob", service.address)))).await;
    let mutes = format!("{url}/v1/push/mutes");
    let until = json!({&conv: 1_u64 << 52});
    // The second request is that of a released tab.
    for body in [json!({"until": until, "except_mentions": [conv]}), json!({"until": until})] {
        let reply = web::call(Method::PATCH, &mutes, Some(&bob.token), Some(&body)).await;
        assert_eq!(reply.unwrap().status, 204);
    }
    let listed = web::call(Method::GET, &mutes, Some(&bob.token), None).await.unwrap().body;
    assert_eq!(listed, json!({"until": until, "except_mentions": [conv]}));

    let mut a = Socket::login(&url, &ann.token, "phone").await;
    let mut write = async |cid: &str, field: &str, value: Value| {
        let d = json!({"to": conv, "cid": cid, "kind": "text", "body": "Hi", field: value});
        a.request("send", d).await.unwrap();
    };
    let unread =
        async |seen| browser.open(&service.next("/bob", seen).await.body)["unread"].clone();
    write("m1", "client", json!({"mentions": ["a", "b", "c", "d", "e", bob.name]})).await;
    write("m2", "client", json!({"mentions": [bob.name]})).await;
    assert_eq!(unread(0).await, 2);
    write("m3", "client", json!({})).await;
    write("m4", "reply_to", question).await;
    assert_eq!(unread(1).await, 4);
}

#[tokio::test]
async fn a_muted_conversation_causes_no_push_and_a_test_causes_one() {
    let (service, browser) = (Service::start(), Browser::new());
    let hosts = format!("web_hosts = [\"{}\"]", service.address);
    let cluster = Cluster::with(ROOKERY, 1, &format!("[push]\nweb = true\n{hosts}")).await;
    let (ann, bob, url) = (cluster.user("ann").await, cluster.user("bob").await, cluster.url("a"));
    let call = async |method, path: &str, body: Value| {
        let url = format!("{url}/v1/push/{path}");
        web::call(method, &url, Some(&bob.token), Some(&body)).await.unwrap()
    };
    let mute = async |ms: i64| {
        call(Method::PATCH, "mutes", json!({"until": {ann.conv(): ms}})).await.status
    };
    let subscription = |path: &str| browser.subscription(&format!("{}{path}", service.address));
    visit(&url, &bob, Some(&subscription("/bob"))).await;
    assert_eq!((mute(-1).await, mute(1 << 52).await), (400, 204));
    let mut a = Socket::login(&url, &ann.token, "phone").await;
    ring(&mut a, &bob, "m1").await;
    assert_eq!(mute(0).await, 204);
    ring(&mut a, &bob, "m2").await;
    assert_eq!(browser.open(&service.next("/bob", 0).await.body)["unread"], 2);

    let test =
        async |text: String| call(Method::POST, "test", json!({"subscription": text})).await.body;
    assert_eq!(test(subscription("/test")).await["result"], "accepted");
    assert_eq!(
        browser.open(&service.at("/test")[0].body),
        json!({"user": bob.name, "kind": "test"})
    );
    assert_eq!(test(subscription("/gone/bob")).await["result"], "ended");
    assert_eq!(test("{}".to_owned()).await["field"], "subscription");
    let limited = || async { (test(String::new()).await["limit"] == "push_tests").then_some(()) };
    without_pause("tests should reach their limit", limited).await;
}

#[tokio::test]
async fn a_look_spares_the_pushes_that_it_covers_and_is_neither_receipt_nor_presence() {
    let (service, browser) = (Service::start(), Browser::new());
    let hosts = format!("web_hosts = [\"{}\"]", service.address);
    let settings = format!("[push]\nweb = true\npush_after = \"3s\"\n{hosts}");
    let cluster = Cluster::with(ROOKERY, 1, &settings).await;
    let (ann, bob, url) = (cluster.user("ann").await, cluster.user("bob").await, cluster.url("a"));
    let cem = cluster.user("cem").await;
    visit(&url, &bob, Some(&browser.subscription(&format!("{}/bob", service.address)))).await;
    let call = async |user: &User, method, path: &str, body: Option<Value>| {
        let url = format!("{url}/v1/{path}");
        web::call(method, &url, Some(&user.token), body.as_ref()).await.unwrap()
    };
    let is_online = async || {
        let mut socket = Socket::login(&url, &ann.token, "laptop").await;
        let watched = socket.request("watch", json!({"users": [bob.name]})).await.unwrap();
        socket.leave().await;
        watched["presence"][0]["online"] != false
    };
    // A new leader gives recent visitors time to connect again.
    eventually("bob should be offline", || async { (!is_online().await).then_some(()) }).await;
    let look = async |body| call(&bob, Method::POST, "push/looks", Some(body)).await;
    assert_eq!(look(json!({"device": "web", "n": 1})).await.body["field"], "epoch");
    assert_eq!(look(json!({"device": "web"})).await.status, 204);
    let list = call(&bob, Method::GET, "conversations", None).await.body;

    let mut a = Socket::login(&url, &ann.token, "phone").await;
    a.send(&bob.conv(), "m1", "hello").await;
    let n = list["n"].as_u64().unwrap() + 1;
    assert_eq!(look(json!({"device": "web", "n": n, "epoch": list["epoch"]})).await.status, 204);
    Socket::login(&url, &cem.token, "phone").await.send(&bob.conv(), "m2", "hello").await;
    assert_eq!(browser.open(&service.next("/bob", 0).await.body)["conv"], cem.conv());

    let chat = &call(&ann, Method::GET, "conversations", None).await.body["conversations"][0];
    assert_eq!((&chat["delivered"], &chat["read"]), (&json!(0), &json!(0)));
    assert!(!is_online().await);
}

/// Opens a socket whose client reports its attention.
async fn page(url: &str, user: &User, device: &str, attended: bool) -> Socket {
    let mut page = Socket::connect(url).await;
    let d = json!({"token": user.token, "device": device, "attended": attended});
    assert_eq!(page.request("auth", d).await.unwrap()["attention_ms"], 45_000);
    page
}

#[tokio::test]
async fn an_open_socket_is_no_present_person() {
    let (service, browser) = (Service::start(), Browser::new());
    let settings = format!("[push]\nweb = true\nweb_hosts = [\"{}\"]", service.address);
    let cluster = Cluster::with(ROOKERY.with_product_timers(), 3, &settings).await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut phone = page(&cluster.url("b"), &bob, "phone", true).await;
    let subscription = browser.subscription(&format!("{}/bob", service.address));
    phone.request("device.push", json!({"subscription": subscription})).await.unwrap();
    let watched = a.request("watch", json!({"users": [bob.name], "profiles": true})).await.unwrap();
    assert_eq!(watched["presence"][0]["online"], true);

    let first = a.event("profile").await;
    phone.request("profile", json!({"name": "Robert"})).await.unwrap();
    assert_ne!(a.event("profile").await["d"]["tag"], first["d"]["tag"]);

    phone.request("attention", json!({"attended": false})).await.unwrap();
    assert_eq!(a.event("presence").await["d"]["online"], false);

    // The phone neither confirms the ring nor acknowledges the message, like a frozen page.
    let call = json!({"to": bob.conv(), "body": "ring", "urgent": true});
    assert_eq!(a.request("signal", call).await.unwrap()["told"], 1);
    assert!(phone.event("signal").await["d"]["ring"].is_string());
    assert_eq!(browser.open(&service.next("/bob", 0).await.body)["kind"], "signal");
    a.send(&bob.conv(), "m1", "hello").await;
    assert_eq!(browser.open(&service.next("/bob", 1).await.body)["kind"], "message");
}
