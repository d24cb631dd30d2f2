//! Fault injection: steps of the disk writes, at which tests stop a node.
//!
//! Each flush and each rename has a step directly before it. A test names one, and the node fails
//! there. In production no step is set.

use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::FilesError;

macro_rules! steps {
    ($($(#[$doc:meta])* $step:ident = $name:literal,)*) => {
        /// Moment directly before a flush, a rename or a deletion.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Step {
            $($(#[$doc])* $step,)*
        }

        impl Step {
            /// All steps, in the order of an upload.
            pub const ALL: &[Self] = &[$(Self::$step,)*];

            /// Returns the name of the step in settings of tests.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$step => $name,)*
                }
            }
        }
    };
}

steps! {
    /// The description of an upload is written, but not flushed.
    FlushPlan = "flush_plan",
    /// The directory of uploads has a new entry, which is not flushed.
    FlushUploads = "flush_uploads",
    /// Received bytes are written, but not flushed.
    FlushData = "flush_data",
    /// The complete upload is flushed, but has no name among the stored files.
    LinkFile = "link_file",
    /// The record of a stored file is written under its temporary name, but not flushed.
    FlushRecord = "flush_record",
    /// The record is flushed, but has its temporary name.
    RenameRecord = "rename_record",
    /// File and record have their names, but the directory is not flushed.
    FlushDirectory = "flush_directory",
    /// The file is stored, and its upload still exists.
    DeleteUpload = "delete_upload",
    /// A copy is known to be damaged, but not set aside.
    SetAside = "set_aside",
}

impl FromStr for Step {
    type Err = ();

    fn from_str(name: &str) -> Result<Self, ()> {
        Self::ALL.iter().copied().find(|step| step.name() == name).ok_or(())
    }
}

/// Failure that a test has planned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The process ends at this step, as after `kill -9`. Only in debug builds.
    Abort(Step),
    /// This step and all later ones fail, so that a test in the same process can open the directory
    /// again.
    Stop(Step),
}

/// Planned failure of one storage, and whether it has happened.
#[derive(Clone, Default)]
pub(super) struct Faults {
    planned: Option<Fault>,
    stopped: Arc<AtomicBool>,
}

impl Faults {
    pub(super) fn new(planned: Option<Fault>) -> Self {
        Self { planned, stopped: Arc::default() }
    }

    /// Fails if a test has planned it for this step, or if the storage has failed before.
    pub(super) fn pass(&self, step: Step) -> Result<(), FilesError> {
        match self.planned {
            None => return Ok(()),
            #[cfg(debug_assertions)]
            Some(Fault::Abort(at)) if at == step => std::process::abort(),
            Some(Fault::Stop(at)) if at == step => self.stopped.store(true, Ordering::Relaxed),
            Some(_) => {}
        }
        if self.stopped.load(Ordering::Relaxed) { Err(FilesError::Stopped) } else { Ok(()) }
    }
}
