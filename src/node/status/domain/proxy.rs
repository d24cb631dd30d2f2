//! Proxy: a server of `rookery setup --behind-proxy` asks for itself at its public address.
//!
//! Never     warns before one answer has arrived. Many home routers let no machine reach its own
//!           public address, so silence alone proves nothing.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;

use super::identity::{self, Reply};
use super::{HAIRPIN, RECORDS_MAX, SOON};
use crate::admin::proxy_warning;
use crate::config::{Config, host_of_url, is_of_setup, port_of_url};
use crate::dns;
use crate::node::status::{View, lock};

/// Time between two tests while nothing is wrong.
const EVERY: Duration = Duration::from_secs(30);
/// Number of failed tests in a row that cause the warning. A proxy needs some seconds to notice a
/// restarted node.
const FAILURES_MIN: u32 = 4;
/// Number of failed tests after which they become as rare as usual.
const QUICK_TESTS_MAX: u32 = 720;

/// Returns whether the nodes of a configuration test their proxy.
pub(in crate::node) fn is_watched(config: &Config) -> bool {
    config.is_behind_proxy() && config.file.as_deref().is_some_and(is_of_setup)
}

impl View {
    /// Tests the proxy regularly. Never returns.
    pub(super) async fn watch_proxy(&self) {
        let hairpin = self.node.data.join(HAIRPIN);
        let (mut failures, mut has_answered) = (0, hairpin.exists());
        loop {
            if self.is_reached().await {
                if !has_answered {
                    self.note_hairpin().await;
                }
                (failures, has_answered) = (0, true);
            } else if has_answered {
                failures += 1;
            }
            let warning = || proxy_warning(&self.node.url, &hairpin);
            lock(&self.lookups).proxy = (failures >= FAILURES_MIN).then(warning);
            sleep(if (1..QUICK_TESTS_MAX).contains(&failures) { SOON } else { EVERY }).await;
        }
    }

    /// Returns whether a node answers at any address of the domain.
    async fn is_reached(&self) -> bool {
        let (name, port) = (host_of_url(&self.node.url), port_of_url(&self.node.url));
        let addresses = dns::look_up(name).await.addresses.into_iter().take(RECORDS_MAX);
        let replies = join_all(addresses.map(|ip| identity::ask(name, (ip, port).into()))).await;
        replies.iter().any(|reply| matches!(reply, Reply::Node(_)))
    }
}
