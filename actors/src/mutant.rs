//! Mutation testing: bugs planted on purpose, to show that the simulation detects them.
//!
//! Never     active in a release build: without debug assertions, `is_planted` is the constant
//!           `false` and `plant` does not exist. Each thread has its own mutant, so that parallel
//!           simulation runs do not disturb each other.

/// A bug that can be planted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutant {
    /// A mailbox forgets after 0.3 s that it stored a message.
    ForgetsMessages,
    /// A shard forgets which envelopes of another shard it has applied.
    LosesWatermark,
    /// A session repeats its unanswered messages in the wrong order.
    RepeatsBackwards,
    /// Every fifth acknowledgement moves a device's cursor back.
    CursorGoesBack,
    /// A former leader goes on answering after another was elected.
    StaleLeaderServes,
    /// A session receives twice as many unacknowledged entries as its window allows.
    WindowOverrun,
    /// The older socket of a device stays open beside the newer one.
    TwoSockets,
    /// Expiry depends on the leader's own clock, however far that clock jumps.
    ExpiresByLocalClock,
    /// A group accepts messages from users who are not members.
    TakesFromAnybody,
    /// Senders in a group get the watermarks of the fastest member instead of the slowest.
    TicksOfTheFastest,
    /// A sender gets only the first delivery receipt.
    TicksStop,
    /// An envelope that refers to several group messages counts as one envelope.
    CountsPostsOnce,
    /// Mailboxes leave memory before their checkpoint is on disk.
    CoolsEarly,
    /// A mailbox from before the installation of a checkpoint enters the new state.
    WarmsLate,
    /// The log is truncated for a checkpoint that an installed one has replaced.
    StoresLate,
    /// A fetched group message is mistaken for the one after it.
    FetchesNext,
    /// A node takes part with an older copy of its data directory.
    AcceptsOldCopies,
    /// A shard rises to a level that not all nodes know.
    RisesEarly,
    /// A leader serves before its shard has risen to the floor.
    ServesBelowFloor,
    /// A rule depends on the newest level of the program, and not on that of the shard.
    RulesOfProgram,
    /// The time while the whole cluster was off counts for the expiry of messages.
    ExpiresWhileOff,
    /// A replica without a record of its shard counts itself among the shard's first members.
    JoinsUnasked,
    /// A node leaves the cluster before its shards have moved.
    EndsChangeEarly,
    /// The old replicas of a moving shard lose their votes before the new ones are filled.
    RemovesEarly,
    /// An unfit node keeps its shards and its clients.
    KeepsShardsWhenUnfit,
    /// A follower that has lost the link to its leader waits for the whole election timeout.
    AwaitsElectionTimeout,
    /// A damaged replica asks for a new state only if the damage blocks its log.
    KeepsDamagedState,
    /// A checkpoint leaves out one of the undelivered messages of each group.
    SkipsUndelivered,
    /// A session without a leader tries again at each tick.
    PollsForLeader,
    /// A replica on a nearly full disk stays paused although a majority needs it.
    StaysPaused,
    /// A replica sends its copy of a mailbox whatever log index the other replica has.
    MixesIndexes,
}

#[cfg(debug_assertions)]
thread_local! {
    static PLANTED: std::cell::Cell<Option<Mutant>> = const { std::cell::Cell::new(None) };
}

/// Plants a bug on this thread, or removes it with `None`.
#[cfg(debug_assertions)]
pub fn plant(mutant: Option<Mutant>) {
    PLANTED.set(mutant);
}

/// Returns whether this bug is planted on the current thread.
#[cfg(debug_assertions)]
#[must_use]
pub(crate) fn is_planted(mutant: Mutant) -> bool {
    PLANTED.get() == Some(mutant)
}

/// Returns `false`: a release build has no planted bugs.
#[cfg(not(debug_assertions))]
#[must_use]
pub(crate) const fn is_planted(_: Mutant) -> bool {
    false
}

/// Returns whether a log entry contains the text in `ROOKERY_POISON`. Always `false` in a release
/// build.
pub(crate) fn is_poison(entry: &[u8]) -> bool {
    static TEXT: std::sync::LazyLock<String> =
        std::sync::LazyLock::new(|| std::env::var("ROOKERY_POISON").unwrap_or_default());
    cfg!(debug_assertions)
        && !TEXT.is_empty()
        && entry.windows(TEXT.len()).any(|bytes| bytes == TEXT.as_bytes())
}
