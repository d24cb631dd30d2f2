//! Group tests with bots: receipts, heirs, and the entries that a writer gets.

use super::*;
use crate::features::change::Change;
use crate::message::bots::{self, Bot, BotAccess, Link};
use crate::message::group::LinkHash;
use crate::message::{Signal, people};

impl Bench {
    /// Creates a bench on which dan is a bot of ann.
    fn with_bot(access: BotAccess) -> Self {
        let mut club = Self::new();
        let link = Link { hash: LinkHash([1; 32]), expires_at: AT.wall, is_used: false };
        let bot = Bot::new(user("ann"), access, link);
        let call = bots::Call::Create { bot, name: None, until: AT.wall }.into();
        let dan = club.people.get_mut(&user("dan")).unwrap();
        dan.apply(Change::Bots { call, epoch: Epoch(1) }, 4, AT, &mut Vec::new()).unwrap();
        club
    }

    fn erase(&mut self, by: &str, mid: MessageId) {
        let mut effects = Vec::new();
        self.group.erase_message(&user(by), mid, Timestamp(0), None, AT, &mut effects).unwrap();
        self.settle(effects);
    }

    fn erasures(&self, who: &str) -> usize {
        self.log(who).iter().filter(|what| matches!(what, EntryKind::Erased { .. })).count()
    }
}

#[test]
fn no_bot_counts_for_receipts() {
    for access in [BotAccess::Write, BotAccess::Read] {
        let mut club = Bench::with_bot(access);
        club.create("ann", &["bob", "dan"]).unwrap();
        club.write("ann", "a1").unwrap();
        club.read("bob", 2);
        assert_eq!(club.told("ann"), (2, 2));
        assert_eq!(club.group.group().unwrap().progress(&user("ann")).unwrap().len(), 2);
    }
}

#[test]
fn a_single_person_gives_receipts_to_a_bot_and_gets_none() {
    let mut club = Bench::with_bot(BotAccess::Read);
    club.create("ann", &["dan"]).unwrap();
    club.write("ann", "a1").unwrap();
    club.write("dan", "d1").unwrap();
    club.read("dan", 3);
    club.read("ann", 3);
    assert_eq!((club.told("ann"), club.told("dan")), ((0, 0), (3, 3)));
    assert_eq!(club.group.group().unwrap().unreported().0, Seq(3), "no message stays open");
}

#[test]
fn a_new_bot_causes_no_receipt() {
    let mut club = Bench::with_bot(BotAccess::Write);
    club.create("ann", &[]).unwrap();
    club.write("ann", "a1").unwrap();
    club.call("ann", &Call::Add(users(&["dan"]))).unwrap();
    assert_eq!(club.told("ann"), (0, 0));
}

#[test]
fn a_writer_gets_only_changes_and_its_own_messages() {
    let mut club = Bench::with_bot(BotAccess::Write);
    club.create("ann", &["dan"]).unwrap();
    let [of_ann, later] = ["a1", "a2"].map(|cid| club.write("ann", cid).unwrap().mid);
    let own = club.write("dan", "d1").unwrap().mid;
    club.call("ann", &Call::Add(users(&["bob"]))).unwrap();
    let dan = club.people.get_mut(&user("dan")).unwrap();
    let mut effects = Vec::new();
    dan.hear(&EntryKind::Referred { group: id(), seq: Seq(6), count: 1 }, None, AT, &mut effects);
    assert_eq!(effects, []);
    let signal = |conv| {
        let (from, device) = (user("ann"), DeviceId::parse("phone").unwrap());
        dan.admit_signal(&Signal { id: 0, conv, from, device, body: "".into(), urgent: true })
    };
    assert_eq!(signal(Conversation::Group(id())), Err(Refusal::OnlyWrites));
    assert_eq!(signal(Conversation::User(user("ann"))), Ok(()));
    assert_eq!(club.places("dan"), [1, 4, 5]);

    club.erase("ann", of_ann);
    assert_eq!((club.erasures("ann"), club.erasures("dan")), (1, 0));
    club.call("ann", &Call::Remove(users(&["dan"]))).unwrap();
    club.erase("ann", later);
    assert_eq!(club.erasures("dan"), 0, "also as a former member");
    club.erase("ann", own);
    assert_eq!(club.erasures("dan"), 1);
}

