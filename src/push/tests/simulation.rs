//! Seeded simulation of the push rules: a flood and quiet users, with a prompt, a slow, a silent and a
//! throttling service. One account makes all requests to its own subscriptions fail.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use actors::ids::{Conversation, DeviceId, GroupId, Number};
use actors::shard::leader::Notice;
use proptest::prelude::{ProptestConfig, any, prop_assert, proptest};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use super::notice;
use crate::push::rules::{Class, IN_FLIGHT_MAX, NextStep, Queue, Reply};

const SECOND: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(5);
const RING_LIFE: Duration = Duration::from_secs(45);
/// Time at which the silent service recovers.
const RECOVERY: Duration = Duration::from_secs(60);
/// Time by which all messages must be accepted.
const END: Duration = Duration::from_secs(240);
/// Number of requests that the throttling service accepts in a second.
const THROTTLE: usize = 50;
const HOSTILE: &str = "mallory";

proptest! {
    #![proptest_config(ProptestConfig {
        max_shrink_iters: 0,
        ..ProptestConfig::with_cases(testkit::cases(30))
    })]

    #[test]
    fn bulk_and_failing_services_delay_no_urgent_notice(seed in any::<u64>()) {
        let faults = World::new(seed).run();
        prop_assert!(faults.is_empty(), "{faults:#?}");
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Service {
    Prompt,
    Slow,
    Silent,
    Throttling,
}

const SERVICES: [Service; 4] =
    [Service::Prompt, Service::Slow, Service::Silent, Service::Throttling];

/// Role of a notice in the scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    Flood,
    /// The only notice of its sender.
    Quiet,
    /// Notice for the hostile account.
    Hostile,
}

/// Record of one notice, at the index of its `n`.
#[derive(Debug)]
struct Record {
    service: Service,
    role: Role,
    class: Class,
    arrival: Duration,
    requests: usize,
    not_before: Duration,
    is_accepted: bool,
}

enum Event {
    Arrival(Box<Notice>),
    Response(u64, Number, Reply),
    Timer,
}

