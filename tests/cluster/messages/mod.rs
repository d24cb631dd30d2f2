//! Messages: their storage, delivery and erasure, between two users and in groups.

mod absences;
mod confirmations;
mod delivery;
mod encryption;
mod erasure;
mod group_access;
mod groups;
mod history;
mod presence;
mod recovery;
mod signals;
mod silent_messages;
