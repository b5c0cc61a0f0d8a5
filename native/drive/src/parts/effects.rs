//! Dispatches records that became durable to the parts that they affect.

use crate::format::{BatchKind, Place};
use crate::log::batch::ClosedBatch;
use crate::log::writer::LogOwner;
use crate::parts::Parts;
use crate::versions::Effect;
use std::rc::Rc;

impl LogOwner for Parts {
    fn fill_batch(&self) {
        self.marks.append_waiting();
        self.acceptor.append_bound_ahead();
    }
    fn take_effect(&self, batch: &mut ClosedBatch<Effect>) {
        let counters = &self.health.counters;
        counters.batches.add(1);
        counters.records.add(u64::from(batch.records));
        let now = self.runtime.now();
        if batch.kind == BatchKind::Open {
            self.volume.space_mut().claim_log(batch.place.segment(), batch.generation);
        }
        for (offset, effect) in batch.effects.drain(..) {
            let place = Place::new(batch.place.segment(), batch.place.offset() + offset);
            match effect {
                Effect::Accepted(entry) => {
                    if !self.acceptor.note_accepted(&entry, place, (batch.generation, batch.sequence), now) {
                        continue;
                    }
                    let tail = offset as usize + entry.tail_offset as usize;
                    self.reader
                        .keep(batch.generation, place, &batch.bytes[tail..tail + entry.tail_bytes()]);
                    if entry.committed_early.get() {
                        self.marks.mark_committed(&entry.key, entry.head.ballot);
                    } else {
                        self.marks.note_unresolved(&entry);
                    }
                }
                Effect::Repaired(repair) => self.acceptor.note_repaired(&repair, place, (batch.generation, batch.sequence), now),
                // What no reader needs gives its space back.
                Effect::Marked(mark) => self.marks.note_mark(&mark.entry, place, batch.sequence),
                Effect::Dropped(entry) => self.acceptor.note_dropped(&entry, place, batch.generation, batch.sequence),
                Effect::Moved(moved) => self.cleaner.note_moved(&moved, place, batch.sequence),
                Effect::MarkMoved(moved) => self.marks.note_mark(&moved.entry, place, batch.sequence),
                Effect::TraceMoved(moved) => self.cleaner.note_trace_moved(&moved, place, batch.sequence),
                Effect::Bound(clock) => self.acceptor.note_bound(clock),
            }
        }
        self.index.note_log(batch.bytes.len());
    }
    fn after_effects(self: &Rc<Self>) {
        self.marks.sweep_unresolved();
        self.marks.start_timer();
    }
}
