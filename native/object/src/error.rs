//! Errors of operations.

use futures_util::future::LocalBoxFuture;
use std::fmt;

/// An operation in flight. Boxed, or each crate that awaits it would compile it again.
pub type Pending<'a, T> = LocalBoxFuture<'a, Result<T, StoreError>>;

/// Errors as clients see them (docs/concepts/consistency.md, "Response semantics").
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreError {
    /// 404 NoSuchBucket.
    NoSuchBucket,
    /// 404 NoSuchKey: there is no committed object.
    NoSuchKey,
    NoSuchUpload,
    /// 404 NoSuchVersion.
    NoSuchVersion,
    /// 403: the version is protected from removal.
    Locked,
    /// 404 NoSuchKey: the newest version is a delete marker.
    Deleted(DeleteMarker),
    /// 405: the version that the client names is one.
    IsDeleteMarker(DeleteMarker),
    /// 412, by a committed version.
    PreconditionFailed,
    /// 409 ConditionalRequestConflict: other writers were faster, and nothing was changed.
    ConditionalConflict,
    /// 416; the object's size.
    InvalidRange {
        size: u64,
    },
    /// 503, nothing was changed: too few drives answered. The text reports how many, and why.
    Unavailable(String),
    /// 503, outcome unknown.
    Unknown(String),
    /// 503, nothing was changed: too many requests wait for memory or for the drives.
    Busy,
    /// 503, nothing was changed: the object has moved to another erasure set, and the request could not follow it.
    Moved,
    /// 507: drives are full.
    Full,
    /// 403, nothing was changed: the bucket's quota would be exceeded. The text reports quota and usage.
    QuotaExceeded(String),
    /// The body is not what its request promised. Nothing was stored.
    Body(BodyError),
    /// A part that Complete names is missing or has another ETag.
    InvalidPart(String),
    InvalidPartOrder,
    EntityTooSmall,
    /// The request is not acceptable. The text names field, value and expectation.
    Invalid(String),
}

/// A version that marks its object as deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteMarker {
    /// Its id, as clients name it.
    pub version: String,
    pub last_modified_ms: u64,
}

/// Why a body was refused. `code` is S3's error code: `BadDigest`, `IncompleteBody`, `XAmzContentSHA256Mismatch`, `SignatureDoesNotMatch`,
/// `RequestTimeout`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BodyError {
    pub code: &'static str,
    /// Empty if the code is sufficient.
    pub message: String,
    /// What S3 adds to the error's document for this code, by name.
    pub elements: Vec<(&'static str, String)>,
}

impl BodyError {
    pub fn new(code: &'static str, message: impl Into<String>) -> BodyError {
        BodyError {
            code,
            message: message.into(),
            elements: Vec::new(),
        }
    }
}

impl StoreError {
    /// 409: the request does not fit the kind or the settings of its bucket.
    pub(crate) fn invalid_state(message: impl Into<String>) -> StoreError {
        StoreError::Body(BodyError::new("InvalidBucketState", message))
    }
    /// The text of an outage of one erasure set.
    pub(crate) fn text_for_set(set: u32, what: &str) -> String {
        format!("set {set}: {what}")
    }
    /// The set of an outage whose text is from `text_for_set`. Clients get it as a field, so that they do not depend on the wording.
    pub fn unavailable_set(&self) -> Option<u32> {
        let (StoreError::Unavailable(text) | StoreError::Unknown(text)) = self else {
            return None;
        };
        text.strip_prefix("set ")?.split_once(": ")?.0.parse().ok()
    }
    /// Whether too few drives answered.
    pub(crate) fn is_outage(&self) -> bool {
        matches!(self, StoreError::Unavailable(_) | StoreError::Unknown(_))
    }
    /// The error of an operation that only finished what others had begun before it failed: it had no effect of its own.
    pub(crate) fn before_any_write(self) -> StoreError {
        match self {
            StoreError::Unknown(text) => StoreError::Unavailable(text),
            other => other,
        }
    }
    /// The error of an operation that wrote something before it failed: it must not be reported as a definite failure.
    pub(crate) fn after_a_write(self) -> StoreError {
        match self {
            StoreError::Unavailable(text) => StoreError::Unknown(text),
            StoreError::Moved => StoreError::Unknown(self.to_string()),
            other => other,
        }
    }
}

/// For the log and the status of a node; what clients read is made by `native/http`.
impl fmt::Display for StoreError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StoreError::Unavailable(text)
            | StoreError::Unknown(text)
            | StoreError::QuotaExceeded(text)
            | StoreError::InvalidPart(text)
            | StoreError::Invalid(text) => out.write_str(text),
            StoreError::Body(error) => out.write_str(&error.message),
            StoreError::Moved => out.write_str("the object moved to another erasure set during the request"),
            other => write!(out, "{other:?}"),
        }
    }
}
