//! System disk: `rookery setup --restore` after the loss of the configuration, beside intact data.

use std::fs;
use std::time::UNIX_EPOCH;

use testkit::capacity::{self, Load};
use testkit::cluster::NodeProcess;
use testkit::deadline::eventually;
use xxhash_rust::xxh3::xxh3_64;

use super::machine::Machine;
use crate::ROOKERY;

const CONFIG: &str = "system/cluster.toml";

/// Returns a stopped server with the folders `system`, `ssd` and `usb`. The backup lacks `bob`.
async fn server() -> Machine {
    let machine = Machine::new();
    let setup = format!("setup chat.test --behind-proxy --dir system {}", addresses(&machine));
    machine.expect(&format!("{setup} --data ssd --backup-to ./usb"), 0, &[]);
    machine.write(CONFIG, &machine.read(CONFIG).replace("[cluster]", "[cluster]\nshards = 2"));
    let _node = start(&machine).await;
    for command in ["user add ann --generate", "backup --nightly", "user add bob --generate"] {
        run(&machine, command);
    }
    machine
}

fn addresses(machine: &Machine) -> String {
    let [listen, turn] = [0, 3].map(|node| machine.nodes[node].client);
    format!("--listen {listen} --turn-port {} --address 127.0.0.1", turn.port())
}

async fn start(machine: &Machine) -> NodeProcess {
    let (config, log) = (machine.path(CONFIG), machine.path("a.log"));
    let node = NodeProcess::spawn(ROOKERY.command(), "a", &config, &log).unwrap();
    machine.ready().await;
    node
}

#[track_caller]
fn run(machine: &Machine, command: &str) -> String {
    machine.expect(&format!("{command} --config {CONFIG}"), 0, &[])
}

/// Returns the path of the part `locations` of the first backup.
fn locations(machine: &Machine) -> String {
    let backup = actors::archive::backups_in(&machine.path("usb")).unwrap().remove(0);
    backup.join("locations").display().to_string()
}

/// Replaces a text in that part, and corrects its checksum.
fn edit_locations(machine: &Machine, from: &str, to: &str) {
    let line = machine.read(&locations(machine)).lines().next().unwrap().replace(from, to);
    machine.write(&locations(machine), &format!("{line}\n{:016x}\n", xxh3_64(line.as_bytes())));
}

/// Makes a data directory look older than the backup.
fn backdate(machine: &Machine, data: &str) {
    for file in fs::read_dir(machine.path(data).join("journal")).unwrap() {
        fs::File::open(file.unwrap().path()).unwrap().set_modified(UNIX_EPOCH).unwrap();
    }
}

#[tokio::test]
async fn a_new_system_keeps_the_data_and_the_directory_of_the_backups() {
    let _share = capacity::reserve(Load::Light);
    let machine = server().await;
    let restore = "setup --dir system --restore usb";
    let rehearsal = format!("setup --dir spare --restore usb {}", addresses(&machine));
    machine.expect(&format!("{rehearsal} --keep-data"), 2, &["belongs to another installation"]);
    let before = machine.read(CONFIG);
    fs::remove_dir_all(machine.path("system")).unwrap();

    for yes in ["", " --yes"] {
        let texts = ["found the data of this server", "ssd/a", "add --keep-data", "ssd --yes"];
        machine.expect(&format!("{restore}{yes}"), 2, &texts);
    }
    machine.expect(&format!("{restore} --keep-data --data new"), 2, &["without --data"]);
    let plan = machine.expect(&format!("{restore} --dry-run"), 0, &["would keep the data"]);
    assert!(!plan.contains("rookery renew"), "{plan}");
    assert!(!machine.path("system").exists());
    // The example of the package names the same data directory.
    let data = format!("data = \"{}/", machine.path("ssd").display());
    machine.write(CONFIG, &include_str!("../../../cluster.toml").replace("data = \"data/", &data));
    backdate(&machine, "ssd/a");
    let texts = ["unused example", "rookery renew", "only the configuration", "as before"];
    machine.expect(&format!("{restore} --keep-data"), 0, &texts);
    assert_eq!(machine.read(CONFIG), before);
    assert!(machine.path("system/has-data").exists());

    let _node = start(&machine).await;
    machine.expect(restore, 0, &["ok  kept the data"]);
    assert!(run(&machine, "user list").contains("bob"));
    assert!(run(&machine, "backup --nightly --to elsewhere").contains("/usb/"));
    assert!(run(&machine, "status").contains("/usb, on the system disk"));
}

