//! Single server: a server of `rookery setup` with a missing disk, second disks, or a wrong clock.

use std::fs;
use std::net::TcpListener;

use actors::clock;
use testkit::capacity::{self, Load};
use testkit::cluster::probe;
use testkit::deadline::eventually;

use super::machine::Machine;
use crate::ROOKERY;

const START: &str = "node --config cluster.toml --name a";

#[tokio::test]
async fn a_server_does_not_start_without_its_data_and_is_restored_in_place() {
    let (machine, _share) = (Machine::new(), capacity::reserve(Load::Light));
    let rename = |from, to| fs::rename(machine.path(from), machine.path(to)).unwrap();
    machine.setup_behind_proxy("chat.test");
    let node = machine.start("a");
    machine.ready().await;
    #[cfg(target_os = "linux")]
    {
        let status =
            fs::read_to_string(format!("/proc/{}/status", node.pid().as_raw_nonzero())).unwrap();
        assert!(!status.contains("THP_enabled:\t1"), "the node accepts transparent huge pages");
    }
    machine.expect("user add ann --generate", 0, &[]);
    machine.write("usb/photo.jpg", "");
    machine.expect("setup --backup-to locl", 2, &["needs a directory"]);
    machine.expect("setup --backup-to usb", 2, &["has other files", "usb/rookery"]);
    machine.expect("setup --backup-to usb/rookery", 0, &["is on the disk of the data"]);
    machine.expect("backup --nightly --to backups", 0, &["usb/rookery"]);
    machine.expect("user add bob --generate", 0, &[]);
    let restore = "setup --dir . --restore usb/rookery";
    machine.expect(&format!("{restore} --yes"), 2, &["the server runs on this machine"]);
    drop(node);
    machine.expect("status", 1, &["has recorded no error", "rookery node --config"]);

    rename("data", "not-mounted");
    machine.expect(START, 1, &["the data of this server is missing", "mount its disk"]);
    machine.expect("status", 1, &["stopped just now: the data of", "usb/rookery`"]);
    machine.expect("setup chat.test --dir .", 1, &["the data of this server is missing"]);
    assert!(!machine.path("data").exists());

    rename("not-mounted", "data");
    machine.expect(restore, 2, &["add --yes to move the present data"]);
    machine.expect(&format!("{restore} --yes"), 0, &["data.replaced-1", "ok  restored"]);
    assert!(machine.path("data.replaced-1/node.id").exists());
    machine.expect(&format!("{restore} --data disk"), 0, &["data is no longer used", "disk/a"]);
    let _node = machine.start("a");
    machine.ready().await;
    machine.expect(restore, 0, &["kept the data"]);
    assert!(!machine.expect("user list", 0, &["ann"]).contains("bob"));
}

#[tokio::test]
async fn a_repeated_setup_changes_the_port_and_follows_moved_data() {
    let (machine, _share) = (Machine::new(), capacity::reserve(Load::Light));
    machine.setup_behind_proxy("chat.test");
    let node = machine.start("a");
    machine.ready().await;
    machine.expect("user add ann --generate", 0, &[]);
    let (text, port) = (machine.read("cluster.toml"), machine.nodes[2].client.port());
    let taken = TcpListener::bind(machine.nodes[2].client).unwrap();
    machine.expect(&format!("setup --turn-port {port}"), 1, &["cannot listen on"]);
    machine.expect("setup --data disk", 2, &["the data must move", "mv -T"]);
    assert_eq!(machine.read("cluster.toml"), text);
    drop(taken);
    let port = machine.nodes[1].client.port();
    machine.expect(&format!("setup --turn-port {port}"), 1, &["ok  changed", "restart it"]);
    drop(node);

    fs::create_dir(machine.path("disk")).unwrap();
    fs::rename(machine.path("data"), machine.path("disk/a")).unwrap();
    machine.expect("setup --data disk", 0, &["ok  changed"]);
    let _node = machine.start("a");
    machine.ready().await;
    machine.expect("setup chat.test --dir . --data disk", 0, &[&format!("for calls on {port}")]);
    machine.expect("user list", 0, &["ann"]);
}

#[test]
fn the_unit_permits_and_requires_a_chosen_data_directory() {
    let machine = Machine::new();
    machine.install_tools();
    machine.write("home/pi/file", "");
    machine.write("mnt/100%/file", "");
    machine.setup("chat.test --root . --data home/pi", 2, &["the service cannot see /home"]);
    machine.setup("chat.test --root . --data media/usb", 2, &["no such directory"]);
    machine.setup("chat.test --root . --data mnt/100%", 1, &["`systemctl enable"]);
    let data = fs::canonicalize(machine.path("mnt/100%/a")).unwrap().display().to_string();
    assert!(machine.read("etc/rookery/cluster.toml").contains(&data));
    assert!(machine.read("calls").contains(&format!("chown -R rookery:rookery {data}\n")));
    let (unit, word) =
        (machine.read("etc/systemd/system/rookery@.service.d/data.conf"), data.replace('%', "%%"));
    assert!(unit.contains(&format!("RequiresMountsFor=\"{word}\"")), "{unit}");
    assert!(unit.contains(&format!("ReadWritePaths=\"-{word}\"")), "{unit}");
}

#[tokio::test]
async fn a_node_waits_in_1970_and_names_a_smaller_step_back() {
    const HOUR_MS: u64 = 3_600_000;
    let (machine, _share) = (Machine::new(), capacity::reserve(Load::Light));
    machine.setup_behind_proxy("chat.test");
    let node = machine.start("a");
    machine.ready().await;
    drop(node);

    machine.write("clock", &format!("-{}", clock::wall().0 - HOUR_MS));
    let mut command = ROOKERY.command();
    command.env("ROOKERY_CLOCK_OFFSET_FILE", machine.path("clock"));
    let _node = machine.start_with(command, "a");
    let waits = async || machine.read("a.log").contains("so the node waits").then_some(());
    eventually("the node waits for its clock", waits).await;
    assert!(probe::get(machine.nodes[0].admin, "/readyz").await.is_none());
    machine.write("clock", &format!("-{}", 5 * HOUR_MS));
    machine.ready().await;
    let hint = async || machine.run("status").1.contains("gone back by 5 hours").then_some(());
    eventually("status names the step", hint).await;
}
