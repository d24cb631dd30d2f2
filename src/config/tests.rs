//! Tests of the configuration: errors name file, line, key and the allowed values.

use std::path::Path;
use std::time::Duration;

use actors::ids::NodeId;

use super::ranges::RANGES;
use super::{Config, ConfigError};

const EXAMPLE: &str = include_str!("../../cluster.toml");

/// Returns the example with one text replaced.
fn example(from: &str, to: &str) -> String {
    assert!(EXAMPLE.contains(from), "{from} is not in cluster.toml");
    EXAMPLE.replacen(from, to, 1)
}

/// Returns a configuration without the published secrets, which addresses off loopback forbid.
fn with_own_secrets(text: &str) -> String {
    text.replace("change-me", "own-value")
}

/// Returns the line, from 1, in which `part` begins.
fn line_of(text: &str, part: &str) -> usize {
    let offset = text.find(part).unwrap();
    1 + text[..offset].matches('\n').count()
}

/// Replaces `from` by `to` in the example and expects an error at that line for `key` that contains
/// `says`.
fn check(from: &str, to: &str, key: &str, says: &str) {
    let text = example(from, to);
    let error = Config::parse("my.toml", &text).expect_err(to);
    let ConfigError::Refused { problems } = &error else { panic!("{error}") };
    let problem = problems.iter().find(|p| p.key == key);
    let problem = problem.unwrap_or_else(|| panic!("no problem with {key} in: {error}"));
    assert_eq!(problem.line, line_of(&text, to), "{error}");
    assert!(problem.what.contains(says), "{error}");
    let shown = format!("my.toml:{}: {key}: ", problem.line);
    assert!(error.to_string().contains(&shown), "{error}");
}

#[test]
fn a_level_below_the_floor_is_refused_with_the_way_to_raise_it() {
    check("#level_max = 250", "level_max = 5", "cluster.level_max", "`rookery upgrade --finish`");
}

#[test]
fn a_url_with_a_path_is_accepted_with_a_warning() {
    let warnings = |url: &str| {
        let text = format!(
            "[cluster]\nname='nest'\n[auth]\ntoken_secret='{}'\n[[node]]\nname='a'\n\
             listen='127.0.0.1:8080'\ndata='a'\nurl='{url}'\n",
            "s".repeat(32)
        );
        let all = Config::parse("my.toml", &text).unwrap().warnings;
        all.into_iter().filter(|it| it.what.contains("has a path")).collect::<Vec<_>>()
    };
    assert_eq!(warnings("https://example.org:8443/"), []);
    assert!(warnings("https://example.org/talk/")[0].what.contains("use \"https://example.org\""));
}

#[test]
fn thousands_of_nodes_are_one_error() {
    let node = "[[node]]\nname='a'\nlisten='127.0.0.1:8080'\ndata='a'\n";
    let error = Config::parse("my.toml", &format!("{EXAMPLE}{}", node.repeat(3_000))).unwrap_err();
    let ConfigError::Refused { problems } = &error else { panic!("{error}") };
    assert!(matches!(&problems[..], [only] if only.what.contains("at most 100 nodes")));
}

#[test]
fn the_configuration_for_kubernetes_is_valid() {
    let text = include_str!("../../packaging/kubernetes.toml");
    assert!(Config::parse("kubernetes.toml", text).is_err(), "its secrets are published");
    let text = with_own_secrets(text);
    assert_eq!(Config::parse("kubernetes.toml", &text).unwrap().nodes.len(), 3);
}

#[test]
fn the_committed_example_shows_exactly_the_defaults() {
    let config = Config::parse("cluster.toml", EXAMPLE).unwrap();
    let short = "[cluster]\nname='example'\ncookie='0123456789abcdef'\n[[node]]\nname='a'\n\
        listen='127.0.0.1:8080'\ncluster_listen='127.0.0.1:8280'\ndata='data/a'\n\
        [auth]\ntoken_secret='0123456789abcdef0123456789abcdef'\n";
    let bare = Config::parse("short.toml", short).unwrap();
    assert_eq!(config.mailbox, bare.mailbox);
    assert_eq!(config.limits, bare.limits);
    assert_eq!(config.storage, bare.storage);
    assert_eq!(config.raft, bare.raft);
    assert_eq!(config.link, bare.link);
    assert_eq!(config.process, bare.process);
    assert_eq!(super::Http { chat: false, ..config.http }, bare.http);
    assert_eq!(config.push, bare.push);
    assert_eq!(config.media, bare.media);
    assert_eq!(config.auth.token_life, bare.auth.token_life);
    assert_eq!(config.auth.session, bare.auth.session);
    assert_eq!(config.auth.login, bare.auth.login);
    assert_eq!(config.auth.own_tokens, bare.auth.own_tokens);
    assert_eq!(config.auth.old_secrets, bare.auth.old_secrets);
    assert_eq!(config.auth.issuer, bare.auth.issuer);
    assert_eq!(config.cluster.shards, bare.cluster.shards);
    assert_eq!(config.cluster.replicas, bare.cluster.replicas);
    assert_eq!(config.nodes[0], bare.nodes[0]);
    assert!(!bare.auth.open_registration && !config.auth.open_registration);
    assert_eq!(bare.warnings, []);
    let set = Config::parse("short.toml", &short.replacen('\n', "\nreplicas=3\n", 1)).unwrap();
    let copies: Vec<_> = set.warnings.iter().map(|w| (w.key.as_str(), w.what.as_str())).collect();
    let one = "each shard is stored on 1 node instead of 3: there are no more";
    assert_eq!(copies, [("cluster.replicas", one)]);
    assert_eq!(config.nodes.len(), 3);
    assert_eq!(config.mailbox.history, Duration::from_secs(30 * 86_400));
    assert_eq!(config.nodes[1].url, "http://127.0.0.1:8081");
}

