//! Accounts: sign-in, devices, profiles and keys of users.

mod auth;
mod devices;
mod directory;
mod export_and_deletion;
pub(crate) mod key_directory;
mod people;
mod sign_on;
mod tokens;
mod user_commands;
