//! Tests: each call and each refusal of the HTTP API, against simulated shard leaders.

mod account_data;
mod accounts;
mod devices;
mod documents;
mod messages;
mod middleware;
mod operators;
mod pagination;
mod password_queue;
mod passwords;
mod people;
mod presence;
mod previews;
mod server;

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use actors::directory::{self, Matches, Search};
use actors::ids::{Conversation, Epoch, MessageId, Number, Seq, Timestamp, UserId};
use actors::mailbox::rules::Mailbox;
use actors::message::access::{Access, Revocation};
use actors::message::history::{ConversationPage, HistoryPage};
use actors::message::moderation::OwnerKind;
use actors::message::people::ProfileSummary;
use actors::message::sign_in;
use actors::message::{self, Accepted, DeviceInfo, Refusal};
use actors::packet::{
    Answer, GetAccess, GetChain, GetCredentials, GetExpired, GetFormats, GetPassword, GetPresence,
    GetProvisional, GetRecovery, GetStanding, ListContacts, ListConversations, ListDevices,
    ListDormantDevices, ListGroups, ListReports, ListSessions, Presence, Question, ReadHistory,
};
use actors::router::{Addition, NotAdded, ProfilePurpose, UserPage};
use axum::Router;
use axum::body::Body;
use axum::http::{Request, StatusCode, header};
use axum::response::IntoResponse;
use bytes::Bytes;
use http_body_util::BodyExt;
use serde_json::{Value, json};
use testkit::client::schema_check::{ApiDocument, HttpAnswer};
use tower::Service;

use super::{Backend, Rest, Services, Sockets, router};
use crate::accounts::Pending;
use crate::accounts::tests::{done, reply};
use crate::auth::Tokens;
use crate::config::Config;

/// Returns the OpenAPI document without the calls of other services.
fn openapi() -> Value {
    super::openapi_with(utoipa::openapi::OpenApi::default())
}

const SECRET: &str = "0123456789abcdef0123456789abcdef";

/// Simulated shard leaders: accounts in a map, and one answer to all messages.
struct FakeBackend {
    accounts: Mutex<BTreeMap<UserId, Box<str>>>,
    sent: Mutex<Vec<message::Send>>,
    asks: Result<(), Refusal>,
    sends: Result<Accepted, Refusal>,
    /// Revoked tokens of each user.
    access: Mutex<BTreeMap<UserId, Access>>,
    /// Mailbox of alice, for profiles, settings and blocking.
    people: Mutex<Mailbox>,
    /// Reply to each search for stored messages.
    page: HistoryPage,
    /// Reply to each list of conversations.
    list: ConversationPage,
    /// Applies a registration but refuses it as taken, as after a lost answer.
    forgetful: bool,
    /// Dormant devices of each user.
    dormant: Mutex<Vec<DeviceInfo>>,
    /// Device chain of each user, if there is one.
    chain: Option<Vec<Box<str>>>,
}

impl Default for FakeBackend {
    fn default() -> Self {
        let accepted =
            Accepted { mid: MessageId(7), seq: Seq(3), at: Timestamp(1_000), dup: false };
        Self {
            accounts: Mutex::default(),
            sent: Mutex::default(),
            access: Mutex::default(),
            asks: Ok(()),
            sends: Ok(accepted),
            people: Mutex::new(Mailbox::new(UserId::parse("alice").unwrap(), Epoch(1))),
            page: HistoryPage::default(),
            list: ConversationPage {
                conversations: Vec::new(),
                epoch: Epoch(1),
                head: Number(0),
                more: None,
            },
            forgetful: false,
            dormant: Mutex::default(),
            chain: None,
        }
    }
}

impl FakeBackend {
    fn revoke(&self, user: &UserId, revocation: Revocation) {
        let mut access = self.access.lock().unwrap();
        access.entry(user.clone()).or_default().revoke(revocation, Timestamp(1_000));
    }
}

