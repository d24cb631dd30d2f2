//! Test harness: starts and controls node processes, and simulates network partitions.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use actors::clock::monotonic;
use actors::cluster::Timing;
use rustix::process::{Pid, Signal, kill_process};
use testbase::PATIENCE;
use testbase::ports::Block;

/// Environment variable that makes this binary run as a node. Contains the node's configuration.
pub(crate) const ROLE: &str = "ROOKERY_LINKS_TEST";

/// Lock that runs the tests one at a time. The load of one could break the links of another.
static ALONE: Mutex<()> = Mutex::new(());

pub(crate) fn alone() -> MutexGuard<'static, ()> {
    ALONE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Node in a separate process. Dropping it kills the process.
pub(crate) struct Node {
    me: u16,
    pub(crate) process: Child,
    pub(crate) input: Option<ChildStdin>,
    lines: Receiver<String>,
    pub(crate) events: Vec<String>,
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Node {
    pub(crate) fn start(cluster: &Cluster, me: u16, boot: u64) -> Self {
        Self::start_as(cluster, me, boot, "rookery", "cookie")
    }

    /// Starts a node that connects to the others through `wire`.
    pub(crate) fn start_wired(cluster: &Cluster, me: u16, boot: u64, wire: &Wire) -> Self {
        let mut seen = cluster.clone();
        for (node, port) in &mut seen.ports {
            if *node != me {
                *port = wire.to(*port);
            }
        }
        Self::start(&seen, me, boot)
    }

    pub(crate) fn start_as(
        nodes: &Cluster,
        me: u16,
        boot: u64,
        cluster: &str,
        cookie: &str,
    ) -> Self {
        let peers = nodes.ports.iter().filter(|(node, _)| **node != me);
        let peers: Vec<_> = peers.map(|(node, port)| format!("{node}=127.0.0.1:{port}")).collect();
        let listen = nodes.ports[&me];
        let peers = peers.join(",");
        let (suspect, encrypts) = (nodes.suspect.as_millis(), nodes.encrypts);
        let role = format!(
            "{me};{boot};{cluster};{cookie};127.0.0.1:{listen};{peers};{suspect};{encrypts}"
        );
        let mut process = Command::new(std::env::current_exe().unwrap())
            .args(["links::child", "--exact", "--nocapture", "--test-threads=1"])
            .env(ROLE, role)
            .env("RUST_BACKTRACE", "0")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let input = process.stdin.take();
        let output = process.stdout.take().unwrap();
        let (send, lines) = channel();
        std::thread::spawn(move || {
            let output_lines = BufReader::new(output).lines().map_while(Result::ok);
            let output_lines =
                output_lines.filter_map(|line| line.strip_prefix('@').map(str::to_owned));
            // The thread ends when the node's output ends, or when the receiver is dropped.
            let _ = output_lines.map(|line| send.send(line)).find(Result::is_err);
        });
        let mut node = Self { me, process, input, lines, events: Vec::new() };
        node.wait("started", PATIENCE);
        node
    }

    pub(crate) fn tell(&mut self, command: &str) {
        writeln!(self.input.as_mut().unwrap(), "{command}").unwrap();
    }

    /// Sends a command, waits for the answer that begins with `word`, and returns its numbers.
    pub(crate) fn ask(&mut self, command: &str, word: &str) -> Vec<u64> {
        self.tell(command);
        let answer = self.wait(word, PATIENCE);
        let numbers = answer.split(' ').skip(1);
        numbers.filter_map(|number| number.parse().ok()).collect()
    }

    /// Waits for a line that begins with `start`, and removes it from the received lines.
    pub(crate) fn wait(&mut self, start: &str, patience: Duration) -> String {
        let until = monotonic() + patience;
        loop {
            if let Some(at) = self.events.iter().position(|line| line.starts_with(start)) {
                return self.events.remove(at);
            }
            let left = until.saturating_duration_since(monotonic());
            match self.lines.recv_timeout(left) {
                Ok(line) => self.events.push(line),
                Err(why) => {
                    panic!("node {}: no line `{start}`: {why}; got {:?}", self.me, self.events)
                }
            }
        }
    }

    /// Waits up to 20 ms for a line, so that polling loops do not use a whole core.
    pub(crate) fn breathe(&mut self) {
        match self.lines.recv_timeout(Duration::from_millis(20)) {
            Ok(line) => self.events.push(line),
            Err(RecvTimeoutError::Timeout) => {}
            Err(gone) => panic!("node {}: output ended: {gone}", self.me),
        }
    }

    /// Waits until this node has received `count` packets of a class in order.
    pub(crate) fn wait_received(&mut self, from: u16, class: u16, count: u64) {
        let until = monotonic() + PATIENCE;
        loop {
            let report = self.ask(&format!("report {from} {class}"), "report");
            assert_eq!(report[1], 0, "packets out of order at node {}", self.me);
            if report[0] == count {
                return;
            }
            assert!(monotonic() < until, "received only {} of {count} packets", report[0]);
            self.breathe();
        }
    }

    /// Waits until `wanted` accepts a field of the node's status, and returns the field.
    pub(crate) fn wait_status(&mut self, field: usize, wanted: impl Fn(u64) -> bool) -> u64 {
        let until = monotonic() + PATIENCE;
        loop {
            let status = self.ask("status", "status");
            if wanted(status[field]) {
                return status[field];
            }
            assert!(monotonic() < until, "timeout; last status: {status:?}");
            self.breathe();
        }
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process), signal).unwrap();
    }

    pub(crate) fn forget(&mut self) {
        while let Ok(line) = self.lines.try_recv() {
            self.events.push(line);
        }
        self.events.clear();
    }
}

