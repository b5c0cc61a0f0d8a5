//! Determines the length of a request's body, and opens it for reading.

use crate::auth::payload_hash::PayloadHash;
use crate::body::expected_digests::ExpectedDigests;
use crate::body::offload::Digester;
use crate::body::payload::Payload;
use crate::errors::{Failure, code};
use crate::message::head::Framing;
use crate::request::Request;
use crate::transport::input::Input;

impl Request<'_> {
    /// Length of the decoded body, if the request gives it.
    pub(crate) fn body_length(&self) -> Result<Option<u64>, Failure> {
        let decoded = match self.fields.get("x-amz-decoded-content-length") {
            None => None,
            Some(text) => {
                let number = text.parse::<u64>().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()));
                Some(number.ok_or_else(|| {
                    Failure::new(
                        code::MissingContentLength,
                        format!("x-amz-decoded-content-length is {text:?}; it must be a number."),
                    )
                })?)
            }
        };
        Ok(match (self.payload_hash, self.framing) {
            (PayloadHash::Streaming { .. }, _) | (_, Framing::Chunked) => decoded,
            // The body is aws-chunked, but its form is not declared. The chunk framing would be stored as part of the object.
            (_, Framing::Length(length)) if decoded.is_some_and(|decoded| decoded != length) => {
                return Err(Failure::new(
                    code::InvalidRequest,
                    "x-amz-decoded-content-length differs from Content-Length, but x-amz-content-sha256 names no STREAMING- form.",
                ));
            }
            (_, Framing::Length(length)) => Some(length),
            (_, Framing::None) => None,
        })
    }

    /// The body of an upload. Its length must be known, and `limit` at most. Async, so that the operation decides when these checks run.
    pub(crate) async fn upload<'c>(&self, input: &'c mut Input, limit: u64, digester: &Digester) -> Result<Payload<'c>, Failure> {
        // A client that resumes an upload sends only the rest. It must not replace what is there.
        if self.fields.get("content-range").is_some() {
            return Err(
                Failure::new(code::NotImplemented, "An upload with Content-Range is not implemented.")
                    .with_element("Header", "Content-Range".to_owned()),
            );
        }
        let length = self.body_length()?.ok_or_else(|| Failure::plain(code::MissingContentLength))?;
        refuse_above(limit, length)?;
        let expected = ExpectedDigests::read(&self.fields, self.payload_hash)?;
        input.meter.announce_upload(length);
        Ok(Payload::new(
            input,
            Some(length),
            expected,
            self.chunk_signer.clone(),
            Some(digester),
        ))
    }

    /// CompleteMultipartUpload. Its checksum headers are about the object, not about its own body.
    fn completes_upload(&self) -> bool {
        self.method == "POST" && self.address.key.is_some() && self.query.get("uploadId").is_some()
    }

    /// The body of a request for the control plane. The caller limits its length.
    pub(crate) fn message<'c>(&self, input: &'c mut Input) -> Result<Payload<'c>, Failure> {
        let expected = if self.completes_upload() {
            ExpectedDigests::of_message(&self.fields, self.payload_hash)?
        } else {
            ExpectedDigests::read(&self.fields, self.payload_hash)?
        };
        let length = match self.framing {
            Framing::None => None,
            Framing::Length(_) | Framing::Chunked => self.body_length()?,
        };
        Ok(Payload::new(input, length, expected, self.chunk_signer.clone(), None))
    }
}

/// Refuses an upload that is too long.
pub(crate) fn refuse_above(limit: u64, length: u64) -> Result<(), Failure> {
    if length <= limit {
        return Ok(());
    }
    Err(Failure::new(
        code::EntityTooLarge,
        format!("Your proposed upload has {length} bytes; at most {limit} are allowed."),
    ))
}