/// Answers a question that needs no state.
fn fixed_answer(question: Question) -> Result<Answer, Refusal> {
    match question {
        Question::Expired(convs) => {
            reply::<GetExpired>(vec![[(Seq(3), Seq(7))].into_iter().collect(); convs.len()])
        }
        Question::Moderation(_) => reply::<ListReports>(Vec::new()),
        Question::Devices => reply::<ListDevices>(Vec::new()),
        Question::Sessions => reply::<ListSessions>(Vec::new()),
        Question::SignIn(sign_in::Query::Account) => {
            reply::<GetCredentials>(Box::new(sign_in::Account {
                password: None,
                passkeys: Vec::new(),
                reset: None,
                registration: None,
                revocations: 0,
                is_locked: false,
            }))
        }
        Question::Recovery(_) => reply::<GetRecovery>(Default::default()),
        Question::Standing => reply::<GetStanding>(Box::default()),
        Question::Formats => reply::<GetFormats>(Default::default()),
        Question::Provisional => reply::<GetProvisional>(Box::default()),
        Question::Bots
        | Question::SignIn(_)
        | Question::Trimmed { .. }
        | Question::TrimmedChanges(_)
        | Question::KeptInvitations(_)
        | Question::Chains
        | Question::Digests(_) => Err(Refusal::NotFound),
        Question::Groups => reply::<ListGroups>(Vec::new()),
        Question::Contacts(_) => reply::<ListContacts>(Vec::new()),
        Question::Uploaders(_)
        | Question::FileUsage
        | Question::Directory(directory::Request::Entry) => Err(Refusal::NotFound),
        _ => done(),
    }
}

impl Backend for FakeBackend {
    fn now(&self) -> Timestamp {
        actors::clock::wall()
    }

