//! A range of keys, as LIST and healing ask for it: rows of the runs in key order with those in memory laid over them, bounded in
//! rows and bytes.
//!
//! Reading the runs takes time in which rows change. So a piece of the range is read first, then, in one step, the rows in memory are
//! overlaid. If a checkpoint's run was installed meanwhile, what was read may be old, and the piece is read again.
//!
//! A list shows one row of a common prefix and continues after it, in what was read as well as on the device.

use crate::index::{Next, Piece, RunError, Wanted, is_deleted, name_in, put_name, put_stored_state, range_end};
use crate::protocol::{Answer, Ballot, Covers, Key, KeyState, Kind, Space, put_state};
use crate::queries::Queries;
use crate::queries::page::{Omits, Page};
use bytes::Bytes;

/// Maximum reads for an answer that has any rows: the caller continues where it ends, and may have a deadline.
const MOST_PIECES: usize = 64;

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
    /// Of these rows, those that a list shows with `delimiter`.
    pub async fn list(
        &self,
        space: (u64, Space),
        (prefix, delimiter): (Bytes, Bytes),
        from: Bytes,
        limit: u32,
        omits: Omits<'_>,
    ) -> Answer {
        let page = Page::of_list(limit.max(1) as usize, prefix.clone(), delimiter, omits);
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
            let (runs, generation) = {
                let index = self.index.borrow();
                (index.runs(), index.generation())
            };
            let wanted = Wanted {
                from: &span.key(&from),
                to: &span.to,
                rows: page.rows_to_read(read_rows),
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
            if pieces >= MOST_PIECES {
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

    /// Adds the rows from a name on to the page, as far as the piece reaches: those that it has, overlaid with those in memory. Returns the
    /// name from which on another piece is needed; `None`: the page is full, or nothing follows.
    fn lay_over(&self, span: &Span, from: &Bytes, piece: &Piece, page: &mut Page) -> Result<Option<Bytes>, RunError> {
        let (bucket, space) = (span.bucket, span.space);
        let drive_min_ballot = self.acceptor.state().drive_min_ballot;
        let end = span.name_in(&span.to).map(Bytes::copy_from_slice);
        let index = self.index.borrow();
        let mut key = span.key(from);
        let mut stored = piece.walk(&key, &span.to)?;
        // Reported even if the drive holds nothing of them: omitting them would mean that they are absent.
        let unrecoverable = self.acceptor.gaps.unrecoverable.between((bucket, space), from, end.as_ref());
        let mut unrecoverable = unrecoverable.into_iter().peekable();
        let mut changed = index.changed_rows((bucket, space), from, end);
        while !page.is_full() {
            if let Some(behind) = page.jump() {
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
                if let Some(newest) = row.newest() {
                    let backfilling = self.acceptor.backfilling_of(key);
                    let is_deleted = newest.head.kind == Kind::Tombstone && row.committed() == Some(newest.head.ballot);
                    if !(backfilling.is_none() && is_deleted && page.pass_deleted(&key.name)) {
                        page.push(&key.name, |state| {
                            row.put_state(state, drive_min_ballot, backfilling);
                            Some(true)
                        });
                    }
                }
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
            if backfilling.is_none() && is_deleted(value) && page.pass_deleted(name) {
                stored.advance()?;
                continue;
            }
            let pushed = page.push(name, |state| put_stored_state(state, value, drive_min_ballot, backfilling));
            pushed.ok_or_else(|| RunError::Damaged(format!("the index row of '{}' is malformed", name.escape_ascii())))?;
            stored.advance()?;
        }
        Ok(None)
    }
}
