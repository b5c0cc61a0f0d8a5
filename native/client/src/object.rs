//! The location of an object, what a response says about it, and the memory that receives it.

use crate::error::{Error, Kind, Result};
use openlake_checksum::{Crc64, Hasher, base64};
use openlake_codec::{CACHE_WRITE_HEADER, Framing, Head};

pub(crate) const CRC64_HEADER: &str = "x-amz-checksum-crc64nvme";
const MAX_KEY_BYTES: usize = 1024;

/// Names and values. The names of headers are in lower case.
pub type Pairs = [(String, String)];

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

/// A version, and the headers of the response that has described it.
pub type Described = (ObjectInfo, Vec<(String, String)>);

impl ObjectInfo {
    pub(crate) fn new(head: &Head, size: u64) -> ObjectInfo {
        ObjectInfo {
            size,
            etag: head
                .get("etag")
                .unwrap_or_default()
                .trim_start_matches("W/")
                .trim_matches('"')
                .to_owned(),
            version_id: head.get("x-amz-version-id").map(str::to_owned),
            crc64: head.get(CRC64_HEADER).and_then(decode_crc64),
            in_cache: head.get(CACHE_WRITE_HEADER).is_some(),
            ..ObjectInfo::default()
        }
    }

    /// From the response to a PutObject or UploadPart.
    pub(crate) fn of_write(head: &Head, size: u64) -> Result<ObjectInfo> {
        check_stored(head)?;
        ObjectInfo::new(head, size).with_etag(head)
    }

    /// Only the ETag shows that a store has acknowledged a write.
    pub(crate) fn with_etag(self, head: &Head) -> Result<ObjectInfo> {
        if self.etag.is_empty() {
            return Err(Error::malformed(format!(
                "the response to a write has status {}, but no ETag",
                head.status
            )));
        }
        Ok(self)
    }
}

/// A cache bucket also acknowledges a write that it has not stored.
pub(crate) fn check_stored(head: &Head) -> Result<()> {
    if !head.is_write_declined() {
        return Ok(());
    }
    let message = "the cache bucket declined the write; check its size, the free space and the daily write limit";
    Err(Error {
        status: head.status,
        ..Error::new(Kind::Other, "WriteDeclined", message)
    })
}

/// Fails unless the response to a GET or HEAD has one of these statuses, and is about the stored bytes.
pub(crate) fn check_representation(head: &Head, statuses: &[u16]) -> Result<()> {
    if !statuses.contains(&head.status) {
        return Err(Error::malformed(format!(
            "the status of a read is {}, expected {}",
            head.status, statuses[0]
        )));
    }
    // An object may be stored with a Content-Encoding, but S3 has no weak ETags.
    match head.get("content-encoding") {
        Some(coding) if head.get("etag").is_none_or(|etag| etag.starts_with("W/")) => Err(Error::malformed(format!(
            "a proxy has applied the Content-Encoding '{coding}', expected identity"
        ))),
        _ => Ok(()),
    }
}

/// The size of the object in the response to a GET without a range. `None`: a proxy has dropped it.
pub(crate) fn whole_length(head: &Head) -> Result<Option<u64>> {
    check_representation(head, &[200])?;
    Ok(head.number(openlake_direct::LENGTH_HEADER).or(match head.framing {
        Framing::Length(bytes) => Some(bytes),
        Framing::Chunked | Framing::UntilClose => None,
    }))
}

/// The first and last byte in a response, and the size of their object.
pub(crate) fn content_range(head: &Head) -> Option<[u64; 3]> {
    let numbers = head.get("content-range")?.trim_start_matches("bytes").trim().split(['-', '/']);
    let numbers: Vec<u64> = numbers.map_while(|number| number.parse().ok()).collect();
    numbers
        .try_into()
        .ok()
        .filter(|[first, last, size]: &[u64; 3]| first <= last && last < size)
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
