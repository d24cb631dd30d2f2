//! Model: a simulated cluster with the required part of the protocol, and with faults on demand.

#![expect(clippy::result_large_err, reason = "the signature of a handshake is the library's")]

mod group;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio_tungstenite::tungstenite::Message as Packet;
use tokio_tungstenite::tungstenite::handshake::server::{ErrorResponse, Request, Response};
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::{WebSocketStream, accept_hdr_async};

/// State that all nodes of the model share.
#[derive(Default)]
pub(super) struct World {
    logs: BTreeMap<String, Vec<Value>>,
    pub(super) acked: BTreeMap<(String, String), u64>,
    accepted: BTreeMap<(String, String), (String, u64)>,
    seqs: BTreeMap<(String, String), u64>,
    pub(super) epoch: u32,
    /// `cid` of each `send` request, in order.
    pub(super) sends: Vec<String>,
    /// `after` of each `send` request that has one, in order.
    pub(super) predecessors: Vec<String>,
    /// Number of messages to refuse with `retry`.
    pub(super) refuse_messages: u32,
    /// Number of messages to store without a reply.
    pub(super) lose_message_replies: u32,
    /// Events to lose once, by user and number.
    pub(super) lose_events: BTreeSet<(String, u64)>,
    /// Whether each event is sent twice.
    pub(super) repeat_events: bool,
    pub(super) pulls: u32,
    /// Whether the replies to `device.list` have a number outside the range of a double.
    pub(super) garbled_replies: bool,
    /// Texts to send instead of events, by their number.
    pub(super) garbled_events: BTreeMap<u64, String>,
    groups: BTreeMap<String, group::Group>,
    /// `cid` of each group request, in order. Its `op` if it has none.
    pub(super) group_requests: Vec<String>,
    /// Number of group requests to refuse with `retry`.
    pub(super) refuse_group_requests: u32,
    /// Number of group requests to execute without a reply.
    pub(super) lose_group_replies: u32,
    /// Display name of all users.
    pub(super) display_name: Option<String>,
    /// Parameters of each `auth` request, in order.
    pub(super) auths: Vec<Value>,
}

/// Simulated cluster. Its nodes share one state.
#[derive(Clone)]
pub(super) struct Model {
    world: Arc<Mutex<World>>,
    changes: watch::Sender<u64>,
    /// Close code for all open connections.
    close: watch::Sender<u16>,
}

impl Model {
    pub(super) fn new() -> Self {
        let world = Arc::default();
        Self { world, changes: watch::channel(0).0, close: watch::channel(0).0 }
    }

