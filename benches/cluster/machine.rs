//! Machine description: hardware and software, because results of different machines are not
//! comparable.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

/// Returns names and values, in the order of the report.
pub(crate) fn describe() -> Vec<(&'static str, String)> {
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    vec![
        ("processor", format!("{} × {}", cores, first("/proc/cpuinfo", "model name"))),
        ("memory", memory()),
        ("kernel", read("/proc/sys/kernel/osrelease")),
        ("rustc", said("rustc", &["--version"])),
        ("commit", commit()),
        ("load average at the start", load_average()),
        ("other work", "the load generator shares the processors with the nodes".to_owned()),
    ]
}

/// Returns the load averages of 1, 5 and 15 minutes.
pub(crate) fn load_average() -> String {
    let text = read("/proc/loadavg");
    text.split_whitespace().take(3).collect::<Vec<_>>().join(" ")
}

/// Returns the memory that new processes can use, in bytes.
pub(crate) fn available_memory() -> Option<f64> {
    let kib: f64 = first("/proc/meminfo", "MemAvailable").strip_suffix(" kB")?.parse().ok()?;
    Some(kib * 1_024.0)
}

/// Returns the path of a server program, if it is installed.
pub(crate) fn find(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let more = ["/usr/sbin", "/usr/local/sbin", "/opt/ejabberd/bin"].map(PathBuf::from);
    let mut files = std::env::split_paths(&path).chain(more).map(|place| place.join(program));
    std::path::absolute(files.find(|file| file.is_file())?).ok()
}

fn read(path: &str) -> String {
    fs::read_to_string(path).map_or_else(|_| "unknown".to_owned(), |text| text.trim().to_owned())
}

fn first(path: &str, key: &str) -> String {
    let text = read(path);
    let line = text.lines().find(|line| line.starts_with(key));
    let value = line.and_then(|line| line.split_once(':'));
    value.map_or_else(|| "unknown".to_owned(), |(_, value)| value.trim().to_owned())
}

fn memory() -> String {
    let total = first("/proc/meminfo", "MemTotal");
    let kib: Option<f64> = total.split_whitespace().next().and_then(|kib| kib.parse().ok());
    kib.map_or(total, |kib| format!("{:.1} GiB", kib / 1_048_576.0))
}

fn commit() -> String {
    let commit = said("git", &["describe", "--always", "--dirty", "--abbrev=10"]);
    if cfg!(debug_assertions) { format!("{commit}, not a release build") } else { commit }
}

fn said(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).output();
    let output = output.ok().filter(|output| output.status.success());
    output.map_or_else(
        || "unknown".to_owned(),
        |output| String::from_utf8_lossy(&output.stdout).trim().to_owned(),
    )
}
