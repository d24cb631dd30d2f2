//! Join: gives a new machine the settings of the cluster for a token, and adds its node.
//!
//! Promises  secrets go only to the first machine that uses a token, and only through TLS. Each step
//!           can be repeated at any node. The audit log has each token, its use, and each refusal.
//! Never     stores a token: the register has only its hash.

mod forms;
mod ports;
mod rules;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use actors::router::Router as Cluster;
use aws_lc_rs::digest::{SHA256, digest};
use axum::body::Body;
use axum::extract::State;
use axum::http::Request;
use axum::routing::post;
use axum::{Json, Router};
use bytes::Bytes;
use rand::Rng;
use serde_json::{Value, json};

use super::Nodes;
use super::json_register::JsonRegister;
use crate::api::{Code, Problem, SharedApi, in_common, input, peer_of};
use crate::audit::{self, Event};
use crate::config::{self, Config, host_of};
use rules::{Caller, Refused, Tokens};

pub use forms::{
    JoinPreview, JoinProbe, JoinRequest, JoinSettings, JoinStep, JoinToken, Machine,
    NodeInvitation, NodeInvitationRequest,
};
pub use ports::Port;

/// Path for the requests of joining machines, at the address for clients.
pub const PATH: &str = "/nodes/join";
/// Maximum number of ports in one test.
const PORTS_MAX: usize = 8;

/// Service for joining machines on one node.
pub(crate) struct Joins {
    config: Config,
    own: config::Node,
    cluster: Cluster,
    nodes: Arc<Nodes>,
    api: SharedApi,
    tokens: JsonRegister<Tokens>,
}

impl From<Refused> for Problem {
    fn from(refused: Refused) -> Self {
        Self::new(Code::Forbidden, refused.to_string()).because("token")
    }
}

impl Joins {
    pub(crate) fn new(
        config: &Config,
        own: &config::Node,
        cluster: &Cluster,
        nodes: Arc<Nodes>,
        api: SharedApi,
    ) -> Arc<Self> {
        let (config, own, tokens) =
            (config.clone(), own.clone(), JsonRegister::new(cluster, "join/1"));
        Arc::new(Self { config, own, cluster: cluster.clone(), nodes, api, tokens })
    }

    /// Returns the call of operators. It checks no token: the caller adds this.
    pub(crate) fn operator_routes(self: &Arc<Self>) -> Router {
        Router::new().route("/admin/nodes/invitations", post(invite)).with_state(Arc::clone(self))
    }

    /// Returns the call of joining machines. Only with `[acme]`, where `listen` is always encrypted.
    pub(crate) fn client_routes(self: &Arc<Self>) -> Router {
        if self.config.acme.is_none() {
            return Router::new();
        }
        in_common(Router::new().route(PATH, post(step)), &self.api).with_state(Arc::clone(self))
    }

    async fn invite(&self, replaces: Option<&String>) -> Result<NodeInvitation, Problem> {
        let replaces =
            self.check(replaces).map_err(|detail| Problem::new(Code::Conflict, detail))?;
        let token = JoinToken { secret: rand::rng().random(), address: self.own.public_address() };
        let now = self.cluster.agreed();
        let issue =
            |tokens: &mut Tokens| Ok(tokens.issue(hash(&token.secret), replaces.clone(), now));
        let until = self.tokens.update(issue).await?;
        Ok(NodeInvitation { token: token.to_string(), expires_at: until.0 })
    }

    /// Refuses an invitation that could not succeed. Returns the name of the replaced node in the map.
    fn check(&self, replaces: Option<&String>) -> Result<Option<String>, String> {
        if self.config.acme.is_none() || self.own.node_url.is_none() || !self.own.expects_peers {
            return Err("this node is not prepared for others; run `sudo rookery nodes invite` on its machine".into());
        }
        let map = self.cluster.nodes();
        let Some(name) = replaces else {
            let down = map.staying().into_iter().find(|node| !self.cluster.is_up(*node));
            return down.map(|node| map.name(node)).map_or(Ok(None), |name| {
                Err(format!(
                    "node {name} is down; start it, or replace it: `rookery nodes invite {name}`"
                ))
            });
        };
        self.check_lost(name).map(Some)
    }

    /// Returns the name in the map of a node that a machine can replace.
    fn check_lost(&self, name: &str) -> Result<String, String> {
        let map = self.cluster.nodes();
        match map.find(name).filter(|node| map.stays(*node)) {
            None => Err(format!("the cluster has no node `{name}`; `rookery nodes` lists the nodes")),
            Some(node) if self.cluster.is_up(node) => {
                Err(format!("node {name} is running; only a node that is down can be replaced"))
            }
            Some(_) if map.is_first() => {
                Err("these nodes share one configuration; see \"Replace a node\" in docs/operate/nodes.md".into())
            }
            Some(node) => Ok(map.name(node)),
        }
    }

