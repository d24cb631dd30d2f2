//! Errors of a node, and their exit codes.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use actors::archive::ArchiveError;
use actors::node::{Health, StartError};
use actors::store::StoreError;

use crate::acme::BadRoots;
use crate::auth::KeysRefused;
use crate::config::UnknownNode;
use crate::http::tls::BadCertificate;

/// Reason why a node failed to start or stopped unexpectedly.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The configuration has no node with this name.
    #[error(transparent)]
    Unknown(#[from] UnknownNode),
    /// The key file of the token issuer is missing or invalid.
    #[error(transparent)]
    Keys(#[from] KeysRefused),
    /// The certificate for the connections of clients cannot be used.
    #[error(transparent)]
    Certificate(#[from] BadCertificate),
    /// The certificate authority cannot be checked.
    #[error(transparent)]
    Authority(#[from] BadRoots),
    /// The data directory was refused, or a component failed to start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// An address is in use by another process, or does not belong to this machine.
    #[error(
        "cannot listen on {address}: {source}; stop the program that uses it, or change the address in the configuration"
    )]
    Listen {
        /// Address from the configuration.
        address: SocketAddr,
        /// Error of the operating system.
        #[source]
        source: io::Error,
    },
    /// Another component failed to start.
    #[error("cannot start the node: {0}")]
    Other(String),
    /// A component failed permanently while the node was running. Confirmed messages are on disk.
    #[error(
        "a component of the node failed (see the log); start the node again, no confirmed message is lost"
    )]
    Failed,
    /// Only a newer program can read the data of this node. Nothing was changed.
    #[error("cannot read the data directory {}: {level}", data.display())]
    Newer {
        /// The data directory.
        data: PathBuf,
        /// Level of the data, and the needed version.
        #[source]
        level: actors::level::UnknownLevel,
    },
    /// The cluster has replaced this data directory with a newer one of the same node.
    #[error(
        "the data directory {} is outdated: this node has joined the cluster with another one; move it away and start the node, which then copies its data from the other nodes",
        data.display()
    )]
    Superseded {
        /// The outdated data directory.
        data: PathBuf,
    },
    /// The data directory is an older copy of the one with which this node took part.
    #[error(
        "the data directory {} is an older copy, such as a machine snapshot, and lacks confirmed messages; move it away and start the node, which then copies its data from the other nodes",
        data.display()
    )]
    OlderCopy {
        /// The older copy.
        data: PathBuf,
    },
    /// The node has no data, and has found a running cluster that does not know it by its position in
    /// the configuration. It must run again with [`Control::joins`](super::Control::joins).
    #[error("the cluster already runs; start the node again, so that it can be added")]
    Misplaced,
    /// The only founder of a grown cluster has started without its data, and knows no other node.
    #[error(
        "other nodes know this one as part of their cluster, but it has created a new cluster in {}; \
         add their [[node]] sections to the configuration, and start with an empty data directory",
        data.display()
    )]
    Duplicate {
        /// Data directory of the new cluster.
        data: PathBuf,
    },
}

impl NodeError {
    /// Returns the result of a node whose health has changed.
    pub(super) fn after(health: Health, data: PathBuf) -> Result<(), Self> {
        Err(match health {
            Health::Left => {
                tracing::info!(
                    "node has left the cluster: disable its service, and delete its data"
                );
                return Ok(());
            }
            Health::Removed => StartError::Removed.into(),
            Health::Misplaced => Self::Misplaced,
            Health::Duplicate => Self::Duplicate { data },
            Health::Superseded => Self::Superseded { data },
            Health::Outdated => Self::OlderCopy { data },
            Health::Newer(level) => Self::Newer { data, level },
            Health::Well | Health::Failed => Self::Failed,
        })
    }

    pub(super) fn at_start(error: StartError, data: &Path) -> Self {
        let level = match &error {
            StartError::Store(store) => store.unknown_level(),
            _ => None,
        };
        match level {
            Some(level) => Self::Newer { data: data.to_owned(), level },
            None => error.into(),
        }
    }

    /// Returns the exit code of the process: 2 for the configuration, 3 for refused data, 1 for
    /// other errors.
    #[must_use]
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::Unknown(_) | Self::Keys(_) | Self::Certificate(_) | Self::Authority(_) => 2,
            Self::Start(StartError::Shards { .. }) => 2,
            Self::Start(StartError::Removed) | Self::Duplicate { .. } => 3,
            Self::Start(StartError::Store(error)) => store_exit_code(error),
            Self::Start(StartError::Restore(error)) => archive_exit_code(error),
            Self::Newer { .. } | Self::Superseded { .. } | Self::OlderCopy { .. } => 3,
            _ => 1,
        }
    }
}

/// Returns the exit code of the process for an error of the data directory. 3 means that the same
/// data is refused again. After 1, a later start can succeed.
#[must_use]
pub const fn store_exit_code(error: &StoreError) -> u8 {
    match error {
        error if error.refuses_configuration() => 2,
        error if error.refuses_data() => 3,
        _ => 1,
    }
}

/// Returns the exit code of the process for an error of an archive, a backup or a restore.
#[must_use]
pub const fn archive_exit_code(error: &ArchiveError) -> u8 {
    match error {
        ArchiveError::Store(error) => store_exit_code(error),
        ArchiveError::Damaged { .. }
        | ArchiveError::DamagedContent(_)
        | ArchiveError::Newer(_)
        | ArchiveError::NewerLevel(..)
        | ArchiveError::Unfinished(_) => 3,
        ArchiveError::NothingSaved(_)
        | ArchiveError::NotEmpty(_)
        | ArchiveError::Occupied(_)
        | ArchiveError::OtherCluster(..)
        | ArchiveError::NoData(_)
        | ArchiveError::Owner(_)
        | ArchiveError::Inside(..)
        | ArchiveError::Mixed(..) => 2,
        _ => 1,
    }
}
