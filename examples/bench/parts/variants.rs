//! Variants: two programs or two settings under the same load, measured in turns.

use anyhow::Context;

use crate::Stage;
use crate::figures::{Columns, Figure, Found, Goal};
use crate::generator::{measured, number};
use crate::nodes::{Nodes, Settings};

/// Names and units of the values of `measure`.
const VALUES: [(&str, &str); 4] = [
    ("CPU time for a message at 1,000 msg/s", "µs"),
    ("send → delivered at 1,000 msg/s, p50", "ms"),
    ("CPU time for a message at 50 × 8", "µs"),
    ("throughput at 50 × 8", "msg/s"),
];

/// Program and settings of three nodes.
struct Variant<'a> {
    name: &'a str,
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
    in_turns(stage, &variants, [None; 4]).await
}

pub(super) async fn lanes(stage: &Stage) -> anyhow::Result<Found> {
    let variants = [
        Variant { name: "one lane", stage, sections: "" },
        Variant { name: "four lanes", stage, sections: "[process]\nlanes = 4" },
    ];
    let goal = Some(Goal::AtMost(1.25));
    in_turns(stage, &variants, [goal, None, goal, None]).await
}

/// Returns the values of both variants, and their ratios with these goals.
async fn in_turns(
    stage: &Stage,
    [first, second]: &[Variant<'_>; 2],
    goals: [Option<Goal>; 4],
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

async fn measure(&Variant { stage, sections, .. }: &Variant<'_>) -> anyhow::Result<[f64; 4]> {
    let nodes = Nodes::with(stage, 3, Settings { sections, ..Settings::default() }).await?;
    let pairs = format!("--pairs 50 --warmup 1 --seconds {}", stage.seconds);
    let moderate = measured(stage, &nodes, &format!("{pairs} --rate 1000")).await?;
    let full = measured(stage, &nodes, &format!("{pairs} --outstanding 8")).await?;
    Ok([
        moderate.cpu_us,
        number(&moderate.report, "/send_to_delivered_ms/p50"),
        full.cpu_us,
        number(&full.report, "/receipts_per_s"),
    ])
}
