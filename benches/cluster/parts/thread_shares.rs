//! Thread shares: the part of a node's CPU time that each thread takes under the everyday load.
//!
//! The largest share limits the number of cores that a node can use.

use std::collections::BTreeMap;
use std::fs;

use crate::Stage;
use crate::generator::Generator;
use crate::load::Load;
use crate::nodes::Nodes;

/// Returns the threads of the first node with their shares in per cent, the largest first. Threads
/// of one name count together.
pub(super) async fn measure(stage: &Stage, nodes: &Nodes) -> anyhow::Result<Vec<(String, f64)>> {
    let arguments = Load::EVERYDAY.arguments(stage.seconds.max(5.0));
    let mut generator = Generator::start(stage, nodes, &arguments)?;
    generator.until("measuring").await?;
    let before = times(nodes.pid(0)?)?;
    generator.until("measured").await?;
    let spent = |(name, time): (String, f64)| (time - before.get(&name).unwrap_or(&0.0), name);
    let mut spent: Vec<_> = times(nodes.pid(0)?)?.into_iter().map(spent).collect();
    generator.finish().await?;
    spent.sort_by(|one, other| other.0.total_cmp(&one.0));
    let all: f64 = spent.iter().map(|(time, _)| time).sum();
    let shares = spent.into_iter().map(|(time, name)| (name, 100.0 * time / all));
    Ok(shares.filter(|(_, share)| *share >= 0.1).collect())
}

/// Returns the CPU time of a process by the names of its threads, in nanoseconds.
fn times(pid: u32) -> anyhow::Result<BTreeMap<String, f64>> {
    let mut times = BTreeMap::new();
    for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
        let thread = thread?.path();
        // A thread can end at any moment.
        let [Ok(name), Ok(stat)] =
            ["comm", "schedstat"].map(|it| fs::read_to_string(thread.join(it)))
        else {
            continue;
        };
        let time: f64 = stat.split(' ').next().unwrap_or_default().parse()?;
        *times.entry(name.trim().to_owned()).or_default() += time;
    }
    Ok(times)
}
