//! One page of ListObjectsV2.

use crate::call::Call;
use crate::error::{Error, Result};
use crate::object::{Location, ObjectInfo};
use crate::request::Request;
use crate::session::Session;
use crate::xml::read_document;
use openlake_codec::listing::{self, Entry};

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
    session.send(call, &request, &mut |response| parse_page(&response.document()?, prefix.bucket))
}

fn parse_page(body: &[u8], bucket: &str) -> Result<Page> {
    let url_of = |key: &str| format!("s3://{bucket}/{key}");
    let read = |entry: Entry<'_, '_>| {
        let info = ObjectInfo {
            size: entry.size()?,
            etag: entry.etag().unwrap_or_default().to_owned(),
            modified_ms: entry.last_modified_ms(),
            storage_class: entry.storage_class().map(str::to_owned),
            ..ObjectInfo::default()
        };
        Ok((url_of(&entry.key), info))
    };
    let page = read_document(body, |body| listing::Listing::parse(body, read))?;
    if page.is_truncated && page.token.is_none() {
        return Err(Error::malformed("the response has no NextContinuationToken element"));
    }
    Ok(Page {
        folders: page.common_prefixes.iter().map(|prefix| url_of(prefix)).collect(),
        objects: page.objects,
        next: page.token.filter(|_| page.is_truncated),
    })
}
