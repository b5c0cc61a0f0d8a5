//! The state record of a link, which only its leader writes, and the status that it shows.
//!
//! Its key is `link/ID` in the reserved bucket, with the bucket's id. It has no copies. Its payload has the forms of the wire protocol:
//!
//! ```text
//! state    format u8 (1), link u64, leader u32, term u64, renewed u64, doubts list, open uploads list note, synced through u64,
//!          pending objects, deletes and bytes 3 u64, of uploads and of imports 2 option failure, stuck count u64, stuck list note,
//!          write-offs u32, last and running 2 option import
//! doubt    hash of the key u64, origin 16, until u64
//! note     key text, upload id or reason text
//! failure  cause u8, in doubt u8, text
//! import   began u64, last key text, objects u64, bytes u64
//! ```
//!
//! A new leader keeps each doubt for `until` minus `renewed` milliseconds.

use crate::bucket::reserved::{at_home, read_stored};
use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::error::StoreError;
use crate::link::failure::{Cause, Failure};
use crate::link::wire::{decode, encode};
use crate::set::bucket_view::LinkView;
use crate::set::coordinator::Coordinator;
use crate::write::put::{put_payload, put_tombstone};
use openlake_drive::{Ballot, Head, Kind};
use std::rc::Rc;

const FORMAT: u8 = 1;

/// A request for this version of a key may take effect at the remote until this time. Only its distance from `renewed_ms` counts.
#[derive(Clone, Debug)]
pub(super) struct Doubt {
    pub key_hash: u64,
    pub origin: Ballot,
    pub until_ms: u64,
}

/// A key, and an upload ID or a reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct KeyNote {
    pub key: String,
    pub text: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Backlog {
    pub objects: u64,
    pub deletes: u64,
    pub bytes: u64,
}

/// A pass over the remote's listing.
#[derive(Clone, Debug, Default)]
pub(super) struct Import {
    pub began_ms: u64,
    /// The last key that is done.
    pub after: String,
    pub objects: u64,
    pub bytes: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct State {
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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkState {
    Synced,
    Syncing,
    Importing,
    Stuck,
    Unavailable,
    Denied,
    Suspended,
    Unlinking,
}

/// A link in the whole cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkStatus {
    pub state: LinkState,
    pub reason: String,
    pub pending_objects: u64,
    pub pending_deletes: u64,
    pub pending_bytes: u64,
    /// The recovery point; 0: there is none yet.
    pub synced_through_ms: u64,
    pub lag_ms: u64,
    pub is_imported: bool,
    pub remote_objects: u64,
    pub remote_bytes: u64,
    pub imported_ms: u64,
    pub stuck_count: u64,
    /// Key and reason.
    pub stuck_keys: Vec<(String, String)>,
}

fn record_name(bucket: u64) -> String {
    format!("link/{bucket:016x}")
}

impl State {
    /// The state of a link, and the condition that its record is unchanged. Of an earlier link of the bucket, only the doubts count.
    pub async fn read(coordinator: &Rc<Coordinator>, bucket: u64, link: u64) -> Result<(State, Condition), StoreError> {
        let stored = at_home(coordinator, &record_name(bucket), read_stored).await?;
        let (mut state, condition) = match stored.filter(|stored| stored.is_live()) {
            None => (State::default(), Condition::Absent),
            Some(stored) => {
                let state = stored.payload.strip_prefix(&[FORMAT]).and_then(decode);
                let unreadable = || StoreError::Unavailable("the link's state was written by a newer release".to_owned());
                (
                    state.ok_or_else(unreadable)?,
                    Condition::Matches {
                        etag: stored.head.etag,
                        parts: 0,
                    },
                )
            }
        };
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
        let (payload, etag) = ([&[FORMAT], &encode(self)[..]].concat().into(), coordinator.new_write_id().0);
        let label = Label { etag, ..Label::default() };
        let write = async |record: &Rc<_>| put_payload(record, coordinator.new_write_id(), &payload, &label, condition).await;
        at_home(coordinator, &record_name(bucket), write).await?;
        Ok(Condition::Matches { etag, parts: 0 })
    }
    pub async fn remove(coordinator: &Rc<Coordinator>, bucket: u64, condition: &Condition) -> Result<Ballot, StoreError> {
        at_home(coordinator, &record_name(bucket), async |record| {
            put_tombstone(record, condition).await
        })
        .await
    }

    pub fn status(&self, link: LinkView, now_ms: u64) -> LinkStatus {
        let failure = self.upload_failure.as_ref().or(self.import_failure.as_ref());
        let is_pending = self.backlog != Backlog::default();
        let is_imported = self.imported.is_some() || !link.mode.imports();
        let state = match failure.map(|failure| failure.cause) {
            _ if link.is_unlinking => LinkState::Unlinking,
            Some(Cause::Suspended) => LinkState::Suspended,
            Some(Cause::Denied) => LinkState::Denied,
            Some(Cause::Rejected) if self.upload_failure.is_none() => LinkState::Denied,
            Some(Cause::Rejected) => LinkState::Stuck,
            Some(Cause::Unavailable | Cause::Throttled) => LinkState::Unavailable,
            _ if !is_imported => LinkState::Importing,
            _ if is_pending => LinkState::Syncing,
            _ => LinkState::Synced,
        };
        let import = self.imported.clone().or(self.importing.clone()).unwrap_or_default();
        let since_ms = self.synced_through_ms.max(link.id >> 16);
        LinkStatus {
            state,
            reason: failure.map(|failure| failure.text.clone()).unwrap_or_default(),
            pending_objects: self.backlog.objects,
            pending_deletes: self.backlog.deletes,
            pending_bytes: self.backlog.bytes,
            synced_through_ms: self.synced_through_ms,
            lag_ms: if is_pending { now_ms.saturating_sub(since_ms) } else { 0 },
            is_imported,
            remote_objects: import.objects,
            remote_bytes: import.bytes,
            imported_ms: self.imported.as_ref().map_or(0, |import| import.began_ms),
            stuck_count: self.stuck_count,
            stuck_keys: self.stuck.iter().map(|note| (note.key.clone(), note.text.clone())).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::wire::hash;
    use openlake_checksum::hex;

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
                key_hash: hash(0, b"k"),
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