#[test]
fn a_later_bot_hears_of_an_erasure_only_if_it_reads() {
    for (access, erasures) in [(BotAccess::Write, 0), (BotAccess::Read, 1)] {
        let mut club = Bench::with_bot(access);
        club.create("ann", &[]).unwrap();
        let sent = club.write("ann", "a1").unwrap();
        club.call("ann", &Call::Add(users(&["dan"]))).unwrap();
        // Without its row, the group does not know the author.
        club.group.ledger.forget(usize::MAX, Number(u64::MAX));
        let (mut effects, place) = (Vec::new(), Some(sent.seq));
        club.group
            .erase_message(&user("ann"), sent.mid, Timestamp(0), place, AT, &mut effects)
            .unwrap();
        club.settle(effects);
        assert_eq!((club.erasures("ann"), club.erasures("dan")), (1, erasures));
    }
}

#[test]
fn a_writer_that_has_left_before_its_report_hears_of_no_earlier_message() {
    let mut club = Bench::with_bot(BotAccess::Write);
    club.create("ann", &[]).unwrap();
    let mid = club.write("ann", "a1").unwrap().mid;
    let mut effects = Vec::new();
    for call in [Call::Add(users(&["dan"])), Call::Remove(users(&["dan"]))] {
        club.group.apply_group_call(&user("ann"), &call, 4, AT, &mut effects).unwrap();
    }
    club.settle(effects);
    club.erase("ann", mid);
    assert_eq!((club.erasures("ann"), club.erasures("dan")), (1, 0));
}

#[test]
fn a_bot_inherits_the_admin_role_only_without_people() {
    let mut club = Bench::with_bot(BotAccess::Read);
    club.create("ann", &["dan"]).unwrap();
    club.call("ann", &Call::Add(users(&["bob"]))).unwrap();
    club.call("ann", &Call::Leave).unwrap();
    assert_eq!(club.members(), [(user("dan"), false), (user("bob"), true)]);
    club.call("bob", &Call::Leave).unwrap();
    club.call("cat", &Call::Enter { title: "Club".into(), invited_at: AT.wall }).unwrap();
    assert_eq!(club.members(), [(user("dan"), true), (user("cat"), true)]);
}

#[test]
fn a_bot_that_is_an_admin_does_not_replace_the_last_person_with_that_role() {
    let role = |name, admin| Call::Role { user: user(name), admin };
    let mut club = Bench::with_bot(BotAccess::Write);
    club.create("ann", &["bob", "dan"]).unwrap();
    club.call("ann", &role("dan", true)).unwrap();
    assert_eq!(club.call("dan", &role("ann", false)), Err(Refusal::LastAdmin));
    club.call("ann", &Call::Leave).unwrap();
    assert_eq!(club.members(), [(user("bob"), true), (user("dan"), true)]);
    club.call("bob", &role("dan", false)).unwrap();
}

#[test]
fn a_restored_group_knows_its_bots_and_blocked_senders() {
    let mut club = Bench::with_bot(BotAccess::Write);
    club.create("ann", &["bob", "cat", "dan"]).unwrap();
    club.set("ann", people::Call::Block(user("bob")));
    club.write("bob", "b1").unwrap();
    club.acknowledge_all("ann");
    club.restore();
    club.read("cat", 2);
    assert_eq!(club.told("bob"), (2, 2));
}

proptest! {
    /// With a bot and with blocks, a sender gets a receipt exactly when the counted members have the
    /// message: the other people, without those who block the sender.
    #[test]
    fn receipts_agree_with_a_count_of_the_counted_members(
        steps in prop::collection::vec((step(), prop::option::weighted(0.2, (0..3_usize, 0..4_usize, any::<bool>()))), 1..80),
    ) {
        let mut club = Bench::with_bot(BotAccess::Read);
        club.create("ann", &["bob", "cat", "dan"]).unwrap();
        let (mut written, mut covered) = (Vec::new(), BTreeMap::new());
        for (at, (step, block)) in steps.into_iter().enumerate() {
            if let Some((by, whom, is_on)) = block.filter(|(by, whom, _)| by != whom) {
                let call = if is_on { people::Call::Block } else { people::Call::Unblock };
                club.set(NAMES[by], call(user(NAMES[whom])));
            }
            club.take(step, at, &mut written);
            for (who, seq) in &written {
                let (sender, counted) = (NAMES[*who], club.counted_for(NAMES[*who]));
                let lowest = |of: fn(&Progress) -> Seq| counted.iter().map(of).min().unwrap_or_default();
                let (delivered, read) = club.told(sender);
                for (kind, told, lowest) in [(0, delivered, lowest(|it| it.delivered)), (1, read, lowest(|it| it.read))] {
                    prop_assert!(told >= *seq || lowest.0 < *seq, "{sender} lacks receipt {kind} for {seq}");
                    let was_covered = covered.insert((*seq, kind), told >= *seq) == Some(true);
                    prop_assert!(told < *seq || was_covered || lowest.0 >= *seq, "receipt {kind} for {seq} is too early");
                }
            }
        }
    }
}
