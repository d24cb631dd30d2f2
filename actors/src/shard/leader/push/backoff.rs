//! Backoff: fewer pushes about busy groups for a browser that has stopped looking.
//!
//! A push service stores the pushes of an offline device, and Google drops them all at the
//! hundredth. A service worker that [looks](crate::features::push) needs only one of them. Its
//! reports show that pushes arrive, and which entries need none.
//!
//! Owns      volatile state only: the last look of each browser, and the group pushes since then.
//! Promises  a group's first push after a look leaves at once, and so do direct messages, mentions
//!           and replies. After the pause, or with the next report, one push leaves for all held ones.
//! Never     holds a push for a browser that has not reported any look.
//! Fails by  forgetting. The next leader begins without pauses.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{NOTICES_MAX, Notice, PushScheduler, Services, notice};
use crate::ids::{Conversation, DeviceId, Epoch, Number, UserId};
use crate::mailbox::rules::Mailbox;
use crate::message::DeviceInfo;

/// Number of repeated pushes without a pause. A report can take as long as they do.
const REPEATS_FREE: u32 = 3;
/// First pause between repeated pushes. It doubles with each further one.
const FIRST_PAUSE: Duration = Duration::from_secs(15);
/// Longest pause. A browser whose token has expired cannot report, and waits this long.
const LONGEST_PAUSE: Duration = Duration::from_secs(3_600);
/// Time after its last push or report at which a browser is forgotten.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(12 * 3_600);

type Key = (UserId, DeviceId);

/// Group pushes that a browser has not answered. All groups share one pause, because the limit of
/// the push service is for the device.
#[derive(Default)]
struct Unanswered {
    /// Groups that have had a push.
    groups: BTreeSet<Conversation>,
    /// Newest entry that one of these pushes covers.
    upto: Number,
    /// Number of the pushes that were not the first of their group.
    repeats: u32,
    /// Earliest time of the next repeated push.
    next_at: Duration,
}

impl Unanswered {
    fn add(&mut self, group: &Conversation, newest: Number, now: Duration) {
        self.upto = self.upto.max(newest);
        if self.groups.insert(group.clone()) {
            return;
        }
        self.repeats += 1;
        if let Some(doublings) = self.repeats.checked_sub(REPEATS_FREE) {
            self.next_at = now + (FIRST_PAUSE * 2_u32.pow(doublings.min(16))).min(LONGEST_PAUSE);
        }
    }
}

#[derive(Default)]
struct Browser {
    /// Newest entry that the service worker has examined.
    looked: Option<(Epoch, Number)>,
    unanswered: Unanswered,
    /// Newest message of each group whose push waits.
    held: BTreeMap<Conversation, Number>,
    /// Time of the last push or report.
    used_at: Duration,
}

impl Browser {
    /// Returns the newest entry that needs no push.
    fn seen(&self, mailbox: &Mailbox, acked: Number) -> Number {
        let looked = self.looked.filter(|(epoch, _)| *epoch == mailbox.epoch());
        looked.map_or(acked, |(_, n)| n.max(acked))
    }
}

/// Browsers that report their looks, and the ends of their pauses.
#[derive(Default)]
pub(super) struct Backoff {
    browsers: BTreeMap<Key, Browser>,
    due: BTreeSet<(Duration, Key)>,
    /// Time of the last call of `forget`. It dates the reports, which come without a clock.
    swept_at: Duration,
}

impl Backoff {
    /// Records a report, which ends the pause. `upto` is the newest examined entry.
    pub(super) fn looked(&mut self, key: Key, upto: Option<(Epoch, Number)>) {
        let Some(browser) = Self::browser(&mut self.browsers, &key) else { return };
        browser.looked = upto.or(browser.looked);
        (browser.unanswered, browser.used_at) = (Unanswered::default(), self.swept_at);
        if !browser.held.is_empty() {
            self.due.insert((Duration::ZERO, key));
        }
    }

    /// Returns whether the next check can hold a push of this user.
    pub(super) fn may_hold(&self, user: &UserId, mailbox: &Mailbox) -> bool {
        let may_hold = |device: &DeviceId| {
            let known = self.browsers.get(&(user.clone(), device.clone())).map(|it| &it.unanswered);
            // One check can repeat the push of each group.
            known.is_some_and(|it| it.repeats as usize + it.groups.len() > REPEATS_FREE as usize)
        };
        mailbox.looking_browsers().iter().any(may_hold)
    }

