//! Defects: faults under which the process of a node runs on.

use std::convert::Infallible;
use std::future::pending;
use std::time::Duration;

use rustix::process::Pid;
use tokio::time::sleep;

use super::disks::suspend;
use super::faulty_disk::FaultyDisk;
use super::proxy::{LinkCondition, Proxy};

/// Lasting fault of a machine, or of its link to one peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Defect {
    /// The process is suspended: its ports accept connections, but nothing is answered.
    Silent,
    /// No flush and no read ends.
    HungDisk,
    /// Each flush takes 800 ms.
    SlowDisk,
    /// The process runs for 50 of each 500 ms.
    Starved,
    /// All links of the node have this condition.
    Links(LinkCondition),
    /// No packet passes between the node and its peer.
    CutLink,
    /// No packet passes from the node to its peer.
    CutOneWay,
    /// The link to the peer is cut for 1.5 of each 3 s.
    FlappingLink,
}

impl Defect {
    /// All links of the node carry 2 Mbit/s.
    pub const THIN_LINKS: Self = Self::Links(LinkCondition::Thin(2_000_000));

    /// Returns whether the defect comes from a [preloaded library](super::preload).
    pub const fn needs_preload(self) -> bool {
        matches!(self, Self::HungDisk | Self::SlowDisk)
    }
}

/// Parts of a machine that can get a defect.
#[derive(Clone, Copy)]
pub struct Machine<'a> {
    pub process: Pid,
    pub disk: &'a FaultyDisk,
    pub proxy: &'a Proxy,
    /// Indexes of the node and of its peer in the proxy.
    pub index: usize,
    pub peer: usize,
}

impl Machine<'_> {
    /// Keeps a defect until `work` has ended.
    pub async fn during<T>(self, defect: Defect, work: impl Future<Output = T>) -> T {
        let done = tokio::select! {
            biased;
            never = self.act(defect) => match never {},
            done = work => done,
        };
        self.disk.delay(Duration::ZERO, Duration::ZERO);
        self.proxy.clear();
        suspend(self.process, false);
        done
    }

    async fn act(self, defect: Defect) -> Infallible {
        let ms = Duration::from_millis;
        match defect {
            Defect::Silent => suspend(self.process, true),
            Defect::HungDisk => self.disk.delay(Duration::MAX, Duration::MAX),
            Defect::SlowDisk => self.disk.delay(ms(800), Duration::ZERO),
            Defect::Links(condition) => self.proxy.set_around(self.index, condition),
            Defect::CutLink => self.cut(true),
            Defect::CutOneWay => self.proxy.set(self.index, self.peer, LinkCondition::Cut),
            Defect::Starved => in_turns(ms(450), ms(50), |on| suspend(self.process, on)).await,
            Defect::FlappingLink => in_turns(ms(1_500), ms(1_500), |on| self.cut(on)).await,
        }
        pending().await
    }

    fn cut(self, is_cut: bool) {
        let condition = if is_cut { LinkCondition::Cut } else { LinkCondition::Clear };
        self.proxy.set(self.index, self.peer, condition);
        self.proxy.set(self.peer, self.index, condition);
    }
}

/// Switches a fault on and off. Never returns.
async fn in_turns(on: Duration, off: Duration, switch: impl Fn(bool)) {
    for (is_on, span) in [(true, on), (false, off)].into_iter().cycle() {
        switch(is_on);
        sleep(span).await;
    }
}
