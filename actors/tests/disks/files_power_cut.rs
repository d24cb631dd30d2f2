//! Power cut: stored files, and the confirmed bytes of uploads, survive a sudden loss of power.

use std::collections::BTreeMap;
use std::path::Path;

use actors::files::{Disk, DiskOptions, MediaKey, Plan, UploadName};
use actors::ids::{Timestamp, UserId};
use bytes::Bytes;

use crate::device::{DIR, Device, child, lines};

/// Number of stored files before the power cut.
const FILES: u64 = 25;
const UNTIL: Timestamp = Timestamp(5);

/// Returns the content of a file. Some are longer than a flush of 8 MiB.
fn content(number: u64) -> Bytes {
    let length = if number.is_multiple_of(10) { 9 << 20 } else { 1 + number * 7_001 };
    (0..length).map(|at| ((at * (number + 3)) >> 5) as u8).collect()
}

fn upload(number: u64) -> (UploadName, Plan) {
    let (content, user) = (content(number), UserId::parse("ann").unwrap());
    let sha256 = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, &content);
    let sha256 = sha256.as_ref().try_into().unwrap();
    let plan = Plan { length: content.len() as u64, sha256: Some(sha256), sealed: true };
    (MediaKey::of("cookie").upload(&user, &sha256, plan.length), plan)
}

#[tokio::test]
async fn confirmed_bytes_and_files_survive_a_power_cut() {
    let Some(device) = Device::new() else { return };
    let mut child =
        child("files_power_cut::child_process_stores_files_until_killed", &device.mount, "files");
    let output = lines(&mut child);
    let mut confirmed: BTreeMap<u64, u64> = BTreeMap::new();
    let mut take = |line: &str| {
        let mut numbers = line.strip_prefix("F ")?.split(' ').map(|number| number.parse().ok());
        confirmed.insert(numbers.next()??, numbers.next()??);
        Some(confirmed.len() as u64)
    };
    while take(&output.recv_timeout(testbase::PATIENCE).unwrap()) < Some(FILES) {}
    let device = device.cut(child);
    for line in output.iter() {
        take(&line);
    }

    let disk = Disk::open(&device.mount, DiskOptions::default()).unwrap();
    for (number, bytes) in confirmed {
        let (name, plan) = upload(number);
        let id = MediaKey::of("cookie").id(&plan.sha256.unwrap());
        if bytes < plan.length {
            let progress = disk.progress(&name).await.unwrap();
            let is_stored = disk.stored(&id).await.unwrap().is_some();
            assert!(is_stored || progress.unwrap().flushed >= bytes, "file {number}");
            continue;
        }
        let (reader, expected) = (disk.reader(&id).await.unwrap(), content(number));
        for at in (0..expected.len()).step_by(1 << 20) {
            let found = reader.read(at as u64, 1 << 20).await.unwrap();
            assert_eq!(found, expected[at..expected.len().min(at + (1 << 20))], "file {number}");
        }
    }
}

/// Entry point of the child process: stores files until it is killed. Does nothing in other test
/// runs.
#[tokio::test]
async fn child_process_stores_files_until_killed() {
    let Some(dir) = std::env::var_os(DIR) else { return };
    let disk = Disk::open(Path::new(&dir), DiskOptions::default()).unwrap();
    for number in 1.. {
        let ((name, plan), content) = (upload(number), content(number));
        disk.begin(&name, plan).await.unwrap();
        let half = content.len() / 2;
        disk.append(&name, 0, content.slice(..half)).await.unwrap();
        confirm(number, disk.flush(&name).await.unwrap());
        disk.append(&name, half as u64, content.slice(half..)).await.unwrap();
        let id = MediaKey::of("cookie").id(&plan.sha256.unwrap());
        disk.finish(&name, &id, UNTIL).await.unwrap();
        confirm(number, plan.length);
    }
}

#[expect(clippy::print_stdout, reason = "the parent process reads the output")]
fn confirm(number: u64, bytes: u64) {
    println!("\nF {number} {bytes}");
}
