//! The Object Lock settings in the `x-amz-object-lock-*` headers of a request.

use crate::errors::Failure;
use crate::message::fields::Fields;
use crate::objects::Objects;
use openlake_object::{AskedLock, BucketView, LEGAL_HOLD, LOCK_MODE, Metadata, RETAIN_UNTIL, Retention, RetentionMode, Versioning};

const BOTH: &str = "x-amz-object-lock-retain-until-date and x-amz-object-lock-mode must both be supplied.";

/// Parses the headers. That the date is in the future is validated when the object is stored.
pub(crate) fn read(fields: &Fields<'_>) -> Result<AskedLock, Failure> {
    let header = |name: &str| fields.get(name).filter(|value| !value.is_empty());
    let retention = match (header(LOCK_MODE), header(RETAIN_UNTIL)) {
        (None, None) => None,
        (Some(_), None) => return Err(Failure::argument(RETAIN_UNTIL, "", BOTH)),
        (None, Some(_)) => return Err(Failure::argument(LOCK_MODE, "", BOTH)),
        (Some(mode), Some(until)) => {
            let known = RetentionMode::from_name(mode).ok_or_else(|| Failure::argument(LOCK_MODE, mode, "Unknown wormMode directive."))?;
            let message = "The retain until date must be provided in ISO 8601 format";
            Some(Retention::new(known, until).ok_or_else(|| Failure::argument(RETAIN_UNTIL, until, message))?)
        }
    };
    let legal_hold = match header(LEGAL_HOLD) {
        None => None,
        Some("ON") => Some(true),
        Some("OFF") => Some(false),
        Some(other) => return Err(Failure::argument(LEGAL_HOLD, other, "Legal Hold must be either of 'ON' or 'OFF'")),
    };
    Ok(AskedLock { retention, legal_hold })
}

/// Like `read`, for the control plane. The error is an S3 code and a message.
pub fn read_lock(headers: &[(String, String)]) -> Result<AskedLock, (&'static str, String)> {
    let headers: Vec<(&str, &str)> = headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    read(&Fields::new(&headers)).map_err(|failure| (failure.code, failure.message))
}

/// The Object Lock settings of a new object, from its request or its bucket's default. Unversioned buckets need no lookup.
pub(crate) async fn of_new<O: Objects>(objects: &O, name: &str, bucket: BucketView, asked: AskedLock) -> Result<Metadata, Failure> {
    if bucket.versioning == Versioning::Off && asked == AskedLock::default() {
        return Ok(Metadata::default());
    }
    let pairs = objects.lock_of_new(name, bucket, asked).await?;
    Ok(Metadata { pairs })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_ask_for_a_retention_and_a_hold() {
        let asked = read(&Fields::new(&[
            (LOCK_MODE, "GOVERNANCE"),
            (RETAIN_UNTIL, "1970-01-01T01:00:01+01:00"),
            (LEGAL_HOLD, "OFF"),
        ]));
        let retention = Retention {
            mode: RetentionMode::Governance,
            until_ms: 1000,
        };
        let expected = AskedLock {
            retention: Some(retention),
            legal_hold: Some(false),
        };
        assert_eq!(asked, Ok(expected));
        assert_eq!(read(&Fields::new(&[(LOCK_MODE, "")])), Ok(AskedLock::default()));
    }

    #[test]
    fn an_error_names_the_invalid_header() {
        let date = (RETAIN_UNTIL, "2030-01-01T00:00:00Z");
        for (headers, name, value) in [
            (vec![(LOCK_MODE, "GOVERNANCE")], RETAIN_UNTIL, ""),
            (vec![date], LOCK_MODE, ""),
            (vec![date, (LOCK_MODE, "governance")], LOCK_MODE, "governance"),
            (
                vec![(LOCK_MODE, "COMPLIANCE"), (RETAIN_UNTIL, "2030-01-01")],
                RETAIN_UNTIL,
                "2030-01-01",
            ),
            (vec![(LEGAL_HOLD, "on")], LEGAL_HOLD, "on"),
        ] {
            let failure = read(&Fields::new(&headers)).unwrap_err();
            let error = [("ArgumentName", name.to_owned()), ("ArgumentValue", value.to_owned())];
            assert_eq!((failure.code, &failure.elements[..]), ("InvalidArgument", &error[..]));
        }
    }
}