    async fn step(&self, request: JoinRequest, from: IpAddr) -> Result<Value, Problem> {
        let JoinRequest { secret, machine, step } = request;
        let address = (!matches!(step, JoinStep::Probe(_))).then_some(from);
        let caller = Caller { secret: hash(&secret), machine: hash(machine.as_bytes()), address };
        let now = self.cluster.agreed();
        let admit = |tokens: &mut Tokens| {
            let token = tokens.admit(&caller, now)?;
            // The lost node can have returned.
            if let Some(name) = token.name.as_ref().filter(|_| !token.is_claimed()) {
                self.check_lost(name).map_err(|detail| Problem::new(Code::Conflict, detail))?;
            }
            Ok(token.name.clone())
        };
        let name = self.tokens.update(admit).await?;
        Ok(match step {
            JoinStep::Preview => {
                json!(JoinPreview { time: now.0, seen: from, machines: self.machines() })
            }
            JoinStep::Probe(ports) => {
                let closed = Port::closed(&ports[..ports.len().min(PORTS_MAX)]).await;
                json!(JoinProbe { closed, own: Port::all_of(&self.own) })
            }
            JoinStep::Claim(wanted) => json!(self.claim(&caller, wanted.as_deref()).await?),
            JoinStep::Add => json!(self.add(name.ok_or(Refused::Unknown)?).await?),
        })
    }

    fn machines(&self) -> Vec<Machine> {
        let map = self.cluster.nodes();
        let running =
            map.nodes.iter().filter(|(id, _)| map.stays(**id) && self.cluster.is_up(**id));
        let machine = |(_, node): (_, &actors::map::Member)| Machine {
            name: node.name.clone(),
            host: host_of(&node.contact.dial).to_owned(),
            url: node.contact.url.clone(),
        };
        running.map(machine).collect()
    }

    async fn claim(&self, caller: &Caller, wanted: Option<&str>) -> Result<JoinSettings, Problem> {
        if let Some(name) = wanted.filter(|name| !config::is_name(name)) {
            return Err(Problem::field("name", &config::not_a_name(name)));
        }
        let (map, now) = (self.cluster.nodes(), self.cluster.agreed());
        let is_member = |name: &str| map.find(name).is_some();
        let name =
            self.tokens.update(|tokens| Ok(tokens.claim(caller, wanted, is_member, now)?)).await?;
        record("join_node", Ok(()), Some(&name));
        let issuer = self.config.auth.issuer.as_ref();
        let named = [
            (
                "acme.root_certificate",
                self.config.acme.as_ref().and_then(|it| it.root_certificate.as_ref()),
            ),
            ("auth.issuer.jwks", issuer.and_then(|it| it.jwks.as_ref())),
            ("auth.issuer.public_key", issuer.and_then(|it| it.public_key.as_ref())),
        ];
        let mut files = BTreeMap::new();
        for (key, file) in named.into_iter().filter_map(|(key, file)| Some((key, file?))) {
            files.insert(key.to_owned(), read(file)?);
        }
        let config = read(self.config.file.as_deref().ok_or_else(Problem::internal)?)?;
        let others = map.nodes.values().filter(|node| !node.is_called(&name));
        let peers = others.map(|node| node.contact.dial.clone()).collect();
        Ok(JoinSettings { name, config, files, peers })
    }

    /// Adds a waiting node, and returns its name. The successor of a lost one needs no change.
    async fn add(&self, name: String) -> Result<String, Problem> {
        if self.cluster.nodes().find(&name).is_none() {
            self.nodes.grow(name.clone(), self.config.cluster.replicas).await?;
            record("change_nodes", Ok(()), Some(&name));
        }
        Ok(name)
    }
}

fn hash(secret: &[u8]) -> rules::Hash {
    data_encoding::HEXLOWER.encode(digest(&SHA256, secret).as_ref())
}

fn read(file: &Path) -> Result<String, Problem> {
    std::fs::read_to_string(file).map_err(|error| {
        Problem::new(
            Code::Unavailable,
            format!("the inviting node cannot read {}: {error}", file.display()),
        )
    })
}

fn record(event: &str, result: Result<(), &Problem>, machine: Option<&str>) {
    let result = result.map_or_else(|problem| problem.code().as_str(), |()| "ok");
    audit::record(Event { by: "operator", event, result, machine, ..Event::default() });
}

/// Creates a join token for one machine, valid for an hour.
///
/// `replaces` names a lost node that the machine replaces.
#[utoipa::path(
    post,
    path = "/admin/nodes/invitations",
    operation_id = "invite_node",
    tag = "cluster",
    request_body = NodeInvitationRequest,
    responses((status = 200, description = "The token.", body = NodeInvitation)),
    extensions(("x-codes" = json!(["conflict"]))),
)]
async fn invite(
    State(joins): State<Arc<Joins>>,
    body: Bytes,
) -> Result<Json<NodeInvitation>, Problem> {
    let NodeInvitationRequest { replaces } = input::object(&body)?;
    let invited = joins.invite(replaces.as_ref()).await;
    record("invite_node", invited.as_ref().map(drop), replaces.as_deref());
    invited.map(Json)
}

async fn step(
    State(joins): State<Arc<Joins>>,
    request: Request<Body>,
) -> Result<Json<Value>, Problem> {
    let from = peer_of(&request).ok_or_else(Problem::internal)?.ip().to_canonical();
    let (bytes, _permit) = joins.api.body(request).await?;
    let answer = joins.step(input::object(&bytes)?, from).await;
    if let Some(problem) = answer.as_ref().err().filter(|it| it.code() == Code::Forbidden) {
        record("join_node", Err(problem), None);
    }
    answer.map(Json)
}
