//! Seccomp filter: a system-call filter of Linux that hides `sync_file_range`.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use seccompiler::{BpfProgram, SeccompAction, SeccompFilter, TargetArch};

use crate::store::StoreError;

const ENOSYS: u32 = 38;

/// Number of the system call `sync_file_range` on this processor.
const SYNC_FILE_RANGE: i64 = if cfg!(target_arch = "x86_64") { 277 } else { 84 };

static INSTALLED: AtomicBool = AtomicBool::new(false);
static INSTALLING: Mutex<()> = Mutex::new(());

/// Installs the filter in all threads of this process. Call it first in `main`. A second call does
/// nothing.
pub fn install_real_fsync() -> Result<(), StoreError> {
    let _one = INSTALLING.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    if INSTALLED.load(Ordering::Acquire) {
        return Ok(());
    }
    let before = filters();
    let refuse = |why: String| StoreError::NoFilter { why };
    let program = program().map_err(|error| refuse(error.to_string()))?;
    seccompiler::apply_filter_all_threads(&program).map_err(|error| refuse(error.to_string()))?;
    // Kernels before 5.10 do not report the number of filters. Then only the result of the library
    // counts.
    if let (Some(before), Some(after)) = (before, filters())
        && after <= before
    {
        return Err(refuse(format!("the kernel still reports {after} filters")));
    }
    INSTALLED.store(true, Ordering::Release);
    Ok(())
}

/// Returns whether the filter is installed. sled's flush then uses `fsync`.
#[must_use]
pub(crate) fn real_fsync_installed() -> bool {
    INSTALLED.load(Ordering::Acquire) && filters() != Some(0)
}

fn program() -> Result<BpfProgram, seccompiler::BackendError> {
    let arch = TargetArch::try_from(std::env::consts::ARCH)?;
    let always = BTreeMap::from([(SYNC_FILE_RANGE, vec![])]);
    SeccompFilter::new(always, SeccompAction::Allow, SeccompAction::Errno(ENOSYS), arch)?.try_into()
}

/// Returns the number of system-call filters of this thread, if the kernel reports it.
fn filters() -> Option<u32> {
    let status = std::fs::read_to_string("/proc/thread-self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("Seccomp_filters:"))?;
    line.trim().parse().ok()
}
