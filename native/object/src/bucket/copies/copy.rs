//! What a copy holds: the ETag, payload and metadata of its record, and one more pair. `copy-of` is the origin of the record's version, in
//! hex digits. `removed-at` takes its place if the record was removed: a tombstone could not keep a late writer from restoring the copy.

use crate::commit::label::Label;
use crate::metadata::{Metadata, value_of, with_pairs};
use bytes::Bytes;
use openlake_checksum::{from_hex, hex};
use openlake_drive::{Ballot, Head};

const COPY_OF: &str = "copy-of";
const REMOVED_AT: &str = "removed-at";
/// The copy under this name marks that every record of its home set was copied. No record has the name.
pub(super) const COMPLETE: &str = "complete";

/// The version of the record that a copy represents. A later one compares as greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Source {
    pub origin: Ballot,
    pub is_removed: bool,
}

impl Source {
    pub fn of(copy: &Head) -> Source {
        let origin_in = |name| value_of(&copy.metadata, name).and_then(from_hex).map(Ballot::from_bytes);
        match origin_in(COPY_OF) {
            Some(origin) => Source { origin, is_removed: false },
            None => Source {
                origin: origin_in(REMOVED_AT).unwrap_or(Ballot::ZERO),
                is_removed: true,
            },
        }
    }
    /// The label of a copy of this version.
    pub fn label(self, record: Option<&Head>) -> Label {
        let name = if self.is_removed { REMOVED_AT } else { COPY_OF };
        let (etag, metadata) = record.map_or(([0; 16], Bytes::new()), |head| (head.etag, head.metadata.clone()));
        Label {
            etag,
            metadata: with_pairs(&metadata, [(name, hex(&self.origin.to_bytes()).as_str())]),
            ..Label::default()
        }
    }
}

/// The head of the record that a copy represents; `None`: it was removed.
pub(super) fn original_head(copy: Head) -> Option<Head> {
    let Source { origin, is_removed } = Source::of(&copy);
    (!is_removed).then_some(Head { origin, ..copy })
}

/// The label of the record that a copy represents.
pub(super) fn original_label(copy: &Head) -> Label {
    let mut metadata = Metadata::decode(&copy.metadata);
    metadata.pairs.retain(|(name, _)| name != COPY_OF);
    Label {
        etag: copy.etag,
        metadata: metadata.encode(),
        ..Label::default()
    }
}
