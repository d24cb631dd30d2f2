//! Greed: the effect of one greedy account on the delivery times of the others.

use std::time::Duration;

use serde_json::Value;
use testkit::client::greedy_account::GreedyAccount;
use testkit::client::socket::Socket;

use crate::Stage;
use crate::figures::{Columns, Figure, Found, Goal};
use crate::generator::{Generator, number, report};
use crate::nodes::{Nodes, token};

/// Time in which the window of an account can grow to its maximum.
const LATER: Duration = Duration::from_secs(6);

pub(super) async fn greed(stage: &Stage) -> anyhow::Result<Found> {
    let arguments = format!("--pairs 50 --rate 1000 --warmup 1 --seconds {}", 2.0 * stage.seconds);
    let p99 = |report: &Value| number(report, "/send_to_delivered_ms/p99");
    let mut columns = Columns::default();
    for run in 0..stage.runs {
        stage.say(&format!("run {}: alone, then beside a greedy account", run + 1));
        let nodes = Nodes::start(stage, 3).await?;
        let urls: Vec<String> = nodes.urls().split(',').map(str::to_owned).collect();
        Socket::login(&urls[0], &token("victim")?, "phone").await.leave().await;
        let alone = p99(&report(stage, &nodes, &arguments).await?);
        let greedy = GreedyAccount { user: "greedy", token: &token("greedy")?, victim: "victim" };
        let mut generator = Generator::start(stage, &nodes, &arguments)?;
        generator.until("measuring").await?;
        let measure = async {
            let first = p99(&generator.finish().await?);
            tokio::time::sleep(LATER).await;
            anyhow::Ok((first, p99(&report(stage, &nodes, &arguments).await?)))
        };
        let (times, tally) = greedy.beside(&urls, measure).await;
        let ((beside, later), accepted, refused) =
            (times?, tally.accepted.get(), tally.refused.get());
        anyhow::ensure!(accepted > 0, "the greedy account has not been served");
        columns.push(&[
            alone,
            beside,
            beside / alone,
            later / alone,
            accepted as f64,
            refused as f64,
        ]);
    }
    let figures = vec![
        Figure::new("1,000 messages/s alone: p99", "ms", columns.take(0)),
        Figure::new("the same from the first moment of a flood", "ms", columns.take(1)),
        Figure::new("beside against alone", "×", columns.take(2)).goal(Goal::AtMost(3.0)),
        Figure::new("the same later in the flood", "×", columns.take(3)).goal(Goal::AtMost(3.0)),
        Figure::new("accepted from the greedy account", "requests", columns.take(4)),
        Figure::new("refused", "requests", columns.take(5)),
    ];
    Ok(Found { figures, ..Found::default() })
}
