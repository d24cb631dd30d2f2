//! Download: reads a stored file piece by piece, from any store that has it.

use std::ops::Range;
use std::sync::Arc;

use actors::files::FileId;
use axum::body::Body;
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::sync::mpsc;

use super::backend::{OpenFile, PIECE, Store};
use super::error::StoreError;
use super::lookup::FileLocation;
use crate::media::policy::limits::Transfer;
use crate::shares::hold_until_sent;

/// Reads a part of a file, and changes to another node if one fails.
///
/// `sendfile` would save a copy, but would skip the comparison of each block with its checksum.
pub(crate) struct Download {
    id: FileId,
    stores: std::vec::IntoIter<Store>,
    file: Option<OpenFile>,
    part: Range<u64>,
}

impl Download {
    pub(crate) fn new(found: &FileLocation, part: Range<u64>) -> Self {
        Self { id: found.id, stores: found.stores.clone().into_iter(), file: None, part }
    }

    /// Returns the next bytes, or `None` at the end.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, StoreError> {
        while !self.part.is_empty() {
            let error = match &self.file {
                Some(file) => {
                    let aligned = PIECE as u64 - self.part.start % PIECE as u64;
                    let length = aligned.min(self.part.end - self.part.start);
                    let length = usize::try_from(length).unwrap_or(PIECE);
                    match file.read(self.part.start, length).await {
                        Ok(bytes) if !bytes.is_empty() => {
                            self.part.start += bytes.len() as u64;
                            return Ok(Some(bytes));
                        }
                        Ok(_) => StoreError::Missing,
                        Err(error) => error,
                    }
                }
                None => StoreError::Missing,
            };
            if self.file.take().is_some() {
                tracing::warn!(file = %self.id, %error, "reading from another node");
            }
            while self.file.is_none() {
                let Some(store) = self.stores.next() else { return Err(error) };
                self.file = store.open(&self.id).await.ok();
            }
        }
        Ok(None)
    }

    /// Returns the part as the body of a request or an answer. `first` are its first bytes, if they
    /// were read already.
    pub(crate) fn into_body(self, first: Option<Bytes>, permit: Option<Transfer>) -> Body {
        let (ahead, mut pieces) = mpsc::channel(1);
        if !self.part.is_empty() {
            tokio::spawn(self.read_ahead(ahead));
        }
        let rest = stream::poll_fn(move |context| pieces.poll_recv(context));
        let permit = permit.map(Arc::new);
        Body::from_stream(stream::iter(first.map(Ok)).chain(rest).map_ok(move |piece| {
            let Some(permit) = &permit else { return piece };
            let out = metrics::counter!("rookery_media_bytes_total", "way" => "out");
            out.increment(piece.len() as u64);
            hold_until_sent(piece, Arc::clone(permit))
        }))
    }

    /// Reads one piece more than the connection has asked for, so that reading and sending overlap.
    async fn read_ahead(mut self, ahead: mpsc::Sender<Result<Bytes, StoreError>>) {
        while let Ok(place) = ahead.reserve().await {
            let next = tokio::select! {
                next = self.next() => next,
                () = ahead.closed() => return,
            };
            match next {
                Ok(Some(piece)) => place.send(Ok(piece)),
                Ok(None) => return,
                Err(error) => return place.send(Err(error)),
            }
        }
    }
}
