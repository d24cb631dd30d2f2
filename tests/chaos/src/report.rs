//! Report: results of a run as Markdown with pictures.

mod figures;
mod timeline_chart;

use figures::{FaultEffect, Impacts, Kind, Spread, Way};
pub(crate) use figures::{Figures, figures};

/// Result of the checker.
pub(crate) struct CheckResult {
    /// Number of anomalies of each kind.
    pub(crate) anomalies: Vec<(String, u64)>,
    /// Descriptions of anomalies.
    pub(crate) texts: Vec<String>,
    /// Counters with their names.
    pub(crate) counts: Vec<(String, u64)>,
    /// Line that counts the tolerated deviations.
    pub(crate) excuses: String,
}

/// Maximum number of described anomalies.
const TEXTS_MAX: usize = 50;
/// Number of faults in the table of the longest stalls.
const WORST: usize = 10;

/// Returns the pictures of a run: file name suffix, title and SVG.
pub(crate) fn pictures(figures: &Figures) -> Vec<(String, String, String)> {
    let throughput = "Acknowledged messages and delivered events per second";
    let stalls = "Longest latency of the messages acknowledged in each second";
    vec![
        ("throughput".into(), throughput.into(), timeline_chart::throughput(figures, throughput)),
        ("stalls".into(), stalls.into(), timeline_chart::stalls(figures, stalls)),
    ]
}

/// Returns the report. `pictures` contains file names and titles.
pub(crate) fn markdown(
    figures: &Figures,
    judged: &CheckResult,
    pictures: &[(String, String)],
) -> String {
    let mut parts = vec![
        summary(figures, judged),
        repeat(figures),
        found(figures, judged),
        format!("## Tolerated deviations\n\n{}", verbatim(&judged.excuses)),
        faults(figures),
        ways(figures),
        waits(figures),
        counts(judged),
    ];
    if !pictures.is_empty() {
        let pictures = pictures.iter().map(|(file, title)| format!("![{}]({file})\n", cell(title)));
        parts.push(format!("## Over time\n\n{}", pictures.collect::<Vec<_>>().join("\n")));
    }
    parts.push(LIMITS.to_owned());
    parts.retain(|part| !part.is_empty());
    parts.join("\n")
}

const LIMITS: &str = "\
## Limits of this test

- All nodes and all clients share one machine. Failures of several machines are not tested.
- Nodes communicate over loopback, not over a real network.
- A client without a connection, or with too many unanswered messages, sends nothing. The latency of this time is unknown.
- A slow disk is imitated: the process is suspended while it has read and written more than 1 MB/s.
- Disks keep all synced data, except where a fault damages it. Processes fail, but the power does not.
- Latencies include delays by the clients and by other programs on the same machine.
- A run without anomalies is no proof. The upper bounds hold for similar runs, if messages fail independently.
";

fn summary(figures: &Figures, judged: &CheckResult) -> String {
    let anomalies =
        judged.anomalies.iter().fold(0_u64, |sum, (_, count)| sum.saturating_add(*count));
    let faults = many(figures.faults.len(), "fault", "faults");
    let kinds = many(figures.kinds.len(), "kind", "kinds");
    let lasted = seconds(figures.end.saturating_sub(figures.begin));
    let on = figures.run.as_ref().map_or_else(String::new, |run| {
        let (nodes, users) = (many(run.nodes, "node", "nodes"), many(run.users, "user", "users"));
        format!(" on {nodes}, with {users} and {}", many(run.devices, "device", "devices"))
    });
    let acknowledged = number(figures.acknowledged);
    let lost = judged.anomalies.iter().find(|(kind, _)| kind.starts_with("lost"));
    let lost = lost.map_or_else(
        || format!("{} acknowledged.\n", many(figures.acknowledged, "message", "messages")),
        |(_, lost)| format!("Lost {} of {acknowledged} acknowledged messages.\n", number(*lost)),
    );
    let mut out = vec![
        format!("# Chaos: {}\n\n", many(anomalies, "anomaly", "anomalies")),
        format!("{faults} of {kinds} in {lasted} s{on}.\n{lost}"),
    ];
    if figures.groups > 0 {
        let posts = many(figures.posts.acknowledged, "group message", "group messages");
        let groups = many(figures.groups, "group", "groups");
        let changes = many(figures.changes, "change", "changes");
        out.push(format!("{posts} acknowledged, in {groups} with {changes}.\n"));
    }
    if figures.unanswered > 0 {
        let unanswered = many(figures.unanswered, "message", "messages");
        out.push(format!("{unanswered} got no reply.\n"));
    }
    if figures.together.broken > 0 {
        let broken = many(figures.together.broken, "fault", "faults");
        out.push(format!("The cluster did not recover from {broken}.\n"));
    }
    out.concat()
}

