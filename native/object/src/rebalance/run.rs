//! The task of one drive: works while its mover leads the set, and waits while nothing is due.

use crate::pacing::latency::follow_latency;
use crate::pacing::throttle::Tolerance;
use crate::rebalance::catch_up::Sample;
use crate::rebalance::enter::leaving_share;
use crate::rebalance::mover::{Mover, is_complete};
use crate::rebalance::running_move::RunningMove;
use crate::rebalance::status::Halt;
use futures_util::future::{Either, select};
use openlake_drive::HandoffState;
use openlake_peer::ClusterLayout;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;

/// Pauses between two looks while nothing is due.
const IDLE_PAUSES: u32 = 20;

impl Mover {
    /// Runs until the drive is closed.
    pub async fn run(self: Rc<Self>) {
        let runtime = &self.coordinator.runtime;
        while !self.drive.is_closed() {
            let layout = self.coordinator.slots.layout();
            if !self.leads(&layout).await {
                self.is_reporting.set(false);
            } else if let Err(halt) = Box::pin(self.work(&layout)).await {
                let delay = self.note_halt(halt);
                runtime.sleep(delay).await;
                continue;
            } else {
                self.note_progress();
            }
            for _ in 0..IDLE_PAUSES {
                runtime.sleep(self.pause).await;
                if !self.is_idle() || self.coordinator.slots.layout().epoch != layout.epoch {
                    break;
                }
            }
        }
    }

    /// Does what the layout asks of the set, as far as that is possible now.
    async fn work(&self, layout: &Arc<ClusterLayout>) -> Result<(), Halt> {
        let Some(mut record) = self.enter(layout).await? else {
            return Ok(());
        };
        while !is_complete(&record.state, self.slot.set) {
            self.check_not_paused()?;
            let Some(running) = self.running_move(layout, &record).await? else {
                break;
            };
            let has_finished = {
                let keep_up = || self.keep_up(&running);
                let moving = pin!(self.move_ranges(&running, &mut record));
                let watching = pin!(follow_latency(
                    &self.coordinator,
                    self.slot.set,
                    &self.pace,
                    Tolerance::MOVE,
                    &keep_up
                ));
                match select(moving, watching).await {
                    Either::Left((result, _)) => result?,
                    Either::Right((never, _)) => match never {},
                }
            };
            if !has_finished {
                break;
            }
        }
        Ok(())
    }

    /// Overrides the throttle while the move falls behind the writes of clients.
    fn keep_up(&self, running: &RunningMove) {
        let placements = &running.layout.placements;
        let (Some(step), Some(status)) = (placements.moves.get(running.index), self.status()) else {
            return;
        };
        let sample = Sample {
            at: self.coordinator.runtime.now(),
            held_bytes: self.held_bytes(&running.layout),
            moved_bytes: status.moved_bytes,
            copied_bytes: status.copied_bytes,
        };
        let share = leaving_share(&step.from, placements.to(running.index));
        self.catch_up.set(self.catch_up.get().after(sample, share));
        self.pace.raise_level(self.catch_up.get().least_level());
    }

    /// Whether the drive's own state shows that nothing is due.
    fn is_idle(&self) -> bool {
        let layout = self.coordinator.slots.layout();
        let placements = &layout.placements;
        let is_current = |state: Rc<HandoffState>| state.placements.epoch == placements.epoch && !state.needs_purge;
        !layout.has_keys(self.slot.set) || placements.moves.is_empty() && self.drive.handoff().is_some_and(is_current)
    }
}
