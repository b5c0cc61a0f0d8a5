//! Which versions a list shows.

use crate::protocol::ballot::Ballot;
use crate::protocol::key_state::Head;
use crate::protocol::metadata::{LINK_MARK, split_link_mark, value_of};
use crate::protocol::record::{Kind, may_be_delete_marker};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shows {
    Objects,
    /// Also tombstones that may be delete markers.
    Markers,
    /// The versions that lack the mark of a link (linked-buckets.md, "States of a key"). Its id is the clock value at which it was made:
    /// earlier tombstones are not pending.
    Pending {
        link: u64,
    },
}

impl Shows {
    pub fn admits(self, kind: Kind, origin: Ballot, metadata: &[u8]) -> bool {
        match self {
            Shows::Objects => kind == Kind::Data,
            Shows::Markers => kind == Kind::Data || may_be_delete_marker(metadata),
            Shows::Pending { link } => {
                let marked = value_of(metadata, LINK_MARK).and_then(split_link_mark);
                match kind {
                    Kind::Data => marked.is_none_or(|(known, _)| known != link),
                    // One that replaced a stub of an earlier link must never delete anything.
                    Kind::Tombstone => marked.is_none() && origin.clock > link,
                }
            }
        }
    }
    pub fn admits_head(self, head: &Head) -> bool {
        self.admits(head.kind, head.origin, &head.metadata)
    }
}
