//! What an object has besides its bytes: ETag, headers, tags, sizes of parts. It is an extended attribute of the file.
//!
//! ```text
//! version 1 | file size u64 | time of last change i64 (ns) | etag 16 bytes | etag parts u16 |
//! groups of parts u16, each: size u64, how many in a row u16 | metadata as `Metadata::encode`
//! ```
//! Numbers are little-endian. The attribute is valid as long as its size and time match the file's. After an edit, a file counts as not
//! written through S3. Such files get an ETag derived from size and times, in the form of a one-part multipart upload, so that no client
//! mistakes it for the MD5 of the content.

use bytes::Bytes;
use openlake_checksum::{Algorithm, Hasher};
use openlake_drive::Ballot;
use openlake_io::{AttributeSet, Entry, EntryKind, EntryStatus};
use openlake_object::{ByteSpan, Metadata, ObjectInfo, StoreError, VersionId};
use std::ffi::CStr;
use std::io;

use crate::fault::{fault, refusal};

/// Of a file, or of a folder that is an object itself.
const OBJECT: &CStr = c"user.openlake.object";
/// Marks a folder that was made for an object, and goes with the last one.
const MADE: &CStr = c"user.openlake.folder";

/// Every file system with attributes has room for one of this length.
const SHORT_BYTES: usize = 1 << 10;

/// Parts of one size in a row.
type Group = (u64, u16);

/// What is written into the attribute.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Label {
    pub etag: [u8; 16],
    pub etag_parts: u16,
    pub groups: Vec<Group>,
    /// Encoded.
    pub metadata: Bytes,
}

impl Label {
    /// The range of each part. An object that was stored at once is its own part.
    pub(crate) fn spans(&self, size: u64) -> Vec<ByteSpan> {
        let mut first = 0;
        let sizes = self
            .groups
            .iter()
            .flat_map(|(size, count)| std::iter::repeat_n(*size, usize::from(*count)));
        let spans: Vec<_> = sizes
            .map(|length| {
                first += length;
                ByteSpan {
                    first: first - length,
                    length,
                }
            })
            .collect();
        if spans.is_empty() { vec![ByteSpan::whole(size)] } else { spans }
    }
    fn encode(&self, status: &EntryStatus) -> Vec<u8> {
        let mut bytes = vec![1];
        bytes.extend_from_slice(&status.size_bytes.to_le_bytes());
        bytes.extend_from_slice(&status.modified_ns.to_le_bytes());
        bytes.extend_from_slice(&self.etag);
        bytes.extend_from_slice(&self.etag_parts.to_le_bytes());
        bytes.extend_from_slice(&(self.groups.len() as u16).to_le_bytes());
        for (size, count) in &self.groups {
            bytes.extend_from_slice(&size.to_le_bytes());
            bytes.extend_from_slice(&count.to_le_bytes());
        }
        bytes.extend_from_slice(&self.metadata);
        bytes
    }
    /// `None`: damaged, or of a file that was changed since. The time of a folder changes with every file in it.
    fn decode(bytes: Vec<u8>, status: &EntryStatus) -> Option<Label> {
        let mut rest = bytes.as_slice();
        let [1] = take(&mut rest)? else { return None };
        let (size, modified) = (u64::from_le_bytes(take(&mut rest)?), i64::from_le_bytes(take(&mut rest)?));
        if status.kind == EntryKind::File && (size, modified) != (status.size_bytes, status.modified_ns) {
            return None;
        }
        let (etag, etag_parts) = (take(&mut rest)?, u16::from_le_bytes(take(&mut rest)?));
        let count = u16::from_le_bytes(take(&mut rest)?);
        let groups = (0..count).map(|_| Some((u64::from_le_bytes(take(&mut rest)?), u16::from_le_bytes(take(&mut rest)?))));
        Some(Label {
            etag,
            etag_parts,
            groups: groups.collect::<Option<_>>()?,
            metadata: Bytes::copy_from_slice(rest),
        })
    }
}

fn take<const COUNT: usize>(rest: &mut &[u8]) -> Option<[u8; COUNT]> {
    let (value, after) = rest.split_first_chunk()?;
    *rest = after;
    Some(*value)
}

/// Groups the sizes of parts: those of an upload are all the same but for the last one.
pub(crate) fn group_parts(sizes: impl Iterator<Item = u64>) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    for size in sizes {
        match groups.last_mut() {
            Some((last, count)) if *last == size => *count += 1,
            _ => groups.push((size, 1)),
        }
    }
    groups
}

