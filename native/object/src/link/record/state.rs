//! The state record of a link, which only its leader writes.
//!
//! Its key is `link/ID` in the reserved bucket, with the bucket's id.
//!
//! ```text
//! state    format u8 (1), link u64, leader u32, term u64, renewed u64, doubts list, open uploads list note, synced through u64,
//!          pending objects, deletes and bytes 3 u64, of uploads and of imports 2 option failure, stuck count u64, stuck list note,
//!          write-offs u32, last and running 2 option import
//! doubt    hash of the key u64, origin 16, until u64
//! note     key text, upload id or reason text
//! failure  cause u8, in doubt u8, text
//! import   began u64, position text, objects u64, bytes u64
//! position last key, then U+0001 and in hex: token text, start of the page option text, listed u64, is unsorted u8
//! ```
//!
//! A new leader keeps each doubt for `until` minus `renewed` milliseconds. A position of 0.3.0 has only the key.

use crate::commit::condition::Condition;
use crate::error::StoreError;
use crate::link::record::failure::Failure;
use crate::link::record::stored;
use crate::link::record::wire::encode;
use crate::set::bucket_view::LinkView;
use crate::set::coordinator::Coordinator;
use openlake_drive::{Ballot, Head, Kind};
use openlake_peer::wire_struct;
use std::rc::Rc;

/// A request for this version of a key may take effect at the remote until this time. Only its distance from `renewed_ms` counts.
#[derive(Clone, Debug)]
pub(crate) struct Doubt {
    pub key_hash: u64,
    pub origin: Ballot,
    pub until_ms: u64,
}

/// A key, and an upload ID or a reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyNote {
    pub key: String,
    pub text: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Backlog {
    pub objects: u64,
    pub deletes: u64,
    pub bytes: u64,
}

/// A pass over the remote's listing.
#[derive(Clone, Debug, Default)]
pub(crate) struct Import {
    pub began_ms: u64,
    /// The text of a `Position`.
    pub after: String,
    pub objects: u64,
    pub bytes: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct State {
    pub link: u64,
    pub leader: u32,
    /// Random, and new with every takeover.
    pub term: u64,
    pub renewed_ms: u64,
    pub doubts: Vec<Doubt>,
    /// The multipart uploads that are open at the remote.
    pub uploads: Vec<KeyNote>,
    pub synced_through_ms: u64,
    pub backlog: Backlog,
    pub upload_failure: Option<Failure>,
    pub import_failure: Option<Failure>,
    pub stuck_count: u64,
    pub stuck: Vec<KeyNote>,
    /// The layout's write-offs when the imports began. A later one has lost stubs.
    pub write_offs: u32,
    pub imported: Option<Import>,
    pub importing: Option<Import>,
}

wire_struct!(Doubt {
    key_hash,
    origin,
    until_ms
});
wire_struct!(KeyNote { key, text });
wire_struct!(Backlog { objects, deletes, bytes });
wire_struct!(Import {
    began_ms,
    after,
    objects,
    bytes
});
wire_struct!(State {
    link,
    leader,
    term,
    renewed_ms,
    doubts,
    uploads,
    synced_through_ms,
    backlog,
    upload_failure,
    import_failure,
    stuck_count,
    stuck,
    write_offs,
    imported,
    importing
});

impl KeyNote {
    pub fn new(key: &[u8], text: &str) -> KeyNote {
        let (key, text) = (String::from_utf8_lossy(key).into_owned(), text.to_owned());
        KeyNote { key, text }
    }
}

impl Backlog {
    pub fn add(&mut self, link: LinkView, head: &Head) {
        self.objects += u64::from(head.kind == Kind::Data);
        self.deletes += u64::from(head.kind == Kind::Tombstone && link.mirrors_deletes);
        self.bytes += head.size;
    }
    pub fn remove(&mut self, head: &Head) {
        let count = if head.kind == Kind::Data {
            &mut self.objects
        } else {
            &mut self.deletes
        };
        *count = count.saturating_sub(1);
        self.bytes = self.bytes.saturating_sub(head.size);
    }
}

fn record_name(bucket: u64) -> String {
    format!("link/{bucket:016x}")
}

impl State {
    /// The state of a link, and the condition that its record is unchanged. Of an earlier link of the bucket, only the doubts count.
    pub async fn read(coordinator: &Rc<Coordinator>, bucket: u64, link: u64) -> Result<(State, Condition), StoreError> {
        let (mut state, condition) = stored::read::<State>(coordinator, &record_name(bucket)).await?;
        if state.link > link {
            return Err(StoreError::Unavailable("the bucket was linked again".to_owned()));
        }
        if state.link != link {
            let mut doubts = state.doubts;
            for doubt in &mut doubts {
                doubt.until_ms = doubt.until_ms.saturating_sub(state.renewed_ms);
            }
            state = State {
                link,
                doubts,
                ..State::default()
            };
        }
        let write_offs = coordinator.slots.layout().write_offs.len() as u32;
        if state.write_offs != write_offs {
            (state.write_offs, state.imported, state.importing) = (write_offs, None, None);
        }
        Ok((state, condition))
    }
    /// Returns the condition that the record is still this one.
    pub async fn write(&self, coordinator: &Rc<Coordinator>, bucket: u64, condition: &Condition) -> Result<Condition, StoreError> {
        stored::write(coordinator, &record_name(bucket), &encode(self), condition).await
    }
    pub async fn remove(coordinator: &Rc<Coordinator>, bucket: u64, condition: &Condition) -> Result<(), StoreError> {
        stored::remove(coordinator, &record_name(bucket), condition).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::record::failure::Cause;
    use crate::link::record::wire::decode;
    use openlake_checksum::{hex, stable_hash};

    #[test]
    fn the_stored_form_is_pinned() {
        let note = KeyNote {
            key: "k".to_owned(),
            text: "u".to_owned(),
        };
        let state = State {
            link: 1,
            leader: 2,
            doubts: vec![Doubt {
                key_hash: stable_hash(0, b"k"),
                origin: Ballot::ZERO,
                until_ms: 3,
            }],
            uploads: vec![note],
            upload_failure: Some(Failure::new(Cause::Denied, "no")),
            imported: Some(Import {
                objects: 4,
                ..Import::default()
            }),
            ..State::default()
        };
        let stored = encode(&state);
        assert_eq!(
            hex(&stored),
            "0100000000000000020000000000000000000000000000000000000001000000602e45f1abfa518b0000000000000000000000000000000003000000\
             0000000001000000010000006b01000000750000000000000000000000000000000000000000000000000000000000000000010600020000006e6f00\
             00000000000000000000000000000000010000000000000000000000000400000000000000000000000000000000"
        );
        assert_eq!(decode::<State>(&stored).map(|state| encode(&state)), Some(stored));
    }
}
