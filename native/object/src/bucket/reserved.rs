//! Reads and lists records of the reserved bucket in their home sets. `copies/read.rs` also does so while one of these is unavailable.

use crate::body::stripe::{INLINE_BYTES, geometry_of};
use crate::error::StoreError;
use crate::list::page::{Listing, list_heads};
use crate::list::set_cursor::{self, SetCursor};
use crate::read::locate::{Need, locate};
use crate::read::stripe_reader::read_all;
use crate::read::version::ReadError;
use crate::set::bucket_view::{RESERVED_VIEW, reserved_key};
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::set::redirect::{across_layouts, following};
use crate::set::routing::Routing;
use bytes::Bytes;
use openlake_drive::{Cursors, Head, Kind, Position};
use openlake_peer::ClusterLayout;
use openlake_qos::Direction;
use std::rc::Rc;
use std::sync::Arc;

/// Rows of a page, where all records are wanted.
pub(crate) const PAGE_ROWS: usize = 1000;
/// How often a record is read again because it was replaced meanwhile.
const MAX_READS: u32 = 16;

/// The newest version of a record, which may be a tombstone.
pub(crate) struct StoredRecord {
    pub head: Head,
    pub payload: Bytes,
}

impl StoredRecord {
    pub fn is_live(&self) -> bool {
        self.head.kind == Kind::Data
    }
}

/// Records in the order of their names.
pub(crate) struct RecordPage {
    pub rows: Vec<(String, Head)>,
    /// The name behind which the next page starts, if there may be one.
    pub next: Option<String>,
}

impl RecordPage {
    /// The rows of all pages.
    pub async fn all(page_after: impl AsyncFn(String) -> Result<RecordPage, StoreError>) -> Result<Vec<(String, Head)>, StoreError> {
        let (mut rows, mut next) = (Vec::new(), Some(String::new()));
        while let Some(after) = next {
            let page = page_after(after).await?;
            rows.extend(page.rows);
            next = page.next;
        }
        Ok(rows)
    }
}

/// Runs `act` with an operation on a record, and again in the new home if the record has moved.
pub(crate) async fn at_home<T>(
    coordinator: &Rc<Coordinator>,
    name: &str,
    act: impl AsyncFn(&Rc<Operation>) -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    following(async || act(&Operation::new(coordinator, reserved_key(name.to_owned()), None)?).await).await
}

/// The record under the operation's key, with its payload.
pub(crate) async fn read_stored(operation: &Rc<Operation>) -> Result<Option<StoredRecord>, StoreError> {
    for _ in 0..MAX_READS {
        operation.deadline.restart();
        // Records of some KiB come with their head.
        let Some(located) = locate(operation, Need::Data { first: 0, count: 0 }).await? else {
            return Ok(None);
        };
        let head = located.head.clone();
        if head.payload_size == 0 {
            let payload = Bytes::new();
            return Ok(Some(StoredRecord { head, payload }));
        }
        let is_here = geometry_of(head.coding, head.payload_size).shard_length(0) <= INLINE_BYTES as u64;
        // A caller may hold memory for the body of its reply, so small records wait for none.
        let _place = match is_here {
            true => None,
            false => Some(operation.coordinator.admit(Direction::Download, head.payload_size).await?),
        };
        operation.deadline.restart();
        match read_all(operation, located).await {
            Ok(payload) => return Ok(Some(StoredRecord { head, payload })),
            Err(ReadError::Vanished) => {}
            Err(ReadError::Failed(error)) => return Err(error),
        }
    }
    Err(operation.unavailable(&format!("read: the record was replaced {MAX_READS} times meanwhile")))
}

/// At most `limit` of the records whose names begin with `prefix` and follow `after`.
pub(crate) async fn list_page(coordinator: &Rc<Coordinator>, prefix: &str, after: &str, limit: usize) -> Result<RecordPage, StoreError> {
    let listing = Listing::new(prefix.as_bytes(), b"", after.as_bytes(), limit);
    let page = across_layouts(coordinator, async || list_heads(coordinator, RESERVED_VIEW, &listing).await).await?;
    Ok(RecordPage {
        rows: page.rows.into_iter().map(|(key, head)| (name_of(&key), head)).collect(),
        next: page.next.map(|key| name_of(&key)),
    })
}

/// The same for the records that the layout's last placement assigns to the set at `position`. While records move, the set may still
/// lack some, or hold outdated ones.
pub(crate) async fn list_page_in_set(
    coordinator: &Rc<Coordinator>,
    (layout, position): (&Arc<ClusterLayout>, usize),
    prefix: &str,
    after: &str,
    limit: usize,
) -> Result<RecordPage, StoreError> {
    let key = reserved_key(prefix.to_owned());
    let operation = Operation::in_set(coordinator, key.clone(), None, layout.clone(), position)?;
    let mut cursor = SetCursor::new(operation, key.name, set_cursor::after(after.as_bytes())).of_home(&after_all_moves(layout));
    let mut rows = Vec::new();
    while rows.len() < limit {
        cursor.fill(limit.min(PAGE_ROWS)).await?;
        match cursor.pop() {
            Some((key, head)) => rows.push((name_of(&key), head)),
            None => return cursor.end().map(|()| RecordPage { rows, next: None }),
        }
    }
    let next = rows.last().map(|(name, _)| name.clone());
    Ok(RecordPage { rows, next })
}

/// All records whose names begin with `prefix`.
pub(crate) async fn list_all(coordinator: &Rc<Coordinator>, prefix: &str) -> Result<Vec<(String, Head)>, StoreError> {
    RecordPage::all(async |after| list_page(coordinator, prefix, &after, PAGE_ROWS).await).await
}

/// The same for one set.
pub(crate) async fn list_in_set(
    coordinator: &Rc<Coordinator>,
    set: (&Arc<ClusterLayout>, usize),
    prefix: &str,
) -> Result<Vec<(String, Head)>, StoreError> {
    RecordPage::all(async |after| list_page_in_set(coordinator, set, prefix, &after, PAGE_ROWS).await).await
}

/// The routing in which every move of the layout is complete.
fn after_all_moves(layout: &ClusterLayout) -> Routing {
    let (placements, mut routing) = (&layout.placements, Routing::default());
    if !placements.moves.is_empty() {
        let cursors = Cursors {
            sequence: u64::MAX,
            epoch: placements.epoch,
            series: placements.series(),
            positions: vec![Position::END; placements.moves.len()],
        };
        for set in &layout.sets {
            routing.learn(set.id, &cursors);
        }
    }
    routing
}

fn name_of(key: &[u8]) -> String {
    String::from_utf8_lossy(key).into_owned()
}
