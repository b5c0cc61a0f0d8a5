//! A merging cursor over several runs, in key order; for a key in several runs, the newest value wins.

use crate::device::io::DriveIo;
use crate::index::run::{Run, RunError};
use crate::index::run_cursor::RunCursor;
use bytes::Bytes;
use std::rc::Rc;

/// Positioned at an entry or past the last one. Removed keys (empty values) are given like all others.
pub(crate) struct MergeCursor {
    /// Newest run first.
    sources: Vec<RunCursor>,
    /// Sources that are at an entry, by key, those of one key newest first; the next one last.
    order: Vec<usize>,
}

impl MergeCursor {
    /// Starts at the first key at or above `from`. `runs`: newest first. Every run is read in steps of at most `read_limit_bytes`.
    pub async fn seek(runs: &[Rc<Run>], io: &DriveIo, from: &[u8], read_limit_bytes: usize) -> Result<MergeCursor, RunError> {
        let seeks = runs.iter().map(|run| RunCursor::seek(run.clone(), io, from, read_limit_bytes));
        let mut cursor = MergeCursor {
            sources: futures_util::future::try_join_all(seeks).await?,
            order: Vec::new(),
        };
        (0..cursor.sources.len()).for_each(|source| cursor.insert(source));
        Ok(cursor)
    }
    /// The current key; `None` past the last one.
    pub fn key(&self) -> Option<&[u8]> {
        self.front().and_then(RunCursor::key)
    }
    /// The current value; empty: the key was removed.
    pub fn value(&self) -> Bytes {
        self.front().map_or_else(Bytes::new, RunCursor::value)
    }
    /// The same, borrowed.
    pub fn value_in_place(&self) -> &[u8] {
        self.front().map_or(&[], RunCursor::value_in_place)
    }
    /// Fast path to the next key: no other run has the current key, and the current run has another in the same block. `Ok(false)`: nothing
    /// was done, use [`MergeCursor::advance`].
    pub fn advance_at_once(&mut self) -> Result<bool, RunError> {
        let Some(first) = self.order.last().copied() else {
            return Ok(false);
        };
        let second = self.order.iter().nth_back(1).copied();
        if second.is_some_and(|second| self.key_of(second) == self.key_of(first)) {
            return Ok(false);
        }
        let Some(cursor) = self.sources.get_mut(first).filter(|cursor| cursor.has_more_here()) else {
            return Ok(false);
        };
        cursor.advance()?;
        if second.is_some_and(|second| (self.key_of(second), second) < (self.key_of(first), first)) {
            self.order.pop();
            self.insert(first);
        }
        Ok(true)
    }
    /// Goes to the next key.
    pub async fn advance(&mut self, io: &DriveIo) -> Result<(), RunError> {
        let Some(first) = self.order.pop() else { return Ok(()) };
        // Older values of the same key go with it.
        while let Some(next) = self.order.last().copied()
            && self.key_of(next) == self.key_of(first)
        {
            self.order.pop();
            self.step(next, io).await?;
        }
        self.step(first, io).await
    }
    async fn step(&mut self, source: usize, io: &DriveIo) -> Result<(), RunError> {
        if let Some(cursor) = self.sources.get_mut(source) {
            if !cursor.advance()? {
                cursor.enter_next(io).await?;
            }
            self.insert(source);
        }
        Ok(())
    }
    fn insert(&mut self, source: usize) {
        let Some(key) = self.key_of(source) else { return };
        let at = self
            .order
            .partition_point(|other| (self.key_of(*other), *other) > (Some(key), source));
        self.order.insert(at, source);
    }
    fn front(&self) -> Option<&RunCursor> {
        self.sources.get(*self.order.last()?)
    }
    fn key_of(&self, source: usize) -> Option<&[u8]> {
        self.sources.get(source).and_then(RunCursor::key)
    }
}
