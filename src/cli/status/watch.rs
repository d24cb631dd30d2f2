//! `rookery status --watch`: repeats the status every second, with the rates of each node.

use std::collections::BTreeMap;
use std::io::IsTerminal;
use std::time::Duration;

use rookery::admin::{ClusterView, MetricsView};
use tokio::time::{MissedTickBehavior, interval};

use super::first_answer;
use crate::cli::output::align;
use crate::cli::{Outcome, say};

/// Time between two tables.
const EVERY: Duration = Duration::from_secs(1);
/// Control sequence that moves the cursor to the top of a terminal and clears the rest.
const CLEAR: &str = "\x1b[H\x1b[J";
/// Shown rates: heading and name of the counter.
const RATES: [(&str, &str); 4] = [
    ("accepted/s", "rookery_messages_accepted_total"),
    ("refused/s", "rookery_messages_refused_total"),
    ("delivered/s", "rookery_messages_delivered_total"),
    ("new clients/s", "rookery_sockets_opened_total"),
];

/// Last counters of each node, with their rates as shown.
type LastCounters = BTreeMap<String, (MetricsView, [String; RATES.len()])>;

/// Prints the status until the process ends. Node failures are shown and do not end it.
pub(crate) async fn run(urls: &[&str], token: Option<&str>, json: bool) -> Outcome {
    let clear = if std::io::stdout().is_terminal() { CLEAR } else { "" };
    let mut before = LastCounters::new();
    let mut tick = interval(EVERY);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tick.tick().await;
        let answer = match first_answer(urls, token).await {
            Ok(answer) => answer,
            Err(failure) => {
                failure.lines().for_each(|line| eprintln!("{line}"));
                continue;
            }
        };
        if json {
            say(String::from_utf8_lossy(&answer.body).trim_end());
            continue;
        }
        let mut lines = answer.table(token, None).await;
        lines.push(String::new());
        lines.extend(rates(&answer.view, &mut before));
        say(format_args!("{clear}{}\n", lines.join("\n")));
    }
}

/// Returns the rates since the last call as a table.
fn rates(view: &ClusterView, before: &mut LastCounters) -> Vec<String> {
    let heading = RATES.map(|(heading, _)| heading.to_owned());
    let [accepted, refused, delivered, clients] = heading;
    let mut rows = vec![["node".to_owned(), accepted, refused, delivered, clients]];
    for node in &view.nodes {
        let last = before.remove(&node.name);
        let shown = match (last, &node.metrics) {
            // The node has reported nothing new.
            (Some((last, shown)), Some(now)) if last.at == now.at => shown,
            (last, now) => RATES.map(|(_, name)| {
                let both = last.as_ref().zip(now.as_ref());
                let rate = both.and_then(|((last, _), now)| rate(last, now, name));
                rate.map_or("-".to_owned(), |rate| format!("{rate:.0}"))
            }),
        };
        let [accepted, refused, delivered, clients] = shown.clone();
        rows.push([node.name.clone(), accepted, refused, delivered, clients]);
        before.extend(node.metrics.clone().map(|now| (node.name.clone(), (now, shown))));
    }
    align(&rows)
}

/// Returns the growth of a counter in a second, over all of its labels.
fn rate(last: &MetricsView, now: &MetricsView, name: &str) -> Option<f64> {
    let passed = now.at.checked_sub(last.at).filter(|passed| *passed > 0)?;
    let total = |metrics: &MetricsView| -> f64 {
        let is_it = |series: &&String| series.split('{').next() == Some(name);
        metrics.values.iter().filter(|(series, _)| is_it(series)).map(|(_, value)| value).sum()
    };
    // A restarted node counts from 0.
    let grown = (total(now) - total(last)).max(0.0);
    Some(grown / Duration::from_millis(passed).as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(at: u64, values: &[(&str, f64)]) -> MetricsView {
        let values = values.iter().map(|(name, value)| ((*name).to_owned(), *value));
        MetricsView { at, values: values.collect() }
    }

    #[test]
    fn a_rate_is_the_growth_of_all_labels_in_a_second() {
        let name = "rookery_messages_refused_total";
        let last = at(1_000, &[("rookery_messages_refused_total{code=\"a\"}", 5.0)]);
        let now = at(
            3_000,
            &[
                ("rookery_messages_refused_total{code=\"a\"}", 6.0),
                ("rookery_messages_refused_total{code=\"b\"}", 9.0),
                ("rookery_messages_refused_total_more", 100.0),
            ],
        );
        assert_eq!(rate(&last, &now, name), Some(5.0));
        let restarted = at(9_000, &[]);
        assert_eq!(rate(&now, &restarted, name), Some(0.0));
    }
}
