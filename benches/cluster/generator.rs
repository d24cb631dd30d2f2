//! Load generator process: runs the load example, and follows its progress.

use std::collections::VecDeque;
use std::process::Stdio;
use std::time::Duration;

use anyhow::Context;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStderr, Command};

use crate::Stage;
use crate::nodes::{NAME, Nodes, SECRET};

/// Number of output lines kept for error messages.
const LINES: usize = 8;
/// Maximum time without output. The generator normally prints a line every second.
const SILENCE_MAX: Duration = Duration::from_secs(90);

/// Running load generator.
pub(crate) struct Generator {
    child: Child,
    lines: Lines<BufReader<ChildStderr>>,
    last: VecDeque<String>,
}

impl Generator {
    /// Starts the load example against these nodes. `arguments` has its further arguments,
    /// separated by spaces.
    pub(crate) fn start(stage: &Stage, nodes: &Nodes, arguments: &str) -> anyhow::Result<Self> {
        Self::start_by(std::process::Command::new(&stage.load), nodes, arguments)
    }

    /// Like `start`, with a command for the load example.
    pub(crate) fn start_by(
        mut command: std::process::Command,
        nodes: &Nodes,
        arguments: &str,
    ) -> anyhow::Result<Self> {
        command.args(["--json", "--urls", &nodes.urls(), "--cluster", NAME]);
        command.args(["--token-secret", SECRET]).args(arguments.split_whitespace());
        Self::spawn(command.into())
    }

    /// Starts a program that prints `mark …` lines to standard error, and a JSON object at the end.
    pub(crate) fn spawn(mut command: Command) -> anyhow::Result<Self> {
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.kill_on_drop(true);
        let mut child = command.spawn().context("cannot start the load generator")?;
        let errors = child.stderr.take().context("standard error is not piped")?;
        Ok(Self { child, lines: BufReader::new(errors).lines(), last: VecDeque::new() })
    }

    pub(crate) fn pid(&self) -> anyhow::Result<u32> {
        self.child.id().context("the load generator has ended")
    }

    /// Waits until the program reports this phase.
    pub(crate) async fn until(&mut self, mark: &str) -> anyhow::Result<()> {
        while let Some(line) = self.line().await? {
            if line.strip_prefix("mark ") == Some(mark) {
                return Ok(());
            }
        }
        anyhow::bail!("the load generator ended before `{mark}`: {}", self.said())
    }

    async fn line(&mut self) -> anyhow::Result<Option<String>> {
        let line = tokio::time::timeout(SILENCE_MAX, self.lines.next_line()).await;
        let line =
            line.with_context(|| format!("the load generator prints nothing: {}", self.said()))??;
        if let Some(line) = &line {
            if self.last.len() == LINES {
                self.last.pop_front();
            }
            self.last.push_back(line.clone());
        }
        Ok(line)
    }

    fn said(&self) -> String {
        self.last.iter().map(|line| format!("\n  {line}")).collect()
    }

    /// Waits for the end of the program, and returns its report.
    pub(crate) async fn finish(mut self) -> anyhow::Result<Value> {
        while self.line().await?.is_some() {}
        let mut text = String::new();
        if let Some(mut out) = self.child.stdout.take() {
            out.read_to_string(&mut text).await?;
        }
        let status = self.child.wait().await?;
        let report: Option<Value> = serde_json::from_str(&text).ok();
        let report = report
            .with_context(|| format!("the load generator printed no report: {}", self.said()))?;
        anyhow::ensure!(
            status.success() && report["ok"] == true,
            "messages were lost, duplicated, out of order or unanswered: {report}"
        );
        Ok(report)
    }
}

/// Runs the load example, and returns its report.
pub(crate) async fn report(stage: &Stage, nodes: &Nodes, arguments: &str) -> anyhow::Result<Value> {
    Generator::start(stage, nodes, arguments)?.finish().await
}

/// Report of a run, with the CPU time of the nodes.
pub(crate) struct Measurement {
    pub(crate) report: Value,
    /// CPU time of all nodes for each message with a check mark, in microseconds.
    pub(crate) cpu_us: f64,
}

/// Runs the load example, and measures the CPU time of the nodes.
pub(crate) async fn measured(
    stage: &Stage,
    nodes: &Nodes,
    arguments: &str,
) -> anyhow::Result<Measurement> {
    let mut generator = Generator::start(stage, nodes, arguments)?;
    generator.until("measuring").await?;
    let before = nodes.cpu()?;
    generator.until("measured").await?;
    let spent = nodes.cpu()? - before;
    let report = generator.finish().await?;
    let messages = number(&report, "/ticks_in_time_per_s") * number(&report, "/seconds");
    Ok(Measurement { report, cpu_us: spent * 1e6 / messages.max(1.0) })
}

/// Returns a number of a report by its JSON pointer, or 0 if it is missing.
pub(crate) fn number(report: &Value, pointer: &str) -> f64 {
    report.pointer(pointer).and_then(Value::as_f64).unwrap_or(0.0)
}

/// Returns the sum of all numbers in an object.
pub(crate) fn sum(report: &Value, pointer: &str) -> f64 {
    let object = report.pointer(pointer).and_then(Value::as_object);
    object.map_or(0.0, |object| object.values().filter_map(Value::as_f64).sum())
}
