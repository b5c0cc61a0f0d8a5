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
            self.volume
                .wanted
                .until(|| (self.health.is_closed() || self.wants_segments() || self.wants_growth()).then_some(()))
                .await;
            if self.health.failure().is_some() {
                return;
            }
            if self.wants_growth() {
                self.volume.grow().await.ok();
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
