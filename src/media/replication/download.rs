//! Download: reads a stored file as one stream, from any store that has it.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use actors::files::FileId;
use axum::body::Body;
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::sync::{Mutex, mpsc};

use super::backend::{Pieces, Store};
use super::error::StoreError;
use super::lookup::FileLocation;
use crate::media::policy::limits::Transfer;
use crate::shares::hold_until_sent;

/// Reads a part of a file, and changes to another node if one fails.
///
/// `sendfile` would save a copy, but would skip the comparison of each block with its checksum.
pub(crate) struct Download {
    id: FileId,
    /// Stores that have not failed, the one in use first.
    stores: VecDeque<Store>,
    /// Stream that has brought bytes. The lock only makes the download `Sync`.
    pieces: Option<Mutex<Pieces>>,
    part: Range<u64>,
}

impl Download {
    pub(crate) fn new(found: &FileLocation, part: Range<u64>) -> Self {
        Self::from_stores(found.id, found.stores.clone(), part)
    }

    pub(crate) fn from_stores(id: FileId, stores: Vec<Store>, part: Range<u64>) -> Self {
        Self { id, stores: stores.into(), pieces: None, part }
    }

    /// Returns the next bytes, or `None` at the end.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, StoreError> {
        if self.part.is_empty() {
            return Ok(None);
        }
        let next = match &mut self.pieces {
            Some(pieces) => pieces.get_mut().next().await,
            None => None,
        };
        let mut piece = match next {
            Some(Ok(piece)) => piece,
            // A store also ends the stream of a slow client, so it gets a further turn.
            Some(Err(_)) => {
                self.stores.rotate_left(1);
                self.resume().await?
            }
            None => self.resume().await?,
        };
        piece.truncate(usize::try_from(self.part.end - self.part.start).unwrap_or(usize::MAX));
        self.part.start += piece.len() as u64;
        Ok(Some(piece))
    }

    /// Opens a stream for the rest at the first store that sends bytes, and returns these.
    async fn resume(&mut self) -> Result<Bytes, StoreError> {
        let (has_begun, mut failed) = (self.pieces.take().is_some(), StoreError::Missing);
        while let Some(store) = self.stores.front() {
            let opened = async {
                let mut pieces = store.read(&self.id, self.part.clone()).await?;
                let first = pieces.try_next().await?.filter(|first| !first.is_empty());
                Ok((first.ok_or(StoreError::Missing)?, pieces))
            };
            match opened.await {
                Ok((first, pieces)) => {
                    self.pieces = Some(Mutex::new(pieces));
                    return Ok(first);
                }
                Err(error) => failed = error,
            }
            if has_begun || failed != StoreError::Missing {
                tracing::warn!(file = %self.id, %store, error = %failed, "file not readable");
            }
            self.stores.pop_front();
        }
        Err(failed)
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
