//! Test faults: failures that tests cause in a running node. Environment variables enable them.

use std::ffi::OsStr;
use std::time::Duration;

use actors::files::Fault;
use actors::{clock, node as chat};
use rand::Rng;
use tokio::signal::unix::{SignalKind, signal};

use crate::media::TestFaults;

/// Variable of `rookery dev` and of crash tests: with it, a node obeys `rookery actors --crash`, and
/// each SIGUSR1 makes the actors of one random user or group fail.
pub const CRASH_ON_SIGNAL: &str = "ROOKERY_CRASH_ON_SIGUSR1";
/// Variable for tests of wrong clocks: path of a file with the difference between this node's wall
/// clock and the system's, in milliseconds. Without the file, there is none.
const CLOCK_OFFSET_FILE: &str = "ROOKERY_CLOCK_OFFSET_FILE";
/// Time between two reads of that file.
const CLOCK_READ_EVERY: Duration = Duration::from_millis(100);

/// Variable of debug builds: name of a step at which the process ends, see
/// `actors::files::Step`.
const FILES_FAULT: &str = "ROOKERY_FILES_FAULT";
/// Variable for tests of lost nodes: time between two repairs of the stored files, in milliseconds. A
/// node counts as lost after five times this time.
const FILES_REPAIR: &str = "ROOKERY_FILES_REPAIR_MS";
/// Variable of debug builds: with it, files expire as soon as a test advances the wall clock.
const FILES_BY_CLOCK: &str = "ROOKERY_FILES_EXPIRE_BY_CLOCK";

/// Variable of debug builds: step of a registration after which the process ends.
#[cfg(debug_assertions)]
const REGISTRATION_FAULT: &str = "ROOKERY_REGISTRATION_FAULT";

/// Returns whether the process must end after this question.
#[cfg(debug_assertions)]
pub(super) fn ends_after(question: &actors::packet::Question) -> bool {
    use actors::message::invitation;
    use actors::message::sign_in::Call;

    let actors::packet::Question::ChangeSignIn(call) = question else { return false };
    let step = match **call {
        Call::Invitation(invitation::Call::Advance(..)) => "reserved",
        Call::Register { .. } => "created",
        _ => return false,
    };
    std::env::var(REGISTRATION_FAULT).is_ok_and(|planned| planned == step)
}

/// Returns the settings for tests of stored files.
pub(super) fn files() -> TestFaults {
    let text = |name| std::env::var(name).ok();
    let fault = text(FILES_FAULT).and_then(|step| step.parse().ok()).map(Fault::Abort);
    let pause = text(FILES_REPAIR).and_then(|time| time.parse().ok()).map(Duration::from_millis);
    let expires_by_clock = cfg!(debug_assertions) && text(FILES_BY_CLOCK).is_some();
    TestFaults { fault, expires_by_clock, repair: pause.map(|pause| (pause, pause * 5)) }
}

/// Returns whether this node crashes actors on request.
pub(super) fn accepts_crashes() -> bool {
    std::env::var_os(CRASH_ON_SIGNAL).is_some()
}

/// Crashes actors at each SIGUSR1, if enabled.
pub(super) async fn crash_on_signal(workers: chat::Workers) {
    if !accepts_crashes() {
        return;
    }
    let Ok(mut signals) = signal(SignalKind::user_defined1()) else { return };
    while signals.recv().await.is_some() {
        workers.crash_one(rand::rng().random());
    }
}

/// Sets the wall clock before it returns, and again whenever the file changes, if enabled.
pub(super) fn set_wall_clock() {
    let Some(file) = std::env::var_os(CLOCK_OFFSET_FILE) else { return };
    apply_offset(&file);
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(CLOCK_READ_EVERY).await;
            apply_offset(&file);
        }
    });
}

fn apply_offset(file: &OsStr) {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    if let Ok(offset_ms) = text.trim().parse() {
        clock::set_wall_offset(offset_ms);
    }
}
