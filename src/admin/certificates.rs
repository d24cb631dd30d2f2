//! Certificates: state of the certificates from an ACME authority, for the status of the cluster.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::view::{ClusterView, MissingView, NodeView, Part};

/// Certificate for one name of the answering node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CertificateView {
    /// Domain name.
    pub name: String,
    /// Expiry of the current certificate, in milliseconds since the Unix epoch. `None` without one.
    pub end: Option<u64>,
    /// Time of the next order, in the same unit. `None` during an order, and if unknown.
    pub next_order: Option<u64>,
    /// Reason why the last order has failed, or why a due one cannot begin.
    pub error: Option<String>,
    /// Action for the operator after an error. Omitted otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub action: Option<String>,
}

impl CertificateView {
    /// Returns the state as one line. `now` is in milliseconds since the Unix epoch.
    #[must_use]
    pub fn summary(&self, now: u64) -> String {
        let state = match self.end {
            None => "not issued yet".to_owned(),
            Some(end) if end <= now => "expired".to_owned(),
            Some(end) => format!("valid for {}", span(end - now)),
        };
        let next = |at: u64| format!(", next order in {}", span(at.saturating_sub(now)));
        let next = self.next_order.map(next).unwrap_or_default();
        format!("certificate for {}: {state}{next}", self.name)
    }
}

/// Returns the certificates that are missing or cannot be renewed.
pub(super) fn missing(view: &ClusterView) -> Vec<MissingView> {
    let own: Vec<_> = view.certificates.iter().filter_map(|one| of_this_node(view, one)).collect();
    // Nodes with the same address share their certificate.
    let url = view.nodes.iter().find(|node| node.name == view.node).map(|node| &node.url);
    let others = view.nodes.iter().filter(|node| Some(&node.url) != url);
    own.into_iter().chain(others.filter_map(of_other_node)).collect()
}

fn of_this_node(view: &ClusterView, certificate: &CertificateView) -> Option<MissingView> {
    let name = &certificate.name;
    let (text, action) = match (&certificate.error, certificate.end) {
        (None, Some(end)) if end > view.time => return None,
        (None, _) => (format!("no valid certificate for {name} yet"), "wait a minute".to_owned()),
        (Some(error), end) => {
            let verb = if end.is_some() { "renew the" } else { "get a" };
            let action = certificate.action.clone().unwrap_or_default();
            (format!("cannot {verb} certificate for {name}: {error}"), action)
        }
    };
    Some(MissingView::new(Part::Settings, &[&view.node], text, action))
}

fn of_other_node(node: &NodeView) -> Option<MissingView> {
    node.metric("rookery_certificate_failing_names").filter(|names| *names > 0.0)?;
    let text = format!("node {} cannot get or renew its certificate", node.name);
    let action = format!("`rookery status --url {}` on its machine shows why", node.admin_url);
    Some(MissingView::new(Part::Settings, &[&node.name], text, action))
}

/// Formats a time span in its largest useful unit.
fn span(milliseconds: u64) -> String {
    match milliseconds / 1_000 {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} minutes", seconds / 60),
        seconds @ 7_200..172_800 => format!("{} hours", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}
