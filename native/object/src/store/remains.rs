//! Names what is stored in a set that has lost its quorum. Every drive has all keys of its set, so one that answers is enough. Without a
//! quorum the result may be out of date. In doubt a version is named, because the list is the record of what has to be restored.

use crate::error::{Pending, StoreError};
use crate::list::page::ListRow;
use crate::list::set_cursor;
use crate::metadata::version_id::{VersionId, VersionPlace, is_delete_marker, removed_below};
use crate::multipart::list_uploads::is_in_progress;
use crate::multipart::part::upload_of;
use crate::set::bucket_view::BucketView;
use crate::set::coordinator::Coordinator;
use crate::set::noncurrent_key::noncurrent_version_of;
use crate::store::Store;
use crate::versions::list::{VersionMarker, VersionPage, VersionRow};
use bytes::Bytes;
use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use openlake_drive::{Answer, Covers, Head, Key, KeyState, Kind, Request, Route, ScanRows, Space, Want};
use openlake_peer::SlotId;
use std::collections::BTreeMap;

/// Objects whose current version is read at once.
const AT_ONCE: usize = 32;

/// What to list of a lost set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemainsKind {
    /// The current version of each key, which may be a delete marker.
    Current,
    Noncurrent,
    /// Incomplete multipart uploads. A row has the upload's id as ETag.
    Uploads,
}

impl Store {
    /// A page of what the remaining drives of a set know of, among at most `limit` records of each. `after` is empty, or the key of the
    /// last page's `next`, which is the name of a record.
    pub fn list_remains<'a>(&'a self, of: (u32, RemainsKind), bucket: BucketView, after: &'a [u8], limit: u32) -> Pending<'a, VersionPage> {
        let (set, kind) = of;
        Box::pin(async move {
            let layout = self.coordinator.slots.layout();
            let slots = layout.sets.iter().find(|known| known.id == set);
            let mut lost = LostSet {
                coordinator: &self.coordinator,
                bucket: bucket.id,
                set,
                slots: (0..slots.map_or(0, |known| known.slots.len()) as u8).collect(),
            };
            let space = match kind {
                RemainsKind::Current => Space::Object,
                RemainsKind::Noncurrent => Space::Version,
                RemainsKind::Uploads => Space::Upload,
            };
            let (heads, next) = lost.scan(space, after, limit).await?;
            let rows = match kind {
                RemainsKind::Current => heads.into_iter().filter_map(current_row).collect(),
                RemainsKind::Noncurrent => lost.noncurrent_rows(heads).await,
                RemainsKind::Uploads => heads.into_iter().filter_map(upload_row).collect(),
            };
            Ok(VersionPage {
                rows,
                prefixes: Vec::new(),
                next: next.map(|key| VersionMarker { key, version: None }),
            })
        })
    }
}

/// One bucket in the set.
struct LostSet<'store> {
    coordinator: &'store Coordinator,
    bucket: u64,
    set: u32,
    /// Those that have not failed to answer.
    slots: Vec<u8>,
}

