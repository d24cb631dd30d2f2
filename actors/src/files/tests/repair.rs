//! Simulation of the repair: several storages in one process, which fail, fill and lose data.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use super::super::census::Census;
use super::super::repair::{NoAnswer, Peers, Repair, RepairOptions, Summary};
use super::*;
use crate::clock;
use crate::ids::NodeId;
use crate::placement::FileLayout;

const NODES: u16 = 3;
const PATIENCE: Duration = Duration::from_secs(600);

/// Nodes in one process. Calls between them fail at random if a seed is set.
#[derive(Default)]
struct Network {
    disks: Mutex<BTreeMap<NodeId, Disk>>,
    now: AtomicU64,
    lists: AtomicU64,
    chance: Mutex<Option<StdRng>>,
}

struct Link {
    me: NodeId,
    network: Arc<Network>,
}

impl Link {
    fn disk(&self, node: NodeId) -> Result<Disk, NoAnswer> {
        let mut chance = self.network.chance.lock().unwrap();
        if chance.as_mut().is_some_and(|chance| chance.random_bool(0.2)) {
            return Err(NoAnswer);
        }
        self.network.disks.lock().unwrap().get(&node).cloned().ok_or(NoAnswer)
    }
}

impl Peers for Link {
    fn nodes(&self) -> Vec<NodeId> {
        (1..=NODES).map(NodeId).filter(|node| *node != self.me).collect()
    }

    fn copies(&self) -> usize {
        2
    }

    fn now(&self) -> Timestamp {
        Timestamp(self.network.now.load(Ordering::Relaxed))
    }

    async fn summary(&self, node: NodeId) -> Result<Summary, NoAnswer> {
        self.disk(node)?.summary().await.map_err(|_| NoAnswer)
    }

    async fn list(&self, node: NodeId, prefix: u16) -> Result<Vec<(FileId, Stored)>, NoAnswer> {
        self.network.lists.fetch_add(1, Ordering::Relaxed);
        self.disk(node)?.list(prefix).await.map_err(|_| NoAnswer)
    }

    async fn known(&self, node: NodeId, prefix: u16) -> Result<Entries, NoAnswer> {
        self.disk(node)?.known(prefix).await.map_err(|_| NoAnswer)
    }

    async fn read(
        &self,
        node: NodeId,
        id: FileId,
        from: u64,
        length: usize,
    ) -> Result<Bytes, NoAnswer> {
        self.disk(node)?.read(&id, from, length).await.map_err(|_| NoAnswer)
    }
}

/// Cluster with a directory for each node.
struct Cluster {
    dirs: BTreeMap<NodeId, tempfile::TempDir>,
    network: Arc<Network>,
    repairs: BTreeMap<NodeId, Repair<Link>>,
    censuses: BTreeMap<NodeId, Census<Link>>,
    at: std::time::Instant,
}

impl Cluster {
    fn new() -> Self {
        let mut cluster = Self {
            dirs: BTreeMap::new(),
            network: Arc::default(),
            repairs: BTreeMap::new(),
            censuses: BTreeMap::new(),
            at: clock::monotonic(),
        };
        for node in (1..=NODES).map(NodeId) {
            cluster.dirs.insert(node, tempfile::tempdir().unwrap());
            cluster.start(node);
        }
        cluster
    }

    fn start(&mut self, node: NodeId) {
        let disk = open(self.dirs[&node].path());
        self.network.disks.lock().unwrap().insert(node, disk.clone());
        let options =
            RepairOptions { patience: PATIENCE, bytes_per_second: 1 << 40, ..Default::default() };
        let link = || Link { me: node, network: Arc::clone(&self.network) };
        self.censuses.insert(node, Census::new(node, disk.clone(), link()));
        self.repairs.insert(node, Repair::new(node, disk, link(), options));
    }

    fn stop(&mut self, node: NodeId) {
        self.network.disks.lock().unwrap().remove(&node);
        self.repairs.remove(&node);
        self.censuses.remove(&node);
    }