fn repeat(figures: &Figures) -> String {
    figures.run.as_ref().map_or_else(
        || "## Repeat\n\nThe history does not contain the command of the run.\n".to_owned(),
        |run| {
            format!(
                "## Repeat\n\n{}\nSeed {}. The same seed selects the same faults. Their exact times depend on the machine.\n",
                verbatim(&run.command),
                run.seed
            )
        },
    )
}

fn found(figures: &Figures, judged: &CheckResult) -> String {
    let acknowledged = figures.acknowledged;
    let bound = match acknowledged / 3 {
        0 => "–".to_owned(),
        third => format!("1 in {}", number(third)),
    };
    let rows = judged.anomalies.iter().map(|(kind, count)| {
        let what = cell(&kind.replace('_', " "));
        let bound = if *count == 0 { bound.as_str() } else { "–" };
        vec![what, number(*count), number(acknowledged), bound.to_owned()]
    });
    let head = ["anomaly", "found", "acknowledged messages", "95 % upper bound (3/n)"];
    let found = format!("## Anomalies\n\n{}", table(&head, rows));
    if judged.texts.is_empty() {
        return found;
    }
    let described = judged.texts.len().min(TEXTS_MAX);
    let words = judged.texts.iter().take(TEXTS_MAX).map(|text| verbatim(&text.replace('\n', " ")));
    format!("{found}\nDetails of the first {described}:\n\n{}", words.collect::<String>())
}

fn faults(figures: &Figures) -> String {
    if figures.faults.is_empty() {
        return "## Faults\n\nNo faults were injected.\n".to_owned();
    }
    let rows = || figures.kinds.iter().chain([&figures.together]);
    let row = |kind: &Kind, impacts: &Impacts| {
        let mut row = vec![cell(&kind.name), number(kind.count)];
        row.extend(three(impacts.stalls));
        row.extend(three(impacts.waits));
        row
    };
    let all = rows().map(|kind| {
        let mut row = row(kind, &kind.all);
        row.extend(three(kind.heal));
        row
    });
    let elsewhere = rows().map(|kind| row(kind, &kind.elsewhere));
    let head = ["fault", "count", "stall p50", "p99", "max", "latency p50", "p99", "max"];
    let healing = [head.as_slice(), &["recovery p50", "p99", "max"]].concat();
    format!(
        "## Faults\n\n\
         All times are in milliseconds. A fault lasts until the cluster is healthy again: every shard has a leader, and\n\
         all replicas are nearly up to date.\n\n\
         - *stall*: one value for each fault. The longest time in which messages waited and no client got an `ok` reply.\n\
         \x20 A stall may outlast the recovery, but ends with the next fault.\n\
         - *latency*: one value for each message in flight during a fault, from the first attempt to the `ok` reply.\n\
         - *recovery*: from the end of the fault until the cluster is healthy.\n\n\
         With fewer than 100 values, p99 is the maximum.\n\n\
         ### All messages\n\n{}\n\
         ### Messages through unaffected nodes\n\n\
         A message counts here if an unaffected node sent the `ok` reply. The latency includes earlier attempts on other\n\
         nodes. Faults of all nodes have no such messages.\n\n{}\n\
         ### Longest stalls\n\n{}",
        table(&healing, all),
        table(&head, elsewhere),
        worst(figures)
    )
}

fn worst(figures: &Figures) -> String {
    let stall = |fault: &FaultEffect| fault.all.as_ref().map(|impact| impact.stall);
    let mut faults: Vec<&FaultEffect> = figures.faults.iter().collect();
    faults.sort_by_key(|fault| std::cmp::Reverse(stall(fault)));
    let rows = faults.into_iter().take(WORST).map(|fault| {
        let longest = fault.all.as_ref().and_then(|impact| impact.waits.iter().copied().max());
        vec![
            cell(&fault.detail),
            fault.id.to_string(),
            seconds(fault.begin),
            or_dash(stall(fault)),
            or_dash(fault.elsewhere.as_ref().map(|impact| impact.stall)),
            or_dash(longest),
            or_dash(fault.heal()),
        ]
    });
    let head = ["fault", "number", "start, s", "stall", "unaffected", "max latency", "recovery"];
    table(&head, rows)
}

