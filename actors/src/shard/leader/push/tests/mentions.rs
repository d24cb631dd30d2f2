//! Tests of the mentions and replies that pass a mute.

use super::*;
use crate::features::own_messages::OWN_MESSAGES_MAX;

const FOR_EVER: Timestamp = Timestamp(u64::MAX);

/// Bob with a subscribed phone, in a group that he has muted except for mentions.
pub(super) struct Club {
    pub(super) bench: Bench,
    is_large: bool,
    seq: u64,
}

impl Club {
    pub(super) fn new(is_large: bool) -> Self {
        let mut bench = Bench::new(&["phone"]);
        bench.push.mentions.reader = Some(|client, user| client == user.as_str());
        bench.mailbox.subscribe(device("phone"), Some("of phone".into())).unwrap();
        let news = Arc::new(News::Created { title: "Club".into(), users: vec![user("bob")] });
        let (group, by) = (club(), user("ann"));
        bench.hear(&EntryKind::Group { group, seq: Seq(1), at: CREATED_AT, by, news });
        let mut all = Self { bench, is_large, seq: 1 };
        all.set(people::Call::MuteExceptMentions { mutes: until(FOR_EVER), groups: vec![club()] });
        all
    }

    pub(super) fn set(&mut self, call: people::Call) {
        self.bench.mailbox.change_settings(call, &mut Vec::new()).unwrap();
    }

    /// Adds a message, and returns its number in the group and in the log. That is its id, too.
    pub(super) fn post(
        &mut self,
        from: &str,
        kind: &str,
        mention: &str,
        reply_to: Option<u64>,
    ) -> u64 {
        self.seq += 1;
        let (seq, kind) = (Seq(self.seq), Kind::parse(kind).unwrap());
        let reply_to = reply_to.map(|seq| MessageId(seq.into()));
        let extra = Extra::Client(mention.into());
        let what = EntryKind::GroupMessage {
            group: club(),
            mid: MessageId(seq.0.into()),
            from: user(from),
            device: device("desktop"),
            seq,
            at: CREATED_AT,
            content: Arc::new(Content { kind, body: "hi".into(), reply_to, extra }),
        };
        if from == "bob" {
            let (cid, now) = (Cid::parse(&format!("c{}", seq.0)).unwrap(), self.bench.wall());
            self.bench.mailbox.hear(&what, Some(&cid), now, &mut Vec::new());
        } else if self.is_large {
            let reference = EntryKind::referring(club(), seq, 1, what.is_silent());
            self.bench.cache.put([&Entry { n: Number(seq.0), at: CREATED_AT, what }]);
            self.bench.hear(&reference);
        } else {
            self.bench.hear(&what);
        }
        seq.0
    }

    pub(super) fn mention(&mut self, from: &str) -> u64 {
        self.post(from, "text", "bob", None)
    }

    /// Lets the checks run. Returns the entries of which the phone hears.
    pub(super) fn pushed(&mut self) -> Vec<u64> {
        self.bench.pass(2 * AFTER);
        let notices = std::mem::take(&mut self.bench.notices).into_iter().map(|(it, _)| it);
        let sent = notices.filter(|it| it.services != Services::Operator && it.muted_until.0 == 0);
        sent.map(|it| it.n.0).collect()
    }
}

pub(super) fn until(end: Timestamp) -> Vec<(Conversation, Timestamp)> {
    vec![(Conversation::Group(club()), end)]
}

#[test]
fn only_mentions_and_replies_pass_and_each_only_once() {
    for is_large in [false, true] {
        let mut club = Club::new(is_large);
        let own = club.post("bob", "text", "", None);
        let other = club.post("ann", "text", "cem", None);
        club.post("cem", "text", "", Some(other));
        club.post("ann", ".reaction", "bob", Some(own));
        assert_eq!(club.pushed(), [0; 0]);
        let mention = club.mention("ann");
        club.post("cem", "text", "", None);
        assert_eq!(club.pushed(), [mention]);
        club.post("cem", "text", "", None);
        assert_eq!(club.pushed(), [0; 0]);
        let reply = club.post("cem", "text", "", Some(own));
        assert_eq!(club.pushed(), [reply]);
    }
}

#[test]
fn the_operator_hears_of_the_same_entry_as_without_a_mention() {
    let mut club = Club::new(false);
    let first = club.post("cem", "text", "", None);
    let mention = club.mention("ann");
    club.bench.pass(2 * AFTER);
    let sent: Vec<_> = club.bench.notices.iter().map(|(it, _)| (it.services, it.n.0)).collect();
    assert_eq!(sent, [(Services::Operator, first), (Services::Browser, mention)]);
}

#[test]
fn a_mention_passes_after_it_has_left_the_memory() {
    let mut club = Club::new(true);
    let mention = club.mention("ann");
    club.bench.cache = GroupMessageCache::default();
    assert_eq!(club.pushed(), [mention]);
}

#[test]
fn a_blocked_sender_and_a_read_or_received_mention_cause_no_push() {
    let preventions: [fn(&mut Bench, u64); 3] = [
        |bench, _| bench.block("ann"),
        |bench, n| bench.acknowledge("phone", n),
        |bench, seq| {
            let conv = Conversation::Group(club());
            bench.mailbox.read(&conv, Seq(seq), crate::level::NEWEST, &mut Vec::new());
        },
    ];
    for prevent in preventions {
        let mut club = Club::new(false);
        let mention = club.mention("ann");
        club.post("cem", "text", "", None);
        prevent(&mut club.bench, mention);
        assert_eq!(club.pushed(), [0; 0]);
    }
}

#[test]
fn one_sender_passes_five_times_in_ten_minutes_and_all_senders_twenty_times() {
    let mut club = Club::new(false);
    let burst = |club: &mut Club, from: &str| [(); 6].map(|()| club.mention(from));
    for from in ["ann", "cem", "dan", "eve"] {
        let mentions = burst(&mut club, from);
        assert_eq!(club.pushed(), [mentions[4]]);
    }
    club.mention("fay");
    assert_eq!(club.pushed(), [0; 0]);
    club.bench.acknowledge("phone", club.seq);
    club.bench.pass(Duration::from_secs(600));
    let mention = club.mention("ann");
    assert_eq!(club.pushed(), [mention]);
}

#[test]
fn a_repeated_mute_keeps_its_exception_and_another_one_has_none() {
    let mut club = Club::new(false);
    let mut passes_after = |call| {
        club.set(call);
        club.mention("ann");
        !club.pushed().is_empty()
    };
    assert!(passes_after(people::Call::Mute(until(FOR_EVER))));
    assert!(!passes_after(people::Call::Mute(until(Timestamp(u64::MAX - 1)))), "archived");
    assert!(passes_after(people::Call::Mute(until(FOR_EVER))));
    let mutes = until(FOR_EVER);
    assert!(!passes_after(people::Call::MuteExceptMentions { mutes, groups: Vec::new() }));
}

#[test]
fn replies_pass_for_the_newest_own_messages() {
    let mut club = Club::new(false);
    let own = [(); OWN_MESSAGES_MAX + 1].map(|()| club.post("bob", "text", "", None));
    club.post("bob", ".reaction", "", None);
    club.post("ann", "text", "", Some(own[0]));
    assert_eq!(club.pushed(), [0; 0]);
    let reply = club.post("ann", "text", "", Some(own[1]));
    assert_eq!(club.pushed(), [reply]);
}
