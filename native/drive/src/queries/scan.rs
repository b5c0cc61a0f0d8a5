//! A range of keys, as LIST and healing ask for it: rows of the runs in key order with those in memory laid over them, bounded in
//! rows and bytes.
//!
//! Reading the runs takes time in which rows change. So a piece of the range is read first, then, in one step, the rows in memory are
//! overlaid. If a checkpoint's run was installed meanwhile, what was read may be old, and the piece is read again.
//!
//! A list shows one row of a common prefix and continues after it, in what was read as well as on the device. It does the same with
//! a range in which an earlier list found only keys that it leaves out.

use crate::index::{Index, Next, Piece, RunError, Wanted, is_deleted, name_in, put_name, put_stored_state, range_end};
use crate::protocol::{Answer, Ballot, Covers, Key, KeyState, Shows, Space, may_be_delete_marker, put_state};
use crate::queries::Queries;
use crate::queries::deleted_walk::DeletedWalk;
use crate::queries::page::{Omits, Page};
use crate::versions::Row;
use bytes::Bytes;

/// Maximum reads for an answer that has any rows: the caller continues where it ends, and may have a deadline.
const MAX_PIECES: usize = 64;
/// Rows of one read for a list of pending keys.
const PENDING_ROWS: usize = 128;

/// What is asked for.
struct Span {
    bucket: u64,
    space: Space,
    /// Where its keys end, as the runs sort them.
    to: Vec<u8>,
}

impl Span {
    /// The name in a key of the span; `None` behind the space.
    fn name_in<'key>(&self, key: &'key [u8]) -> Option<&'key [u8]> {
        name_in(key, self.bucket, self.space)
    }
    /// A key of the span, as the runs sort them.
    fn key(&self, name: &[u8]) -> Vec<u8> {
        let mut key = Vec::with_capacity(64);
        self.put_key(&mut key, name);
        key
    }
    /// Makes `key` that.
    fn put_key(&self, key: &mut Vec<u8>, name: &[u8]) {
        key.clear();
        put_name(key, (self.bucket, self.space), name);
    }
}

impl Queries {
    /// Rows with a durable record, names from `from` on that start with `prefix`, in order.
    pub async fn scan(&self, space: (u64, Space), prefix: Bytes, from: Bytes, limit: u32, omits: Omits<'_>) -> Answer {
        let page = Page::of_all(limit.max(1) as usize, omits);
        self.fill_page(space, prefix, from, page).await
    }
    /// Of these rows, those that a list shows. `listing`: its delimiter, and what it shows.
    pub async fn list(
        &self,
        space: (u64, Space),
        (prefix, listing): (Bytes, (Bytes, Shows)),
        from: Bytes,
        limit: u32,
        omits: Omits<'_>,
    ) -> Answer {
        let page = Page::of_list(limit.max(1) as usize, prefix.clone(), listing, omits);
        self.fill_page(space, prefix, from, page).await
    }

    async fn fill_page(&self, (bucket, space): (u64, Space), prefix: Bytes, from: Bytes, mut page: Page<'_>) -> Answer {
        let span = Span {
            bucket,
            space,
            to: range_end(bucket, space, &prefix),
        };
        let (prefix_key, delimiter) = (span.key(&prefix), page.delimiter());
        let mut from = from.max(prefix);
        let (mut pieces, mut read_rows) = (0, 0);
        loop {
            if let Some(shows) = self.deleted_ranges_for(&span, &page) {
                let first = Key::new(bucket, space, from.clone());
                from = self
                    .index
                    .borrow_mut()
                    .deleted_ranges_mut(bucket, shows)
                    .skip(&first)
                    .unwrap_or(from);
            }
            let (runs, generation) = {
                let index = self.index.borrow();
                (index.runs(), index.generation())
            };
            let wanted = Wanted {
                from: &span.key(&from),
                to: &span.to,
                // Pending keys are few and scattered, with a range to skip behind each.
                rows: match page.shows() {
                    Some(Shows::Pending { .. }) => page.rows_to_read(0).min(PENDING_ROWS),
                    _ => page.rows_to_read(read_rows),
                },
                prefix: &prefix_key,
                // Otherwise each omitted row of a common prefix would cost a piece of its own.
                delimiter: if page.is_omitting() { &[] } else { &delimiter },
            };
            let piece = match Piece::read(&runs, &self.io, &wanted).await {
                Ok(piece) => piece,
                Err(error) => return self.index.fail(&error),
            };
            if self.index.borrow().generation() != generation {
                continue;
            }
            from = match self.lay_over(&span, &from, &piece, &mut page) {
                Ok(Some(end)) => end,
                Ok(None) => break,
                Err(error) => return self.index.fail(&error),
            };
            read_rows += piece.rows;
            pieces += 1;
            if pieces >= MAX_PIECES {
                page.end_early();
            }
            if page.is_full() {
                break;
            }
        }
        let (rows, covers) = page.finish();
        let to = match &covers {
            Covers::End => None,
            Covers::UpTo(name) => Some(name),
        };
        let backfilling = self.acceptor.is_backfilling_in(bucket, space, to);
        Answer::Page { rows, covers, backfilling }
    }

    /// Which ranges of deleted keys a page uses: those of its kind of list. `None` for a scan, and where the drive has
    /// gaps, because it must report deleted keys there.
    fn deleted_ranges_for(&self, span: &Span, page: &Page) -> Option<Shows> {
        let is_complete =
            || self.acceptor.state().backfilling.is_none() && !self.acceptor.gaps.unrecoverable.has_any(span.bucket, span.space);
        page.shows().filter(|_| is_complete())
    }

