//! Walks the keys of one erasure set in order (protocol.md, "Lists").
//!
//! M drives that are not backfilling each send what a list shows: no deleted keys, and one key of each common prefix. These pages are
//! merged up to the smallest name that all of them cover. Where that leaves a key in doubt, the next keys are evaluated from the drives'
//! full states.

use crate::error::StoreError;
use crate::list::drive_pages::{DriveRow, Page, clean_pages, common_cover, merged, scan, shown, to_states};
use crate::list::homes::Homes;
use crate::list::open_keys;
use crate::protocol::evaluate::{Finding, Shown, evaluate, evaluate_shown, is_shown_by, newest_known};
use crate::set::operation::Operation;
use crate::set::routing::Routing;
use bytes::{BufMut, Bytes, BytesMut};
use openlake_drive::{Cursors, Head, KeyState, Kind, Shows, behind_prefix, common_prefix_bytes};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

/// Most rows to ask a drive for: a full page, and one more to know whether there is another.
pub(crate) const MAX_ROWS: usize = 1001;
/// Rows that are evaluated from full states after one was in doubt; more each time.
const FEW_ROWS: usize = 16;

/// The smallest name above `name`.
pub(crate) fn after(name: &[u8]) -> Bytes {
    let mut next = BytesMut::with_capacity(name.len() + 1);
    next.put_slice(name);
    next.put_u8(0);
    next.freeze()
}

/// A place in the keys of one set.
pub(crate) struct SetCursor {
    operation: Rc<Operation>,
    prefix: Bytes,
    /// Of several keys with one common prefix it gives the first, and perhaps others.
    delimiter: Bytes,
    shows: Shows,
    from: Bytes,
    /// The key at `from` was in doubt.
    is_in_doubt: bool,
    doubt_rows: usize,
    ready: VecDeque<(Bytes, Head)>,
    /// The first key that could not be resolved, and why. `from` stays there.
    blocked: Option<(Bytes, StoreError)>,
    /// How far it came when it rested among deleted keys.
    rested: Option<Bytes>,
    ended: bool,
    /// `None`: all rows count, as in a scan of one family.
    homes: Option<Homes>,
}

