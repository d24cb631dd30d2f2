//! Installation: the files and the service of a server on this machine.

pub(crate) mod backup_directory;
pub(crate) mod config_file;
pub(crate) mod data_mark;
pub(crate) mod domain;
pub(crate) mod last_error;
pub(crate) mod mount;
pub(crate) mod open_issuer;
pub(crate) mod paths;
pub(crate) mod peers;
pub(crate) mod service;

use rand::RngCore;

/// Returns a new secret of 256 bits.
pub(crate) fn secret() -> String {
    let mut bytes = [0_u8; 32];
    rand::rng().fill_bytes(&mut bytes);
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
