//! The mark of a record that the remote of a linked bucket has too (linked-buckets.md, "States of a key").
//!
//! The pair `openlake-remote` is `LINK STATE ETAG`: the link's id as 16 hex digits, a word, and the remote's ETag, which is empty for a
//! tombstone. A record without the mark of the bucket's link is pending.
//!
//! Beside it, `openlake-remote-seen-ms` is the time up to which the remote's object is known to be unchanged, and `openlake-remote-parts`
//! has the first hex digits of the MD5 of each uploaded part, or the whole MD5 of an upload in one piece.
//! `openlake-remote-uploaded` marks an object that the remote has from this cluster, and `openlake-remote-damaged` one whose bytes differ
//! there. `openlake-remote-source` has the time of the last change of the endpoint before a fetch, if there was one.
//! `openlake-remote-headers` marks an object whose upload has lost headers. Older records have none of these.
//!
//! The tombstone of an expiration has `openlake-remote-expired`: `TIME ETAG`, the remote's version that the rule was applied to.

use crate::metadata::{value_of, with_pairs, without_pairs};
use bytes::Bytes;
use openlake_checksum::hex;
use openlake_drive::{FETCHED, Head, LINK_MARK, is_stub_mark, split_link_mark};

const SEEN_MS: &str = "openlake-remote-seen-ms";
const SOURCE: &str = "openlake-remote-source";
pub(crate) const EXPIRED: &str = "openlake-remote-expired";
pub(crate) const UPLOADED: &str = "openlake-remote-uploaded";
pub(crate) const DAMAGED: &str = "openlake-remote-damaged";
pub(crate) const LACKS_HEADERS: &str = "openlake-remote-headers";
pub(crate) const PART_DIGESTS: &str = "openlake-remote-parts";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Residency {
    /// The record has the data, or is a tombstone.
    Clean,
    /// It has size, ETag, time and headers.
    Stub,
    /// A stub from a listing, which has no headers.
    Listed,
}

const WORDS: [(Residency, &str); 3] = [
    (Residency::Clean, "clean"),
    (Residency::Stub, "stub"),
    (Residency::Listed, "listed"),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LinkMark<'text> {
    pub link: u64,
    pub residency: Residency,
    pub etag: &'text str,
}

impl LinkMark<'_> {
    /// A record's mark, if it is one of this link.
    pub fn of(head: &Head, link: u64) -> Option<LinkMark<'_>> {
        LinkMark::parse(value_of(&head.metadata, LINK_MARK)?).filter(|mark| mark.link == link)
    }
    pub fn parse(text: &str) -> Option<LinkMark<'_>> {
        let (link, rest) = split_link_mark(text)?;
        let (word, etag) = rest.split_once(' ')?;
        let (residency, _) = WORDS.into_iter().find(|(_, known)| *known == word)?;
        Some(LinkMark { link, residency, etag })
    }
    /// The metadata with this mark in place of any other.
    pub fn put_on(self, metadata: &Bytes) -> Bytes {
        let word = WORDS
            .iter()
            .find(|(known, _)| *known == self.residency)
            .map_or("", |(_, word)| word);
        let text = format!("{:016x} {word} {}", self.link, self.etag);
        with_pairs(&without_pairs(metadata, &[LINK_MARK]), [(LINK_MARK, text.as_str())])
    }
}

/// Whether a record has an object's attributes, but not its data.
pub(crate) fn is_stub(head: &Head) -> bool {
    head.payload_size == 0 && value_of(&head.metadata, LINK_MARK).is_some_and(is_stub_mark)
}

/// Whether a record is an object or an upload whose parts were cut by a fetch. Clients see neither the parts nor the upload.
pub(crate) fn is_fetched(head: &Head) -> bool {
    value_of(&head.metadata, FETCHED).is_some()
}

/// The metadata with the pair that makes a multipart upload end in an object with the ETag of `stub`.
pub(crate) fn as_fetched(metadata: &Bytes, stub: &Head) -> Bytes {
    with_pairs(metadata, [(FETCHED, format!("{}-{}", hex(&stub.etag), stub.etag_parts).as_str())])
}

pub(crate) fn is_listed_mark(text: &str) -> bool {
    LinkMark::parse(text).is_some_and(|mark| mark.residency == Residency::Listed)
}

/// Whether a record is a stub that a listing has made.
pub(crate) fn lacks_headers(head: &Head) -> bool {
    head.payload_size == 0 && value_of(&head.metadata, LINK_MARK).is_some_and(is_listed_mark)
}

/// A later modification at the remote may have changed the object's headers without its ETag.
pub(crate) fn seen_ms(head: &Head) -> u64 {
    let noted = value_of(&head.metadata, SEEN_MS).and_then(|text| text.parse().ok());
    noted.unwrap_or(head.origin.time_ms())
}

/// Release 0.3.0 noted neither that time nor which objects it has uploaded.
pub(crate) fn is_of_unknown_source(head: &Head) -> bool {
    value_of(&head.metadata, SEEN_MS).is_none()
}

/// Up to when the remote's object was unchanged, and its ETag, if a tombstone is that of its expiration.
pub(crate) fn expired_version(tombstone: &Head) -> Option<(u64, &str)> {
    let (seen_ms, etag) = value_of(&tombstone.metadata, EXPIRED)?.split_once(' ')?;
    Some((seen_ms.parse().ok()?, etag))
}

pub(crate) fn seen_at(metadata: &Bytes, time_ms: u64) -> Bytes {
    with_pairs(&without_pairs(metadata, &[SEEN_MS]), [(SEEN_MS, time_ms.to_string().as_str())])
}

pub(crate) fn source_of(head: &Head) -> u64 {
    value_of(&head.metadata, SOURCE).and_then(|text| text.parse().ok()).unwrap_or(0)
}

pub(crate) fn fetched_after(metadata: &Bytes, moved_ms: u64) -> Bytes {
    let text = moved_ms.to_string();
    with_pairs(
        &without_pairs(metadata, &[SOURCE]),
        (moved_ms > 0).then_some((SOURCE, text.as_str())),
    )
}
