//! Conditional deletes by size and modification time. S3 supports these conditions only for directory buckets.

use crate::errors::Failure;
use crate::message::fields::Fields;
use openlake_io::http_date::parse_http_date;
use openlake_object::ObjectInfo;

const SIZE: &str = "x-amz-if-match-size";
const MODIFIED: &str = "x-amz-if-match-last-modified-time";
/// The headers with these conditions.
pub(crate) const CONDITIONS: [&str; 2] = [SIZE, MODIFIED];

/// The size and modification time that the client expects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DescribedObject {
    size: Option<u64>,
    modified_seconds: Option<u64>,
}

impl DescribedObject {
    /// Returns `None` if the request has no such condition.
    pub(crate) fn read(fields: &Fields<'_>) -> Result<Option<DescribedObject>, Failure> {
        let read = |name: &str, parse: fn(&str) -> Option<u64>, expected: &str| {
            let value = fields.get(name).map(|text| {
                let message = || format!("{name} is {text:?}, expected {expected}");
                parse(text).ok_or_else(|| Failure::argument(name, text, message()))
            });
            value.transpose()
        };
        let described = DescribedObject {
            size: read(SIZE, |text| text.parse().ok(), "a number of bytes")?,
            modified_seconds: read(MODIFIED, parse_http_date, "a date like Sun, 06 Nov 1994 08:49:37 GMT")?,
        };
        Ok((described.size.is_some() || described.modified_seconds.is_some()).then_some(described))
    }

    /// The header that is not true of this object, if there is one.
    pub(crate) fn unmet_by(self, info: &ObjectInfo) -> Option<&'static str> {
        if self.size.is_some_and(|size| size != info.size) {
            return Some(SIZE);
        }
        self.modified_seconds
            .is_some_and(|seconds| seconds != info.last_modified_ms / 1000)
            .then_some(MODIFIED)
    }
}
