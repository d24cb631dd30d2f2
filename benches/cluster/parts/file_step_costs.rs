//! File step costs: CPU time of the steps that every upload or download needs.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;

use actors::clock;
use aws_lc_rs::digest::{Context as Hash, SHA256};
use rustix::time::{ClockId, clock_gettime};
use xxhash_rust::xxh3::xxh3_64;

use crate::Stage;
use crate::figures::{Columns, Figure};

const MIB: usize = 1 << 20;
/// Size of the file in MiB.
const FILE_MIB: usize = 256;
/// Number of MiB between two flushes, as in a node.
const FLUSH_MIB: usize = 8;

/// Measures all steps.
pub(super) async fn figures(stage: &Stage) -> anyhow::Result<Vec<Figure>> {
    let mut columns = Columns::default();
    for run in 0..stage.runs {
        stage.say(&format!("run {}: steps of a file", run + 1));
        let out = stage.out.clone();
        columns.push(&tokio::task::spawn_blocking(move || steps(&out)).await??);
    }
    let whats = [
        ("SHA-256, CPU time for each MiB", "µs"),
        ("copy over loopback, CPU time of both ends for each MiB", "µs"),
        ("write with fdatasync after 8 MiB, CPU time for each MiB", "µs"),
        ("the same, speed", "MiB/s"),
        ("read from the page cache with a checksum, CPU time for each MiB", "µs"),
    ];
    let figure = |(at, (what, unit))| Figure::new(what, unit, columns.take(at));
    Ok(whats.into_iter().enumerate().map(figure).collect())
}

fn steps(out: &Path) -> io::Result<[f64; 5]> {
    let dir = tempfile::TempDir::with_prefix_in("floor-", out)?;
    let (path, block) = (dir.path().join("file"), vec![7; MIB]);
    let hashed = cpu(|| {
        let mut hash = Hash::new(&SHA256);
        (0..FILE_MIB).for_each(|_| hash.update(&block));
        Ok(())
    })?;
    let copied = cpu(|| copy(&block))?;
    let begin = clock::monotonic();
    let written = cpu(|| write(&path, &block))?;
    let speed = FILE_MIB as f64 / begin.elapsed().as_secs_f64();
    Ok([hashed, copied, written, speed, cpu(|| read(&path))?])
}

/// Returns the CPU time of a step for each MiB, in microseconds.
fn cpu(step: impl FnOnce() -> io::Result<()>) -> io::Result<f64> {
    let used_us = || {
        let used = clock_gettime(ClockId::ProcessCPUTime);
        used.tv_sec as f64 * 1e6 + used.tv_nsec as f64 / 1e3
    };
    let before = used_us();
    step()?;
    Ok((used_us() - before) / FILE_MIB as f64)
}

fn copy(block: &[u8]) -> io::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let mut near = TcpStream::connect(listener.local_addr()?)?;
    let (mut far, _) = listener.accept()?;
    std::thread::scope(|scope| {
        // After a failed write, the read fails too.
        scope.spawn(move || (0..FILE_MIB).try_for_each(|_| near.write_all(block)));
        let mut buffer = vec![0; MIB];
        (0..FILE_MIB).try_for_each(move |_| far.read_exact(&mut buffer))
    })
}

fn write(path: &Path, block: &[u8]) -> io::Result<()> {
    let mut file = File::create(path)?;
    for _ in 0..FILE_MIB / FLUSH_MIB {
        (0..FLUSH_MIB).try_for_each(|_| file.write_all(block))?;
        file.sync_data()?;
    }
    Ok(())
}

fn read(path: &Path) -> io::Result<()> {
    let (mut file, mut buffer) = (File::open(path)?, vec![0; MIB]);
    for _ in 0..FILE_MIB {
        file.read_exact(&mut buffer)?;
        std::hint::black_box(xxh3_64(&buffer));
    }
    Ok(())
}
