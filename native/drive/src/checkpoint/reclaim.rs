//! Frees emptied log segments.

use crate::checkpoint::Checkpoints;
use crate::format::FreedPage;
use crate::log::abandoned::{abandoned_behind, named_by};
use crate::mutation::{Mutation, is_on};
use crate::space::{Segment, SegmentClass};
use std::io;
use std::rc::Rc;

impl Checkpoints {
    /// Makes retired segments free, as soon as no rebuild can take them for parts of the log: a segment is one by its first
    /// batch.
    pub fn free_retired(self: &Rc<Checkpoints>, mut segments: Vec<u32>) {
        // Oldest first: data behind the end of a segment that is itself freed does no harm.
        segments.sort_unstable_by_key(|segment| self.volume.space().generation(*segment));
        self.to_free.borrow_mut().extend(segments);
        if self.to_free.borrow().is_empty() || self.is_freeing.replace(true) {
            return;
        }
        let checkpoints = self.clone();
        // One task alone: no segment is used for something else while another one's word on it is looked at.
        self.runtime.spawn(async move {
            while let Some(segment) = checkpoints.next_to_free() {
                let generation = checkpoints.volume.space().generation(segment);
                if checkpoints.give_back(segment, generation).await.is_err() {
                    checkpoints.health.counters.errors.add(1);
                    checkpoints.volume.space_mut().retire_again(segment);
                    continue;
                }
                checkpoints.volume.space_mut().free_log(segment);
                checkpoints.marks.set_traces_due();
                checkpoints.volume.changed.notify();
                checkpoints.volume.wanted.notify();
            }
            checkpoints.is_freeing.set(false);
            checkpoints.volume.changed.notify();
        });
    }
    /// Waits until no retired segment is about to become free.
    pub async fn retired_are_free(&self) {
        self.volume.changed.until(|| (!self.is_freeing.get()).then_some(())).await;
    }
    fn next_to_free(&self) -> Option<u32> {
        self.to_free.borrow_mut().pop_front()
    }
    /// At a start of a drive without free segments: gives those back in which nothing lived when the checkpoint was made that the
    /// start began with. No other one can be gone back to, and this one does not read them.
    pub async fn free_emptied(&self) {
        let mut emptied = self.take_emptied();
        emptied.sort_unstable_by_key(|(_, generation)| *generation);
        for (segment, generation) in emptied {
            let is_needed = {
                let space = self.volume.space();
                let as_it_was = |row: &Segment| row.class == SegmentClass::Log && row.generation == generation && row.live_records == 0;
                space.reachable_free_segments() > space.reserve_segments() || !space.segment(segment).is_some_and(as_it_was)
            };
            if !is_needed && self.give_back(segment, generation).await.is_ok() {
                self.volume.space_mut().free_log(segment);
            }
        }
    }
    /// Ends a segment's part in the log, durably; what its word alone kept out of the log ends before.
    async fn give_back(&self, segment: u32, generation: u64) -> io::Result<()> {
        // Where the open batch cannot be read, a rebuild cannot read it either.
        if let Some((named_by, end)) = named_by(&self.io, self.log.seed, segment).await
            && named_by == generation
            && self.is_log(end.segment, end.generation)
            && !is_on(Mutation::EndForgotten)
            && let Some(abandoned) = abandoned_behind(&self.io, self.log.seed, &end).await
        {
            self.io.write_zero_page(abandoned).await?;
        }
        let page = FreedPage { segment, generation }.encode(self.log.seed.salt);
        self.io.write_first_page(segment, &page).await
    }
    fn is_log(&self, segment: u32, generation: u64) -> bool {
        let space = self.volume.space();
        let is_it = |row: &Segment| row.class == SegmentClass::Log && row.generation == generation;
        space.segment(segment).is_some_and(is_it)
    }
}
