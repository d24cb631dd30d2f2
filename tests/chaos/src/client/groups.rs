//! Groups: the groups of a test client. Creates groups, removes members and adds them again.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use serde_json::{Value, json};
use testbase::rng::SimRng;
use tokio::time::Instant;

use super::Phase;
use crate::history::Event;

/// Average time between two changes by a device that created groups, in milliseconds.
const LEADER_PAUSE_MS: u64 = 4_000;
/// Average time before a device without groups of its own leaves a group, in milliseconds.
const LEAVES_AFTER_MS: u64 = 60_000;
/// Minimum time before an admin adds a former member again.
const STAYS_OUT: Duration = Duration::from_millis(500);

/// Group that a device creates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NewGroup {
    pub(crate) title: String,
    /// All members except the creator.
    pub(crate) members: Vec<String>,
}

/// State of a group on a device.
struct KnownGroup {
    /// Number of members at the beginning.
    size: usize,
    /// Whether the user is a member.
    is_in: bool,
}

/// Group that this device has created.
struct Led {
    members: Vec<String>,
    /// Former members, with the time of their departure.
    out: BTreeMap<String, Instant>,
}

/// Request without a final reply.
struct OpenRequest {
    op: &'static str,
    d: Value,
    /// Members of the new group, for `group.create`.
    members: Vec<String>,
    /// Number of attempts.
    tries: u32,
    /// Time of the next attempt; `None` while a reply is outstanding.
    due: Option<Instant>,
    sent_at: Instant,
}

/// Groups of a device. Sends one request at a time and repeats it until the final reply.
pub(crate) struct Groups {
    user: String,
    known: BTreeMap<String, KnownGroup>,
    to_make: VecDeque<NewGroup>,
    led: BTreeMap<String, Led>,
    call: Option<OpenRequest>,
    count: u64,
    next_at: Instant,
    /// Whether this device may leave groups.
    leaves: bool,
}

impl Groups {
    pub(crate) fn new(user: &str, to_make: &[NewGroup], leaves: bool, rng: &mut SimRng) -> Self {
        let wait = if to_make.is_empty() { LEAVES_AFTER_MS } else { LEADER_PAUSE_MS };
        Self {
            user: user.to_owned(),
            known: BTreeMap::new(),
            to_make: to_make.iter().cloned().collect(),
            led: BTreeMap::new(),
            call: None,
            count: 0,
            next_at: Instant::now() + Duration::from_millis(rng.between(1, 2 * wait)),
            leaves: leaves && to_make.is_empty(),
        }
    }

    /// Returns the groups of the user, with their original number of members.
    pub(crate) fn all(&self) -> Vec<(&str, usize)> {
        let mine = self.known.iter().filter(|(_, group)| group.is_in);
        mine.map(|(conv, group)| (conv.as_str(), group.size)).collect()
    }

    /// Returns whether all groups are created and no request is open.
    pub(crate) fn is_idle(&self) -> bool {
        self.to_make.is_empty() && self.call.is_none()
    }

    /// Returns whether a reply has been outstanding for longer than `patience`.
    pub(crate) fn waits_longer_than(&self, patience: Duration) -> bool {
        let on_its_way = self.call.as_ref().filter(|call| call.due.is_none());
        on_its_way.is_some_and(|call| call.sent_at.elapsed() > patience)
    }

    /// Schedules the unanswered request again, for a new socket.
    pub(crate) fn reconnected(&mut self) {
        if let Some(call) = &mut self.call {
            call.due = Some(Instant::now());
        }
    }

    /// Returns the request that is due, if any.
    pub(crate) fn request(&mut self, phase: Phase, rng: &mut SimRng) -> Option<Value> {
        let now = Instant::now();
        if self.call.is_none() {
            self.call = match phase {
                Phase::Form => self.make(now),
                Phase::Talk if now >= self.next_at => self.change(now, rng),
                _ => None,
            };
        }
        let call = self.call.as_mut()?;
        if call.due.is_none_or(|due| due > now) {
            return None;
        }
        call.tries += 1;
        (call.due, call.sent_at) = (None, now);
        let id = format!("g{}.{}", self.count, call.tries);
        Some(json!({"id": id, "op": call.op, "d": call.d}))
    }

