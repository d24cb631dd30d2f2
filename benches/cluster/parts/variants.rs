//! Variants: two programs or two settings under the same load, measured in turns.

use anyhow::Context;

use super::thread_shares;
use crate::Stage;
use crate::figures::{Columns, Figure, Found, Goal, short};
use crate::generator::{measured, number};
use crate::load::Load;
use crate::nodes::{Nodes, Settings};

/// Names and units of the values of `measure`.
const VALUES: [(&str, &str); 6] = [
    ("CPU time for a message at 1,000 msg/s", "µs"),
    ("send → delivered at 1,000 msg/s, p50", "ms"),
    ("CPU time for a message of the everyday load", "µs"),
    ("throughput of the everyday load", "msg/s"),
    ("CPU time for a message at 50 × 8", "µs"),
    ("throughput at 50 × 8", "msg/s"),
];

/// Program and settings of three nodes.
struct Variant<'a> {
    name: &'static str,
    stage: &'a Stage,
    sections: &'a str,
}

pub(super) async fn baseline(stage: &Stage) -> anyhow::Result<Found> {
    let rookery = stage.baseline.clone().context("name the other program with --baseline")?;
    let other = Stage { rookery, ..stage.clone() };
    let variants = [
        Variant { name: "baseline", stage: &other, sections: "" },
        Variant { name: "this program", stage, sections: "" },
    ];
    in_turns(stage, &variants, [None; 6]).await
}

pub(super) async fn lanes(stage: &Stage) -> anyhow::Result<Found> {
    let variants = [
        Variant { name: "one lane", stage, sections: "[process]\nlanes = 1" },
        Variant { name: "four lanes", stage, sections: "[process]\nlanes = 4" },
    ];
    let goal = Some(Goal::AtMost(1.25));
    let mut found = in_turns(stage, &variants, [goal, None, goal, None, goal, None]).await?;
    for variant in &variants {
        let nodes = variant.start().await?;
        let shares = thread_shares::measure(stage, &nodes).await?;
        let rows = shares.into_iter().map(|(thread, share)| vec![thread, short(share)]);
        found.tables.push((vec![variant.name, "% of one node's CPU time"], rows.collect()));
    }
    Ok(found)
}

/// Returns the values of both variants, and their ratios with these goals.
async fn in_turns(
    stage: &Stage,
    [first, second]: &[Variant<'_>; 2],
    goals: [Option<Goal>; 6],
) -> anyhow::Result<Found> {
    let (mut firsts, mut seconds) = (Columns::default(), Columns::default());
    for run in 1..=stage.runs {
        stage.say(&format!("run {run}: {}, then {}", first.name, second.name));
        firsts.push(&measure(first).await?);
        seconds.push(&measure(second).await?);
    }
    let mut found = Found::default();
    for (at, ((what, unit), goal)) in VALUES.into_iter().zip(goals).enumerate() {
        let one = Figure::new(format!("{what}, {}", first.name), unit, firsts.take(at));
        let other = Figure::new(format!("{what}, {}", second.name), unit, seconds.take(at));
        let ratio = other.against(&one, format!("{} against {}", other.what, first.name));
        found.figures.extend([one, other, Figure { goal, ..ratio }]);
    }
    Ok(found)
}

async fn measure(variant: &Variant<'_>) -> anyhow::Result<Vec<f64>> {
    let (nodes, stage) = (variant.start().await?, variant.stage);
    let arguments = format!("--pairs 50 --rate 1000 --warmup 1 --seconds {}", stage.seconds);
    let moderate = measured(stage, &nodes, &arguments).await?;
    let mut values = vec![moderate.cpu_us, number(&moderate.report, "/send_to_delivered_ms/p50")];
    for load in Load::ALL {
        let full = measured(stage, &nodes, &load.arguments(stage.seconds)).await?;
        values.extend([full.cpu_us, number(&full.report, "/receipts_per_s")]);
    }
    Ok(values)
}

impl Variant<'_> {
    async fn start(&self) -> anyhow::Result<Nodes> {
        Nodes::with(self.stage, 3, Settings { sections: self.sections, ..Settings::default() })
            .await
    }
}
