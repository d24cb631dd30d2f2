//! Audit log: one JSON line for each login, new token, refusal, and action of an operator.
//!
//! Owns      the file, and the thread that writes it. Like the log, there is one for the process.
//! Promises  no request waits for the disk. Several processes can share a file: each line is one
//!           write.
//! Never     contains a password or a token.
//! Fails by  losing lines while the disk is full or too slow. The log reports that, and the next
//!           line in the file has their number.

mod reader;

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::net::IpAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use actors::ids::UserId;
use actors::message::invitation::InvitationId;
use serde::Serialize;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};

pub use reader::{EventPage, Filter};

/// Maximum number of lines that wait for the disk.
const WAITING_MAX: usize = 16_384;
/// Maximum time for which a stopping process waits for the disk.
const FLUSH_WITHIN: Duration = Duration::from_secs(2);

static LOG: OnceLock<AuditLog> = OnceLock::new();

tokio::task_local! {
    /// Request that the present task handles.
    static REQUEST: Request;
}

/// Client and user of a request.
#[derive(Default)]
struct Request {
    client: Option<IpAddr>,
    user: OnceLock<UserId>,
    invitation: OnceLock<InvitationId>,
    bot: OnceLock<UserId>,
}

/// Event for the audit log.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub struct Event<'a> {
    /// `user` or `operator`.
    pub by: &'a str,
    /// Name of the event, such as `login`.
    pub event: &'a str,
    /// `ok`, or the error code of a refusal.
    pub result: &'a str,
    /// Device that the event concerns.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub device: Option<&'a str>,
    /// Id of the file that the event concerns.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<&'a str>,
    /// Id of the report that the event concerns.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report: Option<&'a str>,
    /// Id of the group that the event concerns.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<&'a str>,
    /// Name of the node that the event concerns.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub machine: Option<&'a str>,
    /// Reason of a refusal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<&'a str>,
}

/// Line of the file.
#[derive(Serialize)]
struct Line<'a> {
    time: String,
    node: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    client: Option<IpAddr>,
    #[serde(skip_serializing_if = "Option::is_none")]
    user: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    invitation: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    bot: Option<String>,
    #[serde(flatten)]
    event: Event<'a>,
}

/// Reason why the audit log cannot start.
#[derive(Debug, thiserror::Error)]
#[error(
    "cannot open the audit log {}: {source}; correct `admin.audit_log` or the permissions of the directory",
    path.display()
)]
pub struct NotOpened {
    path: PathBuf,
    #[source]
    source: io::Error,
}

/// Opens the audit log of this process. Call once, before the first event.
pub fn start(path: &Path, node: &str) -> Result<(), NotOpened> {
    let log =
        AuditLog::open(path, node).map_err(|source| NotOpened { path: path.to_owned(), source })?;
    // A second call can only come from a test.
    let _running = LOG.set(log);
    Ok(())
}

/// Opens the file again, after its rotation.
pub fn reopen() {
    if let Some(log) = LOG.get() {
        // If the queue is full, the writer waits for the disk, and SIGHUP can be repeated.
        if log.jobs.try_send(Job::Reopen).is_err() {
            tracing::error!("audit log not opened again: the disk is too slow; repeat SIGHUP");
        }
    }
}

/// Waits until all events are written.
pub fn flush() {
    let (done, flushed) = sync_channel(1);
    if LOG.get().is_some_and(|log| log.jobs.try_send(Job::Flush(done)).is_ok()) {
        let _too_slow = flushed.recv_timeout(FLUSH_WITHIN);
    }
}

/// Returns a page of the events that are recorded so far. Blocks while it reads the file.
pub fn read(filter: &Filter) -> io::Result<EventPage> {
    let Some(log) = LOG.get() else { return Ok(EventPage::default()) };
    flush();
    reader::read_page(&log.path, filter)
}

/// Returns the next bytes of the last rotated file and the present one, in this order. Empty at their
/// end, and without an audit log. Blocks while it reads.
pub(crate) fn read_bytes(from: u64) -> io::Result<Vec<u8>> {
    let Some(log) = LOG.get() else { return Ok(Vec::new()) };
    flush();
    reader::read_bytes(&log.path, from)
}

