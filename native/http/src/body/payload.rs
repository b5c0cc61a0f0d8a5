//! The body of a request as the object layer reads it.
//!
//! The bytes are streamed to the drives before signatures and checksums are verified. The end of the body is reported only if all are
//! valid, and the object is not published before that.

mod direct;

use crate::auth::chunk_signature::ChunkSigner;
use crate::auth::payload_hash::PayloadHash;
use crate::body::aws_chunks::AwsChunks;
use crate::body::expected_digests::ExpectedDigests;
use crate::body::failure::{body_error, other_length};
use crate::body::form_body::FormFile;
use crate::body::integrity::{Digests, Integrity};
use crate::body::offload::{Digester, OFFLOAD_FROM_BYTES};
use crate::errors::code;
use crate::load::meter::Direction;
use crate::transport::input::Input;
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use futures_util::stream::LocalBoxStream;
use futures_util::{FutureExt, StreamExt};
use openlake_checksum::Algorithm;
use openlake_object::{
    Bearer, Body, BodyError, CustomerKey, DataKey, DirectBody, EtagAlgorithm, Finish, MemoryLease, Metadata, NewEncryption, SpareMemory,
};
use std::rc::Weak;

/// Bytes that are hashed in one slice of bulk work.
const SLICE_BYTES: usize = 64 << 10;

type Source = LocalBoxStream<'static, Result<Bytes, BodyError>>;

/// How the body is encoded, apart from HTTP's own chunks.
enum Coding {
    Plain,
    Chunks(Box<AwsChunks>),
    /// The bytes are not in the request.
    External(Source),
    Form(Box<FormFile>),
}

/// A request's body.
pub(crate) struct Payload<'c> {
    input: &'c mut Input,
    /// Decoded length; `None` if a control request did not give it, and for a file in a form.
    length: Option<u64>,
    received: u64,
    coding: Coding,
    integrity: Integrity,
    etag_algorithm: EtagAlgorithm,
    metadata: Metadata,
    data_key: Option<DataKey>,
    customer_key: Option<CustomerKey>,
    digests: Option<Digests>,
    /// Set if the client can send the shards itself.
    bearer: Option<Bearer>,
}