    pub(super) fn world(&self) -> MutexGuard<'_, World> {
        self.world.lock().unwrap()
    }

    /// Makes all nodes send new events.
    pub(super) fn notify_nodes(&self) {
        self.changes.send_modify(|times| *times += 1);
    }

    /// Closes all connections with this code.
    pub(super) fn close_all(&self, code: u16) {
        self.close.send_replace(code);
    }

    /// Starts a node. Returns its address.
    pub(super) async fn node(&self, name: &'static str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let model = self.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(model.clone().serve(stream, name));
            }
        });
        url
    }

    async fn serve(self, stream: TcpStream, name: &'static str) {
        stream.set_nodelay(true).unwrap();
        let mut packed = false;
        let socket = accept_hdr_async(stream, |request: &Request, response| {
            choose(request, response, &mut packed)
        });
        let Ok(socket) = socket.await else { return };
        let mut changes = self.changes.subscribe();
        let mut close = self.close.subscribe();
        close.mark_unchanged();
        let mut node = Node { socket, packed, user: String::new(), device: String::new(), n: 0 };
        let hello = json!({"node": name, "heartbeat_ms": 200, "window": 256, "protocol": 1});
        node.send(json!({"ev": "hello", "d": hello})).await;
        loop {
            tokio::select! {
                _ = changes.changed() => self.deliver(&mut node).await,
                _ = close.changed() => {
                    let code = (*close.borrow()).into();
                    let frame = CloseFrame { code, reason: "as told".into() };
                    let _ = node.socket.close(Some(frame)).await;
                    return;
                }
                packet = node.socket.next() => match packet {
                    Some(Ok(Packet::Text(text))) => {
                        let frame = serde_json::from_str(&text).unwrap();
                        self.answer(&mut node, frame).await;
                    }
                    Some(Ok(Packet::Binary(bytes))) => {
                        self.answer(&mut node, rmp_serde::from_slice(&bytes).unwrap()).await;
                    }
                    Some(Ok(_)) => {}
                    Some(Err(_)) | None => return,
                },
            }
        }
    }

    async fn answer(&self, node: &mut Node, frame: Value) {
        let (id, d) = (frame["id"].clone(), frame["d"].clone());
        match frame["op"].as_str().unwrap() {
            "auth" => {
                let ok = self.attach(node, &d);
                node.send(json!({"re": id, "ok": ok})).await;
                self.deliver(node).await;
                node.send(json!({"ev": "caught_up", "d": {"n": ok["head"]}})).await;
            }
            "send" => {
                let answer = self.accept(node, &d);
                self.notify_nodes();
                match answer {
                    Some(Ok(ok)) => node.send(json!({"re": id, "ok": ok})).await,
                    Some(Err(err)) => node.send(json!({"re": id, "err": err})).await,
                    None => {}
                }
            }
            "ack" => self.acknowledge(node, &d),
            "ping" => {
                self.acknowledge(node, &d);
                let head = self.world().log(&node.user).len();
                node.send(json!({"ev": "pong", "d": {"head": head, "server_time_ms": 1}})).await;
            }
            "pull" => {
                node.n = d["after"].as_u64().unwrap();
                self.world().pulls += 1;
                self.deliver(node).await;
                node.send(json!({"re": id, "ok": {}})).await;
            }
            "read" => {
                self.world().receipt(&node.user, &d["conv"], d["seq"].as_u64().unwrap(), true);
                self.notify_nodes();
                node.send(json!({"re": id, "ok": {}})).await;
            }
            "device.list" if self.world().garbled_replies => {
                let text = format!(r#"{{"re":{id},"ok":{{"devices":[1e400]}}}}"#);
                let _ = node.socket.send(Packet::Text(text.into())).await;
            }
            "device.list" => {
                let devices = json!([{"device": node.device, "acked_n": 1, "last_seen_ms": 2}]);
                node.send(json!({"re": id, "ok": {"devices": devices}})).await;
            }
            op if op.starts_with("group.") || op == "receipts" => {
                let answer = self.world().group(node, op, &d);
                self.notify_nodes();
                if let Some(mut answer) = answer {
                    answer["re"] = id;
                    node.send(answer).await;
                }
            }
            op => {
                let err = json!({"code": "unknown_op", "message": op, "retry": false});
                node.send(json!({"re": id, "err": err})).await;
            }
        }
    }

    fn attach(&self, node: &mut Node, d: &Value) -> Value {
        let mut world = self.world();
        world.auths.push(d.clone());
        node.user = d["token"].as_str().unwrap().to_owned();
        node.device = d["device"].as_str().unwrap().to_owned();
        let key = (node.user.clone(), node.device.clone());
        let acked = world.acked.get(&key).copied().unwrap_or(0);
        let epoch = format!("epoch-{}", world.epoch);
        let same = d["resume"]["epoch"] == json!(epoch);
        node.n = if same { d["resume"]["n"].as_u64().unwrap() } else { acked };
        let head = world.log(&node.user).len();
        let mut ok = json!({"user": node.user, "device": node.device, "epoch": epoch,
            "n": node.n, "head": head, "resumed": same});
        if !same && d["resume"].is_object() {
            ok["reason"] = json!("unknown_epoch");
        }
        ok
    }

    fn accept(&self, node: &Node, d: &Value) -> Option<Result<Value, Value>> {
        let mut world = self.world();
        let text = |key: &str| d[key].as_str().unwrap().to_owned();
        let (cid, to) = (text("cid"), text("to"));
        world.sends.push(cid.clone());
        world.predecessors.extend(d["after"].as_str().map(str::to_owned));
        if world.refuse_messages > 0 {
            world.refuse_messages -= 1;
            let fault = json!({"code": "unavailable", "message": "no majority", "retry": true,
                "retry_after_ms": 30});
            return Some(Err(fault));
        }
        if to == "u:nobody" {
            let fault = json!({"code": "not_found", "message": "no such user", "retry": false});
            return Some(Err(fault));
        }
        let key = (node.user.clone(), cid.clone());
        let dup = world.accepted.contains_key(&key);
        if !dup {
            world.store(node, d, &cid, &to);
        }
        let (mid, seq) = world.accepted[&key].clone();
        if world.lose_message_replies > 0 {
            world.lose_message_replies -= 1;
            return None;
        }
        Some(Ok(json!({"mid": mid, "seq": seq, "at": 5, "dup": dup})))
    }

    fn acknowledge(&self, node: &Node, d: &Value) {
        let Some(n) = d["n"].as_u64() else { return };
        let mut world = self.world();
        let key = (node.user.clone(), node.device.clone());
        let old = world.acked.insert(key, n).unwrap_or(0);
        let entries: Vec<Value> = world.log(&node.user).clone();
        for entry in entries.iter().take(n as usize).skip(old as usize) {
            if entry["ev"] == "message" {
                let seq = entry["d"]["seq"].as_u64().unwrap();
                world.receipt(&node.user, &entry["d"]["conv"], seq, false);
            }
        }
        drop(world);
        self.notify_nodes();
    }

    async fn deliver(&self, node: &mut Node) {
        if node.user.is_empty() {
            return;
        }
        loop {
            let n = node.n + 1;
            let garbled = self.world().garbled_events.get(&n).cloned();
            if let Some(text) = garbled.filter(|_| n as usize <= self.world().log(&node.user).len())
            {
                node.n = n;
                let _ = node.socket.send(Packet::Text(text.into())).await;
                continue;
            }
            let (entry, repeat_events) = {
                let mut world = self.world();
                let Some(mut entry) = world.log(&node.user).get(n as usize - 1).cloned() else {
                    return;
                };
                (entry["n"], entry["mark"]) = (json!(n), json!(100 + n));
                let lost = world.lose_events.remove(&(node.user.clone(), n));
                ((!lost).then_some(entry), world.repeat_events)
            };
            node.n = n;
            let Some(entry) = entry else { continue };
            if repeat_events {
                node.send(entry.clone()).await;
            }
            node.send(entry).await;
        }
    }
}