#[test]
fn the_example_states_each_range_and_default() {
    for (key, range) in RANGES {
        let (section, name) = key.rsplit_once('.').unwrap();
        let (_, section) = EXAMPLE.split_once(&format!("[{section}]\n")).unwrap();
        let set = [format!("\n{name} = "), format!("\n#{name} = ")];
        let (comments, rest) = set.iter().find_map(|set| section.split_once(&**set)).unwrap();
        let comment = comments.rsplit("\n\n").next().unwrap().replace("\n# ", " ");
        let default = format!("default {}", rest.lines().next().unwrap());
        assert!(comment.contains(&default), "{key}: {default} is missing in: {comment}");
        let range = format!("{} to {}", range.start(), range.end());
        assert!(comment.contains(&range), "{key}: {range} is missing in: {comment}");
    }
}

#[test]
fn the_examples_secrets_are_warned_about() {
    let config = Config::parse("cluster.toml", EXAMPLE).unwrap();
    let keys: Vec<_> = config.warnings.iter().map(|w| w.key.as_str()).collect();
    assert_eq!(keys, ["cluster.cookie", "auth.token_secret"]);
    assert_eq!(config.warnings[0].line, line_of(EXAMPLE, "cookie = "));
    assert_eq!(config.warnings[1].line, line_of(EXAMPLE, "token_secret = "));
}

#[test]
fn secrets_are_not_shown_in_logs() {
    let config = Config::parse("cluster.toml", EXAMPLE).unwrap();
    assert!(!format!("{config:?}").contains("change-me"));
}

#[test]
fn an_unknown_key_error_lists_the_known_keys() {
    check("window = 256", "windoww = 256", "limits.windoww", "expected one of");
    check("window = 256", "windoww = 256", "limits.windoww", "`window`");
    check("[storage]", "[storag]", "storag", "`storage`");
    check("url = \"http", "uri = \"http", "uri of node \"a\"", "`url`");
}

#[test]
fn wrong_types_are_refused() {
    let must = "must be a whole number from 1 to 4096, not ";
    check("window = 256", "window = \"256\"", "limits.window", &format!("{must}\"256\""));
    check("window = 256", "window = -1", "limits.window", &format!("{must}-1"));
    check("shards = 64", "shards = 70000", "cluster.shards", &format!("{must}70000"));
    check("tick_ms = 100", "tick_ms = 1.5", "raft.tick_ms", "from 5 to 1000, not 1.5");
    check("expiry_days = 30", "expiry_days = -1", "mailbox.expiry_days", "1 to 3650, not -1");
    check("= \"disk\"", "= \"tape\"", "storage.durability", "`disk` or `memory`");
    let must = "must be an IP address and a port, such as \"127.0.0.1:8080\", not ";
    let says = format!("{must}\"localhost:8082\"");
    check("127.0.0.1:8082\"", "localhost:8082\"", "listen of node \"c\"", &says);
    let says = format!("{must}\"127.0.0.1:99999\"");
    check("127.0.0.1:8281\"", "127.0.0.1:99999\"", "cluster_listen of node \"b\"", &says);
    let invite = "invite = \"operators\"";
    check(invite, "invite = \"all\"", "auth.invite", "`users`");
    for domain in ["https://example.org", "example.org:443", "127.0.0.1", ""] {
        check(
            invite,
            &format!("passkey_domain = {domain:?}"),
            "auth.passkey_domain",
            "domain name",
        );
    }
    check("#name = \"Ann\"", "name = \" \"", "admin.name", "1 to 64");
    check("open_registration = false", "open_registration = 1", "auth.open_registration", "`1`");
}

