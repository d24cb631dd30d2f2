//! Promise: a backup of a running cluster has its messages and files, and a restore takes only an
//! undamaged one. The chaos run also has backups, while nodes die.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use hyper::Method;
use serde_json::{Value, json};
use testkit::client::files::{MIB, download, serves_files, uploads};
use testkit::client::socket::Socket;
use testkit::client::traffic::Traffic;
use testkit::client::web;
use testkit::cluster::commands::{done, run};
use testkit::cluster::config_edit::edited;
use testkit::cluster::offline_fixture::Chat;
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;

use crate::ROOKERY;

/// Restores each node with a command of its own, and starts the first node last.
async fn restored_separately(nodes: u16, from: &str) -> Cluster {
    let cluster = Cluster::prepared(ROOKERY, nodes, "");
    for name in cluster.names().iter().rev() {
        done(&cluster, &["restore", from, "--name", name]).await;
        cluster.start_node(name);
    }
    cluster.ready().await;
    cluster
}

async fn epoch(url: &str, user: &User) -> Value {
    let mut socket = Socket::connect(url).await;
    let epoch = socket.auth(&user.token, "tablet", None).await["epoch"].take();
    assert!(epoch.is_string());
    socket.leave().await;
    epoch
}

/// Returns all files with content below a directory.
fn parts(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir).unwrap().map(|item| item.unwrap().path());
    let all = paths.flat_map(|path| if path.is_dir() { parts(&path) } else { vec![path] });
    all.filter(|path| fs::metadata(path).unwrap().len() > 0).collect()
}

#[tokio::test]
async fn a_running_cluster_is_saved_with_its_files_and_restored_to_other_nodes() {
    let dir = ROOKERY.scratch();
    let to = dir.path().to_str().unwrap();
    let cluster = Cluster::with(ROOKERY, 3, "[storage]\ncheckpoint_seconds = 1").await;
    let (ann, eve) = (cluster.user("ann").await, cluster.user("eve").await);
    let mut files = uploads(&cluster, &ann, &[10, 2 * MIB + 1, 300, 4_000, 5]).await;
    let first = done(&cluster, &["backup", "--to", to]).await;
    assert_eq!((&first["files"], &first["new_files"]), (&json!(5), &json!(5)), "{first}");

    let (blocked, _) = files.remove(0);
    let url = format!("{}/admin/media/{blocked}/blocked", cluster.admin_url("a"));
    web::call(Method::PUT, &url, Some(&cluster.admin_token()), None).await.unwrap();
    files.extend(uploads(&cluster, &ann, &[7]).await);
    let mut chat = Chat::start(cluster).await;
    chat.store(60, 30_000).await;
    // At this speed, the shards write several checkpoints during the backup.
    let traffic = Traffic::start(&ann, &chat.cluster.urls(), &eve, &chat.cluster.urls());
    traffic.goes_on(20).await;
    let slowly = ["backup", "--to", to, "--keep", "1", "--speed", "1"];
    let second = traffic.amid(done(&chat.cluster, &slowly)).await;
    traffic.finish().await;
    assert_eq!((&second["new_files"], &second["deleted"]), (&json!(1), &json!([first["path"]])));
    assert_eq!(parts(&dir.path().join("files")).len(), 5, "the blocked file is deleted");
    for name in chat.cluster.names() {
        let url = format!("{}/metrics", chat.cluster.admin_url(&name));
        eventually("each node should know the age", || async {
            web::get(&url).await.ok().filter(|it| it.text.contains("\nrookery_backup_age_seconds "))
        })
        .await;
    }

    let mut epochs = vec![epoch(&chat.cluster.first_url(), &ann).await];
    chat.cluster.kill9_all();
    for nodes in [4, 2] {
        chat = chat.moved_to(restored_separately(nodes, to).await);
        chat.serves_all().await;
        serves_files(&chat.cluster, &ann, &files).await;
        assert_eq!(download(&chat.cluster.media_url("a"), &ann, &blocked).await.status, 410);
        let new = epoch(&chat.cluster.first_url(), &ann).await;
        assert!(!epochs.contains(&new), "each restore has its own epochs");
        let leader = chat.cluster.leader_of(&ann.name, "a").await;
        if nodes > 2 {
            chat.cluster.terminate(&leader).await;
            let url = chat.cluster.url(&chat.cluster.others(&leader)[0]);
            assert_eq!(epoch(&url, &ann).await, new, "the replicas agree");
        }
        epochs.push(new);
    }
    chat.store(3, 10).await;
    chat.serves_all().await;
}

