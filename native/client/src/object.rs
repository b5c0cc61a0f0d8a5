//! The location of an object, what a response says about it, and the memory that receives it.

use crate::error::{Error, Kind, Result};
use openlake_checksum::{Crc64, Hasher, base64};
use openlake_codec::{CACHE_WRITE_HEADER, Head};

pub(crate) const CRC64_HEADER: &str = "x-amz-checksum-crc64nvme";
const MAX_KEY_BYTES: usize = 1024;

pub(crate) fn crc64_of(slices: &[&[u8]]) -> u64 {
    let mut crc = Crc64::new();
    for slice in slices {
        crc.update(slice);
    }
    crc.finish()
}

pub(crate) fn encode_crc64(crc64: u64) -> String {
    base64::encode(&crc64.to_be_bytes())
}

pub(crate) fn decode_crc64(text: &str) -> Option<u64> {
    <[u8; 8]>::try_from(base64::decode(text)?).ok().map(u64::from_be_bytes)
}

/// A parsed `s3://bucket/key`. The key is literal, not percent-encoded.
#[derive(Clone, Copy)]
pub(crate) struct Location<'a> {
    pub(crate) url: &'a str,
    pub(crate) bucket: &'a str,
    pub(crate) key: &'a str,
}

impl<'a> Location<'a> {
    /// The key may be empty.
    pub(crate) fn of_prefix(url: &'a str) -> Result<Location<'a>> {
        let rest = url.strip_prefix("s3://").unwrap_or_default();
        let (bucket, key) = rest.split_once('/').unwrap_or((rest, ""));
        if bucket.is_empty() || !bucket.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte)) {
            return Err(Error::invalid(format!("url is '{url}', expected s3://BUCKET/KEY")));
        }
        if key.len() > MAX_KEY_BYTES {
            return Err(Error::invalid(format!(
                "the key of '{url}' has {} bytes, expected at most {MAX_KEY_BYTES}",
                key.len()
            )));
        }
        Ok(Location { url, bucket, key })
    }

    pub(crate) fn of_object(url: &'a str) -> Result<Location<'a>> {
        let location = Location::of_prefix(url)?;
        if location.key.is_empty() {
            return Err(Error::invalid(format!("url is '{url}', expected s3://BUCKET/KEY with a key")));
        }
        Ok(location)
    }
}

/// One version of an object.
#[derive(Clone, Debug, Default)]
pub struct ObjectInfo {
    pub size: u64,
    /// Without quotes.
    pub etag: String,
    pub version_id: Option<String>,
    /// The stored CRC-64/NVME of the whole object, if the response had it.
    pub crc64: Option<u64>,
    /// Whether the response was that of a write to a cache bucket.
    pub in_cache: bool,
    /// Only listings set these.
    pub modified_ms: Option<u64>,
    pub storage_class: Option<String>,
}

impl ObjectInfo {
    pub(crate) fn new(head: &Head, size: u64) -> ObjectInfo {
        ObjectInfo {
            size,
            etag: head.get("etag").unwrap_or_default().trim_matches('"').to_owned(),
            version_id: head.get("x-amz-version-id").map(str::to_owned),
            crc64: head.get(CRC64_HEADER).and_then(decode_crc64),
            in_cache: head.get(CACHE_WRITE_HEADER).is_some(),
            ..ObjectInfo::default()
        }
    }

    /// From the response to an upload. A cache bucket also acknowledges a write that it has not stored.
    pub(crate) fn of_write(head: &Head, size: u64) -> Result<ObjectInfo> {
        if !head.is_write_declined() {
            return Ok(ObjectInfo::new(head, size));
        }
        let message = "the cache bucket declined the write; check its size, the free space and the daily write limit";
        Err(Error {
            status: head.status,
            ..Error::new(Kind::Other, "WriteDeclined", message)
        })
    }

    /// From the response to a GET or HEAD without a range.
    pub(crate) fn of_whole(head: &Head) -> Result<ObjectInfo> {
        let size = head.get(openlake_direct::LENGTH_HEADER).or_else(|| head.get("content-length"));
        let size = size.and_then(|text| text.parse().ok());
        let size = size.ok_or_else(|| Error::malformed("the response has no Content-Length"))?;
        Ok(ObjectInfo::new(head, size))
    }
}

/// Compares a whole object with the checksum in its response, in any algorithm.
pub(crate) struct Verifier(Option<(Hasher, Vec<u8>)>);

impl Verifier {
    pub(crate) fn new(head: &Head, is_whole: bool) -> Verifier {
        let checksum = is_whole.then(|| head.full_checksum()).flatten();
        Verifier(checksum.map(|(algorithm, expected)| (Hasher::new(algorithm), expected)))
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        if let Some((hasher, _)) = &mut self.0 {
            hasher.update(bytes);
        }
    }

    /// Whether there was a checksum to compare.
    pub(crate) fn finish(self) -> Result<bool> {
        let Some((hasher, expected)) = self.0 else { return Ok(false) };
        if hasher.finish() == expected {
            Ok(true)
        } else {
            Err(Error::corrupt())
        }
    }
}

/// Provides the memory for objects whose size is unknown before they are read.
pub trait Allocator: Sync {
    type Buffer: AsMut<[u8]> + Send;

    /// One buffer of each size, with any content. Any thread may call it. Sizes come in groups because a call may be expensive.
    fn allocate(&self, sizes: &[usize]) -> Result<Vec<Self::Buffer>>;

    fn allocate_one(&self, size: u64) -> Result<Self::Buffer> {
        let mut buffers = self.allocate(&[size as usize])?;
        Ok(buffers.swap_remove(0))
    }
}
