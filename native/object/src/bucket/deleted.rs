//! Ids of deleted buckets, retained for a while in the reserved bucket. A bucket counts as empty while uploads to it are open; their
//! records and parts outlive it, and are found by its id.
//!
//! Record: key `departed/ID` (16 hex digits), no payload; for a hidden bucket the metadata pair `hidden`. It is as old as the deletion.

use crate::bucket::buckets::Buckets;
use crate::bucket::copies::read::read_all;
use crate::bucket::copies::write::update_copies;
use crate::bucket::listing::list_ids;
use crate::bucket::record::HIDDEN;
use crate::bucket::reserved::{at_home, list_all};
use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::error::StoreError;
use crate::metadata::{value_of, with_pairs};
use crate::set::coordinator::Coordinator;
use crate::write::put::{put_payload, put_tombstone};
use bytes::Bytes;
use std::rc::Rc;
use std::time::Duration;

const PREFIX: &str = "departed/";
const IS_HIDDEN: &str = "hidden";

/// A bucket that is gone.
pub(crate) struct DeletedBucket {
    pub id: u64,
    pub age: Duration,
    /// Hidden buckets have none.
    pub may_have_uploads: bool,
}

/// The name of a bucket's note in the reserved bucket.
pub(crate) fn note_name(id: u64) -> String {
    format!("{PREFIX}{id:016x}")
}

fn id_in(note: &str) -> Option<u64> {
    u64::from_str_radix(note.strip_prefix(PREFIX)?, 16).ok()
}

/// Notes a bucket that is about to be deleted.
pub(crate) async fn note(coordinator: &Rc<Coordinator>, bucket: &str, id: u64) -> Result<(), StoreError> {
    let label = Label {
        metadata: with_pairs(&Bytes::new(), bucket.starts_with(HIDDEN).then_some((IS_HIDDEN, "true"))),
        ..Label::default()
    };
    at_home(coordinator, &note_name(id), async |record| {
        put_payload(record, coordinator.new_write_id(), &Bytes::new(), &label, &Condition::None).await
    })
    .await?;
    update_copies(coordinator, &note_name(id)).await
}

/// All noted ids. A bucket whose deletion was taken back is noted too, but lives.
pub(crate) async fn noted_ids(coordinator: &Rc<Coordinator>) -> Result<Vec<u64>, StoreError> {
    let notes = read_all(coordinator, PREFIX).await?;
    Ok(notes.iter().filter_map(|(note, _)| id_in(note)).collect())
}

/// The noted buckets that are gone.
pub(crate) async fn list(buckets: &Rc<Buckets>) -> Result<Vec<DeletedBucket>, StoreError> {
    let coordinator = &buckets.coordinator;
    let mut deleted = Vec::new();
    for (note, head) in list_all(coordinator, PREFIX).await? {
        deleted.extend(id_in(&note).map(|id| DeletedBucket {
            id,
            age: Duration::from_millis(coordinator.wall_ms().saturating_sub(head.origin.time_ms())),
            may_have_uploads: value_of(&head.metadata, IS_HIDDEN).is_none(),
        }));
    }
    if !deleted.is_empty() {
        // Read after the notes: a bucket that has no record by now never gets one again.
        let ids = list_ids(buckets).await?;
        deleted.retain(|bucket| !ids.contains(&bucket.id));
    }
    Ok(deleted)
}

/// Forgets an id.
pub(crate) async fn forget(coordinator: &Rc<Coordinator>, id: u64) -> Result<(), StoreError> {
    at_home(coordinator, &note_name(id), async |record| {
        put_tombstone(record, &Condition::None).await
    })
    .await
    .map(drop)
}
