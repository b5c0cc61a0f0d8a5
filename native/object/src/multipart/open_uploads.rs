//! Counts the open uploads of a bucket. Drives cannot: the records of completed uploads remain among them.

use crate::error::StoreError;
use crate::list::set_cursor::{MAX_ROWS, SetCursor};
use crate::multipart::list_uploads::is_in_progress;
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use bytes::Bytes;
use futures_util::future::join_all;
use openlake_drive::{Key, Space};
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

/// A write may wait for the count, so it stops after this time, or after this many records of all sets together.
const TIMEOUT: Duration = Duration::from_secs(2);
const MAX_RECORDS: usize = 100_000;

/// A lower bound: a set that does not answer adds nothing, and does not keep the others from being counted.
pub(crate) async fn count_open_uploads(coordinator: &Rc<Coordinator>, bucket: u64) -> u64 {
    let layout = coordinator.slots.layout();
    let (open, records) = (Cell::new(0), Cell::new(0));
    let count_in = async |position: usize| {
        let key = Key::new(bucket, Space::Upload, Bytes::new());
        let operation = Operation::in_set(coordinator, key, None, layout.clone(), position)?;
        // Not filtered by home: drives omit what has moved, and this node may not know yet what has arrived.
        let mut cursor = SetCursor::new(operation, Bytes::new(), Bytes::new());
        while records.get() < MAX_RECORDS {
            cursor.fill(MAX_ROWS).await?;
            match cursor.pop() {
                Some((_, head)) => open.set(open.get() + u64::from(is_in_progress(&head))),
                None if cursor.skip_blocked().is_some() => {}
                None => break,
            }
            records.set(records.get() + 1);
        }
        Ok::<(), StoreError>(())
    };
    let counts = join_all(layout.sets_with_keys().map(&count_in));
    let _ = coordinator.runtime.timeout(TIMEOUT, counts).await;
    open.get()
}