impl World {
    fn log(&mut self, user: &str) -> &mut Vec<Value> {
        self.logs.entry(user.to_owned()).or_default()
    }

    /// Appends an event to the log of a user.
    pub(super) fn append(&mut self, user: &str, ev: &str, d: Value) {
        self.log(user).push(json!({"ev": ev, "d": d}));
    }

    fn store(&mut self, node: &Node, d: &Value, cid: &str, to: &str) {
        let mid = format!("mid-{}-{}", node.user, self.accepted.len());
        let mut message = json!({"mid": mid, "conv": to, "from": node.user,
            "device": node.device, "at": 5, "kind": d["kind"], "body": d["body"]});
        let mut sent = json!({"mid": mid, "conv": to, "at": 5, "cid": cid, "device": node.device});
        let seq = if let Some(group) = to.strip_prefix("g:") {
            self.store_in_group(node, group, &message, &sent)
        } else {
            let seq = self.seqs.entry((node.user.clone(), to.to_owned())).or_default();
            *seq += 1;
            let seq = *seq;
            (message["seq"], sent["seq"]) = (json!(seq), json!(seq));
            message["conv"] = json!(format!("u:{}", node.user));
            self.append(&to[2..], "message", message);
            self.append(&node.user, "sent", sent);
            seq
        };
        self.accepted.insert((node.user.clone(), cid.to_owned()), (mid, seq));
    }

    fn receipt(&mut self, by: &str, conv: &Value, seq: u64, read: bool) {
        let conv = conv.as_str().unwrap();
        if let Some(group) = conv.strip_prefix("g:") {
            return self.group_receipt(by, group, seq, read);
        }
        let read = if read { seq } else { 0 };
        let d = json!({"conv": format!("u:{by}"), "by": by, "delivered": seq, "read": read,
            "at": 6});
        self.append(&conv[2..], "receipt", d);
    }
}

struct Node {
    socket: WebSocketStream<TcpStream>,
    packed: bool,
    user: String,
    device: String,
    n: u64,
}

impl Node {
    async fn send(&mut self, frame: Value) {
        let packet = if self.packed {
            Packet::Binary(rmp_serde::to_vec_named(&frame).unwrap().into())
        } else {
            Packet::Text(frame.to_string().into())
        };
        let _ = self.socket.send(packet).await;
    }
}

fn choose(
    request: &Request,
    mut response: Response,
    packed: &mut bool,
) -> Result<Response, ErrorResponse> {
    let offered = request.headers()["sec-websocket-protocol"].clone();
    *packed = offered == "rookery.v1.msgpack";
    response.headers_mut().insert("sec-websocket-protocol", offered);
    Ok(response)
}
