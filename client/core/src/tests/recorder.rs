//! Recorder: the rules, with a record of all inputs and their effects for the JavaScript client.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};

use crate::events::{Event, Why};
use crate::frames::{Format, decode};
use crate::protocol::{Fault, Letter, Resume};
use crate::rules::{Effect, Rules, Settings};

/// Input of the rules.
#[derive(Debug, Clone)]
pub(super) enum Input {
    Start,
    Dialed(&'static str),
    /// Without a fault, the node was unreachable.
    DialFailed(Option<Fault>),
    Closed(Option<u16>),
    Arrived(Value),
    Send(Letter),
    /// Withdraws the newest message.
    Withdraw,
    Read(String, u64),
    Ask(&'static str, Value),
    Insist(&'static str, Value),
    Tell(&'static str, Value),
    Ack(u64),
    RenewToken(&'static str),
    Reconnect,
    Shut,
    Due,
}

/// Rules with a record. A line of the record is a call of the JavaScript client.
pub(super) struct Recorder {
    pub(super) rules: Rules,
    pub(super) lines: Vec<String>,
    /// Frame of the present input.
    frame: Value,
    /// Numbered frames, because the rules may return them later.
    numbered: BTreeMap<u64, Value>,
    /// `cid` of each message. The JavaScript client has no other name for a message.
    cids: BTreeMap<u64, String>,
    /// Tickets of the JavaScript client, which also has tickets for refused requests.
    tickets: BTreeMap<u64, u64>,
    requests: u64,
}

impl Recorder {
    pub(super) fn new(settings: Settings, resume: Option<Resume>) -> Self {
        let for_javascript = json!([{
            "device": settings.device,
            "renewable": settings.renewable,
            "nodes": settings.nodes,
            "window": settings.window,
            "outboxMax": settings.outbox_max,
        }, resume]);
        Self {
            rules: Rules::new(settings, resume),
            lines: vec![format!(r#"{{"new":{for_javascript}}}"#)],
            frame: Value::Null,
            numbered: BTreeMap::new(),
            cids: BTreeMap::new(),
            tickets: BTreeMap::new(),
            requests: 0,
        }
    }

    /// Calls the rules, and records the call.
    pub(super) fn call(&mut self, input: Input, now: Duration, chance: f64) -> Vec<Effect> {
        let (method, args) = self.javascript(&input, &ms(now), chance);
        let mut fx = Vec::new();
        let refused = self.apply(input, now, chance, &mut fx);
        self.rules.check();
        let effects = fx.iter().filter_map(|effect| self.effect(effect)).chain(refused);
        let effects = Value::from_iter(effects);
        let wake = json!(self.rules.wake().map(ms));
        self.lines.push(format!(
            r#"{{"call":"{method}","args":{args},"effects":{effects},"wake":{wake}}}"#
        ));
        fx
    }

    /// Returns the method of the JavaScript client for an input, and its arguments.
    fn javascript(&self, input: &Input, now: &Value, chance: f64) -> (&'static str, Value) {
        match input {
            Input::Start => ("start", json!([])),
            Input::Dialed(token) => ("dialed", json!([token, now])),
            Input::DialFailed(fault) => {
                ("dialFailed", json!([fault.as_ref().map(fault_json), now, chance]))
            }
            Input::Closed(code) => ("closed", json!([code_json(*code), "", now, chance])),
            Input::Arrived(frame) => ("arrived", json!([frame, now, chance])),
            Input::Send(letter) => ("send", json!([letter, now])),
            Input::Withdraw => ("withdraw", json!([self.cids.values().next_back()])),
            Input::Read(conv, seq) => ("read", json!([conv, seq])),
            Input::Ask(op, d) => ("ask", json!([op, d, now])),
            Input::Insist(op, d) => ("ask", json!([op, d, now, true])),
            Input::Tell(op, d) => ("tell", json!([op, d])),
            Input::Ack(n) => ("ack", json!([n, now])),
            Input::RenewToken(token) => ("renewToken", json!([token])),
            Input::Reconnect => ("reconnect", json!([now])),
            Input::Shut => ("shut", json!([])),
            Input::Due => ("due", json!([now, chance])),
        }
    }

    /// Calls the rules. Returns an effect if they accept no further message or request.
    fn apply(
        &mut self,
        input: Input,
        now: Duration,
        chance: f64,
        fx: &mut Vec<Effect>,
    ) -> Option<Value> {
        let rules = &mut self.rules;
        match input {
            Input::Start => rules.start(fx),
            Input::Dialed(token) => rules.dialed(token, now),
            Input::DialFailed(fault) => {
                let after = fault.as_ref().and_then(|fault| fault.retry_after_ms).unwrap_or(0);
                let why = fault.map_or(Why::Unreachable(String::new()), Why::Refused);
                rules.dial_failed(why, Duration::from_millis(after), now, chance, fx);
            }
            Input::Closed(code) => rules.closed(code, String::new(), now, chance, fx),
            Input::Arrived(frame) => {
                let decoded = decode(frame.to_string().as_bytes(), Format::Json).unwrap();
                rules.arrived(decoded, now, chance, fx);
                frame["n"].as_u64().map(|n| self.numbered.insert(n, frame.clone()));
                self.frame = frame;
            }
            Input::Send(letter) => {
                let cid = letter.cid.clone();
                match rules.send(letter, now, fx) {
                    Ok(number) => drop(self.cids.insert(number, cid)),
                    Err(fault) => {
                        let err = fault_json(&fault);
                        return Some(json!({"do": "answer", "cid": cid, "err": err}));
                    }
                }
            }
            Input::Withdraw => {
                self.cids.last_key_value().map(|(number, _)| rules.withdraw(*number));
            }
            Input::Read(conv, seq) => rules.read(&conv, seq, fx),
            Input::Ask(op, d) => {
                let ticket = rules.ask(op, d, now, fx);
                return self.asked(ticket);
            }
            Input::Insist(op, d) => {
                let ticket = rules.insist(op, d, now, fx);
                return self.asked(ticket);
            }
            Input::Tell(op, d) => rules.tell(op, d, fx),
            Input::Ack(n) => rules.ack(n, now),
            Input::RenewToken(token) => rules.renew_token(token, fx),
            Input::Reconnect => rules.reconnect(now),
            Input::Shut => rules.shut(fx),
            Input::Due => rules.due(now, chance, fx),
        }
        None
    }

    fn asked(&mut self, ticket: Result<u64, Fault>) -> Option<Value> {
        self.requests += 1;
        match ticket {
            Ok(ticket) => {
                self.tickets.insert(ticket, self.requests);
                None
            }
            Err(fault) => {
                let err = fault_json(&fault);
                Some(json!({"do": "reply", "ticket": self.requests, "err": err}))
            }
        }
    }

    /// Returns an effect of the JavaScript client, as `web/client/rules/effects.d.ts` defines it.
    fn effect(&self, effect: &Effect) -> Option<Value> {
        Some(match effect {
            Effect::Dial { renew } => json!({"do": "dial", "renew": renew}),
            Effect::HangUp => json!({"do": "hangUp"}),
            Effect::Prefer(url) => json!({"do": "prefer", "url": url}),
            Effect::Learn(urls) => json!({"do": "learn", "urls": urls}),
            Effect::Write(request) => {
                let bytes = self.rules.encode(request, Format::Json);
                let frame: Value = serde_json::from_slice(&bytes).unwrap();
                json!({"do": "write", "frame": frame})
            }
            // The JavaScript client stores the position together with the events, before `ack`.
            Effect::Store(_) => return None,
            Effect::Tell(event) => self.event(event),
            Effect::Answer { number, result } => {
                let result = result.as_ref().map(drop);
                self.result(json!({"do": "answer", "cid": self.cids[number]}), result)
            }
            Effect::Reply { ticket, result } => {
                let result = result.as_ref().copied();
                self.result(json!({"do": "reply", "ticket": self.tickets[ticket]}), result)
            }
        })
    }

    fn result(&self, mut effect: Value, result: Result<(), &Fault>) -> Value {
        match result {
            Ok(()) => effect["ok"] = self.frame["ok"].clone(),
            Err(fault) => effect["err"] = fault_json(fault),
        }
        effect
    }

    fn event(&self, event: &Event) -> Value {
        match event {
            Event::Connected { node, n, head, resumed } => {
                let epoch = self.rules.position().unwrap().epoch;
                json!({"do": "connected", "node": node, "n": n, "head": head, "epoch": epoch,
                    "resumed": resumed})
            }
            Event::Disconnected { why, retry_in } => {
                let mut effect = json!({"do": "disconnected", "why": why_json(why)});
                if let Some(retry_in) = retry_in {
                    effect["retryIn"] = ms(*retry_in);
                }
                effect
            }
            Event::Fresh { n, reason } => json!({"do": "fresh", "n": n, "reason": reason}),
            Event::Delayed { conv, fault, retry_in } => json!({"do": "delayed", "conv": conv,
                "fault": fault_json(fault), "retryIn": ms(*retry_in)}),
            Event::Ticks { conv, marks } => json!({"do": "ticks", "conv": conv,
                "sent": marks.sent, "delivered": marks.delivered, "read": marks.read}),
            // The JavaScript client passes the frames on unchanged.
            event => {
                let frame = event.n().map_or(&self.frame, |n| &self.numbered[&n]);
                json!({"do": "tell", "frame": frame})
            }
        }
    }
}

/// Returns a time in milliseconds, without a fraction if possible.
fn ms(time: Duration) -> Value {
    let whole = u64::try_from(time.as_millis()).unwrap();
    let is_whole = Duration::from_millis(whole) == time;
    if is_whole { json!(whole) } else { json!(time.as_nanos() as f64 / 1e6) }
}

/// Returns the close code that a browser reports.
fn code_json(code: Option<u16>) -> u16 {
    code.unwrap_or(1006)
}

fn fault_json(fault: &Fault) -> Value {
    let mut json = json!({"code": fault.code, "message": fault.message, "retry": fault.retry});
    if let Some(ms) = fault.retry_after_ms {
        json["retry_after_ms"] = json!(ms);
    }
    json
}

fn why_json(why: &Why) -> Value {
    match why {
        Why::Closed(code, reason) => {
            json!({"is": "closed", "code": code_json(*code), "reason": reason})
        }
        Why::Refused(fault) => json!({"is": "refused", "fault": fault_json(fault)}),
        Why::Unreachable(_) => json!({"is": "unreachable"}),
        Why::Silent => json!({"is": "silent"}),
        Why::GoAway => json!({"is": "goAway"}),
        Why::Asked => json!({"is": "asked"}),
    }
}
