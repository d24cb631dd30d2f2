//! Push: one notification for each device that does not acknowledge a message in time, also after
//! node failures.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use aws_lc_rs::hmac;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::{Method, Request, Response};
use serde_json::{Value, json};
use testkit::client::mock_server;
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::{Cluster, ClusterLease, SharedCluster, User};
use testkit::deadline::eventually;
use tokio::time::Instant;

use crate::ROOKERY;

/// Delay before a notification. Long enough for an acknowledgement on a busy machine.
const AFTER: Duration = Duration::from_secs(4);
const SECRET: &str = "a-secret-of-the-push-service";

/// Received request.
#[derive(Debug, Clone)]
struct Heard {
    body: Value,
    text: String,
    at: Instant,
}

/// Reply to a request.
#[derive(Debug, Clone, Copy)]
enum Reply {
    Status(u16),
    RetryAfter(u16, u32),
    Never,
}

/// Push service on a thread of its own. The default reply is 204.
#[derive(Clone, Default)]
struct Service {
    heard: Arc<Mutex<Vec<Heard>>>,
    replies: Arc<Mutex<BTreeMap<String, VecDeque<Reply>>>>,
}

impl Service {
    /// Starts the service. Returns the settings for a cluster that uses it.
    fn start(after: Duration) -> (Self, String) {
        let service = Self::default();
        let serving = service.clone();
        let address = mock_server::start(move |request| {
            let service = serving.clone();
            async move { service.answer(request).await }
        });
        let url = format!("http://{address}/wake");
        let settings = format!(
            "[push]\nurl = \"{url}\"\nsecret = \"{SECRET}\"\npush_after = \"{}ms\"\ntimeout = \"700ms\"",
            after.as_millis()
        );
        (service, settings)
    }

    /// Checks a request and sends the next configured reply.
    async fn answer(&self, request: Request<Incoming>) -> Response<Full<Bytes>> {
        let (parts, body) = request.into_parts();
        let bytes = body.collect().await.unwrap().to_bytes();
        let header = |name: &str| parts.headers[name].to_str().unwrap().to_owned();
        assert_eq!((&parts.method, parts.uri.path()), (&Method::POST, "/wake"));
        let (at, signature) = (header("x-rookery-timestamp"), header("x-rookery-signature"));
        let off = actors::clock::wall().0.abs_diff(at.parse().unwrap());
        assert!(off < 30_000, "the timestamp is {off} ms off");
        let signed = [at.as_bytes(), b".", &bytes].concat();
        let key = hmac::Key::new(hmac::HMAC_SHA256, SECRET.as_bytes());
        let tag = hmac::sign(&key, &signed);
        let hex: String = tag.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(signature, format!("sha256={hex}"));
        let body: Value = serde_json::from_slice(&bytes).unwrap();
        assert_eq!(header("x-rookery-id"), body["id"]);
        let text = String::from_utf8(bytes.to_vec()).unwrap();
        let user = body["user"].as_str().unwrap().to_owned();
        self.heard.lock().unwrap().push(Heard { body, text, at: Instant::now() });
        let reply = self.replies.lock().unwrap().get_mut(&user).and_then(VecDeque::pop_front);
        let response = Response::builder();
        match reply.unwrap_or(Reply::Status(204)) {
            Reply::Never => std::future::pending().await,
            Reply::Status(status) => response.status(status),
            Reply::RetryAfter(status, seconds) => {
                response.status(status).header("retry-after", seconds)
            }
        }
        .body(Full::default())
        .unwrap()
    }

    /// Sets the replies to the next requests about a user.
    fn answers(&self, user: &User, replies: &[Reply]) {
        let replies = replies.iter().copied().collect();
        self.replies.lock().unwrap().insert(user.name.clone(), replies);
    }

    /// Returns all requests about a user.
    fn of(&self, user: &User) -> Vec<Heard> {
        let requests = self.heard.lock().unwrap();
        requests.iter().filter(|request| request.body["user"] == user.name).cloned().collect()
    }

    /// Waits until this many requests about a user have arrived.
    async fn wait(&self, user: &User, count: usize) -> Vec<Heard> {
        eventually(&format!("{count} requests about {}", user.name), || async {
            Some(self.of(user)).filter(|heard| heard.len() >= count)
        })
        .await
    }

    /// Causes a notification on each node and waits for it. Each node sends its notifications in the
    /// order of their times, so all that were due earlier have then arrived.
    async fn wait_for_markers(&self, cluster: &Cluster) {
        let sender = cluster.user_without_account("marker");
        let mut socket = Socket::login(&cluster.url("a"), &sender.token, "phone").await;
        let mut recipients = Vec::new();
        for node in cluster.names() {
            let user = cluster.user_led_by("marker", &node).await;
            asleep(cluster, &user, "phone").await;
            socket.send(&user.conv(), &user.name, "marker").await;
            recipients.push(user);
        }
        for user in &recipients {
            self.wait(user, 1).await;
        }
    }
}

