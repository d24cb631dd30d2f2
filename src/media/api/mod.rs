//! Media API: the HTTP calls about files, for clients and for operators.

pub(super) mod audit_logs;
pub(super) mod discovery;
pub(super) mod downloads;
pub(super) mod export;
pub(super) mod headers;
pub(super) mod losses;
pub(super) mod openapi;
pub(super) mod possession;
pub(super) mod put;
pub(super) mod recovery;
pub(super) mod takedown;
pub(super) mod tus;
pub(super) mod verification;
