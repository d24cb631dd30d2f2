//! Real fsync: makes sled's flush reach the disk.
//!
//! Why: on Linux, sled 0.34 flushes with `sync_file_range`. This call does not save the file's
//! length, and does not empty the disk's write cache. Of 2,000 "flushed" records, none survived a
//! power cut. If the kernel does not know the call, sled uses `fsync` instead. A system-call filter
//! of this process therefore answers the call with `ENOSYS`. Nothing else in the program uses the
//! call. Child processes inherit the filter, and nothing can remove it.
//!
//! On other systems, sled always uses `fsync`.

#[cfg(target_os = "linux")]
mod seccomp_filter;

#[cfg(target_os = "linux")]
pub use seccomp_filter::install_real_fsync;
#[cfg(target_os = "linux")]
pub(crate) use seccomp_filter::real_fsync_installed;

/// Does nothing, because only Linux needs a filter.
#[cfg(not(target_os = "linux"))]
pub const fn install_real_fsync() -> Result<(), super::StoreError> {
    Ok(())
}

/// Returns `true`, because sled's flush uses `fsync` on this system.
#[cfg(not(target_os = "linux"))]
#[must_use]
pub(crate) const fn real_fsync_installed() -> bool {
    true
}
