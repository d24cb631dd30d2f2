//! Shares: a greedy account reaches each limit, while ordinary users get no refusal.

mod kit;
mod stalled_request;

mod connections;
mod disk;
mod key_packages;
mod largest_records;
mod lists;
mod mailboxes;
mod rates;
mod reports;
mod transfers;
