//! Brings the copies of a record up to date.

use crate::bucket::copies::copy::Source;
use crate::bucket::copies::earlier::check_earlier_unreadable;
use crate::bucket::copies::place::{copies_of, home_of};
use crate::bucket::reserved::{StoredRecord, at_home, read_stored};
use crate::commit::condition::Condition;
use crate::error::StoreError;
use crate::read::locate::head;
use crate::requester::without_requester;
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::write::put::put_payload;
use futures_util::future::join_all;
use openlake_drive::{Ballot, Head};
use std::rc::Rc;

/// How often a copy is read again because another writer was first.
const MAX_RACES: u32 = 16;

/// Returns once at least one copy is as new as the record was when this was called, and no older one can be read alone.
pub(crate) async fn update_copies(coordinator: &Rc<Coordinator>, name: &str) -> Result<(), StoreError> {
    let results = without_requester(update_each_copy(coordinator, name)).await?;
    // The layout may have changed since the preflight check.
    without_requester(check_earlier_unreadable(coordinator)).await?;
    match results.iter().any(Result::is_ok) {
        true => Ok(()),
        false => results.into_iter().collect(),
    }
}

/// The same, with the result for each copy.
pub(super) async fn update_each_copy(coordinator: &Rc<Coordinator>, name: &str) -> Result<Vec<Result<(), StoreError>>, StoreError> {
    let layout = coordinator.slots.layout();
    let copies = copies_of(coordinator, (&layout, home_of(&layout, name)), name)?;
    if copies.is_empty() {
        return Ok(Vec::new());
    }
    // Read before the record: if that has not even a tombstone, then what these copies hold was removed long ago.
    let found = join_all(copies.iter().map(find)).await;
    let record = at_home(coordinator, name, read_stored).await?;
    let updates = copies
        .iter()
        .zip(found)
        .map(async |(copy, found)| update(copy, found?, record.as_ref()).await);
    Ok(join_all(updates).await)
}

async fn find(copy: &Rc<Operation>) -> Result<Option<Head>, StoreError> {
    match head(copy).await {
        Err(StoreError::NoSuchKey) => Ok(None),
        found => found.map(Some),
    }
}

/// Replaces a copy unless it is as new as `record`.
async fn update(copy: &Operation, mut found: Option<Head>, record: Option<&StoredRecord>) -> Result<(), StoreError> {
    let Some(origin) = record
        .map(|record| record.head.origin)
        .or(found.as_ref().map(|head| Source::of(head).origin))
    else {
        return Ok(());
    };
    let live = record.filter(|record| record.is_live());
    let source = Source {
        origin,
        is_removed: live.is_none(),
    };
    let label = source.label(live.map(|record| &record.head));
    let payload = live.map(|record| record.payload.clone()).unwrap_or_default();
    for _ in 0..MAX_RACES {
        if found.as_ref().is_some_and(|head| Source::of(head) >= source) {
            return Ok(());
        }
        let unchanged = unchanged(found.map(|head| head.origin));
        let operation = copy.sibling(copy.key.clone())?;
        match put_payload(&operation, copy.coordinator.new_write_id(), &payload, &label, &unchanged).await {
            Err(StoreError::PreconditionFailed | StoreError::ConditionalConflict | StoreError::Unknown(_)) => {
                found = find(&copy.sibling(copy.key.clone())?).await?;
            }
            written => return written.map(drop),
        }
    }
    Err(copy.unavailable("write: the record's copy kept changing because of concurrent writes"))
}

fn unchanged(version: Option<Ballot>) -> Condition {
    version.map_or(Condition::Absent, Condition::Version)
}