/// What is known of the object in a file, or in a folder that is one.
pub(crate) fn label_of(entry: &Entry, status: &EntryStatus) -> Option<Label> {
    Label::decode(entry.attribute(OBJECT).ok()??, status)
}

/// The object metadata that clients see.
pub(crate) fn describe(status: &EntryStatus, label: Option<Label>) -> ObjectInfo {
    let version = fingerprint(status);
    let label = label.unwrap_or_else(|| Label {
        etag: version,
        etag_parts: 1,
        ..Label::default()
    });
    ObjectInfo {
        size: if status.kind == EntryKind::File { status.size_bytes } else { 0 },
        etag: label.etag,
        etag_parts: label.etag_parts,
        last_modified_ms: u64::try_from(status.modified_ns / 1_000_000).unwrap_or(0),
        metadata: Metadata::decode(&label.metadata),
        version: Ballot::from_bytes(version),
        version_id: VersionId::Null,
        cache_write: None,
    }
}

/// Distinguishes one state of a file from all others.
fn fingerprint(status: &EntryStatus) -> [u8; 16] {
    let mut hasher = Hasher::new(Algorithm::Xxhash128);
    hasher.update(&status.size_bytes.to_le_bytes());
    hasher.update(&status.modified_ns.to_le_bytes());
    hasher.update(&status.changed_ns.to_le_bytes());
    hasher.finish().try_into().unwrap_or_default()
}

/// Notes on a file or folder what its object has. A file system without attributes loses it.
pub(crate) fn put_label(entry: &Entry, label: &Label) -> Result<AttributeSet, StoreError> {
    let status = entry.status().map_err(fault)?;
    match entry.set_attribute(OBJECT, Some(&label.encode(&status))).map_err(fault)? {
        // Most room is taken by parts of many sizes. Without them the object counts as one part.
        AttributeSet::TooLong if !label.groups.is_empty() => {
            let groups = Vec::new();
            put_label(entry, &Label { groups, ..label.clone() })
        }
        // ext4 reports a full disk with the same error.
        AttributeSet::TooLong if label.encode(&status).len() < SHORT_BYTES => Err(StoreError::Full),
        AttributeSet::TooLong => Err(refusal(
            "MetadataTooLarge",
            "The file system of the folder has no room for metadata and tags of this size; the limit on ext4 is 4 KB.",
        )),
        set => Ok(set),
    }
}

/// A folder is an object no more.
pub(crate) fn remove_label(folder: &Entry) -> io::Result<()> {
    folder.set_attribute(OBJECT, None).map(drop)
}

/// Marks a folder that may go when it is empty.
pub(crate) fn mark_as_made(folder: &Entry) -> io::Result<()> {
    folder.set_attribute(MADE, Some(b"1")).map(drop)
}

/// Whether a folder was made for an object, and is none itself.
pub(crate) fn may_go(folder: &Entry) -> bool {
    matches!(folder.attribute(MADE), Ok(Some(_))) && matches!(folder.attribute(OBJECT), Ok(None))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(modified_ns: i64) -> EntryStatus {
        EntryStatus {
            kind: EntryKind::File,
            size_bytes: 7,
            modified_ns,
            changed_ns: 9,
            mode: 0o644,
            is_set_group_id: false,
            owner: 0,
            group: 0,
            device: 1,
            inode: 1,
        }
    }

    #[test]
    fn a_label_counts_until_the_file_is_edited() {
        let label = Label {
            etag: [3; 16],
            etag_parts: 3,
            groups: group_parts([5, 5, 2].into_iter()),
            metadata: Metadata::default().encode(),
        };
        assert_eq!(label.groups, [(5, 2), (2, 1)]);
        let bytes = label.encode(&status(8));
        assert_eq!(Label::decode(bytes.clone(), &status(8)), Some(label));
        assert_eq!(Label::decode(bytes.clone(), &status(9)), None);
        for length in 0..20 {
            assert_eq!(Label::decode(bytes[..length].to_vec(), &status(8)), None);
        }
    }

    #[test]
    fn the_etag_of_a_file_not_written_through_s3_changes_with_it_and_is_no_md5() {
        let (one, other) = (describe(&status(8), None), describe(&status(9), None));
        assert!(one.etag != other.etag && one.etag_parts == 1);
    }
}
