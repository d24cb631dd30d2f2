//! Prompt notifications: Web Push that does not wait for `push_after`, because nobody is present.
//!
//! | devices of the user | Web Push |
//! |---|---|
//! | none is attended | at once to unconnected devices, after [`ANSWER_WITHIN`] to the others |
//! | an attended one acknowledges the message within that time | waits for `push_after` |
//! | the attended ones do not, as a frozen page | after [`ANSWER_WITHIN`] |
//! | one is connected that sends no reports of attention | waits for `push_after` |
//!
//! The checks after `push_after` run in any case. So they cover whatever is skipped here.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{ANSWER_WITHIN, AT_ONCE, Notice, PushScheduler, Services, Span, notice, send};
use crate::ids::{DeviceId, UserId};
use crate::mailbox::rules::Mailbox;
use crate::message::DeviceInfo;
use crate::router::group_message_cache::GroupMessageCache;
use crate::shard::leader::{Output, ShardLeader};
use crate::shard::state::State;
use crate::user::attention::Attention;

/// Later checks are rounded up to this step, so that a burst of messages causes few of them.
const STEP: Duration = Duration::from_millis(250);

/// Connected device of a user, with the state of its session.
pub(crate) type ConnectedDevice = (DeviceId, Attention);

/// Age of the messages in a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Age {
    /// Connected devices may still acknowledge them.
    Fresh,
    /// `ANSWER_WITHIN` has passed.
    Overdue,
}

/// Entries of a user's log to check.
pub(super) struct Check {
    user: UserId,
    age: Age,
    span: Span,
}

/// Pending checks, by their time.
#[derive(Default)]
pub(super) struct PromptChecks(BTreeMap<(Duration, UserId, Age), Span>);

impl PromptChecks {
    /// Schedules the checks of new entries.
    pub(super) fn logged(&mut self, user: &UserId, span: Span, now: Duration) {
        self.schedule(Check { user: user.clone(), age: Age::Fresh, span }, Duration::ZERO);
        self.schedule(Check { user: user.clone(), age: Age::Overdue, span }, now + ANSWER_WITHIN);
    }

    fn schedule(&mut self, Check { user, age, span }: Check, at: Duration) {
        let due = at.as_nanos().next_multiple_of(STEP.as_nanos());
        let due = Duration::from_nanos(u64::try_from(due).unwrap_or(u64::MAX));
        self.0.entry((due, user, age)).or_insert(span).include(span);
    }

    /// Removes and returns the next check that is due.
    pub(super) fn take_due(&mut self, now: Duration) -> Option<Check> {
        let first = self.0.first_entry().filter(|first| first.key().0 <= now)?;
        let ((_, user, age), span) = first.remove_entry();
        Some(Check { user, age, span })
    }
}

impl Check {
    /// Returns whether this session makes all notifications wait for `push_after`.
    fn is_held_back(&self, (id, attention): &ConnectedDevice, devices: &[DeviceInfo]) -> bool {
        let has_answered = |it: &DeviceInfo| it.device == *id && it.acked >= self.span.last;
        match attention {
            Attention::Unreported => true,
            Attention::Attended => self.age == Age::Fresh || devices.iter().any(has_answered),
            Attention::Unattended(_) => false,
        }
    }
}

impl PushScheduler {
    /// Returns the notifications of a check. Repeats it later for browsers that have just had one.
    pub(super) fn look_promptly(
        &mut self,
        check: &Check,
        mailbox: &Mailbox,
        devices: &[DeviceInfo],
        connected: &[ConnectedDevice],
        cache: &GroupMessageCache,
        now: Duration,
    ) -> Vec<Notice> {
        let Check { user, age, span } = check;
        let mut notices = Vec::new();
        if connected.iter().any(|session| check.is_held_back(session, devices)) {
            return notices;
        }
        self.examine(user, mailbox, cache, *span, now);
        for device in devices.iter().filter(|it| mailbox.subscription(&it.device).is_some()) {
            if *age == Age::Fresh && connected.iter().any(|(id, _)| *id == device.device) {
                continue;
            }
            let open = Span { after: span.after.max(device.acked), ..*span };
            for (conv, (_, newest)) in self.senders.theirs(user, mailbox, cache, open) {
                let key = (user.clone(), device.device.clone(), conv.clone());
                match self.shown.next_at(&key, newest) {
                    None => {}
                    Some(at) if now < at => self.postpone(check, at),
                    Some(_) => {
                        self.shown.record(key, newest, now);
                        let notice = notice(user, mailbox, device, conv, newest);
                        notices.push(Notice { services: Services::Browser, ..notice });
                    }
                }
            }
        }
        self.back_off(mailbox, span.last, &mut notices, now);
        self.mentions.let_through(mailbox, span.last, &mut notices);
        notices
    }

    fn postpone(&mut self, check: &Check, at: Duration) {
        if let Some(checks) = &mut self.prompt {
            checks.schedule(Check { user: check.user.clone(), ..*check }, at);
        }
    }
}

impl ShardLeader {
    /// Lets browsers have their notifications before `push_after`, if nobody is present.
    pub(crate) fn set_prompt_push(&mut self, is_prompt: bool) {
        self.push.prompt = is_prompt.then(PromptChecks::default);
    }

    /// Sends the prompt notifications that are due. `connected` returns the sessions of a user.
    pub(crate) fn push_promptly(
        &mut self,
        state: &State,
        connected: impl Fn(&UserId) -> Vec<ConnectedDevice>,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        let (push, cache) = (&mut self.push, &self.group_messages);
        for _ in 0..AT_ONCE {
            let Some(check) = push.prompt.as_mut().and_then(|it| it.take_due(now)) else { return };
            let Some(mailbox) = state.mailbox(&check.user) else { continue };
            let missing = push.missing(&check.user, mailbox, cache, check.span, now);
            if missing.is_empty() {
                let devices = self.cursors.reachable(&check.user, mailbox);
                let connected = connected(&check.user);
                let notices = push.look_promptly(&check, mailbox, &devices, &connected, cache, now);
                send(mailbox, cache, notices, out);
            } else {
                super::fetch(state, missing, out);
                push.postpone(&check, now + STEP);
            }
        }
    }
}