#[tokio::test]
async fn a_restore_asks_for_a_missing_disk_and_status_for_the_backups() {
    let _share = capacity::reserve(Load::Light);
    let machine = server().await;
    let restore = format!("setup --dir system --restore usb {}", addresses(&machine));
    fs::remove_dir_all(machine.path("system")).unwrap();
    machine.expect("setup --dir system --restore mnt/usb", 2, &["does not exist", "mount it"]);
    edit_locations(&machine, "\"store_id\":\"", "\"store_id\":\"other");
    machine.expect(&format!("{restore} --keep-data"), 2, &["has the data of another server"]);

    let disk = format!("\"disk\":{:?}", machine.path("ssd").display().to_string());
    edit_locations(&machine, "\"disk\":null", &disk);
    fs::rename(machine.path("ssd"), machine.path("moved")).unwrap();
    machine.expect(&restore, 2, &["ssd, which is not mounted", "add --yes"]);
    // Earlier versions wrote no locations.
    let saved = machine.read(&locations(&machine));
    fs::remove_file(locations(&machine)).unwrap();
    machine.expect(&format!("{restore} --data moved"), 2, &["this server's names", "--keep-data"]);
    backdate(&machine, "moved/a");
    let texts = ["rookery renew", "older than the backup", "in a terminal"];
    machine.expect(&format!("{restore} --data moved --keep-data"), 2, &texts);
    machine.write("ssd", "not a directory");
    machine.expect(&format!("{restore} --keep-data"), 2, &["ssd/a cannot be read"]);
    fs::remove_file(machine.path("ssd")).unwrap();
    fs::create_dir(machine.path("ssd")).unwrap();
    machine.expect(&format!("{restore} --data ssd --dry-run"), 0, &["ssd/a, on the system disk"]);
    machine.write(&locations(&machine), &saved);
    machine.expect(&format!("{restore} --yes"), 0, &["ok  restored", "stay on the system disk"]);

    let _node = start(&machine).await;
    let warns = || machine.run(&format!("status --config {CONFIG}")).1.contains("instead of going");
    eventually("status warns of the backups", async || warns().then_some(())).await;
    machine.expect("setup --dir system --backup-to usb", 0, &[]);
    assert!(!warns());
}

#[tokio::test]
async fn a_server_with_new_secrets_is_restored_in_place_and_keeps_them() {
    let _share = capacity::reserve(Load::Light);
    let machine = server().await;
    let mut config: toml_edit::DocumentMut = machine.read(CONFIG).parse().unwrap();
    let cookie = config["cluster"]["cookie"].clone();
    for (table, key) in [("auth", "token_secret"), ("admin", "token"), ("cluster", "cookie")] {
        config[table][key] = toml_edit::value(format!("a-new-and-long-enough-value-of-the-{key}"));
    }
    machine.write(CONFIG, &config.to_string());
    let restore = "setup --dir system --restore usb";
    machine.expect(restore, 2, &["add --yes to move the present data"]);
    fs::remove_dir_all(machine.path("ssd/a")).unwrap();
    machine.expect(restore, 2, &["this machine has another server"]);
    let rehearsal = "setup --dir spare --restore usb --keep-data";
    machine.expect(rehearsal, 2, &["belongs to another installation"]);

    config["cluster"]["cookie"] = cookie;
    machine.write(CONFIG, &config.to_string());
    let mut older = ROOKERY.command();
    older.args(restore.split(' ')).current_dir(machine.dir.path());
    if cfg!(debug_assertions) {
        let output = older.env("ROOKERY_LEVEL_NEWEST", "2").output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.code() == Some(3) && text.contains("install version"), "{text}");
        assert!(!text.contains("the backup is checked"), "{text}");
        assert!(!machine.path("ssd/a").exists());
    }
    machine.expect(restore, 0, &["ok  restored"]);
    assert_eq!(machine.read(CONFIG), config.to_string());
}