struct World {
    chance: StdRng,
    now: Duration,
    /// Events by time and number, each with the service that it concerns.
    events: BTreeMap<(Duration, usize), (Service, Event)>,
    scheduled: usize,
    timers: BTreeSet<(Duration, usize)>,
    queues: [Queue; 4],
    records: Vec<Record>,
    in_flight: [usize; 4],
    hostile_in_flight: usize,
    /// Number of requests that the throttling service has had in each second.
    throttled: BTreeMap<u64, usize>,
    /// Broken promises, each with its first example.
    faults: BTreeMap<&'static str, String>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut world = Self {
            chance: StdRng::seed_from_u64(seed),
            now: Duration::ZERO,
            events: BTreeMap::new(),
            scheduled: 0,
            timers: BTreeSet::new(),
            queues: SERVICES.map(|_| Queue::with_ring_life(RING_LIFE)),
            records: Vec::new(),
            in_flight: [0; 4],
            hostile_in_flight: 0,
            throttled: BTreeMap::new(),
            faults: BTreeMap::new(),
        };
        world.plan();
        world
    }

    fn plan(&mut self) {
        let classes = [Class::Call, Class::Direct, Class::Group];
        for index in 0..self.chance.random_range(0..400) {
            let (at, class) = (self.moment(8_000), classes[index % 3]);
            let mut one = notice(HOSTILE, &format!("friend{}", index / 8), 0);
            one.device = DeviceId::parse(&format!("d{}", index % 8)).unwrap();
            self.add(Service::Prompt, Role::Hostile, class, one, at);
        }
        for service in SERVICES {
            let (class, at) = (classes[self.chance.random_range(1..3)], self.moment(7_000));
            let senders = self.chance.random_range(2..=20);
            let count = if service == Service::Prompt { 4_000 } else { 500 };
            for index in 0..count {
                let one = notice(&format!("member{index}"), &format!("w{}", index % senders), 0);
                self.add(service, Role::Flood, class, one, at);
            }
            if service == Service::Slow {
                for index in 0..self.chance.random_range(0..400) {
                    let ring = notice(&format!("member{index}"), "conference", 0);
                    self.add(service, Role::Flood, Class::Call, ring, at);
                }
            }
            for index in 0..24 {
                let within = if index < 12 { 1_500 } else { 40_000 };
                let at = at + self.moment(within);
                let one = notice(&format!("reader{index}"), &format!("quiet{index}"), 0);
                self.add(service, Role::Quiet, classes[index % 3], one, at);
            }
        }
    }

    fn add(&mut self, service: Service, role: Role, class: Class, mut one: Notice, at: Duration) {
        one.n = Number(self.records.len() as u64);
        match class {
            Class::Call => one.signal = Some(1),
            Class::Direct => {}
            Class::Group => {
                one.conv = Conversation::Group(GroupId::parse(one.sender.as_str()).unwrap());
            }
        }
        // Each service has its own devices.
        one.device = DeviceId::parse(&format!("{}-{}", one.device, service as usize)).unwrap();
        let (arrival, requests, not_before, is_accepted) = (at, 0, at, false);
        let record = Record { service, role, class, arrival, requests, not_before, is_accepted };
        self.records.push(record);
        self.schedule(at, service, Event::Arrival(Box::new(one)));
    }

    fn run(mut self) -> BTreeMap<&'static str, String> {
        while let Some(((now, _), (service, event))) = self.events.pop_first()
            && now < END
        {
            self.now = now;
            match event {
                Event::Arrival(notice) => drop(self.queue(service).take(*notice, now)),
                Event::Response(ticket, n, reply) => self.respond(ticket, n, reply),
                Event::Timer => {}
            }
            self.send_all(service);
        }
        self.queues.iter().for_each(Queue::check);
        for index in 0..self.records.len() {
            let Record { role, class, is_accepted, requests, .. } = self.records[index];
            let is_owed = role != Role::Hostile && class != Class::Call;
            self.expect(is_accepted || !is_owed, "each message is accepted", index);
            self.expect(requests > 0 || role != Role::Quiet, "each quiet notice is sent", index);
        }
        self.faults
    }

    fn queue(&mut self, service: Service) -> &mut Queue {
        &mut self.queues[service as usize]
    }

    fn send_all(&mut self, service: Service) {
        let now = self.now;
        let wait = loop {
            match self.queue(service).next(now) {
                NextStep::Send { ticket, notice, .. } => self.request(ticket, notice.n),
                NextStep::GiveUp(_) => {}
                NextStep::Wait(wait) => break wait,
            }
        };
        if let Some(wait) = wait.filter(|wait| self.timers.insert((now + *wait, service as usize)))
        {
            self.schedule(now + wait, service, Event::Timer);
        }
    }

    fn request(&mut self, ticket: u64, n: Number) {
        let index = usize::try_from(n.0).unwrap();
        let Record { service, role, .. } = self.records[index];
        self.in_flight[service as usize] += 1;
        self.hostile_in_flight += usize::from(role == Role::Hostile);
        self.judge(index);
        self.records[index].requests += 1;
        let (took, reply) = self.serve(service, role);
        self.schedule(self.now + took, service, Event::Response(ticket, n, reply));
    }

    /// Checks the promises about a request that leaves.
    fn judge(&mut self, index: usize) {
        let Record { service, role, class, arrival, requests, not_before, is_accepted } =
            self.records[index];
        let (age, in_flight) = (self.now.saturating_sub(arrival), self.in_flight[service as usize]);
        self.expect(!is_accepted, "an accepted notice is not sent again", index);
        self.expect(self.now >= not_before, "a retry waits for Retry-After", index);
        self.expect(class != Class::Call || age < RING_LIFE, "an ended ring is not sent", index);
        self.expect(in_flight <= IN_FLIGHT_MAX, "requests to a service are limited", index);
        self.expect(self.hostile_in_flight <= 24, "one account holds few slots", index);
        if service == Service::Silent && (20 * SECOND..RECOVERY).contains(&self.now) {
            self.expect(in_flight <= 80, "a silent service gets few requests", index);
        }
        let (within, promise) = match (requests, role, class, service) {
            (0, Role::Quiet, Class::Call, _) => (SECOND, "a call leaves within a second"),
            (0, Role::Quiet, _, Service::Prompt) => (SECOND, "a quiet sender keeps its share"),
            (0, Role::Flood, _, Service::Prompt) => (2 * SECOND, "2,000 notices leave a second"),
            _ => return,
        };
        self.expect(age <= within, promise, index);
    }

    /// Returns the time and the result of a request.
    fn serve(&mut self, service: Service, role: Role) -> (Duration, Reply) {
        let (prompt, accepted) = (SECOND / 10, Reply::Status(201, None));
        match service {
            _ if role == Role::Hostile && self.chance.random() => (TIMEOUT, Reply::Nothing),
            _ if role == Role::Hostile => (prompt, Reply::Status(503, None)),
            Service::Slow => (2 * SECOND + self.moment(2_500), accepted),
            Service::Silent if self.now < RECOVERY => (TIMEOUT, Reply::Nothing),
            Service::Prompt | Service::Silent => (prompt, accepted),
            Service::Throttling => {
                let wait = self.chance.random_range(1..10) * SECOND;
                let count = self.throttled.entry(self.now.as_secs()).or_default();
                *count += 1;
                (prompt, if *count > THROTTLE { Reply::Status(429, Some(wait)) } else { accepted })
            }
        }
    }

    fn respond(&mut self, ticket: u64, n: Number, reply: Reply) {
        let (now, chance) = (self.now, self.chance.random());
        let record = &mut self.records[usize::try_from(n.0).unwrap()];
        match reply {
            Reply::Status(201, _) => record.is_accepted = true,
            Reply::Status(_, Some(wait)) => record.not_before = now + wait,
            _ => {}
        }
        let service = record.service;
        self.in_flight[service as usize] -= 1;
        self.hostile_in_flight -= usize::from(record.role == Role::Hostile);
        self.queue(service).answered(ticket, reply, now, chance).unwrap();
    }

    fn expect(&mut self, is_kept: bool, promise: &'static str, index: usize) {
        if !is_kept {
            let example = || format!("at {:?}: {:?}", self.now, self.records[index]);
            self.faults.entry(promise).or_insert_with(example);
        }
    }

    fn schedule(&mut self, at: Duration, service: Service, event: Event) {
        self.scheduled += 1;
        self.events.insert((at, self.scheduled), (service, event));
    }

    /// Returns a random time below this number of milliseconds.
    fn moment(&mut self, below_ms: u64) -> Duration {
        Duration::from_millis(self.chance.random_range(0..below_ms))
    }
}
