//! Push: the section `[push]` of `cluster.toml`.

use std::time::Duration;

use serde::Deserialize;

use super::{Config, Secret, units};

/// Push services of the common browsers. `*.` stands for all names below a domain.
const BROWSERS: [&str; 5] = [
    "fcm.googleapis.com",
    "jmt17.google.com",
    "updates.push.services.mozilla.com",
    "*.push.apple.com",
    "*.notify.windows.com",
];

/// Default of `push_after`.
const AFTER: Duration = Duration::from_secs(20);

/// Notifications for devices that have not acknowledged a message.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Push {
    /// Address of the operator's push service, `http://…`; `None` without such a service.
    pub url: Option<String>,
    /// Secret that signs the requests to that service, 16 to 1024 bytes.
    pub secret: Option<Secret>,
    /// Time that a device has to acknowledge a message, 100 ms to 1 h; `None` if the file sets none.
    #[serde(deserialize_with = "units::optional_span")]
    pub(super) push_after: Option<Duration>,
    /// Time that a push service has to answer, 100 ms to 60 s.
    #[serde(deserialize_with = "units::span")]
    pub timeout: Duration,
    /// Whether the nodes notify browsers (Web Push). `None`: only if they serve the web chat.
    pub web: Option<bool>,
    /// Hosts of the push services to which the nodes send notifications for browsers.
    pub web_hosts: Vec<String>,
    /// Address at which these push services reach the operator, `mailto:…` or `https://…`.
    pub web_contact: Option<String>,
}

impl Default for Push {
    fn default() -> Self {
        Self {
            url: None,
            secret: None,
            push_after: None,
            timeout: Duration::from_secs(5),
            web: None,
            web_hosts: BROWSERS.map(str::to_owned).to_vec(),
            web_contact: None,
        }
    }
}

impl Push {
    /// Returns the time that a device has to acknowledge a message.
    #[must_use]
    pub fn after(&self) -> Duration {
        self.push_after.unwrap_or(AFTER)
    }
}

impl Config {
    /// Returns whether the nodes notify browsers (Web Push).
    #[must_use]
    pub(crate) fn notifies_browsers(&self) -> bool {
        self.push.web.unwrap_or(self.http.chat)
    }

    /// Returns whether browsers can be notified before `push_after`. A time that the operator has
    /// set holds for them, too.
    pub(crate) fn pushes_promptly(&self) -> bool {
        self.notifies_browsers() && self.push.push_after.is_none()
    }

    /// Returns the address of the operator for the push services of browsers. Default: the first
    /// node that has an `https` address.
    #[must_use]
    pub(crate) fn push_contact(&self) -> Option<String> {
        let urls = self.nodes.iter().map(|node| &node.url);
        let given = self.push.web_contact.as_ref();
        given.or_else(|| urls.into_iter().find(|url| url.starts_with("https://"))).cloned()
    }
}
