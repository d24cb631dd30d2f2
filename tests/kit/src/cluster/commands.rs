//! Commands: calls of the program with the configuration of a cluster.

use serde_json::Value;

use super::Cluster;
use crate::deadline::eventually;

/// Runs a command with `--json` beside the clients of the test. Returns its exit code, its report
/// and all its output.
pub async fn run(cluster: &Cluster, arguments: &[&str]) -> (Option<i32>, Value, String) {
    let mut command = tokio::process::Command::from(cluster.program.command());
    command.args(arguments).args(["--json", "--config"]).arg(cluster.config_file());
    let output = command.kill_on_drop(true).output().await.unwrap();
    let report = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code(), report, text)
}

/// Runs a command that must succeed, and returns its report.
pub async fn done(cluster: &Cluster, arguments: &[&str]) -> Value {
    let (code, report, text) = run(cluster, arguments).await;
    assert_eq!(code, Some(0), "{arguments:?}: {text}");
    report
}

/// Waits until a command ends with this exit code and text. Returns its whole output.
pub async fn answers(cluster: &Cluster, words: &str, code: i32, says: &str) -> String {
    let words: Vec<&str> = words.split(' ').collect();
    eventually(&format!("{words:?} should end with {code} and say `{says}`"), || async {
        let (actual, text) = cluster.run(&words);
        (actual == Some(code) && text.contains(says)).then_some(text)
    })
    .await
}
