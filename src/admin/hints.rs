//! Hints: advice of `rookery status` that causes no alert, and does not stop the heartbeat.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use super::safety::DomainView;
use super::view::{ClusterView, MissingView, Part};
use crate::config::Config;

/// Text and action of a hint.
pub(super) type Hint = (String, &'static str);

/// Present hint of each service of a node.
#[derive(Clone, Default)]
pub(crate) struct Hints(Arc<Mutex<BTreeMap<&'static str, Option<Hint>>>>);

impl Hints {
    pub(super) fn set(&self, service: &'static str, hint: Option<Hint>) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(service, hint);
    }

    /// Returns the hints of the services, and those that follow from a view.
    pub(crate) fn all(&self, view: &ClusterView, config: &Config) -> Vec<MissingView> {
        let services = self.0.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let domain = view.domain.iter().flat_map(|domain| [resolver(domain), unverified(domain)]);
        let all = services.into_values().chain(domain).chain([one_copy(view, config)]).flatten();
        all.map(|(text, action)| MissingView::new(Part::Settings, &[], text, action.to_owned()))
            .collect()
    }
}

fn resolver(DomainView { name, addresses, authoritative, .. }: &DomainView) -> Option<Hint> {
    authoritative.filter(|is_authoritative| !is_authoritative)?;
    let result = if addresses.is_empty() { ", which has no address for it" } else { "" };
    let text = format!(
        "no name server of {name} has answered, so the node has asked the resolver of its machine{result}"
    );
    Some((text, "if the domain is public, let the machine send to UDP port 53"))
}

fn unverified(DomainView { name, unverified, .. }: &DomainView) -> Option<Hint> {
    let text = format!(
        "{name} points to {}, which the node cannot test from behind its router",
        unverified.first()?
    );
    Some((text, "check that this is your public address, and let an outside service watch /sendz"))
}

fn one_copy(view: &ClusterView, config: &Config) -> Option<Hint> {
    let has_one = view.shards.first().is_some_and(|shard| shard.replicas.len() == 1);
    let text = "each shard has one copy, so the loss of any machine loses messages";
    (has_one && view.nodes.len() >= 3 && config.cluster.replicas > 1 && !view.changing)
        .then(|| (text.to_owned(), "`rookery nodes copies 3`"))
}
