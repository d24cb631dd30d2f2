//! Shared settings: the values that must be equal on all nodes, because users would notice a
//! difference.
//!
//! `actors::facts` compares those that the links and shards need. All others suit one machine.
//!
//! Nodes of different versions compare the keys that both have, so the text of a released key never
//! changes. A new aspect of its setting gets a key of its own: the setting, `#`, and a name.

use std::collections::BTreeSet;
use std::fmt::Debug;

use super::{Auth, Config, Issuer, Limits, Secret};

/// Keys, each with a text of its value. The texts can have secrets.
type Values = Vec<(&'static str, String)>;

fn texts(settings: &[(&'static str, &dyn Debug)]) -> Values {
    settings.iter().map(|(key, value)| (*key, format!("{value:?}"))).collect()
}

fn unordered(list: &[String]) -> BTreeSet<&String> {
    list.iter().collect()
}

/// Returns the setting of `cluster.toml` that a shared key belongs to.
pub(crate) fn setting_of(key: &str) -> &str {
    key.split_once('#').map_or(key, |(setting, _aspect)| setting)
}

impl Config {
    /// Returns the shared settings, with their defaults. A missing section has only its own key.
    pub(crate) fn shared_settings(&self) -> Values {
        let Config { admin, backup, http, media, push, .. } = self;
        let turn = self.turn.clone().unwrap_or_default();
        let mut others = texts(&[
            ("admin.name", &self.operator_name()),
            ("admin.token", &admin.token.as_ref().map(Secret::reveal)),
            ("mailbox.erase_hours", &self.mailbox.erase_within),
            ("http.cors_origins", &unordered(&http.cors_origins)),
            ("http.former_urls", &unordered(&http.former_urls)),
            ("http.group_link_url", &http.group_link_url),
            ("http.previews", &http.previews),
            ("push.push_after", &push.after()),
            ("push.url", &push.url),
            ("push.web", &push.web),
            ("push.web_hosts", &unordered(&push.web_hosts)),
            ("push.web_contact", &push.web_contact),
            ("backup.enabled", &backup.enabled),
            ("backup.mib_per_user", &backup.bytes_max),
            ("backup.keep", &backup.keep),
            ("media.size_max_mib", &media.size_max),
            ("media.copies", &media.copies),
            ("media.user_mib_per_day", &media.user_bytes_per_day),
            ("media.user_stored_max_mib", &media.user_stored_max),
            ("media.uploads_per_user", &media.uploads_per_user),
            ("media.cdn_url", &media.cdn_url),
            // Each machine can have a scanner of its own.
            ("media.scan_url", &media.scan_url.is_some()),
            ("media.scan_sealed", &media.scan_sealed),
            ("media.bucket.url", &media.bucket.as_ref().map(|bucket| &bucket.url)),
            ("turn.urls", &unordered(&turn.urls)),
            ("turn.secret", &turn.secret.as_ref().map(Secret::reveal)),
            ("turn.ttl_s", &turn.ttl),
            ("turn.allocations_per_user", &turn.allocations_per_user),
            ("turn.user_mib_per_second", &turn.user_bytes_per_second),
        ]);
        if self.notifies_browsers() {
            others.extend(texts(&[("push.push_after#prompt", &self.pushes_promptly())]));
        }
        let issuer = self.auth.issuer.as_ref().map(of_issuer).unwrap_or_default();
        [of_auth(&self.auth), issuer, of_limits(&self.limits), others].concat()
    }
}

fn of_auth(auth: &Auth) -> Values {
    texts(&[
        ("auth.open_registration", &auth.open_registration),
        ("auth.directory", &auth.directory),
        ("auth.all_known", &auth.all_known),
        ("auth.login", &auth.login),
        ("auth.invite", &auth.invite),
        ("auth.passkey_domain", &auth.passkey_domain),
        ("auth.own_tokens", &auth.own_tokens),
        ("auth.token_days", &auth.token_life),
        ("auth.session_days", &auth.session),
        ("auth.issuer", &auth.issuer.is_some()),
    ])
}

fn of_issuer(issuer: &Issuer) -> Values {
    let admit = issuer.admit.as_ref();
    texts(&[
        ("auth.issuer.jwks_url", &issuer.jwks_url),
        ("auth.issuer.issuer", &issuer.issuer),
        ("auth.issuer.client_id", &issuer.client_id),
        ("auth.issuer.client_secret", &issuer.client_secret.as_ref().map(Secret::reveal)),
        ("auth.issuer.label", &issuer.label),
        ("auth.issuer.session_hours", &issuer.session),
        ("auth.issuer.user_name_claims", &issuer.user_name_claims),
        ("auth.issuer.audience", &issuer.audience),
        ("auth.issuer.user_claim", &issuer.user_claim),
        ("auth.issuer.name_claim", &issuer.name_claim),
        ("auth.issuer.picture_claim", &issuer.picture_claim),
        ("auth.issuer.leeway_s", &issuer.leeway),
        ("auth.issuer.admit.everybody", &admit.map(|it| it.everybody)),
        ("auth.issuer.admit.invited", &admit.map(|it| it.invited)),
        ("auth.issuer.admit.mail_domains", &admit.map(|it| unordered(&it.mail_domains))),
        ("auth.issuer.admit.claims", &admit.map(|it| &it.claims)),
    ])
}

fn of_limits(limits: &Limits) -> Values {
    texts(&[
        ("limits.heartbeat_ms", &limits.heartbeat),
        ("limits.frame_bytes_max", &limits.frame_bytes_max),
        ("limits.body_bytes_max", &limits.body_bytes_max),
        ("limits.window", &limits.window),
        ("limits.sockets_per_user_max", &limits.sockets_per_user_max),
        ("limits.strangers_per_address_max", &limits.strangers_per_address_max),
        ("limits.requests_in_flight_max", &limits.requests_in_flight_max),
        ("limits.frames_per_second", &limits.frames_per_second),
        ("limits.frames_burst", &limits.frames_burst),
        ("limits.user_kib_per_second", &limits.user_kib_per_second),
        ("limits.login_failures_per_minute", &limits.login_failures_per_minute),
        ("limits.login_failures_per_user_per_minute", &limits.login_failures_per_user_per_minute),
        ("limits.logins_per_address_per_minute", &limits.logins_per_address_per_minute),
        ("limits.http_requests_per_second", &limits.http_requests_per_second),
        (
            "limits.http_requests_per_address_per_second",
            &limits.http_requests_per_address_per_second,
        ),
        ("limits.http_messages_per_second", &limits.http_messages_per_second),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXAMPLE: &str = include_str!("../../cluster.toml");
    /// Starts of the keys that `actors::facts` compares.
    const OF_FACTS: &str = "cluster. raft. link. auth.token_secret auth.old_secrets push.secret \
        mailbox.history mailbox.expiry mailbox.entries mailbox.bytes mailbox.stored mailbox.groups";
    /// Starts of the keys that can differ between machines.
    const OF_A_MACHINE: &str = "node. storage. process. tls. acme. admin.audit_log auth.issuer.jwks \
        auth.issuer.public_key auth.issuer.reload_s limits.connections_max limits.sockets_per_second \
        limits.sockets_burst limits.sends_in_flight_max limits.logins_parallel limits.http_timeout_s \
        limits.http_requests_in_flight_max http.trusted_proxies http.chat http.demo_accounts \
        http.idle_timeout_s push.timeout media.transfers_max media.free_min_mib media.repair \
        media.hot_after media.edge_mib media.bucket. turn.allowed_peers turn.allocations_max";

    #[test]
    fn each_setting_is_compared_or_belongs_to_a_machine() {
        let text = format!(
            "{EXAMPLE}\n[auth.issuer]\njwks_url = 'https://id.test'\nissuer = 'i'\naudience = 'a'"
        );
        let shared = Config::parse("my.toml", &text).unwrap().shared_settings();
        let shared: BTreeSet<&str> = shared.iter().map(|(key, _)| setting_of(key)).collect();
        let (mut section, mut count) = ("", 0);
        for line in EXAMPLE.lines().map(|line| line.strip_prefix('#').unwrap_or(line)) {
            if line.starts_with('[') {
                section = line.trim_matches(['[', ']']);
            } else if let Some((name, _)) = line.split_once(" = ").filter(|it| !it.0.contains(' '))
            {
                let key = format!("{section}.{name}");
                let mut others = OF_FACTS.split(' ').chain(OF_A_MACHINE.split(' '));
                let is_shared = shared.contains(&*key);
                assert!(is_shared || others.any(|start| key.starts_with(start)), "{key}");
                count += usize::from(is_shared);
            }
        }
        assert_eq!(count, shared.len() - 1, "each key but `auth.issuer` is a setting");
    }

    #[test]
    fn a_push_time_that_is_set_to_its_default_differs_only_in_a_key_of_its_own() {
        let shared = |more: &str| {
            let settings = Config::parse("my.toml", &format!("{EXAMPLE}\n{more}")).unwrap();
            BTreeSet::from_iter(settings.shared_settings())
        };
        let (unset, set) = (shared(""), shared("[push]\npush_after = '20s'"));
        let keys: Vec<&str> = set.difference(&unset).map(|(key, _)| *key).collect();
        assert_eq!(keys, ["push.push_after#prompt"]);
    }

    #[test]
    fn released_keys_keep_their_texts() {
        let text = EXAMPLE.replace("\n[admin]\n", "\n[admin]\nname = 'Ann'\n");
        let shared = Config::parse("my.toml", &text).unwrap().shared_settings();
        for (key, text) in [("admin.name", "Some(\"Ann\")"), ("push.push_after", "20s")] {
            assert!(shared.contains(&(key, text.to_owned())), "{key}");
        }
    }
}
