//! The result of verifying a signature of either version, and the checks that both share.

use crate::auth::chunk_signature::ChunkSigner;
use crate::auth::payload_hash::PayloadHash;
use crate::errors::{Failure, code};
use crate::message::head::Head;
use crate::message::uri::Query;
use openlake_io::utc_date::strftime;

/// The properties of a signature that condition keys expose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Signature {
    pub place: SignaturePlace,
    pub is_version_2: bool,
    /// Whether it covers the header `x-amz-content-sha256`, which anyone who has a presigned URL can add.
    pub covers_payload_hash: bool,
    /// The signing time in seconds since 1970, if the signature has one.
    pub seconds: Option<u64>,
}

impl Signature {
    /// The field "Signature Version" of S3's server access logs.
    pub(crate) fn version_in_logs(self) -> &'static str {
        if self.is_version_2 { "SigV2" } else { "SigV4" }
    }
    /// The field "Authentication Type".
    pub(crate) fn place_in_logs(self) -> &'static str {
        match self.place {
            SignaturePlace::Header => "AuthHeader",
            SignaturePlace::Query => "QueryString",
            SignaturePlace::Form => "HtmlForm",
        }
    }
}

/// The location of a signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SignaturePlace {
    Header,
    Query,
    Form,
}

/// The result of verifying a signature.
pub(crate) struct Verified {
    pub access_key: String,
    pub payload_hash: PayloadHash,
    /// Set if the chunks of the body are signed too.
    pub chunk_signer: Option<ChunkSigner>,
    /// Whether it was a presigned URL. `x-amz-*` parameters count as headers then.
    pub presigned: bool,
    /// The signing time, if the signature has one.
    pub signed_seconds: Option<u64>,
}

impl Verified {
    /// For an unsigned request. Its payload hash is still verified.
    pub(crate) fn unsigned(head: &Head<'_>) -> Result<Verified, Failure> {
        let sent = head.header("x-amz-content-sha256");
        let payload_hash = match sent.map(PayloadHash::parse) {
            None => PayloadHash::Unsigned,
            Some(Ok(PayloadHash::Streaming { signed: true, .. })) => {
                let message = "Anonymous requests don't support this x-amz-content-sha256 value. Please use UNSIGNED-PAYLOAD or \
                               STREAMING-UNSIGNED-PAYLOAD-TRAILER.";
                return Err(Failure::new(code::InvalidRequest, message));
            }
            // No body has such a hash.
            Some(Err(failure)) if failure.code == code::InvalidArgument => {
                let shown = sent.unwrap_or_default().to_owned();
                return Err(Failure::plain(code::XAmzContentSHA256Mismatch).with_element("ClientComputedContentSHA256", shown));
            }
            Some(parsed) => parsed?,
        };
        Ok(Verified {
            access_key: String::new(),
            payload_hash,
            chunk_signer: None,
            presigned: false,
            signed_seconds: None,
        })
    }
}

/// A presigned URL that was valid until `expires_seconds`.
pub(crate) fn expired(expires_seconds: u64, now_seconds: u64) -> Failure {
    Failure::new(code::AccessDenied, "Request has expired")
        .with_element("Expires", clock(expires_seconds))
        .with_element("ServerTime", clock(now_seconds))
}

/// `2026-01-31T12:00:00Z`
pub(crate) fn clock(seconds: u64) -> String {
    strftime("%FT%TZ", seconds).to_string()
}

/// Rejects a session token that accompanies a long-term access key.
pub(crate) fn refuse_session_token(head: &Head<'_>, query: &Query) -> Result<(), Failure> {
    let token = head.header("x-amz-security-token").or(query.get_any_case("x-amz-security-token"));
    match token {
        None => Ok(()),
        Some(_) => Err(Failure::new(
            code::InvalidToken,
            "A session token can only be used with temporary credentials.",
        )),
    }
}
