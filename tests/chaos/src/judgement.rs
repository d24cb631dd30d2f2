//! Judgement: checks a recorded history and writes the report.

use std::fmt;
use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use crate::checker::{self, Verdict};
use crate::report::{self, CheckResult};

/// Result of a run and of its check.
pub(crate) struct Judgement {
    verdict: Verdict,
    unfinished: Option<String>,
}

impl Judgement {
    /// Returns whether the run ended normally and the history has no anomalies.
    pub(crate) fn is_clean(&self) -> bool {
        self.verdict.anomalies.is_empty() && self.unfinished.is_none()
    }

    /// Returns the counters of the history.
    pub(crate) fn counts(&self) -> &checker::Counts {
        &self.verdict.counts
    }
}

impl fmt::Display for Judgement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for anomaly in &self.verdict.anomalies {
            writeln!(f, "{} at {} us: {}", anomaly.kind.name(), anomaly.at, anomaly.text)?;
        }
        if let Some(why) = &self.unfinished {
            writeln!(f, "the run did not end normally: {why}")?;
        }
        writeln!(f, "{}", self.verdict.excuses())?;
        let anomalies: u64 = self.verdict.counts_by_kind.values().sum();
        let acknowledged = self.counts().acknowledged;
        write!(f, "{anomalies} anomalies in {acknowledged} acknowledged messages")
    }
}

/// Checks a history and writes the report with its pictures. `unfinished` is the reason why the run
/// ended early.
pub(crate) fn judge(
    history: &Path,
    report: &Path,
    unfinished: Option<String>,
) -> Result<Judgement, String> {
    let named = |path: &Path, error: &dyn fmt::Display| format!("{}: {error}", path.display());
    let file = File::open(history).map_err(|error| named(history, &error))?;
    let lines = checker::read(BufReader::new(file)).map_err(|error| named(history, &error))?;
    let figures = report::figures(&lines);
    let verdict = checker::check(lines);
    let mut judged = CheckResult {
        anomalies: checker::Kind::ALL
            .iter()
            .map(|kind| {
                (kind.name().to_owned(), verdict.counts_by_kind.get(kind).copied().unwrap_or(0))
            })
            .collect(),
        texts: verdict.anomalies.iter().map(|anomaly| anomaly.text.clone()).collect(),
        counts: verdict.counts.named(),
        excuses: verdict.excuses(),
    };
    let broken = figures.together.broken;
    let never = (broken > 0).then(|| format!("the cluster did not recover from {broken} faults"));
    let unfinished = unfinished.or(never);
    if let Some(why) = &unfinished {
        judged.anomalies.push(("unfinished run".to_owned(), 1));
        judged.texts.push(why.clone());
    }
    if let Some(beside) = report.parent() {
        std::fs::create_dir_all(beside).map_err(|error| named(beside, &error))?;
    }
    let stem = report.file_stem().map_or_else(|| "chaos".into(), |stem| stem.to_string_lossy());
    let mut pictures = Vec::new();
    for (suffix, title, svg) in report::pictures(&figures) {
        let name = format!("{stem}-{suffix}.svg");
        let path = report.with_file_name(&name);
        std::fs::write(&path, svg).map_err(|error| named(&path, &error))?;
        pictures.push((name, title));
    }
    let text = report::markdown(&figures, &judged, &pictures);
    std::fs::write(report, text).map_err(|error| named(report, &error))?;
    Ok(Judgement { verdict, unfinished })
}
