//! Shares: a greedy account reaches each limit, while ordinary users get no refusal.

mod kit;

mod lists;
mod mailboxes;
