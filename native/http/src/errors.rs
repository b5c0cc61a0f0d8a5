//! The S3 error codes of the data plane, the failure type that carries one, and the mapping from the store's errors.
//!
//! The status and default message of each code come with the tables, from `node/s3/errors.ts`.

use openlake_io::http_date::http_date;
use openlake_object::{BucketView, DeleteMarker, KMS_KEY_NOT_FOUND, StoreError};

macro_rules! codes {
    ($($code:ident)*) => {
        const CODES: &[&str] = &[KMS_KEY_NOT_FOUND, $(stringify!($code)),*];
        /// The codes as constants, so that a misspelt one does not compile.
        #[allow(non_upper_case_globals, missing_docs)]
        pub(crate) mod code {
            $(pub(crate) const $code: &str = stringify!($code);)*
        }
    };
}

codes! {
    AccessControlListNotSupported
    AccessDenied
    AccessForbidden
    AuthorizationHeaderMalformed
    AuthorizationQueryParametersError
    BadDigest
    BadRequest
    ConditionalRequestConflict
    EntityTooLarge
    EntityTooSmall
    ExpiredToken
    IncompleteBody
    InsufficientStorage
    InternalError
    InvalidAccessKeyId
    InvalidArgument
    InvalidDigest
    InvalidPart
    InvalidPartNumber
    InvalidPartOrder
    InvalidRDMAToken
    InvalidRange
    InvalidRedirectLocation
    InvalidRequest
    InvalidStorageClass
    InvalidTag
    InvalidToken
    InvalidURI
    KeyTooLongError
    MalformedPOSTRequest
    MalformedTrailerError
    MaxMessageLengthExceeded
    MaxPostPreDataLengthExceeded
    MetadataTooLarge
    MethodNotAllowed
    MissingContentLength
    NoSuchBucket
    NoSuchKey
    NoSuchUpload
    NoSuchVersion
    NoSuchWebsiteConfiguration
    NotImplemented
    PreconditionFailed
    QuotaExceeded
    RDMANotSupported
    RDMATransferFailed
    RequestHeaderSectionTooLarge
    RequestTimeTooSkewed
    RequestTimeout
    ServiceUnavailable
    SignatureDoesNotMatch
    SlowDown
    XAmzContentSHA256Mismatch
}

// Only the control plane's header rules name them, as text.
const _: [&str; 3] = [
    code::AccessControlListNotSupported,
    code::InvalidRedirectLocation,
    code::InvalidStorageClass,
];

/// Every code that the data plane names; the tables must have them all.
pub fn error_codes() -> &'static [&'static str] {
    CODES
}

/// S3's code for an error of the store, and a text for the client; empty: the code's own. Both planes answer with these.
pub fn describe(error: StoreError) -> (&'static str, String) {
    let plain = |code| (code, String::new());
    match error {
        StoreError::NoSuchBucket => plain(code::NoSuchBucket),
        StoreError::NoSuchKey => plain(code::NoSuchKey),
        StoreError::NoSuchUpload => plain(code::NoSuchUpload),
        StoreError::NoSuchVersion => plain(code::NoSuchVersion),
        StoreError::Deleted(_) => plain(code::NoSuchKey),
        StoreError::IsDeleteMarker(_) => plain(code::MethodNotAllowed),
        StoreError::Locked => (
            code::AccessDenied,
            "Access Denied because object protected by object lock.".to_owned(),
        ),
        StoreError::PreconditionFailed => plain(code::PreconditionFailed),
        StoreError::ConditionalConflict => plain(code::ConditionalRequestConflict),
        StoreError::InvalidRange { .. } => plain(code::InvalidRange),
        StoreError::Unavailable(text) => (code::ServiceUnavailable, no_effect(&text)),
        StoreError::Unknown(text) => (code::ServiceUnavailable, unknown_outcome(&text)),
        StoreError::Busy => (
            code::SlowDown,
            no_effect("Too many requests are waiting for the server's memory for bodies, or for its drives"),
        ),
        StoreError::Moved => (
            code::SlowDown,
            no_effect("The object moved to another erasure set during the request"),
        ),
        StoreError::Full => plain(code::InsufficientStorage),
        StoreError::QuotaExceeded(text) => (code::QuotaExceeded, text),
        StoreError::Body(error) => (error.code, error.message),
        StoreError::InvalidPart(text) => (code::InvalidPart, text),
        StoreError::InvalidPartOrder => plain(code::InvalidPartOrder),
        StoreError::EntityTooSmall => (
            code::EntityTooSmall,
            "A part other than the last one is smaller than 5 MiB.".to_owned(),
        ),
        StoreError::Invalid(text) => (code::InvalidArgument, text),
    }
}

