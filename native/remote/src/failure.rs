//! Classifies a remote's refusals: whether a retry can help, and whether they concern one key or the whole remote.

use crate::error::{Fault, RemoteError};
use openlake_codec::Head;
use openlake_codec::xml::ErrorDocument;

/// The codes with which S3, MinIO, Ceph, GCS and R2 refuse the name of an object.
const INVALID_NAME: [&str; 6] = [
    "XMinioInvalidObjectName",
    "XMinioInvalidResourceName",
    "InvalidObjectName",
    "InvalidURI",
    "KeyTooLongError",
    "KeyTooLong",
];

/// An error, and the response that it stems from.
pub(crate) struct Failure {
    pub error: RemoteError,
    /// 0: it is no refusal by the remote.
    pub status: u16,
    /// Empty if the response has no error document, as that to a HEAD.
    pub code: String,
}

impl From<RemoteError> for Failure {
    fn from(error: RemoteError) -> Failure {
        Failure {
            error,
            status: 0,
            code: String::new(),
        }
    }
}

impl From<Failure> for RemoteError {
    fn from(failure: Failure) -> RemoteError {
        failure.error
    }
}

impl Failure {
    /// Of a response that is no success. It is in doubt if a proxy may have answered in the remote's place.
    pub(crate) fn of_response(head: &Head, document: Option<&ErrorDocument>, method: &str) -> Failure {
        let code = document.map(|document| shown(&document.code)).unwrap_or_default();
        let message = shown(document.and_then(|document| document.message.as_deref()).unwrap_or_default());
        let fault = match (head.status, fault_of(&code, &message)) {
            (300..400 | 401 | 407, _) => Fault::Denied,
            (429, _) => Fault::Throttled,
            (_, Some(fault)) => fault,
            (404, _) if method == "HEAD" => Fault::NotFound,
            // A proxy without a backend answers so, too.
            (404, _) if document.is_none() => Fault::Unavailable,
            (412 | 416, _) => Fault::Changed,
            (408, _) => Fault::Unavailable,
            (400..=499 | 501, _) => Fault::Rejected,
            _ => Fault::Unavailable,
        };
        let mut text = format!("status {}", head.status);
        if document.is_some() {
            text = format!("{text} {code}: {message}");
        }
        if let (300..=400, Some(region)) = (head.status, head.get("x-amz-bucket-region")) {
            text = format!("{text} (the bucket is in the region {region})");
        }
        text += match (head.status, code.as_str()) {
            (407, _) => " (check the credentials of the proxy)",
            (_, "UserProjectMissing") => " (add x-goog-user-project to the headers of the remote)",
            (_, "InvalidObjectState") => " (restore the object from its archive at the remote)",
            _ => "",
        };
        let is_in_doubt = matches!(head.status, 502 | 504) || (head.status >= 500 && head.status != 501 && document.is_none());
        Failure {
            error: RemoteError { fault, is_in_doubt, text },
            status: head.status,
            code,
        }
    }

    /// Whether the remote says that no object can have the name in the request.
    pub(crate) fn is_invalid_name(&self) -> bool {
        INVALID_NAME.contains(&self.code.as_str())
    }

    /// Whether the remote has refused this request, and would do so again.
    pub(crate) fn is_refusal(&self) -> bool {
        self.status != 0 && self.error.fault == Fault::Rejected
    }
}

fn fault_of(code: &str, message: &str) -> Option<Fault> {
    let says = |words: &str| message.to_ascii_lowercase().contains(words);
    Some(match code {
        "NoSuchKey" | "NoSuchUpload" => Fault::NotFound,
        // MinIO answers so for as long as an object is damaged.
        "SlowDownRead" => Fault::Unavailable,
        code if code.starts_with("SlowDown") || code.contains("Throttling") => Fault::Throttled,
        "InternalError" | "ServiceUnavailable" | "RequestTimeout" | "OperationAborted" => Fault::Unavailable,
        "RequestTimeTooSkewed" | "RequestExpired" | "ExpiredRequest" => Fault::Unavailable,
        "AccessDenied" if ["expired", "not yet valid", "not valid yet"].into_iter().any(says) => Fault::Unavailable,
        // GCS uses this code for an expired signature, AWS for expired credentials.
        "ExpiredToken" if says("signature") => Fault::Unavailable,
        "InvalidAccessKeyId" | "SignatureDoesNotMatch" | "ExpiredToken" | "InvalidToken" | "InvalidTokenId" => Fault::Denied,
        "NoSuchBucket" | "InvalidBucketName" | "AuthorizationQueryParametersError" | "AuthorizationHeaderMalformed" => Fault::Denied,
        "AllAccessDisabled" | "AccountProblem" | "InvalidSecurity" | "NotSignedUp" | "PathStyleRequestNotAllowed" => Fault::Denied,
        "UserProjectMissing" | "UserProjectInvalid" => Fault::Denied,
        "InvalidObjectState" => Fault::Rejected,
        _ => return None,
    })
}

/// A message that quotes the request would show the session token.
fn shown(text: &str) -> String {
    let lower = text.to_ascii_lowercase();
    let secrets = ["x-amz-algorithm=", "x-amz-security-token"]
        .into_iter()
        .filter_map(|name| lower.find(name));
    let harmless = &text[..secrets.min().unwrap_or(text.len())];
    harmless.chars().take(300).collect::<String>().replace(char::is_control, " ")
}

/// Whether a response has a header that a proxy's own page lacks. Some stores send none, and CloudFront adds its own to any response.
pub(crate) fn has_store_headers(head: &Head) -> bool {
    head.fields().any(|(name, _)| {
        let name = name.to_ascii_lowercase();
        name.starts_with("x-amz-") && !name.starts_with("x-amz-cf-") || name.starts_with("x-goog-")
    })
}

/// For a store that sends no such headers.
pub(crate) fn has_type_of_page(head: &Head) -> bool {
    let is_page = |kind: &str| ["text/html", "application/json"].iter().any(|start| kind.starts_with(start));
    head.get("content-type").is_some_and(is_page)
}

/// A response that is cut off or contradicts itself. A retry may get a better one.
pub(crate) fn malformed(text: impl Into<String>) -> RemoteError {
    RemoteError::new(Fault::Unavailable, text)
}

/// A well-formed response about one object that is of no use. A retry would get the same.
pub(crate) fn unusable(cause: &str) -> RemoteError {
    let remedy = "store the object without Content-Encoding, or correct the proxy or remote that alters the response";
    RemoteError::new(Fault::Rejected, format!("{cause}: {remedy}"))
}

pub(crate) fn about(subject: &str, error: RemoteError) -> RemoteError {
    let text = format!("{subject}: {error}");
    RemoteError { text, ..error }
}
