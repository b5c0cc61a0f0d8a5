//! Errors of a body. The object layer passes them on unchanged, and they become the reply.

use crate::errors::{code, no_effect};
use crate::transport::input::BodyEnd;
use crate::transport::pace::{BYTES_PER_SECOND, Pace};
use openlake_object::BodyError;

/// An error with S3's code.
pub(crate) fn refusal(code: &'static str, message: String) -> BodyError {
    BodyError::new(code, message)
}

/// The error for a body in chunks that do not follow their grammar, in S3's words, and where it was seen.
pub(crate) fn broken_chunks(detail: String) -> BodyError {
    BodyError {
        elements: vec![("Detail", detail)],
        ..BodyError::new(code::IncompleteBody, "The request body terminated unexpectedly")
    }
}

/// The error for a body whose length differs from the declared one.
pub(crate) fn other_length(detail: String) -> BodyError {
    BodyError {
        elements: vec![("Detail", detail)],
        ..BodyError::new(code::IncompleteBody, "")
    }
}

/// The error for a body that could not be read to its end.
pub(crate) fn body_error(end: BodyEnd) -> BodyError {
    match end {
        BodyEnd::Broken => refusal(code::IncompleteBody, "The connection closed before the end of the body.".to_owned()),
        BodyEnd::Slow(pace) => {
            let text = format!(
                "{}. The minimum upload rate is {BYTES_PER_SECOND} B/s; short pauses are allowed.",
                speed(pace)
            );
            refusal(code::RequestTimeout, text)
        }
        // A status that all clients retry, even those that ignore the error code.
        BodyEnd::GaveWay(pace) => refusal(
            code::SlowDown,
            no_effect(&format!(
                "The server is low on memory for bodies and ended this slow upload. {}",
                speed(pace)
            )),
        ),
        BodyEnd::Malformed(malformed) => refusal(code::BadRequest, malformed.0.to_owned()),
    }
}

fn speed(pace: Pace) -> String {
    format!("Received {} B of the body in {} s", pace.received, pace.waited.as_secs())
}
