//! Tests of Web Push: keys, subscriptions, and requests to the push services of browsers.

use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use actors::ids::{Conversation, GroupId, Timestamp};
use actors::shard::leader::{Notice, Services};
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use web_push_native::p256::SecretKey;
use web_push_native::p256::elliptic_curve::sec1::ToEncodedPoint;

use super::{Push, RING_LIFE};
use crate::push::rules::Reply;
use crate::push::tests::notice;
use crate::push::vapid::VapidKey;
use crate::push::{BadSubscription, WebPush, WebSettings};

const SECRET: &str = "0123456789abcdef0123456789abcdef";
/// Key pair of a browser.
const BROWSER: [u8; 32] = [7; 32];
const AUTH: [u8; 16] = [9; 16];

fn subscription(endpoint: &str) -> String {
    let browser = SecretKey::from_slice(&BROWSER).unwrap().public_key().to_encoded_point(false);
    let keys = json!({"p256dh": BASE64.encode(browser), "auth": BASE64.encode(AUTH)});
    json!({"endpoint": endpoint, "expirationTime": null, "keys": keys}).to_string()
}

fn settings(hosts: &[&str]) -> WebSettings {
    WebSettings {
        secrets: vec![SECRET.to_owned()],
        hosts: hosts.iter().map(|host| (*host).to_owned()).collect(),
        contact: Some("mailto:admin@example.org".to_owned()),
        timeout: Duration::from_secs(10),
    }
}

#[test]
fn the_key_depends_only_on_the_secret() {
    let key = |secret| VapidKey::derive(secret).unwrap().public;
    // openssl kdf -keylen 32 -kdfopt digest:SHA256 -kdfopt key:$SECRET \
    //     -kdfopt salt:"rookery vapid" -kdfopt hexinfo:00 HKDF
    // gives the private key.
    let public =
        "BANgGF4N-QFIloF8HuUk4rGwGcQE61idPD1DC6iEtZYunUwsw9H6cqrTXLgTrFflMtq4BJA7Ce05z21AfPU_U2Y";
    assert_eq!(key(SECRET), public, "another key would end the subscriptions of all browsers");
    assert_ne!(key(&SECRET.replace('f', "e")), public);
}

#[tokio::test]
async fn subscriptions_are_at_permitted_push_services() {
    let hosts = ["push.example.org", "*.example.net", "http://127.0.0.1:9"];
    let (web, _ended) = WebPush::new(settings(&hosts)).unwrap();
    for endpoint in [
        "https://push.example.org/a?b",
        "https://PUSH.example.org/",
        "https://a.b.example.net/1",
        "http://127.0.0.1:9/x",
    ] {
        assert_eq!(web.check(&subscription(endpoint)), Ok(()), "{endpoint}");
    }
    for endpoint in [
        "http://push.example.org/",
        "https://push.example.org:8443/",
        "https://push.example.org@example.com/",
        "https://me@push.example.org/",
        "https://example.com/?push.example.org",
        "https://example.net/",
        "https://badexample.net/",
        "https://127.0.0.1:9/",
        "http://127.0.0.1:99/",
    ] {
        let refused = web.check(&subscription(endpoint)).expect_err(endpoint);
        assert!(matches!(refused, BadSubscription::Host(_)), "{endpoint}: {refused}");
    }
    let good = subscription("https://push.example.org/");
    for (from, to) in
        [("{", ""), ("keys", "locks"), ("https://push.example.org/", " "), ("CQk", "")]
    {
        assert!(good.contains(from));
        assert_eq!(web.check(&good.replacen(from, to, 1)), Err(BadSubscription::Form), "{from}");
    }
}

