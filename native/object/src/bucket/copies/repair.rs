//! Compares the records of one erasure set with their copies. That copies what older releases stored, what a set missed while it was
//! unavailable, and what a writer left half done.

use crate::bucket::copies::copy::{COMPLETE, Source};
use crate::bucket::copies::epochs::delete_earlier;
use crate::bucket::copies::place::{copies_of, copy_sets};
use crate::bucket::copies::read::{are_complete, list_copies};
use crate::bucket::copies::write::update_each_copy;
use crate::bucket::reserved::{PAGE_ROWS, RecordPage, list_in_set};
use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::error::StoreError;
use crate::set::coordinator::Coordinator;
use crate::write::put::{put_payload, put_tombstone};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use openlake_drive::Head;
use openlake_peer::ClusterLayout;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

/// How the names of all records that have copies begin.
const COPIED: [&str; 5] = ["bucket/", "cluster", "departed/", "setting/", "slot/"];
/// The copy of a removed record is kept as long as a tombstone: longer than any request lives.
const REMOVED_RETENTION_MS: u64 = 3_600_000;
const RECORDS_AT_ONCE: usize = 8;

type Heads = BTreeMap<String, Head>;

/// Repairs the copies of the records of the set at `home`, then marks them as complete. Only for clusters in which every node writes
/// copies, and only once no record moves any more.
pub(crate) async fn repair_copies(coordinator: &Rc<Coordinator>, home: (&Arc<ClusterLayout>, usize)) -> Result<(), StoreError> {
    let (layout, position) = home;
    let mut result = Ok(());
    for prefix in COPIED {
        let mut copies: Vec<Heads> = Vec::new();
        for set in copy_sets(layout, position) {
            let page = async |after: String| list_copies(coordinator, home, set, prefix, &after, PAGE_ROWS).await;
            copies.push(RecordPage::all(page).await?.into_iter().collect());
        }
        let records: Heads = list_in_set(coordinator, home, prefix).await?.into_iter().collect();
        let names: BTreeSet<&String> = records.keys().chain(copies.iter().flat_map(Heads::keys)).collect();
        let repair = |name: &String| {
            let found = copies.iter().map(|copies| copies.get(name)).collect();
            repair_record(coordinator, home, name.clone(), records.get(name), found)
        };
        let mut repairs = stream::iter(names).map(repair).buffer_unordered(RECORDS_AT_ONCE);
        while let Some(repaired) = repairs.next().await {
            result = result.and(repaired);
        }
    }
    result?;
    if !are_complete(coordinator, home).await {
        for mark in copies_of(coordinator, home, COMPLETE)? {
            put_payload(
                &mark,
                coordinator.new_write_id(),
                &Bytes::new(),
                &Label::default(),
                &Condition::None,
            )
            .await?;
        }
    }
    if layout.placements.epoch != 0 {
        delete_earlier(coordinator, layout, position).await?;
    }
    Ok(())
}

async fn repair_record(
    coordinator: &Rc<Coordinator>,
    home: (&Arc<ClusterLayout>, usize),
    name: String,
    record: Option<&Head>,
    copies: Vec<Option<&Head>>,
) -> Result<(), StoreError> {
    let etag_of = |copy: &Option<&Head>| copy.filter(|copy| !Source::of(copy).is_removed).map(|copy| copy.etag);
    if copies.iter().any(|copy| etag_of(copy) != record.map(|record| record.etag)) {
        return update_each_copy(coordinator, &name).await?.into_iter().collect();
    }
    let is_old = |copy: &Head| coordinator.wall_ms().saturating_sub(copy.origin.time_ms()) > REMOVED_RETENTION_MS;
    if record.is_none() && copies.iter().flatten().all(|copy| is_old(copy)) {
        for (operation, copy) in copies_of(coordinator, home, &name)?.iter().zip(copies) {
            if let Some(copy) = copy {
                operation.deadline.restart();
                // It does no harm until the next round.
                let _ = put_tombstone(operation, &Condition::Version(copy.origin)).await;
            }
        }
    }
    Ok(())
}
