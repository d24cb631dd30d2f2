//! Message id tests: a `cid` of the owner is remembered for its time, also across checkpoints.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Bench, CREATED_AT, DAY, message, user};
use crate::ids::{Conversation, MessageId, Seq};
use crate::level::NEWEST;
use crate::mailbox::checkpoint::{self, CheckpointIndex, Loader};
use crate::message::{CidUse, Send};
use crate::packet::EnvelopeKind;

/// Returns the copy of a message that the owner has sent.
pub(super) fn copied(to: &str, cid: &str) -> EnvelopeKind {
    let Send { device, cid, content, .. } = message("bob", cid, "hi");
    let conv = Conversation::User(user(to));
    EnvelopeKind::Sent {
        mid: MessageId(1),
        conv,
        seq: Seq(1),
        at: CREATED_AT,
        cid,
        device,
        content,
    }
}

pub(super) fn used(to: &str, cid: &str) -> CidUse {
    Send { to: Conversation::User(user(to)), ..message("bob", cid, "hi") }.cid_use()
}

/// Uses enough ids for three runs. The first run expires in part, then as a whole. Without history,
/// the ids are stored nowhere else.
#[test]
fn own_ids_outlive_the_log_and_checkpoints() {
    let mut bench = Bench::new(0);
    bench.connect("phone").unwrap();
    let (mut stored, mut disk) = (CheckpointIndex::default(), BTreeMap::new());
    let copy = |bench: &mut Bench, to, n: u32| {
        let what = copied(to, &format!("c{n}"));
        bench.mailbox.receive(what, bench.now(), &mut Vec::new());
    };
    for n in 0..2_500 {
        copy(&mut bench, "alice", n);
        bench.pass(Duration::from_secs(60));
    }
    bench.ack("phone", 2_500);
    bench.expire();
    assert_eq!(bench.low(), 2_500, "without history, no entry is left");
    let mut checkpoint = |bench: &mut Bench| {
        let changes = checkpoint::save(&mut bench.mailbox, &mut stored, NEWEST);
        changes.deletes.iter().for_each(|key| drop(disk.remove(key).unwrap()));
        disk.extend(changes.puts);
        let at = |keys: Vec<Vec<u8>>| keys.iter().map(|key| disk[key].clone()).collect::<Vec<_>>();
        let chunks = at(checkpoint::head_keys(&user("bob"), stored.chunks()));
        let loader = Loader::new(user("bob"), &chunks).unwrap();
        let runs = at(loader.keys());
        assert_eq!(
            chunks.len() + runs.len(),
            disk.len(),
            "the checkpoint has only the head and the runs of ids"
        );
        let (mailbox, read) = loader.finish(&runs).unwrap();
        assert_eq!((&mailbox, &read), (&bench.mailbox, &stored));
        (bench.mailbox, stored) = (mailbox, read);
        runs.len()
    };
    assert!(checkpoint(&mut bench) >= 3);
    // Two messages got the same id at the same time: the id belongs to the first message.
    copy(&mut bench, "carol", 2_000);
    for n in [0, 2_000, 2_499] {
        let [alice, carol] = ["alice", "carol"].map(|to| used(to, &format!("c{n}")));
        let cids = bench.mailbox.cids();
        let clash = |cid| cids.clash(cid, bench.now());
        assert_eq!((clash(alice), clash(carol)), (false, true), "c{n}");
    }
    let clash = |bench: &Bench, n: u32| {
        bench.mailbox.cids().clash(used("carol", &format!("c{n}")), bench.now())
    };
    assert!(!clash(&bench, 2_500));
    assert_eq!(bench.mailbox.cids().short(2_499), None, "there are more ids than the limit");
    bench.clock = CREATED_AT.after(30 * DAY).after(Duration::from_secs(60 * 100));
    for _ in 0..2 {
        assert_eq!((clash(&bench, 100), clash(&bench, 101)), (false, true), "free after 30 days");
        bench.expire();
        checkpoint(&mut bench);
    }
    // Another shard accepted messages with expired ids, because it had forgotten the earlier
    // messages. The ids then belong to the newer messages.
    copy(&mut bench, "carol", 50);
    copy(&mut bench, "alice", 101);
    bench.pass(Duration::from_secs(60 * 10));
    bench.expire();
    assert_eq!((clash(&bench, 50), clash(&bench, 101), clash(&bench, 105)), (false, true, false));
    bench.pass(40 * DAY);
    bench.expire();
    assert_eq!((checkpoint(&mut bench), bench.mailbox.cids().short(0)), (0, Some(Vec::new())));
}
