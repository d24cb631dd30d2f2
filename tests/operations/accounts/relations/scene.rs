//! Scene: Ann with her group, messages, keys and files, and one user for each relation to her.

use bytes::Bytes;
use hyper::Method;
use serde_json::{Value, json};
use testkit::client::authenticator::Authenticator;
use testkit::client::files::{self, File};
use testkit::client::key_directory;
use testkit::client::socket::Socket;
use testkit::client::web::{self, Answer, PASSWORD};
use testkit::client::web::{ok, text};
use testkit::cluster::{Cluster, User, unique};

/// Columns of the table. The first user is Ann.
pub(super) const RELATIONS: [&str; 7] =
    ["self", "contact", "stranger", "blocked", "member", "former", "locked"];
/// Text of Ann's note to herself, which no other user may get in any reply.
pub(super) const PRIVATE: &str = "dear-diary";

pub(super) struct Scene<'a> {
    cluster: &'a Cluster,
    /// One user for each of the `RELATIONS`.
    users: Vec<User>,
    /// Group of each user, without other members.
    own_groups: Vec<String>,
    /// Values of the placeholders that are the same for all callers.
    values: Vec<(&'static str, String)>,
    file: File,
    /// Connection that keeps Ann online.
    phone: Socket,
    passkey: Option<Authenticator>,
    /// Whether a thief sends the requests of Ann.
    pub(super) is_stolen: bool,
}

impl<'a> Scene<'a> {
    pub(super) async fn new(cluster: &'a Cluster) -> Self {
        let mut users = Vec::new();
        for relation in RELATIONS {
            users.push(cluster.user(relation).await);
        }
        let mut phone = Socket::connect(&cluster.first_url()).await;
        let login = json!({"token": users[0].token, "device": "phone", "heartbeat_ms": 300_000});
        phone.request("auth", login).await.unwrap();
        let values = vec![("user", users[0].name.clone())];
        let (own_groups, file) = (Vec::new(), File::new(100));
        let mut scene = Self {
            cluster,
            users,
            own_groups,
            values,
            file,
            phone,
            passkey: None,
            is_stolen: false,
        };
        scene.create_groups().await;
        scene.write_messages().await;
        scene.store_belongings().await;
        scene.restrict().await;
        scene
    }

    /// Replaces the token of Ann by the renewed one of a device without approval.
    pub(super) async fn stolen(mut self) -> Self {
        let login = json!({"user": self.users[0].name, "password": PASSWORD, "device": "pc"});
        self.users[0].token = text(&self.post(&self.users[0], "/v1/login", login).await["token"]);
        self.users[0].token =
            text(&ok(self.call(&self.users[0], "POST", "/v1/token", None).await)["token"]);
        Self { is_stolen: true, ..self }
    }

    /// Checks that the passkey and the password of Ann still log in.
    pub(super) async fn ann_gets_back_in(&self) {
        let post = async |path: &str, body: Value| {
            ok(web::post(&format!("{}{path}", self.cluster.first_url()), &body).await.unwrap())
        };
        let challenge = post("/v1/passkeys/challenge", json!({"purpose": "login"})).await;
        post(
            "/v1/passkeys/login",
            json!({"passkey": self.passkey.as_ref().unwrap().sign(&challenge)}),
        )
        .await;
        post("/v1/login", json!({"user": self.users[0].name, "password": PASSWORD})).await;
    }

    /// Sends a request. Returns the error code of a refusal, and the text of the reply.
    pub(super) async fn ask(
        &self,
        caller: usize,
        request: &str,
        input: &str,
    ) -> (Option<String>, String) {
        let (user, input) = (&self.users[caller], self.fill(caller, input));
        let Some((method, path)) = request.split_once(' ') else {
            return match self.ask_socket(user, request, &input).await {
                Ok(reply) => (None, reply.to_string()),
                Err(error) => (Some(text(&error["code"])), error.to_string()),
            };
        };
        // `{id}` names another object in each part of the API.
        let part = path.split('/').nth(2).unwrap_or_default();
        let id = if method == "PUT" { self.file.hex() } else { format!("{{{part}}}") };
        let path = path.replace("{id}", &id).replace("/bots/{user}", "/bots/{bots}");
        let path = self.fill(caller, &path);
        let answer = match part {
            "media" | "uploads" if path != "/v1/media" => self.ask_media(user, method, &path).await,
            _ if input.starts_with('?') => self.call(user, method, &(path + &input), None).await,
            _ => self.call(user, method, &path, body(&input)).await,
        };
        // An answer to `HEAD` has no body.
        let code = answer.body["code"].as_str().map_or(answer.status.to_string(), str::to_owned);
        ((answer.status >= 400).then_some(code), answer.text)
    }

    /// Replaces the placeholders in a text of the table.
    pub(super) fn fill(&self, caller: usize, template: &str) -> String {
        let own = [
            ("caller", self.users[caller].name.clone()),
            ("own_group", self.own_groups[caller].clone()),
            ("new", unique("new")),
            ("password", if self.is_stolen { "a wrong guess" } else { PASSWORD }.to_owned()),
        ];
        let all = own.iter().chain(&self.values);
        all.fold(template.to_owned(), |text, (name, to)| text.replace(&format!("{{{name}}}"), to))
    }

    async fn ask_socket(&self, user: &User, op: &str, input: &str) -> Result<Value, Value> {
        let mut socket = Socket::connect(&self.cluster.first_url()).await;
        let mut reply = socket.request("auth", json!({"token": user.token, "device": "pc"})).await;
        if reply.is_ok() && op != "auth" {
            reply = socket.request(op, body(input).unwrap_or_else(|| json!({}))).await;
        }
        socket.leave().await;
        reply
    }

