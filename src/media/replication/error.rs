//! Errors of operations on stored files, here or on another node.

use std::time::Duration;

use actors::files::FilesError;
use serde::{Deserialize, Serialize};

use crate::api::{Code, Problem};

/// Reason why a node did not carry out an operation on its files. Nodes send it to each other.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum StoreError {
    /// The node does not have the upload or the file.
    #[error("upload or file not found")]
    Missing,
    /// The bytes begin after the end of the upload.
    #[error("the upload ends at {0}")]
    Gap(u64),
    /// The content does not match the declared hash or length.
    #[error("{0}")]
    Wrong(String),
    /// An operator has blocked the file.
    #[error("file blocked by an operator")]
    Blocked,
    /// The disk of the node has too little free space.
    #[error("disk full")]
    Full,
    /// The node is unreachable, or its disk failed. Another node can help.
    #[error("{0}")]
    Node(String),
}

impl From<FilesError> for StoreError {
    fn from(error: FilesError) -> Self {
        match error {
            FilesError::NoUpload { .. } | FilesError::NoFile { .. } => Self::Missing,
            FilesError::Gap { end, .. } => Self::Gap(end),
            FilesError::Blocked { .. } => Self::Blocked,
            FilesError::Full { .. } => Self::Full,
            FilesError::TooLong { .. }
            | FilesError::Incomplete { .. }
            | FilesError::WrongHash
            | FilesError::OtherPlan { .. } => Self::Wrong(error.to_string()),
            error => Self::Node(error.to_string()),
        }
    }
}

impl From<StoreError> for Problem {
    fn from(failed: StoreError) -> Self {
        let unavailable = |detail: &'static str| {
            Self::new(Code::Unavailable, detail).after(Duration::from_secs(1))
        };
        match failed {
            StoreError::Missing => Self::new(Code::NotFound, "no such upload or file"),
            StoreError::Gap(end) => {
                let detail = format!("the upload continues at {end}: ask for its offset");
                Self::new(Code::Conflict, detail)
            }
            StoreError::Wrong(detail) => Self::new(Code::BadRequest, detail),
            StoreError::Blocked => blocked(),
            StoreError::Full => unavailable("the disks of the nodes are full; tell the operator")
                .limit("disk_space"),
            StoreError::Node(error) => {
                tracing::warn!(error, "storage node failed");
                unavailable("a storage node failed; try again, and another one takes its place")
            }
        }
    }
}

/// Returns the refusal of a file that an operator has blocked.
pub(crate) fn blocked() -> Problem {
    Problem::new(Code::Gone, "this file was removed by an operator")
}
