//! Commit marks: known at once, logged lazily (protocol.md, "Commit marks"), as `settled` records that are piggybacked on other traffic.

use crate::format::{MarkKind, MarkParts, Place, mark_bytes};
use crate::marks::Marks;
use crate::mutation::{Mutation, is_on};
use crate::protocol::{Answer, Ballot, Key, Kind, Space};
use crate::space::Claim;
use crate::versions::{Effect, Entry, Mark};
use std::rc::Rc;
use std::time::Duration;

/// Without other traffic, marks are written this late: before a second is over, when what is still unmarked gets resolved.
const IDLE_DELAY: Duration = Duration::from_millis(500);
/// No mark is longer.
const MARK_ROOM_BYTES: usize = 4096;

impl Marks {
    /// Defers marks until [`Marks::release`]: those that arrive meanwhile apply only then.
    pub fn hold(&self) {
        self.waiting.borrow_mut().held += 1;
    }
    /// `committed(ballot)`: marks the record if it is held, and drops all below it.
    pub fn mark_committed(&self, key: &Key, ballot: Ballot) {
        {
            let mut waiting = self.waiting.borrow_mut();
            if waiting.held > 0 {
                // Held, so that its row stays in memory.
                let index = self.index.borrow();
                let entries = index.get(key).into_iter().flat_map(|row| row.entries());
                let reported = entries.filter(|entry| entry.head.ballot == ballot && !entry.settled.get());
                waiting.deferred.extend(reported.cloned());
                return;
            }
        }
        let mut index = self.index.borrow_mut();
        let Some(row) = index.change(key) else { return };
        let committed = row.committed();
        let Some(dropped) = row.settle(ballot) else { return };
        let Some(entry) = row.committed_entry().cloned() else { return };
        let (min_ballot, superseded) = (row.min_ballot(), row.set_mark(None));
        drop(index);
        self.changes.note(key, ballot);
        if entry.head.kind == Kind::Tombstone {
            self.tombstones.note((key.bucket, key.space), Some(&key.name));
        }
        if matches!(key.space, Space::Upload | Space::Part) || dropped.iter().any(|entry| entry.head.coding.manifest) {
            self.uploads.note((key.bucket, Space::Upload), Some(key.placement_name()));
        }
        if let Some(mark) = superseded {
            self.volume.space_mut().remove_live(mark.segment(), mark_bytes(key) as u64);
        }
        self.replaced.borrow_mut().note(&entry.head, &dropped, committed);
        for entry in dropped.iter() {
            if let Some(place) = entry.place() {
                self.volume.space_mut().remove_live(place.segment(), u64::from(entry.total));
                self.reader.forget(place);
            }
        }
        let dropped = if is_on(Mutation::EarlyRelease) { Vec::new() } else { dropped };
        // Readers find them there from now on; the mark keeps their space until the log has it, however short the grace.
        self.volume.retire(&dropped);
        self.waiting.borrow_mut().queue.push_back(Mark {
            entry,
            min_ballot,
            dropped,
        });
    }
    /// Makes sure that marks do not wait for traffic that never comes.
    pub fn start_timer(self: &Rc<Marks>) {
        let mut waiting = self.waiting.borrow_mut();
        if waiting.queue.is_empty() || std::mem::replace(&mut waiting.timer, true) {
            return;
        }
        let marks = self.clone();
        self.runtime.spawn(async move {
            loop {
                marks.runtime.sleep(IDLE_DELAY).await;
                if marks.health.failure().is_some() || marks.waiting.borrow().queue.is_empty() {
                    break;
                }
                marks.append_waiting();
                marks.log.wake();
            }
            marks.waiting.borrow_mut().timer = false;
        });
    }
    /// Appends waiting marks to the open batch as long as they fit into it.
    pub fn append_waiting(&self) {
        loop {
            let Some(mark) = self.waiting.borrow_mut().queue.pop_front() else {
                return;
            };
            if let Err(mark) = self.append_mark(mark) {
                self.waiting.borrow_mut().queue.push_front(mark);
                return;
            }
        }
    }
    /// Writes all waiting marks, durably.
    pub async fn flush(self: &Rc<Marks>) -> Result<(), Answer> {
        loop {
            if let Some(text) = self.health.failure() {
                return Err(Answer::Failed(text));
            }
            // Without any waiting there is no room to wait for: the cleaner, which makes it, may itself wait for a checkpoint.
            if !self.waiting.borrow().queue.is_empty() {
                self.capacity.await_log_room(MARK_ROOM_BYTES, Claim::Mark).await?;
                self.append_waiting();
            }
            self.log.wake();
            self.log.all_durable().await?;
            if self.waiting.borrow().queue.is_empty() {
                return Ok(());
            }
        }
    }
    /// Lets marks be known again that were held back.
    pub fn release(self: &Rc<Marks>) {
        let deferred = {
            let mut waiting = self.waiting.borrow_mut();
            waiting.held -= 1;
            if waiting.held > 0 {
                return;
            }
            std::mem::take(&mut waiting.deferred)
        };
        for entry in deferred {
            self.mark_committed(&entry.key, entry.head.ballot);
        }
        self.start_timer();
    }
    fn append_mark(&self, mark: Mark) -> Result<(), Mark> {
        let entry = mark.entry.clone();
        let parts = MarkParts {
            kind: MarkKind::Settled,
            key: &entry.key,
            ballot: entry.head.ballot,
            min_ballot: mark.min_ballot,
            moved: false,
        };
        let bytes = parts.encoded_bytes();
        let may_roll = self.capacity.may_roll(Claim::Mark);
        let mut log = self.log.borrow_mut();
        if !log.fits_alongside(bytes, may_roll) {
            return Err(mark);
        }
        let salt = self.log.seed.salt;
        let appended = log.append(bytes, |target| parts.encode(target, salt));
        if appended.is_err() {
            return Err(mark);
        }
        log.set_last_effect(bytes, Effect::Marked(mark));
        Ok(())
    }
    /// A mark is durable at `place`: it is live as long as its row stays at the same version and no other record carries it.
    pub fn note_mark(&self, entry: &Entry, place: Place, sequence: u64) {
        let bytes = mark_bytes(&entry.key) as u64;
        let mut index = self.index.borrow_mut();
        let Some(row) = index.change(&entry.key) else { return };
        if row.committed() != Some(entry.head.ballot) {
            return;
        }
        let mut space = self.volume.space_mut();
        space.add_live(place.segment(), bytes, sequence);
        if let Some(before) = row.set_mark(Some(place)) {
            space.remove_live(before.segment(), bytes);
        }
    }
}
