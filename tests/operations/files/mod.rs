//! Files: their transfers and copies, buckets, caches, and the backups of users.
pub(crate) mod bucket;
mod cache_and_scanner;
mod copies;
mod damage;
mod plain_bucket;
mod recovery;
mod streams;
mod transfers;
mod user_backups;
