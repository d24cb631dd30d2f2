//! Data directory: opens it, and finds the number of this node and the cluster map.
//!
//! | data directory | number and map |
//! |---|---|
//! | has a map | come from the directory. The list of nodes in the configuration is ignored |
//! | has data, but no map | come from the configuration, which must match the directory. Appended sections do not count |
//! | is empty | come from a running node. A node that its map lacks waits to be added. If no node answers, the cluster may be new, and the configuration counts |

use std::collections::BTreeSet;
use std::time::Duration;

use serde::de::DeserializeOwned;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::{Options, StartError, text};
use crate::cluster::Lookup;
use crate::codec;
use crate::facts;
use crate::ids::NodeId;
use crate::map::remote_lookup::{self, Answer, Candidate, Request};
use crate::map::{ClusterMap, Member};
use crate::store::{
    self, ExpectedIdentity, Identity, LostJournal, MapStore, REPLICAS_TO_SPARE_ONE, Recovery, Store,
};

/// Time for the first answer. Short, because the nodes of a new cluster all wait for it in vain.
const FIRST_ANSWER_WITHIN: Duration = Duration::from_millis(300);
/// Time for all later answers.
pub(super) const ANSWER_WITHIN: Duration = Duration::from_secs(3);
/// Time between two lookups.
pub(super) const LOOK_UP_EVERY: Duration = Duration::from_secs(1);
/// Number of lookups after which a waiting node repeats its log line.
pub(super) const LOG_EVERY: u64 = 300;

/// Open data directory, with the place of its node in the cluster.
pub(super) struct DataDir {
    pub(super) me: NodeId,
    pub(super) map: ClusterMap,
    pub(super) store: Store,
    pub(super) recovery: Recovery,
}

/// Opens the data directory. Waits until the node is added, if the cluster runs without it.
pub(super) async fn locate(options: &Options) -> Result<DataDir, StartError> {
    let data = options.data.clone();
    let place = tokio::task::spawn_blocking(move || store::read_place(&data)).await;
    let (identity, map) = place.map_err(text)??;
    if let Some((identity, map)) = identity.clone().zip(map) {
        return reopen(options, identity, map).await;
    }
    let used = identity.filter(|_| !store::is_unused(&options.data));
    let map = first_map(options, used.as_ref().map_or(&[], |identity| &identity.is.members));
    let (store, recovery) = open(options, wanted(options, options.me, &map), &map).await?;
    let mut located = DataDir { me: options.me, map, store, recovery };
    if located.store.incarnations.is_unused()
        && let Some((me, map)) = wait(options, &located).await?
    {
        located.store.renumber(&options.data, &wanted(options, me, &map))?;
        if !map.is_first() {
            MapStore::of(&options.data).keep(&map)?;
        }
        (located.me, located.map) = (me, map);
    }
    Ok(located)
}

/// Returns the map of the configuration. Leaves out sections that were appended after those of the
/// `founders`, if this node is one of them.
fn first_map(options: &Options, founders: &[String]) -> ClusterMap {
    let names: Vec<String> = options.members.iter().map(|member| member.name.clone()).collect();
    let is_founder = names.starts_with(founders) && founders.contains(&options.contact().name);
    let count = if is_founder { founders.len() } else { names.len() };
    if count < names.len() {
        let appended = names[count..].join(" ");
        tracing::warn!(
            "the cluster lacks nodes of the configuration: run `rookery nodes add {appended}`"
        );
    }
    ClusterMap::first(options.members[..count].to_vec(), options.shards, options.replicas)
}

/// Opens a data directory that has a map.
async fn reopen(
    options: &Options,
    identity: Identity,
    map: ClusterMap,
) -> Result<DataDir, StartError> {
    let (me, name) = (identity.is.node_id, &options.contact().name);
    let member = map.nodes.get(&me).ok_or(StartError::Removed)?;
    let node = if member.is_called(name) { identity.is.node.clone() } else { name.clone() };
    let wanted = ExpectedIdentity {
        node,
        members: identity.is.members.clone(),
        ..wanted(options, me, &map)
    };
    identity.check(&options.data, &wanted)?;
    let is_listed = |member: &&Member| options.members.iter().any(|it| member.is_called(&it.name));
    let missing = map.nodes.values().filter(|member| member.role.stays() && !is_listed(member));
    let missing: Vec<&str> = missing.map(|member| member.name.as_str()).collect();
    if !missing.is_empty() && options.peers.is_empty() {
        tracing::warn!(
            missing = missing.join(", "),
            "the configuration lacks nodes of the cluster: add their [[node]] sections, so that this \
             node finds them after the loss of its disk"
        );
    }
    let (store, recovery) = open(options, wanted, &map).await?;
    Ok(DataDir { me, map, store, recovery })
}

