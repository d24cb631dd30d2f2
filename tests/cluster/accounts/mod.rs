//! Accounts: sign-in, devices, profiles and keys of users.

mod auth;
mod contacts;
mod devices;
mod key_directory;
mod people;
mod privacy;
mod recovery;
mod tokens;
