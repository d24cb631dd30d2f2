//! Tests of the disk storage.

use std::path::Path;

use bytes::Bytes;

use super::*;
use crate::ids::{Timestamp, UserId};

mod faults;
mod index;
mod placement;
#[cfg(target_os = "linux")]
mod read_errors;
mod repair;

const UNTIL: Timestamp = Timestamp(5_000);

fn open(dir: &Path) -> Disk {
    Disk::open(dir, DiskOptions::default()).unwrap()
}

fn key() -> MediaKey {
    MediaKey::of("cookie")
}

/// Returns `length` bytes without a short period.
fn content(length: usize) -> Bytes {
    (0..length as u64).map(|at| (at.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 56) as u8).collect()
}

fn sha256(bytes: &[u8]) -> [u8; 32] {
    aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, bytes).as_ref().try_into().unwrap()
}

fn plan(bytes: &[u8]) -> Plan {
    Plan { length: bytes.len() as u64, sha256: Some(sha256(bytes)), sealed: true }
}

fn upload_of(user: &str, bytes: &[u8]) -> (UploadName, FileId) {
    let (key, hash) = (key(), sha256(bytes));
    let user = UserId::parse(user).unwrap();
    (key.upload(&user, &hash, bytes.len() as u64), key.id(&hash))
}

/// Changes one byte of a stored file.
fn flip(dir: &Path, id: &FileId, at: usize) {
    let name = id.to_string();
    let path = dir.join("media/files").join(&name[..2]).join(&name);
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[at] ^= 1;
    std::fs::write(&path, bytes).unwrap();
}

async fn store(disk: &Disk, user: &str, bytes: &Bytes) -> Result<(FileId, Stored), FilesError> {
    let (name, id) = upload_of(user, bytes);
    let mut at = disk.begin(&name, plan(bytes)).await?.flushed;
    while at < bytes.len() as u64 {
        let end = bytes.len().min(at as usize + 300_000);
        at = disk.append(&name, at, bytes.slice(at as usize..end)).await?;
    }
    disk.flush(&name).await?;
    Ok((id, disk.finish(&name, &id, UNTIL).await?))
}

async fn read_all(disk: &Disk, id: &FileId) -> Result<Bytes, FilesError> {
    let (reader, mut all) = (disk.reader(id).await?, Vec::new());
    while (all.len() as u64) < reader.stored().size {
        all.extend_from_slice(&reader.read(all.len() as u64, 400_000).await?);
    }
    Ok(all.into())
}

#[tokio::test]
async fn an_upload_is_stored_and_read_back() {
    let dir = tempfile::tempdir().unwrap();
    let disk = open(dir.path());
    for length in [0, 1, BLOCK_BYTES, 3 * BLOCK_BYTES + 77] {
        let bytes = content(length);
        let (id, stored) = store(&disk, "ann", &bytes).await.unwrap();
        assert_eq!((stored.size, stored.until, stored.sealed), (length as u64, UNTIL, true));
        assert_eq!(read_all(&disk, &id).await.unwrap(), bytes);
        assert_eq!(disk.stored(&id).await.unwrap(), Some(stored));
    }
    assert_eq!(disk.totals().files, 4);
    assert_eq!(std::fs::read_dir(dir.path().join("media/in")).unwrap().count(), 0);
}

#[tokio::test]
async fn a_client_continues_after_a_new_start() {
    let (dir, bytes) = (tempfile::tempdir().unwrap(), content(2 * BLOCK_BYTES + 40));
    let (name, id) = upload_of("ann", &bytes);
    let disk = open(dir.path());
    disk.begin(&name, plan(&bytes)).await.unwrap();
    let half = BLOCK_BYTES as u64 + 7;
    disk.append(&name, 0, bytes.slice(..half as usize)).await.unwrap();
    assert_eq!(disk.progress(&name).await.unwrap().unwrap().flushed, half);
    assert_eq!(disk.flush(&name).await.unwrap(), half);
    drop(disk);

    let disk = open(dir.path());
    assert_eq!(disk.begin(&name, plan(&bytes)).await.unwrap().flushed, half);
    let gap = disk.append(&name, half + 1, bytes.slice(half as usize + 1..)).await;
    assert!(matches!(gap, Err(FilesError::Gap { end, .. }) if end == half), "{gap:?}");
    let early = disk.finish(&name, &id, UNTIL).await;
    assert!(matches!(early, Err(FilesError::Incomplete { .. })), "{early:?}");
    // Bytes that the upload has are skipped.
    disk.append(&name, half - 5, bytes.slice(half as usize - 5..)).await.unwrap();
    assert_eq!(disk.received(&name, half - 2, 9).await.unwrap(), bytes[half as usize - 2..][..9]);
    let too_long = disk.append(&name, bytes.len() as u64, content(1)).await;
    assert!(matches!(too_long, Err(FilesError::TooLong { .. })), "{too_long:?}");
    disk.finish(&name, &id, UNTIL).await.unwrap();
    assert_eq!(read_all(&disk, &id).await.unwrap(), bytes);
}

