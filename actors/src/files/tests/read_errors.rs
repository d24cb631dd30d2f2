//! Read errors: only a lasting `EIO` on a working disk counts as damage.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use tempfile::TempDir;

use super::*;

/// Disk with one stored file.
struct Scene {
    dir: TempDir,
    disk: Disk,
    id: FileId,
}

impl Scene {
    async fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let disk = open(dir.path());
        let (id, stored) = store(&disk, "ann", &content(100)).await.unwrap();
        disk.remember(&id, stored).await.unwrap();
        Self { dir, disk, id }
    }

    fn record(&self) -> PathBuf {
        self.disk.copies.path(&self.id).with_extension("is")
    }

    fn catalogue(&self) -> PathBuf {
        self.dir.path().join("catalogue").join(directory_name(self.id.prefix()))
    }

    /// Makes each read of a file fail with `EIO`: no process has memory at address 0.
    fn break_reads(&self, file: &Path) {
        fs::rename(file, self.dir.path().join("intact")).unwrap();
        symlink("/proc/self/mem", file).unwrap();
    }

    fn heal(&self, file: &Path) {
        fs::rename(self.dir.path().join("intact"), file).unwrap();
    }

    async fn check(&self) -> Checked {
        let mut checked = self.disk.check(self.id.prefix()).await.unwrap();
        self.disk.retry_failed(&mut checked).await;
        checked
    }
}

#[tokio::test]
async fn a_lasting_read_error_sets_the_copy_aside() {
    let scene = Scene::new().await;
    let Scene { disk, id, .. } = &scene;
    scene.break_reads(&scene.record());
    assert!(matches!(disk.read(id, 0, 1).await, Err(FilesError::Disk { .. })));
    assert_eq!(disk.totals().damaged, 0);
    disk.retry_suspects().await.unwrap();
    assert!(matches!(disk.stored(id).await, Err(FilesError::Damaged { .. })));
    assert_eq!(disk.totals().damaged, 1);
    disk.clean(Timestamp(0)).await.unwrap();
    store(disk, "ann", &content(100)).await.unwrap();
    assert_eq!(read_all(disk, id).await.unwrap(), content(100));
}

#[tokio::test]
async fn a_passing_read_error_is_no_damage() {
    let scene = Scene::new().await;
    scene.break_reads(&scene.record());
    let mut checked = scene.disk.check(scene.id.prefix()).await.unwrap();
    assert_eq!((checked.files, checked.failed.len()), (0, 1));
    scene.heal(&scene.record());
    scene.disk.retry_failed(&mut checked).await;
    assert_eq!((checked.files, checked.bytes, checked.failed.len()), (1, 100, 0));
    assert_eq!(scene.disk.totals().damaged, 0);
}

#[tokio::test]
async fn a_read_error_of_a_disk_that_cannot_write_is_no_damage() {
    let scene = Scene::new().await;
    scene.break_reads(&scene.record());
    fs::create_dir(scene.dir.path().join("media/damaged/probe")).unwrap();
    assert_eq!((scene.check().await.failed.len(), scene.disk.totals().damaged), (1, 0));
    scene.heal(&scene.record());
    assert_eq!(scene.check().await.files, 1);
}

#[tokio::test]
async fn another_error_or_a_missing_mount_is_no_damage() {
    let scene = Scene::new().await;
    // A loop of links refuses each user, unlike a wrong permission.
    let (path, intact) = (scene.disk.copies.path(&scene.id), scene.dir.path().join("intact"));
    fs::rename(&path, intact).unwrap();
    symlink(&path, &path).unwrap();
    assert_eq!(scene.check().await.failed.len(), 1);
    scene.heal(&path);

    let (media, away) = (scene.dir.path().join("media"), scene.dir.path().join("away"));
    fs::rename(&media, &away).unwrap();
    assert_eq!(scene.check().await.files, 0);
    fs::rename(&away, &media).unwrap();
    assert_eq!((scene.check().await.files, scene.disk.totals().damaged), (1, 0));
}

#[tokio::test]
async fn only_a_lasting_read_error_empties_a_part_of_the_catalogue() {
    let scene = Scene::new().await;
    let (disk, prefix) = (&scene.disk, scene.id.prefix());
    for lasts in [false, true] {
        scene.break_reads(&scene.catalogue());
        disk.known(prefix).await.unwrap_err();
        if !lasts {
            scene.heal(&scene.catalogue());
        }
        disk.retry_suspects().await.unwrap();
        assert_eq!(disk.known(prefix).await.unwrap().is_empty(), lasts);
        assert_eq!(disk.summary().await.unwrap().catalogue[usize::from(prefix)] == 0, lasts);
    }
}