#[test]
fn what_is_no_toml_is_refused_with_its_line() {
    let text = example("window = 256", "window = = 256");
    let error = Config::parse("my.toml", &text).unwrap_err().to_string();
    let line = line_of(&text, "window = =");
    assert!(error.starts_with(&format!("my.toml:{line}: (syntax): ")), "{error}");
    let text = example("window = 256", "window = 255\nwindow = 256");
    let error = Config::parse("my.toml", &text).unwrap_err().to_string();
    let line = line_of(&text, "window = 256");
    assert!(error.starts_with(&format!("my.toml:{line}: (syntax): ")), "{error}");
}

#[test]
fn a_node_in_single_brackets_is_named() {
    let text = EXAMPLE.replace("[[node]]", "[node]");
    let error = Config::parse("my.toml", &text).unwrap_err().to_string();
    let line = line_of(&text, "[node]\nname = \"b\"");
    assert!(error.starts_with(&format!("my.toml:{line}: ")), "{error}");
    assert!(error.contains("begins with [[node]], not [node]"), "{error}");
    let (before, rest) = text.split_once("[node]\nname = \"b\"").unwrap();
    let one = format!("{before}[auth]{}", rest.split_once("[auth]").unwrap().1);
    let error = Config::parse("my.toml", &one).unwrap_err().to_string();
    assert!(error.contains("node: must be a section that begins with [[node]]"), "{error}");
}

#[test]
fn a_missing_key_is_named() {
    let text = example("token_secret = ", "# ");
    let error = Config::parse("my.toml", &text).unwrap_err().to_string();
    let line = line_of(&text, "[auth]");
    assert!(error.starts_with(&format!("my.toml:{line}: auth: ")), "{error}");
    assert!(error.contains("token_secret"), "{error}");
    let error = Config::parse("my.toml", "").unwrap_err().to_string();
    assert!(error.contains("my.toml:1: ") && error.contains("cluster"), "{error}");
}

#[test]
fn short_secrets_are_refused() {
    let cookie = "\"change-me-cookie-of-the-example\"";
    check(cookie, "\"short\"", "cluster.cookie", "16 to 256 bytes, not 5");
    let secret = "\"change-me-token-secret-of-the-example\"";
    check(secret, "\"0123456789012345678901234567890\"", "auth.token_secret", "not 31");
}

#[test]
fn values_out_of_their_range_are_refused() {
    let must = "must be a whole number from 1 to 4096, not 0";
    check("window = 256", "window = 0", "limits.window", must);
    check("heartbeat_ms = 5000", "heartbeat_ms = 999", "limits.heartbeat_ms", "1000 to 300000");
    check("shards = 64", "shards = 0", "cluster.shards", "1 to 4096");
    check("replicas = 3", "replicas = 0", "cluster.replicas", "1 to 7");
    check("history_days = 30", "history_days = 9999", "mailbox.history_days", "0 to 3650");
    check("expiry_days = 30", "expiry_days = 0", "mailbox.expiry_days", "1 to 3650");
    check("body_bytes_max = 32768", "body_bytes_max = 32769", "limits.body_bytes_max", "32768");
    check("checkpoint_seconds = 5", "checkpoint_seconds = 0", "storage.checkpoint_seconds", "1 to");
    check("#lanes = 0", "lanes = 257", "process.lanes", "0 to 256");
    check("tick_ms = 100", "tick_ms = 1", "raft.tick_ms", "5 to 1000");
}

#[test]
fn values_that_contradict_each_other_are_refused() {
    let frame = "frame_bytes_max = 262144";
    check(frame, "frame_bytes_max = 33000", "limits.frame_bytes_max", "34816, not 33000");
    check(
        "election_ticks = 15",
        "election_ticks = 9",
        "raft.election_ticks",
        "10, not 9; otherwise working leaders are replaced",
    );
    check(
        "suspect_ms = 600",
        "suspect_ms = 200",
        "link.suspect_ms",
        "300, not 200; otherwise working links are closed",
    );
}

#[test]
fn a_log_filter_is_a_list_of_levels() {
    let log = |filter: &str| example("log = \"info\"", &format!("log = {filter:?}"));
    for good in ["off", "debug", "info,actors::shard=debug", "rookery=trace,warn"] {
        let config = Config::parse("my.toml", &log(good)).unwrap();
        assert_eq!(config.process.log, good);
    }
    for bad in ["debg", "", "info, debug", "=info", "rookery=", "rookery"] {
        check("log = \"info\"", &format!("log = {bad:?}"), "process.log", "must be a level");
    }
}

