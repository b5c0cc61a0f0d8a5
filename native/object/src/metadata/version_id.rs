//! Version IDs of records (protocol.md, "Object versioning").
//!
//! The pair `openlake-version` of a record's metadata holds the ID:
//!
//! ```text
//! value        version
//! (no pair)    null, as old as its origin
//! (empty)      its origin
//! HEX          this ballot: the record was written again since
//! null         null: a delete marker
//! null HEX     null, as old as this ballot
//! ```
//! A tombstone with the pair is a delete marker. Without it, the key has no object and no versions.

use crate::metadata::{STORED_MS, pairs_of, value_of, with_pairs};
use bytes::Bytes;
use openlake_checksum::{from_hex, hex};
use openlake_drive::{Ballot, Head, Kind, RESTORED_MARK};
use std::fmt;
use std::str::FromStr;

/// The pair's name.
pub(crate) const VERSION: &str = "openlake-version";
const NULL: &str = "null";
const REMOVED: &str = "openlake-removed";
/// The pair that [`RESTORED_MARK`] encodes. Only records with the pair `REMOVED` have it.
const RESTORED: &str = "openlake-restored";

/// A version as clients name it. What was stored without versions is the version `null`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum VersionId {
    Null,
    Named(Ballot),
}

impl fmt::Display for VersionId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            VersionId::Null => out.write_str(NULL),
            VersionId::Named(ballot) => out.write_str(&hex(&ballot.to_bytes())),
        }
    }
}

/// No version can have this id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoVersionId;

impl FromStr for VersionId {
    type Err = NoVersionId;
    fn from_str(text: &str) -> Result<VersionId, NoVersionId> {
        if text == NULL {
            return Ok(VersionId::Null);
        }
        let is_ours = text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        let bytes = from_hex(text).filter(|_| is_ours).ok_or(NoVersionId)?;
        Ok(VersionId::Named(Ballot::from_bytes(bytes)))
    }
}

/// A version's id, and its place among the others: the younger one has the higher ballot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct VersionPlace {
    pub id: VersionId,
    pub order: Ballot,
    /// The null version was removed when this one became the newest. What is kept of it is a trace.
    pub is_null_gone: bool,
}

impl VersionPlace {
    /// Of a record; `None` for a tombstone that is no delete marker.
    pub fn of(head: &Head) -> Option<VersionPlace> {
        let Some(text) = value_of(&head.metadata, VERSION) else {
            let null = VersionPlace::noncurrent(VersionId::Null, head.origin);
            return (head.kind == Kind::Data).then_some(null);
        };
        let order = first_proposed(&head.metadata, head.origin);
        let id = if text.starts_with(NULL) {
            VersionId::Null
        } else {
            VersionId::Named(order)
        };
        let is_null_gone = removed_below(head) == Some(VersionId::Null);
        Some(VersionPlace { id, order, is_null_gone })
    }
    /// Of a version that is not the newest.
    pub fn noncurrent(id: VersionId, order: Ballot) -> VersionPlace {
        VersionPlace {
            id,
            order,
            is_null_gone: false,
        }
    }
    /// Whether a version of this id may be kept while this one is the newest. What is as young, or younger, is the trace of a write or
    /// removal that was cut short.
    pub fn keeps(self, version: VersionId) -> bool {
        match version {
            VersionId::Null => self.id != VersionId::Null && !self.is_null_gone,
            VersionId::Named(order) => order < self.order,
        }
    }
    /// The pair's value for a record that is written again.
    fn text(self) -> String {
        let order = hex(&self.order.to_bytes());
        match self.id {
            VersionId::Null => format!("{NULL} {order}"),
            VersionId::Named(_) => order,
        }
    }
}

/// The version whose removal put this record in its place. What others may have kept of it has to go before anything else is written.
pub(crate) fn removed_below(newest: &Head) -> Option<VersionId> {
    value_of(&newest.metadata, REMOVED)?.parse().ok()
}

/// The metadata of the record that takes the place of the version `removed`.
pub(crate) fn with_removal(metadata: &Bytes, removed: VersionId) -> Bytes {
    with_pairs(&without_removal(metadata), [(REMOVED, removed.to_string().as_str())])
}

pub(crate) fn is_restored(head: &Head) -> bool {
    head.metadata.starts_with(RESTORED_MARK)
}

/// The metadata of a noncurrent version that becomes the current one. Its noncurrent record stays, and drives count the two as one.
pub(crate) fn as_restored(metadata: &Bytes) -> Bytes {
    with_pairs(&Bytes::from_static(RESTORED_MARK), pairs_of(metadata))
}

/// The same without a word of either.
pub(crate) fn without_removal(metadata: &Bytes) -> Bytes {
    if value_of(metadata, REMOVED).is_none() {
        return metadata.clone();
    }
    with_pairs(
        &Bytes::new(),
        pairs_of(metadata).filter(|(name, _)| ![REMOVED, RESTORED].contains(name)),
    )
}

/// When a version was first proposed, whose record may have been written again since under another origin.
pub(crate) fn first_proposed(metadata: &[u8], origin: Ballot) -> Ballot {
    let text = value_of(metadata, VERSION).unwrap_or_default();
    let order = text.strip_prefix(NULL).unwrap_or(text).trim_start();
    from_hex(order).map_or(origin, Ballot::from_bytes)
}

/// Whether a record is a delete marker.
pub(crate) fn is_delete_marker(head: &Head) -> bool {
    head.kind == Kind::Tombstone && has_version_id(&head.metadata)
}

/// Whether metadata has the pair.
pub(crate) fn has_version_id(metadata: &[u8]) -> bool {
    value_of(metadata, VERSION).is_some()
}

/// The metadata of a new version that gets a name, and of one that is the null version if it is a delete marker.
pub(crate) fn as_new_version(metadata: &Bytes, is_null: bool) -> Bytes {
    with_pairs(metadata, [(VERSION, if is_null { NULL } else { "" })])
}

/// The metadata `of` a version's record, for another record of the same version: id and time stay as they are.
pub(crate) fn as_same_version(head: &Head, of: &Bytes, last_modified_ms: u64) -> Bytes {
    let Some(place) = VersionPlace::of(head) else { return of.clone() };
    let (version, stored) = (place.text(), last_modified_ms.to_string());
    let others = pairs_of(of).filter(|(name, _)| ![VERSION, STORED_MS].contains(name));
    let others: Vec<(&str, &str)> = others.collect();
    with_pairs(
        &Bytes::new(),
        others
            .into_iter()
            .chain([(VERSION, version.as_str()), (STORED_MS, stored.as_str())]),
    )
}

#[cfg(test)]
mod tests;
