//! Read report tests: the other devices learn which conversations were read.

use super::*;

#[test]
fn reading_on_one_device_is_in_the_log_for_the_others() {
    let mut bench = Bench::new(30);
    bench.connect("phone").unwrap();
    for cid in ["c1", "c2", "c3"] {
        bench.append("alice", cid).0.unwrap();
    }
    let read = |bench: &mut Bench, seq| {
        let (conv, now, mut effects) = (Conversation::User(user("alice")), bench.now(), Vec::new());
        bench.mailbox.read_on(device("phone"), conv, Seq(seq), now, &mut effects);
        let logged = effects.into_iter().filter_map(|effect| match effect {
            Effect::Logged(entry) => Some(entry.what),
            _ => None,
        });
        logged.collect::<Vec<_>>()
    };
    assert_eq!(read(&mut bench, 1), [], "there is no other device");
    bench.connect("laptop").unwrap();
    let conv = Conversation::User(user("alice"));
    let entry = EntryKind::Read { conv, seq: Seq(3), device: device("phone") };
    assert_eq!(read(&mut bench, 9), [entry], "a higher number means the newest message");
    assert_eq!(read(&mut bench, 2), [], "nothing has changed");
    bench.mailbox.check();
}
