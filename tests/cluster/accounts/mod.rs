//! Accounts: sign-in, devices, profiles and keys of users.

mod auth;
pub(crate) mod authenticator;
mod closed_server;
mod contacts;
mod departure;
mod devices;
mod directory;
mod export_and_deletion;
mod invitations;
pub(crate) mod key_directory;
mod moderation;
mod passkeys;
mod people;
mod privacy;
mod recovery;
mod relations;
mod sign_on;
mod tokens;
mod user_commands;
