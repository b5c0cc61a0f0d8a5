//! Turns the XML documents of S3 responses into results.

use crate::error::{Error, Result};
use openlake_codec::Malformed;
use openlake_codec::xml::ErrorDocument;

/// The error that a body describes, if it is an S3 error document.
pub(crate) fn read_error(status: u16, body: &[u8]) -> Option<Error> {
    let document = ErrorDocument::parse(body)?;
    let mut error = Error::from_status(status, Some(&document.code), document.message.as_deref());
    if let Some(detail) = document.detail {
        error.message = format!("{} {detail}", error.message);
    }
    error.region = document.region;
    if error.code == "ServiceUnavailable" {
        error.unavailable_set = document.unavailable_set;
    }
    Some(error)
}

/// Parses the body of a success. An `Error` document is an error even with status 200, as CompleteMultipartUpload sends it.
pub(crate) fn read_document<T>(body: &[u8], parse: impl FnOnce(&[u8]) -> std::result::Result<T, Malformed>) -> Result<T> {
    parse(body).map_err(|malformed| read_error(200, body).unwrap_or_else(|| malformed.into()))
}
