//! Finds out why a HEAD request failed. Its response has only a status, which stands for several errors.

use crate::call::Call;
use crate::error::{Error, Kind, Result};
use crate::object::Location;
use crate::request::Request;
use crate::session::Session;
use openlake_codec::Head;

fn head_bucket(session: &Session, call: &Call<'_>, bucket: &str) -> Result<Head> {
    session.send(call, &Request::for_bucket("HEAD", bucket), &mut |response| {
        Ok(response.head.clone())
    })
}

/// The response to HeadBucket, or the error that a listing reports.
pub(crate) fn describe_bucket(session: &Session, call: &Call<'_>, bucket: &str) -> Result<Head> {
    head_bucket(session, call, bucket).map_err(|error| {
        let request = Request::for_bucket("GET", bucket).query("list-type", "2").query("max-keys", "0");
        repeat_as(session, call, request, error)
    })
}

/// The error that a GET reports where the HEAD of an object failed with `error`.
pub(crate) fn explain(session: &Session, call: &Call<'_>, location: Location<'_>, error: Error) -> Error {
    // A missing key is common, and a GET for it would count as a miss of a cache bucket.
    if error.status == 404 && head_bucket(session, call, location.bucket).is_ok() {
        return error;
    }
    let request = Request::for_object("GET", location).header("range", "bytes=0-0");
    repeat_as(session, call, request, error)
}

fn repeat_as(session: &Session, call: &Call<'_>, mut request: Request<'_>, error: Error) -> Error {
    if error.status == 0 || error.is_rate_limited {
        return error;
    }
    // The HEAD has used up the retries.
    request.max_attempts = (error.kind == Kind::Transient).then_some(1);
    match session.send(call, &request, &mut |_| Ok(())) {
        Err(cause) if cause.status == error.status => cause,
        // Without an answer, it is unknown whether only the key is missing.
        Err(cause) if error.status == 404 && (cause.status == 0 || cause.kind == Kind::Transient) => cause,
        _ => error,
    }
}