/// Handles a request of this client. Its events contain the address.
///
/// This is no `async fn`, because its future would have room for `request` twice. Each connection
/// would then need several KiB more.
pub(crate) fn of_client<F: Future>(
    client: Option<IpAddr>,
    request: F,
) -> impl Future<Output = F::Output> {
    REQUEST.scope(Request { client, ..Request::default() }, request)
}

/// Names the user of the present request, for its events.
pub fn about(user: &UserId) {
    let _nobody_logs = REQUEST.try_with(|request| {
        let _known = request.user.set(user.clone());
    });
}

/// Names the invitation of the present request, for its events.
pub(crate) fn about_invitation(id: InvitationId) {
    let _nobody_logs = REQUEST.try_with(|request| request.invitation.set(id));
}

/// Names the bot that the present request manages, for its events.
pub(crate) fn about_bot(bot: &UserId) {
    let _nobody_logs = REQUEST.try_with(|request| request.bot.set(bot.clone()));
}

/// Returns whether the user of the present request is known.
#[must_use]
pub(crate) fn knows_user() -> bool {
    REQUEST.try_with(|request| request.user.get().is_some()).unwrap_or_default()
}

/// Records an event of the present request. Does nothing without an audit log.
pub fn record(event: Event<'_>) {
    let Some(log) = LOG.get() else { return };
    let with = REQUEST.try_with(|request| {
        log.write(request.client, request.user.get().map(UserId::as_str), event);
    });
    if with.is_err() {
        log.write(None, None, event);
    }
}

enum Job {
    Line(Vec<u8>),
    Reopen,
    Flush(SyncSender<()>),
}

struct AuditLog {
    path: PathBuf,
    node: String,
    jobs: SyncSender<Job>,
    lost: Arc<AtomicU64>,
}

impl AuditLog {
    fn open(path: &Path, node: &str) -> io::Result<Self> {
        let file = open(path)?;
        let (jobs, waiting) = sync_channel(WAITING_MAX);
        let lost = Arc::<AtomicU64>::default();
        let (path, node) = (path.to_owned(), node.to_owned());
        let writer = AuditWriter {
            path: path.clone(),
            file,
            lost: Arc::clone(&lost),
            fails: false,
            is_torn: false,
        };
        std::thread::Builder::new().name("audit".to_owned()).spawn(move || writer.run(&waiting))?;
        Ok(Self { path, node, jobs, lost })
    }

    fn write(&self, client: Option<IpAddr>, user: Option<&str>, event: Event<'_>) {
        let invitation = REQUEST.try_with(|request| request.invitation.get().copied());
        let invitation = invitation.ok().flatten().map(|id| id.to_string());
        let bot = REQUEST.try_with(|request| request.bot.get().map(UserId::to_string));
        let (client, bot) = (client.map(|client| client.to_canonical()), bot.ok().flatten());
        let line = Line { time: now(), node: &self.node, client, user, invitation, bot, event };
        let mut line = serde_json::to_vec(&line).unwrap_or_default();
        line.push(b'\n');
        if self.jobs.try_send(Job::Line(line)).is_err() {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Returns the present time as in the log, such as `2026-03-07T09:12:44.123456Z`.
fn now() -> String {
    let mut text = String::new();
    // Writing to a string cannot fail.
    let _ = SystemTime.format_time(&mut Writer::new(&mut text));
    text
}

fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).mode(0o600).open(path)
}

struct AuditWriter {
    path: PathBuf,
    file: File,
    lost: Arc<AtomicU64>,
    /// Whether the last write failed.
    fails: bool,
    /// Whether the file ends within a line.
    is_torn: bool,
}

impl AuditWriter {
    fn run(mut self, jobs: &Receiver<Job>) {
        for job in jobs {
            match job {
                Job::Line(line) => self.write(&line),
                Job::Reopen => match open(&self.path) {
                    Ok(file) => self.file = file,
                    Err(error) => {
                        let path = self.path.display();
                        tracing::error!(%error, %path, "audit log not opened again: the old file stays in use");
                    }
                },
                Job::Flush(done) => drop(done.send(())),
            }
        }
    }

