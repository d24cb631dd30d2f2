//! Setup: `rookery setup` writes and checks a configuration, and installs a service.

use std::fs;
use std::net::{TcpListener, UdpSocket};

use testkit::capacity::{self, Load};
use testkit::cluster::ports::Addresses;
use testkit::deadline::{PATIENCE, eventually};

use super::machine::Machine;

#[test]
fn a_dry_run_and_failed_checks_change_nothing() {
    let machine = Machine::new();
    let output = machine.setup("chat.test --root . --dry-run", 0, &["would write", "would start"]);
    assert_eq!(output.contains("warning: this build is unoptimised"), cfg!(debug_assertions));
    machine.setup("127.0.0.1 --dir chat", 2, &["must be a DNS name"]);
    let high = format!(
        "--listen 127.0.0.1:65400 --acme-directory https://{}/dir",
        machine.nodes[4].client
    );
    machine.expect(
        &format!("setup chat.test --dir . --address 127.0.0.1 {high}"),
        2,
        &["up to 65000"],
    );
    let _chat = TcpListener::bind(machine.nodes[0].client).unwrap();
    let _calls = UdpSocket::bind(machine.nodes[3].client).unwrap();
    machine.setup(
        "chat.test --root .",
        1,
        &["use --listen", "use --behind-proxy", "use --turn-port", "nothing was changed"],
    );
    assert_eq!(fs::read_dir(machine.dir.path()).unwrap().count(), 0);
    machine.write("file", "");
    machine.setup("chat.test --dir . --acme-root file", 2, &["no certificate in PEM format"]);
    machine.setup("chat.test --dir file/chat", 1, &["cannot write to", "use --listen"]);
    machine.write("data/node.id", "");
    machine.setup("chat.test --dir .", 2, &["has data, but its configuration is missing"]);
}

#[test]
fn a_repetition_keeps_the_secrets() {
    let machine = Machine::new();
    let output = machine.setup("https://Chat.Test/ --dir .", 0, &["node --config", "crontab"]);
    let text = machine.read("cluster.toml");
    let config: toml::Table = text.parse().unwrap();
    assert!(!output.contains(config["auth"]["token_secret"].as_str().unwrap()));
    assert_eq!(machine.mode("cluster.toml"), 0o600);
    for arguments in ["check cluster.toml", "check --config cluster.toml", "check"] {
        machine.expect(&format!("{arguments} --json"), 0, &["\"warnings\":[]"]);
    }
    machine.setup("chat.test --dir . --json", 0, &["ok  kept", "\"running\":false"]);
    machine.setup("chat.test --dir . --contact a@chat.test --dry-run", 0, &["would change"]);
    machine.setup("other.test --dir . --contact a@chat.test", 2, &["is for https://chat.test"]);
    assert_eq!(machine.read("cluster.toml"), text);
    machine.setup("chat.test --dir . --contact a@chat.test", 0, &["ok  changed"]);
    assert_eq!(machine.read("cluster.toml").replace("contact = \"a@chat.test\"\n", ""), text);
}

#[test]
fn the_service_replaces_the_example_of_the_package_and_keeps_edited_units() {
    let machine = Machine::new();
    machine.write("etc/rookery/cluster.toml", include_str!("../../../cluster.toml"));
    machine.write("etc/systemd/system/rookery-backup.timer", "edited");
    machine.install_tools();
    let failure = "`systemctl enable --now rookery@a rookery-backup.timer` failed: refused";
    machine.setup("chat.test --root .", 1, &["moved the unused example", failure]);
    let calls = machine.read("calls");
    assert!(calls.contains("useradd --system") && calls.contains("daemon-reload"), "{calls}");
    let modes = ["etc/rookery/cluster.toml", "var/backups/rookery", "usr/local/bin/rookery"];
    assert_eq!(modes.map(|path| machine.mode(path)), [0o640, 0o700, 0o755]);
    let unit = machine.read("etc/systemd/system/rookery@.service");
    assert!(unit.contains("/usr/local/bin/rookery node") && unit.contains("CAP_NET_BIND_SERVICE"));
    assert_eq!(machine.read("etc/systemd/system/rookery-backup.timer"), "edited");
}

#[tokio::test]
async fn a_single_node_needs_no_cookie_and_grows_to_three() {
    let (machine, _share) = (Machine::new(), capacity::reserve(Load::Light));
    machine.setup("chat.test --dir .", 0, &[]);
    let text = machine.read("cluster.toml").replace("[cluster]", "[cluster]\nshards = 4");
    machine.write("cluster.toml", &text.replace("cookie =", "# cookie ="));
    let mut single = machine.start("a");
    machine.ready().await;
    machine.expect("invite --note kept", 0, &["https://chat.test/chat/#invite/"]);
    machine.setup(
        "chat.test --dir .",
        1,
        &["the node is running", "no certificate yet", "acme.directory"],
    );
    single.signal(rustix::process::Signal::TERM);
    single.ended(PATIENCE).await.unwrap();

    let section = |name: &str, Addresses { client, link, .. }: Addresses| {
        format!(
            "[[node]]\nname = '{name}'\nurl = 'https://{name}.chat.test'\nlisten = '{client}'\ncluster_listen = '{link}'\ndata = '{name}'\n"
        )
    };
    let others = section("b", machine.nodes[1]) + &section("c", machine.nodes[2]);
    machine.write("cluster.toml", &(machine.read("cluster.toml") + &others));
    machine.expect(
        "check cluster.toml",
        2,
        &["cookie: is required", "cluster_listen of node \"a\": is required"],
    );
    let text = text
        .replace("[[node]]", &format!("[[node]]\ncluster_listen = '{}'", machine.nodes[3].link));
    machine.write("cluster.toml", &text);
    let first = machine.start("a");
    machine.ready().await;
    machine.write("cluster.toml", &(text + &others));
    let _others = [machine.start("b"), machine.start("c")];
    let shows = async |command: &str, text: &str| {
        machine.run(&format!("{command} --config cluster.toml")).1.contains(text).then_some(())
    };
    eventually("both nodes wait", || shows("nodes", "nodes add b c")).await;
    machine.expect("nodes add b c --yes --config cluster.toml", 0, &["3 nodes with 3 copies"]);
    drop(first);
    eventually("the new nodes have the data", || shows("invite --list", "kept")).await;
}

