//! Test of a replica that is elected while its log has its own removal.

use super::*;
use crate::shard::replica::members::WantedMembers;

#[test]
fn a_leader_that_commits_its_own_removal_steps_down() {
    let (mut trio, old) = Trio::led();
    let [removed, staying] = [0, 1].map(|step| NodeId((old.0 + step) % 3 + 1));
    let at = |node: NodeId| usize::from(node.0) - 1;
    let voters = [old, staying];
    let wanted = WantedMembers { voters: &voters, standby: None, is_exact: true, may_fill: true };
    let present = |node: NodeId| Some(ReplicaId(u64::from(node.0)));
    trio.replicas[at(old)].change_members(&wanted, present).expect("a voter is surplus");
    // Only the removed replica gets the entry, so only it can follow the old leader.
    let mut out = Outputs::default();
    trio.replicas[at(old)].advance(Duration::ZERO, Timestamp(0), &mut out);
    for message in out.messages.into_iter().filter(|it| ReplicaId(it.to).node() == removed) {
        trio.replicas[at(removed)].step(message);
    }
    let written = out.writes.last().expect("the entry is written").ticket;
    trio.replicas[at(old)].persisted(written, &mut Outputs::default());
    trio.silent.push(old);
    trio.tick(4 * Pace::default().election_ticks);
    assert!(!trio.replicas[at(removed)].votes(), "the removal is committed");
    assert!(!trio.replicas[at(removed)].role().leads);

    trio.silent.clear();
    trio.tick(4 * Pace::default().election_ticks);
    let leader = trio.leader().expect("the remaining voters elect a leader");
    assert_eq!(trio.propose(at(leader), vec![register(0, String::new())]).len(), 1);
}
