//! Manifests of multipart objects that newer versions replaced. Their parts are keys of their own, so no mark drops them: the node that
//! holds the drive is notified, and removes them with the set.

use crate::mutation::{Mutation, is_on};
use crate::protocol::{Ballot, Head, Key, Kind, Space, WriteId};
use crate::versions::entry::Entry;
use std::rc::Rc;

/// Maximum entries between two polls.
const LIMIT: usize = 16_384;

/// The write id of the local tombstones by which a drive purges keys that have moved. Their parts live on in another set.
pub(crate) const PURGE_WRITE_ID: WriteId = WriteId(*b"openlake: purged");

/// A manifest that left its key for a newer version, a tombstone for example.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplacedManifest {
    /// The object's, or that of an older version of it.
    pub key: Key,
    pub head: Head,
    /// It was known to be committed. Otherwise it may have been, or not.
    pub committed: bool,
}

/// Those that have not been reported yet.
#[derive(Default)]
pub(crate) struct ReplacedManifests {
    found: Vec<ReplacedManifest>,
    lost: bool,
}

impl ReplacedManifests {
    /// The version `newest` is committed, and these left its row for that. `committed`: the ballot that had the mark before.
    pub fn note(&mut self, newest: &Head, dropped: &[Rc<Entry>], committed: Option<Ballot>) {
        if newest.write_id == PURGE_WRITE_ID {
            return;
        }
        let mut after = newest.write_id;
        for entry in dropped.iter().rev() {
            let head = &entry.head;
            let is_manifest = head.coding.manifest && head.kind == Kind::Data && matches!(entry.key.space, Space::Object | Space::Version);
            if !is_manifest || is_on(Mutation::PartsForgotten) {
                continue;
            }
            // One version may appear several times, at a ballot each.
            if head.write_id == after || head.write_id == newest.write_id {
                continue;
            }
            after = head.write_id;
            if self.found.len() >= LIMIT {
                self.lost = true;
                return;
            }
            self.found.push(ReplacedManifest {
                key: entry.key.clone(),
                head: head.clone(),
                committed: committed.is_some_and(|committed| {
                    dropped
                        .iter()
                        .any(|other| other.head.ballot == committed && other.head.write_id == after)
                }),
            });
        }
    }
    /// Takes all, and whether there were more.
    pub fn take(&mut self) -> (Vec<ReplacedManifest>, bool) {
        (std::mem::take(&mut self.found), std::mem::take(&mut self.lost))
    }
}
