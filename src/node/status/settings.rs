//! Settings in the status: the shared settings in which another node differs from this one.

use std::collections::{BTreeMap, BTreeSet};

use actors::facts::{self, Hash};
use actors::ids::NodeId;

use super::View;
use crate::admin::ProblemView;
use crate::config::setting_of;

impl View {
    /// Ignores the settings that only one of two nodes has, as during an upgrade.
    pub(super) fn different_settings(&self) -> Vec<ProblemView> {
        let of = |node: NodeId| -> BTreeMap<String, Hash> {
            self.router.fact_of(node, facts::SHARED_SETTINGS).unwrap_or_default()
        };
        let (map, own, mut all) = (self.router.map(), of(self.me), Vec::new());
        for (id, member) in map.others(self.me) {
            let (me, node) = (map.name(self.me), &member.name);
            let differs =
                |(key, hash): &(String, Hash)| own.get(key).is_some_and(|own| own != hash);
            let different = of(id).into_iter().filter(differs);
            let keys: BTreeSet<_> = different.map(|(key, _)| setting_of(&key).to_owned()).collect();
            all.extend(keys.into_iter().map(|key| ProblemView {
                node: node.clone(),
                text: format!(
                    "{key} differs between the nodes: {me} has another value than {node}"
                ),
                subject: key,
                separates: false,
            }));
        }
        all
    }
}
