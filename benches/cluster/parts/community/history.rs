//! History: the data directory of a node after weeks of the community's traffic.
//!
//! Promises  that a measurement never changes a kept history, because the node gets a copy.

use std::fs;
use std::path::{Path, PathBuf};

use actors::clock;
use anyhow::Context;
use tempfile::TempDir;

use super::driver::Driver;
use super::mix::{DAY, Mix};
use crate::Stage;
use crate::nodes::{Nodes, Settings};
use crate::usage::wait_for_quiet_disk;

/// Data directory of the node, within the directory of a history.
const DATA: &str = "data";
/// File with the conversation of each group, one on each line. It marks a complete history.
const GROUPS: &str = "groups.txt";
/// Days after which the active users acknowledge and read their messages.
const SKIP_EVERY: u32 = 6;
/// Settings under which a device that acknowledges nothing receives only one event.
const SMALLEST_WINDOW: &str = "[limits]\nwindow = 1";

/// Stopped node with an aged community.
pub(super) struct History {
    pub(super) nodes: Nodes,
    /// Conversation of each group.
    pub(super) groups: Vec<String>,
}

impl History {
    /// Ages a community. With `kept`, copies the history from that directory, and first creates
    /// the history there if it is missing.
    pub(super) async fn prepare(
        stage: &Stage,
        mix: &Mix,
        days: u32,
        kept: Option<PathBuf>,
    ) -> anyhow::Result<Self> {
        let nodes = Nodes::stopped(stage, 1, Settings::default())?;
        let scratch = TempDir::with_prefix_in("history-", &stage.out)?;
        let dir = kept.as_deref().unwrap_or(scratch.path());
        if dir.join(GROUPS).exists() {
            stage.say(&format!("using the history in {}", dir.display()));
        } else {
            anyhow::ensure!(!dir.join(DATA).exists(), "{} is incomplete: delete it", dir.display());
            age(stage, mix, days, dir).await?;
        }
        let groups = fs::read_to_string(dir.join(GROUPS))?.lines().map(str::to_owned).collect();
        match kept {
            Some(_) => copy(&dir.join(DATA), &nodes.data(0))?,
            None => fs::rename(dir.join(DATA), nodes.data(0))?,
        }
        Ok(Self { nodes, groups })
    }
}

/// Sends the messages of the first days to a new node, and moves its data to `dir`.
async fn age(stage: &Stage, mix: &Mix, days: u32, dir: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let settings = Settings { sections: SMALLEST_WINDOW, ..Settings::default() };
    let (begin, mut nodes) = (clock::monotonic(), Nodes::with(stage, 1, settings).await?);
    let mut driver = Driver::populate(mix, &nodes).await?;
    for day in 0..days {
        if day.is_multiple_of(SKIP_EVERY) {
            stage.say(&format!("day {} of {days}, after {:.0?}", day + 1, begin.elapsed()));
            driver.skip().await?;
        }
        driver.play_at_full_speed(mix.messages(&(DAY * day..DAY * (day + 1)))).await?;
    }
    stage.say(&format!("all messages are confirmed after {:.0?}", begin.elapsed()));
    // A group confirms a message before all members have it.
    wait_for_quiet_disk(&nodes).await?;
    driver.skip().await?;
    driver.disconnect().await?;
    wait_for_quiet_disk(&nodes).await?;
    nodes.stop_all().await?;
    // Renaming fails between file systems.
    let (from, to) = (nodes.data(0), dir.join(DATA));
    fs::rename(&from, &to).or_else(|_| copy(&from, &to))?;
    fs::write(dir.join(GROUPS), driver.groups().join("\n"))?;
    stage.say(&format!("aged in {:.0?}", begin.elapsed()));
    Ok(())
}

/// Copies a directory, and flushes the files, so that no measurement waits for them.
fn copy(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::create_dir(to)?;
    fs::set_permissions(to, fs::metadata(from)?.permissions())?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (kind, target) = (entry.file_type()?, to.join(entry.file_name()));
        if kind.is_dir() {
            copy(&entry.path(), &target)?;
        } else if kind.is_file() {
            fs::copy(entry.path(), &target)?;
            fs::File::open(target)?.sync_all()?;
        }
    }
    Ok(())
}
