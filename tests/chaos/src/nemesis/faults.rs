//! Faults: the kinds that a run can have, and their names.

/// Kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    /// Kills a single node (SIGKILL).
    KillOne,
    /// Kills a majority of the nodes at the same time.
    KillMajority,
    /// Kills all nodes at the same time.
    KillAll,
    /// Suspends a process (SIGSTOP) and resumes it (SIGCONT).
    Freeze,
    /// Stops (SIGTERM) and starts each node, one after another: a rolling restart.
    Roll,
    /// Isolates a node from all others.
    CutOff,
    /// Blocks the traffic from one node to another, but not the opposite direction.
    CutOneWay,
    /// Delays all traffic of a node.
    Delay,
    /// Delays some packets of a node, as if TCP retransmitted them.
    Loss,
    /// Blocks the traffic between two nodes.
    CutLink,
    /// Blocks the traffic between two nodes again and again.
    FlappingLink,
    /// Limits all links of a node to 2 Mbit/s.
    ThinLinks,
    /// Lets all flushes and reads of a node hang.
    HungDisk,
    /// Delays each flush of a node.
    SlowFlushes,
    /// Lets a node run for a tenth of the time.
    Starved,
    /// Starves all nodes while senders offer more than the cluster can take.
    Overload,
    /// Kills a node while thousands of sockets watch presence on the starved other ones.
    Crowd,
    /// Fills the disk of a node.
    FullDisk,
    /// Kills a node and damages its journal before the restart.
    Corrupt,
    /// Kills a node, and flips a bit, zeroes a block or truncates a file in its stored state.
    Rot,
    /// Kills a node, and lets each read of one sector of its journal or its state fail.
    BadSector,
    /// Does the same for one start only.
    ReadError,
    /// Leaves a node less free space than its reserve.
    SmallDisk,
    /// Damages the data of a node whose disk has hardly any free space above its reserve.
    SmallDiskDamage,
    /// Kills a node and deletes all its data.
    LoseDisk,
    /// Crashes actors of a node, one after another.
    CrashActors,
    /// Breaks all client connections at the same time.
    Storm,
    /// Restarts a node with a limit of open files.
    FewFiles,
    /// Restarts a node with a limit of threads.
    FewThreads,
    /// Restarts a node whose disk reads and writes 1 MB/s.
    SlowDisk,
    /// Restarts a node with other settings, with which it must take part.
    OtherSettings,
    /// Restarts a node with other settings, with which it must not take part.
    WrongSettings,
    /// Replaces the data directory of a node by an older copy.
    OldCopy,
    /// Sets the clock of a node forward or back, by up to 400 days.
    WrongClock,
    /// Empties a running node as an operator does, and takes this back.
    Drain,
    /// Lets one account flood all nodes.
    Greed,
    /// Restarts each node with a newer version, and lets the level rise. Happens once in a run.
    Upgrade,
    /// Stops all nodes, saves an archive, deletes all data, and restores it.
    Restore,
    /// Saves a backup while a node dies, and checks it on a node with an empty disk.
    Backup,
    /// Adds a node to the cluster.
    Join,
    /// Removes a node from the cluster.
    Leave,
    /// Adds a node and removes another one in one change.
    Replace,
}

/// All kinds of fault.
pub(crate) const FAULTS: [Fault; 42] = [
    Fault::KillOne,
    Fault::CutOff,
    Fault::Freeze,
    Fault::Storm,
    Fault::KillMajority,
    Fault::CutOneWay,
    Fault::Corrupt,
    Fault::Delay,
    Fault::FullDisk,
    Fault::KillAll,
    Fault::Loss,
    Fault::LoseDisk,
    Fault::Roll,
    Fault::CrashActors,
    Fault::FewFiles,
    Fault::FewThreads,
    Fault::SlowDisk,
    Fault::OtherSettings,
    Fault::WrongSettings,
    Fault::OldCopy,
    Fault::WrongClock,
    Fault::Drain,
    Fault::Greed,
    Fault::CutLink,
    Fault::FlappingLink,
    Fault::ThinLinks,
    Fault::HungDisk,
    Fault::SlowFlushes,
    Fault::Starved,
    Fault::Overload,
    Fault::Crowd,
    Fault::Rot,
    Fault::BadSector,
    Fault::ReadError,
    Fault::SmallDisk,
    Fault::SmallDiskDamage,
    Fault::Upgrade,
    Fault::Join,
    Fault::Backup,
    Fault::Restore,
    Fault::Replace,
    Fault::Leave,
];

/// Faults that end processes, for a run with encryption.
pub(crate) const KILLS: [Fault; 4] =
    [Fault::KillOne, Fault::KillMajority, Fault::KillAll, Fault::Roll];

impl Fault {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::KillOne => "kill_one",
            Self::KillMajority => "kill_majority",
            Self::KillAll => "kill_all",
            Self::Freeze => "freeze",
            Self::Roll => "roll",
            Self::CutOff => "cut_off",
            Self::CutOneWay => "cut_one_way",
            Self::Delay => "delay",
            Self::Loss => "loss",
            Self::CutLink => "cut_link",
            Self::FlappingLink => "flapping_link",
            Self::ThinLinks => "thin_links",
            Self::HungDisk => "hung_disk",
            Self::SlowFlushes => "slow_flushes",
            Self::Starved => "starved",
            Self::Overload => "overload",
            Self::Crowd => "crowd",
            Self::FullDisk => "full_disk",
            Self::Corrupt => "corrupt",
            Self::Rot => "rot",
            Self::BadSector => "bad_sector",
            Self::ReadError => "read_error",
            Self::SmallDisk => "small_disk",
            Self::SmallDiskDamage => "small_disk_damage",
            Self::LoseDisk => "lose_disk",
            Self::CrashActors => "crash_actors",
            Self::Storm => "storm",
            Self::FewFiles => "few_files",
            Self::FewThreads => "few_threads",
            Self::SlowDisk => "slow_disk",
            Self::OtherSettings => "other_settings",
            Self::WrongSettings => "wrong_settings",
            Self::OldCopy => "old_copy",
            Self::WrongClock => "wrong_clock",
            Self::Drain => "drain",
            Self::Greed => "greed",
            Self::Upgrade => "upgrade",
            Self::Restore => "restore",
            Self::Backup => "backup",
            Self::Join => "join",
            Self::Leave => "leave",
            Self::Replace => "replace",
        }
    }

    /// Returns whether the fault needs a small file system.
    pub(crate) const fn needs_mount(self) -> bool {
        matches!(self, Self::FullDisk | Self::SmallDisk | Self::SmallDiskDamage)
    }

    /// Returns whether the fault needs the preloaded library.
    pub(crate) const fn needs_preload(self) -> bool {
        matches!(
            self,
            Self::HungDisk
                | Self::SlowFlushes
                | Self::BadSector
                | Self::ReadError
                | Self::SmallDiskDamage
        )
    }

    /// Returns whether the fault ends with `rookery verify`, which reads all data.
    pub(crate) const fn is_verified(self) -> bool {
        matches!(
            self,
            Self::Rot | Self::BadSector | Self::ReadError | Self::SmallDisk | Self::SmallDiskDamage
        )
    }

    /// Returns whether the fault can take minutes.
    pub(crate) const fn is_long(self) -> bool {
        matches!(
            self,
            Self::Upgrade | Self::Restore | Self::Backup | Self::Join | Self::Leave | Self::Replace
        )
    }
}