impl SetCursor {
    /// Keys of `operation`'s bucket and space that start with `prefix`, from `from` (inclusive) on.
    pub fn new(operation: Rc<Operation>, prefix: Bytes, from: Bytes) -> SetCursor {
        let from = from.max(prefix.clone());
        SetCursor {
            operation,
            prefix,
            delimiter: Bytes::new(),
            shows: Shows::Objects,
            from,
            is_in_doubt: false,
            doubt_rows: FEW_ROWS,
            ready: VecDeque::new(),
            blocked: None,
            rested: None,
            ended: false,
            homes: None,
        }
    }
    /// The same for a list with a delimiter, which needs one key of each common prefix.
    pub fn by(self, delimiter: Bytes) -> SetCursor {
        SetCursor { delimiter, ..self }
    }
    /// The same with other versions than objects.
    pub fn showing(self, shows: Shows) -> SetCursor {
        SetCursor { shows, ..self }
    }
    /// The same without the rows of families whose home is another set.
    pub fn of_home(self, routing: &Routing) -> SetCursor {
        let homes = Some(Homes::new(&self.operation, routing));
        SetCursor { homes, ..self }
    }
    /// Discards all that was read, and begins again at `from`.
    pub fn restart(&mut self, from: Bytes, routing: &Routing) {
        *self = SetCursor {
            delimiter: self.delimiter.clone(),
            shows: self.shows,
            ..SetCursor::new(self.operation.clone(), self.prefix.clone(), from).of_home(routing)
        };
    }
    /// The id of its set.
    pub fn set(&self) -> u32 {
        self.operation.set().id
    }
    /// Whether the set was the home of a name's family for all pages read so far.
    pub fn is_home(&self, name: &[u8]) -> bool {
        self.homes.as_ref().is_none_or(|homes| homes.has(&self.operation, name))
    }
    /// The handoff cursors that the set has reported since the last call.
    pub fn take_reported(&mut self) -> Option<Cursors> {
        self.homes.as_mut()?.reported.take()
    }
    /// The next live key, if one is at hand.
    pub fn peek(&self) -> Option<&Bytes> {
        self.ready.front().map(|(name, _)| name)
    }
    /// The key that could not be resolved, once all before it were taken.
    pub fn blocked_at(&self) -> Option<&Bytes> {
        let blocked = self.blocked.as_ref().filter(|_| self.ready.is_empty());
        blocked.map(|(name, _)| name)
    }
    /// For an empty cursor: whether nothing follows, or why it cannot continue. The next `fill` tries again.
    pub fn end(&mut self) -> Result<(), StoreError> {
        self.blocked.take().map_or(Ok(()), |(_, error)| Err(error))
    }
    /// Why that key could not be resolved.
    pub fn blocked_by(&self) -> Option<&StoreError> {
        self.blocked.as_ref().filter(|_| self.ready.is_empty()).map(|(_, error)| error)
    }
    /// Continues behind that key, for a job that must not stop at it. Returns its name and error.
    pub fn skip_blocked(&mut self) -> Option<(Bytes, StoreError)> {
        let blocked = (self.blocked_at()?.clone(), self.blocked_by()?.clone());
        self.skip_to(Some(&after(&blocked.0)));
        Some(blocked)
    }
    pub fn pop(&mut self) -> Option<(Bytes, Head)> {
        self.ready.pop_front()
    }
    /// Jumps to `from`, if that is ahead. `None`: to the end.
    pub fn skip_to(&mut self, from: Option<&Bytes>) {
        let Some(from) = from else {
            self.ready.clear();
            self.blocked = None;
            self.rested = None;
            self.ended = true;
            return;
        };
        while self.peek().is_some_and(|name| name < from) {
            self.ready.pop_front();
        }
        if self.ready.is_empty() && self.from < *from {
            self.from = from.clone();
            self.is_in_doubt = false;
            self.blocked = None;
            self.rested = None;
        }
    }
    /// Whether [`SetCursor::fill`] must be called to know what comes next.
    pub fn is_hungry(&self) -> bool {
        self.ready.is_empty() && !self.ended && self.blocked.is_none() && self.rested.is_none()
    }
    /// The last name that [`SetCursor::fill_or_rest`] came to without a live key, once all before it were taken.
    pub fn rested_at(&self) -> Option<&Bytes> {
        self.rested.as_ref().filter(|_| self.ready.is_empty())
    }
    /// Continues after a pause.
    pub fn advance(&mut self) {
        self.rested = None;
    }
    /// Reads until a live key is there, or the end is reached, or a key cannot be resolved. `limit`: rows of the first request.
    pub async fn fill(&mut self, limit: usize) -> Result<(), StoreError> {
        self.fill_or_rest(limit, usize::MAX).await
    }
    /// The same, but only as far as names begin with `prefix`: deleted keys behind these are not passed.
    pub async fn fill_through(&mut self, prefix: &[u8], mut limit: usize) -> Result<(), StoreError> {
        while self.is_hungry() && (&self.from[..] < prefix || self.from.starts_with(prefix)) {
            self.operation.deadline.restart();
            self.step(limit).await?;
            limit = (limit * 2).min(MAX_ROWS);
        }
        Ok(())
    }
    /// As [`SetCursor::fill`], but rests when it has asked for `most` rows in vain.
    pub async fn fill_or_rest(&mut self, mut limit: usize, most: usize) -> Result<(), StoreError> {
        let mut asked = 0;
        while self.is_hungry() {
            if asked >= most && !self.is_in_doubt {
                // `from` is the successor of the last name, which is one zero byte shorter. (For a key in doubt it is the key itself.)
                self.rested = Some(self.from.slice(..self.from.len().saturating_sub(1)));
                break;
            }
            self.operation.deadline.restart();
            self.step(limit).await?;
            asked += limit;
            // Where many keys were deleted, more probably follow.
            limit = (limit * 2).min(MAX_ROWS);
        }
        Ok(())
    }

    /// Reads once more, if fewer than half of `limit` rows are at hand and nothing is in the way.
    pub async fn read_ahead(&mut self, limit: usize) -> Result<(), StoreError> {
        if self.ended || self.is_in_doubt || self.blocked.is_some() || self.rested.is_some() || self.ready.len() >= limit / 2 {
            return Ok(());
        }
        self.operation.deadline.restart();
        self.take_shown(limit - self.ready.len()).await
    }

    async fn step(&mut self, limit: usize) -> Result<(), StoreError> {
        if self.is_in_doubt {
            self.is_in_doubt = false;
            let limit = self.doubt_rows;
            self.doubt_rows = (limit * 4).min(MAX_ROWS);
            self.evaluate_all(limit).await
        } else {
            self.take_shown(limit).await
        }
    }

    fn learn_homes(&mut self) {
        if let Some(homes) = &mut self.homes {
            homes.learn(&self.operation);
        }
    }

