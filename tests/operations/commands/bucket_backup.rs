//! Promise: a bucket keeps backups that only their key opens, whatever the runs do to each other.

use std::collections::BTreeSet;
use std::fs;
use std::process::Stdio;

use bytes::Bytes;
use http_body_util::Full;
use hyper::{Method, Request};
use serde_json::Value;
use testkit::client::files::{MIB, copies, serves_files, uploads};
use testkit::client::web;
use testkit::cluster::Cluster;
use testkit::cluster::offline_fixture::Chat;
use testkit::cluster::versions::recorded::{RELEASES, Recorded};
use testkit::cluster::versions::start_all;
use testkit::deadline::eventually;
use tokio::process::Command;

use crate::ROOKERY;
use crate::files::bucket::Storage;

const KEY: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
const AUDITED: &str = "[admin]\naudit_log = \"audit.jsonl\"";
/// Level of the first release with backups in buckets.
const BUCKET_LEVEL: u8 = 4;

struct Bucket(Storage);

impl Bucket {
    /// Returns a command in which `URL` stands for the bucket.
    fn command(&self, cluster: &Cluster, key: &str, words: &str) -> Command {
        self.command_of(ROOKERY.command().into(), cluster, key, words)
    }

    fn command_of(
        &self,
        mut command: Command,
        cluster: &Cluster,
        key: &str,
        words: &str,
    ) -> Command {
        let url = format!("s3://files/chat?endpoint=http://{}", self.0.address);
        command.args(words.split(' ').map(|word| word.replace("URL", &url)));
        command.args(["--json", "--config"]).arg(cluster.config_file()).kill_on_drop(true);
        command.envs([("ROOKERY_BUCKET_KEY_ID", "id"), ("ROOKERY_BUCKET_SECRET", "secret")]);
        command
            .env("ROOKERY_BACKUP_KEY", key)
            .env("TMPDIR", cluster.config_file().parent().unwrap());
        command
    }

    async fn run(&self, cluster: &Cluster, key: &str, words: &str, code: i32) -> (Value, String) {
        let output = self.command(cluster, key, words).output().await.unwrap();
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(code), "{words}: {text}");
        (serde_json::from_slice(&output.stdout).unwrap_or_default(), text)
    }

    /// Sends a request. The mock checks only that it has a signature.
    async fn ask(&self, method: Method, path: &str, body: Bytes) -> Bytes {
        let signature =
            "AWS4-HMAC-SHA256 Credential=id/20260101/us-east-1/s3/aws4_request, Signature=0";
        let request =
            Request::builder().method(method).uri(format!("http://{}/files{path}", self.0.address));
        let request = request.header("authorization", signature).header("content-type", "a/b");
        let answer = web::send(request.body(Full::new(body)).unwrap()).await.unwrap();
        assert!(answer.status < 300, "{answer:?}");
        answer.bytes
    }

    async fn names(&self, folder: &str) -> BTreeSet<String> {
        let list = self.ask(Method::GET, &format!("?prefix=chat/{folder}"), Bytes::new()).await;
        let list = String::from_utf8(list.to_vec()).unwrap();
        list.split("<Key>")
            .skip(1)
            .map(|rest| format!("/{}", rest.split('<').next().unwrap()))
            .collect()
    }
}

#[tokio::test]
async fn a_bucket_reveals_nothing_and_a_wrong_key_or_bit_writes_nothing() {
    let Some(bucket) = Storage::start().await.map(Bucket) else { return };
    let cluster = Cluster::with(ROOKERY, 1, AUDITED).await;
    let ann = cluster.user("annabelle").await;
    let files = uploads(&cluster, &ann, &[1_000, 9 * MIB]).await;
    let mut chat = Chat::start(cluster).await;
    chat.store(20, 100).await;
    let (first, _) = bucket.run(&chat.cluster, KEY, "backup --to URL --verify", 0).await;
    assert!(first["path"].as_str().unwrap().starts_with("s3://files/chat/20"), "{first}");

    let (all, token) = (bucket.names("").await, chat.cluster.admin_token());
    for name in &all {
        let text = name.clone()
            + &String::from_utf8_lossy(&bucket.ask(Method::GET, name, Bytes::new()).await);
        for secret in ["annabelle", "cluster", "audit", "token", &token, &files[0].0, KEY] {
            assert!(!text.contains(secret), "{name} has {secret}");
        }
    }
    let next = Cluster::prepared(ROOKERY, 1, AUDITED);
    for (cluster, words) in [(&chat.cluster, "backup --to URL --keep 1"), (&next, "restore URL")] {
        assert!(
            bucket.run(cluster, &KEY.replace('0', "1"), words, 3).await.1.contains("wrong key")
        );
    }
    for folder in ["backups", "parts", "pool"] {
        let name = bucket.names(folder).await.pop_last().unwrap();
        let whole = bucket.ask(Method::GET, &name, Bytes::new()).await;
        let mut flipped = whole.to_vec();
        flipped[whole.len() / 2] ^= 4;
        bucket.ask(Method::PUT, &name, flipped.into()).await;
        for words in ["restore URL", "backup --verify URL"] {
            let (_, text) = bucket.run(&next, KEY, words, 3).await;
            assert!(text.contains("s3://files/chat/") && text.contains("is damaged"), "{text}");
        }
        if folder != "pool" {
            bucket.ask(Method::PUT, &name, whole).await;
        }
    }
    assert!(!next.data("a").exists());
    assert_eq!(bucket.names("").await, all);

    let (repaired, _) = bucket.run(&chat.cluster, KEY, "backup --to URL --verify", 0).await;
    assert_eq!(repaired["new_files"], 1);
    bucket.run(&next, KEY, "restore URL", 0).await;
    let log =
        fs::read_to_string(next.config_file().with_file_name("restored-audit-a.jsonl")).unwrap();
    assert!(log.contains("\"event\":\"backup\""), "{log}");
    next.start_all();
    chat = chat.moved_to(next);
    chat.serves_all().await;
    serves_files(&chat.cluster, &ann, &files).await;
}

