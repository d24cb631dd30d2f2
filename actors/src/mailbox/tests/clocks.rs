//! Clock tests: times after a wrong clock was set right.

use super::*;
use crate::features::devices::last_seen::Terms;

#[test]
fn a_clock_that_is_set_right_gives_right_times_again() {
    let mut bench = Bench::new(30);
    bench.connect("phone").unwrap();
    bench.append("alice", "c1").0.unwrap();
    bench.pass(40 * DAY);
    let ahead = bench.append("alice", "c2").0.unwrap();
    bench.clock = CREATED_AT.after(DAY);
    let right = bench.append("alice", "c3").0.unwrap();
    assert_eq!((right.at, right.seq), (bench.clock, ahead.seq.next()));
    bench.ack("phone", 0);
    assert_eq!(bench.mailbox.last_seen(&Terms::default()), Some(bench.clock));
    // Data that the wrong clock has dated is kept no longer than other data.
    bench.pass(31 * DAY);
    bench.connect("phone").unwrap();
    assert_eq!(bench.expire(), [1, 2, 3].map(|n| expired("alice", n, n as u64)));
    assert_eq!((bench.low(), bench.mailbox.remembers(&message("alice", "c2", "hi"))), (3, false));
}

/// Rules of level 1.
#[test]
fn times_never_decrease_in_a_shard_of_level_1() {
    let mut state = State::new(ShardId(0), 1);
    let at = |wall, level: Option<u8>| Batch {
        wall,
        commands: level.map(Command::level).into_iter().collect(),
        ..Batch::default()
    };
    let (ahead, right) = (CREATED_AT.after(40 * DAY), CREATED_AT.after(DAY));
    for (index, (wall, level, shown)) in
        (1..).zip([(ahead, None, ahead), (right, Some(2), ahead), (right, None, right)])
    {
        state.apply(index, 1, at(wall, level), &mut Vec::new());
        assert_eq!(state.now().wall, shown);
    }
}
