//! Files: storage of segments, indexes and lists.

use bytes::Bytes;
use rookery_client_core::media::{Media, MediaError, PackedText, is_file_id};
use rookery_client_core::protocol::Fault;
use serde_json::Map;

use super::layout::Part;

/// Maximum stored length of a segment or an index, in bytes.
const STORED_MAX: usize = 5 * 1024 * 1024;

/// Storage of files: the nodes, or memory in tests.
pub(super) trait Files {
    /// Stores bytes as they are. Returns their id.
    async fn put(&self, bytes: Vec<u8>) -> Result<String, Fault>;

    /// Returns stored bytes. `None` if they are gone.
    async fn get(&self, id: &str) -> Result<Option<Bytes>, Fault>;

    /// Encrypts and stores a text.
    async fn put_text(&self, text: &str) -> Result<Part, Fault> {
        let (text, stored) = PackedText::seal(text).map_err(|error| failed(&error.into()))?;
        Ok(Part { id: self.put(stored).await?, text, list: None, kept: None, other: Map::new() })
    }

    /// Returns a stored text. `None` if it is damaged or gone.
    async fn get_text(&self, part: &Part) -> Result<Option<String>, Fault> {
        Ok(self.get(&part.id).await?.and_then(|stored| part.text.open(&stored)))
    }
}

impl Files for Media {
    async fn put(&self, bytes: Vec<u8>) -> Result<String, Fault> {
        self.store(bytes.into()).await.map_err(|error| failed(&error))
    }

    async fn get(&self, id: &str) -> Result<Option<Bytes>, Fault> {
        if !is_file_id(id) {
            return Ok(None);
        }
        match self.load(id, STORED_MAX).await {
            Ok(bytes) => Ok(Some(bytes)),
            Err(MediaError::Refused(fault)) if matches!(&*fault.code, "not_found" | "gone") => {
                // A stopped client and a cluster without media service have the same codes.
                self.check_service().await.map(|()| None).map_err(|error| failed(&error))
            }
            Err(error) => Err(failed(&error)),
        }
    }
}

fn failed(error: &MediaError) -> Fault {
    Fault::here("backup_unreachable", &format!("cannot transfer the backup: {error}"), true)
}
