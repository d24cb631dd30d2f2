//! Traffic mix: the accounts and groups of a community, and the schedule of their actions.
//!
//! Promises  the same schedule in each run. Times count from the start of the community's history.
//! Promises  evenly spaced messages, because a random number of large fan-outs would dominate a
//!           short measurement.

use std::ops::Range;
use std::time::Duration;

use rand::distr::{Alphanumeric, SampleString};
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{Rng, SeedableRng};

pub(super) const DAY: Duration = Duration::from_secs(86_400);
/// Time between two messages to the largest group. Each period has the same number of deliveries.
pub(super) const PERIOD: Duration = Duration::from_secs(432);
/// Time from one visit of an active user to the next.
pub(super) const VISIT_INTERVAL: Duration = Duration::from_secs(7_200);
/// Duration of a visit.
const VISIT: Duration = Duration::from_secs(900);
/// Actions of a visit, by the time since its start.
const VISIT_ACTIONS: [(Duration, Action); 5] = [
    (Duration::ZERO, Action::Come),
    (Duration::from_secs(20), Action::Read),
    (Duration::from_secs(320), Action::Read),
    (Duration::from_secs(620), Action::Read),
    (VISIT, Action::Leave),
];
/// Groups of each account. The phases give the first minute of a period an average number of
/// deliveries.
const GROUPS: [GroupClass; 6] = [
    GroupClass { members: 10, messages_per_day: 10, phase: 0.1 },
    GroupClass { members: 10, messages_per_day: 10, phase: 0.6 },
    GroupClass { members: 50, messages_per_day: 30, phase: 0.2 },
    GroupClass { members: 50, messages_per_day: 30, phase: 0.7 },
    GroupClass { members: 200, messages_per_day: 80, phase: 0.1 },
    GroupClass { members: 1_000, messages_per_day: 200, phase: 0.5 },
];
/// Direct messages that an active user sends.
const DIRECT_PER_DAY: usize = 10;
/// Number of messages of which one is a reaction.
const REACTION_EVERY: u64 = 6;
/// Size of a short encrypted text.
const BODY_BYTES: usize = 572;

/// Accounts and groups. Both are numbered from 0.
pub(super) struct Mix {
    pub(super) accounts: usize,
    /// Members of each group.
    pub(super) groups: Vec<Vec<usize>>,
    /// Groups of each account, in the order of `GROUPS`.
    memberships: Vec<Vec<usize>>,
}

/// Groups of one size that together contain each account once.
struct GroupClass {
    members: usize,
    /// Average number of messages in each group.
    messages_per_day: usize,
    /// Time of the first message, as a share of the time between two messages.
    phase: f64,
}

/// Sequence of messages that the server numbers with `seq`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Chat {
    Group(usize),
    Direct { from: usize, to: usize },
}

/// Action of a user at its due time.
pub(super) struct Step {
    pub(super) due: Duration,
    pub(super) user: usize,
    pub(super) action: Action,
}

#[derive(Clone, Copy)]
pub(super) enum Action {
    Come,
    Read,
    Send(Message),
    Leave,
}

#[derive(Clone, Copy)]
pub(super) struct Message {
    /// Unique number, which rises with the due time.
    pub(super) number: u64,
    pub(super) chat: Chat,
    pub(super) is_reaction: bool,
}

/// Returns whether the user never connects after the creation of the account.
pub(super) fn is_absent(user: usize) -> bool {
    user % 10 >= 7
}

/// Returns the body of a message: its number, a colon, and letters that follow from the number.
pub(super) fn body(number: u64) -> String {
    let mut body = format!("{number}:");
    let padding = BODY_BYTES - body.len();
    Alphanumeric.append_string(&mut StdRng::seed_from_u64(number), &mut body, padding);
    body
}

impl Mix {
    /// Distributes the accounts over the groups. No group is larger than the community.
    pub(super) fn new(accounts: usize) -> Self {
        let (mut groups, mut memberships) = (Vec::new(), vec![Vec::new(); accounts]);
        let (mut users, mut rng): (Vec<usize>, _) =
            ((0..accounts).collect(), StdRng::seed_from_u64(0));
        for class in &GROUPS {
            users.shuffle(&mut rng);
            for members in users.chunks(class.members) {
                members.iter().for_each(|&user| memberships[user].push(groups.len()));
                groups.push(members.to_vec());
            }
        }
        Self { accounts, groups, memberships }
    }