#[test]
fn names_twice_and_bad_names_are_refused() {
    check(
        "name = \"c\"",
        "name = \"a\"  # again",
        "name of the third [[node]]",
        "the first [[node]]",
    );
    check("name = \"b\"", "name = \"B\"", "name of node \"B\"", "a letter, not \"B\"");
    check("name = \"b\"", "name = \"\"", "name of the second [[node]]", "a letter, not \"\"");
    check("name = \"example\"", "name = \"my cluster\"", "cluster.name", "not \"my cluster\"");
}

#[test]
fn addresses_and_directories_twice_are_refused() {
    let taken = "is already listen of node \"a\"";
    check("\"127.0.0.1:8081\"", "\"127.0.0.1:8080\"\t", "listen of node \"b\"", taken);
    let all = example("cluster_listen = \"127.0.0.1:8280\"", "cluster_listen = \"0.0.0.0:8081\"");
    let error = Config::parse("my.toml", &all).unwrap_err().to_string();
    assert!(
        error.contains(
            "listen of node \"b\": 127.0.0.1:8081 is already cluster_listen of node \"a\""
        ),
        "{error}"
    );
    check(
        "\"127.0.0.1:8181\"",
        "\"127.0.0.1:8081\"\t",
        "admin_listen of node \"b\"",
        "listen of node \"b\"",
    );
    check("data = \"data/b\"", "data = \"data/a\"\t", "data of node \"b\"", "of node \"a\"");
    check(
        "\"127.0.0.1:8081\"",
        "\"127.0.0.1:0\"",
        "listen of node \"b\"",
        "1 to 65535, not 127.0.0.1:0",
    );
}

#[test]
fn a_node_that_listens_everywhere_must_say_how_it_is_reached() {
    let text = example("\"127.0.0.1:8282\"", "\"0.0.0.0:8282\"");
    let error = Config::parse("my.toml", &text).unwrap_err().to_string();
    assert!(error.contains("cluster_dial of node \"c\""), "{error}");
    let text = example("\"127.0.0.1:8082\"", "\"0.0.0.0:8082\"");
    let error = Config::parse("my.toml", &text).unwrap_err().to_string();
    assert!(error.contains("url of node \"c\""), "{error}");
    check("\"http://127.0.0.1:8080\"", "\"127.0.0.1:8080 \"", "url of node \"a\"", "http://");
}

#[test]
fn the_url_of_a_node_may_be_an_ipv6_address_without_a_port() {
    let url = "url = \"http://127.0.0.1:8080\"";
    for good in ["https://[::1]", "https://[2001:db8::7]", "https://[2001:db8::7]:8443/chat"] {
        let text = with_own_secrets(&example(url, &format!("url = \"{good}\"")));
        let config = Config::parse("my.toml", &text).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(config.nodes[0].url, good);
    }
    for bad in ["https://[::]", "https://::1", "https://[::1", "https://[127.0.0.1]"] {
        check(url, &format!("url = \"{bad}\""), "url of node \"a\"", "at which clients reach");
    }
}

#[test]
fn nodes_on_machines_of_their_own_may_use_the_same_ports() {
    let node = |name: &str| {
        format!(
            "[[node]]\nname='{name}'\nlisten='0.0.0.0:8080'\ncluster_listen='0.0.0.0:8280'\n\
             cluster_dial='{name}.example.org:8280'\nurl='https://{name}.example.org/'\n\
             data='/var/lib/rookery'\n"
        )
    };
    let text = format!(
        "[cluster]\nname='x'\ncookie='0123456789abcdef'\n{}{}{}\
         [auth]\ntoken_secret='0123456789abcdef0123456789abcdef'\n",
        node("a"),
        node("b"),
        node("c")
    );
    let config = Config::parse("x.toml", &text).unwrap();
    assert_eq!(config.nodes[2].cluster_dial, "c.example.org:8280");
    assert_eq!(config.nodes[2].url, "https://c.example.org");
    assert_eq!(config.nodes[2].admin_listen.to_string(), "127.0.0.1:8180");
}

#[test]
fn all_errors_are_reported_in_one_run() {
    let text = example("window = 256", "window = 0").replace("#lanes = 0", "lanes = 257");
    let error = Config::parse("my.toml", &text).unwrap_err().to_string();
    assert_eq!(error.lines().count(), 2, "{error}");
}

