//! Tests: addresses of the media service, and their defaults.

use crate::config::{Config, MediaAddress};

const REST: &str = "[cluster]\nname='x'\ncookie='0123456789abcdef'\n\
                    [auth]\ntoken_secret='0123456789abcdef0123456789abcdef'\n";

fn node(name: &str, more: &str) -> String {
    format!("[[node]]\nname='{name}'\ndata='{name}'\n{more}\n")
}

fn parsed(nodes: &str) -> Config {
    Config::parse("x.toml", &format!("{REST}{nodes}")).unwrap_or_else(|error| panic!("{error}"))
}

fn media(nodes: &str) -> MediaAddress {
    parsed(nodes).nodes[0].media.clone().unwrap()
}

#[test]
fn the_default_addresses_follow_those_for_clients_and_nodes() {
    let here = media(&node("a", "listen='127.0.0.1:80'\ncluster_listen='127.0.0.1:81'"));
    assert_eq!((&*here.url, &*here.dial), ("http://127.0.0.1:380", "127.0.0.1:380"));
    let everywhere = "listen='0.0.0.0:80'\nurl='https://chat.example.org/x'\n\
                      cluster_listen='0.0.0.0:81'\ncluster_dial='[fd00::1]:81'";
    let everywhere = media(&node("a", everywhere));
    assert_eq!(everywhere.url, "http://chat.example.org:380");
    assert_eq!(everywhere.dial, "[fd00::1]:380");
    assert!(!everywhere.is_explicit);
}

#[test]
fn a_colliding_default_disables_media_and_an_explicit_address_is_refused() {
    let first = "listen='127.0.0.1:80'\ncluster_listen='127.0.0.1:81'";
    let second = "listen='127.0.0.1:82'\ncluster_listen='127.0.0.1:380'";
    let config = parsed(&(node("a", first) + &node("b", second)));
    assert_eq!(config.nodes[0].media, None);
    assert_eq!(config.nodes[1].media.as_ref().unwrap().listen.port(), 382);
    let warned = config.warnings.iter().find(|warning| warning.key == "node \"a\"").unwrap();
    assert!(warned.what.contains("set media_listen"), "{warned}");
    let first = format!("{first}\nmedia_listen='127.0.0.1:380'");
    let text = format!("{REST}{}{}", node("a", &first), node("b", second));
    let refused = Config::parse("x.toml", &text).unwrap_err().to_string();
    assert!(refused.contains("127.0.0.1:380 is already media_listen of node \"a\""), "{refused}");
}

#[test]
fn a_port_above_the_last_one_disables_media() {
    let config = parsed(&node("a", "listen='127.0.0.1:65300'\ncluster_listen='127.0.0.1:81'"));
    assert_eq!(config.nodes[0].media, None);
}

#[test]
fn unreachable_addresses_are_warned_about() {
    let behind_a_proxy = "listen='127.0.0.1:80'\nurl='https://chat.example.org'\n\
                          cluster_listen='10.0.0.1:81'";
    let config = parsed(&node("a", behind_a_proxy));
    let keys: Vec<&str> = config.warnings.iter().map(|warning| &*warning.key).collect();
    assert!(keys.contains(&"media_url of node \"a\""), "{keys:?}");
    assert!(keys.contains(&"media_dial of node \"a\""), "{keys:?}");
    let mixed = "listen='0.0.0.0:80'\nurl='https://chat.example.org'\ncluster_listen='10.0.0.1:81'";
    let whole = format!("{mixed}\nmedia_url='https://files.example.org'");
    let is_warned = |text: &str| {
        let warnings = parsed(&node("a", text)).warnings;
        warnings.iter().any(|warning| warning.what.contains("loaded by https"))
    };
    assert!(is_warned(mixed) && !is_warned(&whole));
}

#[test]
fn the_default_total_of_a_user_follows_the_disk() {
    let total = |gib: u64| super::Media::default().user_total_on(Some(gib << 30)) >> 30;
    assert_eq!([4, 40, 4_000].map(total), [2, 10, 32]);
}
