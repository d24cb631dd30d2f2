//! Pause rules: when one replica on a nearly full disk pauses and resumes.

use std::time::Duration;

/// Time for which a replica may write to the reserve before its shard refuses messages. Covers a
/// handover, and the start of a node.
const GRACE: Duration = Duration::from_secs(3);
/// Time without a leader after which a paused replica resumes. An ordinary handover is shorter.
const LEADERLESS_FOR: Duration = Duration::from_secs(2);
/// Time before the next pause if the others have elected no leader, although they seemed able to.
const RESUMED_FOR: Duration = Duration::from_secs(1);
/// The same if they fail again within this time.
const PROBATION: Duration = Duration::from_secs(15);

/// State of one replica. The default is that on a disk with enough space.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::shard::worker) struct Pause {
    is_paused: bool,
    /// Time from which the replica counts as writing to the reserve, unless it pauses before.
    on_reserve_from: Option<Duration>,
    /// Time since which the shard has no leader.
    leaderless_since: Option<Duration>,
    /// Time before which the replica does not pause.
    resumed_until: Option<Duration>,
}

/// Reason why a shard needs its replica on a nearly full disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    /// The shard can spare the replica.
    None,
    /// The replica installs a checkpoint, or others still catch up. Does not end a pause.
    Wait,
    /// The replica leads, although others could.
    Leadership,
    /// The shard has no leader, although the others are a majority.
    Election,
    /// The others are no majority.
    Majority,
    /// A change of the nodes ends only when all replicas that stay have caught up.
    Change,
}

/// Consequence of an update.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Transfer the leadership.
    HandOver,
    /// The replica has just paused.
    Pause,
}

impl Pause {
    pub(in crate::shard::worker) const fn is_paused(self) -> bool {
        self.is_paused
    }

    /// Returns whether the shard must refuse messages.
    pub(super) fn is_on_reserve(self, now: Duration) -> bool {
        self.on_reserve_from.is_some_and(|from| from <= now)
    }

    /// Takes the present need, or `None` if the disk has enough space.
    pub(super) fn update(&mut self, need: Option<Need>, now: Duration) -> Option<Step> {
        let Some(need) = need else {
            *self = Self::default();
            return None;
        };
        let was_paused = self.is_paused;
        self.leaderless_since =
            (need == Need::Election).then_some(self.leaderless_since.unwrap_or(now));
        if was_paused && self.leaderless_since.is_some_and(|since| now >= since + LEADERLESS_FOR) {
            let is_relapse = self.resumed_until.is_some_and(|until| now < until + PROBATION);
            self.resumed_until = Some(now + if is_relapse { PROBATION } else { RESUMED_FOR });
        }
        let may_pause = self.resumed_until.is_none_or(|until| now >= until);
        self.is_paused = may_pause
            && match need {
                Need::None => true,
                Need::Wait | Need::Election => was_paused,
                Need::Leadership | Need::Majority | Need::Change => false,
            };
        let from = self.on_reserve_from.unwrap_or(now + GRACE);
        self.on_reserve_from = (!self.is_paused).then_some(from);
        match need {
            Need::Leadership if may_pause => Some(Step::HandOver),
            _ => (self.is_paused && !was_paused).then_some(Step::Pause),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns for each second whether the replica is paused (`p`), writes to the reserve (`r`), or
    /// neither (`.`).
    fn states(needs: &[(Option<Need>, usize)]) -> String {
        let needs = needs.iter().flat_map(|(need, seconds)| std::iter::repeat_n(*need, *seconds));
        let mut pause = Pause::default();
        let state = |(now, need)| {
            pause.update(need, now);
            match (pause.is_paused(), pause.is_on_reserve(now)) {
                (true, false) => 'p',
                (false, true) => 'r',
                (false, false) => '.',
                (true, true) => panic!("a paused replica writes nothing"),
            }
        };
        (0..).map(Duration::from_secs).zip(needs).map(state).collect()
    }

    #[test]
    fn a_leader_hands_over_before_it_pauses() {
        let mut pause = Pause::default();
        let needs = [Need::Leadership, Need::Election, Need::None, Need::None];
        let steps = needs.map(|need| pause.update(Some(need), Duration::ZERO));
        assert_eq!(steps, [Some(Step::HandOver), None, Some(Step::Pause), None]);
        assert_eq!(states(&[(Some(Need::Leadership), 5)]), "...rr", "the handover fails");
    }

    #[test]
    fn a_replica_resumes_for_its_majority_and_pauses_when_the_others_have_caught_up() {
        let needs = [(Need::None, 1), (Need::Wait, 1), (Need::Majority, 4), (Need::Wait, 1)];
        let needs = needs.map(|(need, seconds)| (Some(need), seconds));
        assert_eq!(states(&[&needs[..], &needs[..1], &[(None, 1)]].concat()), "pp...rrp.");
    }

    #[test]
    fn only_a_lasting_lack_of_a_leader_ends_a_pause() {
        let election = |seconds| [(Some(Need::None), 1), (Some(Need::Election), seconds)];
        let then = [(Some(Need::None), 15)];
        assert_eq!(states(&[&election(2)[..], &then].concat()), "p".repeat(18));
        assert_eq!(states(&[&election(3)[..], &then].concat()), format!("ppp.{}", "p".repeat(15)));
        let relapse = states(&[&election(3)[..], &election(3), &then].concat());
        assert_eq!(relapse, format!("ppp.ppp...{}p", "r".repeat(12)));
    }
}