#[test]
fn each_entry_of_the_hosts_is_one_service() {
    let hosts = ["push.example.org", "push.example.org", "*.example.net"];
    let (web, _ended) = WebPush::new(settings(&hosts)).unwrap();
    assert_eq!(web.hosts(), &hosts[1..]);
    let services =
        ["push.example.org", "a.example.net", "b.example.net", "example.com"].map(|host| {
            let subscription = Some(subscription(&format!("https://{host}/b0b")).into());
            web.service_of(&Notice { subscription, ..notice("bob", "ann", 5) })
        });
    assert_eq!(services, [Some(0), Some(1), Some(1), None]);
}

#[tokio::test]
async fn a_request_is_encrypted_and_signed() {
    let (web, _ended) = WebPush::new(settings(&["push.example.org"])).unwrap();
    let mut one = notice("bob", "ann", 5);
    one.subscription = Some(subscription("https://push.example.org/v1/b0b").into());
    let left = Duration::from_millis(11_500);
    let request_for =
        |notice| web.request(&Push::of(&notice, left).unwrap(), &web.keys[0]).unwrap();
    let ring = request_for(Notice { signal: Some(1), ..one.clone() });
    let request = request_for(one);
    assert_eq!(ring.headers()["ttl"], "12");
    assert_eq!(request.uri(), "https://push.example.org/v1/b0b");
    let header = |name: &str| request.headers()[name].to_str().unwrap().to_owned();
    assert_eq!((header("ttl"), header("content-encoding")), ("604800".into(), "aes128gcm".into()));
    assert_eq!(header("urgency"), "high");

    let authorization = header("authorization");
    let (token, key) = authorization.strip_prefix("vapid t=").unwrap().split_once(", k=").unwrap();
    assert_eq!(key, web.key());
    let (signed, signature) = token.rsplit_once('.').unwrap();
    let signer = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, BASE64.decode(key).unwrap());
    signer.verify(signed.as_bytes(), &BASE64.decode(signature).unwrap()).unwrap();
    let claims = BASE64.decode(signed.split_once('.').unwrap().1).unwrap();
    let claims: Value = serde_json::from_slice(&claims).unwrap();
    assert_eq!(claims["aud"], "https://push.example.org");
    assert_eq!(claims["sub"], "mailto:admin@example.org");
    let life = claims["exp"].as_u64().unwrap() - actors::clock::wall().0 / 1_000;
    assert!(life > 40_000 && life < 86_400, "{life}");

    let body = request.into_body().collect().await.unwrap().to_bytes();
    let browser = SecretKey::from_slice(&BROWSER).unwrap();
    let text = web_push_native::decrypt(body.into(), &browser, &AUTH.into()).unwrap();
    let text: Value = serde_json::from_slice(&text).unwrap();
    assert_eq!((&text["conv"], &text["unread"]), (&json!("u:ann"), &json!(2)));
}

#[tokio::test]
async fn only_messages_have_a_topic_and_only_at_services_that_do_not_throttle_it() {
    let topic = |host: &str, from: &str, signal| {
        let (web, _ended) = WebPush::new(settings(&[host])).unwrap();
        let subscription = Some(subscription(&format!("https://{host}/b0b")).into());
        let notice = Notice { subscription, signal, ..notice("bob", from, 5) };
        let request = web.request(&Push::of(&notice, RING_LIFE).unwrap(), &web.keys[0]).unwrap();
        request.headers().get("topic").cloned()
    };
    for host in ["fcm.googleapis.com", "wns2-par02p.notify.windows.com", "push.example.org"] {
        assert_eq!([None, Some(1)].map(|signal| topic(host, "ann", signal)), [None, None]);
    }
    for host in ["updates.push.services.mozilla.com", "web.push.apple.com"] {
        assert_eq!(topic(host, "ann", Some(1)), None);
        assert_eq!(topic(host, "ann", None).unwrap().len(), 32);
        assert_ne!(topic(host, "ann", None), topic(host, "cat", None));
    }
}

