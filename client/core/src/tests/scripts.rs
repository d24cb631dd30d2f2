//! Scripts: recorded inputs and effects, which the JavaScript client must repeat exactly.
//!
//! `ROOKERY_RECORD=1` writes them again, see `docs/internals/testing.md`.

use std::fs;
use std::path::Path;

use super::simulation::Step::{
    Ask, Close, Complain, Cut, DelayMessages, Exchange, Freeze, GoAway, Insist, LoseEvent,
    LoseReply, NewLog, Pass, Read, Receipt, Receive, Reconnect, RefuseLogin, RefuseMessage,
    RefusePassword, RefuseRequest, RenewToken, RepeatEvent, Send, Shut, Store, SwapEvents, Tell,
    Timer, Trim, Typing, Unreachable, Wait, Withdraw,
};
use super::simulation::{Simulation, Step, settings};
use crate::rules::Settings;

/// A file of `tests/client`: chosen steps, followed by random ones.
struct Script {
    name: &'static str,
    chosen: &'static [&'static [Step]],
    random: &'static [Step],
}

const SCRIPTS: &[Script] = &[
    Script {
        name: "messages",
        chosen: &[
            // The window is full.
            &[Exchange, Send(0), Send(0), Send(0), Send(0), Send(1), Withdraw, Exchange, Timer],
            // A reply is lost, and the message is repeated.
            &[Send(0), Pass, LoseReply, Exchange, Timer, Exchange, Timer, Exchange],
            &[Timer, Exchange, Timer, Exchange, Timer, Exchange],
            // A new message shortens a long pause.
            &[DelayMessages(7), Send(0), Send(0), Exchange, Timer, Exchange, Timer, Exchange],
            &[Timer, Exchange, Timer, Exchange, Timer, Exchange, Timer, Exchange],
            &[Send(0), Timer, Exchange, Timer, Exchange],
            // Two conversations pause. The next pause is short again.
            &[DelayMessages(2), Send(0), Exchange, Wait(100), Send(1), Exchange, Timer, Exchange],
            &[Timer, Exchange, DelayMessages(1), Send(0), Exchange, Timer, Exchange],
        ],
        random: &[
            Send(0),
            Send(0),
            Send(1),
            Send(2),
            Receipt(0),
            LoseReply,
            DelayMessages(2),
            RefuseMessage,
            Withdraw,
            Cut,
        ],
    },
    Script {
        name: "events",
        chosen: &[
            // An event is missing.
            &[Exchange, Receive(0), Receive(0), LoseEvent, Exchange, Timer, Exchange],
            // The newest event is missing.
            &[Store, Timer, Exchange, Receive(0), LoseEvent, Timer, Exchange, Timer, Exchange],
            &[Timer, Exchange, Store, Timer, Exchange],
            // An event is missing after the login.
            &[Cut, Receive(0), Timer, Pass, LoseEvent, Exchange, Timer, Exchange],
            // The events that the client has missed are deleted.
            &[Cut, Receive(0), Trim, Timer, Exchange, Receive(0), Exchange, Store, Complain],
            &[Exchange, Timer],
            // Another log begins, with events behind a gap of the old one.
            &[Receive(0), Receive(0), LoseEvent, NewLog, Exchange, Timer, Exchange],
            // 64 events are acknowledged at once.
            &[Receive(0), Receive(0), Exchange, Store, Timer, Exchange],
        ],
        random: &[
            Receive(0),
            Receive(0),
            Receipt(0),
            Typing,
            Store,
            LoseEvent,
            RepeatEvent,
            SwapEvents,
            Complain,
            NewLog,
            Cut,
        ],
    },
    Script {
        name: "requests",
        chosen: &[
            // One report covers everything that was read while another one was unanswered.
            &[Exchange, Read(0), Read(0), Read(1), Exchange],
            &[Cut, Read(1), Read(0), Timer, Exchange],
            // A refused request is repeated. Then it succeeds, fails for good, or expires.
            &[RefuseRequest { retry: true }, Insist, Exchange, Timer, Exchange],
            &[RefuseRequest { retry: true }, Insist, Exchange, Timer],
            &[RefuseRequest { retry: false }, Exchange],
            &[RefuseRequest { retry: true }, Insist, Exchange, Cut, Unreachable(1), Wait(60_000)],
            &[Timer, Exchange, Insist, Insist, Exchange, Ask, Insist, Freeze, Wait(60_000), Timer],
            &[Exchange, Ask, Insist, Freeze, Timer, Timer, Timer, Timer, Timer, Exchange],
        ],
        random: &[
            Ask,
            Insist,
            Insist,
            Tell,
            Read(0),
            Read(1),
            LoseReply,
            RefuseRequest { retry: true },
            RefuseRequest { retry: false },
            Unreachable(3),
            Cut,
        ],
    },
    Script {
        name: "logins",
        chosen: &[
            &[Exchange, Close(1001), Exchange, Timer, Exchange, Close(4099), Exchange, Timer],
            &[Exchange, Close(4100), Exchange, Timer, Exchange, Close(4199), Exchange, Timer],
            &[Exchange, Close(4200), Exchange, Timer, Exchange, Close(4299), Exchange, Timer],
            &[Exchange, Close(4300), Exchange, Exchange, Close(1000), Exchange, Exchange],
            &[RefuseLogin(4303), Cut, Timer, Exchange, RefuseLogin(4101), Cut, Timer, Exchange],
            &[Timer, Exchange, RefuseLogin(4001), Cut, Timer, Exchange, Timer, Exchange],
            &[RefuseLogin(4300), Cut, Timer, Exchange, Exchange],
            &[RefusePassword { retry: true }, Cut, Timer, Timer, Exchange],
            &[RefusePassword { retry: false }, Cut, Timer, Exchange],
            // The node does not answer the login.
            &[Cut, Timer, Freeze, Timer, Timer, Pass, Freeze, Pass, Timer, Timer, Exchange],
            // A node thaws, and an abandoned login replaces the connection. That happens only once.
            &[Cut, Timer, Freeze, Pass, Timer, Timer, Exchange, Close(4305), Exchange, Timer],
            &[Exchange, Close(4305), Exchange, Timer, Exchange, Close(4305), Exchange, Timer],
        ],
        random: &[
            Send(0),
            Ask,
            Close(1001),
            Close(4101),
            Close(4200),
            Close(4305),
            RefuseLogin(4001),
            RefuseLogin(4101),
            Unreachable(3),
            RefusePassword { retry: true },
            Freeze,
        ],
    },
    Script {
        name: "connections",
        chosen: &[
            // The node is stopping.
            &[Exchange, Receive(0), Exchange, Store, GoAway, Exchange, Wait(300), Timer, Exchange],
            &[GoAway, Exchange, Wait(100), GoAway, Exchange, Cut, Timer, Exchange],
            // A newer token is accepted, and another one refused.
            &[RenewToken, Exchange, RefuseLogin(4303), RenewToken, Exchange],
            // The node is silent: noticed by itself, and earlier after `reconnect`.
            &[Freeze, Timer, Timer, Timer, Timer, Timer, Timer, Exchange],
            &[Freeze, Reconnect, Timer, Timer, Timer, Exchange, Reconnect, Timer, Exchange],
            // Pauses grow. Messages and `reconnect` shorten them.
            &[Unreachable(16), Cut, Timer, Timer, Timer, Timer, Timer, Timer, Timer, Timer, Timer],
            &[Timer, Timer, Send(0), Timer, Insist, Timer, Reconnect, Timer, Timer, Timer, Timer],
            &[Exchange, Receive(0), Exchange, Store, Shut, Exchange],
        ],
        random: &[
            Send(0),
            Receive(0),
            Receive(0),
            Store,
            Freeze,
            GoAway,
            Unreachable(5),
            RenewToken,
            Reconnect,
            Shut,
            Cut,
        ],
    },
];