#[tokio::test]
async fn a_server_behind_a_proxy_is_probed_and_restored() {
    let (machine, _share) = (Machine::new(), capacity::reserve(Load::Light));
    let (listen, output) = (machine.nodes[0].client, machine.setup_behind_proxy("chat.test"));
    for proxy in ["caddy", "nginx", "traefik", "cloudflared"] {
        assert!(output.contains(&format!("settings for {proxy}")), "{output}");
    }
    machine.expect("check --json", 0, &["\"warnings\":[]"]);
    let node = machine.start("a");
    machine.ready().await;
    let texts = ["takes https://chat.test for its address", "ok      socket", "add --relay"];
    let media = format!("media_url = 'http://{listen}'");
    machine.write(
        "cluster.toml",
        &machine.read("cluster.toml").replace("media_url = \"https://chat.test\"", &media),
    );
    machine.expect("backup", 0, &[]);
    drop(node);
    let _node = machine.start("a");
    machine.ready().await;
    machine.expect(&format!("probe http://{listen}"), 1, &texts);
    let relay = format!("probe http://{listen} --relay {}", machine.nodes[3].client);
    machine.expect(
        &relay,
        1,
        &["ok      upload", "answers by UDP", "answers by TCP", "1 test failed"],
    );
    assert_eq!(machine.expect("user list --json", 0, &[]), "", "the probe creates no account");

    let successor = Machine::new();
    let [listen, turn] = [0, 3].map(|node| successor.nodes[node].client);
    let options =
        format!("--dir . --address 127.0.0.1 --listen {listen} --turn-port {}", turn.port());
    let restore = format!("setup --restore {} {options}", machine.path("backups").display());
    successor.expect(&restore, 0, &["ok  restored", &format!("reverse_proxy {listen}")]);
    assert!(!successor.read("cluster.toml").contains("[acme]"));
}

#[test]
fn proxies_are_trusted_only_behind_a_proxy() {
    const NO_PROXIES: &str = "trusted_proxies = []\n";
    let (direct, proxied) = (Machine::new(), Machine::new());
    proxied.setup_behind_proxy("chat.test");
    assert!(!proxied.read("cluster.toml").contains("trusted_proxies"));
    direct.setup("chat.test --dir .", 0, &[]);
    assert!(direct.read("cluster.toml").contains(NO_PROXIES));

    let moved = proxied.read("cluster.toml").replace("[http]\n", &format!("[http]\n{NO_PROXIES}"));
    proxied.write("cluster.toml", &moved);
    proxied.expect("setup chat.test --dir . --behind-proxy", 2, &["trusts no proxy"]);
}

#[test]
fn a_relay_on_loopback_and_a_changed_mode_are_reported() {
    let machine = Machine::new();
    machine.setup("chat.test --dir .", 0, &[]);
    machine.expect("setup chat.test --dir . --behind-proxy", 2, &["Move a server behind a proxy"]);
    machine.write("cluster.toml", &machine.read("cluster.toml").replace("turn_address", "#"));
    machine.expect("check", 0, &["turn_listen", "no other machine reaches the relay"]);
}

/// A debug build stands for the previous version, and the clock of the node for the week.
#[cfg(debug_assertions)]
#[tokio::test]
async fn a_new_level_waits_for_a_week_across_restarts_or_for_the_operator() {
    use actors::level::{FLOOR, NEWEST};

    const DAY_MS: u64 = 86_400_000;
    let _share = capacity::reserve(Load::Light);
    let (held, risen) = (format!("level {FLOOR}; {NEWEST} follows on"), format!("level {NEWEST}"));
    for waits in [true, false] {
        let machine = Machine::new();
        machine.setup_behind_proxy("chat.test");
        let start = async |newest: u8, day: u64| {
            machine.write("clock", &(day * DAY_MS).to_string());
            let mut command = crate::ROOKERY.rising_after(0);
            command.env("ROOKERY_LEVEL_NEWEST", newest.to_string());
            command.env("ROOKERY_CLOCK_OFFSET_FILE", machine.path("clock"));
            let node = machine.start_with(command, "a");
            machine.ready().await;
            node
        };
        let shows = async |text: &str| {
            let line = async || {
                machine.run("status").1.lines().find(|it| it.starts_with(text)).map(str::to_owned)
            };
            eventually(text, line).await
        };
        drop(start(FLOOR, 0).await);
        let node = start(NEWEST, 0).await;
        let week = shows(&held).await;
        shows("  not available until then: ").await;
        if waits {
            drop(node);
            let node = start(NEWEST, 6).await;
            assert_eq!(shows(&held).await, week);
            drop(node);
            let _node = start(NEWEST, 8).await;
            shows(&risen).await;
        } else {
            machine.expect("upgrade --finish", 0, &[&risen]);
        }
    }
}