// Positions of the fields in the answer to `status`.
pub(crate) const UPS: usize = 0;
pub(crate) const REAPED: usize = 1;
pub(crate) const QUEUED: usize = 2;
pub(crate) const REFUSED: usize = 3;
pub(crate) const UNREADY: usize = 4;
pub(crate) const REPORTS: usize = 7;

/// Settings that all nodes of a test share.
#[derive(Clone)]
pub(crate) struct Cluster {
    /// Port of each node, by node id.
    pub(crate) ports: BTreeMap<u16, u16>,
    /// Time without any frame after which a peer is disconnected.
    suspect: Duration,
    pub(crate) encrypts: bool,
    _block: Arc<Block>,
}

impl Cluster {
    /// Returns a cluster whose links outlast a pause of the machine.
    pub(crate) fn of(nodes: u16) -> Self {
        let block = Arc::new(Block::reserve());
        let ports = (1..=nodes).zip(block.port()..).collect();
        Self { ports, suspect: PATIENCE, encrypts: true, _block: block }
    }

    /// Returns a cluster that disconnects silent peers as a real one does.
    pub(crate) fn with_failure_detector(nodes: u16) -> Self {
        Self { suspect: Timing::default().suspect, ..Self::of(nodes) }
    }

    pub(crate) fn started(&self) -> Vec<Node> {
        let boots = self.ports.keys().map(|node| (*node, u64::from(*node) * 1_000));
        let mut nodes: Vec<_> = boots.map(|(node, boot)| Node::start(self, node, boot)).collect();
        let others = nodes.len() as u64 - 1;
        for node in &mut nodes {
            node.wait_status(UPS, |up| up == others);
        }
        nodes
    }
}

/// One of the two connections between nodes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Connection {
    Control,
    Bulk,
}

/// Simulated network: forwards data from one port to another. Holds the data back while it is cut.
#[derive(Clone, Default)]
pub(crate) struct Wire(Arc<(Mutex<Vec<Connection>>, Condvar)>);

impl Wire {
    /// Cuts these connections, and restores the others.
    pub(crate) fn cut(&self, cut: &[Connection]) {
        let (state, changed) = &*self.0;
        *state.lock().unwrap_or_else(PoisonError::into_inner) = cut.to_vec();
        changed.notify_all();
    }

    fn wait_whole(&self, kind: Connection) {
        let (state, changed) = &*self.0;
        let mut cut = state.lock().unwrap_or_else(PoisonError::into_inner);
        while cut.contains(&kind) {
            cut = changed.wait(cut).unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// Opens a new port that forwards all connections to `port`, and returns its number.
    fn to(&self, port: u16) -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let entry = listener.local_addr().unwrap().port();
        let wire = self.clone();
        std::thread::spawn(move || {
            let arrivals = listener.incoming().map_while(Result::ok);
            arrivals.for_each(|near| wire.join(near, port));
        });
        entry
    }

    fn join(&self, near: TcpStream, port: u16) {
        let mut first = [0];
        let _closed = near.peek(&mut first);
        let kind = if first == *b"B" { Connection::Bulk } else { Connection::Control };
        if let Ok(far) = TcpStream::connect(("127.0.0.1", port)) {
            self.copy(kind, near.try_clone().unwrap(), far.try_clone().unwrap());
            self.copy(kind, far, near);
        }
    }

    fn copy(&self, kind: Connection, mut from: TcpStream, mut to: TcpStream) {
        let wire = self.clone();
        std::thread::spawn(move || {
            let mut bytes = vec![0; 64 * 1024];
            while wire.carry(kind, &mut from, &mut to, &mut bytes) {}
            // Either socket may be closed already.
            let _ = to.shutdown(Shutdown::Both);
            let _ = from.shutdown(Shutdown::Both);
        });
    }

    /// Forwards the next bytes as soon as the network is not cut. Returns `false` at the end of the
    /// connection.
    fn carry(
        &self,
        kind: Connection,
        from: &mut TcpStream,
        to: &mut TcpStream,
        bytes: &mut [u8],
    ) -> bool {
        let read = from.read(bytes).unwrap_or(0);
        self.wait_whole(kind);
        read > 0 && to.write_all(&bytes[..read]).is_ok()
    }
}
