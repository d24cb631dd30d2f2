//! Shards: CPU time of an idle cluster, before and after traffic between all pairs of shards.

use std::collections::BTreeSet;

use actors::ids::shard_of;

use super::connections::percent;
use crate::Stage;
use crate::crowd::{Crowd, user_id};
use crate::figures::{Columns, Figure, Found, Goal};
use crate::nodes::{Nodes, Settings};
use crate::usage::CHECKPOINTED;

pub(super) async fn shards(stage: &Stage) -> anyhow::Result<Found> {
    let shards: u16 = if stage.quick { 32 } else { 256 };
    let mut taken = BTreeSet::new();
    let users = (0..).filter(|user| taken.insert(shard_of(&user_id(*user), shards)));
    let users: Vec<usize> = users.take(shards.into()).collect();
    let (cluster, mut columns) = (&format!("shards = {shards}"), Columns::default());
    for run in 1..=stage.runs {
        stage.say(&format!("run {run}: idle, messages between all of {shards} shards, idle"));
        let nodes = Nodes::with(stage, 3, Settings { cluster, ..Settings::default() }).await?;
        let mut crowd = Crowd::connect(&nodes, &users).await?;
        tokio::time::sleep(CHECKPOINTED).await;
        let before = percent(&nodes).await?;
        let others = users.len() - 1;
        crowd.chat(&users, others, others).await?;
        tokio::time::sleep(CHECKPOINTED).await;
        columns.push(&[before, percent(&nodes).await?]);
    }
    let what = format!("idle cluster, {shards} shards");
    let before = Figure::new(format!("{what}, before the traffic"), "% of a core", columns.take(0));
    let after = Figure::new(format!("{what}, after the traffic"), "% of a core", columns.take(1));
    let ratio = after.against(&before, format!("{what}, after against before"));
    Ok(Found { figures: vec![before, after, ratio.goal(Goal::AtMost(1.3))], ..Found::default() })
}
