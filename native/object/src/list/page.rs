//! Pages of keys in byte order over all erasure sets, with common prefixes (protocol.md, "Lists").
//!
//! There is one cursor for each set. The smallest name of all cursors comes next. After a common prefix all cursors jump behind it, past
//! its keys.

use crate::body::checksum_kind::ChecksumKind;
use crate::error::StoreError;
use crate::list::merge::Merge;
use crate::list::set_cursor::{MAX_ROWS, SetCursor, after};
use crate::metadata::info::last_modified_ms;
use crate::metadata::{STORAGE_CLASS, value_of};
use crate::set::bucket_view::BucketView;
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::set::redirect::across_layouts;
use bytes::Bytes;
use openlake_drive::{Head, Key, Shows, Space, behind_prefix, common_prefix_bytes};
use std::rc::Rc;

/// Fewest rows to ask for, so that a set with more than its share rarely needs a second round.
const MIN_ROWS: usize = 16;

/// A row of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListRow {
    pub key: Bytes,
    pub size: u64,
    pub etag: [u8; 16],
    pub etag_parts: u16,
    pub last_modified_ms: u64,
    pub checksum: Option<ChecksumKind>,
    /// `None`: STANDARD.
    pub storage_class: Option<String>,
    /// Of a multipart upload: the value of [`crate::INITIATOR`].
    pub initiator: Option<String>,
}

impl ListRow {
    pub(crate) fn of(key: Bytes, head: &Head) -> ListRow {
        ListRow {
            key,
            size: head.size,
            etag: head.etag,
            etag_parts: head.etag_parts,
            last_modified_ms: last_modified_ms(head),
            checksum: ChecksumKind::of(&head.metadata),
            storage_class: value_of(&head.metadata, STORAGE_CLASS).map(str::to_owned),
            initiator: None,
        }
    }
}

/// A page of a list, in byte order over all sets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListPage {
    pub rows: Vec<ListRow>,
    pub prefixes: Vec<Bytes>,
    /// Where the next page starts (exclusive), if there is one.
    pub next: Option<Bytes>,
}

/// What to list.
#[derive(Clone, Debug)]
pub struct Listing {
    pub prefix: Bytes,
    pub delimiter: Bytes,
    /// Exclusive. If the last page ended with a common prefix, all keys under it are skipped.
    pub after: Bytes,
    /// Rows and common prefixes together.
    pub limit: usize,
}

impl Listing {
    pub fn new(prefix: &[u8], delimiter: &[u8], after: &[u8], limit: usize) -> Listing {
        let [prefix, delimiter, after] = [prefix, delimiter, after].map(Bytes::copy_from_slice);
        Listing {
            prefix,
            delimiter,
            after,
            limit,
        }
    }
}

/// A page with complete heads.
#[derive(Default)]
pub(crate) struct HeadPage {
    pub rows: Vec<(Bytes, Head)>,
    pub prefixes: Vec<Bytes>,
    pub next: Option<Bytes>,
    /// The page is empty, because the state of its first key is unknown. That key is `next`. Only from [`walk_past_unknown`].
    pub unknown: Option<StoreError>,
}

/// The page behind [`crate::Store::list`].
pub(crate) async fn list(coordinator: &Rc<Coordinator>, bucket: BucketView, listing: &Listing) -> Result<ListPage, StoreError> {
    let page = list_heads(coordinator, bucket, listing).await?;
    Ok(ListPage {
        rows: page.rows.into_iter().map(|(key, head)| ListRow::of(key, &head)).collect(),
        prefixes: page.prefixes,
        next: page.next,
    })
}

/// Lists objects of a bucket.
pub(crate) async fn list_heads(coordinator: &Rc<Coordinator>, bucket: BucketView, listing: &Listing) -> Result<HeadPage, StoreError> {
    walk(coordinator, bucket, listing, &Walk::objects(listing, Shows::Objects)).await
}

/// Lists the objects and tombstones that the bucket's remote may lack, past keys in an unknown state.
pub(crate) async fn list_pending(
    coordinator: &Rc<Coordinator>,
    bucket: BucketView,
    after: &[u8],
    limit: usize,
) -> Result<HeadPage, StoreError> {
    let Some(link) = bucket.link else { return Ok(HeadPage::default()) };
    let listing = Listing::new(b"", b"", after, limit);
    let pending = Walk::objects(&listing, link.pending());
    across_layouts(coordinator, async || {
        walk_past_unknown(coordinator, bucket, &listing, &pending).await
    })
    .await
}

/// Which records a page is made of.
pub(crate) struct Walk<'walk> {
    pub space: Space,
    /// Inclusive; `None`: nothing can follow.
    pub start: Option<Bytes>,
    /// Rows to show, if not all. The others are skipped.
    pub wanted: Option<&'walk dyn Fn(&Head) -> bool>,
    pub shows: Shows,
}

impl Walk<'_> {
    pub fn objects(listing: &Listing, shows: Shows) -> Walk<'static> {
        Walk {
            space: Space::Object,
            start: start_of(listing),
            wanted: None,
            shows,
        }
    }
}

/// Most rows skipped in one page, and most deleted keys that a set passes for it.
const MAX_PASSED: usize = 20_000;

/// A page of the records that `of` names. Common prefixes are those of object keys, also for their uploads, parts and versions.
pub(crate) async fn walk(
    coordinator: &Rc<Coordinator>,
    bucket: BucketView,
    listing: &Listing,
    of: &Walk<'_>,
) -> Result<HeadPage, StoreError> {
    let mut page = walk_past_unknown(coordinator, bucket, listing, of).await?;
    page.unknown.take().map_or(Ok(page), Err)
}

