//! Recovery: spare keys and the backups of users, as far as the nodes handle them.

mod heads;
mod spare_keys;
