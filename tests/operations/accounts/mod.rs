//! Accounts: the ways into a server and out of it, and the powers of its operator.
mod bots;
mod closed_server;
mod departure;
mod directory;
mod export_and_deletion;
mod group_links;
mod invitations;
mod moderation;
mod passkeys;
mod relations;
mod sign_on;
mod theft;
mod user_commands;