fn wanted(options: &Options, me: NodeId, map: &ClusterMap) -> ExpectedIdentity {
    ExpectedIdentity {
        cluster: options.cluster.clone(),
        node: options.contact().name.clone(),
        node_id: me,
        shards: options.shards,
        members: map.founders.clone(),
    }
}

/// Opens the data directory. A lost journal is an error only if the other nodes cannot restore it.
async fn open(
    options: &Options,
    wanted: ExpectedIdentity,
    map: &ClusterMap,
) -> Result<(Store, Recovery), StartError> {
    let is_new = !options.data.join("node.id").exists();
    let (data, mut store) = (options.data.clone(), options.store.clone());
    if map.replicas() >= usize::from(REPLICAS_TO_SPARE_ONE) && !map.is_changing {
        store.lost_journal = LostJournal::NewIncarnation;
    }
    let opened = tokio::task::spawn_blocking(move || Store::open(&data, &wanted, store)).await;
    let opened = opened.map_err(text)??;
    opened.0.checkpoints.require_writable()?;
    if is_new {
        let directory = std::path::absolute(&options.data).unwrap_or_else(|_| options.data.clone());
        tracing::warn!(
            directory = %directory.display(),
            "the data directory was empty: this node starts without data. If it had data before, \
             stop it and correct `data` in the configuration"
        );
    }
    Ok(opened)
}

/// Asks the other nodes until their map has this node. Returns `None` if none answers.
async fn wait(
    options: &Options,
    located: &DataDir,
) -> Result<Option<(NodeId, ClusterMap)>, StartError> {
    let mut addresses = dials(&located.map, options.me);
    addresses.extend(options.peers.iter().cloned());
    if addresses.is_empty() {
        return Ok(None);
    }
    let (lookup, contact) = (Lookup::new(&options.cookie)?, options.contact());
    let (mut has_cluster, mut request) = (
        options.joins || !options.peers.is_empty(),
        Request { cluster: options.cluster.clone(), grown_from: None, waiting: None },
    );
    for round in 0_u64.. {
        let within = if has_cluster { ANSWER_WITHIN } else { FIRST_ANSWER_WITHIN };
        let answers = ask_all(&lookup, &addresses, &request, within).await;
        match answers.into_iter().map(|answer| answer.map).max_by_key(|map| map.version) {
            None if !has_cluster => break,
            None => {}
            Some(map) if map.is_first() && map.find(&contact.name).is_some() => {
                return Ok(Some((options.me, first_map(options, &map.founders))));
            }
            Some(map) if map.shards() != options.shards => {
                return Err(StartError::Shards { own: options.shards, theirs: map.shards() });
            }
            Some(map) => match map.find(&contact.name) {
                Some(me) => return Ok(Some((me, map))),
                None => addresses.extend(dials(&map, NodeId(0))),
            },
        }
        has_cluster = true;
        if round % LOG_EVERY == 0 {
            let name = &contact.name;
            tracing::warn!(
                "the cluster runs without this node: add it with `rookery nodes add {name}`"
            );
        }
        let waiting = Candidate {
            contact: contact.clone(),
            directory: located.store.incarnations.directory.0,
            free_bytes: store::free_bytes(&options.data),
            newest_level: options.settings.levels.newest(),
            zone: options.facts.get(facts::ZONE),
        };
        if request.waiting.replace(waiting).is_some() {
            sleep(LOOK_UP_EVERY).await;
        }
    }
    Ok(None)
}

fn dials(map: &ClusterMap, but: NodeId) -> BTreeSet<String> {
    map.others(but).map(|(_, member)| member.contact.dial.clone()).collect()
}

/// Asks all addresses for their map.
pub(super) async fn ask_all(
    lookup: &Lookup,
    addresses: &BTreeSet<String>,
    request: &Request,
    within: Duration,
) -> Vec<Answer> {
    ask_for(lookup, addresses, remote_lookup::VERSION, &request.seal(), within).await
}

/// Sends a sealed request to all addresses at once. Returns the answers that arrive in time, and not
/// long after the first one. The other requests continue, because they announce a waiting node.
pub(super) async fn ask_for<T: DeserializeOwned + Send + 'static>(
    lookup: &Lookup,
    addresses: &BTreeSet<String>,
    version: u8,
    request: &[u8],
    within: Duration,
) -> Vec<T> {
    let mut asked = JoinSet::new();
    for address in addresses {
        let address = address.clone();
        let (lookup, request) = (lookup.clone(), request.to_vec());
        asked.spawn(async move {
            let answer = timeout(within, lookup.ask(&address, &request)).await.ok()?.ok()?;
            codec::open(version, &answer).ok()
        });
    }
    let (mut answers, mut wait) = (Vec::new(), within);
    while let Ok(Some(answer)) = timeout(wait, asked.join_next()).await {
        answers.extend(answer.ok().flatten());
        wait = if answers.is_empty() { within } else { FIRST_ANSWER_WITHIN };
    }
    asked.detach_all();
    answers
}