    fn call(&mut self, op: &'static str, d: Value, now: Instant) -> OpenRequest {
        self.count += 1;
        OpenRequest { op, d, members: Vec::new(), tries: 0, due: Some(now), sent_at: now }
    }

    fn make(&mut self, now: Instant) -> Option<OpenRequest> {
        let NewGroup { title, members } = self.to_make.pop_front()?;
        let d = json!({"title": title, "members": members, "cid": title});
        Some(OpenRequest { members, ..self.call("group.create", d, now) })
    }

    /// Adds former members, removes members, or leaves a group.
    fn change(&mut self, now: Instant, rng: &mut SimRng) -> Option<OpenRequest> {
        let pause = if self.led.is_empty() { LEAVES_AFTER_MS } else { LEADER_PAUSE_MS };
        self.next_at = now + Duration::from_millis(rng.between(1, 2 * pause));
        if self.led.is_empty() {
            let mine = self.all();
            if !self.leaves || mine.is_empty() {
                return None;
            }
            let group = name(mine[rng.below(mine.len())].0);
            return Some(self.call("group.leave", json!({"group": group}), now));
        }
        let (conv, led) = self.led.iter().nth(rng.below(self.led.len()))?;
        let ready = led.out.iter().filter(|(_, since)| since.elapsed() > STAYS_OUT);
        let ready: Vec<&String> = ready.map(|(user, _)| user).collect();
        let (op, users) = if ready.is_empty() {
            let count = 1 + rng.below(2);
            let whom = (0..count).map(|_| &led.members[rng.below(led.members.len())]);
            ("group.remove", whom.collect())
        } else {
            ("group.add", ready)
        };
        let d = json!({"group": name(conv), "users": users});
        Some(self.call(op, d, now))
    }

    /// Handles a reply. Returns whether it belongs to a group request.
    pub(crate) fn answered(&mut self, id: &str, frame: &Value) -> bool {
        let Some(number) = id.strip_prefix('g') else { return false };
        let number = number.split('.').next().and_then(|number| number.parse().ok());
        if number != Some(self.count) {
            return true;
        }
        let Some(call) = &mut self.call else { return true };
        let err = &frame["err"];
        if err["retry"] == true {
            let after = err["retry_after_ms"].as_u64().unwrap_or(300).clamp(20, 5_000);
            call.due = Some(Instant::now() + Duration::from_millis(after));
            return true;
        }
        // `forbidden` means that the user has already left: the first reply was lost, or an admin
        // was faster.
        let may_fail = call.op == "group.leave" && err["code"] == "forbidden";
        assert!(may_fail || frame.get("ok").is_some(), "{} {}: {frame}", call.op, call.d);
        if call.op == "group.create" {
            let conv =
                format!("g:{}", frame["ok"]["group"].as_str().expect("the reply names the group"));
            let members = std::mem::take(&mut call.members);
            self.led.insert(conv, Led { members, out: BTreeMap::new() });
        }
        self.call = None;
        true
    }

    /// Applies a group event that the device receives for the first time.
    pub(crate) fn heard(&mut self, event: &Event) {
        let Event::Group { conv, by, change, users, .. } = event else { return };
        let gone = if change == "left" { std::slice::from_ref(by) } else { users };
        match change.as_str() {
            "created" | "added" => {
                if users.contains(&self.user) {
                    let new = KnownGroup { size: users.len(), is_in: true };
                    self.known.entry(conv.clone()).or_insert(new).is_in = true;
                }
                let led = self.led.get_mut(conv);
                led.into_iter().for_each(|led| led.out.retain(|user, _| !users.contains(user)));
            }
            "removed" | "left" => {
                if let Some(group) = self.known.get_mut(conv).filter(|_| gone.contains(&self.user))
                {
                    group.is_in = false;
                }
                let out = gone.iter().map(|user| (user.clone(), Instant::now()));
                let led = self.led.get_mut(conv);
                led.into_iter().for_each(|led| led.out.extend(out.clone()));
            }
            _ => {}
        }
    }
}

/// Returns the group name without the prefix `g:`.
fn name(conv: &str) -> &str {
    conv.strip_prefix("g:").unwrap_or(conv)
}
