//! Nodes: an operator lists the nodes of the cluster, and adds, removes or renames them.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use actors::ids::NodeId;
use actors::map::rules::{self, Plan, Refused, Request, Situation};
use actors::map::{self, ClusterMap, Role};
use actors::message::Refusal;
use actors::router::Router as Cluster;
use axum::extract::State;
use axum::routing::{get, post};
use axum::{Json, Router};
use bytes::Bytes;

use super::nodes_view::{MemberState, MemberView, NodesChange, NodesView, PlanView};
use super::view::{ClusterView, NodeView};
use super::{FilesView, StatusSource, full_disks, lost_majority};
use crate::api::{Code, Problem, input};
use crate::config;

/// Time for the commit of a new map.
const COMMIT_WITHIN: Duration = Duration::from_secs(10);
/// Time between two looks at the map after its commit.
const POLL: Duration = Duration::from_millis(10);
/// Rough speed of a new replica, in bytes per second, for the estimate in a plan.
const COPIED_PER_SECOND: u64 = 20 << 20;
/// Rough number of replicas that get or lose their vote in a second, for the same estimate.
const MOVED_PER_SECOND: u64 = 8;
/// Time between two attempts to adopt the first zones.
const ADOPT_EVERY: Duration = Duration::from_millis(500);
/// Size of the moved shards from which the first zones need an operator, in bytes.
const UNATTENDED_BYTES_MAX: u64 = 1 << 30;
/// Number of stored files from which the first zones need an operator.
const UNATTENDED_FILES_MAX: u64 = 1_000;

/// Planner of the changes of the nodes.
pub struct Nodes {
    cluster: Cluster,
    /// Data directory of this node.
    data: PathBuf,
    observed: Arc<dyn StatusSource>,
    media: config::Media,
}

/// Lists the nodes of the cluster map.
#[utoipa::path(
    get,
    path = "/admin/nodes",
    operation_id = "list_nodes",
    tag = "cluster",
    responses((status = 200, description = "The nodes.", body = NodesView)),
)]
async fn list(State(nodes): State<Arc<Nodes>>) -> Json<NodesView> {
    nodes.observed.count_files().await;
    let (map, situation) = (nodes.cluster.nodes(), nodes.cluster.situation());
    // The files are read after the map, so their count is never for an earlier version.
    let (mut view, status) = (view(&map, &situation), nodes.observed.cluster());
    for node in &mut view.nodes {
        node.empty = status.nodes.iter().any(|it| it.name == node.name && it.empty);
    }
    view.lost_majority = lost_majority(&status).map(|(text, it)| format!("{text}\n  to do: {it}"));
    view.files = status.files;
    view.node = map.name(nodes.cluster.me());
    if map.is_changing {
        view.shards_in_place = rules::settled(&map, &nodes.cluster.moves());
    }
    let waiting = situation.waiting.into_iter().map(|waiting| MemberView {
        name: waiting.contact.name,
        zone: waiting.zone,
        state: MemberState::Waiting,
        up: true,
        dial: waiting.contact.dial,
        admin_url: waiting.contact.admin_url,
        free_bytes: waiting.free_bytes,
        ..MemberView::default()
    });
    view.nodes.extend(waiting);
    Json(view)
}

/// Previews a membership change without applying it.
#[utoipa::path(
    post,
    path = "/admin/nodes/plan",
    operation_id = "plan_nodes",
    tag = "cluster",
    request_body = NodesChange,
    responses((status = 200, description = "The plan.", body = PlanView)),
    extensions(("x-codes" = json!(["conflict"]))),
)]
async fn plan(State(nodes): State<Arc<Nodes>>, body: Bytes) -> Result<Json<PlanView>, Problem> {
    Ok(Json(nodes.plan(&nodes.cluster.nodes(), input::value(&body)?).await?.1))
}