    /// Replaces the disk of a stopped node with an empty one.
    fn replace_disk(&mut self, node: NodeId) {
        self.dirs.insert(node, tempfile::tempdir().unwrap());
    }

    fn disk(&self, node: NodeId) -> Disk {
        self.network.disks.lock().unwrap()[&node].clone()
    }

    /// Repairs on all running nodes.
    async fn rounds(&mut self, count: usize) {
        for _ in 0..count {
            for repair in self.repairs.values_mut() {
                repair.round(self.at).await.unwrap();
            }
        }
    }

    /// Stores a file on its storage nodes among the running ones.
    async fn store(&self, bytes: &Bytes) -> FileId {
        let (_, id) = upload_of("ann", bytes);
        let running: Vec<NodeId> = self.repairs.keys().copied().collect();
        for node in FileLayout::default().storage_nodes(id.prefix(), &running, 2) {
            store(&self.disk(node), "ann", bytes).await.unwrap();
        }
        id
    }

    /// Returns the running nodes that have a complete copy.
    async fn places(&self, id: &FileId, bytes: &Bytes) -> BTreeSet<NodeId> {
        let mut places = BTreeSet::new();
        for node in self.repairs.keys() {
            let disk = self.disk(*node);
            if disk.stored(id).await.is_ok_and(|stored| stored.is_some()) {
                assert_eq!(read_all(&disk, id).await.unwrap(), *bytes);
                places.insert(*node);
            }
        }
        places
    }

    /// Counts on all running nodes, which must agree. Returns the numbers of files with a single
    /// copy, and with none.
    async fn count(&mut self) -> (u64, u64) {
        let mut results = BTreeSet::new();
        for (me, census) in &mut self.censuses {
            let others: Vec<NodeId> = (1..=NODES).map(NodeId).filter(|node| node != me).collect();
            let tally = census.count(&others).await.unwrap().tally;
            results.insert((tally.short_of(2), tally.files(<[NodeId]>::is_empty)));
        }
        assert_eq!(results.len(), 1, "{results:?}");
        results.pop_first().unwrap()
    }

    /// Starts a node again with an empty disk.
    fn lose_disk(&mut self, node: NodeId) {
        self.stop(node);
        self.replace_disk(node);
        self.start(node);
    }
}

fn ranked(id: &FileId) -> Vec<NodeId> {
    FileLayout::default().storage_nodes(id.prefix(), &[NodeId(1), NodeId(2), NodeId(3)], 3)
}

fn first_two(id: &FileId) -> BTreeSet<NodeId> {
    ranked(id).into_iter().take(2).collect()
}

/// Returns two files of the same directory, so that the nodes compare their lists.
fn neighbours() -> [Bytes; 2] {
    let mut known = BTreeMap::new();
    let pair = (1..=usize::from(DIRECTORIES) + 1).map(content).find_map(|bytes| {
        let (_, id) = upload_of("ann", &bytes);
        known.insert(id.prefix(), bytes.clone()).map(|first| [first, bytes])
    });
    pair.unwrap()
}

