//! Keeps the log supplied with containers and free segments.

use crate::capacity::Capacity;
use crate::space::WITHHELD_FROM_LOG;
use std::rc::Rc;

/// Segments held ready for the log, in addition to the one already named as next.
const READY_SEGMENTS: usize = 2;

impl Capacity {
    /// Works as long as the drive is open.
    pub async fn supply_log(self: Rc<Capacity>) {
        loop {
            let has_work = || self.wants_segments() || self.wants_growth() || self.wants_growth_for_loans();
            self.volume
                .wanted
                .until(|| (self.health.is_closed() || has_work()).then_some(()))
                .await;
            if self.health.failure().is_some() {
                return;
            }
            if self.wants_growth() {
                self.volume.grow().await.ok();
                continue;
            }
            if self.wants_growth_for_loans() {
                // Not awaited: the log may need a segment meanwhile.
                self.volume.begin_growth_for_loans();
                continue;
            }
            if !self.add_ready(WITHHELD_FROM_LOG).await {
                // Freed bulk segments may serve the log later: look again when something was written.
                self.volume.changed.notify();
                let may_continue = || self.volume.space().free_segments() > WITHHELD_FROM_LOG || self.wants_growth();
                self.volume
                    .wanted
                    .until(|| (self.health.is_closed() || may_continue()).then_some(()))
                    .await;
            }
        }
    }
    /// Whether the next data would have to wait for a container: what is kept from data must exist before.
    fn wants_growth(&self) -> bool {
        let supply = self.supply();
        let space = self.volume.space();
        space.free_segments() <= space.withheld_from_bulk(supply) && !space.is_full(supply) && self.io.may_grow()
    }
    /// Whether durable data is about to take borrowed segments. They count as free, so it would not grow the drive before it has revoked
    /// nearly all loans.
    fn wants_growth_for_loans(&self) -> bool {
        let space = self.volume.space();
        let free_set = space.free_set();
        free_set.borrowed_segments() > 0
            && self.volume.may_grow_for_loans()
            && free_set.untouched_segments() < space.withheld_from_bulk(self.supply())
    }
    fn wants_segments(&self) -> bool {
        self.log.borrow().ready_segments() < READY_SEGMENTS
    }
    /// Gives the log one more segment; false when no more than `withheld` are free.
    pub async fn add_ready(self: &Rc<Capacity>, withheld: u32) -> bool {
        loop {
            let taken = self.volume.space_mut().take_log(withheld);
            if let Some(segment) = taken {
                self.log.borrow_mut().add_ready(segment);
                self.volume.changed.notify();
                return true;
            }
            if self.volume.grow().await.is_err() {
                return false;
            }
        }
    }
}
