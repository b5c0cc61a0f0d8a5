//! Names the objects of a set that has lost its quorum. Every drive has all keys of its set, so one that answers is enough. Without a
//! quorum the result may be out of date.

use crate::error::StoreError;
use crate::list::page::{ListPage, ListRow};
use crate::list::set_cursor;
use crate::set::coordinator::Coordinator;
use bytes::Bytes;
use futures_util::future::join_all;
use openlake_drive::{Answer, Head, Kind, Request, Route, ScanRow, Space};
use openlake_peer::SlotId;
use std::collections::BTreeMap;

/// The objects of a bucket behind `after`, among at most `limit` keys of each drive.
pub(crate) async fn list_remains(
    coordinator: &Coordinator,
    (set, bucket): (u32, u64),
    after: &[u8],
    limit: u32,
) -> Result<ListPage, StoreError> {
    let layout = coordinator.slots.layout();
    let slots = layout
        .sets
        .iter()
        .find(|known| known.id == set)
        .map_or(0, |known| known.slots.len());
    let route = Route {
        epoch: layout.placements.epoch,
        ..Route::default()
    };
    let calls = (0..slots as u8).map(|slot| {
        let request = Request::Scan {
            bucket,
            space: Space::Object,
            prefix: Bytes::new(),
            from: set_cursor::after(after),
            limit,
        };
        coordinator
            .slots
            .call(SlotId { set, slot }, None, route, request, coordinator.deadline)
    });
    let answers = join_all(calls).await.into_iter().flatten();
    let pages: Vec<Vec<ScanRow>> = answers.filter_map(rows_of).collect();
    if pages.is_empty() {
        return Err(StoreError::Unavailable(format!("no drive of set {set} answers")));
    }
    // The name that all pages reach.
    let next = pages.iter().filter_map(|rows| rows.last()).map(|row| row.name.clone()).min();
    let mut versions: Vec<(Bytes, Head)> = pages
        .into_iter()
        .flatten()
        .filter(|row| next.as_ref().is_some_and(|last| row.name <= *last))
        .filter_map(|ScanRow { name, state }| state.records.into_iter().next().map(|head| (name, head)))
        .collect();
    versions.sort_by_key(|(_, head)| head.ballot);
    let newest: BTreeMap<Bytes, Head> = versions.into_iter().collect();
    let objects = newest.into_iter().filter(|(_, head)| head.kind == Kind::Data);
    Ok(ListPage {
        rows: objects.map(|(key, head)| ListRow::of(key, &head)).collect(),
        prefixes: Vec::new(),
        next,
    })
}

fn rows_of(answer: Answer) -> Option<Vec<ScanRow>> {
    match answer {
        Answer::Page { rows, .. } => Some(rows.to_rows()),
        Answer::RoutedPage { page, .. } => rows_of(*page),
        _ => None,
    }
}
