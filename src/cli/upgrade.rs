//! `rookery upgrade`: gives the node of this machine another program, and keeps the earlier one.
//!
//! Promises  a node that does not get ready has its program, configuration and units back. After a
//!           power cut at any step, the machine has a program that starts (`fallback`).
//! Never     stops a node that the others need, unless the cluster has too few copies for any stop;
//!           rolls back to a configuration that misses the data of the node (`data_check`).
//!
//! `rookery::admin` holds a new level back for a week (`next_level`).

/// Prints a line of progress. `eprintln!` would end the step with a panic if the terminal is gone.
macro_rules! tell {
    ($($text:tt)*) => {{
        let line = format!("{}\n", format_args!($($text)*));
        let _nobody_reads = std::io::Write::write_all(&mut std::io::stderr(), line.as_bytes());
    }};
}

mod data_check;
mod fallback;
mod installation;
mod node;
mod release;
mod saved_version;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use actors::level::FLOOR;
use clap::{ArgGroup, Args};
use hyper::Method;
use rookery::admin::{ClusterView, NodeView};
use serde_json::json;
use tokio::signal::unix::{SignalKind, signal};

use super::admin::{AdminClient, AdminOptions};
use super::installation::{config_file, paths, service};
use super::output::level_line;
use super::{Failure, Outcome, cannot, say};
use installation::Installation;
use release::Release;
use saved_version::{Direction, SavedVersion};

/// Path of the wait for the next level, in the admin API.
const LEVEL_WAIT: &str = "/admin/level/wait";