#[tokio::test]
async fn a_wrong_hash_stores_nothing_and_deletes_the_upload() {
    let (dir, bytes) = (tempfile::tempdir().unwrap(), content(1_000));
    let (disk, (name, id)) = (open(dir.path()), upload_of("ann", &bytes));
    disk.begin(&name, plan(&bytes)).await.unwrap();
    disk.append(&name, 0, vec![7; 1_000].into()).await.unwrap();
    let wrong = disk.finish(&name, &id, UNTIL).await;
    assert!(matches!(wrong, Err(FilesError::WrongHash)), "{wrong:?}");
    assert_eq!(disk.stored(&id).await.unwrap(), None);
    assert_eq!(disk.progress(&name).await.unwrap(), None);
}

#[tokio::test]
async fn simultaneous_uploads_of_one_file_leave_one_copy() {
    let (dir, bytes) = (tempfile::tempdir().unwrap(), content(BLOCK_BYTES + 1));
    let disk = open(dir.path());
    let uploads: Vec<_> = (0..10)
        .map(|user| {
            let (disk, bytes) = (disk.clone(), bytes.clone());
            tokio::spawn(async move { store(&disk, &format!("user{user}"), &bytes).await.unwrap() })
        })
        .collect();
    let mut ids = Vec::new();
    for upload in uploads {
        ids.push(upload.await.unwrap());
    }
    ids.dedup();
    assert_eq!(ids.len(), 1);
    assert_eq!(disk.totals(), Totals { files: 1, bytes: bytes.len() as u64, damaged: 0 });
    assert_eq!(std::fs::read_dir(dir.path().join("media/in")).unwrap().count(), 0);
    assert_eq!(read_all(&disk, &ids[0].0).await.unwrap(), bytes);
}

#[tokio::test]
async fn an_expiry_date_never_moves_backwards() {
    let (dir, bytes) = (tempfile::tempdir().unwrap(), content(10));
    let disk = open(dir.path());
    let (id, _) = store(&disk, "ann", &bytes).await.unwrap();
    assert_eq!(disk.keep(&id, Timestamp(1)).await.unwrap().until, UNTIL);
    assert_eq!(disk.keep(&id, Timestamp(9_000)).await.unwrap().until.0, 9_000);
    assert_eq!(store(&disk, "bob", &bytes).await.unwrap().1.until.0, 9_000);
    assert_eq!(open(dir.path()).stored(&id).await.unwrap().unwrap().until.0, 9_000);
}

#[tokio::test]
async fn damage_is_reported_and_never_read() {
    let (dir, bytes) = (tempfile::tempdir().unwrap(), content(3 * BLOCK_BYTES));
    let disk = open(dir.path());
    let (id, _) = store(&disk, "ann", &bytes).await.unwrap();
    flip(dir.path(), &id, BLOCK_BYTES + 500_000);
    let reader = disk.reader(&id).await.unwrap();
    assert_eq!(reader.read(0, 10).await.unwrap(), bytes[..10]);
    for _ in 0..2 {
        let damaged = reader.read(BLOCK_BYTES as u64, 10).await;
        assert!(matches!(damaged, Err(FilesError::Damaged { .. })), "{damaged:?}");
    }
    assert!(matches!(disk.stored(&id).await, Err(FilesError::Damaged { .. })));
    assert_eq!(disk.totals().damaged, 1);
    // A new upload replaces the copy. The old reader does not affect it.
    store(&disk, "ann", &bytes).await.unwrap();
    reader.read(BLOCK_BYTES as u64, 10).await.unwrap_err();
    assert_eq!(disk.totals().damaged, 1);
    assert_eq!(read_all(&disk, &id).await.unwrap(), bytes);
}