/// Expects these errors, in the order of the lines. `wanted` has the beginnings of `key: message`.
fn wrongs(text: &str, wanted: &[&str]) {
    let error = Config::parse("my.toml", text).unwrap_err();
    let ConfigError::Refused { problems } = &error else { panic!("{error}") };
    let found: Vec<_> = problems.iter().map(|p| format!("{}: {}", p.key, p.what)).collect();
    assert_eq!(found.len(), wanted.len(), "{error}");
    for (found, wanted) in found.iter().zip(wanted) {
        assert!(found.starts_with(wanted), "{found} and not {wanted}");
    }
    assert!(problems.is_sorted_by_key(|problem| problem.line), "{error}");
}

#[test]
fn unreadable_values_hide_no_other_errors() {
    let text = example("shards = 64", "shards = \"many\"")
        .replace("replicas = 3", "replicas = 0")
        .replace("name = \"b\"", "nome = \"b\"")
        .replace("listen = \"127.0.0.1:8082\"", "listen = 8082")
        .replace("old_secrets = []", "old_secrets = [1, 2]")
        .replace("[mailbox]", "[mailbocks]")
        .replace("window = 256", "windoww = 256")
        .replace("election_ticks = 15", "election_ticks = 9");
    let wanted = [
        "cluster.shards: must be a whole number from 1 to 4096, not \"many\"",
        "cluster.replicas: must be a whole number from 1 to 7, not 0",
        "the second [[node]]: missing field `name`",
        "nome of the second [[node]]: unknown field `nome`",
        "listen of node \"c\": must be an IP address and a port",
        "auth.old_secrets[1]: must be text in quotes",
        "mailbocks: unknown field `mailbocks`",
        "limits.windoww: unknown field `windoww`",
        "raft.election_ticks: must be at least 2 × raft.heartbeat_ticks",
    ];
    wrongs(&text, &wanted);
}

#[test]
fn placeholders_cause_no_errors() {
    wrongs(
        "",
        &[
            "(top level): missing field `cluster`",
            "(top level): missing field `auth`",
            "node: at least one [[node]] is required",
        ],
    );
    let text = "auth = 1\nnode = [2, {}]\npush = { url = 5, web = 'x', web_hosts = 1 }\nraft = 3\nlink = { probe_ms = 'x' }\n[cluster]\n";
    let wanted = [
        "auth: must be a section that begins with [auth], not 1",
        "the first [[node]]: must be a section that begins with [[node]], not 2",
        "the second [[node]]: missing field `name`",
        "the second [[node]]: missing field `listen`",
        "the second [[node]]: missing field `data`",
        "cluster_listen of the second [[node]]: is required with several nodes",
        "push.url: invalid type: integer `5`",
        "push.web: must be true or false",
        "push.web_hosts: must be a list of texts in quotes, not 1",
        "raft: must be a section that begins with [raft], not 3",
        "link.probe_ms: must be a whole number",
        "cluster: missing field `name`",
        "cluster.cookie: is required",
    ];
    wrongs(text, &wanted);
    // An error that no placeholder can replace ends the search and is reported.
    wrongs(
        "\"cluster.shards\" = 5\n[cluster]\nname = 'x'\ncookie = '0123456789abcdef'\n",
        &["cluster.shards: unknown field"],
    );
}

#[test]
fn an_address_without_a_port_is_told_once() {
    let text = example("\"127.0.0.1:8081\"", "\"127.0.0.1:0\"");
    wrongs(&text, &["listen of node \"b\": must have a port"]);
    let text = example("\"127.0.0.1:8281\"", "\"127.0.0.1:0\"");
    wrongs(&text, &["cluster_listen of node \"b\": must have a port"]);
}

#[test]
fn nodes_are_called_by_their_names() {
    let unnamed = example("name = \"b\"", "");
    wrongs(&unnamed, &["the second [[node]]: missing field `name`"]);
    let many = "[[node]]\n".repeat(11);
    let error = Config::parse("my.toml", &many).unwrap_err().to_string();
    assert!(error.contains("my.toml:11: [[node]] number 11: missing field"), "{error}");
}

#[test]
fn a_file_that_is_not_there_is_named() {
    let error = Config::load(Path::new("/nowhere/cluster.toml")).unwrap_err();
    assert!(error.to_string().starts_with("/nowhere/cluster.toml: "), "{error}");
}

#[test]
fn the_report_underlines_the_line() {
    let error = Config::parse("my.toml", &example("window = 256", "window = 0")).unwrap_err();
    let mut report = String::new();
    miette::NarratableReportHandler::new().render_report(&mut report, &error).unwrap();
    assert!(report.contains("limits.window"), "{report}");
    assert!(report.contains("window = 0"), "{report}");
}

