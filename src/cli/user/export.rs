//! `rookery user export`: saves the data that the cluster has about one account.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use actors::files::FileId;
use hyper::{Method, StatusCode};
use rookery::rest::{FileState, UserFile};
use serde_json::json;

use super::departure::{self, WITHOUT_OWNER};
use crate::cli::admin::user_name::path_of;
use crate::cli::admin::{ANSWER_WITHIN, AdminClient, other_version};
use crate::cli::output::plural;
use crate::cli::{Failure, Outcome, say};

/// Arguments of `rookery user export`.
#[derive(clap::Args)]
pub(super) struct Export {
    /// Name of the user.
    user: String,
    /// New file for the JSON Lines [default: standard output].
    #[arg(long, value_name = "FILE")]
    to: Option<PathBuf>,
    /// Also save the files that the user has uploaded in this folder, named by their ids.
    #[arg(long, value_name = "FOLDER")]
    files_to: Option<PathBuf>,
}

/// Private file that gets its name when it is complete.
struct Draft {
    file: File,
    path: PathBuf,
    target: PathBuf,
}

impl Export {
    pub(super) async fn run(self, client: &AdminClient, json: bool) -> Outcome {
        let Self { user, to, files_to } = self;
        let path = path_of(&user)?;
        if let Some(to) = to.as_ref().filter(|to| to.exists()) {
            return Err(Failure::configuration(format!(
                "{} exists; name a new file",
                to.display()
            )));
        }
        let (mut draft, mut stdout) = (to.as_deref().map(Draft::create).transpose()?, io::stdout());
        let out: &mut dyn Write = match &mut draft {
            Some(draft) => &mut draft.file,
            None => &mut stdout,
        };
        let name = to.as_deref().unwrap_or(Path::new("standard output"));
        let mut write = |bytes: &[u8]| out.write_all(bytes).map_err(not_written(name));
        client.download(&format!("{path}/export"), &mut write).await?;
        let mut files = departure::files(client, Method::GET, &format!("{path}/files?")).await?;
        files.retain(|file| file.state != FileState::Deleting);
        for file in &files {
            let line = json!({"type": "file", "id": file.id, "size": file.size});
            write(format!("{line}\n").as_bytes())?;
            if let Some(folder) = &files_to {
                save(client, file, folder).await?;
            }
        }
        draft.map(Draft::finish).transpose()?;
        if json && to.is_some() {
            say(json!({"user": user, "done": "exported", "files": files.len()}));
            return Ok(());
        }
        let listed = plural(files.len(), "uploaded file");
        eprintln!("user {user} exported to {}, with a list of {listed}", name.display());
        eprintln!("encrypted messages and files stay encrypted\n{WITHOUT_OWNER}");
        Ok(())
    }
}

impl Draft {
    fn create(target: &Path) -> Result<Self, Failure> {
        let mut path = target.as_os_str().to_owned();
        path.push(".unfinished");
        // A killed command leaves its draft.
        let _usually_missing = fs::remove_file(&path);
        let file = File::options().write(true).create_new(true).mode(0o600).open(&path);
        Ok(Self {
            file: file.map_err(not_written(target))?,
            path: path.into(),
            target: target.into(),
        })
    }

    fn finish(self) -> Outcome {
        let finish = || {
            self.file.sync_all()?;
            fs::rename(&self.path, &self.target)?;
            let target = std::path::absolute(&self.target)?;
            File::open(target.parent().unwrap_or(&target))?.sync_all()
        };
        finish().map_err(not_written(&self.target))
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        let _missing_if_finished = fs::remove_file(&self.path);
    }
}

/// Saves the content of a file, or reports that the cluster has none.
async fn save(client: &AdminClient, file: &UserFile, folder: &Path) -> Outcome {
    let id: FileId = file.id.parse().map_err(other_version)?;
    DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(not_written(folder))?;
    let (mut draft, mut at) = (Draft::create(&folder.join(&file.id))?, 0);
    while at < file.size {
        let path = format!("/admin/backup/files/{id}?from={at}");
        let (status, piece) = client.send(Method::GET, &path, None, ANSWER_WITHIN).await?;
        if matches!(status, StatusCode::NOT_FOUND | StatusCode::GONE) {
            eprintln!("file {id} not saved: it is expired, blocked or lost");
            return Ok(());
        }
        if !status.is_success() || piece.is_empty() {
            return Err(client.refusal(status, &piece));
        }
        draft.file.write_all(&piece).map_err(not_written(folder))?;
        at += piece.len() as u64;
    }
    draft.finish()
}

fn not_written(path: &Path) -> impl Fn(io::Error) -> Failure {
    move |error| Failure::new(format!("cannot write {}: {error}", path.display()))
}