/// Returns the cluster and the push service that are shared by all tests without node failures.
async fn shared() -> (ClusterLease, &'static Service) {
    static SERVICE: LazyLock<(Service, String)> = LazyLock::new(|| Service::start(AFTER));
    static CLUSTER: SharedCluster = SharedCluster::new();
    let (service, settings) = &*SERVICE;
    (CLUSTER.get(ROOKERY, settings).await, service)
}

/// Connects a device once. The device is offline afterwards.
async fn asleep(cluster: &Cluster, user: &User, device: &str) {
    Socket::login(&cluster.url("a"), &user.token, device).await.leave().await;
}

fn ids(heard: &[Heard]) -> BTreeSet<&str> {
    heard.iter().map(|heard| heard.body["id"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn an_offline_device_gets_one_notification_per_conversation() {
    let (ref cluster, service) = shared().await;
    let (ann, bob, cat) =
        (cluster.user("ann").await, cluster.user("bob").await, cluster.user("cat").await);
    asleep(cluster, &bob, "phone").await;
    // Copies of own messages cause no notification.
    asleep(cluster, &ann, "laptop").await;
    let mut a = Socket::login(&cluster.url("b"), &ann.token, "phone").await;
    let mut c = Socket::login(&cluster.url("c"), &cat.token, "phone").await;
    let began = Instant::now();
    for number in 0..3 {
        a.send(&bob.conv(), &format!("a{number}"), "words for bob alone").await;
        c.send(&bob.conv(), &format!("c{number}"), "words for bob alone").await;
    }
    let requests = service.wait(&bob, 2).await;
    assert!(
        requests.iter().all(|request| request.at >= began + AFTER),
        "a notification came too early"
    );
    service.wait_for_markers(cluster).await;
    let requests = service.of(&bob);
    assert_eq!(requests.len(), 2, "{requests:?}");
    assert_eq!(ids(&requests).len(), 2);
    let of = |user: &User| {
        let conv = user.conv();
        requests
            .iter()
            .find(|request| request.body["conv"] == conv)
            .unwrap_or_else(|| panic!("{conv}"))
    };
    let now = actors::clock::wall().0;
    for from in [&ann, &cat] {
        let Heard { body, text, .. } = of(from);
        assert_eq!((&body["device"], &body["kind"]), (&json!("phone"), &json!("message")));
        assert!(
            body["n"].as_u64().is_some_and(|n| n == 1 || n == 2),
            "expected the first message of the conversation: {body}"
        );
        assert!(body["unread"].as_u64().is_some_and(|unread| (1..=3).contains(&unread)), "{body}");
        assert!(body["since_ms"].as_u64().is_some_and(|at| now.abs_diff(at) < 60_000), "{body}");
        assert!(!text.contains("words"), "a notification must not contain message text: {text}");
        assert_eq!(body["message_kind"], "text");
        assert_eq!(body.as_object().unwrap().len(), 9, "unexpected fields: {body}");
    }
    assert_eq!(service.of(&ann).len() + service.of(&cat).len(), 0);

    // After the device was connected, the next message causes a notification again.
    let mut b = Socket::login(&cluster.url("a"), &bob.token, "phone").await;
    let all = b.backlog().await;
    b.ack(all.last().unwrap()["n"].as_u64().unwrap()).await;
    a.receipt("delivered", 3).await;
    b.leave().await;
    a.send(&bob.conv(), "a9", "more words").await;
    let requests = service.wait(&bob, 3).await;
    assert_eq!((ids(&requests).len(), &requests[2].body["n"]), (3, &json!(7)));

    let metrics = async |node: &str| {
        let page = web::get(&format!("{}/metrics", cluster.admin_url(node))).await.unwrap().text;
        let has = |series: &str| page.lines().any(|line| line.starts_with(series));
        has("rookery_push_total{result=\"done\"} ")
            && has("rookery_push_oldest_seconds{service=\"push.url\"} ")
    };
    let leader = cluster.leader_of(&bob.name, "a").await;
    assert!(metrics(&leader).await);
}

#[tokio::test]
async fn a_device_that_acknowledges_gets_no_notification() {
    let (ref cluster, service) = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    asleep(cluster, &bob, "laptop").await;
    let mut b = Socket::login(&cluster.url("c"), &bob.token, "phone").await;
    let mut a = Socket::login(&cluster.url("b"), &ann.token, "phone").await;
    for number in 0..3 {
        a.send(&bob.conv(), &format!("a{number}"), "hi").await;
        let event = b.event("message").await;
        b.ack(event["n"].as_u64().unwrap()).await;
        a.receipt("delivered", number + 1).await;
        b.tell("read", json!({"conv": ann.conv(), "seq": number + 1})).await;
        a.receipt("read", number + 1).await;
    }
    let requests = service.wait(&bob, 1).await;
    service.wait_for_markers(cluster).await;
    assert_eq!(service.of(&bob).len(), 1, "only the laptop needs a notification");
    let fields = (&requests[0].body["device"], &requests[0].body["unread"]);
    assert_eq!(fields, (&json!("laptop"), &json!(0)), "the phone has read all messages");
    assert_eq!(service.of(&ann).len(), 0, "receipts cause no notification");
}

#[tokio::test]
async fn group_messages_cause_notifications_and_group_changes_do_not() {
    let (ref cluster, service) = shared().await;
    let (ann, bob, cat) =
        (cluster.user("ann").await, cluster.user("bob").await, cluster.user("cat").await);
    for user in [&ann, &bob, &cat] {
        asleep(cluster, user, "laptop").await;
    }
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let d = json!({"title": "push", "members": [bob.name, cat.name], "cid": "make"});
    let group = a.request("group.create", d).await.unwrap()["group"].clone();
    let conv = format!("g:{}", group.as_str().unwrap());
    service.wait_for_markers(cluster).await;
    assert_eq!(
        service.of(&bob).len() + service.of(&cat).len(),
        0,
        "a group change causes no notification"
    );
    a.send(&conv, "p1", "words for all").await;
    a.send(&conv, "p2", "words for all").await;
    for user in [&bob, &cat] {
        let requests = service.wait(user, 1).await;
        let body = &requests[0].body;
        assert_eq!((&body["conv"], &body["n"]), (&json!(conv), &json!(2)));
        assert!(!requests[0].text.contains("words"));
    }
    service.wait_for_markers(cluster).await;
    let counts = [&ann, &bob, &cat].map(|user| service.of(user).len());
    assert_eq!(counts, [0, 1, 1]);
}

#[tokio::test]
async fn failed_notifications_are_retried_and_refused_ones_are_not() {
    let (ref cluster, service) = shared().await;
    let (ann, bob, cat, dan) = (
        cluster.user("ann").await,
        cluster.user("bob").await,
        cluster.user("cat").await,
        cluster.user("dan").await,
    );
    let again = [Reply::Status(500), Reply::Never, Reply::RetryAfter(429, 3)];
    service.answers(&bob, &again);
    service.answers(&cat, &[Reply::Status(400)]);
    service.answers(&dan, &[Reply::Status(410)]);
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    for user in [&bob, &cat, &dan] {
        asleep(cluster, user, "phone").await;
        a.send(&user.conv(), &format!("to-{}", user.name), "hi").await;
    }
    let requests = service.wait(&bob, 4).await;
    assert_eq!(ids(&requests).len(), 1, "retries must keep the id: {requests:?}");
    let waits: Vec<Duration> = requests.windows(2).map(|two| two[1].at - two[0].at).collect();
    assert!(waits[0] >= Duration::from_millis(450) && waits[1] >= Duration::from_millis(1_600));
    assert!(waits[2] >= Duration::from_millis(2_900), "the node ignored `retry-after`: {waits:?}");
    service.wait_for_markers(cluster).await;
    assert_eq!([&bob, &cat, &dan].map(|user| service.of(user).len()), [4, 1, 1]);
    let leader = cluster.leader_of(&cat.name, "a").await;
    cluster.log_with(&leader, "refused a notice").await;
    cluster.log_with(&leader, &cat.name).await;

    // After 410, another conversation causes no notification until dan's device connects again.
    let mut c = Socket::login(&cluster.url("b"), &cat.token, "other").await;
    c.send(&dan.conv(), "c1", "hi").await;
    service.wait_for_markers(cluster).await;
    assert_eq!(service.of(&dan).len(), 1, "the service reported the device as gone");
    let mut d = Socket::login(&cluster.url("a"), &dan.token, "phone").await;
    let all = d.backlog().await;
    d.ack(all.last().unwrap()["n"].as_u64().unwrap()).await;
    c.receipt("delivered", 1).await;
    d.leave().await;
    c.send(&dan.conv(), "c2", "hi").await;
    service.wait(&dan, 2).await;
}

#[tokio::test]
async fn a_new_leader_sends_the_pending_notifications() {
    let (service, settings) = Service::start(Duration::from_secs(8));
    let cluster = Cluster::with(ROOKERY.with_product_timers(), 3, &settings).await;
    let bob = cluster.user_led_by("bob", "c").await;
    let ann = cluster.user_led_by("ann", "a").await;
    asleep(&cluster, &bob, "phone").await;
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    a.send(&bob.conv(), "a1", "hi").await;
    cluster.kill9("c");
    assert_eq!(service.of(&bob).len(), 0, "the delay is not over yet");
    let requests = service.wait(&bob, 1).await;
    assert_eq!(
        (&requests[0].body["n"], &requests[0].body["conv"]),
        (&json!(1), &json!(ann.conv()))
    );
    // After a restart of all nodes, mailboxes come from disk. A repeated notification must have the
    // same id.
    let cat = cluster.user_led_by("cat", "a").await;
    asleep(&cluster, &cat, "phone").await;
    a.send(&cat.conv(), "a2", "hi").await;
    cluster.kill9_all();
    cluster.start_all();
    cluster.ready().await;
    service.wait(&cat, 1).await;
    assert_eq!(ids(&service.wait(&bob, 1).await).len(), 1);
}

#[tokio::test]
async fn a_member_who_may_not_call_wakes_nobody() {
    let (service, settings) = Service::start(Duration::from_secs(600));
    let cluster = Cluster::with(ROOKERY, 1, &settings).await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let cat = cluster.user("cat").await;
    asleep(&cluster, &cat, "phone").await;
    let mut admin = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut member = Socket::login(&cluster.url("a"), &bob.token, "phone").await;
    let d = json!({"title": "Club", "members": [bob.name, cat.name], "cid": "make"});
    let group = admin.request("group.create", d).await.unwrap()["group"].clone();
    let to = format!("g:{}", group.as_str().unwrap());
    let ring = json!({"to": to, "body": "ring", "urgent": true});
    for (post, control) in [("admins", "all"), ("all", "admins")] {
        let d = json!({"group": group, "post": post, "control": control});
        assert_eq!(member.refused("group.update", d.clone()).await, "forbidden");
        admin.request("group.update", d).await.unwrap();
        assert_eq!(member.request("signal", ring.clone()).await.unwrap()["told"], 1);
    }
    let text = json!({"to": to, "cid": "c", "kind": "call", "body": "!", "urgent": true});
    member.request("send", text).await.unwrap();
    let text = json!({"to": to, "cid": "c", "kind": "text", "body": "!", "urgent": true});
    admin.request("send", text).await.unwrap();
    assert_eq!(service.wait(&cat, 1).await[0].body["message_kind"], "text");
    admin.request("signal", ring).await.unwrap();
    assert_eq!(service.wait(&cat, 2).await[1].body["kind"], "signal");
}

#[tokio::test]
async fn an_urgent_message_wakes_sleeping_devices_at_once() {
    let (service, settings) = Service::start(Duration::from_secs(600));
    let cluster = Cluster::with(ROOKERY, 3, &settings).await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    asleep(&cluster, &bob, "phone").await;
    let _awake = Socket::login(&cluster.url("b"), &bob.token, "laptop").await;
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let d = json!({"title": "ring", "members": [bob.name], "cid": "make"});
    let group = a.request("group.create", d).await.unwrap()["group"].clone();
    let group = format!("g:{}", group.as_str().unwrap());
    for (to, cid, kind, urgent) in [
        (&bob.conv(), "usual", "text", false),
        (&bob.conv(), "silent", ".reaction", true),
        (&bob.conv(), "first", "text", true),
        (&bob.conv(), "second", "call", true),
        (&group, "third", "text", true),
    ] {
        let d = json!({"to": to, "cid": cid, "kind": kind, "body": "!", "urgent": urgent});
        a.request("send", d).await.unwrap();
    }
    let requests = service.wait(&bob, 3).await;
    let told = |field: &str| requests.iter().map(|one| one.body[field].clone()).collect::<Vec<_>>();
    assert_eq!(told("device"), ["phone"; 3]);
    assert_eq!(told("message_kind"), ["text", "call", "text"]);
    assert_eq!(told("urgent"), [true; 3]);
    assert_eq!(requests[2].body["conv"], group);

    let metrics = ["a", "b", "c"].map(|node| format!("{}/metrics", cluster.admin_url(node)));
    for _ in 0..11 {
        a.request("signal", json!({"to": bob.conv(), "body": "!", "urgent": true})).await.unwrap();
    }
    eventually("a ring above the limit should be counted", || async {
        for url in &metrics {
            if web::get(url).await.ok()?.text.contains("limit=\"urgent_notifications\"") {
                return Some(());
            }
        }
        None
    })
    .await;
}