#[tokio::test]
async fn apple_keeps_one_push_for_all_conversations_of_a_browser_that_looks() {
    let topic = |host: &str, from: &str| {
        let (web, _ended) = WebPush::new(settings(&[host])).unwrap();
        let subscription = Some(subscription(&format!("https://{host}/b0b")).into());
        let services = Services::LookingBrowser;
        let notice = Notice { subscription, services, ..notice("bob", from, 5) };
        let request = web.request(&Push::of(&notice, RING_LIFE).unwrap(), &web.keys[0]).unwrap();
        request.headers()["topic"].clone()
    };
    let is_shared = |host| topic(host, "ann") == topic(host, "cat");
    assert!(is_shared("web.push.apple.com") && !is_shared("updates.push.services.mozilla.com"));
}

#[test]
fn a_browser_gets_only_notices_that_it_shows() {
    let takes = |notice: Notice| WebPush::takes(&notice, Timestamp(100));
    assert!(!takes(notice("bob", "ann", 5)), "the device is no browser");
    let one = || Notice { subscription: Some("{}".into()), ..notice("bob", "ann", 5) };
    assert!(takes(Notice { muted_until: Timestamp(100), ..one() }));
    assert!(!takes(Notice { services: Services::Operator, ..one() }));
    assert!(!takes(Notice { unread: 0, ..one() }));
    let muted = || Notice { muted_until: Timestamp(101), ..one() };
    assert!(!takes(Notice { urgent: true, ..muted() }));
    assert!(takes(Notice { signal: Some(1), unread: 0, ..muted() }));
    let conv = Conversation::Group(GroupId::parse("club").unwrap());
    assert!(!takes(Notice { signal: Some(1), conv, ..muted() }));
}

#[test]
fn a_signature_is_used_for_two_hours_at_one_service() {
    let key = VapidKey::derive(SECRET).unwrap();
    let header = |url: &str, minute: u64| {
        key.authorization(&url.parse().unwrap(), None, Timestamp(minute * 60_000)).unwrap()
    };
    let first = header("https://a.example/1", 0);
    assert_ne!(header("https://b.example/1", 0), first);
    assert_eq!(header("https://a.example/2", 119), first);
    assert_ne!(header("https://a.example/1", 120), first);
}

/// Starts a push service that knows the browser of one key. Returns its address, and the keys of the
/// requests.
async fn service(known: String, status: u16) -> (String, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let keys = Arc::new(Mutex::new(Vec::new()));
    let heard = Arc::clone(&keys);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (heard, known) = (Arc::clone(&heard), known.clone());
            let answer = service_fn(move |request: Request<Incoming>| {
                let authorization = request.headers()["authorization"].to_str().unwrap();
                let key = authorization.split_once("k=").unwrap().1.to_owned();
                let status = if key == known { status } else { 403 };
                heard.lock().unwrap().push(key);
                let response = Response::builder().status(status).body(Full::<Bytes>::default());
                std::future::ready(Ok::<_, Infallible>(response.unwrap()))
            });
            let http = hyper::server::conn::http1::Builder::new();
            tokio::spawn(http.serve_connection(TokioIo::new(stream), answer));
        }
    });
    (address, keys)
}

#[tokio::test]
async fn older_keys_work_and_ended_subscriptions_are_reported() {
    let old = "an-older-secret-of-the-tokens-of-this-cluster";
    let known = VapidKey::derive(old).unwrap().public;
    for (status, answer) in [(201, Reply::Status(201, None)), (404, Reply::Status(410, None))] {
        let (address, keys) = service(known.clone(), status).await;
        let mut settings = settings(&[&address]);
        settings.secrets.push(old.to_owned());
        let (web, mut ended) = WebPush::new(settings).unwrap();
        let mut one = notice("bob", "ann", 5);
        one.subscription = Some(subscription(&format!("{address}/b0b")).into());
        assert_eq!(web.post(0, &one, RING_LIFE).await, answer);
        assert_eq!(*keys.lock().unwrap(), [web.key().to_owned(), known.clone()]);
        let reported = ended.try_recv().ok();
        assert_eq!(reported, (status == 404).then(|| (one.user, one.subscription.unwrap())));
    }
}
