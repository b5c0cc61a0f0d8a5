//! Reads the entries of a batch concurrently, and returns them in order.
//!
//! The next entry waits for memory like a single GET. Later ones are read ahead, and kept only if memory is still spare once they are open.
//! So all batches together hold at most the spare part of the budget while they wait, and cannot deadlock each other. An entry that is not
//! kept is read again.
//!
//! Consecutive entries are first tried as a group, which costs one request to each drive. That ends once most entries of a group need
//! reads of their own.

use crate::errors::Failure;
use crate::objects::Objects;
use crate::operations::batch::entry::{Opened, Shared};
use crate::operations::batch::group::{group_length, read_group};
use crate::request::Request;
use crate::request::key_list::Entry;
use crate::state::ServerState;
use futures_util::future::LocalBoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use openlake_object::SMALL_OBJECTS_AT_ONCE;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::ops::Range;
use std::pin::pin;
use std::task::{Context, Poll};

/// Entries that are open at once: at the start, when the sizes are unknown, and at most.
const INITIAL_WIDTH: usize = 16;
const MAX_WIDTH: usize = 32;
/// The reader of an entry above this size reads ahead itself, so the window only has to hide the next lookup.
const LARGE_BYTES: u64 = 1 << 20;
/// Spare memory that another read ahead needs, so that it is rarely discarded.
const HEADROOM_BYTES: usize = 2 << 20;

pub(super) type Outcome<R> = Result<Opened<R>, Failure>;

enum Read<R> {
    Single(usize, Box<Outcome<R>>),
    Group(Range<usize>, Vec<Option<Opened<R>>>),
}

/// What the caller is doing while the window advances.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    AwaitingEntry,
    Sending,
    /// The client has stopped reading.
    Paused,
}

pub(super) struct Window<'b, O: Objects> {
    state: &'b ServerState<O>,
    request: &'b Request<'b>,
    shared: &'b Shared,
    entries: &'b [Entry],
    /// The index of the entry that is returned next.
    cursor: usize,
    /// How many entries from `cursor` on may be read ahead.
    width: usize,
    unread: BTreeSet<usize>,
    running: FuturesUnordered<LocalBoxFuture<'b, Read<O::Reader>>>,
    /// The first entry that may be part of a group. Once groups have ended, it is past the last.
    ungrouped: usize,
    is_group_running: bool,
    /// Boxed, because the map moves its values.
    ready: BTreeMap<usize, Box<Outcome<O::Reader>>>,
    /// The error code of all remaining entries.
    failure: Option<&'static str>,
}

impl<'b, O: Objects> Window<'b, O> {
    pub(super) fn new(state: &'b ServerState<O>, request: &'b Request<'b>, shared: &'b Shared, entries: &'b [Entry]) -> Self {
        Window {
            state,
            request,
            shared,
            entries,
            cursor: 0,
            width: INITIAL_WIDTH,
            unread: (0..entries.len()).collect(),
            running: FuturesUnordered::new(),
            ungrouped: 0,
            is_group_running: false,
            ready: BTreeMap::new(),
            failure: None,
        }
    }

    /// The next entry. Call it once for each.
    pub(super) async fn next(&mut self) -> Outcome<O::Reader> {
        if let Some(code) = self.failure {
            return Err(Failure::plain(code));
        }
        let outcome = poll_fn(|context| {
            self.advance(context, Phase::AwaitingEntry);
            self.ready
                .remove(&self.cursor)
                .map_or(Poll::Pending, |outcome| Poll::Ready(*outcome))
        })
        .await;
        self.cursor += 1;
        self.width = match &outcome {
            Ok(opened) if opened.length > LARGE_BYTES => 1,
            _ => MAX_WIDTH.min(self.width + 1),
        };
        outcome
    }

    /// Fails all remaining entries without reading them.
    pub(super) fn fail_remaining(&mut self, code: &'static str) {
        self.unread.clear();
        self.running.clear();
        self.ready.clear();
        self.failure = Some(code);
    }

    /// Keeps reading during `send`, which sets `is_paused` if the client stops reading.
    pub(super) async fn during<T>(&mut self, is_paused: &Cell<bool>, send: impl Future<Output = T>) -> T {
        let mut send = pin!(send);
        let result = poll_fn(|context| {
            let sent = send.as_mut().poll(context);
            self.advance(context, if is_paused.get() { Phase::Paused } else { Phase::Sending });
            sent
        })
        .await;
        is_paused.set(false);
        result
    }

    fn advance(&mut self, context: &mut Context<'_>, phase: Phase) {
        if phase == Phase::Paused {
            self.width = 0;
            self.unread.extend(std::mem::take(&mut self.ready).into_keys());
        }
        // Each read is polled before the next starts, so that the check for headroom sees the memory that it took.
        loop {
            while let Poll::Ready(Some(read)) = self.running.poll_next_unpin(context) {
                match read {
                    Read::Single(index, outcome) => self.keep(index, outcome, phase),
                    Read::Group(indexes, found) => self.keep_group(indexes, found, phase),
                }
            }
            let Some(&index) = self.unread.first() else { return };
            // The running group shows whether another is worthwhile.
            if (self.is_group_running && index >= self.ungrouped) || index >= self.cursor + SMALL_OBJECTS_AT_ONCE {
                return;
            }
            let group = self.group_at(index);
            let width = if group.is_some() && self.width > 0 {
                SMALL_OBJECTS_AT_ONCE
            } else {
                self.width
            };
            let may_start =
                self.is_awaited(index, phase) || (index < self.cursor + width && self.state.objects.has_spare_memory(HEADROOM_BYTES));
            if !may_start {
                return;
            }
            let (state, request, shared, entries) = (self.state, self.request, self.shared, self.entries);
            self.running.push(match group {
                None => {
                    self.unread.remove(&index);
                    async move { Read::Single(index, Box::new(shared.get(state, request, &entries[index]).await)) }.boxed_local()
                }
                Some(indexes) => {
                    indexes.clone().for_each(|index| _ = self.unread.remove(&index));
                    (self.ungrouped, self.is_group_running) = (indexes.end, true);
                    async move { Read::Group(indexes.clone(), read_group(state, request, shared, &entries[indexes]).await) }.boxed_local()
                }
            });
        }
    }

    fn is_awaited(&self, index: usize, phase: Phase) -> bool {
        phase == Phase::AwaitingEntry && index == self.cursor
    }

    /// The group that would begin with an entry.
    fn group_at(&self, index: usize) -> Option<Range<usize>> {
        let free = (index..).take_while(|index| *index >= self.ungrouped && self.unread.contains(index));
        let count = group_length(self.shared, free.map(|index| &self.entries[index]));
        (count > 1).then_some(index..index + count)
    }

    fn keep_group(&mut self, indexes: Range<usize>, found: Vec<Option<Opened<O::Reader>>>, phase: Phase) {
        self.is_group_running = false;
        if found.iter().flatten().count() * 2 < indexes.len() {
            self.ungrouped = self.entries.len();
        }
        let mut found = found.into_iter();
        for index in indexes {
            match found.next().flatten() {
                Some(opened) => self.keep(index, Box::new(Ok(opened)), phase),
                None => _ = self.unread.insert(index),
            }
        }
    }

    fn keep(&mut self, index: usize, outcome: Box<Outcome<O::Reader>>, phase: Phase) {
        if self.is_awaited(index, phase) || outcome.is_err() || (phase != Phase::Paused && self.state.objects.has_spare_memory(0)) {
            self.ready.insert(index, outcome);
        } else {
            self.unread.insert(index);
            self.width = 0;
        }
    }
}