    async fn ask_media(&self, user: &User, method: &str, path: &str) -> Answer {
        let url = format!("{}{path}", self.cluster.media_url("a"));
        let (headers, bytes): (&[(&str, &str)], _) = match method {
            "PATCH" => return files::patch(&url, user, 0, Bytes::from_static(b"x")).await,
            "PUT" => (&[("upload-metadata", "sealed")], self.file.bytes.clone()),
            _ => (&[("upload-length", "100")], Bytes::new()),
        };
        files::ask(method.parse().unwrap(), &url, user, headers, bytes).await
    }

    async fn call(&self, user: &User, method: &str, path: &str, body: Option<Value>) -> Answer {
        let url = format!("{}{path}", self.cluster.first_url());
        web::call(method.parse().unwrap(), &url, Some(&user.token), body.as_ref()).await.unwrap()
    }

    async fn post(&self, user: &User, path: &str, body: Value) -> Value {
        ok(self.call(user, "POST", path, Some(body)).await)
    }

    async fn create_groups(&mut self) {
        for user in &self.users {
            let made = self.post(user, "/v1/groups", json!({"title": "Own", "cid": "own"})).await;
            self.own_groups.push(text(&made["group"]));
        }
        let members: Vec<&String> = self.users[3..].iter().map(|user| &user.name).collect();
        let d = json!({"title": "Club", "members": members, "cid": "club"});
        let group = text(&self.phone.request("group.create", d).await.unwrap()["group"]);
        let link = self.phone.request("group.link", json!({"group": group, "on": true})).await;
        let d = json!({"groups": [group], "uses": 9, "note": PRIVATE});
        let invitation = self.post(&self.users[0], "/v1/invitations", d.clone()).await;
        let another = self.post(&self.users[0], "/v1/invitations", d).await;
        let d = json!({"group": group, "users": [self.users[5].name]});
        self.phone.request("group.remove", d).await.unwrap();
        let conv = format!("g:{group}");
        let sent = self.phone.send(&conv, "club-1", "club-news").await;
        self.phone.event("sent").await;
        for (user, ev) in self.users[3..6].iter().zip(["message", "message", "group"]) {
            let mut socket = Socket::login(&self.cluster.first_url(), &user.token, "pc").await;
            while socket.event(ev).await["d"]["change"].as_str().is_some_and(|it| it != "removed") {
            }
        }
        self.values.extend([
            ("group", group),
            ("conv", conv),
            ("mid", text(&sent["mid"])),
            ("link", text(&link.unwrap()["secret"])),
            ("invitation", text(&invitation["secret"])),
            ("invitations", text(&invitation["id"])),
            ("groups", text(&another["id"])),
        ]);
    }

    async fn write_messages(&mut self) {
        for (to, kind) in [(0, "text"), (1, "text"), (2, ".x"), (3, "text"), (6, "text")] {
            let body = if to == 0 { PRIVATE } else { "hello" };
            let (to, cid) = (self.users[to].conv(), unique("c"));
            let d = json!({"to": to, "cid": cid, "kind": kind, "body": body});
            self.phone.request("send", d).await.unwrap();
            self.phone.event("sent").await;
        }
    }

    async fn store_belongings(&mut self) {
        let (ann, url) = (&self.users[0], self.cluster.first_url());
        let media = self.cluster.media_url("a");
        key_directory::publish(&url, ann, &["T05DRQ=="; 16]).await;
        let chain = self.call(ann, "GET", &format!("/v1/users/{}/devices", ann.name), None).await;
        let challenge = self.post(ann, "/v1/passkeys/challenge", json!({"purpose": "add"})).await;
        let (key, passkey) = Authenticator::create(1, &challenge);
        let d = json!({"passkey": passkey, "password": PASSWORD, "label": PRIVATE});
        self.post(ann, "/v1/passkeys", d).await;
        let challenge = self.post(ann, "/v1/passkeys/challenge", json!({"purpose": "login"})).await;
        let stored = files::upload(&media, ann, &self.file).await;
        let (upload, _) = files::create(&media, ann, &File::new(100)).await;
        let bot = self.post(ann, "/v1/bots", json!({"user": unique("bot"), "name": PRIVATE})).await;
        self.values.extend([
            ("bots", text(&bot["bot"]["user"])),
            ("device", "phone".to_owned()),
            ("name", ".spare-a".to_owned()),
            ("file", "swagger-ui.css".to_owned()),
            ("entry", ok(chain)["entries"][0].to_string()),
            ("passkeys", key.id()),
            ("new_passkey", passkey.to_string()),
            ("forged_proof", Authenticator { seed: 2, ..key.clone() }.sign(&challenge).to_string()),
            ("media", stored),
            ("upload", upload.rsplit('/').next().unwrap().to_owned()),
        ]);
        self.passkey = Some(key);
    }

    async fn restrict(&mut self) {
        for (op, d) in [
            ("profile", json!({"name": "Ann", "about": "at-sea", "avatar": "portrait"})),
            ("settings", json!({"last_seen": "contacts", "group_add": "contacts"})),
            ("block", json!({"user": self.users[3].name})),
        ] {
            self.phone.request(op, d).await.unwrap();
        }
        let (admin, token) = (self.cluster.admin_url("a"), self.cluster.admin_token());
        let url = format!("{admin}/admin/users/{}/lock", self.users[6].name);
        ok(web::call(Method::POST, &url, Some(&token), None).await.unwrap());
    }
}

fn body(input: &str) -> Option<Value> {
    (!input.is_empty()).then(|| serde_json::from_str(input).expect(input))
}
