//! The wire format of `POST /BUCKET?batch`, which returns many objects or ranges in one response, each with a checksum.

use crate::error::{Error, Kind, Result};
use crate::object::ObjectInfo;
use crate::request::Request;
use crate::response::Response;
use openlake_checksum::Crc64;

/// Far more than the shard maps of any range need.
const MAX_MAPS_BYTES: usize = 4 << 20;

/// `entries`: one line for each.
pub(crate) fn request<'a>(bucket: &'a str, entries: &'a str) -> Request<'a> {
    Request::for_bucket("POST", bucket).query("batch", "").document(entries)
}

/// Whether a batch failed in a way that plain GETs may avoid or explain better. For example, the configured endpoint may lead to a node
/// that is not upgraded yet.
pub(crate) fn needs_fallback(error: &Error) -> bool {
    error.status != 0 && error.kind != Kind::Transient
}

/// The line before the bytes of an entry.
pub(crate) enum Entry {
    /// With `maps`, these lines stand for the bytes, and nothing else of the entry follows.
    Found {
        length: u64,
        info: ObjectInfo,
        maps: Option<Vec<u8>>,
    },
    Failed(Error),
}

pub(crate) fn read_entry(response: &mut Response<'_>) -> Result<Entry> {
    let line = response.line()?;
    let malformed = || Error::malformed(format!("a batch entry starts with '{line}', expected STATUS LENGTH SIZE ETAG"));
    let mut entry = parse_entry(&line).ok_or_else(malformed)?;
    if let Entry::Found { maps: Some(maps), .. } = &mut entry {
        let mut crc = Crc64::new();
        response.fill(maps, &mut |bytes| crc.update(bytes))?;
        verify(response, &crc)?;
    }
    Ok(entry)
}

fn parse_entry(line: &str) -> Option<Entry> {
    let mut fields = line.splitn(5, ' ');
    let status: u16 = fields.next()?.parse().ok()?;
    let length: u64 = fields.next()?.parse().ok()?;
    let size: u64 = fields.next()?.parse().ok()?;
    let last = fields.next()?;
    if status >= 300 {
        return Some(Entry::Failed(Error::from_status(status, Some(last), None)));
    }
    let info = ObjectInfo {
        size,
        etag: last.to_owned(),
        ..ObjectInfo::default()
    };
    let maps = match fields.next() {
        Some(text) => Some(vec![0; text.parse().ok().filter(|bytes| *bytes <= MAX_MAPS_BYTES)?]),
        None => None,
    };
    Some(Entry::Found { length, info, maps })
}

/// Reads the line after the bytes of an entry, and compares it with their checksum.
pub(crate) fn verify(response: &mut Response<'_>, crc: &Crc64) -> Result<()> {
    if u64::from_str_radix(&response.line()?, 16) == Ok(crc.finish()) {
        Ok(())
    } else {
        Err(Error::corrupt())
    }
}
