//! Domain: looks up the name of the server and that of this node, and asks who answers there.
//!
//! A node orders the certificate for its own name only after DNS leads there, and gives the name to
//! clients only with that certificate. So the operator can add the records at any time.

pub(in crate::node) mod identity;
pub(in crate::node) mod proxy;
mod rules;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use actors::facts::{self, Facts};
use actors::ids::NodeId;
use actors::map::{ClusterMap, Member};
use actors::{clock, store};
use futures_util::future::join_all;
use tokio::time::sleep;

use super::{View, lock};
use crate::addresses::{is_of_this_machine, source_for};
use crate::admin::{self, ClusterView, DomainView, MissingView, StatusSource};
use crate::config::{host_of_url, port_of_url};
use crate::dns::{Records, Zone};
use identity::Reply;
use rules::{Place, Survey, Verdict};

/// Time between two lookups while a record is dead or missing.
const SOON: Duration = Duration::from_secs(5);
/// Time after which such a trouble is looked up no more often than usual.
const SOON_FOR: Duration = Duration::from_secs(3_600);
/// Time between two lookups otherwise.
const EVERY: Duration = Duration::from_secs(60);
/// Maximum number of records that a node tests.
const RECORDS_MAX: usize = 64;
/// Empty file in the data directory: the node has reached itself through a router or a proxy.
const HAIRPIN: &str = "hairpin";

/// Results of the last lookups.
#[derive(Debug, Default)]
pub(super) struct Lookups {
    domain: Option<DomainView>,
    /// `node_url` of this node, if clients can use it.
    pub(super) node_url: Option<String>,
    /// Warning about a proxy that has stopped answering.
    proxy: Option<MissingView>,
}

impl View {
    /// Prepares the lookups. No order for the own name may precede the first one.
    pub(super) fn begin_lookups(&self) {
        let Some(url) = &self.node.node_url else { return };
        self.use_node_url(url, self.config.acme.is_none());
        lock(&self.lookups).domain = self.config.acme.as_ref().map(|_| self.unknown_domain());
    }

    /// Repeats the lookups. Ends at once without `[acme]` and without a watched proxy.
    pub(in crate::node) async fn watch_domain(self: Arc<Self>) {
        if proxy::is_watched(&self.config) {
            return self.watch_proxy().await;
        }
        let (mut due, mut last_right) = (clock::monotonic(), clock::monotonic());
        while self.config.acme.is_some() {
            let now = clock::monotonic();
            let is_right = admin::warnings(&self.cluster()).is_empty();
            if is_right {
                last_right = now;
            }
            if due <= now || !is_right && now < last_right + SOON_FOR {
                self.look_up().await;
                due = now + EVERY;
            }
            sleep(clock::until_multiple(SOON)).await;
        }
    }

    /// Returns the IP address of a machine: the one that it reports, or else the one that others dial.
    pub(super) fn address_of(&self, id: NodeId, node: &Member) -> Option<IpAddr> {
        let reported = self.router.fact_of(id, facts::ADDRESSES).and_then(|(present, _)| present);
        reported.or_else(|| ip_of(&node.contact.dial))
    }

    /// Adds the records of the domain, and the warnings about them and about outdated addresses.
    pub(super) fn add_domain(&self, map: &ClusterMap, view: &mut ClusterView) {
        view.domain.clone_from(&lock(&self.lookups).domain);
        view.warnings = admin::warnings(view);
        view.warnings.extend(lock(&self.lookups).proxy.clone());
        for (id, Member { name, .. }) in &map.nodes {
            match self.router.fact_of(*id, facts::ADDRESSES) {
                Some((Some(present), Some(outdated))) => {
                    view.warnings.insert(0, admin::outdated_address(name, outdated, present));
                }
                // Before its first lookup, advice about a node could name an outdated address.
                Some((None, _)) => view.warnings.retain(|it| !it.nodes.contains(name)),
                _ => {}
            }
        }
    }

    fn unknown_domain(&self) -> DomainView {
        let name = host_of_url(&self.node.url).to_owned();
        DomainView { name, has_node_names: self.node.node_url.is_some(), ..DomainView::default() }
    }

