//! Encrypts a body as it streams to the drives.

use crate::body::lease::MemoryLease;
use crate::body::stream::{Body, Finish, SpareMemory};
use crate::error::BodyError;
use crate::metadata::etag::EtagAlgorithm;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_checksum::Algorithm;
use openlake_encryption::{CHUNK_BYTES, DataKey, TAG_BYTES, encrypted_length};
use std::rc::Weak;

/// Encrypts another body.
pub(crate) struct EncryptedBody<'body> {
    plain: &'body mut dyn Body,
    key: DataKey,
    /// Plaintext that is not in a chunk yet.
    rest: Bytes,
    chunk: Vec<u8>,
    /// Number of the next chunk.
    number: u64,
    ended: bool,
}

impl EncryptedBody<'_> {
    pub fn new(plain: &mut dyn Body, key: DataKey) -> EncryptedBody<'_> {
        EncryptedBody {
            plain,
            key,
            rest: Bytes::new(),
            chunk: Vec::new(),
            number: 0,
            ended: false,
        }
    }

    /// A chunk is encrypted only when more bytes are there or the body has ended, as the last one is marked.
    async fn next_chunk(&mut self) -> Result<Option<Bytes>, BodyError> {
        while !self.ended {
            if self.rest.is_empty() {
                match self.plain.next().await? {
                    Some(bytes) => self.rest = bytes,
                    None => self.ended = true,
                }
                continue;
            }
            if self.chunk.len() == CHUNK_BYTES {
                return Ok(Some(self.encrypt(false)));
            }
            if self.chunk.capacity() == 0 {
                self.chunk.reserve_exact(CHUNK_BYTES + TAG_BYTES);
            }
            let taken = self.rest.split_to(self.rest.len().min(CHUNK_BYTES - self.chunk.len()));
            self.chunk.extend_from_slice(&taken);
        }
        Ok((!self.chunk.is_empty()).then(|| self.encrypt(true)))
    }

    fn encrypt(&mut self, is_last: bool) -> Bytes {
        let mut chunk = std::mem::take(&mut self.chunk);
        self.key.encrypt(self.number, is_last, &mut chunk);
        self.number += 1;
        chunk.into()
    }
}

impl Body for EncryptedBody<'_> {
    fn length(&self) -> u64 {
        encrypted_length(self.plain.length())
    }
    fn plain_length(&self) -> Option<u64> {
        Some(self.plain.length())
    }
    fn has_open_end(&self) -> bool {
        self.plain.has_open_end()
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        self.next_chunk().boxed_local()
    }
    fn finish(&mut self) -> Finish {
        self.plain.finish()
    }
    fn etag_algorithm(&self) -> EtagAlgorithm {
        self.plain.etag_algorithm()
    }
    fn brings_memory(&self) -> bool {
        self.plain.brings_memory()
    }
    fn want_checksum(&mut self, named: Option<Algorithm>) -> Result<(), BodyError> {
        self.plain.want_checksum(named)
    }
    fn use_lease(&mut self, lease: Weak<MemoryLease>) {
        self.plain.use_lease(lease);
    }
    fn use_spare_memory(&mut self, memory: SpareMemory) {
        self.plain.use_spare_memory(memory);
    }
}
