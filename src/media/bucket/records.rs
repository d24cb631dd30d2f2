//! Records: descriptions of files as JSON, readable with the tools of the bucket.

use actors::files::Stored;
use actors::ids::Timestamp;
use serde::{Deserialize, Serialize};

use super::StoreError;

const VERSION: u8 = 1;

#[derive(Serialize, Deserialize)]
struct Record {
    version: u8,
    size: u64,
    sha256: [u8; 32],
    sealed: bool,
    until_ms: u64,
    blocked: bool,
}

pub(super) fn write(stored: &Stored) -> Vec<u8> {
    let Stored { size, sha256, sealed, until, blocked } = *stored;
    let record = Record { version: VERSION, size, sha256, sealed, until_ms: until.0, blocked };
    serde_json::to_vec(&record).unwrap_or_default()
}

pub(super) fn read(bytes: &[u8]) -> Result<Stored, StoreError> {
    let record: Record = serde_json::from_slice(bytes)
        .map_err(|error| StoreError::Node(format!("the bucket has a damaged record: {error}")))?;
    if record.version > VERSION {
        let detail = "a newer version of this program wrote the bucket: install it again";
        return Err(StoreError::Node(detail.to_owned()));
    }
    let Record { size, sha256, sealed, until_ms, blocked, .. } = record;
    Ok(Stored { size, sha256, sealed, until: Timestamp(until_ms), blocked })
}
