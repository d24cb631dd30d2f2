//! Scarce resources: a start with few resources or a slow disk moves no data, and the next start serves
//! all messages.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use futures_util::future::join_all;
use testkit::capacity::{self, Load};
use testkit::cluster::Cluster;
use testkit::cluster::disks::{SmallDisk, slowed};
use testkit::cluster::offline_fixture::{Chat, assert_nothing_moved};
use testkit::cluster::resource_limits::Resource;

use crate::ROOKERY;
use crate::sweep_switch;

/// Time that a starved node runs after its start, unless it becomes ready or ends.
const GRACE: Duration = Duration::from_secs(3);

/// Starts all nodes with few resources, and kills those that do not end by themselves. Then
/// starts all nodes without a limit. An ended node must have named this remedy.
async fn survives(chat: &mut Chat, what: &str, remedy: &str, command: impl Fn() -> Command) {
    let names = chat.cluster.names();
    names.iter().for_each(|name| chat.cluster.start_node_by(command(), name));
    let ends = join_all(names.iter().map(|name| chat.cluster.started_or_ended(name, GRACE)));
    for (name, ended) in names.iter().zip(ends.await) {
        match ended {
            Some(status) => {
                let log = chat.cluster.log(name);
                let error = log.lines().rev().find(|line| line.starts_with("error: "));
                let error = error.unwrap_or_else(|| panic!("{what}: no error in {log}"));
                assert_eq!(status.code(), Some(1), "{what}: {error}");
                assert!(error.contains(remedy), "{what}: {error}");
            }
            None => chat.cluster.kill9(name),
        }
        assert_nothing_moved(&chat.cluster.data(name), what);
    }
}

#[tokio::test]
async fn nodes_with_few_open_files_lose_no_data() {
    let _share = capacity::reserve(Load::Heavy);
    let mut chat = Chat::start(Cluster::start(ROOKERY.with_product_timers(), 3).await).await;
    chat.cluster.kill9_all();
    for limit in sweep_switch::values(vec![10, 22, 40, 56], 10..=64) {
        let command = || Resource::Files.limited(limit, Path::new(ROOKERY.path));
        survives(
            &mut chat,
            &format!("{limit} open files"),
            "raise the limit of open files",
            command,
        )
        .await;
        chat.recovers().await;
    }
}

#[tokio::test]
async fn nodes_with_few_threads_lose_no_data() {
    let _share = capacity::reserve(Load::Heavy);
    if !Resource::Threads.can_be_limited(Path::new(ROOKERY.path)) {
        testkit::skip("cannot limit the threads of a program");
        return;
    }
    let mut chat = Chat::start(Cluster::start(ROOKERY.with_product_timers(), 3).await).await;
    chat.cluster.kill9_all();
    for limit in sweep_switch::values(vec![1, 16, 20, 30], 1..=40) {
        let command = || Resource::Threads.limited(limit, Path::new(ROOKERY.path));
        survives(&mut chat, &format!("{limit} threads"), "raise the limit of threads", command)
            .await;
        chat.recovers().await;
    }
}

#[tokio::test]
async fn nodes_with_full_disks_lose_no_data() {
    let _share = capacity::reserve(Load::Heavy);
    let cluster = Cluster::prepared(ROOKERY.with_product_timers(), 3, "");
    let disks = cluster.names().into_iter();
    let disks: Option<Vec<SmallDisk>> =
        disks.map(|name| SmallDisk::mount(&cluster.data(&name), 512)).collect();
    let Some(disks) = disks else {
        testkit::skip("mounting a small file system needs root rights");
        return;
    };
    cluster.start_all();
    cluster.ready().await;
    let mut chat = Chat::start(cluster).await;
    chat.cluster.kill9_all();
    let kib = [0, 4, 16, 64, 256, 1_024, 4_096, 16_384, 32_768, 65_536, 131_072];
    for free in sweep_switch::values([0, 1_024], kib) {
        for disk in &disks {
            disk.fill(free << 10).await.unwrap();
        }
        let what = format!("{free} KiB of free disk space");
        survives(&mut chat, &what, "free disk space", || ROOKERY.command()).await;
        disks.iter().for_each(|disk| disk.free().unwrap());
        chat.recovers().await;
    }
}

#[tokio::test]
async fn nodes_with_slow_disks_start_and_lose_no_data() {
    let _share = capacity::reserve(Load::Heavy);
    let mut chat = Chat::start(Cluster::start(ROOKERY.with_product_timers(), 3).await).await;
    chat.store(100, 20_000).await;
    for bytes_per_second in
        sweep_switch::values([1_000_000], [1_000_000, 2_000_000, 4_000_000, 16_000_000])
    {
        chat.cluster.kill9_all();
        chat.cluster.start_all();
        let processes: Vec<_> =
            chat.cluster.names().iter().map(|name| chat.cluster.process(name)).collect();
        slowed(&processes, bytes_per_second, chat.serves_all()).await;
        for name in chat.cluster.names() {
            assert_nothing_moved(&chat.cluster.data(&name), "slow disk");
        }
    }
}