    fn ask<'a>(
        &'a self,
        user: &'a UserId,
        question: Question,
        _within: Duration,
    ) -> Pending<'a, Result<Answer, Refusal>> {
        let mut accounts = self.accounts.lock().unwrap();
        let answer = match (self.asks, question) {
            (Err(refusal), _) => Err(refusal),
            (Ok(()), Question::Register(_)) if accounts.contains_key(user) => Err(Refusal::Taken),
            (Ok(()), Question::Register(hash)) => {
                accounts.insert(user.clone(), hash);
                if self.forgetful { Err(Refusal::Taken) } else { done() }
            }
            (Ok(()), Question::Access) => {
                let access = self.access.lock().unwrap().get(user).cloned().unwrap_or_default();
                reply::<GetAccess>(Box::new(access))
            }
            (Ok(()), Question::Revoke(revocation)) => {
                self.revoke(user, revocation);
                done()
            }
            (Ok(()), Question::Password { old, new, revocation }) => match accounts.get_mut(user) {
                Some(hash) if *hash == old => {
                    *hash = new;
                    revocation.into_iter().for_each(|revocation| self.revoke(user, revocation));
                    done()
                }
                Some(_) => Err(Refusal::Conflict),
                None => Err(Refusal::NotFound),
            },
            (Ok(()), Question::Credentials) => match accounts.get(user) {
                Some(hash) => reply::<GetPassword>(Some(hash.clone())),
                None => Err(Refusal::NotFound),
            },
            (Ok(()), Question::Presence { by }) if accounts.contains_key(user) => {
                // The answer depends on the asking user, so that tests see who asked.
                let last_seen = (by.as_str() == "alice").then_some(Timestamp(9));
                let presence = Presence { online: last_seen.is_none(), last_seen };
                reply::<GetPresence>(vec![(user.clone(), presence)])
            }
            (Ok(()), Question::Presence { .. }) => Err(Refusal::NotFound),
            (Ok(()), question @ (Question::Profile { .. } | Question::People(_)))
            | (Ok(()), question @ (Question::Settings | Question::Blocked)) => {
                people::answer(&mut self.people.lock().unwrap(), user, question)
            }
            (Ok(()), Question::History(_) | Question::GroupLog { .. }) => {
                reply::<ReadHistory>(self.page.clone())
            }
            (Ok(()), Question::Conversations { .. }) => {
                reply::<ListConversations>(self.list.clone())
            }
            (Ok(()), Question::DormantDevices) => {
                reply::<ListDormantDevices>(self.dormant.lock().unwrap().clone())
            }
            (Ok(()), Question::Subscribe { device, subscription: None }) => {
                self.dormant.lock().unwrap().retain(|info| info.device != device);
                done()
            }
            (Ok(()), Question::DeviceChain) => {
                self.chain.clone().map_or(Err(Refusal::NotFound), reply::<GetChain>)
            }
            (Ok(()), question) => fixed_answer(question),
        };
        Box::pin(async { answer })
    }

    fn admit(
        &self,
        addition: Addition,
        within: Duration,
    ) -> Pending<'_, Result<Addition, NotAdded>> {
        Box::pin(async move {
            let users = addition.users().cloned().collect();
            match self.unknown_of(users, within).await? {
                None => Ok(addition),
                user => Err(NotAdded { user, refusal: Refusal::NotFound }),
            }
        })
    }

    fn unknown_of(
        &self,
        users: Vec<UserId>,
        _within: Duration,
    ) -> Pending<'_, Result<Option<UserId>, Refusal>> {
        let accounts = self.accounts.lock().unwrap();
        let unknown = users.into_iter().find(|user| !accounts.contains_key(user));
        Box::pin(async move { Ok(unknown) })
    }

    fn users_after(
        &self,
        after: Option<UserId>,
        limit: usize,
        _within: Duration,
    ) -> Pending<'_, Result<UserPage, Refusal>> {
        let accounts = self.accounts.lock().unwrap();
        let all = accounts.keys().filter(|user| after.as_ref().is_none_or(|after| *user > after));
        let mut users: Vec<UserId> = all.take(limit + 1).cloned().collect();
        let more = users.len() > limit;
        users.truncate(limit);
        Box::pin(async move { Ok(UserPage { users, more }) })
    }

    fn owners_after(
        &self,
        _kind: OwnerKind,
        _after: Option<UserId>,
        _limit: usize,
        _within: Duration,
    ) -> Pending<'_, Result<UserPage, Refusal>> {
        Box::pin(async { self.asks.map(|()| UserPage::default()) })
    }

    fn search_directory(
        &self,
        _search: Search,
        _within: Duration,
    ) -> Pending<'_, Result<Matches, Refusal>> {
        Box::pin(async { self.asks.map(|()| Matches::default()) })
    }

    fn profiles<'a>(
        &'a self,
        users: Vec<UserId>,
        _by: &'a UserId,
        _what: ProfilePurpose,
    ) -> Pending<'a, BTreeMap<UserId, ProfileSummary>> {
        Box::pin(async move {
            users.into_iter().map(|user| (user, ProfileSummary::default())).collect()
        })
    }

    fn erase<'a>(
        &'a self,
        _by: &'a UserId,
        _conv: &'a Conversation,
        _mid: MessageId,
        _within: Duration,
    ) -> Pending<'a, Result<(), Refusal>> {
        Box::pin(async { Ok(()) })
    }

    fn send_once(
        &self,
        send: message::Send,
        _within: Duration,
    ) -> Pending<'_, Result<Accepted, Refusal>> {
        self.sent.lock().unwrap().push(send);
        let answer = self.sends;
        Box::pin(async move { answer })
    }
}

/// API in front of simulated shard leaders, with the configuration of a development cluster.
struct Stage {
    router: Router,
    rest: Arc<Rest>,
    backend: Arc<FakeBackend>,
    token: String,
}