impl<'c> Payload<'c> {
    /// `length` is the decoded length. With `etag` the MD5 is computed, by that digester if the body is large.
    pub(crate) fn new(
        input: &'c mut Input,
        length: Option<u64>,
        expected: ExpectedDigests,
        signer: Option<ChunkSigner>,
        etag: Option<&Digester>,
    ) -> Payload<'c> {
        let integrity = Integrity::new(expected, etag, length);
        let coding = match integrity.expected().payload_hash {
            PayloadHash::Streaming { .. } => Coding::Chunks(Box::new(AwsChunks::new(signer, integrity.in_lanes()))),
            PayloadHash::Whole(_) | PayloadHash::Unsigned => Coding::Plain,
        };
        Payload {
            input,
            length,
            received: 0,
            coding,
            etag_algorithm: EtagAlgorithm::Md5,
            integrity,
            metadata: Metadata::default(),
            data_key: None,
            customer_key: None,
            digests: None,
            bearer: None,
        }
    }

    /// A body whose bytes come from `source` instead of the connection.
    pub(crate) fn external(input: &'c mut Input, source: Source, length: u64, expected: ExpectedDigests, digester: &Digester) -> Self {
        Payload {
            coding: Coding::External(source),
            ..Payload::new(input, Some(length), expected, None, Some(digester))
        }
    }

    /// The file of a form. Its checksums were fields.
    pub(crate) fn of_form(
        input: &'c mut Input,
        file: FormFile,
        expected: ExpectedDigests,
        digester: &Digester,
        metadata: Metadata,
    ) -> Payload<'c> {
        let most = Some(file.length());
        Payload {
            length: None,
            coding: Coding::Form(Box::new(file)),
            metadata,
            ..Payload::new(input, most, expected, None, Some(digester))
        }
    }

    /// Adds metadata to the object. Call it before the body is read.
    pub(crate) fn carry(&mut self, more: Metadata) {
        self.metadata.pairs.extend(more.pairs);
    }

    /// Sets the encryption of the object.
    pub(crate) fn encrypt(&mut self, new_encryption: Option<NewEncryption>) {
        if let Some(NewEncryption { key, pairs }) = new_encryption {
            self.data_key = Some(key);
            self.metadata.pairs.extend(pairs);
        }
    }

    /// Sets the kind of the object's ETag. Call it before the body is read.
    pub(crate) fn use_etag(&mut self, algorithm: EtagAlgorithm) {
        self.etag_algorithm = algorithm;
        if algorithm == EtagAlgorithm::Crc64 {
            self.integrity.use_crc_etag();
        }
    }

    /// The same for a part. One that is sent with an MD5 has that before the suffix: rclone computes the ETag of the completed object from
    /// the MD5s that it sent, and reports corruption if it gets another one.
    pub(crate) fn use_part_etag(&mut self, algorithm: EtagAlgorithm) {
        match self.integrity.expected().needs_md5() {
            true => self.etag_algorithm = algorithm,
            false => self.use_etag(algorithm),
        }
    }

    /// Sets the customer-provided key of a part.
    pub(crate) fn bring_key(&mut self, key: Option<CustomerKey>) {
        self.customer_key = key;
    }

    /// Header name and value of the client's checksum, after the end of the body.
    pub(crate) fn checksum(&self) -> Option<(&'static str, &str)> {
        self.digests
            .as_ref()?
            .checksum
            .as_ref()
            .map(|(name, value)| (*name, value.as_str()))
    }

    /// Hashes a piece, and waits for a turn whenever the body has grown by a slice.
    async fn hash_in_slices(&mut self, piece: &Bytes) {
        for start in (0..piece.len()).step_by(SLICE_BYTES) {
            let slice = piece.slice(start..piece.len().min(start + SLICE_BYTES));
            let slices = self.received / SLICE_BYTES as u64;
            self.received += slice.len() as u64;
            if self.received / SLICE_BYTES as u64 > slices {
                self.input.runtime().bulk_turn().await;
                self.hash_backlog(false).await;
            }
            self.integrity.update(&slice);
        }
    }

    /// Hashes the backlog of the lanes, one pass per turn.
    async fn hash_backlog(&self, is_complete: bool) {
        let Some(digest) = self.integrity.in_lanes() else { return };
        while self.received > SLICE_BYTES as u64 && digest.compute_pass(is_complete) {
            self.input.runtime().bulk_turn().await;
        }
    }

    async fn next_piece(&mut self) -> Result<Option<Bytes>, BodyError> {
        if self.digests.is_some() {
            return Ok(None);
        }
        if self.length.unwrap_or(self.received) >= OFFLOAD_FROM_BYTES {
            self.integrity.pace(self.received).await;
        }
        let trailer_name = self.integrity.expected().trailer_name();
        let piece = match &mut self.coding {
            Coding::Plain => self.input.next().await.map_err(body_error)?,
            Coding::Chunks(chunks) => chunks.next(self.input, trailer_name).await?,
            Coding::External(source) => {
                let piece = source.next().await.transpose()?;
                self.input.body_bytes += piece.as_ref().map_or(0, Bytes::len) as u64;
                piece
            }
            Coding::Form(file) => file.next(self.input).await?,
        };
        if let Some(piece) = piece {
            if let Some(pacing) = self.input.meter.note_bytes(Direction::Write, piece.len() as u64) {
                pacing.await;
            }
            if self.input.runtime().has_small_requests() {
                self.hash_in_slices(&piece).await;
            } else {
                self.received += piece.len() as u64;
                self.integrity.update(&piece);
            }
            if self.length.is_some_and(|length| self.received > length) {
                // Like S3, report a chunk with a wrong length first.
                if let Coding::Chunks(chunks) = &mut self.coding
                    && let Err(error) = chunks.next(self.input, trailer_name).await
                    && error.code == code::IncompleteBody
                {
                    return Err(error);
                }
                let detail = format!("The body is longer than the {} bytes that were announced.", self.length());
                return Err(other_length(detail));
            }
            return Ok(Some(piece));
        }
        if self.length.is_some_and(|length| self.received != length) {
            return Err(other_length(format!(
                "The body ended after {} of {} bytes.",
                self.received,
                self.length()
            )));
        }
        if let Some(digest) = self.integrity.in_lanes() {
            digest.recall();
            digest.yield_to_others().await;
        }
        self.hash_backlog(true).await;
        let trailer = match &self.coding {
            Coding::Plain | Coding::External(_) | Coding::Form(_) => None,
            Coding::Chunks(chunks) => chunks.trailer_value.as_deref(),
        };
        let digests = self.integrity.finish(trailer)?;
        self.keep(digests);
        Ok(None)
    }

    /// The body has ended, and is correct.
    fn keep(&mut self, digests: Digests) {
        if let Some((name, value)) = &digests.checksum {
            self.metadata.pairs.push(((*name).to_owned(), value.clone()));
        }
        self.digests = Some(digests);
    }
}

impl Body for Payload<'_> {
    fn length(&self) -> u64 {
        match &self.coding {
            Coding::Form(file) => file.length(),
            _ => self.length.unwrap_or_default(),
        }
    }
    fn data_key(&self) -> Option<DataKey> {
        self.data_key.clone()
    }
    fn customer_key(&self) -> Option<&CustomerKey> {
        self.customer_key.as_ref()
    }
    fn has_open_end(&self) -> bool {
        matches!(&self.coding, Coding::Form(file) if !file.is_whole())
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        self.next_piece().boxed_local()
    }
    fn direct(&mut self) -> Option<&mut dyn DirectBody> {
        self.can_be_direct().then_some(self)
    }
    fn use_lease(&mut self, lease: Weak<MemoryLease>) {
        self.input.use_lease(lease);
    }
    fn use_spare_memory(&mut self, memory: SpareMemory) {
        self.integrity.use_spare_memory(memory);
    }
    fn delegate_crc64(&mut self) {
        self.integrity.delegate_crc64();
    }
    fn set_crc64(&mut self, crc: u64) {
        self.integrity.set_crc64(crc);
    }
    fn want_checksum(&mut self, named: Option<Algorithm>) -> Result<(), BodyError> {
        self.integrity.want(named)
    }
    fn etag_algorithm(&self) -> EtagAlgorithm {
        self.etag_algorithm
    }
    fn finish(&mut self) -> Finish {
        let etag = self.digests.as_ref().map(|digests| digests.etag).unwrap_or_default();
        Finish {
            etag,
            metadata: self.metadata.encode(),
        }
    }
}
