//! Published secrets: the values in the example configurations, which everybody can read.

use super::check::is_here;
use super::node::{host_of, host_of_url};
use super::problem::Findings;
use super::{Config, Node, Secret};

/// Secrets that an example has or had. Never remove one.
pub const PUBLISHED_SECRETS: [&str; 6] = [
    "change-me-cookie-of-the-example",
    "change-me-token-secret-of-the-example",
    "change-me-admin-token-of-the-example",
    "change-me-push-secret-of-the-example",
    "change-me-turn-secret-of-the-example",
    PUBLISHED_BUCKET_SECRET,
];
/// Example of `media.bucket.secret`. Only the provider of the bucket can make another one.
pub const PUBLISHED_BUCKET_SECRET: &str = "change-me-bucket-secret-of-the-example";

/// Beginning of all secrets in the examples.
const PLACEHOLDER: &str = "change-me";

const NEW_COOKIE: &str = "stop all nodes, give them the same new value, and start them. Accounts, \
                          messages and files stay";
const NEW_TOKEN_SECRET: &str = "give all nodes the same new value, and restart them. Do not add \
                                the published one to auth.old_secrets. All data stays, and users \
                                log in again";
const NO_OLD_SECRET: &str = "remove it, and restart the nodes. All data stays, and users with an \
                             older token log in again";
const NEW_ADMIN_TOKEN: &str = "give the nodes, Prometheus and your scripts a new value, and \
                               restart the nodes. All data stays";
const NEW_PUSH_SECRET: &str = "give the nodes and your push service a new value, and restart \
                               them. All data stays";
const NEW_TURN_SECRET: &str = "give the nodes and the TURN server a new value, and restart them. \
                               All data stays";
const NEW_BUCKET_SECRET: &str = "create another access key for the same bucket, set it, and \
                                 restart the nodes. All files stay";

/// Refuses published secrets if other machines can reach a node. Otherwise warns about them.
pub(super) fn check(findings: &mut Findings, config: &Config) {
    let open = config.nodes.iter().find_map(|node| Some((node, open_address(node)?)));
    for (key, secret, remedy) in secrets(config) {
        let secret = secret.reveal();
        let is_published = PUBLISHED_SECRETS.iter().any(|published| secret.contains(published));
        match open.filter(|_| is_published) {
            Some((node, address)) => {
                let what = format!(
                    "is a published secret of the example, and {address} of node {:?} is not \
                     loopback, so everybody can use it\n  to do: {remedy}\n  `openssl rand -hex 32` \
                     makes a value, and `rookery secrets FILE` replaces all: see \
                     docs/operate/upgrade.md",
                    node.name
                );
                findings.wrong(key, what);
            }
            None if is_published || secret.starts_with(PLACEHOLDER) => {
                let what = "is the public value of the example, only for trials on loopback; \
                            generate one with `openssl rand -hex 32`";
                findings.unwise(key, what);
            }
            None => {}
        }
    }
}

/// Returns each secret with its key, and the steps that replace it.
fn secrets(config: &Config) -> Vec<(String, &Secret, &'static str)> {
    let single = [
        ("cluster.cookie", Some(&config.cluster.cookie), NEW_COOKIE),
        ("auth.token_secret", Some(&config.auth.token_secret), NEW_TOKEN_SECRET),
        ("admin.token", config.admin.token.as_ref(), NEW_ADMIN_TOKEN),
        ("push.secret", config.push.secret.as_ref(), NEW_PUSH_SECRET),
        (
            "turn.secret",
            config.turn.as_ref().and_then(|turn| turn.secret.as_ref()),
            NEW_TURN_SECRET,
        ),
        (
            "media.bucket.secret",
            config.media.bucket.as_ref().map(|it| &it.secret),
            NEW_BUCKET_SECRET,
        ),
    ];
    let single = single.into_iter().filter_map(|(key, it, remedy)| Some((key.into(), it?, remedy)));
    let old = (1..).zip(&config.auth.old_secrets);
    single.chain(old.map(|(i, it)| (format!("auth.old_secrets[{i}]"), it, NO_OLD_SECRET))).collect()
}

