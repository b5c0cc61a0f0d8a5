//! The error of an operation, classified by what a caller or a retry can do about it.

use openlake_arena::{ArenaError, Decline};
use openlake_codec::Malformed;
use std::fmt;

pub type Result<T> = std::result::Result<T, Error>;

const WRONG_CLUSTER: &str = "WrongCluster";
const MALFORMED: &str = "MalformedResponse";
const OUT_OF_RESOURCES: &str = "OutOfResources";
const LATE: &str = "LateHolder";
const SLOW_LINK: &str = "SlowLink";
const ROUTE_LOST: &str = "StorageNetworkUnreachable";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    NotFound,
    Denied,
    /// An argument is invalid.
    Invalid,
    /// The object was overwritten while it was read.
    Changed,
    Cancelled,
    /// No connection could be opened.
    Unreachable,
    /// An open connection was closed or reset.
    Disconnected,
    TimedOut,
    /// The TLS handshake failed, for example because of the certificate.
    Tls,
    /// The server is overloaded or failing, or the data was corrupted in transit.
    Transient,
    /// RDMA or a direct transfer failed or was refused, but HTTP may work.
    Declined,
    Other,
}

#[derive(Clone, Debug)]
pub struct Error {
    pub kind: Kind,
    /// The S3 error code, or a name for a failure of the client.
    pub code: String,
    pub message: String,
    /// The HTTP status; 0 if the error is not a response.
    pub status: u16,
    /// The erasure set in which too few drives have answered.
    pub unavailable_set: Option<u32>,
    /// The ID of a multipart upload that could not be aborted.
    pub open_upload: Option<Box<str>>,
    /// The bucket's region, if the server rejected the one in the request.
    pub(crate) region: Option<String>,
    /// Why a node has declined the RDMA token of an upload.
    pub(crate) decline: Option<Decline>,
    /// A rate limit has refused or delayed the request. No node is at fault.
    pub(crate) is_rate_limited: bool,
}

impl From<Malformed> for Error {
    fn from(malformed: Malformed) -> Error {
        Error::malformed(malformed.text)
    }
}

impl Error {
    /// Whether all other keys would fail in the same way, each after its own retries.
    pub(crate) fn ends_operation(&self) -> bool {
        matches!(self.kind, Kind::Cancelled | Kind::Unreachable | Kind::TimedOut | Kind::Tls)
    }

    pub fn new(kind: Kind, code: &str, message: impl Into<String>) -> Error {
        Error {
            kind,
            code: code.to_owned(),
            message: message.into(),
            status: 0,
            unavailable_set: None,
            open_upload: None,
            region: None,
            decline: None,
            is_rate_limited: false,
        }
    }

