//! One page of ListObjectsV2.

use crate::call::Call;
use crate::error::{Error, Result};
use crate::object::{Location, ObjectInfo};
use crate::request::Request;
use crate::session::Session;
use crate::xml::{child, read_document, required};
use percent_encoding::percent_decode_str;
use roxmltree::Node;

#[derive(Clone, Copy, Default)]
pub struct Listing<'a> {
    /// From the previous page.
    pub token: Option<&'a str>,
    /// Returns the keys below the next `/` as folders.
    pub has_folders: bool,
    pub max_keys: Option<u32>,
}

pub struct Page {
    /// The URLs of common prefixes.
    pub folders: Vec<String>,
    /// With their URLs, in key order.
    pub objects: Vec<(String, ObjectInfo)>,
    /// The continuation token, unless this is the last page.
    pub next: Option<String>,
}

pub(crate) fn list_page(session: &Session, call: &Call<'_>, prefix: Location<'_>, listing: Listing<'_>) -> Result<Page> {
    let mut request = Request::for_bucket("GET", prefix.bucket).query("list-type", "2");
    // XML cannot represent every character of a key.
    request = request.query("encoding-type", "url").query("prefix", prefix.key);
    if listing.has_folders {
        request = request.query("delimiter", "/");
    }
    if let Some(count) = listing.max_keys {
        request = request.query("max-keys", &count.to_string());
    }
    if let Some(token) = listing.token {
        request = request.query("continuation-token", token);
    }
    session.send(call, &request, &mut |response| {
        read_document(200, &response.document()?, |root| parse_page(root, prefix.bucket))
    })
}

fn parse_page(root: Node<'_, '_>, bucket: &str) -> Result<Page> {
    let is_encoded = child(root, "EncodingType") == Some("url");
    let url_of = |key: &str| match is_encoded {
        // Amazon S3 encodes a space as in a form.
        true => format!("s3://{bucket}/{}", percent_decode_str(&key.replace('+', " ")).decode_utf8_lossy()),
        false => format!("s3://{bucket}/{key}"),
    };
    let named = |name| root.children().filter(move |node| node.tag_name().name() == name);
    let folders = named("CommonPrefixes").map(|entry| required(entry, "Prefix").map(url_of));
    let (folders, mut objects) = (folders.collect::<Result<_>>()?, Vec::new());
    for entry in named("Contents") {
        let size = required(entry, "Size")?;
        let info = ObjectInfo {
            size: size
                .parse()
                .map_err(|_| Error::malformed(format!("Size is '{size}', expected a number")))?,
            etag: child(entry, "ETag").unwrap_or_default().trim_matches('"').to_owned(),
            ..ObjectInfo::default()
        };
        objects.push((url_of(required(entry, "Key")?), info));
    }
    let next = match child(root, "IsTruncated") {
        Some("true") => Some(required(root, "NextContinuationToken")?.to_owned()),
        _ => None,
    };
    Ok(Page { folders, objects, next })
}
