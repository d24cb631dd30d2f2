//! Files: uploads, downloads and their copies.

pub(crate) mod bucket;
mod cache_and_scanner;
pub(crate) mod copies;
mod limits;
mod plain_bucket;
pub(crate) mod transfers;