/// Steps without faults, in which the client repeats and waits.
const QUIET: &[Step] = &[Exchange, Exchange, Pass, Pass, Store, Timer, Timer];

/// Number of random steps in a script.
const STEPS: usize = 350;

/// SplitMix64. Its numbers are the same in every version of this test.
struct Random(u64);

impl Random {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((z ^ (z >> 31)) % end as u64) as usize
    }

    fn step(&mut self, steps: &[Step]) -> Step {
        steps[self.below(steps.len())]
    }
}

fn record(script: &Script, seed: u64) -> String {
    let mut random = Random(seed);
    let mut clients = [
        Settings { renewable: true, nodes: 2, outbox_max: 8, ..settings() },
        Settings { window: 2, outbox_max: 8, ..settings() },
    ];
    let mut simulation = Simulation::new(clients[0].clone());
    simulation.chance = 1.0;
    let mut chosen = script.chosen.iter().copied().flatten().copied();
    let mut steps = 0;
    while steps < STEPS {
        let step = chosen.next().unwrap_or_else(|| {
            steps += 1;
            // Quarters keep all times whole or exact.
            simulation.chance = random.below(5) as f64 / 4.0;
            let is_quiet = steps % 50 >= 30 || random.below(2) == 0;
            random.step(if is_quiet { QUIET } else { script.random })
        });
        simulation.step(step);
        if simulation.client.rules.is_stopped() {
            simulation.step(Send(0));
            simulation.step(Ask);
            clients.reverse();
            simulation.restart(clients[0].clone());
        }
    }
    simulation.client.lines.join("\n") + "\n"
}

#[test]
fn the_scripts_for_the_javascript_client_are_current() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/client");
    for (seed, script) in SCRIPTS.iter().enumerate() {
        let path = folder.join(format!("{}.jsonl", script.name));
        let script = record(script, seed as u64);
        if std::env::var_os("ROOKERY_RECORD").is_some() {
            fs::create_dir_all(&folder).unwrap();
            fs::write(path, script).unwrap();
            continue;
        }
        let stored = fs::read_to_string(&path).unwrap_or_default();
        let at = script.lines().zip(stored.lines()).take_while(|(new, old)| new == old).count();
        assert!(
            script == stored,
            "{} differs in line {}. If the change is intended, write the scripts again: \
             ROOKERY_RECORD=1 cargo test -p rookery-client-core scripts",
            path.display(),
            at + 1,
        );
    }
}
