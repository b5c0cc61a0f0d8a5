//! Reads the XML documents of S3 responses.

use crate::error::{Error, Result};
use roxmltree::{Document, Node};

/// Calls `read` with the root element. An `Error` document is an error even with status 200, as CompleteMultipartUpload sends it.
pub(crate) fn read_document<T>(status: u16, bytes: &[u8], read: impl FnOnce(Node<'_, '_>) -> Result<T>) -> Result<T> {
    let text = String::from_utf8_lossy(bytes);
    let document = Document::parse(text.trim_start()).map_err(|error| Error::malformed(format!("the response is not XML: {error}")))?;
    let root = document.root_element();
    if root.has_tag_name("Error") {
        let mut error = Error::from_status(status, child(root, "Code"), child(root, "Message"));
        if let Some(detail) = child(root, "Detail") {
            error.message = format!("{} {detail}", error.message);
        }
        error.region = child(root, "Region").map(str::to_owned);
        return Err(error);
    }
    read(root)
}

/// The text of a child element.
pub(crate) fn child<'a>(parent: Node<'a, '_>, name: &str) -> Option<&'a str> {
    parent.children().find(|node| node.tag_name().name() == name)?.text()
}

pub(crate) fn required<'a>(parent: Node<'a, '_>, name: &str) -> Result<&'a str> {
    child(parent, name).ok_or_else(|| Error::malformed(format!("the response has no {name} element")))
}

pub(crate) fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}
