//! Process lock: keeps tests that start processes apart from those that open a store repeatedly.
//!
//! A child process holds the file locks of its parent until it runs its own program.

use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

static LOCK: RwLock<()> = RwLock::new(());

/// Returns the right to start processes beside other tests.
pub(crate) fn shared() -> RwLockReadGuard<'static, ()> {
    LOCK.read().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the sole right to start processes and to lock files.
pub(crate) fn alone() -> RwLockWriteGuard<'static, ()> {
    LOCK.write().unwrap_or_else(PoisonError::into_inner)
}