#[test]
fn the_disabled_issuer_of_the_example_is_valid() {
    let (_, shown) = EXAMPLE.split_once("#[auth.issuer]").unwrap();
    let (shown, _) = shown.split_once("[admin]").unwrap();
    let set = shown.lines().filter(|line| line.starts_with('#') && !line.starts_with("# "));
    let shown: String = set.map(|line| format!("{}\n", &line[1..])).collect();
    let is_other = |line: &&str| !line.starts_with("public_key") && !line.starts_with("jwks =");
    let one_key = shown.lines().filter(is_other).collect::<Vec<_>>();
    let issuer = |lines: &str| format!("[auth.issuer]\n{lines}\n\n[mailbox]");
    let text = example("[mailbox]", &issuer(&one_key.join("\n")));
    let config = Config::parse("my.toml", &text).unwrap();
    let full = config.auth.issuer.unwrap();
    assert_eq!(full.issuer.as_deref(), Some("https://id.example.org"));
    let address = "jwks_url = 'https://id.example.org/.well-known/jwks.json'";
    let text = example("[mailbox]", &issuer(address));
    let bare = Config::parse("my.toml", &text).unwrap();
    let bare = bare.auth.issuer.unwrap();
    assert_eq!(full.leeway, bare.leeway);
    assert_eq!(full.reload_every(), Duration::from_secs(30));
    assert_eq!(bare.reload_every(), Duration::from_secs(600), "an address is read less often");
    assert_eq!((full.user_claim, full.jwks_url), (bare.user_claim, bare.jwks_url));
    assert_eq!((full.name_claim, full.picture_claim), (bare.name_claim, bare.picture_claim));
    let both = Config::parse("my.toml", &example("[mailbox]", &issuer(&shown))).unwrap_err();
    assert!(both.to_string().contains("auth.issuer.jwks: cannot be combined"), "{both}");
}

#[test]
fn an_issuer_that_cannot_be_is_refused() {
    let check = |lines: &str, key: &str, says: &str| {
        check("[mailbox]", &format!("[auth.issuer]\n{lines}\n[mailbox]"), key, says);
    };
    // The error for a missing key shows the line of its section.
    check("audience = 'chat'", "auth.issuer", "public_key");
    for (url, is_good) in [
        ("https://login.example.org/common/discovery/keys?p=sign-in", true),
        ("http://[::1]/keys", true),
        ("id.example.org/keys", false),
        ("file:///etc/keys", false),
    ] {
        let lines = format!("[auth.issuer]\njwks_url = '{url}'\n[mailbox]");
        let refused = Config::parse("my.toml", &example("[mailbox]", &lines)).err();
        let refused = refused.map(|error| error.to_string()).unwrap_or_default();
        assert_eq!(!refused.contains("auth.issuer.jwks_url: must be"), is_good, "{url}: {refused}");
    }
    let text = example("[mailbox]", "[auth.issuer]\njwks='a'\nleeway_s = 601\n[mailbox]");
    let error = Config::parse("my.toml", &text).unwrap_err().to_string();
    let must = "auth.issuer.leeway_s: must be a whole number from 0 to 600, not 601";
    assert!(error.contains(must), "{error}");
    let text = example("[mailbox]", "[auth.issuer]\njwks='a'\nuser_claim = ''\n[mailbox]");
    let error = Config::parse("my.toml", &text).unwrap_err().to_string();
    assert!(error.contains("auth.issuer.user_claim: must not be empty"), "{error}");
}

#[test]
fn a_cluster_without_a_way_to_log_in_is_refused() {
    let own = "own_tokens = true";
    check(own, "own_tokens = false", "auth.own_tokens", "no user could log in");
    let text = example(own, "own_tokens = false");
    let text = text.replace("[mailbox]", "[auth.issuer]\njwks = 'a'\naudience = 'b'\n[mailbox]");
    let open = text.replace("open_registration = false", "open_registration = true");
    let error = Config::parse("my.toml", &open).unwrap_err().to_string();
    assert!(error.contains("auth.login: must be false if"), "{error}");
    assert!(error.contains("auth.open_registration: must be false if"), "{error}");
    let text = text.replace("login = true", "login = false");
    Config::parse("my.toml", &text).unwrap_or_else(|error| panic!("{error}"));
}

#[test]
fn old_secrets_are_as_good_as_the_one_that_signs() {
    let old = "old_secrets = []";
    let to = "old_secrets = [\"0123456789\"]";
    check(old, to, "auth.old_secrets[1]", "32 to 1024 bytes, not 10");
    let to = "old_secrets = [\"change-me-token-secret-of-the-example\"]";
    check(old, to, "auth.old_secrets[1]", "duplicate secret");
    let many: Vec<_> = (0..9).map(|i| format!("\"{i:032}\"")).collect();
    let to = format!("old_secrets = [{}]", many.join(", "));
    check(old, &to, "auth.old_secrets", "at most 8 secrets, not 9");
    check(old, "old_secrets = \"x\"", "auth.old_secrets", "a list of texts in quotes");
}

