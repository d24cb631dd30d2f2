//! Audit logs in a backup: one file `audit-<node>.gz` for each node that ran.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use actors::archive::ArchiveError;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use hyper::Method;
use rookery::admin::NodeState;
use rookery::private_file;

use super::room::Room;
use crate::cli::admin::{ANSWER_WITHIN, AdminClient};
use crate::cli::{Failure, Outcome, cannot};

/// Saves the logs of all running nodes in a directory. A node that gives none causes a warning.
pub(crate) async fn save(admin: &AdminClient, dir: &Path, room: &Room) -> Outcome {
    let nodes = admin.cluster().await.map(|view| view.nodes).unwrap_or_default();
    for name in nodes.iter().filter(|node| node.state != NodeState::Down).map(|node| &node.name) {
        let (file, mut out, mut from) = (dir.join(format!("audit-{name}.gz")), None, 0);
        while let Some(piece) = piece(admin, name, from).await {
            room.require(piece.len() as u64)?;
            let out = match &mut out {
                Some(out) => out,
                None => {
                    let new = private_file::create(&file).map_err(cannot("write", &file))?;
                    out.insert(GzEncoder::new(new, Compression::fast()))
                }
            };
            out.write_all(&piece).map_err(cannot("write", &file))?;
            from += piece.len();
        }
        if let Some(out) = out {
            out.finish().and_then(|file| file.sync_all()).map_err(cannot("write", &file))?;
        }
    }
    Ok(())
}

async fn piece(admin: &AdminClient, node: &str, from: usize) -> Option<bytes::Bytes> {
    let path = format!("/admin/backup/audit/{node}?from={from}");
    match admin.send(Method::GET, &path, None, ANSWER_WITHIN).await {
        Ok((status, bytes)) if status.is_success() => Some(bytes).filter(|bytes| !bytes.is_empty()),
        _ => {
            eprintln!("warning: node {node} does not give its audit log");
            None
        }
    }
}

/// Reads the logs of a backup, and compares them with their checksums.
pub(crate) fn verify(dir: &Path) -> Outcome {
    all_in(dir).try_for_each(|file| {
        let damaged = ArchiveError::Damaged { file: file.clone(), why: "checksum mismatch" };
        unpack(&file, &mut io::sink()).map_err(|_| Failure::from(damaged))
    })
}

/// Writes the logs of a backup into the directory of `audit_log`. Returns the new files.
pub(crate) fn restore(dir: &Path, audit_log: &Path) -> Vec<PathBuf> {
    let write = |saved: PathBuf| {
        let name = format!("restored-{}.jsonl", saved.file_stem()?.display());
        let file = audit_log.with_file_name(name);
        let created = fs::create_dir_all(file.parent()?).and_then(|()| private_file::create(&file));
        let written = created.and_then(|mut out| unpack(&saved, &mut out));
        written.inspect_err(|error| eprintln!("warning: {}: {error}", file.display())).ok()?;
        Some(file)
    };
    all_in(dir).filter_map(write).collect()
}

fn all_in(dir: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let is_log = |entry: &fs::DirEntry| entry.file_name().to_string_lossy().starts_with("audit-");
    entries
        .filter(is_log)
        .map(|entry| entry.path())
        .filter(|path| path.extension() == Some("gz".as_ref()))
}

fn unpack(file: &Path, out: &mut impl Write) -> io::Result<()> {
    io::copy(&mut GzDecoder::new(File::open(file)?), out).map(drop)
}