    /// Appends lines, if possible by one write.
    fn append(&mut self, text: &[u8]) -> io::Result<()> {
        let written = self.file.write(text)?;
        self.is_torn = written < text.len();
        self.file.write_all(&text[written..])?;
        self.is_torn = false;
        Ok(())
    }

    fn write(&mut self, line: &[u8]) {
        let lost = self.lost.load(Ordering::Relaxed);
        let mut text = Vec::new();
        if self.is_torn {
            text.push(b'\n');
        }
        if lost > 0 {
            let time = now();
            text.extend(
                format!("{{\"time\":\"{time}\",\"event\":\"lost\",\"lines\":{lost}}}\n").bytes(),
            );
        }
        text.extend(line);
        match self.append(&text) {
            Ok(()) => {
                self.lost.fetch_sub(lost, Ordering::Relaxed);
                if std::mem::take(&mut self.fails) {
                    tracing::info!(lost, "audit log written again");
                }
            }
            Err(error) => {
                self.lost.fetch_add(1, Ordering::Relaxed);
                if !std::mem::replace(&mut self.fails, true) {
                    let path = self.path.display();
                    tracing::error!(%error, %path, "audit log not written: events are lost until the disk works again");
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use serde_json::Value;

    use super::*;

    const LOGIN: Event<'_> = Event {
        by: "user",
        event: "login",
        result: "ok",
        device: None,
        file: None,
        report: None,
        group: None,
        machine: None,
        reason: None,
    };

    impl AuditLog {
        fn flushed(&self, path: &Path) -> Vec<Value> {
            let (done, flushed) = sync_channel(1);
            self.jobs.send(Job::Flush(done)).unwrap();
            flushed.recv().unwrap();
            let text = std::fs::read_to_string(path).unwrap();
            text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
        }
    }

    #[test]
    fn a_request_is_stored_once() {
        let request = async {
            let large = [0_u8; 4_096];
            std::future::ready(()).await;
            std::hint::black_box(&large);
        };
        let size = size_of_val(&request);
        assert!(size > 4_096);
        assert!(size_of_val(&of_client(None, request)) < size + 256);
    }

    #[test]
    fn events_are_json_lines_in_a_private_file_that_can_be_rotated() {
        let dir = tempfile::tempdir().unwrap();
        let (path, old) = (dir.path().join("audit.jsonl"), dir.path().join("audit.jsonl.1"));
        let log = AuditLog::open(&path, "a").unwrap();
        log.write(Some("::ffff:10.0.0.7".parse().unwrap()), Some("alice"), LOGIN);
        let lines = log.flushed(&path);
        let Value::Object(mut line) = lines[0].clone() else { panic!("{lines:?}") };
        assert!(line.remove("time").unwrap().as_str().unwrap().ends_with('Z'));
        let expected = serde_json::json!({
            "node": "a", "client": "10.0.0.7", "user": "alice", "by": "user", "event": "login",
            "result": "ok",
        });
        assert_eq!(Value::Object(line), expected);
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        std::fs::rename(&path, &old).unwrap();
        log.jobs.send(Job::Reopen).unwrap();
        log.write(None, None, LOGIN);
        assert_eq!((log.flushed(&path).len(), log.flushed(&old).len()), (1, 1));
    }

    #[test]
    fn a_full_disk_loses_lines_and_their_number_follows() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("audit.jsonl");
        let lost = Arc::<AtomicU64>::default();
        let full = OpenOptions::new().write(true).open("/dev/full").unwrap();
        let mut writer =
            AuditWriter { path: path.clone(), file: full, lost, fails: false, is_torn: false };
        writer.write(b"{}\n");
        writer.write(b"{}\n");
        assert!(writer.fails);
        writer.file = open(&path).unwrap();
        writer.write(b"{}\n");
        writer.write(b"{}\n");
        let text = std::fs::read_to_string(&path).unwrap();
        let lines: Vec<&str> = text.lines().collect();
        assert!(lines[0].ends_with("\"event\":\"lost\",\"lines\":2}"), "{text}");
        assert_eq!(lines[1..], ["{}", "{}"]);
    }
}