#[tokio::test]
async fn a_full_disk_refuses_uploads() {
    let dir = tempfile::tempdir().unwrap();
    let options = DiskOptions { free_min: u64::MAX / 2, ..DiskOptions::default() };
    let disk = Disk::open(dir.path(), options).unwrap();
    let full = store(&disk, "ann", &content(10)).await;
    assert!(matches!(full, Err(FilesError::Full { .. })), "{full:?}");
    assert!(!disk.summary().await.unwrap().has_space);
}

/// Makes a file look as if its last change was two days ago.
fn age(file: &Path) {
    let past = std::time::SystemTime::UNIX_EPOCH
        + std::time::Duration::from_millis(crate::clock::wall().0 - 2 * 24 * 60 * 60 * 1000);
    std::fs::File::options().write(true).open(file).unwrap().set_modified(past).unwrap();
}

#[tokio::test]
async fn abandoned_uploads_and_files_without_a_record_are_deleted_after_a_day() {
    let (dir, bytes) = (tempfile::tempdir().unwrap(), content(100));
    let disk = open(dir.path());
    let (old, fresh) = (upload_of("ann", &bytes).0, upload_of("bob", &bytes).0);
    for name in [&old, &fresh] {
        disk.begin(name, plan(&bytes)).await.unwrap();
        disk.append(name, 0, bytes.slice(..50)).await.unwrap();
    }
    let (id, _) = store(&disk, "cid", &content(200)).await.unwrap();
    let files = dir.path().join("media/files").join(&id.to_string()[..2]);
    let lost = ["b".repeat(32), "c".repeat(32)];
    for name in &lost {
        std::fs::write(files.join(name), "rest").unwrap();
    }
    for file in [files.join(&lost[0]), files.join(id.to_string())] {
        age(&file);
    }
    age(&dir.path().join("media/in").join(old.as_str()));
    disk.clean(Timestamp(0)).await.unwrap();
    assert_eq!(disk.progress(&old).await.unwrap(), None);
    assert!(disk.progress(&fresh).await.unwrap().is_some());
    assert!(!files.join(&lost[0]).exists() && files.join(&lost[1]).exists());
    assert_eq!(read_all(&disk, &id).await.unwrap(), content(200));
}

#[tokio::test]
async fn damaged_copies_are_deleted_only_when_the_file_has_expired() {
    let (dir, bytes) = (tempfile::tempdir().unwrap(), content(100));
    let disk = open(dir.path());
    let (id, _) = store(&disk, "ann", &bytes).await.unwrap();
    flip(dir.path(), &id, 3);
    disk.read(&id, 0, 1).await.unwrap_err();
    disk.clean(UNTIL).await.unwrap();
    assert!(matches!(disk.stored(&id).await, Err(FilesError::Damaged { .. })));
    disk.clean(Timestamp(UNTIL.0 + 1)).await.unwrap();
    assert_eq!(disk.stored(&id).await.unwrap(), None);
}

#[tokio::test]
async fn a_leftover_name_of_a_stored_file_is_never_written() {
    let (dir, bytes) = (tempfile::tempdir().unwrap(), content(100));
    let disk = open(dir.path());
    let (id, _) = store(&disk, "ann", &bytes).await.unwrap();
    // The node stopped after it had deleted the plan of the upload, but not its file.
    let (name, text) = (upload_of("ann", &bytes).0, id.to_string());
    let media = dir.path().join("media");
    let stored = media.join("files").join(&text[..2]).join(&text);
    std::fs::hard_link(stored, media.join("in").join(name.as_str())).unwrap();
    disk.begin(&name, plan(&bytes)).await.unwrap();
    disk.append(&name, 0, vec![7; 50].into()).await.unwrap();
    assert_eq!(read_all(&disk, &id).await.unwrap(), bytes);
}

#[tokio::test]
async fn the_cache_is_a_separate_storage() {
    let (dir, bytes) = (tempfile::tempdir().unwrap(), content(100));
    let disk = open(dir.path());
    let cache = disk.cache().unwrap();
    let (id, _) = store(&cache, "ann", &bytes).await.unwrap();
    assert_eq!(read_all(&cache, &id).await.unwrap(), bytes);
    assert_eq!((cache.totals().files, disk.totals().files), (1, 0));
    assert_eq!(disk.stored(&id).await.unwrap(), None);
    assert!(dir.path().join("media/edge/files").join(&id.to_string()[..2]).exists());
    store(&disk, "ann", &bytes).await.unwrap();
    cache.drop_copy(&id).await.unwrap();
    assert_eq!(read_all(&disk, &id).await.unwrap(), bytes);
}
