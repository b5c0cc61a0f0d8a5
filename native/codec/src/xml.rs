//! The XML documents of errors and multipart uploads.

use crate::malformed::Malformed;
use roxmltree::{Document, Node};

/// The body of an error. CompleteMultipartUpload can send it with status 200.
pub struct ErrorDocument {
    pub code: String,
    pub message: Option<String>,
    /// OpenLake's addition to the message.
    pub detail: Option<String>,
    /// The bucket's region, if the request was signed for another one.
    pub region: Option<String>,
    /// The erasure set of OpenLake that lacked a quorum.
    pub unavailable_set: Option<u32>,
}

impl ErrorDocument {
    /// `None`: the body is something else, such as the page of a proxy.
    pub fn parse(body: &[u8]) -> Option<ErrorDocument> {
        let read = |root: Node<'_, '_>| {
            let text = |name| child(root, name).map(str::to_owned);
            Ok(ErrorDocument {
                code: required(root, "Code")?.to_owned(),
                message: text("Message"),
                detail: text("Detail"),
                region: text("Region"),
                unavailable_set: child(root, "UnavailableSet").and_then(|set| set.parse().ok()),
            })
        };
        // A message may quote a key in any encoding.
        read_document(String::from_utf8_lossy(body).as_bytes(), "Error", read).ok()
    }
}

/// From the response to CreateMultipartUpload.
pub fn upload_id(body: &[u8]) -> Result<String, Malformed> {
    read_root(body, "InitiateMultipartUploadResult", true, |root| {
        Ok(required(root, "UploadId")?.to_owned())
    })
}

/// From the response to CompleteMultipartUpload, without quotes.
pub fn completed_etag(body: &[u8]) -> Result<String, Malformed> {
    let read = |root: Node<'_, '_>| Ok(required(root, "ETag")?.trim_matches('"').to_owned());
    read_root(body, "CompleteMultipartUploadResult", true, read)
}

pub struct CompletedPart<'a> {
    /// Without quotes.
    pub etag: &'a str,
    /// In base64.
    pub crc64: Option<String>,
}

/// The body of CompleteMultipartUpload, for the parts from number 1 on.
pub fn completion<'a>(parts: impl Iterator<Item = CompletedPart<'a>>) -> String {
    let mut document = String::from("<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
    for (number, part) in (1_u32..).zip(parts) {
        let etag = part.etag.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
        document += &format!("<Part><PartNumber>{number}</PartNumber><ETag>\"{etag}\"</ETag>");
        if let Some(crc64) = part.crc64 {
            document += &format!("<ChecksumCRC64NVME>{crc64}</ChecksumCRC64NVME>");
        }
        document += "</Part>";
    }
    document + "</CompleteMultipartUpload>"
}

/// Calls `read` with the root element, which must have this name.
pub(crate) fn read_document<T>(body: &[u8], name: &str, read: impl FnOnce(Node<'_, '_>) -> Result<T, Malformed>) -> Result<T, Malformed> {
    read_root(body, name, false, read)
}

/// `is_lenient`: any other document but an error or a web page will do. SDKs do not look at the root, so servers get away with any.
fn read_root<T>(
    body: &[u8],
    name: &str,
    is_lenient: bool,
    read: impl FnOnce(Node<'_, '_>) -> Result<T, Malformed>,
) -> Result<T, Malformed> {
    let unreadable = |reason: String| Malformed {
        text: format!("the response is no {name} document: {reason}"),
        is_permanent: body.trim_ascii_end().ends_with(format!("</{name}>").as_bytes()),
    };
    let text = str::from_utf8(body).map_err(|error| unreadable(format!("{} is not UTF-8", text_around(body, error.valid_up_to()))))?;
    let document = Document::parse(text.trim_start()).map_err(|error| unreadable(error.to_string()))?;
    let root = document.root_element();
    match root.tag_name().name() {
        // Some servers name the document after the response of the SOAP API.
        found if found == name || found.replace("Response", "Result") == name => read(root),
        found if is_lenient && !found.eq_ignore_ascii_case("html") && found != "Error" => read(root),
        found => Err(Malformed {
            text: format!("the response is no {name} document, but {found:.80}"),
            is_permanent: found.ends_with("Result"),
        }),
    }
}

/// The text of the element that contains this offset.
fn text_around(body: &[u8], offset: usize) -> String {
    let start = body[..offset].iter().rposition(|byte| *byte == b'>').map_or(0, |index| index + 1);
    let text = body[start..].split(|byte| *byte == b'<').next().unwrap_or_default();
    format!("\"{}\"", text[..text.len().min(300)].escape_ascii())
}

/// The text of a child element.
pub(crate) fn child<'a>(parent: Node<'a, '_>, name: &str) -> Option<&'a str> {
    parent.children().find(|node| node.tag_name().name() == name)?.text()
}

pub(crate) fn required<'a>(parent: Node<'a, '_>, name: &str) -> Result<&'a str, Malformed> {
    child(parent, name).ok_or_else(|| Malformed::permanent(format!("the response has no {name} element")))
}