/// Returns the table of direct and group messages.
fn ways(figures: &Figures) -> String {
    if figures.groups == 0 {
        return String::new();
    }
    let counts = |way: &Way| [way.sent, way.acknowledged, way.refused, way.delivered];
    let whats = ["messages sent", "acknowledged", "refused", "delivered, summed over devices"];
    let both = counts(&figures.letters).into_iter().zip(counts(&figures.posts));
    let rows = whats
        .into_iter()
        .zip(both)
        .map(|(what, (letters, posts))| vec![what.to_owned(), number(letters), number(posts)]);
    let changes = ["group changes", "–", &number(figures.changes)].map(str::to_owned);
    let rows = rows.chain([changes.to_vec()]);
    format!(
        "## Groups\n\n\
         Members join and leave while others send messages. Messages from former members are refused.\n\n{}",
        table(&["counter", "direct messages", "group messages"], rows)
    )
}

fn waits(figures: &Figures) -> String {
    let rows = [
        ("all messages", figures.waits),
        ("direct messages", figures.letters.waits),
        ("group messages", figures.posts.waits),
        ("outside faults", figures.calm),
        ("during faults", figures.troubled),
    ];
    let rows = rows.into_iter().map(|(what, spread)| {
        let mut row = vec![what.to_owned(), number(spread.map_or(0, |spread| spread.count))];
        let times = spread.map(|spread| [spread.p50, spread.p99, spread.p999, spread.max]);
        row.extend((0..4).map(|at| or_dash(times.and_then(|times| times.get(at).copied()))));
        row
    });
    let head = ["latency, ms", "messages", "p50", "p99", "p99.9", "max"];
    format!(
        "## Latency\n\n\
         From the first attempt to the `ok` reply, including retries and reconnects. Messages without a reply: {}; they\n\
         count until the end of the run. Refused messages: {}; they do not count.\n\n{}",
        number(figures.unanswered),
        number(figures.refused),
        table(&head, rows)
    )
}

fn counts(judged: &CheckResult) -> String {
    if judged.counts.is_empty() {
        return String::new();
    }
    let rows = judged.counts.iter().map(|(what, count)| vec![cell(what), number(*count)]);
    format!("## Counters\n\n{}", table(&["counter", "value"], rows))
}

/// Returns a Markdown table. The first column contains text, the others contain numbers.
fn table(head: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let row = |cells: &[String]| format!("| {} |\n", cells.join(" | "));
    let head: Vec<String> = head.iter().map(ToString::to_string).collect();
    let rule: Vec<String> = std::iter::once("---".to_owned())
        .chain(head.iter().skip(1).map(|_| "---:".to_owned()))
        .collect();
    let rows: String = rows.map(|cells| row(&cells)).collect();
    row(&head) + &row(&rule) + &rows
}

/// Escapes text for a table cell.
fn cell(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for char in text.chars() {
        match char {
            '|' | '*' | '`' | '[' | ']' | '\\' => out.extend(['\\', char]),
            '<' => out.push_str("&lt;"),
            char if char.is_control() => out.push(' '),
            char => out.push(char),
        }
    }
    out
}

/// Formats text as a code block.
fn verbatim(text: &str) -> String {
    text.lines().flat_map(|line| ["    ", line, "\n"]).collect()
}

fn three(spread: Option<Spread>) -> [String; 3] {
    let spread = spread.map(|spread| [spread.p50, spread.p99, spread.max]);
    [0, 1, 2].map(|at| or_dash(spread.and_then(|times| times.get(at).copied())))
}

fn or_dash(time: Option<u64>) -> String {
    time.map_or_else(|| "–".to_owned(), millis)
}

/// Formats microseconds as milliseconds, with one decimal below 100 ms.
fn millis(time: u64) -> String {
    if time >= 100_000 {
        return number(time.saturating_add(500) / 1_000);
    }
    let tenths = (time + 50) / 100;
    format!("{}.{}", tenths / 10, tenths % 10)
}

/// Formats microseconds as seconds with one decimal.
fn seconds(time: u64) -> String {
    let tenths = time.saturating_add(figures::SECOND / 20) / (figures::SECOND / 10);
    format!("{}.{}", number(tenths / 10), tenths % 10)
}

fn many(count: impl ToString + Copy, one: &str, more: &str) -> String {
    let count = number(count);
    let what = if count == "1" { one } else { more };
    format!("{count} {what}")
}

/// Formats a number with thousands separators.
fn number(number: impl ToString + Copy) -> String {
    let digits = number.to_string();
    let mut out = String::new();
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

#[cfg(test)]
mod tests;
