//! Reads aws-chunked bodies and checks their signatures. SDKs use them when they don't know the hash of a body before they send it.
//!
//! The SHA-256 of a chunk is computed together with the body's MD5 or with other chunks, and may wait for those. So a signature is checked
//! some chunks later, and always before the end of the body or another error is reported.

use crate::auth::chunk_signature::ChunkSigner;
use crate::body::failure::{body_error, broken_chunks, refusal};
use crate::errors::code;
use crate::transport::input::Input;
use bytes::Bytes;
use openlake_checksum::{ChunkDigests, LaneDigest, sha256};
use openlake_io::chunked::{ChunkDecoder, Event};
use openlake_object::BodyError;
use std::collections::VecDeque;

const SIGNATURE_DIGITS: usize = 64;

/// An aws-chunked body that is being read.
pub(crate) struct AwsChunks {
    decoder: ChunkDecoder,
    /// Received and not decoded yet.
    input: Bytes,
    signer: Option<ChunkSigner>,
    /// Hashes of the chunks, if they are signed.
    hashes: ChunkDigests,
    /// Of the current chunk.
    signature: String,
    /// Signatures of the chunks that have ended and whose hashes are not computed yet.
    unchecked: VecDeque<String>,
    /// The trailer as it is signed: a line `name:value` for each header but the signature.
    trailer: String,
    trailer_signature: String,
    pub trailer_value: Option<String>,
}

impl AwsChunks {
    /// `body`: where the caller pushes all decoded bytes, before it asks for the next ones.
    pub(crate) fn new(signer: Option<ChunkSigner>, body: Option<&LaneDigest>) -> AwsChunks {
        AwsChunks {
            decoder: ChunkDecoder::new(),
            input: Bytes::new(),
            hashes: ChunkDigests::new(body.filter(|_| signer.is_some())),
            signer,
            signature: String::new(),
            unchecked: VecDeque::new(),
            trailer: String::new(),
            trailer_signature: String::new(),
            trailer_value: None,
        }
    }

    /// The next decoded bytes. Returns `None` after the last chunk, if all signatures are valid.
    pub(crate) async fn next(&mut self, source: &mut Input, trailer_name: Option<&str>) -> Result<Option<Bytes>, BodyError> {
        let next = self.decode(source, trailer_name).await;
        if next.is_err() {
            // A wrong signature came first, and is reported however the hashes were scheduled.
            self.check_all_chunks()?;
        }
        next
    }

    async fn decode(&mut self, source: &mut Input, trailer_name: Option<&str>) -> Result<Option<Bytes>, BodyError> {
        loop {
            match self
                .decoder
                .next(&mut self.input)
                .map_err(|malformed| broken_chunks(malformed.0.to_owned()))?
            {
                Event::Chunk { size, extension } => {
                    if self.signer.is_some() {
                        self.signature = chunk_signature(&extension)?;
                    }
                    if size == 0 {
                        self.end_chunk()?;
                    }
                }
                Event::Data(data) => {
                    if self.signer.is_some() {
                        self.hashes.update(&data);
                    }
                    return Ok(Some(data));
                }
                Event::ChunkEnd => self.end_chunk()?,
                Event::Trailer(line) => self.take_trailer(&line, trailer_name)?,
                Event::End => return self.end(source, trailer_name).await,
                Event::Starved => match source.next().await.map_err(body_error)? {
                    Some(piece) => self.input = piece,
                    None => return Err(broken_chunks("The body ended before its last chunk.".to_owned())),
                },
            }
        }
    }

    fn end_chunk(&mut self) -> Result<(), BodyError> {
        if self.signer.is_some() {
            self.hashes.end_chunk();
            self.unchecked.push_back(std::mem::take(&mut self.signature));
        }
        self.check_hashed_chunks()
    }

    /// A signature stays in `unchecked` until it is found valid.
    fn check_hashed_chunks(&mut self) -> Result<(), BodyError> {
        while let (Some(signer), Some(signature)) = (&mut self.signer, self.unchecked.front())
            && let Some(hash) = self.hashes.take()
        {
            if !signer.accepts_chunk(&hash, signature) {
                return Err(wrong_chunk_signature());
            }
            self.unchecked.pop_front();
        }
        Ok(())
    }

    fn check_all_chunks(&mut self) -> Result<(), BodyError> {
        self.hashes.flush();
        self.check_hashed_chunks()?;
        match self.unchecked.is_empty() {
            true => Ok(()),
            false => Err(wrong_chunk_signature()),
        }
    }

    fn take_trailer(&mut self, line: &str, expected: Option<&str>) -> Result<(), BodyError> {
        let malformed = |message: String| refusal(code::MalformedTrailerError, message);
        let (name, value) = line
            .split_once(':')
            .ok_or_else(|| malformed("A trailer line is not NAME:VALUE.".to_owned()))?;
        let (name, value) = (name.trim().to_ascii_lowercase(), value.trim());
        if name == "x-amz-trailer-signature" {
            let is_signature = self.signer.is_none() || value.len() == SIGNATURE_DIGITS;
            if !is_signature {
                return Err(broken_chunks(format!("{name} must have {SIGNATURE_DIGITS} digits.")));
            }
            self.trailer_signature = value.to_owned();
        } else if Some(name.as_str()) == expected && self.trailer_value.is_none() {
            self.trailer.push_str(&format!("{name}:{value}\n"));
            self.trailer_value = Some(value.to_owned());
        } else if self.signer.is_some() && self.trailer_value.is_some() {
            return Err(broken_chunks(format!(
                "Expected x-amz-trailer-signature, found the trailer {name}."
            )));
        } else {
            return Err(malformed(format!(
                "The trailer {name} was not announced by x-amz-trailer, or appears twice."
            )));
        }
        Ok(())
    }

    /// After the last chunk: checks the remaining signatures, that of the trailer, and that nothing follows.
    async fn end(&mut self, source: &mut Input, trailer_name: Option<&str>) -> Result<Option<Bytes>, BodyError> {
        self.hashes.yield_to_others().await;
        self.check_all_chunks()?;
        if let (Some(name), None) = (trailer_name, &self.trailer_value) {
            return Err(refusal(code::MalformedTrailerError, format!("The trailer {name} is missing.")));
        }
        if !self.input.is_empty() || source.next().await.map_err(body_error)?.is_some() {
            return Err(broken_chunks("Bytes follow the last chunk.".to_owned()));
        }
        if let (Some(signer), Some(_)) = (&mut self.signer, trailer_name)
            && !signer.accepts_trailer(&sha256::digest(self.trailer.as_bytes()), &self.trailer_signature)
        {
            return Err(refusal(
                code::SignatureDoesNotMatch,
                "The signature of the trailer does not match.".to_owned(),
            ));
        }
        Ok(None)
    }
}

fn wrong_chunk_signature() -> BodyError {
    refusal(code::SignatureDoesNotMatch, "The signature of a chunk does not match.".to_owned())
}

/// Reads `chunk-signature=` from a chunk header.
fn chunk_signature(extension: &str) -> Result<String, BodyError> {
    let signature = extension.trim().strip_prefix("chunk-signature=");
    signature
        .filter(|signature| signature.len() == SIGNATURE_DIGITS)
        .map(str::to_owned)
        .ok_or_else(|| broken_chunks(format!("A chunk has no chunk-signature of {SIGNATURE_DIGITS} digits.")))
}