/// Returns the key of a node's first address that is not loopback.
fn open_address(node: &Node) -> Option<&'static str> {
    let media = node.media.as_ref();
    let are_local = [
        ("listen", node.listen.ip().is_loopback()),
        ("admin_listen", node.admin_listen.ip().is_loopback()),
        ("cluster_listen", node.cluster_listen.ip().is_loopback()),
        ("turn_listen", node.turn_listen.is_none_or(|turn| turn.ip().is_loopback())),
        ("cluster_dial", is_here(host_of(&node.cluster_dial))),
        ("url", is_here(host_of_url(&node.url))),
        ("media_listen", media.is_none_or(|media| media.listen.ip().is_loopback())),
        ("media_dial", media.is_none_or(|media| is_here(host_of(&media.dial)))),
        ("media_url", media.is_none_or(|media| is_here(host_of_url(&media.url)))),
    ];
    are_local.into_iter().find(|(_, is_local)| !is_local).map(|(key, _)| key)
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXAMPLE: &str = include_str!("../../cluster.toml");
    const KUBERNETES: &str = include_str!("../../packaging/kubernetes.toml");

    fn config(node: &str, auth: &str, rest: &str) -> String {
        let mut text: toml::Table = format!(
            "[cluster]\nname='x'\ncookie='0123456789abcdef'\n[auth]\n{auth}\n{rest}\n\
             [[node]]\nname='a'\ndata='a'\nlisten='127.0.0.1:1'\ncluster_listen='[::1]:2'\n\
             cluster_dial='localhost:2'\nurl='https://localhost'"
        )
        .parse()
        .unwrap();
        text["node"][0].as_table_mut().unwrap().extend(node.parse::<toml::Table>().unwrap());
        text.to_string()
    }

    #[test]
    fn each_address_off_loopback_refuses_a_published_secret() {
        let parse = |node| {
            Config::parse(
                "x",
                &config(node, &format!("token_secret='{}'", PUBLISHED_SECRETS[1]), ""),
            )
        };
        assert!(parse("").unwrap().warnings.iter().any(|it| it.key == "auth.token_secret"));
        for node in [
            "listen='0.0.0.0:1'",
            "admin_listen='10.0.0.1:3'",
            "cluster_listen='[::]:2'",
            "turn_listen='0.0.0.0:5'",
            "cluster_dial='a.example:2'",
            "url='https://localhost.example'",
            "media_listen='0.0.0.0:4'",
            "media_dial='10.0.0.1:4'",
            "media_url='https://files.example'",
        ] {
            let (error, (key, _)) = (parse(node).unwrap_err(), node.split_once('=').unwrap());
            assert!(error.to_string().contains(&format!("and {key} of node \"a\"")), "{error}");
        }
    }

    #[test]
    fn each_setting_refuses_each_published_secret() {
        let own = format!("token_secret='{}'", "x".repeat(32));
        for secret in PUBLISHED_SECRETS.map(|secret| format!("'{secret}-1'")) {
            let rest = format!(
                "[admin]\ntoken={secret}\n[push]\nurl='http://p'\nsecret={secret}\n\
                 [turn]\nurls=['turn:t:1']\nsecret={secret}\n\
                 [media.bucket]\nurl='s3://b'\nkey_id='k'\nsecret={secret}"
            );
            let text =
                config("url='https://x.example'", &format!("{own}\nold_secrets=[{secret}]"), &rest);
            let text = text.replace("\"0123456789abcdef\"", &secret);
            let error = Config::parse("x", &text).unwrap_err().to_string();
            assert_eq!(error.matches("is a published secret").count(), 6, "{error}");
            assert!(!error.contains(PLACEHOLDER), "{error}");
        }
    }

    #[test]
    fn all_secrets_of_the_examples_are_listed() {
        let values = [EXAMPLE, KUBERNETES].into_iter().flat_map(|text| text.split('"'));
        for value in values.filter(|value| value.starts_with(PLACEHOLDER)) {
            assert!(PUBLISHED_SECRETS.contains(&value), "{value}");
        }
    }
}
