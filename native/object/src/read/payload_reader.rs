//! Reads the payload of one version, encrypted or not.

use crate::body::byte_span::ByteSpan;
use crate::body::encryption::Opening;
use crate::body::memory::Hold;
use crate::body::stored::StoredBytes;
use crate::error::StoreError;
use crate::read::decrypting_reader::DecryptingReader;
use crate::read::rdma::Piece;
use crate::read::stripe_reader::StripeReader;
use crate::read::version::{ReadError, Version};
use crate::set::coordinator::Coordinator;
use bytes::Bytes;
use openlake_drive::WriteId;
use openlake_peer::{ClientRegion, DataPath};
use std::rc::Rc;

/// What [`StripeReader`] does, with the plaintext of encrypted versions.
pub(crate) enum PayloadReader {
    Plain(Box<StripeReader>),
    Decrypting(Box<DecryptingReader>),
}

impl PayloadReader {
    /// For bytes `first..first + length`. `opening`: how it is encrypted, if it is; for a part with its write id. `to_region`: the
    /// caller uses `next_into`, so nothing is read yet that the holders can deliver.
    pub async fn open(
        version: Version,
        opening: Option<(Rc<Opening>, Option<WriteId>)>,
        ByteSpan { first, length }: ByteSpan,
        brought: Option<Hold>,
        to_region: bool,
    ) -> Result<PayloadReader, ReadError> {
        let is_delivered = to_region && opening.is_none() && brought.is_none() && version.is_deliverable(length);
        if to_region && !is_delivered {
            let path = opening.as_ref().map_or(DataPath::SmallObject, |_| DataPath::EncryptedObject);
            version.count_delivery(path, length);
        }
        Ok(match opening {
            Some(opening) => {
                let reader = Box::pin(DecryptingReader::open(version, opening, ByteSpan { first, length }, brought)).await?;
                PayloadReader::Decrypting(Box::new(reader))
            }
            None if is_delivered => PayloadReader::Plain(Box::new(StripeReader::new(version, first, length))),
            None => PayloadReader::Plain(Box::new(StripeReader::open(version, first, length, brought).await?)),
        })
    }
    /// The next bytes; `None` at the end or after an error.
    pub async fn next(&mut self) -> Option<Result<Bytes, StoreError>> {
        match self {
            PayloadReader::Plain(reader) => reader.next().await,
            PayloadReader::Decrypting(reader) => reader.next().await,
        }
    }
    /// As [`StripeReader::next_into`]. What is encrypted comes here first.
    pub async fn next_into(&mut self, region: &Rc<ClientRegion>, at: u64) -> Option<Result<Piece, StoreError>> {
        match self {
            PayloadReader::Plain(reader) => reader.next_into(region, at).await,
            PayloadReader::Decrypting(reader) => reader.next().await.map(|next| next.map(Piece::Bytes)),
        }
    }
    /// Bytes that are there already. `None`: ask [`PayloadReader::next`].
    pub fn next_ready(&mut self) -> Option<Bytes> {
        match self {
            PayloadReader::Plain(reader) => reader.next_ready(),
            PayloadReader::Decrypting(_) => None,
        }
    }
    /// As [`StripeReader::rest`].
    pub fn rest(&mut self, unsent: u64) -> bool {
        match self {
            PayloadReader::Plain(reader) => reader.rest(unsent),
            PayloadReader::Decrypting(reader) => reader.rest(unsent),
        }
    }
    /// The location of the bytes, if the range is the entire version. Encrypted ones can't be copied as they are.
    pub fn stored(&self) -> Option<StoredBytes> {
        match self {
            PayloadReader::Plain(reader) => reader.stored(),
            PayloadReader::Decrypting(_) => None,
        }
    }
    /// Whether it failed because the version is no longer stored.
    pub fn has_vanished(&self) -> bool {
        match self {
            PayloadReader::Plain(reader) => reader.has_vanished,
            PayloadReader::Decrypting(reader) => reader.has_vanished(),
        }
    }
    pub fn coordinator(&self) -> &Coordinator {
        match self {
            PayloadReader::Plain(reader) => reader.coordinator(),
            PayloadReader::Decrypting(reader) => reader.coordinator(),
        }
    }
    /// Whether all bytes were read from the drives.
    pub fn is_at_end(&self) -> bool {
        match self {
            PayloadReader::Plain(reader) => reader.is_at_end(),
            PayloadReader::Decrypting(reader) => reader.is_at_end(),
        }
    }
}