/// Adds, removes or renames nodes, or moves shards.
///
/// Takes `add` and `remove` (lists of names), `rename` (old and new name), `copies`, or `rebalance`
/// (`true`). To make the change conditional, pass the plan's `version`, and in `lost` the names of
/// its lost nodes.
#[utoipa::path(
    post,
    path = "/admin/nodes",
    operation_id = "change_nodes",
    tag = "cluster",
    request_body = NodesChange,
    responses((status = 200, description = "The change has begun.", body = PlanView)),
    extensions(("x-codes" = json!(["conflict"]))),
)]
async fn change(State(nodes): State<Arc<Nodes>>, body: Bytes) -> Result<Json<PlanView>, Problem> {
    nodes.change(&nodes.cluster.nodes(), input::value(&body)?).await.map(Json)
}

impl Nodes {
    /// Creates the planner of one node.
    #[must_use]
    pub fn new(
        config: &config::Config,
        own: &config::Node,
        cluster: Cluster,
        observed: Arc<dyn StatusSource>,
    ) -> Arc<Self> {
        Arc::new(Self { cluster, data: own.data.clone(), observed, media: config.media.clone() })
    }

    /// Returns the calls about the nodes. They check no token: the caller adds this.
    pub fn routes(self: Arc<Self>) -> Router {
        Router::new()
            .route("/admin/nodes", get(list).post(change))
            .route("/admin/nodes/plan", post(plan))
            .with_state(self)
    }

    /// Gives a new or small cluster its configured zones. Ends with the first change of the map.
    pub(crate) async fn adopt_first_zones(self: Arc<Self>) {
        let cluster = &self.cluster;
        while cluster.map().is_first() && cluster.configured_zones().of(cluster.me()).is_some() {
            tokio::time::sleep(ADOPT_EVERY).await;
            let map = cluster.nodes();
            if !self.may_adopt_zones(&map) {
                continue;
            }
            self.observed.count_files().await;
            let Some(files) = self.observed.cluster().files.filter(|files| !files.counting) else {
                continue;
            };
            let situation = self.situation(&map).await;
            let is_small = |plan: &Plan| {
                describe(&map, plan, &situation).bytes < UNATTENDED_BYTES_MAX
                    && files.stored < UNATTENDED_FILES_MAX
            };
            match rules::plan(&map, &Request::Rebalance, &situation) {
                Ok(plan) if is_small(&plan) => {
                    if cluster.change_map(plan.map, COMMIT_WITHIN).await.is_ok() {
                        return tracing::info!("zones adopted");
                    }
                }
                Err(refused) if refused.is_temporary() => {}
                _ => return tracing::warn!("zones not in effect: run `rookery nodes rebalance`"),
            }
        }
    }

    /// Returns whether this node leads the shard of an unchanged map, and all nodes have a zone.
    fn may_adopt_zones(&self, map: &ClusterMap) -> bool {
        let (cluster, zones) = (&self.cluster, self.cluster.configured_zones());
        map.is_first()
            && cluster.serving_leader(map::SHARD).is_some_and(|(_, node)| node == cluster.me())
            && map.nodes.keys().all(|node| zones.of(*node).is_some())
    }

    /// Begins the addition of a node. A cluster that has shrunk to one copy returns to `copies`.
    pub(super) async fn grow(&self, name: String, copies: u16) -> Result<PlanView, Problem> {
        let mut map = Arc::unwrap_or_clone(self.cluster.nodes());
        if map.copies == 1 {
            map.copies = copies;
        }
        self.change(&map, NodesChange { add: vec![name], ..NodesChange::default() }).await
    }

    /// Begins a change of a map.
    async fn change(&self, map: &ClusterMap, asked: NodesChange) -> Result<PlanView, Problem> {
        let (map, plan) = self.plan(map, asked).await?;
        let version = map.version;
        self.cluster.change_map(map, COMMIT_WITHIN).await.map_err(|refusal| match refusal {
        Refusal::Conflict => outdated(),
        _ => {
            let detail = "no answer from the leader of shard 0; see with `rookery nodes` whether \
                          the change has begun, and otherwise repeat it";
            Problem::new(Code::Unavailable, detail)
        }
    })?;
        // The next request to this node must see the change.
        let adopted = async {
            while self.cluster.map().version < version {
                tokio::time::sleep(POLL).await;
            }
        };
        let _committed_anyway = tokio::time::timeout(COMMIT_WITHIN, adopted).await;
        Ok(plan)
    }

