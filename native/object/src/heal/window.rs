//! The consecutive key ranges that a backfill works on at once. They finish in any order, but leave the window in key order, because the
//! cursor may only pass keys that are filled (protocol.md, "Backfilling"). Pure.

use crate::heal::plan::{Failures, Plan, Task};
use openlake_drive::Key;
use openlake_drive::mutation::{Mutation, is_on};
use std::collections::BTreeMap;

/// Enough that the next range is listed before the tasks run out of keys.
const RANGES_AT_ONCE: usize = 4;

struct OpenRange {
    plan: Plan,
    running: usize,
    failures: Failures,
    /// The start of the next range. `None`: this is the last one.
    next: Option<Key>,
}

/// Identifies a running task.
pub(crate) struct Ticket {
    range: u64,
    weight: usize,
}

#[derive(Default)]
pub(crate) struct Window {
    /// By their number, in key order.
    ranges: BTreeMap<u64, OpenRange>,
    opened: u64,
    /// Of all running tasks.
    weight: usize,
}

impl Window {
    pub fn has_room(&self) -> bool {
        self.ranges.len() < RANGES_AT_ONCE
    }
    pub fn open(&mut self, plan: Plan, next: Option<Key>) {
        let range = OpenRange {
            plan,
            running: 0,
            failures: Vec::new(),
            next,
        };
        self.ranges.insert(self.opened, range);
        self.opened += 1;
    }
    /// Starts the task whose objects have the fewest shards, unless that would exceed `most_tasks`. One task may always run.
    pub fn start_task(&mut self, most_tasks: usize, most_keys: usize) -> Option<(Ticket, Task)> {
        let candidates = self.ranges.iter().filter_map(|(number, range)| {
            let (shards, weight) = range.plan.peek()?;
            Some((shards, *number, weight))
        });
        let (_, number, weight) = candidates.min()?;
        if self.weight > 0 && self.weight + weight > most_tasks {
            return None;
        }
        let range = self.ranges.get_mut(&number)?;
        let task = range.plan.take_task(most_keys)?;
        range.running += 1;
        self.weight += weight;
        Some((Ticket { range: number, weight }, task))
    }
    pub fn end_task(&mut self, ticket: Ticket, failures: Failures) {
        self.weight -= ticket.weight;
        if let Some(range) = self.ranges.get_mut(&ticket.range) {
            range.running -= 1;
            range.failures.extend(failures);
        }
    }
    /// Removes the leading ranges that are finished, if any. Returns their failures, and the first key behind them.
    pub fn take_finished(&mut self) -> Option<(Failures, Option<Key>)> {
        let mut finished: Option<(Failures, Option<Key>)> = None;
        while let Some(first) = self.ranges.first_entry() {
            if first.get().running > 0 || first.get().plan.peek().is_some() {
                break;
            }
            let range = first.remove();
            let (failures, next) = finished.get_or_insert_default();
            failures.extend(range.failures);
            *next = range.next;
        }
        if is_on(Mutation::CursorAhead)
            && let (Some((_, next)), Some((_, last))) = (&mut finished, self.ranges.last_key_value())
        {
            next.clone_from(&last.next);
        }
        finished
    }
}