/// The text of a 503 that clients may simply repeat.
pub(crate) fn no_effect(reason: &str) -> String {
    format!("{reason}. Nothing was changed; try again.")
}

/// The text of a 503 whose request may have taken effect.
pub fn unknown_outcome(reason: &str) -> String {
    format!("The outcome is unknown: the request may have taken effect, or may take effect later. {reason}")
}

/// A request's end in an error. `message` empty: the table's. What a client reads of it, [`crate::ErrorText::varies`] decides.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub code: &'static str,
    pub message: String,
    /// Further headers of the reply, e.g. `content-range`.
    pub headers: Vec<(&'static str, String)>,
    /// Additional elements of the error document, by name.
    pub elements: Vec<(&'static str, String)>,
    /// The connection must be closed, because the start of the next request is unknown.
    pub close: bool,
    /// The permission that the client lacks, for the access log. Empty for other failures.
    pub denied: &'static str,
}

impl Failure {
    /// A failure with the table's message.
    pub(crate) fn plain(code: &'static str) -> Failure {
        Failure {
            code,
            message: String::new(),
            headers: Vec::new(),
            elements: Vec::new(),
            close: false,
            denied: "",
        }
    }
    /// A failure with a specific message.
    pub(crate) fn new(code: &'static str, message: impl Into<String>) -> Failure {
        Failure {
            message: message.into(),
            ..Failure::plain(code)
        }
    }
    /// An invalid parameter or header. S3 returns its name and value with the message.
    pub(crate) fn argument(name: &str, value: impl Into<String>, message: impl Into<String>) -> Failure {
        Failure::new(code::InvalidArgument, message)
            .with_element("ArgumentName", name.to_owned())
            .with_element("ArgumentValue", value.into())
    }
    /// A method that the resource does not have.
    pub(crate) fn method(method: &str, resource: &str, allowed: &str) -> Failure {
        Failure::plain(code::MethodNotAllowed)
            .with_header("allow", allowed.to_owned())
            .with_element("Method", method.to_owned())
            .with_element("ResourceType", resource.to_owned())
    }
    /// Uses S3's standard message for the code, and moves the specific message to the element `Detail`.
    pub(crate) fn in_s3_words(mut self) -> Failure {
        let detail = std::mem::take(&mut self.message);
        self.with_element("Detail", detail)
    }
    /// Closes the connection after the reply.
    pub(crate) fn closing(mut self) -> Failure {
        self.close = true;
        self
    }
    /// Adds a response header.
    pub(crate) fn with_header(mut self, name: &'static str, value: String) -> Failure {
        self.headers.push((name, value));
        self
    }
    /// Adds an element to the error document, unless it has one of this name.
    pub(crate) fn with_element(mut self, name: &'static str, value: String) -> Failure {
        if self.elements.iter().all(|(known, _)| *known != name) {
            self.elements.push((name, value));
        }
        self
    }
    /// For a failure to read the body of an object before the response has begun. In a cache bucket, an outage is a miss.
    pub(crate) fn or_cache_miss(self, bucket: BucketView) -> Failure {
        match bucket.cache {
            Some(_) if self.code == code::ServiceUnavailable => StoreError::NoSuchKey.into(),
            _ => self,
        }
    }
}

/// The headers that describe a delete marker.
fn marker_headers(marker: &DeleteMarker) -> [(&'static str, String); 2] {
    [
        ("x-amz-delete-marker", "true".to_owned()),
        ("x-amz-version-id", marker.version.clone()),
    ]
}

impl From<StoreError> for Failure {
    fn from(mut error: StoreError) -> Failure {
        let elements = match &mut error {
            // Clients of aws-crt learn the size of an empty object from the element.
            StoreError::InvalidRange { size } => vec![("ActualObjectSize", size.to_string())],
            StoreError::Body(body) => std::mem::take(&mut body.elements),
            StoreError::IsDeleteMarker(_) => vec![("ResourceType", "DeleteMarker".to_owned())],
            other => Vec::from_iter(other.unavailable_set().map(|set| ("UnavailableSet", set.to_string()))),
        };
        let headers = match &error {
            StoreError::InvalidRange { size } => vec![("content-range", format!("bytes */{size}"))],
            StoreError::Deleted(marker) => marker_headers(marker).to_vec(),
            StoreError::IsDeleteMarker(marker) => {
                let about = [
                    ("allow", "DELETE".to_owned()),
                    ("last-modified", http_date(marker.last_modified_ms / 1000)),
                ];
                marker_headers(marker).into_iter().chain(about).collect()
            }
            _ => Vec::new(),
        };
        let (code, message) = describe(error);
        Failure {
            message,
            headers,
            elements,
            ..Failure::plain(code)
        }
    }
}