    /// Returns the next map for a request, and its description.
    async fn plan(
        &self,
        map: &ClusterMap,
        mut asked: NodesChange,
    ) -> Result<(ClusterMap, PlanView), Problem> {
        if asked.version.is_some_and(|version| version != map.version) {
            return Err(outdated());
        }
        let situation = self.situation(map).await;
        let lost = asked.lost.take();
        let plan = rules::plan(map, &request(asked)?, &situation).map_err(refused)?;
        let mut view = describe(map, &plan, &situation);
        self.observed.count_files().await;
        let copies = (self.media.copies_under(map), self.media.copies_under(&plan.map));
        view.file_copies = self.media.bucket.is_none().then_some(copies);
        let cluster = self.observed.cluster();
        if situation.up.len() == map.nodes.len() {
            check_space(&plan.map, &cluster)?;
        }
        include_files(&mut view, &cluster.files.unwrap_or_default());
        if let Some(name) = lost.and_then(|lost| view.lost().find(|it| !lost.contains(it))) {
            let detail = format!(
                "node {name} has gone down since this plan was made; start it, or repeat the \
                 command to remove it without its files"
            );
            return Err(Problem::new(Code::Conflict, detail));
        }
        Ok((plan.map, view))
    }

    /// Returns the state of the cluster. The shards of this node stand for the size of all.
    async fn situation(&self, map: &ClusterMap) -> Situation {
        let data = self.data.clone();
        let measure =
            move || (actors::store::checkpoint_bytes(&data), actors::store::free_bytes(&data));
        let (bytes, free) = tokio::task::spawn_blocking(measure).await.unwrap_or((Ok(0), None));
        let own_shards = map.shards_of(self.cluster.me()).max(1) as u64;
        let reported = self.cluster.metrics().into_iter().filter_map(|(node, (_, values))| {
            let (_, free) = values.iter().find(|(name, _)| name == "rookery_disk_free_bytes")?;
            Some((node, *free as u64))
        });
        // Shards rise one by one, so some can have a level as soon as it is due.
        let lowest = self.observed.cluster().level.map_or(0, |level| level.current);
        let due = self.cluster.levels().next(lowest, false, self.cluster.running());
        Situation {
            level: due.unwrap_or(lowest),
            shard_bytes: bytes.unwrap_or_default() / own_shards,
            free_bytes: reported.chain(free.map(|free| (self.cluster.me(), free))).collect(),
            ..self.cluster.situation()
        }
    }
}

/// Refuses a change in which a node stays that waits for disk space. It would stop the chat, or never end.
fn check_space(next: &ClusterMap, cluster: &ClusterView) -> Result<(), Problem> {
    let stays = |name: &str| next.staying().into_iter().any(|node| next.name(node) == name);
    let mut paused = cluster.nodes.iter().filter(|node| full_disks::waits_for_space(node));
    let Some(NodeView { name, .. }) = paused.find(|node| next.is_changing && stays(&node.name))
    else {
        return Ok(());
    };
    let detail = format!(
        "node {name} waits for disk space; free some there first, or run \
         `rookery nodes replace {name} --by NEW`"
    );
    Err(Problem::new(Code::Conflict, detail))
}

fn request(asked: NodesChange) -> Result<Request, Problem> {
    let NodesChange { add, remove, rename, copies, rebalance, .. } = asked;
    match (add.is_empty() && remove.is_empty(), rename, copies, rebalance) {
        (false, None, None, false) => Ok(Request::Nodes { add, remove }),
        (true, Some((_, to)), None, false) if !config::is_name(&to) => {
            Err(Problem::new(Code::BadRequest, format!("the new name {}", config::not_a_name(&to))))
        }
        (true, Some((from, to)), None, false) => Ok(Request::Rename { from, to }),
        (true, None, None, true) => Ok(Request::Rebalance),
        (true, None, Some(copies), false) => Ok(Request::Copies(copies)),
        _ => {
            let detail = "invalid request body: send `add` and `remove`, or `rename`, or `copies`, \
                          or `rebalance`";
            Err(Problem::new(Code::BadRequest, detail))
        }
    }
}

