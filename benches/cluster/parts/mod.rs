//! Benchmark parts: measurements that can run separately.

mod accounts;
mod aged_mailboxes;
mod backup;
pub(crate) mod community;
mod comparison;
mod connections;
mod counts;
mod crowded_failover;
mod directory;
mod distance;
mod failures;
mod file_step_costs;
mod greed;
mod half_dead;
mod kernel_events;
mod machine_limits;
mod media;
mod messages;
pub(crate) mod overload;
mod push;
mod scrub;
mod shards;
mod thread_shares;
mod variants;

use clap::ValueEnum;

use crate::Stage;
use crate::figures::{Found, short};

/// Number of open files for the largest measurement, with one for each user.
pub(crate) const FILES_WANTED: u64 = 15_000 + 512;

/// Part of the benchmark.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Part {
    /// Messages per second by number of unanswered messages, on three nodes and on one.
    Throughput,
    /// Latency by message rate, up to overload.
    Latency,
    /// Starved nodes at 2, 5 and 10 times their capacity. Takes ten minutes, so --all leaves it out.
    Overload,
    /// Messages stored for offline users, and delivered later.
    Offline,
    /// Groups of 10, 100 and 1,000 members.
    Groups,
    /// CPU time per message with 100 and with 15,000 connected users.
    Cpu,
    /// Instructions, cache misses, allocations and copies for a message. Needs Valgrind, so --all
    /// leaves it out.
    Counts,
    /// Context switches, system calls and journal writes for each message, by message rate.
    Events,
    /// Memory and CPU time of idle users, and of a cluster without users.
    Idle,
    /// Raft entries, written bytes and memory, with mailboxes that have a month of history.
    Aged,
    /// Costs of groups and direct chats after a month of history. Not part of --all.
    Community,
    /// A million accounts, or those of --accounts. Needs 15 GiB of disk, so --all leaves it out.
    Accounts,
    /// CPU time of an idle cluster, before and after traffic between all of 256 shards.
    Shards,
    /// CPU time, throughput and the share of each thread with four lanes, compared with one.
    Lanes,
    /// CPU time and throughput, compared with the program of --baseline. Not part of --all.
    Baseline,
    /// Logins, and 10,000 clients that reconnect at once.
    Storm,
    /// Delivery times beside an account that floods all nodes.
    Greed,
    /// Round trips to the check mark, and imports, between distant nodes.
    Distance,
    /// Search for people among 100,000 accounts.
    Directory,
    /// Push notifications per second, and the push of a call behind a backlog.
    Push,
    /// Loss of a node under load.
    Failover,
    /// Loss of a node beside 15,000 sockets on starved nodes. Not part of --all.
    Crowd,
    /// Time until all clients go on, after a machine or a link has become half dead.
    HalfDead,
    /// Restart of all nodes in turn, at full load.
    Restart,
    /// The same load on ejabberd and NATS JetStream, if they are installed.
    Compare,
    /// Uploads and downloads, compared with nginx, and messages beside uploads.
    Media,
    /// Memory of backups, and messages during one. Needs 40 GiB of disk, so --all leaves it out.
    Backup,
    /// Messages during a scrub, and its memory. Needs 5 GiB of disk, so --all leaves it out.
    Scrub,
    /// Limits of this machine: echoes and disk flushes.
    Floors,
}

impl Part {
    /// Parts of `--all`, in the order of measurement.
    pub(crate) const ALL: [Self; 21] = [
        Self::Throughput,
        Self::Latency,
        Self::Offline,
        Self::Groups,
        Self::Cpu,
        Self::Events,
        Self::Idle,
        Self::Aged,
        Self::Shards,
        Self::Lanes,
        Self::Storm,
        Self::Greed,
        Self::Distance,
        Self::Directory,
        Self::Push,
        Self::Failover,
        Self::HalfDead,
        Self::Restart,
        Self::Compare,
        Self::Media,
        Self::Floors,
    ];

