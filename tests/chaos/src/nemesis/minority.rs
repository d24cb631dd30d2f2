//! Faults of a minority: each lasts until the messages of its first seconds have arrived.

use std::time::Duration;

use testkit::cluster::defects::Defect;
use testkit::cluster::proxy::LinkCondition;
use testkit::deadline::PATIENCE;
use tokio::time::{Instant, sleep};

use super::{Fault, Nemesis};
use crate::cluster::Cluster;

/// Time by which slowness lasts longer than other faults, so that the nodes act on it.
const NOTICED_WITHIN: Duration = Duration::from_secs(7);

impl Nemesis {
    /// Returns the defect of a fault, if it has one.
    pub(super) fn defect(&mut self, fault: Fault) -> Option<Defect> {
        Some(match fault {
            Fault::Freeze => Defect::Silent,
            Fault::CutOff => Defect::Links(LinkCondition::Cut),
            Fault::CutOneWay => Defect::CutOneWay,
            Fault::Delay => Defect::Links(LinkCondition::Distant(self.span(20, 120))),
            Fault::Loss => Defect::Links(LinkCondition::Lossy(10)),
            Fault::HungDisk => Defect::HungDisk,
            Fault::SlowFlushes => Defect::SlowDisk,
            Fault::Starved => Defect::Starved,
            Fault::CutLink => Defect::CutLink,
            Fault::FlappingLink => Defect::FlappingLink,
            Fault::ThinLinks => Defect::THIN_LINKS,
            _ => return None,
        })
    }

    /// Gives the first node of `hit`, or its link to the last one, a defect.
    pub(super) async fn impair(
        &self,
        cluster: &Cluster,
        defect: Defect,
        hit: &[usize],
        span: Duration,
    ) -> Result<(), String> {
        let slowness =
            [Defect::SlowDisk, Defect::Starved, Defect::FlappingLink, Defect::THIN_LINKS];
        let span = if slowness.contains(&defect) { span + NOTICED_WITHIN } else { span };
        let machine = cluster.machine(hit[0], hit[hit.len() - 1]).ok_or("the node has ended")?;
        machine.during(defect, self.outlast(span)).await
    }

    /// Waits for `span`, and then until all messages so far have their reply and have reached their
    /// readers.
    pub(super) async fn outlast(&self, span: Duration) -> Result<(), String> {
        sleep(span).await;
        let (count, until) = (self.recorder.progress().count(), Instant::now() + PATIENCE);
        loop {
            let missing = self.recorder.progress().missing(count);
            let Some(missing) = missing else { return Ok(()) };
            if !self.demands_progress {
                self.recorder.excuse("unchecked progress of encrypting clients");
                return Ok(());
            }
            if Instant::now() > until {
                return Err(format!("no progress for {} s: {missing}", PATIENCE.as_secs()));
            }
            sleep(Duration::from_millis(100)).await;
        }
    }
}