/// The same for background work, which must not stop at one key.
pub(crate) async fn walk_past_unknown(
    coordinator: &Rc<Coordinator>,
    bucket: BucketView,
    listing: &Listing,
    of: &Walk<'_>,
) -> Result<HeadPage, StoreError> {
    let mut page = HeadPage::default();
    let Some(start) = of.start.clone() else { return Ok(page) };
    if listing.limit == 0 {
        return Ok(page);
    }
    // Each common prefix needs a key that is wanted, and records outside the object space have longer names.
    let one_of_each = of.wanted.is_none() && of.space == Space::Object && of.shows == Shows::Objects;
    let delimiter = if one_of_each { listing.delimiter.clone() } else { Bytes::new() };
    let mut merge = Merge::new(coordinator, bucket, &start, |destination| {
        let key = Key::new(bucket.id, of.space, listing.prefix.clone());
        let operation = Operation::at(coordinator, key, Some(bucket.terms()), destination)?;
        let cursor = SetCursor::new(operation, listing.prefix.clone(), start.clone()).by(delimiter.clone());
        Ok(cursor.showing(of.shows))
    })
    .await?;
    let mut last: Option<Bytes> = None;
    let mut passed = 0;
    loop {
        let count = page.rows.len() + page.prefixes.len();
        let missing = listing.limit.saturating_sub(count) + 1;
        // A key is in one set, but a common prefix may be in all.
        let rows = missing.saturating_add(missing.saturating_mul(merge.repeated_rows) / count.max(1));
        let share = (rows / merge.cursors.len().max(1) * 5 / 4 + MIN_ROWS)
            .min(missing.max(MIN_ROWS))
            .min(MAX_ROWS);
        match merge.fill(share, MAX_PASSED).await {
            Ok(()) => {}
            // A set does not answer, but what comes before is known: the page ends there.
            Err(error) if error.is_outage() && last.is_some() => {
                page.next = last;
                return Ok(page);
            }
            Err(error) => return Err(error),
        }
        let cursors = &mut merge.cursors;
        // A key that cannot be resolved ends the page before it. Only a page that would begin with it fails.
        let blocked = cursors.iter().filter_map(|cursor| cursor.blocked_at()).min().cloned();
        let smallest = cursors.iter().filter_map(|cursor| cursor.peek()).min();
        if let Some(name) = blocked.filter(|blocked| smallest.is_none_or(|smallest| smallest >= blocked)) {
            if last.is_none() {
                let mut at_name = cursors.iter_mut().filter(|cursor| cursor.blocked_at() == Some(&name));
                match at_name.next().map_or(Ok(()), SetCursor::end) {
                    Err(error) if error.is_outage() => (page.unknown, page.next) = (Some(error), Some(name)),
                    ended => ended?,
                }
                return Ok(page);
            }
            page.next = last;
            return Ok(page);
        }
        let rested = cursors.iter().filter_map(|cursor| cursor.rested_at()).min().cloned();
        if let Some(name) = rested.filter(|rested| smallest.is_none_or(|smallest| smallest > rested)) {
            if common_prefix(&name, &listing.prefix, &listing.delimiter).as_ref() == Some(&name) {
                // A page that starts behind the name of a folder starts behind all that is in it.
                cursors.iter_mut().for_each(SetCursor::advance);
                continue;
            }
            page.next = Some(name);
            return Ok(page);
        }
        let smallest = cursors
            .iter_mut()
            .filter(|cursor| cursor.peek().is_some())
            .min_by(|one, other| one.peek().cmp(&other.peek()));
        let Some(cursor) = smallest else { return Ok(page) };
        if count >= listing.limit {
            page.next = last;
            return Ok(page);
        }
        let Some((name, head)) = cursor.pop() else { return Ok(page) };
        merge.note_taken(&name);
        if of.wanted.is_some_and(|is_wanted| !is_wanted(&head)) {
            passed += 1;
            last = Some(name);
            if passed == MAX_PASSED {
                page.next = last;
                return Ok(page);
            }
            continue;
        }
        let key = name.slice(..name.len().saturating_sub(of.space.suffix_bytes()));
        match common_prefix(&key, &listing.prefix, &listing.delimiter) {
            None => {
                last = Some(name.clone());
                page.rows.push((name, head));
            }
            Some(prefix) => {
                merge.skip_to(behind_prefix(&prefix));
                last = Some(prefix.clone());
                page.prefixes.push(prefix);
            }
        }
    }
}

/// Where a listing starts; `None` if nothing can follow.
pub(crate) fn start_of(listing: &Listing) -> Option<Bytes> {
    if listing.after.is_empty() {
        return Some(listing.prefix.clone());
    }
    match common_prefix(&listing.after, &listing.prefix, &listing.delimiter) {
        Some(prefix) if prefix == listing.after => behind_prefix(&prefix),
        _ => Some(after(&listing.after)),
    }
}

/// The part of `name` up to and including the first delimiter behind `prefix`.
pub(crate) fn common_prefix(name: &Bytes, prefix: &[u8], delimiter: &[u8]) -> Option<Bytes> {
    common_prefix_bytes(name, prefix, delimiter).map(|bytes| name.slice(..bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_continues_after_its_last_key_or_prefix() {
        let start = |after: &str| start_of(&Listing::new(b"", b"/", after.as_bytes(), 1));
        assert_eq!(start("").as_deref(), Some(&b""[..]));
        assert_eq!(start("a").as_deref(), Some(&b"a\0"[..]));
        assert_eq!(start("a/").as_deref(), Some(&b"a0"[..]));
        assert_eq!(start("a/b").as_deref(), Some(&b"a/b\0"[..]));
    }
}