    /// Adds the rows from a name on to the page, as far as the piece reaches: those that it has, overlaid with those in memory. Returns the
    /// name from which on another piece is needed; `None`: the page is full, or nothing follows.
    fn lay_over(&self, span: &Span, from: &Bytes, piece: &Piece, page: &mut Page) -> Result<Option<Bytes>, RunError> {
        let (ranges, space) = (self.deleted_ranges_for(span, page), (span.bucket, span.space));
        self.index.borrow_mut().weigh();
        let index = self.index.borrow();
        let mut deleted = DeletedWalk::new(ranges.and_then(|shows| index.deleted_ranges(span.bucket, shows)), space, from);
        let unread = self.add_rows((&index, piece), span, from, page, &mut deleted)?;
        let found = deleted.finish(unread.as_deref());
        drop(index);
        if let Some(shows) = ranges {
            for (from, to) in found {
                self.index
                    .borrow_mut()
                    .deleted_ranges_mut(span.bucket, shows)
                    .insert(space, from, to);
            }
        }
        Ok(unread)
    }

    fn add_rows(
        &self,
        (index, piece): (&Index, &Piece),
        span: &Span,
        from: &Bytes,
        page: &mut Page,
        deleted: &mut DeletedWalk<'_>,
    ) -> Result<Option<Bytes>, RunError> {
        let (bucket, space) = (span.bucket, span.space);
        let drive_min_ballot = self.acceptor.state().drive_min_ballot;
        let end = span.name_in(&span.to).map(Bytes::copy_from_slice);
        let mut key = span.key(from);
        let mut stored = piece.walk(&key, &span.to)?;
        // Reported even if the drive holds nothing of them: omitting them would mean that they are absent.
        let unrecoverable = self.acceptor.gaps.unrecoverable.between((bucket, space), from, end.as_ref());
        let mut unrecoverable = unrecoverable.into_iter().peekable();
        let mut changed = index.changed_rows((bucket, space), from, end);
        let mut behind_deleted = None;
        while !page.is_full() {
            if let Some(behind) = behind_deleted.take().or_else(|| page.jump()) {
                span.put_key(&mut key, behind);
                stored.skip_to(&key)?;
                changed.skip_to(behind);
                while unrecoverable.next_if(|(name, _)| name[..] < *behind).is_some() {}
            }
            unrecoverable.next_if(|(name, _)| *name == page.last_name());
            let next = stored.next();
            let (name, is_unread) = match next {
                Next::Row(key, _) => (span.name_in(key), false),
                Next::Unread(key) => (span.name_in(key), true),
                Next::End => (None, false),
            };
            let over = changed.next_up_to(name);
            let is_next = |(unknown, _): &(Bytes, Ballot)| {
                name.is_none_or(|name| unknown[..] < *name) && over.is_none_or(|(changed, _)| *unknown < changed.name)
            };
            if let Some((name, backfilling)) = unrecoverable.next_if(is_next) {
                let nothing = KeyState {
                    backfilling: Some(backfilling),
                    min_ballot: drive_min_ballot,
                    ..KeyState::default()
                };
                page.push(&name, |state| {
                    put_state(state, &nothing);
                    Some(true)
                });
                continue;
            }
            let is_over = |changed: &Key| name.is_none_or(|name| changed.name[..] < *name || changed.name[..] == *name && !is_unread);
            if let Some((key, row)) = over.filter(|(key, _)| is_over(key)) {
                let is_stored = name == Some(&key.name[..]);
                behind_deleted = deleted.note(&key.name, self.add_changed(page, key, row, drive_min_ballot));
                changed.advance();
                if is_stored {
                    stored.advance()?;
                }
                continue;
            }
            let (Next::Row(_, value), Some(name)) = (next, name) else {
                return Ok(name.map(Bytes::copy_from_slice));
            };
            let backfilling = self.acceptor.backfilling_of_name(bucket, space, name);
            let is_hidden = |shows| match shows {
                Shows::Objects => is_deleted(value),
                Shows::Markers => is_deleted(value) && !may_be_delete_marker(value),
                Shows::Pending { .. } => false,
            };
            let is_left_out = if backfilling.is_none() && page.shows().is_some_and(is_hidden) {
                page.pass(name);
                true
            } else {
                let pushed = page.push(name, |state| put_stored_state(state, value, drive_min_ballot, backfilling));
                pushed.ok_or_else(|| RunError::Damaged(format!("the index row of '{}' is malformed", name.escape_ascii())))?
            };
            behind_deleted = deleted.note(name, is_left_out);
            stored.advance()?;
        }
        Ok(None)
    }

    /// Offers a row in memory to the page. Returns whether its key is absent or left out.
    fn add_changed(&self, page: &mut Page, key: &Key, row: &Row, drive_min_ballot: Ballot) -> bool {
        if row.newest().is_none() {
            return true;
        }
        let backfilling = self.acceptor.backfilling_of(key);
        if backfilling.is_none() && page.shows().is_some_and(|shows| row.is_left_out(shows)) {
            page.pass(&key.name);
            return true;
        }
        page.push(&key.name, |state| {
            row.put_state(state, drive_min_ballot, backfilling);
            Some(true)
        });
        false
    }
}
