//! Reads what S3 responses say: XML documents, errors, listings and the attributes of objects.

use crate::bucket::{Listed, RemoteObject};
use crate::connection::Head;
use crate::error::{Fault, RemoteError};
use crate::request::{USER_PREFIX, has_control};
use openlake_checksum::encoded_words;
use openlake_io::http_date::parse_http_date;
use openlake_io::utc_date;
use percent_encoding::percent_decode_str;
use roxmltree::{Document, Node};

const STORED_HEADERS: [&str; 6] = [
    "content-type",
    "content-encoding",
    "content-disposition",
    "content-language",
    "cache-control",
    "expires",
];

/// The body of an error.
pub(crate) struct ErrorDocument {
    code: String,
    message: String,
}

pub(crate) struct Listing {
    /// With the link's prefix.
    pub objects: Vec<Listed>,
    pub is_truncated: bool,
    pub token: Option<String>,
}

pub(crate) fn malformed(text: impl Into<String>) -> RemoteError {
    RemoteError::new(Fault::Unavailable, text)
}

/// Calls `read` with the root element, which must have this name.
pub(crate) fn read_document<T>(
    body: &[u8],
    name: &str,
    read: impl FnOnce(Node<'_, '_>) -> Result<T, RemoteError>,
) -> Result<T, RemoteError> {
    let document = str::from_utf8(body).ok().and_then(|text| Document::parse(text.trim_start()).ok());
    match document.as_ref().map(Document::root_element) {
        Some(root) if root.has_tag_name(name) => read(root),
        _ => Err(malformed(format!("the response is no {name} document"))),
    }
}

pub(crate) fn child<'a>(parent: Node<'a, '_>, name: &str) -> Result<&'a str, RemoteError> {
    let text = parent.children().find(|node| node.has_tag_name(name)).and_then(|node| node.text());
    text.ok_or_else(|| malformed(format!("the response has no {name} element")))
}

impl ErrorDocument {
    pub(crate) fn read(body: &[u8]) -> Option<ErrorDocument> {
        // A message that quotes the request's query would show the session token.
        let shown = |text: &str| {
            let harmless = text.split("X-Amz-Algorithm=").next().unwrap_or_default();
            harmless.chars().take(300).collect::<String>().replace(char::is_control, " ")
        };
        let read = |root: Node<'_, '_>| {
            Ok(ErrorDocument {
                code: shown(child(root, "Code")?),
                message: shown(child(root, "Message").unwrap_or_default()),
            })
        };
        read_document(body, "Error", read).ok()
    }

    fn fault(&self) -> Option<Fault> {
        let message = self.message.to_ascii_lowercase();
        Some(match self.code.as_str() {
            "NoSuchKey" | "NoSuchUpload" => Fault::NotFound,
            code if code.starts_with("SlowDown") => Fault::Throttled,
            "InternalError" | "ServiceUnavailable" | "RequestTimeout" | "OperationAborted" => Fault::Unavailable,
            "RequestTimeTooSkewed" | "RequestExpired" | "ExpiredRequest" => Fault::Unavailable,
            "AccessDenied"
                if ["expired", "not yet valid", "not valid yet"]
                    .iter()
                    .any(|words| message.contains(words)) =>
            {
                Fault::Unavailable
            }
            // GCS uses this code for an expired signature, AWS for expired credentials.
            "ExpiredToken" if message.contains("signature") => Fault::Unavailable,
            "InvalidAccessKeyId" | "SignatureDoesNotMatch" | "ExpiredToken" | "InvalidToken" | "InvalidTokenId" => Fault::Denied,
            "NoSuchBucket" | "InvalidBucketName" | "AuthorizationQueryParametersError" => Fault::Denied,
            "AllAccessDisabled" | "AccountProblem" | "InvalidSecurity" => Fault::Denied,
            _ => return None,
        })
    }
}