#[tokio::test]
async fn a_file_expires_without_a_list_from_another_node() {
    let (mut cluster, [old, new]) = (Cluster::new(), neighbours());
    let (expiring, staying) = (cluster.store(&old).await, cluster.store(&new).await);
    for node in first_two(&staying) {
        cluster.disk(node).keep(&staying, Timestamp(9_000)).await.unwrap();
    }
    cluster.count().await;
    cluster.network.lists.store(0, Ordering::Relaxed);
    cluster.network.now.store(UNTIL.0 + 1, Ordering::Relaxed);
    cluster.rounds(2).await;
    assert_eq!(cluster.count().await, (0, 0));
    assert!(cluster.places(&expiring, &old).await.is_empty());
    assert_eq!(cluster.places(&staying, &new).await, first_two(&staying));
    assert_eq!(cluster.network.lists.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn an_emptied_disk_is_refilled() {
    let (mut cluster, bytes) = (Cluster::new(), content(2 * BLOCK_BYTES + 9));
    let id = cluster.store(&bytes).await;
    let lost = ranked(&id)[0];
    cluster.stop(lost);
    cluster.rounds(1).await;
    assert_eq!(cluster.count().await, (1, 0));
    cluster.replace_disk(lost);
    cluster.start(lost);
    cluster.rounds(2).await;
    assert_eq!(cluster.places(&id, &bytes).await, first_two(&id));
    assert_eq!(cluster.count().await, (0, 0));
}

#[tokio::test]
async fn single_copies_are_counted_until_they_are_repaired() {
    let mut cluster = Cluster::new();
    let pair = neighbours();
    let (_, id) = (cluster.store(&pair[0]).await, cluster.store(&pair[1]).await);
    let nodes = ranked(&id);
    cluster.disk(nodes[1]).drop_copy(&id).await.unwrap();
    assert_eq!(cluster.count().await, (1, 0));
    cluster.rounds(2).await;
    assert_eq!(cluster.count().await, (0, 0));
}

#[tokio::test]
async fn a_file_without_a_copy_is_counted_until_it_expires() {
    let (mut cluster, bytes) = (Cluster::new(), content(1_000));
    let id = cluster.store(&bytes).await;
    let nodes = ranked(&id);
    cluster.disk(nodes[0]).keep(&id, Timestamp(9_000)).await.unwrap();
    assert_eq!(cluster.count().await, (0, 0));
    cluster.lose_disk(nodes[0]);
    cluster.lose_disk(nodes[1]);
    // Only the catalogue on the disk of the third node has the file.
    cluster.stop(nodes[2]);
    cluster.start(nodes[2]);
    assert_eq!(cluster.count().await, (0, 1));
    cluster.lose_disk(nodes[2]);
    cluster.network.now.store(9_000, Ordering::Relaxed);
    assert_eq!(cluster.count().await, (0, 1));
    cluster.network.now.store(9_001, Ordering::Relaxed);
    assert_eq!(cluster.count().await, (0, 0));
    assert_eq!(cluster.disk(nodes[0]).known(id.prefix()).await.unwrap(), []);
}

#[tokio::test]
async fn a_forgotten_file_counts_again_after_another_upload() {
    let (mut cluster, bytes) = (Cluster::new(), content(1_000));
    let id = cluster.store(&bytes).await;
    assert_eq!(cluster.count().await, (0, 0));
    first_two(&id).into_iter().for_each(|node| cluster.lose_disk(node));
    assert_eq!(cluster.count().await, (0, 1));
    cluster.censuses[&NodeId(2)].forget().await.unwrap();
    assert_eq!(cluster.count().await, (0, 0));
    cluster.store(&bytes).await;
    cluster.disk(ranked(&id)[0]).keep(&id, Timestamp(9_000)).await.unwrap();
    assert_eq!(cluster.count().await, (0, 0));
    first_two(&id).into_iter().for_each(|node| cluster.lose_disk(node));
    assert_eq!(cluster.count().await, (0, 1));
    cluster.disk(NodeId(1)).block(&id).await.unwrap();
    assert_eq!(cluster.count().await, (0, 0), "a blocked file needs no copy");
}

#[tokio::test]
async fn copies_that_another_program_deletes_are_missed() {
    let mut cluster = Cluster::new();
    let id = cluster.store(&content(1_000)).await;
    assert_eq!(cluster.count().await, (0, 0));
    for (node, expected) in first_two(&id).into_iter().zip([(1, 0), (0, 1)]) {
        std::fs::remove_dir_all(cluster.dirs[&node].path().join("media/files")).unwrap();
        assert_eq!(cluster.count().await, expected);
    }
}

#[tokio::test]
async fn an_unreadable_file_does_not_stop_the_repair_of_others() {
    let mut cluster = Cluster::new();
    let mut files = Vec::new();
    for length in 1..20 {
        let bytes = content(length);
        files.push((cluster.store(&bytes).await, bytes));
    }
    let node = ranked(&files[0].0)[0];
    for (id, _) in &files {
        cluster.disk(node).drop_copy(id).await.unwrap();
    }
    // A directory in the place of the record cannot be read or replaced.
    let lost = files.iter().map(|(id, _)| *id).find(|id| first_two(id).contains(&node)).unwrap();
    let dir = cluster.dirs[&node].path().join("media/files").join(&lost.to_string()[..2]);
    std::fs::create_dir_all(dir.join(format!("{lost}.is"))).unwrap();
    let at = cluster.at;
    for _ in 0..2 {
        assert!(cluster.repairs.get_mut(&node).unwrap().round(at).await.is_err());
    }
    for (id, bytes) in files.iter().filter(|(id, _)| *id != lost) {
        assert_eq!(cluster.places(id, bytes).await, first_two(id));
    }
}

#[tokio::test]
async fn another_node_replaces_a_lost_one_after_ten_minutes() {
    let (mut cluster, bytes) = (Cluster::new(), content(1_000));
    let id = cluster.store(&bytes).await;
    let nodes = ranked(&id);
    cluster.rounds(1).await;
    cluster.stop(nodes[1]);
    cluster.at += PATIENCE - Duration::from_secs(1);
    cluster.rounds(2).await;
    assert_eq!(cluster.places(&id, &bytes).await, BTreeSet::from([nodes[0]]));
    cluster.at += Duration::from_secs(1);
    cluster.rounds(2).await;
    assert_eq!(cluster.places(&id, &bytes).await, BTreeSet::from([nodes[0], nodes[2]]));
    // The node returns with its disk, and the surplus copy is deleted.
    cluster.start(nodes[1]);
    cluster.rounds(2).await;
    assert_eq!(cluster.places(&id, &bytes).await, first_two(&id));
}

#[tokio::test]
async fn a_damaged_copy_is_replaced_and_kept_aside() {
    let (mut cluster, bytes) = (Cluster::new(), content(BLOCK_BYTES + 9));
    let id = cluster.store(&bytes).await;
    let node = ranked(&id)[1];
    flip(cluster.dirs[&node].path(), &id, BLOCK_BYTES + 3);
    let damaged = cluster.disk(node).read(&id, BLOCK_BYTES as u64, 9).await;
    assert!(matches!(damaged, Err(FilesError::Damaged { .. })), "{damaged:?}");
    cluster.rounds(2).await;
    assert_eq!(cluster.places(&id, &bytes).await, first_two(&id));
    assert!(cluster.dirs[&node].path().join("media/damaged").join(id.to_string()).exists());
    assert_eq!(cluster.repairs[&node].counts().repaired(), 1);
}

#[tokio::test]
async fn a_blocked_file_is_deleted_on_all_nodes() {
    let (mut cluster, bytes) = (Cluster::new(), content(1_000));
    let id = cluster.store(&bytes).await;
    cluster.disk(ranked(&id)[0]).block(&id).await.unwrap();
    cluster.rounds(2).await;
    for node in first_two(&id) {
        assert_eq!(cluster.disk(node).stored(&id).await.unwrap(), Some(Stored::BLOCKED));
        let again = store(&cluster.disk(node), "bob", &bytes).await;
        assert!(matches!(again, Err(FilesError::Blocked { .. })), "{again:?}");
    }
}

#[tokio::test]
async fn expired_files_are_deleted_everywhere() {
    let (mut cluster, bytes) = (Cluster::new(), content(1_000));
    let id = cluster.store(&bytes).await;
    // Only one storage node has the later date.
    cluster.disk(ranked(&id)[0]).keep(&id, Timestamp(9_000)).await.unwrap();
    cluster.network.now.store(UNTIL.0 + 1, Ordering::Relaxed);
    cluster.rounds(2).await;
    assert_eq!(cluster.places(&id, &bytes).await, first_two(&id));
    cluster.network.now.store(9_001, Ordering::Relaxed);
    cluster.rounds(2).await;
    assert!(cluster.places(&id, &bytes).await.is_empty());
}

#[tokio::test]
async fn the_regular_check_finds_and_replaces_damaged_copies() {
    let (mut cluster, bytes) = (Cluster::new(), content(1_000));
    let id = cluster.store(&bytes).await;
    let node = ranked(&id)[0];
    flip(cluster.dirs[&node].path(), &id, 500);
    let (disk, link) = (cluster.disk(node), Link { me: node, network: cluster.network.clone() });
    let options = RepairOptions {
        pause: Duration::from_millis(5),
        check_period: Duration::from_secs(1),
        ..Default::default()
    };
    let repair = Repair::new(node, disk.clone(), link, options);
    let counts = repair.counts();
    let running = tokio::spawn(repair.run());
    let replaced = async {
        while counts.repaired() == 0 {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), replaced).await.unwrap();
    running.abort();
    assert_eq!(disk.totals().damaged, 1);
    cluster.rounds(1).await;
    assert_eq!(cluster.places(&id, &bytes).await, first_two(&id));
}

/// Nodes stop, return and lose their disks one after the other, and many calls fail.
#[tokio::test]
async fn files_survive_seeded_failures() {
    for seed in 0..2 {
        let mut chance = StdRng::seed_from_u64(seed);
        let (mut cluster, mut files) = (Cluster::new(), Vec::new());
        *cluster.network.chance.lock().unwrap() = Some(StdRng::seed_from_u64(seed + 100));
        for _ in 0..4 {
            for _ in 0..2 {
                let bytes = content(chance.random_range(1..40_000));
                files.push((cluster.store(&bytes).await, bytes));
            }
            cluster.rounds(chance.random_range(0..3)).await;
            let node = NodeId(chance.random_range(1..=NODES));
            cluster.stop(node);
            if chance.random() {
                cluster.at += PATIENCE;
            }
            let bytes = content(chance.random_range(1..40_000));
            files.push((cluster.store(&bytes).await, bytes));
            cluster.rounds(chance.random_range(0..3)).await;
            if chance.random() {
                cluster.replace_disk(node);
            }
            cluster.start(node);
            // The next loss must wait until all files have two copies again.
            *cluster.network.chance.lock().unwrap() = None;
            cluster.rounds(3).await;
            *cluster.network.chance.lock().unwrap() = Some(StdRng::seed_from_u64(seed + 200));
        }
        *cluster.network.chance.lock().unwrap() = None;
        cluster.rounds(3).await;
        for (id, bytes) in &files {
            assert_eq!(cluster.places(id, bytes).await, first_two(id), "seed {seed}");
        }
        assert_eq!(cluster.count().await, (0, 0));
    }
}

#[tokio::test]
async fn a_tombstone_reaches_an_absent_node_and_expires() {
    let (mut cluster, bytes) = (Cluster::new(), content(1_000));
    let id = cluster.store(&bytes).await;
    cluster.count().await;
    let nodes = ranked(&id);
    cluster.stop(nodes[0]);
    cluster.disk(nodes[2]).delete(&id, UNTIL).await.unwrap();
    cluster.rounds(2).await;
    cluster.start(nodes[0]);
    cluster.rounds(2).await;
    for node in first_two(&id) {
        assert_eq!(cluster.disk(node).stored(&id).await.unwrap(), Some(Stored::tombstone(UNTIL)));
    }
    assert_eq!(cluster.count().await, (0, 0), "a deleted file is not lost");
    cluster.network.now.store(UNTIL.0 + 1, Ordering::Relaxed);
    cluster.rounds(2).await;
    assert_eq!(cluster.places(&id, &bytes).await, BTreeSet::new());
}

#[tokio::test]
async fn a_later_upload_replaces_the_tombstones() {
    let (mut cluster, bytes) = (Cluster::new(), content(1_000));
    let (_, id) = upload_of("bob", &bytes);
    let nodes = ranked(&id);
    let earlier = Timestamp(UNTIL.0 - 1);
    cluster.disk(nodes[2]).delete(&id, earlier).await.unwrap();
    store(&cluster.disk(nodes[2]), "bob", &bytes).await.unwrap();
    for node in nodes {
        cluster.disk(node).delete(&id, earlier).await.unwrap();
    }
    assert_eq!(cluster.count().await, (1, 0), "a tombstone is no copy");
    cluster.rounds(3).await;
    assert_eq!(cluster.places(&id, &bytes).await, first_two(&id));
}