    async fn look_up(&self) {
        let name = host_of_url(&self.node.url);
        let zone = Zone::of(name).await;
        let Records { mut addresses, is_authoritative } = zone.look_up(name).await;
        addresses.truncate(RECORDS_MAX);
        let survey = self.survey(addresses).await;
        let addresses = (survey.present(), survey.outdated());
        self.router.add_facts(&Facts::default().with(facts::ADDRESSES, &addresses));
        if let Some(url) = &self.node.node_url {
            let own = zone.look_up(host_of_url(url)).await;
            let is_own = |ip: &IpAddr| {
                let is_configured = survey.configured.contains(ip) && addresses.1 != Some(*ip);
                is_configured || addresses.0 == Some(*ip) || is_of_this_machine(*ip)
            };
            // Without any answer, the resolver may have failed.
            if own.is_authoritative || !own.addresses.is_empty() || !survey.records.is_empty() {
                self.use_node_url(url, own.addresses.iter().any(is_own));
            }
        }
        let with = |verdict| {
            survey.records.iter().copied().filter(|ip| survey.verdict(*ip) == verdict).collect()
        };
        lock(&self.lookups).domain = Some(DomainView {
            addresses: survey.records.clone(),
            authoritative: Some(is_authoritative),
            silent: with(Verdict::Silent),
            strangers: with(Verdict::Stranger),
            unverified: with(Verdict::Unverified),
            ..self.unknown_domain()
        });
    }

    /// Asks who answers at the records, and at the configured addresses of this node.
    async fn survey(&self, records: Vec<IpAddr>) -> Survey {
        let map = self.router.nodes();
        let peer = |(id, node)| Some((self.address_of(id, node)?, self.router.is_up(id)));
        let configured = [self.node.turn_address, ip_of(&self.node.cluster_dial)];
        let mut survey = Survey {
            records,
            configured: configured.into_iter().flatten().filter(|ip| !ip.is_loopback()).collect(),
            peers: map.others(self.me).filter_map(peer).collect(),
            has_earlier_peer: map.others(self.me).any(|(id, _)| {
                self.router.is_up(id) && self.router.fact_of(id, facts::ADDRESSES).is_none()
            }),
            is_single: map.nodes.len() == 1,
            has_hairpin: self.node.data.join(HAIRPIN).exists(),
            ..Survey::default()
        };
        let all: BTreeSet<IpAddr> =
            survey.records.iter().chain(&survey.configured).copied().collect();
        let (own, others): (Vec<_>, Vec<_>) = all.iter().partition(|ip| is_of_this_machine(**ip));
        survey.places.extend(own.into_iter().map(|ip| (ip, Place::Here)));
        survey.sources = all.into_iter().filter_map(source_for).collect();
        let (name, port) = (host_of_url(&self.node.url), port_of_url(&self.node.url));
        let replies =
            join_all(others.iter().map(|ip| identity::ask(name, (*ip, port).into()))).await;
        let mut has_hairpin = false;
        for (ip, reply) in others.into_iter().zip(replies) {
            let place = self.place_of(&reply);
            if let (Place::Peer, Reply::Node(identity)) = (place, reply) {
                survey.seen.extend(identity.seen);
            }
            has_hairpin |= place == Place::Here;
            survey.places.insert(ip, place);
        }
        if has_hairpin && !survey.has_hairpin {
            self.note_hairpin().await;
        }
        survey
    }

    async fn note_hairpin(&self) {
        let data = self.node.data.clone();
        let write = move || store::replace(&data, HAIRPIN, b"");
        let _a_later_success_repeats_it = tokio::task::spawn_blocking(write).await;
    }

    fn place_of(&self, reply: &Reply) -> Place {
        let mut peers = self.router.peers().into_values().filter_map(|peer| peer.beat);
        match reply {
            Reply::Node(identity) if identity.is_of(self.router.boot()) => Place::Here,
            Reply::Node(identity) if peers.any(|beat| identity.is_of(beat.boot)) => Place::Peer,
            Reply::Node(_) => Place::ForeignNode,
            Reply::Other => Place::Other,
            Reply::Silent => Place::Silent,
            Reply::NoRoute => Place::NoRoute,
        }
    }

    fn use_node_url(&self, url: &str, leads_here: bool) {
        let is_usable =
            self.certificates.set_reachable(host_of_url(url), leads_here, self.router.agreed());
        let url = is_usable.then(|| url.to_owned());
        if std::mem::replace(&mut lock(&self.lookups).node_url, url.clone()) != url {
            self.router.report_node_url(&url);
        }
    }
}

/// Returns the IP address in `host:port`, unless the host is a name.
fn ip_of(dial: &str) -> Option<IpAddr> {
    dial.parse().ok().map(|dial: SocketAddr| dial.ip())
}