impl LostSet<'_> {
    async fn ask(&self, request: Request) -> Vec<(u8, Answer)> {
        let Coordinator { slots, deadline, .. } = self.coordinator;
        let route = Route {
            epoch: slots.layout().placements.epoch,
            ..Route::default()
        };
        let calls = self.slots.iter().map(|&slot| {
            let call = slots.call(SlotId { set: self.set, slot }, None, route, request.clone(), *deadline);
            async move { Some((slot, call.await.ok()?)) }
        });
        join_all(calls).await.into_iter().flatten().collect()
    }

    /// The records behind `after` that hold anything, and the name that the next page follows.
    async fn scan(&mut self, space: Space, after: &[u8], limit: u32) -> Result<(Vec<(Bytes, Head)>, Option<Bytes>), StoreError> {
        let request = Request::Scan {
            bucket: self.bucket,
            space,
            prefix: Bytes::new(),
            from: set_cursor::after(after),
            limit,
        };
        let answers = self.ask(request).await.into_iter();
        let (slots, pages): (Vec<u8>, Vec<Page>) = answers.filter_map(|(slot, answer)| Some((slot, page_of(answer)?))).unzip();
        self.slots = slots;
        let cover = pages.iter().filter_map(|page| page.cover.clone()).min();
        let mut keys: BTreeMap<Bytes, Vec<KeyState>> = BTreeMap::new();
        for row in pages.iter().flat_map(|page| page.rows.to_rows()) {
            if cover.as_ref().is_none_or(|cover| row.name <= *cover) {
                keys.entry(row.name).or_default().push(row.state);
            }
        }
        let mut next = cover;
        if pages.iter().all(|page| page.is_backfilling) {
            // What these drives have is listed first, and the page behind it fails.
            next = next.or_else(|| keys.keys().next_back().cloned());
            if next.is_none() {
                let why = if pages.is_empty() { "" } else { " that is not backfilling" };
                return Err(StoreError::Unavailable(format!("no drive of set {}{why} answers", self.set)));
            }
        }
        let heads = keys.into_iter().filter_map(|(name, states)| Some((name, lost_head(&states)?)));
        Ok((heads.collect(), next))
    }

    async fn noncurrent_rows(&self, heads: Vec<(Bytes, Head)>) -> Vec<VersionRow> {
        let row = |(name, head): (Bytes, Head)| {
            let (key, version) = noncurrent_version_of(&name)?;
            (head.kind == Kind::Data || is_delete_marker(&head)).then(|| version_row(key, &head, version, false))
        };
        let rows: Vec<VersionRow> = heads.into_iter().filter_map(row).collect();
        let objects = stream::iter(rows.chunk_by(|one, other| one.row.key == other.row.key));
        let kept: Vec<Vec<VersionRow>> = objects.map(|rows| self.without_traces(rows)).buffered(AT_ONCE).collect().await;
        kept.concat()
    }

    /// Of one object's noncurrent records, drops that of its current version, which an undelete leaves, and that of a removed one.
    async fn without_traces(&self, rows: &[VersionRow]) -> Vec<VersionRow> {
        let Some(first) = rows.first() else { return Vec::new() };
        let key = Key::new(self.bucket, Space::Object, first.row.key.clone());
        let answers = self.ask(Request::Read { key, want: Want::Heads }).await;
        let state = |(_, answer)| match answer {
            Answer::State { state, .. } => Some(state),
            _ => None,
        };
        let current = lost_head(&answers.into_iter().filter_map(state).collect::<Vec<KeyState>>());
        let traces = current.map(|head| [VersionPlace::of(&head).map(|place| place.id), removed_below(&head)]);
        let is_trace = |row: &VersionRow| traces.is_some_and(|traces| traces.contains(&Some(row.version)));
        rows.iter().filter(|row| !is_trace(row)).cloned().collect()
    }
}

struct Page {
    rows: ScanRows,
    /// `None`: it reaches the end.
    cover: Option<Bytes>,
    is_backfilling: bool,
}

fn page_of(answer: Answer) -> Option<Page> {
    match answer {
        Answer::Page { rows, covers, backfilling } => Some(Page {
            rows,
            cover: match covers {
                Covers::End => None,
                Covers::UpTo(name) => Some(name),
            },
            is_backfilling: backfilling,
        }),
        Answer::RoutedPage { page, .. } => page_of(*page),
        _ => None,
    }
}

/// What a key may hold. A tombstone without a commit mark hides nothing: a DELETE that failed for lack of a quorum leaves one.
fn lost_head(states: &[KeyState]) -> Option<Head> {
    let committed = states.iter().filter_map(|state| state.committed).max();
    let heads = states.iter().flat_map(|state| &state.records);
    let possible = heads.filter(|head| Some(head.ballot) >= committed);
    possible
        .max_by_key(|head| (head.kind == Kind::Data, is_delete_marker(head), head.ballot))
        .cloned()
}

fn version_row(key: Bytes, head: &Head, version: VersionId, is_newest: bool) -> VersionRow {
    VersionRow {
        row: ListRow::of(key, head),
        version,
        is_newest,
        is_marker: head.kind == Kind::Tombstone,
    }
}

fn current_row((key, head): (Bytes, Head)) -> Option<VersionRow> {
    VersionPlace::of(&head).map(|place| version_row(key, &head, place.id, true))
}

fn upload_row((name, head): (Bytes, Head)) -> Option<VersionRow> {
    let (key, upload) = upload_of(&name, Space::Upload).filter(|_| is_in_progress(&head))?;
    let mut row = version_row(key, &head, VersionId::Null, false);
    (row.row.etag, row.row.etag_parts, row.row.size) = (upload, 0, 0);
    Some(row)
}
