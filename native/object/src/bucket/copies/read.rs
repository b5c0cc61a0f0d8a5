//! Reads and lists records, from their copies where the home set is unavailable.

use crate::bucket::copies::copy::{COMPLETE, Source, original_head};
use crate::bucket::copies::place::{copies_of, copy_prefix, copy_sets, home_of, without_salt};
use crate::bucket::reserved::{PAGE_ROWS, RecordPage, StoredRecord, at_home, list_page, list_page_in_set, read_stored};
use crate::error::StoreError;
use crate::read::locate::head;
use crate::set::coordinator::Coordinator;
use futures_util::future::{join, join_all, try_join_all};
use openlake_drive::Head;
use openlake_peer::ClusterLayout;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

/// The head of a record; `NoSuchKey` if there is none.
pub(crate) async fn read_head(coordinator: &Rc<Coordinator>, name: &str) -> Result<Head, StoreError> {
    match at_home(coordinator, name, head).await {
        Err(error) => {
            let copy = read_after_failure(coordinator, name, error).await?;
            copy.map(|record| record.head).ok_or(StoreError::NoSuchKey)
        }
        found => found,
    }
}

/// Reads a record from its copies after its home set failed with `error`. Returns that error if they are inconclusive too.
pub(crate) async fn read_after_failure(
    coordinator: &Rc<Coordinator>,
    name: &str,
    error: StoreError,
) -> Result<Option<StoredRecord>, StoreError> {
    let layout = coordinator.slots.layout();
    let home = (&layout, home_of(&layout, name));
    if !error.is_outage() || !are_complete(coordinator, home).await {
        return Err(error);
    }
    // A change is acknowledged once one copy has it, so all of them must answer.
    let copies = copies_of(coordinator, home, name)?;
    let found = try_join_all(copies.iter().map(read_stored)).await;
    // Under a later layout, changes no longer reach these copies.
    let is_current = coordinator.slots.layout().placements.epoch == layout.placements.epoch;
    let found = found.ok().filter(|_| is_current).ok_or(error)?;
    let live = found.into_iter().flatten().filter(StoredRecord::is_live);
    let newest = live.max_by_key(|copy| Source::of(&copy.head));
    Ok(newest.and_then(|StoredRecord { head, payload }| original_head(head).map(|head| StoredRecord { head, payload })))
}

/// Whether every record of a set was copied. Until then any may lack its copies, as those that 0.1.0 stored do.
pub(crate) async fn are_complete(coordinator: &Rc<Coordinator>, home: (&Arc<ClusterLayout>, usize)) -> bool {
    let marks = copies_of(coordinator, home, COMPLETE).unwrap_or_default();
    join_all(marks.iter().map(head)).await.iter().any(Result::is_ok)
}

/// A page of the records whose names begin with `prefix` and follow `after`. It may have more or fewer rows than `limit`.
pub(crate) async fn read_page(coordinator: &Rc<Coordinator>, prefix: &str, after: &str, limit: usize) -> Result<RecordPage, StoreError> {
    let layout = coordinator.slots.layout();
    let error = match list_page(coordinator, prefix, after, limit).await {
        Err(error) if error.is_outage() && layout.sets_with_keys().count() > 1 => error,
        listed => return listed,
    };
    let homes = || layout.sets_with_keys().map(|position| (&layout, position));
    // Sets can be listed one by one only when no record moves any more, which any complete copies prove.
    if !layout.placements.moves.is_empty() && !join_all(homes().map(|home| are_complete(coordinator, home))).await.contains(&true) {
        return Err(error);
    }
    let pages = homes().map(|home| page_of_home(coordinator, home, prefix, after, limit));
    let mut page = joined(try_join_all(pages).await?);
    page.rows.sort_by(|one, other| one.0.cmp(&other.0));
    Ok(page)
}

async fn page_of_home(
    coordinator: &Rc<Coordinator>,
    home: (&Arc<ClusterLayout>, usize),
    prefix: &str,
    after: &str,
    limit: usize,
) -> Result<RecordPage, StoreError> {
    match list_page_in_set(coordinator, home, prefix, after, limit).await {
        Err(error) if error.is_outage() => match join(
            are_complete(coordinator, home),
            copied_page(coordinator, home, prefix, after, limit),
        )
        .await
        {
            (true, Ok(page)) => Ok(page),
            _ => Err(error),
        },
        listed => listed,
    }
}

/// All records whose names begin with `prefix`.
pub(crate) async fn read_all(coordinator: &Rc<Coordinator>, prefix: &str) -> Result<Vec<(String, Head)>, StoreError> {
    RecordPage::all(async |after| read_page(coordinator, prefix, &after, PAGE_ROWS).await).await
}

/// A page of the records of one set, by the newest copy of each.
async fn copied_page(
    coordinator: &Rc<Coordinator>,
    (layout, home): (&Arc<ClusterLayout>, usize),
    prefix: &str,
    after: &str,
    limit: usize,
) -> Result<RecordPage, StoreError> {
    let sets = copy_sets(layout, home);
    let pages = sets
        .into_iter()
        .map(|set| list_copies(coordinator, (layout, home), set, prefix, after, limit));
    let RecordPage { mut rows, next } = joined(try_join_all(pages).await?);
    rows.sort_by_cached_key(|(_, copy)| Source::of(copy));
    let newest: BTreeMap<String, Head> = rows.into_iter().collect();
    let rows = newest.into_iter().filter_map(|(name, copy)| Some((name, original_head(copy)?)));
    Ok(RecordPage {
        rows: rows.collect(),
        next,
    })
}

/// A page of the copies that `set` holds for `home`, under the names of their records.
pub(super) async fn list_copies(
    coordinator: &Rc<Coordinator>,
    (layout, home): (&Arc<ClusterLayout>, usize),
    set: usize,
    prefix: &str,
    after: &str,
    limit: usize,
) -> Result<RecordPage, StoreError> {
    let base = copy_prefix(layout, home);
    // `!` sorts behind the blank before the salt, and before all characters of names.
    let range = (format!("{base}{prefix}"), format!("{base}{after}!"));
    let page = list_page_in_set(coordinator, (layout, set), &range.0, &range.1, limit).await?;
    let name_of = |key: String| without_salt(key.strip_prefix(&base).unwrap_or(&key)).to_owned();
    Ok(RecordPage {
        rows: page.rows.into_iter().map(|(key, head)| (name_of(key), head)).collect(),
        next: page.next.map(name_of),
    })
}

/// The rows of several pages, up to the name that all of them reach.
fn joined(pages: Vec<RecordPage>) -> RecordPage {
    let next = pages.iter().filter_map(|page| page.next.clone()).min();
    let rows = pages.into_iter().flat_map(|page| page.rows);
    let rows = rows.filter(|(name, _)| next.as_ref().is_none_or(|last| name <= last)).collect();
    RecordPage { rows, next }
}