#[test]
fn origins_are_as_browsers_send_them() {
    let none = "cors_origins = []";
    let config = Config::parse("my.toml", EXAMPLE).unwrap();
    assert_eq!(
        config.http.origins(&config.nodes)[0],
        config.nodes[0].url,
        "the chats of the nodes may call each other"
    );
    for good in [
        "*",
        "null",
        "https://chat.example.org",
        "http://localhost:3000",
        "https://[::1]",
        "capacitor://localhost",
        "chrome-extension://abcdefghijklmnop",
    ] {
        let text = example(none, &format!("cors_origins = [\"{good}\"]"));
        Config::parse("my.toml", &text).unwrap_or_else(|error| panic!("{error}"));
    }
    for bad in [
        "https://chat.example.org/",
        "chat.example.org",
        "https://a/b",
        "",
        "Null",
        "capacitor:localhost",
        "://localhost",
        "https://::1",
    ] {
        let to = format!("cors_origins = [\"{bad}\"]");
        check(none, &to, "http.cors_origins[1]", "without a path or a slash");
    }
}

#[test]
fn the_report_shows_no_secret_of_a_list_of_lines() {
    let list = "old_secrets = [ # ]\n  \"hush]hush-1\",\n  \"hush-hush-2\"\n]\nlogin = 5 #";
    let text = example("old_secrets = []", list).replacen("login = true", "# ", 1);
    let error = Config::parse("my.toml", &text).unwrap_err();
    let short =
        Config::parse("my.toml", &text.replacen("login = 5", "login = true", 1)).unwrap_err();
    for error in [error, short] {
        let mut report = String::new();
        miette::NarratableReportHandler::new().render_report(&mut report, &error).unwrap();
        assert!(!format!("{report}{error}").contains("hush"), "{report}{error}");
        let last = report.contains("auth.login: ");
        assert_eq!(
            report.contains("login = 5"),
            last,
            "the report must show values that are not secret: {report}"
        );
    }
}

#[test]
fn the_report_shows_no_secret() {
    let cookie = "\"change-me-cookie-of-the-example\"";
    let text = example(cookie, &format!("{cookie}\nunknown = 1"));
    let error = Config::parse("my.toml", &text).unwrap_err();
    let text = example("\"change-me-token-secret-of-the-example\"", "\"hush-hush\"");
    let other = Config::parse("my.toml", &text).unwrap_err();
    let text = example(cookie, "[\"hush\"]");
    let third = Config::parse("my.toml", &text).unwrap_err();
    assert!(third.to_string().contains("cluster.cookie: must be text in quotes"), "{third}");
    for error in [error, other, third] {
        let mut report = String::new();
        miette::NarratableReportHandler::new().render_report(&mut report, &error).unwrap();
        assert!(!report.contains("change-me") && !report.contains("hush"), "{report}");
        assert!(report.contains("***"), "{report}");
    }
}

#[test]
fn development_clusters_of_all_sizes_are_valid() {
    for nodes in [1, 2, 3, 5, 30] {
        let secret = "0123456789abcdef0123456789abcdef";
        let cookie = "a \"quoted\"\\cookie";
        let text = Config::dev(nodes, 8080, Path::new("./my \"data\"/dev"), secret, cookie);
        let config = Config::parse("dev.toml", &text).unwrap();
        assert_eq!(config.nodes.len(), usize::from(nodes));
        assert_eq!(config.cluster.cookie.reveal(), cookie);
        assert!(config.auth.open_registration);
        let last = &config.nodes[usize::from(nodes) - 1];
        assert_eq!(last.listen.port(), 8079 + nodes);
        assert_eq!(last.admin_listen.port(), 8179 + nodes);
        assert_eq!(last.cluster_listen.port(), 8279 + nodes);
        assert_eq!(last.media.as_ref().unwrap().listen.port(), 8379 + nodes);
        assert_eq!(config.replicas(), usize::from(nodes.min(3)));
    }
    let text = Config::dev(3, 65_400, Path::new("data"), "s", "c");
    assert!(Config::parse("dev.toml", &text).is_err());
}

#[test]
fn nodes_are_numbered_from_one_in_their_order() {
    let config = Config::parse("cluster.toml", EXAMPLE).unwrap();
    assert_eq!(config.node("b").unwrap().0, NodeId(2));
    let error = config.node("z").unwrap_err().to_string();
    assert_eq!(error, "no [[node]] has the name \"z\"; use one of: a, b, c");
}

const PUSH: &str = "[push]\nurl = \"http://127.0.0.1:9000/push\"\nsecret = \"0123456789abcdef\"\n";

