//! `rookery files lost --from`: brings lost files back from backups, while the cluster runs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use actors::archive::{ArchiveError, FilePool, Snapshot};
use actors::files::{DIRECTORIES, FileId, Stored};
use futures_util::{StreamExt as _, stream};
use hyper::{Method, StatusCode};
use rookery::media::{LostFiles, RECOVERY_PIECE_MAX};
use serde_json::json;

use crate::cli::admin::{AdminClient, other_version, parse};
use crate::cli::backups::place::Place;
use crate::cli::backups::schedule;
use crate::cli::backups::source::Source;
use crate::cli::output::{plural, progress};
use crate::cli::{Failure, Outcome, say};

const LOST: &str = "/admin/media/lost";
/// Number of files that are sent at the same time. Each needs up to 8 MiB of memory.
const AT_ONCE: usize = 4;

/// Lost files that the backups list, each with the pool that has its content.
type Saved = BTreeMap<FileId, (Stored, FilePool)>;

/// Result for one file.
enum Recovery {
    Restored,
    /// The file is deleted, expired or blocked.
    Gone,
    /// The copy in the backup cannot be used, for this reason.
    Damaged(String),
}

/// Restores the lost files that the backups at a place have.
pub(super) async fn run(client: &AdminClient, place: &Path, json: bool) -> Outcome {
    let bucket = match Place::of(place)? {
        // Without the secrets of the nightly backup, the command asks for them.
        Place::Bucket(_) => schedule::read(client).await.ok().flatten().and_then(|it| it.bucket),
        Place::Directory(_) => None,
    };
    let source = Source::open(place, bucket.as_ref()).await?;
    recover(client, &source, json).await.map_err(|failure| source.explained(failure))
}

async fn recover(client: &AdminClient, source: &Source, json: bool) -> Outcome {
    let saved = find(source, &lost(client).await?)?;
    let restores = stream::iter(&saved)
        .map(async |(id, (stored, pool))| (*id, restore(client, source, id, stored, pool).await));
    let (mut restores, mut show) =
        (restores.buffered(AT_ONCE), progress::line("restoring", "files"));
    let (mut restored, mut gone, mut damaged) = (Vec::new(), Vec::new(), Vec::new());
    while let Some((id, recovery)) = restores.next().await {
        match recovery? {
            Recovery::Restored => restored.push(id.to_string()),
            Recovery::Gone => gone.push(id.to_string()),
            Recovery::Damaged(why) => {
                eprintln!("warning: file {id} is not restored: {why}");
                damaged.push(id.to_string());
            }
        }
        show((restored.len() + gone.len() + damaged.len()) as u64, saved.len() as u64);
    }
    let LostFiles { count, files } = parse(client.call(Method::GET, LOST, None).await?)?;
    if json {
        say(json!({
            "restored": restored, "gone": gone, "damaged": damaged, "count": count, "files": files,
        }));
    } else {
        say(format_args!("{} restored", plural(restored.len(), "file")));
        if !gone.is_empty() {
            say(format_args!(
                "{} left out: deleted, expired or blocked",
                plural(gone.len(), "file")
            ));
        }
    }
    if count == 0 {
        return Ok(());
    }
    Err(Failure::new(format!(
        "{} still lost, because these backups have no usable copy\n  to do: name other backups, or \
         accept the loss with `rookery files lost --forget`",
        plural(count as usize, "file")
    )))
}

/// Returns all files without a copy, including those whose loss was accepted.
async fn lost(client: &AdminClient) -> Result<BTreeSet<FileId>, Failure> {
    let mut ids = BTreeSet::<FileId>::new();
    loop {
        let after = ids.last().map(|id| format!("&after={id}")).unwrap_or_default();
        let path = format!("{LOST}?forgotten=true{after}");
        let page: LostFiles = parse(client.call(Method::GET, &path, None).await?)?;
        let before = ids.len();
        for file in &page.files {
            ids.insert(file.id.parse().map_err(other_version)?);
        }
        if ids.len() == before || ids.len() as u64 >= page.count {
            return Ok(ids);
        }
    }
}

/// Looks for the files in all backups. Fails only if no backup can be read.
fn find(source: &Source, lost: &BTreeSet<FileId>) -> Result<Saved, Failure> {
    let mut saved = Saved::new();
    let search = |dir: &PathBuf| add_listed(dir, lost, &mut saved).err();
    let errors: Vec<ArchiveError> = source.all.iter().filter_map(search).collect();
    let is_hopeless = errors.len() == source.all.len();
    for error in errors {
        if is_hopeless {
            return Err(error.into());
        }
        eprintln!("warning: a backup is left out: {}", source.explained(error.into()).message);
    }
    Ok(saved)
}

fn add_listed(dir: &Path, lost: &BTreeSet<FileId>, saved: &mut Saved) -> Result<(), ArchiveError> {
    let snapshot = Snapshot::open(dir)?;
    let (mut list, pool) = (snapshot.file_list()?, snapshot.pool());
    for prefix in 0..DIRECTORIES {
        for (id, stored) in list.directory(prefix)?.into_iter().filter(|it| lost.contains(&it.0)) {
            let (known, _) = saved.entry(id).or_insert_with(|| (stored, pool.clone()));
            *known = known.merged(stored);
        }
    }
    Ok(())
}

async fn restore(
    client: &AdminClient,
    source: &Source,
    id: &FileId,
    stored: &Stored,
    pool: &FilePool,
) -> Result<Recovery, Failure> {
    if stored.blocked {
        return Ok(Recovery::Gone);
    }
    let content = pool.path(id);
    source.provide(id, stored, &content).await?;
    let recovery = send(client, id, stored.size, &content).await;
    source.release(&content);
    recovery
}

/// Sends the content of a file. The nodes compare it with its hash.
async fn send(
    client: &AdminClient,
    id: &FileId,
    size: u64,
    content: &Path,
) -> Result<Recovery, Failure> {
    let mut from = 0;
    loop {
        let piece = match read_piece(content, from) {
            Ok(piece) => piece,
            Err(error) => {
                let why = format!("its copy in the backup cannot be read: {error}");
                return Ok(Recovery::Damaged(why));
            }
        };
        let length = piece.len() as u64;
        let path = format!("/admin/media/{id}/content?from={from}");
        from += length;
        match client.upload(&path, piece.into()).await? {
            (StatusCode::CREATED, _) => return Ok(Recovery::Restored),
            (StatusCode::GONE, _) => return Ok(Recovery::Gone),
            (StatusCode::NO_CONTENT, _) if length > 0 && from < size => {}
            (StatusCode::NO_CONTENT | StatusCode::BAD_REQUEST, _) => {
                return Ok(Recovery::Damaged("its copy in the backup is damaged".to_owned()));
            }
            (status, body) => return Err(client.refusal(status, &body)),
        }
    }
}

fn read_piece(content: &Path, from: u64) -> io::Result<Vec<u8>> {
    let (mut file, mut piece) = (File::open(content)?, Vec::new());
    file.seek(SeekFrom::Start(from))?;
    file.take(RECOVERY_PIECE_MAX as u64).read_to_end(&mut piece)?;
    Ok(piece)
}
