//! Random faults: flipped bits, read errors and small disks on one of three nodes, beside traffic.
//!
//! `ROOKERY_SEED=1000 ROOKERY_SEEDS=200 cargo long-tests random_flips` tries 200 seeds from 1000 on.

use testkit::client::traffic::Traffic;
use testkit::cluster::bit_rot::Rot;
use testkit::cluster::commands::run;
use testkit::cluster::disks::SmallDisk;
use testkit::deadline::eventually;

use super::scene::{Damage, Scene, prepared};

const DISK_MIB: u64 = 256;
/// Free space of a nearly full disk, in 64ths of its reserve. The last leaves hardly room for a repair.
const FREE: [u64; 3] = [48, 24, 69];

/// Faults of one seed. The moduli have no common divisor, so consecutive seeds reach all combinations.
#[derive(Debug)]
struct Faults {
    is_on_leader: bool,
    damage: Option<Damage>,
    /// One of `FREE`, or `None` for a disk with enough space.
    free: Option<u64>,
}

impl Faults {
    fn of(seed: u64) -> Self {
        let (part, read_at_start) =
            if seed.is_multiple_of(3) { ("journal/0", "journal/0") } else { ("state/", "/conf") };
        let damage = match seed % 5 {
            0 => Some(Damage::File(Rot::FlippedBit, part)),
            1 => Some(Damage::BadSector(part)),
            2 => Some(Damage::FlipAndBadSector("state/", part)),
            3 => Some(Damage::PassingError(read_at_start)),
            _ => None,
        };
        let free = FREE.get((seed % 7) as usize).copied();
        let free = free.or(damage.is_none().then_some(FREE[0]));
        Self { is_on_leader: seed % 4 != 3, damage, free }
    }
}

#[tokio::test]
async fn random_flips_read_errors_and_small_disks_need_no_operator() {
    let number = |name| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let (first, cluster) = (number("ROOKERY_SEED").unwrap_or(0), prepared(3));
    let (names, mount) =
        (cluster.names(), |node: &String| SmallDisk::mount(&cluster.data(node), DISK_MIB));
    let disks: Vec<Option<SmallDisk>> = names.iter().map(mount).collect();
    let scene = Scene::of(cluster).await;
    // The disks must be unmounted before the directory of the cluster is deleted.
    let disks = disks;
    let mut skipped = 0;
    for seed in first..first + number("ROOKERY_SEEDS").unwrap_or(3) {
        let faults = Faults::of(seed);
        println!("seed {seed}: {faults:?}");
        let node = &scene.nodes().await[usize::from(!faults.is_on_leader)];
        let disk = disks[names.iter().position(|name| name == node).unwrap()].as_ref();
        if faults.free.is_some() && disk.is_none() {
            skipped += 1;
            println!("excused: small disk without root rights {skipped}");
        }
        survives(&scene, node, faults.damage, disk.zip(faults.free), seed).await;
    }
}

async fn survives(
    scene: &Scene,
    node: &str,
    damage: Option<Damage>,
    full: Option<(&SmallDisk, u64)>,
    seed: u64,
) {
    let cluster = &scene.cluster;
    let via: Vec<String> = cluster.others(node).iter().map(|other| cluster.url(other)).collect();
    let traffic =
        Traffic::start(&cluster.user("dave").await, &via, &cluster.user("erin").await, &via);
    traffic.goes_on(1).await;
    if let Some((disk, free)) = full {
        disk.leave(disk.reserve() / 64 * free).unwrap();
    }
    if let Some(damage) = damage {
        scene.damage(node, damage, seed).await;
    }
    if let Some((disk, free)) = full {
        eventually("the status should name a full disk", || async {
            scene.runs(node).await;
            let text = run(cluster, &["status"]).await.2;
            (free >= 64 || text.contains(&format!("node {node} is nearly full"))).then_some(())
        })
        .await;
        traffic.goes_on(50).await;
        disk.free().unwrap();
    }
    scene.heals(node).await;
    assert_eq!(traffic.refusals(), [] as [serde_json::Value; 0]);
    traffic.finish().await;
    scene.delivers_all(&scene.nodes().await[0]).await;
    let deletions = scene.deletes_data_set_aside().await;
    let is_harmless = matches!(damage, None | Some(Damage::PassingError(_)));
    assert!(deletions == 0 || !is_harmless, "intact data was set aside");
    cluster.faulty_disk(node).end_read_errors();
}