fn refused(refused: Refused) -> Problem {
    let code = if refused.is_temporary() { Code::Conflict } else { Code::BadRequest };
    Problem::new(code, refused.to_string())
}

fn outdated() -> Problem {
    let detail = "the nodes have changed since this plan was made; look at `rookery nodes`, and \
                  repeat the command if it is still needed";
    Problem::new(Code::Conflict, detail)
}

fn view(map: &ClusterMap, situation: &Situation) -> NodesView {
    let member = |(node, member): (&NodeId, &map::Member)| MemberView {
        name: member.name.clone(),
        zone: map.zones.of(*node).map(str::to_owned),
        state: match member.role {
            Role::Member => MemberState::Member,
            Role::Joining => MemberState::Joining,
            Role::Leaving => MemberState::Leaving,
            Role::Lost => MemberState::Lost,
        },
        up: situation.up.contains(node),
        standby: map.standby == Some(*node),
        dial: member.contact.dial.clone(),
        admin_url: member.contact.admin_url.clone(),
        shards: map.shards_of(*node),
        ..MemberView::default()
    };
    NodesView {
        node: String::new(),
        version: map.version,
        copies: map.replicas(),
        changing: map.is_changing,
        shards: map.placement.len(),
        shards_in_place: map.placement.len(),
        nodes: map.nodes.iter().map(member).collect(),
        ..NodesView::default()
    }
}

fn describe(before: &ClusterMap, plan: &Plan, situation: &Situation) -> PlanView {
    let mut nodes = view(&plan.map, situation).nodes;
    for (node, view) in plan.map.nodes.keys().zip(&mut nodes) {
        view.up |= !before.nodes.contains_key(node);
        view.receives = plan.receives.get(node).copied();
        view.free_bytes = plan.free_bytes.get(node).copied();
    }
    let moves = plan.receives.values().sum::<usize>();
    let bytes = situation.shard_bytes * moves as u64;
    let has_joined = |node: &NodeId| before.nodes[node].role != Role::Joining;
    let is_down = |node: &NodeId| has_joined(node) && !situation.up.contains(node);
    let voters = before.placement.values();
    let down = voters.map(|voters| voters.iter().filter(|node| is_down(node)).count());
    // A shard with 2 f + 1 voters survives f failures.
    let survived = |copies: usize| copies.saturating_sub(1) / 2;
    let least = survived(before.replicas().min(plan.map.replicas()));
    PlanView {
        version: before.version,
        nodes,
        copies_before: before.replicas(),
        copies: plan.map.replicas(),
        moves,
        bytes,
        seconds: 3 + (moves as u64).div_ceil(MOVED_PER_SECOND) + bytes / COPIED_PER_SECOND,
        shards_short: down.clone().filter(|down| *down > 0).count(),
        survives_meanwhile: least.saturating_sub(down.max().unwrap_or_default()),
        survives: survived(plan.map.replicas()),
        spare_zones: (!plan.map.zones.is_empty())
            .then(|| plan.map.spare_zones().into_iter().map(str::to_owned).collect()),
        ..PlanView::default()
    }
}

/// Lowers the promises of a plan to the failures that the files survive, too.
fn include_files(plan: &mut PlanView, files: &FilesView) {
    plan.files_unreachable = files.unreachable;
    let after = plan.file_copies.map(|(_, after)| after);
    let survived = |nodes: usize, copies: usize| nodes.min(copies.saturating_sub(1));
    plan.survives = after.into_iter().fold(plan.survives, survived);
    if after == Some(1) {
        plan.spare_zones.iter_mut().for_each(Vec::clear);
    }
    let meanwhile = after.into_iter().chain(files.fewest_copies);
    plan.survives_meanwhile = meanwhile.fold(plan.survives_meanwhile, survived);
}