/// The error of a response that is no success. It is in doubt if a proxy may have answered in the remote's place.
pub(crate) fn refusal(head: &Head, document: Option<&ErrorDocument>, method: &str) -> RemoteError {
    let fault = match (head.status, document.and_then(ErrorDocument::fault)) {
        (300..400 | 401, _) => Fault::Denied,
        (429, _) => Fault::Throttled,
        (_, Some(fault)) => fault,
        (404, _) if method == "HEAD" => Fault::NotFound,
        // A proxy without a backend answers so, too.
        (404, _) if document.is_none() => Fault::Unavailable,
        (412 | 416, _) => Fault::Changed,
        (408, _) => Fault::Unavailable,
        (400..500, _) => Fault::Rejected,
        _ => Fault::Unavailable,
    };
    let mut text = format!("status {}", head.status);
    if let Some(ErrorDocument { code, message }) = document {
        text = format!("{text} {code}: {message}");
    }
    if let (300..=400, Some(region)) = (head.status, head.get("x-amz-bucket-region")) {
        text = format!("{text} (the bucket is in the region {region})");
    }
    RemoteError {
        fault,
        is_in_doubt: matches!(head.status, 502 | 504) || (head.status >= 500 && document.is_none()),
        text,
    }
}

/// Without its quotes. A weak ETag (`W/"..."`) is refused: it means that something has re-encoded the body.
pub(crate) fn etag(text: Option<&str>) -> Result<String, RemoteError> {
    let bare = text.unwrap_or_default().trim_matches('"');
    if (1..=256).contains(&bare.len()) && bare.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'"') {
        return Ok(bare.to_owned());
    }
    Err(malformed(format!("the response has no strong ETag: {bare:.80}")))
}

pub(crate) fn read_object(head: &Head, size: u64) -> Result<RemoteObject, RemoteError> {
    let stored = head.headers.iter().filter_map(|(name, value)| {
        let value = match name.starts_with(USER_PREFIX) {
            true => encoded_words::decode(value).unwrap_or_else(|| value.clone()),
            false => STORED_HEADERS.contains(&name.as_str()).then(|| value.clone())?,
        };
        (!has_control(&value)).then(|| (name.clone(), value))
    });
    Ok(RemoteObject {
        size,
        etag: etag(head.get("etag"))?,
        last_modified_ms: head.get("last-modified").and_then(parse_http_date).unwrap_or_default() * 1000,
        headers: stored.collect(),
        ..RemoteObject::default()
    })
}

pub(crate) fn read_listing(root: Node<'_, '_>) -> Result<Listing, RemoteError> {
    let invalid = |name: &str| malformed(format!("the listing has an invalid {name} element"));
    if root.children().any(|node| node.has_tag_name("CommonPrefixes")) {
        return Err(invalid("CommonPrefixes"));
    }
    let is_encoded = child(root, "EncodingType") == Ok("url");
    let read = |entry: Node<'_, '_>| {
        let mut key = child(entry, "Key")?.to_owned();
        if is_encoded {
            // S3 encodes keys like a form: a space is `+`, and a plus sign `%2B`.
            let spaced = key.replace('+', " ");
            key = percent_decode_str(&spaced).decode_utf8().map_err(|_| invalid("Key"))?.into_owned();
        }
        let modified_ms = utc_date::parse(child(entry, "LastModified")?).ok_or_else(|| invalid("LastModified"))?;
        let object = RemoteObject {
            size: child(entry, "Size")?.parse().map_err(|_| invalid("Size"))?,
            etag: etag(child(entry, "ETag").ok())?,
            // As in the response to a HEAD.
            last_modified_ms: modified_ms / 1000 * 1000,
            ..RemoteObject::default()
        };
        Ok(Listed { key, object })
    };
    let entries = root.children().filter(|node| node.has_tag_name("Contents"));
    Ok(Listing {
        objects: entries.map(read).collect::<Result<_, RemoteError>>()?,
        is_truncated: child(root, "IsTruncated")?.parse().map_err(|_| invalid("IsTruncated"))?,
        token: child(root, "NextContinuationToken").ok().map(str::to_owned),
    })
}