fn stage_with(backend: FakeBackend, change: impl Fn(&mut Config)) -> Stage {
    let text = Config::dev(1, 8080, std::path::Path::new("data"), SECRET, "0123456789abcdef");
    let mut config = Config::parse("dev.toml", &text).unwrap();
    change(&mut config);
    let tokens = Arc::new(Tokens::of(&config).unwrap());
    let alice = UserId::parse("alice").unwrap();
    let token = tokens.issue(&alice, Duration::from_secs(60)).unwrap().token;
    let backend = Arc::new(backend);
    let rest = Arc::new(Rest::new(&config, backend.clone(), tokens));
    let upgrade = Arc::new(|request: Request<Body>| {
        let from = crate::rest::peer_of(&request).map_or("nowhere".to_owned(), |p| p.to_string());
        (StatusCode::IM_A_TEAPOT, from).into_response()
    });
    let document = Bytes::from_static(br#"{"servers": {"node": {"host": "", "protocol": ""}}}"#);
    let sockets = Sockets { upgrade, document };
    let services = Services { routes: Router::new(), openapi: openapi() };
    let router = router(Arc::clone(&rest), Arc::new(|| Ok(())), sockets, services);
    Stage { router, rest, backend, token }
}

fn stage() -> Stage {
    stage_with(FakeBackend::default(), |_| {})
}

/// Answer of the API.
struct Reply {
    status: u16,
    headers: axum::http::HeaderMap,
    body: Value,
    bytes: Vec<u8>,
}

impl Stage {
    /// Sends a request and checks the answer against the OpenAPI document.
    async fn ask(&self, request: Request<Body>) -> Reply {
        static API: LazyLock<ApiDocument> = LazyLock::new(|| ApiDocument::new(openapi()));
        let (method, target) = (request.method().to_string(), request.uri().to_string());
        let reply = self.ask_of(self.router.clone(), request).await;
        let kind = reply.headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
        let (status, body) = (reply.status, reply.bytes.as_slice());
        let said = HttpAnswer { method: &method, target: &target, status, kind, body };
        // The WebSocket upgrade is simulated, so its answer is not in the document.
        if status != StatusCode::IM_A_TEAPOT.as_u16() {
            API.wrong_with(&said).unwrap_or_else(|wrong| panic!("{wrong}"));
        }
        reply
    }

    /// Sends a request to another router than that of the API.
    async fn ask_of(&self, mut router: Router, request: Request<Body>) -> Reply {
        let response = router.call(request).await.unwrap();
        let (head, body) = response.into_parts();
        let bytes = body.collect().await.unwrap().to_bytes();
        let body = serde_json::from_slice(&bytes)
            .unwrap_or_else(|_| Value::String(String::from_utf8_lossy(&bytes).into_owned()));
        let bytes = bytes.to_vec();
        Reply { status: head.status.as_u16(), headers: head.headers, body, bytes }
    }

    async fn post(&self, path: &str, body: impl Into<Body>) -> Reply {
        self.post_as(&self.token, path, body).await
    }

    async fn post_as(&self, token: &str, path: &str, body: impl Into<Body>) -> Reply {
        let request = Request::post(path)
            .header(header::CONTENT_TYPE, "application/json; charset=utf-8")
            .header(header::AUTHORIZATION, format!("Bearer {token}"))
            .body(body.into());
        self.ask(request.unwrap()).await
    }

    async fn get(&self, path: &str, token: &str) -> Reply {
        let request = Request::get(path).header(header::AUTHORIZATION, format!("Bearer {token}"));
        self.ask(request.body(Body::empty()).unwrap()).await
    }

    async fn send(&self, message: Value) -> Reply {
        self.post("/v1/messages", message.to_string()).await
    }
}

impl Reply {
    /// Expects a problem document with this status and code, and with `says` in its detail.
    #[track_caller]
    fn refuses(&self, status: u16, code: &str, says: &str) -> &Self {
        assert_eq!(self.status, status, "{}", self.body);
        assert_eq!(self.body["code"], code, "{}", self.body);
        assert_eq!(self.body["status"], status, "{}", self.body);
        assert_eq!(self.headers[header::CONTENT_TYPE], "application/problem+json");
        assert!(self.body["title"].is_string() && self.body["retry"].is_boolean());
        assert_eq!(self.body["request_id"], self.headers["x-request-id"].to_str().unwrap());
        assert_eq!(self.headers[header::CACHE_CONTROL], "no-store");
        let detail = self.body["detail"].as_str().unwrap();
        assert!(detail.contains(says), "{detail}");
        self
    }
}

fn message() -> Value {
    json!({"to": "u:bob", "cid": "c-1", "kind": "text", "body": "hi"})
}

fn account(user: &str, password: &str) -> String {
    json!({"user": user, "password": password}).to_string()
}
