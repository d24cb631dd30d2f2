//! Disk tests: power cuts, scarce resources and files of other users. Most need root.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod device;
mod files_power_cut;
mod owners;
mod power_cut;
mod process_lock;
mod starvation;
