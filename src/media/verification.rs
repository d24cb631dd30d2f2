//! Verification: reads all files of this node at full speed, when an operator asks for it.
//!
//! The progress is only in memory. After a restart, the node reports that it has no request.

use std::sync::Arc;

use actors::files::{Checked, DIRECTORIES, Disk, FilesError};
use serde::{Deserialize, Serialize};
use tokio::sync::{Notify, watch};
use utoipa::ToSchema;

/// Verification of the files of one node. Nodes send it to each other as JSON.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct NodeVerification {
    /// Name of the node.
    pub name: String,
    /// State of the verification.
    pub state: VerificationState,
    /// Number of directories that the node has gone through, up to 1,024.
    pub directories: u16,
    /// Number of intact files that the node has read.
    pub files: u64,
    /// Size of the intact files, in bytes.
    pub bytes: u64,
    /// Number of damaged copies that the node has set aside during this verification.
    pub damaged: u64,
    /// Number of damaged copies since the start of the node, including replaced ones.
    pub found: u64,
    /// Number of copies that the node could not read, although no damage is proven.
    pub unreadable: u64,
    /// First error that has kept the node from reading a file, or from answering.
    pub error: Option<String>,
}

/// State of the verification of one node's files.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum VerificationState {
    /// The node has had no request since its start.
    #[default]
    Idle,
    /// The node is reading its files.
    Reading,
    /// The node has finished.
    Done,
    /// The port for files of the node does not answer.
    Silent,
}

/// Progress of one pass through all files.
type Pass = watch::Sender<NodeVerification>;

/// Verifier of this node.
pub(super) struct Verifier {
    disk: Disk,
    /// Newest pass.
    pass: watch::Sender<Pass>,
    /// Signal that ends the pause before the next repair.
    repair: Arc<Notify>,
}

impl Verifier {
    pub(super) fn new(disk: Disk, repair: Arc<Notify>) -> Self {
        Self { disk, pass: watch::Sender::default(), repair }
    }

    /// Begins a pass. A running one ends, because its files can have changed since it read them.
    pub(super) fn begin(&self) {
        let state = VerificationState::Reading;
        self.pass.send_replace(Pass::new(NodeVerification { state, ..Default::default() }));
    }

    /// Returns the progress of the newest pass, without the name of the node.
    pub(super) fn progress(&self) -> NodeVerification {
        let progress = self.pass.borrow().borrow().clone();
        NodeVerification { found: self.disk.totals().damaged, ..progress }
    }

    /// Carries out the passes. Never returns.
    pub(super) async fn run(&self) {
        let mut passes = self.pass.subscribe();
        loop {
            let pass = passes.borrow_and_update().clone();
            let is_due = pass.borrow().state == VerificationState::Reading;
            tokio::select! {
                () = self.read_all(&pass), if is_due => {}
                _begun = passes.changed() => {}
            }
        }
    }

    async fn read_all(&self, pass: &Pass) {
        let (damaged_before, mut all) = (self.disk.totals().damaged, Checked::default());
        let mut error = None;
        for directory in 0..DIRECTORIES {
            match self.disk.check(directory).await {
                Ok(checked) => all.extend(checked),
                Err(fatal @ (FilesError::Hung | FilesError::Stopped)) => {
                    error = Some(fatal);
                    break;
                }
                Err(other) => error = error.or(Some(other)),
            }
            pass.send_modify(|it| {
                (it.directories, it.files, it.bytes) = (directory + 1, all.files, all.bytes);
            });
        }
        self.disk.retry_failed(&mut all).await;
        let error = error.as_ref().or(all.failed.first().map(|(_, error)| error));
        let damaged = self.disk.totals().damaged - damaged_before;
        let (files, unreadable) = (all.files, all.failed.len() as u64);
        tracing::info!(files, damaged, unreadable, "files verified");
        pass.send_modify(|it| {
            (it.files, it.bytes, it.damaged, it.unreadable) =
                (files, all.bytes, damaged, unreadable);
            (it.state, it.error) = (VerificationState::Done, error.map(ToString::to_string));
        });
        self.repair.notify_one();
    }
}
