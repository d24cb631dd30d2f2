//! Files: the limits of uploads and downloads.

mod limits;