    /// Takes what drives know a list to show, up to the first key that this leaves in doubt.
    async fn take_shown(&mut self, limit: usize) -> Result<(), StoreError> {
        let request = shown(
            &self.operation,
            &self.prefix,
            (&self.delimiter, self.shows),
            self.from.clone(),
            limit,
        );
        let pages = clean_pages(&self.operation, &request).await?;
        self.learn_homes();
        let cover = common_cover(&self.operation, &pages, &self.from)?;
        let mut rows = merged(&pages);
        let mut answers: Vec<DriveRow<'_>> = Vec::with_capacity(pages.len());
        // Names below this one have a common prefix that is shown.
        let mut behind = Bytes::new();
        let mut doubt = None;
        while let Some(name) = rows.next(&mut answers) {
            if cover.as_ref().is_some_and(|cover| name > &cover[..]) {
                break;
            }
            if name < &self.from[..] || name < &behind[..] || !name.starts_with(&self.prefix) {
                continue;
            }
            let shown = match self.is_home(name) {
                true => evaluate_shown(self.operation.quorum, &answers, self.shows),
                // The row may stand for others of its common prefix that count.
                false if common_prefix_bytes(name, &self.prefix, &self.delimiter).is_some() => Shown::InDoubt,
                false => Shown::Nothing,
            };
            match shown {
                Shown::Nothing => {}
                Shown::Object(place) => {
                    let (page, row) = (pages.get(place), answers.get(place).and_then(|(_, row)| *row));
                    let (Some(Page { rows, .. }), Some(row)) = (page, row) else {
                        continue;
                    };
                    let Some(head) = row.state.newest() else { continue };
                    if let Some(bytes) = common_prefix_bytes(name, &self.prefix, &self.delimiter) {
                        behind = behind_prefix(&name[..bytes]).unwrap_or_default();
                    }
                    let head = head.to_head(rows.share(head.metadata()));
                    self.ready.push_back((rows.share(row.name), head));
                }
                Shown::InDoubt => {
                    doubt = Some(Bytes::copy_from_slice(name));
                    break;
                }
            }
        }
        match (doubt, cover) {
            (Some(name), _) => {
                self.from = name;
                self.is_in_doubt = true;
            }
            (None, None) => self.ended = true,
            (None, Some(cover)) => {
                self.from = after(&cover).max(behind);
                self.doubt_rows = FEW_ROWS;
            }
        }
        Ok(())
    }

    /// Takes the next keys from all that drives know of them.
    async fn evaluate_all(&mut self, limit: usize) -> Result<(), StoreError> {
        let pages = clean_pages(&self.operation, &scan(&self.operation, &self.prefix, self.from.clone(), limit)).await?;
        self.learn_homes();
        let cover = common_cover(&self.operation, &pages, &self.from)?;
        let mut rows = merged(&pages);
        let mut answers: Vec<DriveRow<'_>> = Vec::with_capacity(pages.len());
        let mut open: BTreeMap<Bytes, Vec<(u8, KeyState)>> = BTreeMap::new();
        let mut evaluated: Vec<(Bytes, Head)> = Vec::with_capacity(limit);
        let shows = self.shows;
        let is_shown = |head: &Head| is_shown_by(shows, head.kind, head.origin, &head.metadata);
        while let Some(name) = rows.next(&mut answers) {
            if cover.as_ref().is_some_and(|cover| name > &cover[..]) {
                break;
            }
            if name < &self.from[..] || !name.starts_with(&self.prefix) || !self.is_home(name) {
                continue;
            }
            if let Some((page, row, head)) = newest_known(self.operation.quorum, &answers) {
                if (head.kind() == Kind::Data || shows != Shows::Objects)
                    && let Some(Page { rows, .. }) = pages.get(page)
                {
                    let head = head.to_head(rows.share(head.metadata()));
                    if is_shown(&head) {
                        evaluated.push((rows.share(row.name), head));
                    }
                }
                continue;
            }
            let states = to_states(&answers);
            let name = Bytes::copy_from_slice(name);
            match evaluate(self.operation.quorum, &states) {
                Finding::Committed(found) if is_shown(&found.head) => evaluated.push((name, found.head)),
                Finding::Committed(_) | Finding::Absent => {}
                Finding::InDoubt(_) | Finding::TooFew => drop(open.insert(name, states)),
            }
        }
        if !open.is_empty() {
            self.blocked = open_keys::settle((&self.operation, &self.prefix), &pages, open, &is_shown, &mut evaluated).await?;
            evaluated.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
            // The other drives may have omitted a key that has just moved.
            self.learn_homes();
            evaluated.retain(|(name, _)| self.is_home(name));
        }
        if let Some((name, error)) = &self.blocked {
            let (name, has_moved) = (name.clone(), *error == StoreError::Moved);
            self.ready
                .extend(evaluated.into_iter().take_while(|(evaluated, _)| *evaluated < name));
            if has_moved && self.homes.as_mut().is_some_and(|homes| homes.scans_again(&name)) {
                self.blocked = None;
                self.is_in_doubt = true;
            }
            self.from = name;
            return Ok(());
        }
        if self.ready.is_empty() {
            self.ready = evaluated.into();
        } else {
            self.ready.extend(evaluated);
        }
        match cover {
            None => self.ended = true,
            Some(cover) => self.from = after(&cover),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::after;

    #[test]
    fn the_successor_is_the_smallest_name_above() {
        assert_eq!(&after(b"a")[..], b"a\0");
    }
}