    pub(super) fn active_users(&self) -> impl Iterator<Item = usize> + use<> {
        (0..self.accounts).filter(|user| !is_absent(*user))
    }

    /// Returns the chats in which a user receives messages.
    pub(super) fn chats(&self, user: usize) -> impl Iterator<Item = Chat> {
        let groups = self.memberships[user].iter().copied().map(Chat::Group);
        groups.chain(self.contacts(user).map(|from| Chat::Direct { from, to: user }))
    }

    /// Returns the number of recipients of each message in a chat.
    pub(super) fn recipients(&self, chat: Chat) -> usize {
        match chat {
            Chat::Group(group) => self.groups[group].len() - 1,
            Chat::Direct { .. } => 1,
        }
    }

    /// Returns all steps in a span of time, in order.
    pub(super) fn steps(&self, span: &Range<Duration>) -> Vec<Step> {
        let mut steps = Vec::new();
        for user in self.active_users() {
            for (after, action) in VISIT_ACTIONS {
                let times = series(self.first_visit(user) + after, VISIT_INTERVAL, span);
                steps.extend(times.map(|(_, due)| Step { due, user, action }));
            }
        }
        steps.extend(self.messages(span));
        steps.sort_by_key(|step| step.due);
        steps
    }

    /// Returns the steps that send a message, in order.
    pub(super) fn messages(&self, span: &Range<Duration>) -> Vec<Step> {
        let groups = GROUPS.iter().map(|class| {
            (self.accounts.div_ceil(class.members) * class.messages_per_day, class.phase)
        });
        let direct = (self.active_users().count() * DIRECT_PER_DAY, 0.5);
        let mut steps = Vec::new();
        for (class, (per_day, phase)) in groups.chain([direct]).enumerate() {
            let interval = DAY.div_f64(per_day as f64);
            let times = series(interval.mul_f64(phase), interval, span);
            steps.extend(times.map(|(index, due)| self.message(class, index, due)));
        }
        steps.sort_by_key(|step| step.due);
        steps
    }

    /// Chooses a connected sender and the chat. A `class` beyond `GROUPS` means a direct message.
    fn message(&self, class: usize, index: u64, due: Duration) -> Step {
        let number = (due.as_nanos() * (GROUPS.len() as u128 + 1)) as u64 + class as u64;
        let mut rng = StdRng::seed_from_u64(number);
        let user = std::iter::repeat_with(|| rng.random_range(..self.accounts))
            .find(|user| self.is_connected(*user, due))
            .expect("the visits overlap");
        let contacts = self.contacts(user);
        let chat = match self.memberships[user].get(class) {
            Some(&group) => Chat::Group(group),
            None => Chat::Direct { from: user, to: contacts[rng.random_range(..contacts.len())] },
        };
        let is_reaction = (index + 1).is_multiple_of(REACTION_EVERY);
        Step { due, user, action: Action::Send(Message { number, chat, is_reaction }) }
    }

    /// Returns the partners of a user's direct chats. The visits of the first two overlap with the
    /// user's own.
    fn contacts(&self, user: usize) -> [usize; 6] {
        let all = self.accounts;
        [1, all - 1, all / 7, all - all / 7, all / 3, all - all / 3].map(|gap| (user + gap) % all)
    }

    fn first_visit(&self, user: usize) -> Duration {
        VISIT_INTERVAL.mul_f64(user as f64 / self.accounts as f64)
    }

    fn is_connected(&self, user: usize, time: Duration) -> bool {
        let since = (time + VISIT_INTERVAL - self.first_visit(user)).as_nanos();
        !is_absent(user) && since % VISIT_INTERVAL.as_nanos() < VISIT.as_nanos()
    }
}

/// Returns the times `first + index × interval` within a span, each with its index.
fn series(
    first: Duration,
    interval: Duration,
    span: &Range<Duration>,
) -> impl Iterator<Item = (u64, Duration)> + use<> {
    let index_at =
        |time: Duration| time.saturating_sub(first).as_nanos().div_ceil(interval.as_nanos()) as u32;
    (index_at(span.start)..index_at(span.end))
        .map(move |index| (index.into(), first + interval * index))
}