#[test]
fn a_push_service_has_an_address_a_secret_and_spans() {
    let with = |more: &str| format!("{EXAMPLE}\n{PUSH}{more}");
    let config = Config::parse("my.toml", &with("")).unwrap();
    let push = &config.push;
    assert_eq!((push.after(), push.timeout), (Duration::from_secs(20), Duration::from_secs(5)));
    assert!(config.warnings.iter().all(|warning| !warning.key.starts_with("push")));
    assert!(!format!("{config:?}").contains("0123456789abcdef"));
    let parsed = Config::parse("my.toml", &with("push_after = \"2m\"\ntimeout = \"1500ms\"\n"));
    let push = parsed.unwrap().push;
    assert_eq!(
        (push.after(), push.timeout),
        (Duration::from_secs(120), Duration::from_millis(1500))
    );
    assert_eq!(Config::parse("my.toml", EXAMPLE).unwrap().push.url, None, "disabled by default");

    let refused = |text: &str, key: &str, says: &str| {
        let error = Config::parse("my.toml", text).expect_err(text).to_string();
        assert!(error.contains(&format!(": {key}: ")) && error.contains(says), "{error}");
        assert!(!error.contains("0123456789abcdef"), "{error}");
    };
    let span = "must be a whole number and its unit in quotes, such as \"20s\"";
    for wrong in ["\"20\"", "\"s\"", "\"-1s\"", "\"1.5s\"", "\"20 s\"", "20"] {
        refused(&with(&format!("push_after = {wrong}\n")), "push.push_after", span);
    }
    refused(&with("push_after = \"99ms\"\n"), "push.push_after", "100ms to 3600s, not 99ms");
    refused(&with("timeout = \"61s\"\n"), "push.timeout", "100ms to 60s, not 61s");
    for wrong in ["https://push.example", "127.0.0.1:9000", "http://0.0.0.0:1/", ""] {
        let text = with("").replace("http://127.0.0.1:9000/push", wrong);
        refused(&text, "push.url", "for https, put a proxy in between");
    }
    let short = with("").replace("0123456789abcdef", "short");
    refused(&short, "push.secret", "16 to 1024 bytes, not 5");
    refused(&with("").replace("secret = \"0123456789abcdef\"", ""), "push.secret", "is required");
    refused(
        &with("").replace("url = \"http://127.0.0.1:9000/push\"", ""),
        "push.url",
        "is required",
    );
    let far = with("").replace("127.0.0.1:9000", "push.example:9000");
    let far = Config::parse("my.toml", &far).unwrap();
    assert!(far.warnings.iter().any(|warning| warning.key == "push.url"));
}

#[test]
fn browsers_are_notified_through_public_hosts() {
    let with = |push: &str| format!("{EXAMPLE}\n[push]\n{push}\n");
    let parsed = |text: &str| Config::parse("my.toml", &with_own_secrets(text)).unwrap();
    assert!(parsed(EXAMPLE).notifies_browsers());
    assert!(!parsed(&example("chat = true", "chat = false")).notifies_browsers());
    assert!(parsed(&with("web = true").replace("chat = true", "chat = false")).notifies_browsers());
    assert_eq!(parsed(EXAMPLE).push_contact(), None);
    let own = example("http://127.0.0.1:8080", "https://chat.example.org");
    assert_eq!(parsed(&own).push_contact().as_deref(), Some("https://chat.example.org"));
    let given = parsed(&with("web_contact = \"mailto:admin@example.org\""));
    assert_eq!(given.push_contact().as_deref(), Some("mailto:admin@example.org"));
    parsed(&with("web_hosts = [\"push.example.org\", \"*.example.org\", \"http://127.0.0.1:9\"]"));
    for wrong in ["*", "localhost", "10.0.0.7", "https://push.example.org", "http://10.0.0.7:9", ""]
    {
        let text = with(&format!("web_hosts = [{wrong:?}]"));
        let error = Config::parse("my.toml", &text).expect_err(wrong).to_string();
        assert!(error.contains("push.web_hosts: must be host names"), "{error}");
    }
    let error = Config::parse("my.toml", &with("web_contact = \"me\"")).unwrap_err().to_string();
    assert!(error.contains("push.web_contact: must be mailto:name@host"), "{error}");
}

#[test]
fn the_lanes_follow_the_cores_unless_they_are_set() {
    let (usual, set) =
        (super::Process::default(), super::Process { lanes: 3, ..Default::default() });
    assert_eq!([1, 2, 3, 4, 16, 128].map(|cores| usual.workers_on(cores)), [1, 1, 1, 2, 8, 8]);
    assert_eq!(set.workers_on(128), 3);
}
