//! Reads an object's attributes from a response, and decides which of them its bytes can be checked against.

use crate::bucket::{Listed, RemoteObject};
use crate::error::RemoteError;
use crate::failure::unusable;
use crate::request::{USER_PREFIX, has_control};
use openlake_checksum::{Algorithm, base64, encoded_words, hex};
use openlake_codec::Head;
use openlake_codec::listing::Entry;
use openlake_io::http_date::parse_http_date;

const STORED_HEADERS: [&str; 6] = [
    "content-type",
    "content-encoding",
    "content-disposition",
    "content-language",
    "cache-control",
    "expires",
];
/// `GLACIER_IR` and the `ARCHIVE` of GCS can be read at once.
const ARCHIVES: [&str; 2] = ["GLACIER", "DEEP_ARCHIVE"];
/// Stands for a listed ETag that cannot be used. No response matches it, so the first read asks for the object's attributes.
const UNKNOWN_ETAG: &str = "unknown";

/// Without its quotes. A weak ETag (`W/"..."`) is refused: it means that something has re-encoded the body.
pub(crate) fn strong_etag(text: Option<&str>) -> Result<String, RemoteError> {
    let bare = text.unwrap_or_default().trim_matches('"');
    if (1..=256).contains(&bare.len()) && bare.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'"') {
        return Ok(bare.to_owned());
    }
    Err(unusable(&match text {
        Some(text) => format!("the ETag is {text:.80}, expected a strong one"),
        None => "the response has no ETag".to_owned(),
    }))
}

/// Whether GCS sends this header for an object that was stored without it.
pub fn is_gcs_default(name: &str, value: &str) -> bool {
    name == "expires" || name == "cache-control" && matches!(value.trim(), "private, max-age=0" | "public, max-age=3600")
}

/// From the response to a HEAD or GET. The checksum is left to callers that have asked for the whole object.
pub(crate) fn read_object(head: &Head, size: u64, has_opaque_etags: bool) -> Result<RemoteObject, RemoteError> {
    let is_gcs = head.fields().any(|(name, _)| name.starts_with("x-goog-"));
    let stored = head.fields().filter_map(|(name, value)| {
        let value = match name.starts_with(USER_PREFIX) {
            true => encoded_words::decode(value).unwrap_or_else(|| value.to_owned()),
            false => STORED_HEADERS.contains(&name).then(|| value.to_owned())?,
        };
        let is_default = is_gcs && is_gcs_default(name, &value);
        (!has_control(&value) && !is_default).then(|| (name.to_owned(), value))
    });
    let etag = strong_etag(head.get("etag"))?;
    Ok(RemoteObject {
        size,
        last_modified_ms: head.get("last-modified").and_then(parse_http_date).unwrap_or_default() * 1000,
        headers: stored.collect(),
        is_archived: is_archive(head.get("x-amz-storage-class")) || head.get("x-amz-archive-status").is_some(),
        has_md5_etag: !has_opaque_etags && is_md5(head, &etag),
        checksum: None,
        etag,
    })
}

/// An entry with unusable attributes is kept, because a missing key would count as deleted.
pub(crate) fn read_entry(entry: Entry<'_, '_>) -> Listed {
    let (size, etag) = (entry.size().ok(), strong_etag(entry.etag()).ok());
    let object = RemoteObject {
        size: size.unwrap_or_default(),
        etag: size.and(etag).unwrap_or_else(|| UNKNOWN_ETAG.to_owned()),
        last_modified_ms: entry.last_modified_ms().unwrap_or_default(),
        is_archived: is_archive(entry.storage_class()),
        ..RemoteObject::default()
    };
    Listed { key: entry.key, object }
}

fn is_archive(storage_class: Option<&str>) -> bool {
    storage_class.is_some_and(|class| ARCHIVES.contains(&class))
}

/// A wrong `true` makes an object unreadable, so whatever differs between stores needs a store that is known.
fn is_md5(head: &Head, etag: &str) -> bool {
    let (digest, parts) = etag.split_once('-').map_or((etag, None), |(digest, parts)| (digest, Some(parts)));
    let has_own_key = [
        "x-amz-server-side-encryption-customer-algorithm",
        "x-goog-encryption-kms-key-name",
        "x-goog-encryption-algorithm",
    ];
    let is_other_service = |class: &str| class == "EXPRESS_ONEZONE" || class.starts_with("FSX_");
    if digest.len() != 32
        || !digest.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
        || has_own_key.into_iter().any(|name| head.get(name).is_some())
        || head.get("x-amz-storage-class").is_some_and(is_other_service)
    {
        return false;
    }
    // Composite objects of GCS have no MD5, whatever their ETag looks like.
    if head.get("x-goog-hash").is_some() {
        return goog_hash(head, "md5").is_some_and(|md5| hex(&md5) == etag);
    }
    let (server, encryption) = (head.get("server").unwrap_or_default(), head.get("x-amz-server-side-encryption"));
    match (parts.map(str::parse::<u16>), encryption) {
        (None, None) => true,
        // Other stores, such as Huawei's OBS, hash the ciphertext.
        (None, Some("AES256")) => matches!(server, "AmazonS3" | "MinIO" | "OpenLake"),
        // A count of 1 marks an ETag that is no MD5, and OpenLake's parts may have such ETags.
        (Some(Ok(2..)), None) => matches!(server, "AmazonS3" | "MinIO"),
        (Some(Ok(2..)), Some("AES256")) => server == "AmazonS3",
        _ => false,
    }
}

/// From a response for the whole object.
pub(crate) fn read_checksum(head: &Head) -> Option<(String, String)> {
    let may_be_composite = head.get("x-amz-checksum-type").is_none() && head.get("etag").is_some_and(|etag| etag.contains('-'));
    // Not every store marks a composite checksum. CRC-64 has no composite form.
    let declared = head
        .full_checksum()
        .filter(|(algorithm, _)| !may_be_composite || *algorithm == Algorithm::Crc64Nvme);
    let (algorithm, value) = declared.or_else(|| Some((Algorithm::Crc32c, goog_hash(head, "crc32c")?)))?;
    (value.len() == algorithm.length_bytes()).then(|| (algorithm.header_name().to_owned(), base64::encode(&value)))
}

/// One value of `x-goog-hash: crc32c=BASE64, md5=BASE64`.
fn goog_hash(head: &Head, name: &str) -> Option<Vec<u8>> {
    let mut hashes = head.get("x-goog-hash")?.split(',');
    base64::decode(hashes.find_map(|hash| hash.trim().strip_prefix(name)?.strip_prefix('='))?)
}