    /// Returns whether a notification about the messages up to `newest` leaves now.
    fn admit(
        &mut self,
        mailbox: &Mailbox,
        notice: &Notice,
        newest: Number,
        mention: Option<Number>,
        now: Duration,
    ) -> bool {
        let key = (notice.user.clone(), notice.device.clone());
        let seen =
            self.browsers.get(&key).map_or(notice.acked, |it| it.seen(mailbox, notice.acked));
        if newest <= seen {
            return false;
        }
        if matches!(notice.conv, Conversation::User(_)) || mention.is_some_and(|n| seen < n) {
            return true;
        }
        let Some(browser) = Self::browser(&mut self.browsers, &key) else { return true };
        // A page has received the messages of all those pushes.
        if browser.unanswered.upto <= notice.acked {
            browser.unanswered = Unanswered::default();
        }
        browser.used_at = now;
        let Unanswered { groups, next_at, .. } = &browser.unanswered;
        if now < *next_at && groups.contains(&notice.conv) {
            browser.held.insert(notice.conv.clone(), newest);
            self.due.insert((*next_at, key));
            return false;
        }
        browser.held.remove(&notice.conv);
        browser.unanswered.add(&notice.conv, newest, now);
        true
    }

    /// Removes and returns the next browser whose pause has ended.
    pub(super) fn take_due(&mut self, now: Duration) -> Option<Key> {
        self.due.first().filter(|(at, _)| *at <= now)?;
        self.due.pop_first().map(|(_, key)| key)
    }

    /// Lets a browser be due again, after its mailbox has been read from disk.
    pub(super) fn postpone(&mut self, key: Key, at: Duration) {
        self.due.insert((at, key));
    }

    /// Returns one notification for all held messages that are still unread.
    pub(super) fn release(
        &mut self,
        user: &UserId,
        mailbox: &Mailbox,
        device: &DeviceInfo,
        now: Duration,
    ) -> Option<Notice> {
        let key = (user.clone(), device.device.clone());
        let browser = self.browsers.get_mut(&key).filter(|it| !it.held.is_empty())?;
        if now < browser.unanswered.next_at {
            self.due.insert((browser.unanswered.next_at, key));
            return None;
        }
        let seen = browser.seen(mailbox, device.acked);
        let held = std::mem::take(&mut browser.held).into_iter().filter(|(_, n)| seen < *n);
        let notices = held.map(|(conv, n)| notice(user, mailbox, device, &conv, n));
        let newest = notices.filter(is_shown).max_by_key(|it| it.n)?;
        browser.unanswered.add(&newest.conv, newest.n, now);
        browser.used_at = now;
        Some(Notice { services: Services::Browser, ..newest })
    }

    /// Forgets the browsers without recent pushes or reports.
    pub(super) fn forget(&mut self, now: Duration) {
        self.swept_at = now;
        self.browsers.retain(|_, browser| now < browser.used_at + FORGOTTEN_AFTER);
    }

    /// Returns the record of a browser. `None` if no more can be remembered.
    fn browser<'a>(all: &'a mut BTreeMap<Key, Browser>, key: &Key) -> Option<&'a mut Browser> {
        (all.len() < NOTICES_MAX || all.contains_key(key))
            .then(|| all.entry(key.clone()).or_default())
    }
}

impl PushScheduler {
    /// Takes the pushes that a look has made needless, or that must wait, out of the notifications
    /// about the entries up to `last`. Muted conversations stay as they are.
    pub(super) fn back_off(
        &mut self,
        mailbox: &Mailbox,
        last: Number,
        notices: &mut Vec<Notice>,
        now: Duration,
    ) {
        notices.retain_mut(|notice| {
            let is_pushed = notice.services != Services::Operator && is_shown(notice);
            if !is_pushed || !mailbox.looking_browsers().contains(&notice.device) {
                return true;
            }
            let newer = mailbox.theirs(notice.n, last.max(notice.n));
            let newest = newer.get(&notice.conv).map_or(notice.n, |(_, newest)| *newest);
            let mention = self.mentions.take_missed(mailbox, last, notice);
            if self.backoff.admit(mailbox, notice, newest, mention, now) {
                return true;
            }
            let is_for_operator = notice.services == Services::Both;
            notice.services = Services::Operator;
            is_for_operator
        });
    }
}

/// Returns whether the sender passes a notification about messages to a browser.
fn is_shown(notice: &Notice) -> bool {
    notice.subscription.is_some() && notice.unread > 0 && notice.muted_until <= notice.since
}
