//! Identity file: binds a data directory to one node of one cluster.
//!
//! ```text
//! node.id    format = 4
//!            cluster = <name>          cluster_id = <ULID>
//!            node = <name>             node_id = <number>
//!            store_id = <ULID>         shards = <number>
//!            member = <name>           once for each founder, in the order of their ids
//!            crc = <8 hexadecimal digits over all lines before>
//! ```
//! The file has one pair per line. It is written once, for a new directory; an upgrade changes only
//! the format. The first line decides whether this program can read the rest. Directories of format
//! 1 have no file `births`. Directories of format 2 have no value log: sled holds all values. Format
//! 4 keeps out programs that know no levels (`level`): they would call newer data damaged.

use std::fmt::{self, Write as _};
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};

use super::StoreError;
use super::durable_file::replace;
use super::error::io;
use crate::clock;
use crate::codec;
use crate::ids::NodeId;

/// Newest format of a data directory that this program reads, and the only one that it writes.
pub const FORMAT: u32 = 4;

const FILE: &str = "node.id";
const NAME_BYTES_MAX: usize = 200;

/// Id of a cluster: a hash of its name. All nodes compute the same id without communication.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterId(pub u128);

/// Random id of a data directory. A node that lost its data gets a new one.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize,
)]
pub struct StoreId(pub u128);

/// Identity that the configuration requires.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExpectedIdentity {
    /// Name of the cluster.
    pub cluster: String,
    /// Name of this node.
    pub node: String,
    /// Number of this node. A founder has its position among the members, from 1.
    pub node_id: NodeId,
    /// Number of shards, fixed when the cluster is created.
    pub shards: u16,
    /// Names of the nodes that have created the cluster, in the order of their numbers.
    pub members: Vec<String>,
}

/// Identity stored in the data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// Names and numbers from the configuration that created the directory.
    pub is: ExpectedIdentity,
    /// Id of the cluster.
    pub cluster_id: ClusterId,
    /// First id of this data directory. `Incarnations::directory` has the current one.
    pub store_id: StoreId,
    /// Format version of the directory.
    pub(super) format: u32,
}

impl StoreId {
    /// Returns a new random id.
    #[must_use]
    pub fn draw() -> Self {
        let chance = rand::Rng::random(&mut rand::rng());
        Self(ulid::Ulid::from_parts(clock::wall().0, chance).0)
    }
}

impl ClusterId {
    /// Returns the id of the cluster with this name.
    #[must_use]
    pub fn of(name: &str) -> Self {
        Self(xxhash_rust::xxh3::xxh3_128(name.as_bytes()))
    }
}

impl Identity {
    /// Reads the identity file. Returns `None` if the file does not exist.
    pub fn read(dir: &Path) -> Result<Option<Self>, StoreError> {
        let file = dir.join(FILE);
        match std::fs::read(&file) {
            Ok(bytes) => parse(&file, &bytes).map(Some),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(io("read", &file)(error)),
        }
    }

    /// Refuses the directory of another cluster or node. The error names the line that differs.
    pub fn check(&self, dir: &Path, wanted: &ExpectedIdentity) -> Result<(), StoreError> {
        let (is, file) = (&self.is, dir.join(FILE));
        let lines = [
            ("cluster", is.cluster.clone(), wanted.cluster.clone()),
            ("node", is.node.clone(), wanted.node.clone()),
            ("node_id", is.node_id.to_string(), wanted.node_id.to_string()),
            ("shards", is.shards.to_string(), wanted.shards.to_string()),
            ("members", is.members.join(", "), wanted.members.join(", ")),
        ];
        for (what, found, wanted) in lines {
            if found != wanted {
                return Err(StoreError::Foreign { file, what, found, wanted });
            }
        }
        Ok(())
    }

    /// Creates an identity with a new random id. Writes nothing.
    pub fn draw(wanted: &ExpectedIdentity) -> Result<Self, StoreError> {
        let named = [("cluster", &wanted.cluster), ("node", &wanted.node)];
        for (what, name) in named.into_iter().chain(wanted.members.iter().map(|m| ("member", m))) {
            let fits = !name.is_empty() && name.len() <= NAME_BYTES_MAX && name.trim() == *name;
            if !fits || name.chars().any(char::is_control) {
                return Err(StoreError::Unwritable { what, name: name.clone() });
            }
        }
        Ok(Self {
            is: wanted.clone(),
            cluster_id: ClusterId::of(&wanted.cluster),
            store_id: StoreId::draw(),
            format: FORMAT,
        })
    }

    /// Adopts the configuration for a directory without data.
    pub(super) fn replace(
        &mut self,
        dir: &Path,
        wanted: &ExpectedIdentity,
    ) -> Result<(), StoreError> {
        *self = Self { store_id: self.store_id, format: self.format, ..Self::draw(wanted)? };
        self.write(dir)
    }