    pub(crate) fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }

    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::Throughput => "Throughput",
            Self::Latency => "Latency",
            Self::Overload => "Overload",
            Self::Offline => "Offline users",
            Self::Groups => "Groups",
            Self::Cpu => "CPU time per message",
            Self::Counts => "Counts per message",
            Self::Events => "Events per message",
            Self::Idle => "Idle users",
            Self::Aged => "Aged mailboxes",
            Self::Community => "Community",
            Self::Accounts => "Many accounts",
            Self::Shards => "Idle shards",
            Self::Lanes => "Lanes",
            Self::Baseline => "Comparison with another version",
            Self::Crowd => "Failover beside a crowd",
            Self::Storm => "Logins and reconnect storm",
            Self::Greed => "A greedy account",
            Self::Distance => "Distance",
            Self::Directory => "Directory",
            Self::Push => "Push notifications",
            Self::Failover => "Loss of a node",
            Self::HalfDead => "Half-dead machines",
            Self::Restart => "Rolling restart",
            Self::Compare => "Comparison with other servers",
            Self::Media => "Files",
            Self::Backup => "Backups",
            Self::Scrub => "Scrub",
            Self::Floors => "Limits of this machine",
        }
    }

    /// Returns the description for the report.
    #[expect(clippy::too_many_lines, reason = "one text for each part")]
    pub(crate) fn what(self) -> &'static str {
        match self {
            Self::Throughput => {
                "50 pairs of users. Each sender keeps a fixed number of messages of 160 bytes\n\
                 unanswered. A message counts when it has its check mark (after a flush on a\n\
                 majority of the nodes), is delivered and acknowledged, and its receipt has\n\
                 arrived."
            }
            Self::Latency => {
                "50 pairs of users. Sends are due at fixed times, and latency counts from there\n\
                 until delivery, so a slow cluster cannot hide its delay. *Check marks* counts\n\
                 those that arrived during the measurement. *Refused temporarily* counts\n\
                 refusals with `retry: true`, which the clients repeat. Every message must\n\
                 still arrive once and in order."
            }
            Self::Overload => {
                "Three nodes with a CPU limit, and 60 pairs of Rust clients. A closed loop gives the\n\
                 capacity. Then the senders offer a multiple of it at fixed times, and withdraw\n\
                 unsent messages at the end. Each row is one run on a new cluster. Journal bytes are\n\
                 those of all nodes until the backlog is gone, and memory is that of the largest\n\
                 node. Three quiet users each send one message at a time. *Normal after* is the time\n\
                 from the end of the backlog to their last slow check mark."
            }
            Self::Offline => {
                "50 receivers are offline while 50 senders keep 64 messages unanswered each.\n\
                 Then all receivers connect at once."
            }
            Self::Groups => {
                "*Busy*: eight members keep eight messages unanswered each, and all others only\n\
                 receive. *Calm*: one member sends ten messages a second. Every member must see\n\
                 each message once, and all in the same order."
            }
            Self::Cpu => {
                "User and system time of all nodes for each message, with 50 pairs at a fixed\n\
                 rate. First only these users are connected, then 15,000 users in total. The\n\
                 cost of the idle users is measured before, and subtracted in the second\n\
                 figure."
            }
            Self::Counts => {
                "The everyday load on three nodes under Callgrind, without the work of the kernel.\n\
                 The nodes and the load take turns on a simulated clock, so the batches are the\n\
                 same in each run. Copies are the calls of `memcpy` and `memmove`. The tables are\n\
                 from the last run, whose files for KCachegrind are in `counts/`."
            }
            Self::Events => {
                "50 pairs of users, who send at fixed times, with receipts. The events are counted on\n\
                 all three nodes and divided by the number of messages. The counts vary less than\n\
                 times do, but a busy machine handles more messages in one step. Compare only runs\n\
                 with similar times from sending to delivery. System calls need `perf` and its\n\
                 permission to use tracepoints."
            }
            Self::Idle => {
                "Resident memory of all three nodes together, compared with the empty cluster.\n\
                 It is measured some seconds after users have connected who only send a\n\
                 heartbeat every five seconds. PSS counts shared memory once. *Offline* users\n\
                 were connected before. CPU time is user and system time of all three nodes, in\n\
                 per cent of one core."
            }
            Self::Aged => {
                "400 connected users, who have each sent and received 100 to 500 messages with\n\
                 random bodies. Then single messages between random users, and a minute of\n\
                 silence. All figures are for one of three replicas, and from one run. Those of a\n\
                 message include its acknowledgements, its receipt, and the idle users meanwhile."
            }
            Self::Community => {
                "One node with 1,000 accounts and 30 days of history, or 100 accounts and one day with\n\
                 `--quick`. The mix is an assumption. Each account is in groups of 10, 10, 50, 50, 200\n\
                 and 1,000, which carry 360 messages a day, and has six direct chats. 30 % are\n\
                 absent. The others connect for 15 minutes every two hours, read, type, and send 10\n\
                 direct messages a day. Bodies have 572 bytes, and every sixth message is a silent\n\
                 reaction. A delivery is one message for one recipient, connected or not. Figures are\n\
                 sums over all rounds, and include the cost of the idle node."
            }
            Self::Accounts => {
                "Three nodes. Every tenth account has sent 25 messages and received 25. After a\n\
                 restart, as many random users connect as the limit of open files allows, up to\n\
                 36,000. They send 500 messages a second to random accounts, every second one to\n\
                 a connected user. The costs of a\n\
                 message include the idle users. Then one node is killed, and returns when the\n\
                 traffic ends. All figures are from one run."
            }
            Self::Shards => {
                "Each shard has one connected user, who sends one message to each other user. CPU\n\
                 time is that of all three nodes."
            }
            Self::Lanes | Self::Baseline => {
                "50 pairs of users at a fixed rate, then the two loads of `compare` at full speed. CPU\n\
                 time is that of all three nodes. The two variants run in turns, each time as a new\n\
                 cluster."
            }
            Self::Crowd => {
                "Each client watches ten others. Two nodes get 8 % of a core each, and the third is\n\
                 killed. When all clients are back, every twentieth leaves. The watches work when\n\
                 each of them shows the true presence."
            }
            Self::Storm => {
                "*Logins*: 128 users at a time connect, authenticate with an existing token,\n\
                 resume and catch up. *Storm*: all users are disconnected at once and reconnect\n\
                 at once."
            }
            Self::Greed => {
                "50 pairs send at a fixed rate. The greedy account has two sockets on each node,\n\
                 with 64 unanswered requests each: messages of 32,000 bytes and of one, new groups\n\
                 and signals. It ignores refusals, and shares the cores with the nodes."
            }
            Self::Distance => {
                "Proxies delay the links. Round trips are counted at 200 ms, as the mean of 36 senders,\n\
                 without the first message of a socket. An import is one account that writes to\n\
                 itself as fast as the otherwise idle nodes answer."
            }
            Self::Directory => {
                "One node with 100,000 accounts, or 5,000 with `--quick`. It restarts before the\n\
                 searches, so the mailboxes are on disk. Each time is the median of 50 requests\n\
                 over HTTP, for pages of 50 people. *Beside searches*: another client repeats\n\
                 the worst case without a pause."
            }
            Self::Push => {
                "One node, and two mock push services for browsers, without TLS. One answers after\n\
                 0.1 s, and the other never. Each gets 4,000 pushes, from one message to each of\n\
                 twenty groups of 200. A call to a user of the working service follows each burst.\n\
                 Its time counts from the caller's request until the service has the push."
            }
            Self::Failover => {
                "`kill -9` of the node that leads the most shards, while 50 pairs send at a\n\
                 fixed rate to three nodes. Each figure is the longest time that a sender\n\
                 waited between two check marks."
            }
            Self::HalfDead => {
                "27 pairs of Rust clients on three nodes. Each sender writes ten messages of 1,000\n\
                 bytes a second. A figure is the time from the start of a fault to the last check\n\
                 mark or delivery that took more than 250 ms. The fault lasts 5 s longer than the\n\
                 goal. A silent machine is a suspended process. The pages need Node.js and Chromium."
            }
            Self::Restart => {
                "Each of three nodes gets SIGTERM and starts again, while 50 senders keep 8\n\
                 messages unanswered each. The next node stops when all are ready and lead shards.\n\
                 A node asks its clients to move with `goaway`. No other connection should end."
            }
            Self::Compare => {
                "The everyday load is 400 senders, each with one unanswered message of 572 random\n\
                 bytes. 50 × 8 is 50 senders, each with 8 of 160 bytes.\n\
                 ejabberd gets them as XMPP over WebSocket (RFC 7395) with receipts\n\
                 (XEP-0184). Messages are addressed to a user, not to a resource. One ejabberd\n\
                 keeps one volatile copy of each message, without accounts and archive. Three\n\
                 rookery nodes keep three flushed copies, and one node keeps one. Three NATS\n\
                 servers keep three flushed copies of one stream with messages and receipts, and\n\
                 of a consumer for each user, or one copy of the consumer in memory.\n\
                 They use plain TCP without encryption. The servers\n\
                 run in turn, each alone on the machine. Latencies are those of 50 pairs with 572\n\
                 bytes at equal fixed rates, from the due time until the receiver has the message.\n\
                 In a group, one member keeps 8 messages of 572 bytes in flight, and every member must\n\
                 receive each one. ejabberd has a room (MUC, XEP-0045) without history, and NATS a\n\
                 consumer for each member."
            }
            Self::Media => {
                "A file of 256 MiB, uploaded with one `PUT` and downloaded again. nginx stores one\n\
                 copy without a flush, rookery checks the hash and flushes two copies."
            }
            Self::Backup => {
                "Three nodes with files of 4 MiB, and an eighth of the data in messages. Each\n\
                 backup goes to an empty directory on the disk of the nodes, with default options."
            }
            Self::Scrub => {
                "Three nodes, which restart before each measurement. 50 pairs send at a fixed rate,\n\
                 without a scrub and with one at its weekly pace on all nodes. Growth is that of the\n\
                 resident memory over a whole `rookery verify`."
            }
            Self::Floors => {
                "Limits that no design can exceed on this machine. Echo: messages of 256 bytes\n\
                 return over loopback, with client and server on one thread. Append: writes\n\
                 with a flush to the disk with the nodes' data."
            }
        }
    }

    pub(crate) async fn measure(self, stage: &Stage) -> anyhow::Result<Found> {
        match self {
            Self::Throughput => messages::throughput(stage).await,
            Self::Latency => messages::latency(stage).await,
            Self::Overload => overload::overload(stage).await,
            Self::Offline => messages::offline(stage).await,
            Self::Groups => messages::groups(stage).await,
            Self::Cpu => connections::cpu(stage).await,
            Self::Counts => counts::counts(stage).await,
            Self::Events => kernel_events::events(stage).await,
            Self::Idle => connections::idle(stage).await,
            Self::Aged => aged_mailboxes::aged(stage).await,
            Self::Community => community::community(stage).await,
            Self::Accounts => accounts::accounts(stage).await,
            Self::Shards => shards::shards(stage).await,
            Self::Lanes => variants::lanes(stage).await,
            Self::Baseline => variants::baseline(stage).await,
            Self::Crowd => crowded_failover::crowded_failover(stage).await,
            Self::Storm => failures::storm(stage).await,
            Self::Greed => greed::greed(stage).await,
            Self::Distance => distance::distance(stage).await,
            Self::Directory => directory::directory(stage).await,
            Self::Push => push::push(stage).await,
            Self::Failover => failures::failover(stage).await,
            Self::HalfDead => half_dead::half_dead(stage).await,
            Self::Restart => failures::restart(stage).await,
            Self::Compare => comparison::compare(stage).await,
            Self::Media => media::media(stage).await,
            Self::Backup => backup::backup(stage).await,
            Self::Scrub => scrub::scrub(stage).await,
            Self::Floors => machine_limits::floors(stage).await,
        }
    }
}

/// Prints the figures of a part.
pub(crate) fn tell(found: &Found) {
    for figure in &found.figures {
        let met = match figure.goal {
            Some(goal) if goal.is_met(figure.median()) => " (goal met)",
            Some(_) => " (goal missed)",
            None => "",
        };
        eprintln!("    {}: {} {}{met}", figure.what, short(figure.median()), figure.unit);
    }
    for note in &found.notes {
        eprintln!("    {note}");
    }
}