#[tokio::test]
async fn a_damaged_backup_is_refused_and_nothing_is_written() {
    let (dir, cluster) = (ROOKERY.scratch(), Cluster::start(ROOKERY, 1).await);
    let to = dir.path().to_str().unwrap();
    let ann = cluster.user("ann").await;
    let files = uploads(&cluster, &ann, &[1_000]).await;
    let url = format!("{}/admin/backup", cluster.admin_url("a"));
    assert_eq!(web::call(Method::POST, &url, Some(&ann.token), None).await.unwrap().status, 401);
    done(&cluster, &["backup", "--to", to]).await;

    let next = Cluster::prepared(ROOKERY, 1, "");
    let is_sample = |path: &PathBuf| {
        let number = path.to_str().unwrap().rsplit_once('-').unwrap().1.parse();
        number.is_err() || number == Ok(3)
    };
    let samples: Vec<PathBuf> = parts(dir.path()).into_iter().filter(is_sample).collect();
    assert_eq!(samples.len(), 6, "{samples:?}");
    for part in samples {
        let whole = fs::read(&part).unwrap();
        let mut flipped = whole.clone();
        flipped[whole.len() / 2] ^= 16;
        for damaged in [Some(flipped), None] {
            damaged.map_or_else(|| fs::remove_file(&part), |it| fs::write(&part, it)).unwrap();
            for arguments in [&["restore", to][..], &["backup", "--verify", to]] {
                let (code, _, text) = run(&next, arguments).await;
                let name = part.file_name().unwrap().to_str().unwrap();
                assert!(code == Some(3) && text.contains(&format!("{name} is damaged")), "{text}");
            }
            assert!(!next.data("a").exists(), "{part:?}");
        }
        fs::write(&part, whole).unwrap();
    }
    done(&next, &["backup", "--verify", to]).await;

    fs::write(&parts(&dir.path().join("files"))[0], [0; 1_000]).unwrap();
    let (code, _, text) = run(&next, &["restore", to, "--without-damaged-files"]).await;
    assert!(code == Some(0) && text.contains(&format!("{} is left out", files[0].0)), "{text}");
    fs::remove_dir_all(next.data("a")).unwrap();
    assert_eq!(done(&cluster, &["backup", "--to", to, "--verify"]).await["new_files"], 1);
    done(&next, &["restore", to]).await;
    next.start_all();
    next.ready().await;
    serves_files(&next, &ann, &files).await;

    let emptied = Cluster::start(ROOKERY, 1).await;
    done(&emptied, &["backup", "--to", to]).await;
    let (code, _, text) = run(&emptied, &["restore", to]).await;
    assert!(code == Some(2) && text.contains("far fewer accounts"), "{text}");
}

#[tokio::test]
async fn a_restore_refuses_the_file_of_one_machine_among_several() {
    const PEERS: &str = r#"cluster.peers = ["127.0.0.1:9"]"#;
    let (dir, cluster) = (ROOKERY.scratch(), Cluster::start(ROOKERY, 1).await);
    let to = dir.path().to_str().unwrap();
    done(&cluster, &["backup", "--to", to]).await;

    let one = Cluster::prepared(ROOKERY, 1, "");
    let without_peers = fs::read(one.config_file()).unwrap();
    fs::write(one.config_file(), edited(&one, PEERS)).unwrap();
    for arguments in [&["restore", to][..], &["restore", to, "--name", "a"]] {
        let (code, _, text) = run(&one, arguments).await;
        let names_remedy = text.contains("setup --restore") && text.contains("setup --join");
        assert!(code == Some(2) && text.contains("cluster.peers") && names_remedy, "{text}");
        assert!(!one.data("a").exists());
    }
    fs::write(one.config_file(), without_peers).unwrap();
    done(&one, &["restore", to]).await;

    // The sections of a shared file make one cluster.
    let three = Cluster::prepared(ROOKERY, 3, "");
    fs::write(three.config_file(), edited(&three, PEERS)).unwrap();
    assert_eq!(done(&three, &["restore", to]).await["restored"], json!(["a", "b", "c"]));
}