    /// Writes the identity file durably.
    pub fn write(&self, dir: &Path) -> Result<(), StoreError> {
        replace(dir, FILE, self.text().as_bytes())
    }

    fn text(&self) -> String {
        let is = &self.is;
        let mut text = format!(
            "format = {}\ncluster = {}\ncluster_id = {}\nnode = {}\nnode_id = {}\n\
             store_id = {}\nshards = {}\n",
            self.format, is.cluster, self.cluster_id, is.node, is.node_id, self.store_id, is.shards
        );
        for member in &is.members {
            let _ = writeln!(text, "member = {member}");
        }
        codec::seal_text(&text)
    }
}

/// Name of the empty file that carries the lock.
pub(super) const LOCK: &str = "LOCK";

/// Locks the directory for this process. The lock ends when the returned file is closed.
pub(crate) fn lock(dir: &Path) -> Result<File, StoreError> {
    let path = dir.join(LOCK);
    let file = File::create(&path).map_err(io("create", &path))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(StoreError::Locked { file: path }),
        Err(TryLockError::Error(error)) => Err(io("lock", &path)(error)),
    }
}

/// Returns whether a process has locked a data directory. Creates nothing.
#[must_use]
pub fn is_in_use(dir: &Path) -> bool {
    File::open(dir.join(LOCK))
        .is_ok_and(|it| matches!(it.try_lock(), Err(TryLockError::WouldBlock)))
}

/// Returns the path of the identity file.
pub(super) fn file(dir: &Path) -> PathBuf {
    dir.join(FILE)
}

fn parse(file: &Path, bytes: &[u8]) -> Result<Identity, StoreError> {
    let damaged = |why| StoreError::IdentityDamaged { file: file.to_owned(), why };
    let text = std::str::from_utf8(bytes).map_err(|_| damaged("the file is not text"))?;
    let (first, _) = text.split_once('\n').ok_or_else(|| damaged("the file is truncated"))?;
    let found: u32 =
        number(first, "format").ok_or_else(|| damaged("line 1 has no format number"))?;
    if found > FORMAT {
        return Err(StoreError::Newer { file: file.to_owned(), found, newest: FORMAT });
    }
    let body = codec::text_body(text).ok_or_else(|| damaged("the checksum is missing"))?;
    if codec::seal_text(body) != text {
        return Err(damaged("checksum mismatch"));
    }
    let identity = fields(body).map(|identity| Identity { format: found, ..identity });
    identity.ok_or_else(|| damaged("a line is missing or malformed"))
}

/// For fuzzing: parses bytes as an identity file, also with a corrected checksum. Returns whether
/// it was valid.
pub(super) fn fuzz(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let mended = codec::seal_text(codec::text_body(&text).unwrap_or(&text));
    let file = Path::new(FILE);
    parse(file, bytes).is_ok() || parse(file, mended.as_bytes()).is_ok()
}

/// For fuzzing: returns a valid identity file.
pub(super) fn seed() -> Vec<u8> {
    let members = ["north", "south", "west"].map(str::to_owned).to_vec();
    let (cluster, node) = ("chat".to_owned(), "north".to_owned());
    let is = ExpectedIdentity { cluster, node, node_id: NodeId(1), shards: 8, members };
    let (cluster_id, store_id) = (ClusterId::of("chat"), StoreId(7));
    Identity { is, cluster_id, store_id, format: FORMAT }.text().into_bytes()
}

fn fields(body: &str) -> Option<Identity> {
    let mut lines = body.lines().skip(1);
    let cluster = value(lines.next()?, "cluster")?.to_owned();
    let cluster_id = ulid::Ulid::from_string(value(lines.next()?, "cluster_id")?).ok()?;
    let node = value(lines.next()?, "node")?.to_owned();
    let node_id = NodeId(number(lines.next()?, "node_id")?);
    let store_id = ulid::Ulid::from_string(value(lines.next()?, "store_id")?).ok()?;
    let shards = number(lines.next()?, "shards")?;
    let members: Option<Vec<String>> =
        lines.map(|line| value(line, "member").map(str::to_owned)).collect();
    Some(Identity {
        is: ExpectedIdentity { cluster, node, node_id, shards, members: members? },
        cluster_id: ClusterId(cluster_id.0),
        store_id: StoreId(store_id.0),
        format: FORMAT,
    })
}

fn value<'a>(line: &'a str, key: &str) -> Option<&'a str> {
    line.strip_prefix(key)?.strip_prefix(" = ")
}

fn number<T: std::str::FromStr>(line: &str, key: &str) -> Option<T> {
    value(line, key)?.parse().ok()
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        ulid::Ulid(self.0).fmt(f)
    }
}

impl fmt::Debug for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for StoreId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        ulid::Ulid(self.0).fmt(f)
    }
}

impl fmt::Debug for StoreId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