/// Arguments of `rookery upgrade`.
#[derive(Args)]
#[command(group(ArgGroup::new("step").required(true)))]
pub(crate) struct Options {
    /// New version: a Debian package, an archive (.tar.gz) or a binary.
    #[arg(group = "step")]
    file: Option<PathBuf>,
    /// Roll back to the binary and the units from before the last upgrade. The configuration is
    /// kept, unless that binary refuses it. Works until the new data level is activated.
    #[arg(long, group = "step")]
    back: bool,
    /// Activate the new data level now instead of after a week. No machine can then roll back to a
    /// lower level.
    #[arg(long, group = "step")]
    finish: bool,
    /// Skip the backup. Required to upgrade a node that is not running.
    #[arg(long, conflicts_with_all = ["back", "finish"])]
    without_backup: bool,
    /// Maximum wait until the node can stop, and again until it is ready, 1 to 1440.
    #[arg(long, value_name = "MINUTES", default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..=1440))]
    wait: u16,
    /// Configuration file of the service [default: ROOKERY_CONFIG, or that of `rookery setup`].
    #[arg(long)]
    config: Option<PathBuf>,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

/// Takes the requested step. Standard output has only the result.
pub(crate) async fn run(options: Options) -> Outcome {
    let config = config_file::or_default(options.config.as_deref())?;
    let config = std::path::absolute(&config).map_err(cannot("find", &config))?;
    let patience = Duration::from_mins(options.wait.into());
    let view = match options.finish {
        true => finish(&config, patience).await?,
        false => change_version(&Installation::open(&config, patience)?, &options).await?,
    };
    conclude(&view, options.json);
    Ok(())
}

async fn change_version(here: &Installation, options: &Options) -> Result<ClusterView, Failure> {
    match (undo_interrupted(here).await?, &options.file) {
        (_, Some(file)) => forward(here, file, options).await?,
        (Some(Direction::Forward), None) => {}
        (_, None) => back(here).await?,
    }
    here.node.view().await
}

async fn forward(here: &Installation, file: &Path, options: &Options) -> Outcome {
    let (node, release) = (&here.node, Release::unpack(file, &here.folder("next"))?);
    release.check(&here.config)?;
    let view = node.view().await.ok();
    if view.is_none() && !options.without_backup {
        return Err(Failure::new(format!(
            "node {0} does not answer, so no backup can be made\n  to do: start it with `systemctl start \
             rookery@{0}`, or add --without-backup",
            node.name
        )));
    }
    let program = view.as_ref().map_or(here.program.clone(), |view| here.running_program(view));
    let running = release::version_of(&program).unwrap_or_default();
    release.refuse_downgrade(&running)?;
    if view.is_some() && release.is(&program) && release.is(&here.program) {
        tell!("ok  node {} already runs this program, version {running}", node.name);
        return Ok(());
    }
    if view.is_some() {
        release::check_way_back(&program, &here.config)?;
    }
    tell!("ok  version {} accepts {}", release.version, here.config.display());
    if !options.without_backup {
        back_up(&here.config)?;
    }
    let present = SavedVersion::save(here, &program, view.as_ref(), Direction::Forward)?;
    swap(here, &present, &release.version, || release.install(here)).await?;
    present.keep_as_earlier(here)?;
    fallback::remove(here)?;
    tell!(
        "ok  node {} runs version {}. `rookery upgrade --back` returns to {running}",
        node.name,
        release.version
    );
    if let Err(failure) = release.update_units(here) {
        tell!("warning: {}", failure.message);
    }
    if let Err(failure) = node.admin().await?.call(Method::POST, LEVEL_WAIT, None).await {
        tell!("warning: the week of the way back has not begun anew: {}", failure.message);
    }
    Ok(())
}

async fn back(here: &Installation) -> Outcome {
    let earlier = SavedVersion::earlier(here).ok_or_else(|| {
        Failure::configuration(
            "this machine keeps no earlier version: it has gone back, has finished its upgrade, or had none\n  \
             to do: see \"By hand\" in docs/operate/upgrade.md",
        )
    })?;
    let view = here.node.view().await.ok();
    if let Some(level) = view.as_ref().and_then(|view| earlier.unknown_level(view)) {
        return Err(Failure::configuration(format!(
            "the data has risen to level {level}, which version {} refuses\n  to do: stay with this version, or \
             restore the backup from before the upgrade: see docs/operate/backup.md",
            earlier.version
        )));
    }
    let refusal = release::config_refusal(&earlier.program(), &here.config);
    match &refusal {
        None => data_check::require_for_present(here)?,
        Some(why) => data_check::require_for_saved(here, &earlier, why)?,
    }
    let present = SavedVersion::save(here, &here.program, view.as_ref(), Direction::Back)?;
    let install = || {
        if let Some(why) = &refusal {
            tell!("version {} refuses the present configuration\n  {why}", earlier.version);
            earlier.restore_config(here)?;
        }
        earlier.restore_units(here)?;
        earlier.restore_program(here)
    };
    swap(here, &present, &earlier.version, install).await?;
    fallback::remove(here)?;
    present.delete()?;
    earlier.delete()?;
    tell!("ok  node {} runs version {} again", here.node.name, earlier.version);
    Ok(())
}

/// Installs another version when the node can stop, and restarts the node. Returns to the `present`
/// version if the node does not get ready. After a success, the caller removes the fallback.
async fn swap(
    here: &Installation,
    present: &SavedVersion,
    version: &str,
    install: impl FnOnce() -> Outcome,
) -> Outcome {
    tell!("{}", here.node.wait_until_safe().await?);
    // A closed terminal must not leave the step half done. The handlers last as long as the process.
    for kind in [SignalKind::hangup(), SignalKind::interrupt(), SignalKind::terminate()] {
        signal(kind)
            .map(drop)
            .map_err(|error| Failure::new(format!("cannot handle signals: {error}")))?;
    }
    let mut is_restarted = false;
    let steps = async {
        fallback::install(here, present)?;
        install()?;
        // Another machine can have begun meanwhile.
        here.node.wait_until_safe().await?;
        is_restarted = true;
        here.node.restart(Some(version)).await
    };
    let Err(failure) = steps.await else { return Ok(()) };
    tell!("returning to version {}", present.version);
    present.restore_config(here)?;
    undo(here, present)?;
    let state = match is_restarted {
        true => here.node.restart(None).await.map_err(|again| again.message),
        false => Ok(()),
    };
    Err(Failure::new(match state {
        Ok(()) => format!(
            "{}\n  swapped back: node {} runs version {}",
            failure.message, here.node.name, present.version
        ),
        Err(again) => {
            format!("{}\nswapped back to version {}, but {again}", failure.message, present.version)
        }
    }))
}

/// Puts program and units back, and ends the step.
fn undo(here: &Installation, present: &SavedVersion) -> Outcome {
    fallback::fall_back(here)?;
    present.restore_units(here)?;
    fallback::remove(here)?;
    present.delete()
}

/// Undoes a step that a power cut or `kill -9` has interrupted. Returns its direction.
async fn undo_interrupted(here: &Installation) -> Result<Option<Direction>, Failure> {
    if !service::has_unfinished_upgrade(&here.config) {
        return Ok(None);
    }
    let view = here.node.view().await.ok();
    let is_usable =
        |saved: &SavedVersion| view.as_ref().is_none_or(|view| saved.unknown_level(view).is_none());
    // Without such a version, only the last act of the step is missing.
    let Some(present) = SavedVersion::present(here).filter(is_usable) else {
        return fallback::remove(here).map(|()| None);
    };
    // A file that the step has not replaced can have newer edits, such as a moved data directory.
    let is_replaced = |earlier: SavedVersion| earlier.config().ok() == here.config_text().ok();
    if present.left == Direction::Back && SavedVersion::earlier(here).is_some_and(is_replaced) {
        present.restore_config(here)?;
    }
    undo(here, &present)?;
    if view.as_ref().and_then(|view| here.node.version(view)) != Some(&present.version) {
        here.node.wait_until_safe().await?;
        here.node.restart(None).await?;
    }
    tell!(
        "ok  an interrupted step is undone: node {} runs version {}",
        here.node.name,
        present.version
    );
    Ok(Some(present.left))
}

async fn finish(config: &Path, patience: Duration) -> Result<ClusterView, Failure> {
    let here = paths::root_of(config).map(|_| Installation::open(config, patience)).transpose()?;
    if service::has_unfinished_upgrade(config) {
        return Err(Failure::new(
            "an upgrade of this machine was interrupted\n  to do: repeat its command first",
        ));
    }
    let admin = AdminClient::connect(&AdminOptions::of_file(config)).await?;
    let view = admin.cluster().await?;
    // Below the floor, an upgraded node waits for this command. It then aims only at the floor,
    // which the previous version knows, so that version stays on this machine.
    let is_below_floor = view.level.as_ref().is_some_and(|level| level.current < FLOOR);
    if let Some(other) = other_version(&view).filter(|_| !is_below_floor) {
        return Err(Failure::new(format!(
            "node {} is down, or runs another version than node {}\n  to do: start and upgrade all nodes first",
            other.name, view.node
        )));
    }
    // Nodes of this version rise to the floor by themselves. A call could then end the next wait.
    let is_upgraded = |node: &NodeView| node.version.as_deref() == Some(env!("CARGO_PKG_VERSION"));
    if !is_below_floor || !view.nodes.iter().all(is_upgraded) {
        admin
            .call(Method::DELETE, LEVEL_WAIT, None)
            .await
            .map_err(|it| Failure::new(it.message))?;
    }
    if is_below_floor {
        let view = node::wait_for_level(&admin, patience, |level| level.current >= FLOOR).await?;
        tell!("ok  the data has level {FLOOR}, which this version needs");
        return Ok(view);
    }
    let view = node::wait_for_level(&admin, patience, |level| level.next.is_none()).await?;
    here.as_ref().and_then(SavedVersion::earlier).map_or(Ok(()), |earlier| earlier.delete())?;
    tell!("ok  no feature waits, and this machine keeps no earlier version");
    Ok(view)
}

/// Runs `rookery backup`. It is a process of its own, because it continues as the user of the node.
fn back_up(config: &Path) -> Outcome {
    let program = std::env::current_exe().map_err(cannot("find", "rookery".as_ref()))?;
    let ended = Command::new(&program)
        .args(["backup", "--config"])
        .arg(config)
        .stdout(std::io::stderr())
        .status();
    if ended.map_err(cannot("run", &program))?.success() {
        return Ok(());
    }
    Err(Failure::new(
        "the backup has failed, so nothing was changed\n  to do: correct that, or add --without-backup",
    ))
}

fn own_version(view: &ClusterView) -> Option<&str> {
    view.nodes.iter().find(|node| node.name == view.node)?.version.as_deref()
}

/// Returns the first node that is not known to run the version of the answering one.
fn other_version(view: &ClusterView) -> Option<&NodeView> {
    view.nodes.iter().find(|node| node.version.as_deref() != own_version(view))
}

/// Names the next machine, or says that all have one version.
fn conclude(view: &ClusterView, json: bool) {
    let (version, next) = (own_version(view).unwrap_or_default(), other_version(view));
    if json {
        let next = next.map(|node| &node.name);
        say(
            json!({"node": view.node, "version": version, "next": next, "level": view.level, "next_level": view.next_level}),
        );
    } else if let Some(NodeView { name, address, .. }) = next {
        let address = address.map(|ip| format!(" ({ip})")).unwrap_or_default();
        say(format_args!("next: run the same command on the machine of node {name}{address}"));
    } else {
        say(format_args!("all nodes run version {version}"));
        view.level.iter().for_each(|level| say(level_line(view, level)));
    }
}
