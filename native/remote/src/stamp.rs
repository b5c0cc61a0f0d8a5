//! The header that names the version of an upload: `LINK-TIME-HASH-KEY`. It is ordinary user metadata, which travels with copies and with
//! rewrites of the object, so it does not prove that the remote has certain bytes. The stamps of 0.4.0 lack the key's hash.

use crate::bucket::RemoteObject;
use crate::etag::parse_etag;
use crate::request::USER_PREFIX;
use openlake_checksum::stable_hash;

const STAMP: &str = "x-amz-meta-openlake-write";
/// The limit of S3. An object whose own metadata leaves no room has no stamp, which only costs shortcuts.
const USER_METADATA_BYTES: usize = 2048;

/// Whether a stored header travels to and from the remote.
pub fn travels(name: &str) -> bool {
    let is_standard = matches!(name, "cache-control" | "expires") || name.starts_with("content-");
    (is_standard || name.starts_with(USER_PREFIX)) && name != STAMP
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Stamp {
    pub link: u64,
    /// When the version was written.
    pub time_ms: u64,
    /// Of its size, its ETag in the cluster, and its headers.
    content: u64,
}

fn content_hash<'text>(size: u64, etag: &[u8; 16], headers: impl Iterator<Item = (&'text str, &'text str)>) -> u64 {
    let add = |sum, (name, value): (&str, &str)| sum ^ stable_hash(stable_hash(0, name.as_bytes()), value.as_bytes());
    headers.filter(|(name, _)| travels(name)).fold(stable_hash(size, etag), add)
}

fn key_field(key: &str) -> String {
    format!("{:08x}", stable_hash(0, key.as_bytes()) >> 32)
}

/// A copy of another key's upload is the write of its copier.
pub(crate) fn without_copied_stamp(mut object: RemoteObject, key: &str) -> RemoteObject {
    let is_of_key = |text: &str| text.split('-').nth(3).is_none_or(|field| field == key_field(key));
    object.headers.retain(|(name, text)| name != STAMP || is_of_key(text));
    object
}

impl Stamp {
    pub fn new<'text>(
        link: u64,
        time_ms: u64,
        (size, etag): (u64, &[u8; 16]),
        headers: impl Iterator<Item = (&'text str, &'text str)>,
    ) -> Stamp {
        let content = content_hash(size, etag, headers);
        Stamp { link, time_ms, content }
    }
    pub fn of(theirs: &RemoteObject) -> Option<Stamp> {
        let (_, text) = theirs.headers.iter().find(|(name, _)| name == STAMP)?;
        let mut fields = text.split('-').map(|field| u64::from_str_radix(field, 16).ok());
        let (link, time_ms, content) = (fields.next()??, fields.next()??, fields.next()??);
        Some(Stamp { link, time_ms, content })
    }
    /// Whether it was made for this very object. That shows only where both sides have the same ETag.
    pub fn fits(self, theirs: &RemoteObject) -> bool {
        let headers = || theirs.headers.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let (size, (etag, _)) = (theirs.size, parse_etag(&theirs.etag));
        // The remote may have added its default type.
        let untyped = headers().filter(|(name, _)| *name != "content-type");
        [content_hash(size, &etag, headers()), content_hash(size, &etag, untyped)].contains(&self.content)
    }
    /// The headers of an upload of the stamped object, which has these.
    pub fn with_headers(self, key: &str, own: &[(&str, &str)]) -> Vec<(String, String)> {
        let mut headers: Vec<_> = own.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
        let Stamp { link, time_ms, content } = self;
        headers.push((
            STAMP.to_owned(),
            format!("{link:016x}-{time_ms:012x}-{content:016x}-{}", key_field(key)),
        ));
        let user = headers.iter().filter(|(name, _)| name.starts_with(USER_PREFIX));
        if user.map(|(name, value)| name.len() + value.len()).sum::<usize>() > USER_METADATA_BYTES {
            headers.pop();
        }
        headers
    }
}