    pub fn cancelled() -> Error {
        Error::new(Kind::Cancelled, "Cancelled", "the operation was cancelled")
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Error {
        Error::new(Kind::Invalid, "InvalidArgument", message)
    }

    pub(crate) fn malformed(message: impl Into<String>) -> Error {
        Error::new(Kind::Other, MALFORMED, message)
    }

    pub(crate) fn is_malformed(&self) -> bool {
        self.status == 0 && self.code == MALFORMED
    }

    /// This process lacks descriptors, threads or memory. No server is at fault.
    pub(crate) fn shortage(message: impl Into<String>) -> Error {
        Error::new(Kind::Transient, OUT_OF_RESOURCES, message)
    }

    pub(crate) fn is_shortage(&self) -> bool {
        self.status == 0 && self.code == OUT_OF_RESOURCES
    }

    /// The wait for 100 Continue has timed out. A proxy may be waiting for the body, so it is not the node's failure.
    pub(crate) fn no_continue(timeout: &Error) -> Error {
        Error::new(Kind::Other, "NoContinue", format!("no 100 Continue: {}", timeout.message))
    }

    pub(crate) fn rate_limited(message: impl Into<String>) -> Error {
        Error {
            is_rate_limited: true,
            ..Error::new(Kind::Transient, "SlowDown", message)
        }
    }

    pub(crate) fn route_lost() -> Error {
        let message = "no progress on the storage network, although the node answers at its own address; check routes and the MTU";
        Error::new(Kind::TimedOut, ROUTE_LOST, message)
    }

    pub(crate) fn late() -> Error {
        Error::new(Kind::TimedOut, LATE, "it is much slower than the other drives of the transfer")
    }

    pub(crate) fn slow_link() -> Error {
        Error::new(
            Kind::Other,
            SLOW_LINK,
            "the client's own link is too slow for a connection to each drive",
        )
    }

    pub(crate) fn is_slow_link(&self) -> bool {
        self.status == 0 && self.code == SLOW_LINK
    }

    pub(crate) fn is_late(&self) -> bool {
        self.status == 0 && self.code == LATE
    }

    /// Whether the client knows the cause, and the next transfer is likely to avoid it.
    pub(crate) fn is_avoidable(&self) -> bool {
        self.status == 0 && self.code == ROUTE_LOST || self.is_late()
    }

    pub(crate) fn closed() -> Error {
        Error::new(Kind::Disconnected, "ConnectionClosed", "the server closed the connection")
    }

    pub(crate) fn corrupt() -> Error {
        Error::new(
            Kind::Transient,
            "ChecksumMismatch",
            "the received bytes do not match their checksum",
        )
    }

    pub(crate) fn changed() -> Error {
        Error::new(Kind::Changed, "PreconditionFailed", "the object was overwritten")
    }

    /// An error response. Those to HEAD have neither code nor message, which `cause.rs` finds.
    pub(crate) fn from_status(status: u16, code: Option<&str>, message: Option<&str>) -> Error {
        let code = code.unwrap_or(match status {
            403 => "AccessDenied",
            404 => "NoSuchKey",
            412 => "PreconditionFailed",
            416 => "InvalidRange",
            _ => "HttpError",
        });
        let kind = match (status, code) {
            (404, "NoSuchUpload") => Kind::Other,
            (404, _) => Kind::NotFound,
            (401 | 403, _) | (_, "ExpiredToken" | "InvalidToken") => Kind::Denied,
            (412, _) => Kind::Changed,
            (408 | 429 | 500 | 502..=504, _) => Kind::Transient,
            (_, "RequestTimeout" | "InternalError" | "SlowDown" | "ServiceUnavailable" | "OperationAborted" | "BadDigest") => {
                Kind::Transient
            }
            _ => Kind::Other,
        };
        let message = message.map_or_else(|| format!("HTTP status {status}"), str::to_owned);
        Error {
            status,
            ..Error::new(kind, code, message)
        }
    }

    /// A status on which callers would act, in a response that lacks what S3 sends with it.
    pub(crate) fn not_from_s3(status: u16) -> Error {
        let lack = if status == 404 {
            "without an S3 error document"
        } else {
            "in a response that is not from S3"
        };
        let message = format!("HTTP status {status} {lack}; check that endpoint_url leads to an S3 service");
        Error {
            status,
            ..Error::new(Kind::Other, "HttpError", message)
        }
    }

    /// The server at a node's address is not known to belong to the endpoint's cluster. It has not received the request.
    pub(crate) fn wrong_cluster(reason: &str) -> Error {
        Error::new(
            Kind::Unreachable,
            WRONG_CLUSTER,
            format!("not a node of the endpoint's cluster: {reason}"),
        )
    }

    pub(crate) fn is_wrong_cluster(&self) -> bool {
        self.status == 0 && self.code == WRONG_CLUSTER
    }

    /// Prefixes the message with the URL or address that it concerns.
    pub(crate) fn about(mut self, subject: &str) -> Error {
        self.message = format!("{subject}: {}", self.message);
        self
    }

    /// Whether it is an S3 error document. A proxy that gave up on the node sends only a status, or its own page.
    pub(crate) fn is_from_s3(&self) -> bool {
        self.status != 0 && (self.status < 500 || self.code != "HttpError")
    }

    /// Whether a proxy reports that its server is down.
    pub(crate) fn is_gateway_failure(&self) -> bool {
        matches!(self.status, 502..=504) && !self.is_from_s3()
    }

    /// Whether the node or the path to it failed, so that another node may succeed.
    pub(crate) fn is_node_failure(&self) -> bool {
        matches!(self.kind, Kind::Unreachable | Kind::Disconnected | Kind::TimedOut | Kind::Tls)
    }
}

impl From<ArenaError> for Error {
    fn from(error: ArenaError) -> Error {
        Error::new(Kind::Other, "DeviceError", error.0)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} ({})", self.message, self.code)
    }
}

impl std::error::Error for Error {}
