//! Catch-up tests: a follower returns after its entries have left the memory of the others.

use super::*;

/// Lets a follower miss entries of two terms. Returns the position of the leader among the
/// replicas, and the entries in its journal.
fn after_an_absence() -> (Trio, usize, Vec<Entry>) {
    let (mut trio, first) = Trio::led();
    let first = usize::from(first.0) - 1;
    let (second, absent) = ((first + 1) % 3, (first + 2) % 3);
    trio.silent.push(ALL[absent]);
    trio.propose(first, vec![register(0, "hash".into())]);
    trio.replicas[first].transfer(ALL[second]);
    trio.tick(3);
    for user in 1..6 {
        trio.propose(second, vec![register(user, "hash".into())]);
    }
    let journal = trio.entries(second);
    let leader = &mut trio.replicas[second];
    leader.pace.tail_entries = 0;
    let (index, term) = leader.state().applied();
    leader.checkpointed(LogPosition { index, term }, leader.members().clone());
    assert_eq!(leader.log().bytes(), 0);
    trio.silent.clear();
    trio.tick(3);
    (trio, second, journal)
}

fn next_read(leader: &Replica) -> Option<(ReplicaId, u64)> {
    leader.lags().find_map(|lag| Some((lag.follower, lag.next?.start)))
}

#[test]
fn a_follower_gets_compacted_entries_from_the_journal() {
    let (mut trio, leader, journal) = after_an_absence();
    assert!(trio.replicas[leader].wants_journal());
    while let Some((follower, first)) = next_read(&trio.replicas[leader]) {
        let page = journal.iter().filter(|entry| entry.index >= first).take(2).cloned();
        trio.replicas[leader].send_retained(follower, first, page.collect());
        trio.settle();
    }
    assert_eq!(trio.entries((leader + 1) % 3), journal);
}

#[test]
fn a_follower_gets_a_checkpoint_if_the_journal_lacks_its_entries() {
    let (mut trio, leader, _) = after_an_absence();
    let leader = &mut trio.replicas[leader];
    let (follower, first) = next_read(leader).expect("the follower lags");
    leader.send_retained(follower, first + 1, Vec::new());
    assert!(!leader.owes_checkpoint(follower), "an outdated read has no effect");
    leader.send_retained(follower, first, Vec::new());
    assert!(leader.owes_checkpoint(follower));
    assert_eq!(next_read(leader), None);
}

#[test]
fn a_follower_takes_entries_no_faster_than_it_applies_them() {
    use back_pressure::{DELAYS_ABOVE, DROPS_ABOVE};
    let (mut trio, leader) = Trio::led();
    let leader = usize::from(leader.0) - 1;
    let slow = (leader + 1) % 3;
    // The follower waits for a mailbox from its disk.
    let state = &mut trio.replicas[slow].state;
    let (head, at) = (state.checkpoint().0, state.applied());
    let on_disk = [(UserId::parse("u0").unwrap(), 1)].into();
    let cold = State::restore(ShardId(0), 1, at, &head, on_disk).unwrap();
    let loaded = std::mem::replace(state, cold);
    for _ in 0..DROPS_ABOVE + 1_500 {
        trio.propose(leader, vec![register(0, "hash".into())]);
    }
    trio.tick(60);
    let matched = |trio: &Trio| trio.replicas[leader].progress(ALL[slow]).unwrap().0;
    assert!(matched(&trio) < at.0 + DELAYS_ABOVE + 5, "{}", matched(&trio));
    assert!(trio.replicas[slow].last_index() < DROPS_ABOVE + 1_000);
    trio.replicas[slow].state = loaded;
    trio.tick(9);
    let last = trio.replicas[leader].last_index();
    assert_eq!((matched(&trio), trio.replicas[slow].state().applied().0), (last, last));
}