#[tokio::test]
async fn a_lost_file_returns_from_a_bucket() {
    let Some(bucket) = Storage::start().await.map(Bucket) else { return };
    let cluster = Cluster::start(ROOKERY, 1).await;
    let ann = cluster.user("ann").await;
    let files = uploads(&cluster, &ann, &[1_000]).await;
    bucket.run(&cluster, KEY, "backup --to URL", 0).await;
    fs::write(&copies(&cluster, &files[0].0)[0], [0; 1_000]).unwrap();
    bucket.run(&cluster, KEY, "verify", 1).await;
    let (report, _) = bucket.run(&cluster, KEY, "files lost --from URL", 0).await;
    assert_eq!(report["restored"][0], files[0].0);
    serves_files(&cluster, &ann, &files).await;
}

#[tokio::test]
async fn overlapping_and_interrupted_runs_delete_nothing_that_is_needed() {
    let Some(bucket) = Storage::start().await.map(Bucket) else { return };
    let cluster = Cluster::start(ROOKERY, 1).await;
    let ann = cluster.user("ann").await;
    let (old, _) = uploads(&cluster, &ann, &[100]).await.remove(0);
    let (first, _) = bucket.run(&cluster, KEY, "backup --to URL", 0).await;
    let block = format!("{}/admin/media/{old}/blocked", cluster.admin_url("a"));
    web::call(Method::PUT, &block, Some(&cluster.admin_token()), None).await.unwrap();
    uploads(&cluster, &ann, &[9 * MIB]).await;

    let mut slow = bucket.command(&cluster, KEY, "backup --to URL --keep 1 --speed 1");
    let mut slow = slow.stderr(Stdio::null()).spawn().unwrap();
    eventually("a piece is written", || async {
        (bucket.names("pool").await.len() > 1).then_some(())
    })
    .await;
    let pid = rustix::process::Pid::from_raw(slow.id().unwrap().try_into().unwrap()).unwrap();
    let signal = |signal| rustix::process::kill_process(pid, signal).unwrap();
    signal(rustix::process::Signal::STOP);
    let (_, text) = bucket.run(&cluster, KEY, "backup --to URL --keep 1", 1).await;
    assert!(text.contains("another backup to s3://files/chat is running"), "{text}");
    signal(rustix::process::Signal::TERM);
    signal(rustix::process::Signal::CONT);
    assert_eq!(slow.wait().await.unwrap().code(), Some(1));
    let (checked, _) = bucket.run(&cluster, KEY, "backup --verify URL", 0).await;
    assert_eq!(checked["verified"][0]["path"], first["path"]);

    let (last, _) = bucket.run(&cluster, KEY, "backup --to URL --keep 1", 0).await;
    assert_eq!(last["deleted"][0], first["path"]);
    let runs: BTreeSet<String> =
        bucket.names("parts").await.iter().map(|name| name[..44].to_owned()).collect();
    assert_eq!(
        (runs.len(), bucket.names("pool").await.len(), bucket.names("locks").await.len()),
        (1, 3, 0)
    );
    bucket.run(&cluster, KEY, "backup --verify URL", 0).await;
}

/// The folder `bucket` of a release has a file for each object, with `+` for each `/` of its name.
#[tokio::test]
async fn a_bucket_of_each_release_is_restored_and_takes_further_backups() {
    for release in RELEASES.iter().filter(|release| release.level >= BUCKET_LEVEL) {
        let Some(bucket) = Storage::start().await.map(Bucket) else { return };
        for file in fs::read_dir(release.path("bucket")).unwrap().map(Result::unwrap) {
            let name = format!("/chat/{}", file.file_name().to_str().unwrap().replace('+', "/"));
            bucket.ask(Method::PUT, &name, fs::read(file.path()).unwrap().into()).await;
        }
        let cluster = Cluster::prepared(ROOKERY, 1, AUDITED);
        bucket.run(&cluster, KEY, "restore --keep-epochs URL", 0).await;
        let log = cluster.config_file().with_file_name("restored-audit-a.jsonl");
        let log = fs::read_to_string(log).unwrap();
        assert!(log.contains("\"user\":\"dora\""), "{release:?}: {log}");
        cluster.start_all();
        cluster.ready().await;
        release.assert_whole(&cluster).await;
        let (next, _) = bucket.run(&cluster, KEY, "backup --to URL --verify", 0).await;
        assert_eq!((&next["files"], &next["new_files"]), (&2.into(), &0.into()), "{release:?}");
    }
}

/// Records the bucket of the release whose program `ROOKERY_PREVIOUS` names.
#[tokio::test]
#[ignore = "writes to the source tree"]
async fn record_a_bucket() {
    let (program, release) = Recorded::of_previous();
    let folder = release.path("bucket");
    assert!(!folder.exists(), "{release:?} is recorded");
    let bucket = Storage::start().await.map(Bucket).expect("a mock of a bucket");
    let cluster = release.cluster(ROOKERY, AUDITED);
    start_all(&cluster, || program.command()).await;
    release.fill(&program, &cluster).await;
    let mut backup = bucket.command_of(program.command().into(), &cluster, KEY, "backup --to URL");
    let output = backup.output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    fs::create_dir(&folder).unwrap();
    for name in bucket.names("").await {
        let file = folder.join(name.trim_start_matches("/chat/").replace('/', "+"));
        fs::write(file, bucket.ask(Method::GET, &name, Bytes::new()).await).unwrap();
    }
}
