//! The bytes of a file on their way to a client.
//!
//! Other processes may write the file concurrently. A response contains one state of the file, or it ends early and the client retries.
//! Only a file that grows, as logs do, is sent up to its initial length: at the end, the file must still contain what was sent.

use crate::fault::fault;
use crate::shared::Shared;
use bytes::Bytes;
use openlake_checksum::crc64;
use openlake_http::ObjectReader;
use openlake_io::{Entry, EntryStatus};
use openlake_object::{ByteSpan, StoreError};
use std::sync::Arc;

/// What is read at once.
pub(crate) const PIECE_BYTES: u64 = 1 << 20;

/// A reply's place in its file.
pub struct FileReader {
    shared: Arc<Shared>,
    file: Arc<Entry>,
    /// How the file was when its head was sent.
    opened: EntryStatus,
    at: u64,
    end: u64,
    /// Bytes that came with the head.
    first: Option<Bytes>,
    read: Vec<Piece>,
}

/// What was read before.
struct Piece {
    at: u64,
    length: usize,
    checksum: u64,
}

impl FileReader {
    pub(crate) fn new(
        shared: Arc<Shared>,
        file: Entry,
        opened: EntryStatus,
        ByteSpan { first: at, length }: ByteSpan,
        first: Option<Bytes>,
    ) -> FileReader {
        FileReader {
            shared,
            file: Arc::new(file),
            opened,
            at,
            end: at + length,
            read: first.iter().map(|bytes| Piece::new(at, bytes)).collect(),
            first,
        }
    }
}

impl ObjectReader for FileReader {
    async fn next(&mut self) -> Option<Result<Bytes, StoreError>> {
        if self.at >= self.end {
            return None;
        }
        if let Some(first) = self.first.take() {
            self.at += first.len() as u64;
            return Some(Ok(first));
        }
        let (file, opened, at, end) = (self.file.clone(), self.opened, self.at, self.end);
        let mut read = std::mem::take(&mut self.read);
        let piece = self.shared.run(move |_| {
            let bytes = read_piece(&file, &opened, at, end, &mut read)?;
            Ok((bytes, read))
        });
        Some(piece.await.map(|(bytes, read)| {
            self.at += bytes.len() as u64;
            self.read = read;
            bytes
        }))
    }
    fn rest(&mut self, unsent: u64) -> bool {
        self.at -= unsent;
        self.first = None;
        true
    }
}

fn read_piece(file: &Entry, opened: &EntryStatus, at: u64, end: u64, read: &mut Vec<Piece>) -> Result<Bytes, StoreError> {
    let wanted = PIECE_BYTES.min(end - at);
    let bytes = file.read(at, wanted as usize).map_err(fault)?;
    read.push(Piece::new(at, &bytes));
    let now = file.status().map_err(fault)?;
    let is_last = at + wanted == end;
    let is_intact = if now.size_bytes > opened.size_bytes {
        !is_last || is_unchanged(file, read).map_err(fault)?
    } else {
        now.modified_ns == opened.modified_ns
    };
    if (bytes.len() as u64) < wanted || !is_intact {
        return Err(StoreError::Unavailable("The file was changed while it was read".to_owned()));
    }
    Ok(bytes)
}

fn is_unchanged(file: &Entry, read: &[Piece]) -> std::io::Result<bool> {
    for piece in read {
        if crc64(&file.read(piece.at, piece.length)?) != piece.checksum {
            return Ok(false);
        }
    }
    Ok(true)
}

impl Piece {
    fn new(at: u64, bytes: &[u8]) -> Piece {
        Piece {
            at,
            length: bytes.len(),
            checksum: crc64(bytes),
        }
    }
}