#[tokio::test]
async fn an_interrupted_restore_starts_no_node_and_can_be_repeated() {
    let (dir, mut chat) = (ROOKERY.scratch(), Chat::start(Cluster::start(ROOKERY, 1).await).await);
    let to = dir.path().to_str().unwrap();
    let backup = done(&chat.cluster, &["backup", "--to", to]).await;
    let next = Cluster::prepared(ROOKERY, 1, "");
    // The command waits at a named pipe: first during its check, then after it has written shards.
    let part = Path::new(backup["path"].as_str().unwrap()).join("log-3");
    let content = fs::read(&part).unwrap();
    fs::remove_file(&part).unwrap();
    assert!(std::process::Command::new("mkfifo").arg(&part).status().unwrap().success());
    for awaited in ["restore", "node.id"] {
        let mut restore = tokio::process::Command::from(ROOKERY.command());
        restore.args(["restore", to, "--config"]).arg(next.config_file()).stdout(Stdio::null());
        let mut restore = restore.kill_on_drop(true).spawn().unwrap();
        if awaited == "node.id" {
            fs::write(&part, &content).unwrap();
        }
        eventually(awaited, || async { next.data("a").join(awaited).exists().then_some(()) }).await;
        restore.kill().await.unwrap();
        next.start_node("a");
        assert_eq!(next.exit("a").await.code(), Some(3));
        assert!(next.log("a").contains("repeat `rookery restore`"), "{}", next.log("a"));
        if awaited == "restore" {
            // Data that the operator puts back is not part of the interrupted restore.
            let old = next.data("a").join("node.id");
            fs::copy(chat.cluster.data("a").join("node.id"), &old).unwrap();
            let (code, text) = next.run(&["restore", to]);
            assert!(code == Some(2) && text.contains("is not empty"), "{text}");
            fs::remove_file(old).unwrap();
        }
    }
    fs::remove_file(&part).unwrap();
    fs::write(&part, content).unwrap();
    let (code, text) = next.run(&["restore", to]);
    assert!(code == Some(0) && text.contains("locks, logouts"), "{text}");
    next.start_all();
    chat = chat.moved_to(next);
    chat.serves_all().await;
    chat.cluster.kill9_all();
    let (code, text) = chat.cluster.run(&["restore", to]);
    assert!(code == Some(2) && text.contains("is not empty"), "{text}");
}

#[tokio::test]
async fn a_backup_without_some_files_fails_and_displaces_no_other() {
    let (dir, cluster) =
        (ROOKERY.scratch(), Cluster::with(ROOKERY, 3, "[media]\ncopies = 1").await);
    let to = dir.path().to_str().unwrap();
    let (id, _) = uploads(&cluster, &cluster.user("ann").await, &[100]).await.remove(0);
    let first = done(&cluster, &["backup", "--to", to]).await;
    let has_file = |name: &&String| cluster.data(name).join("media/files").join(&id[..2]).exists();
    cluster.kill9(cluster.names().iter().find(has_file).unwrap());
    let (code, report, text) = run(&cluster, &["backup", "--to", to, "--keep", "1"]).await;
    assert!(code == Some(1) && text.contains("is incomplete"), "{text}");
    assert_eq!((&report["complete"], &report["deleted"]), (&json!(false), &json!([])));
    assert_eq!(report["files"], 1, "the file of the earlier backup stays");
    assert!(Path::new(first["path"].as_str().unwrap()).exists());
}
