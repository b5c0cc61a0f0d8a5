//! Hands off one range after another: copy, seal, compare, advance (rebalancing.md, "Moving a range").

use crate::cluster::handoff_record::{StoredHandoff, read_handoff};
use crate::rebalance::budget::{LONGEST_SEAL_LIMIT, MAX_KEYS, SealBudget};
use crate::rebalance::compare::{Pass, Tally};
use crate::rebalance::mover::{Mover, is_complete};
use crate::rebalance::range::Range;
use crate::rebalance::running_move::RunningMove;
use crate::rebalance::status::{Halt, STUCK};
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Position, Seal};
use openlake_peer::ClusterLayout;
use std::sync::Arc;
use std::time::Duration;

/// A pass that copied more than this gave clients time to change much, so another one precedes the seal.
const REPEAT_ABOVE_BYTES: u64 = 8 << 20;
const MAX_UNSEALED_PASSES: usize = 4;
const LEADER_CHECK_INTERVAL: Duration = Duration::from_secs(5);

impl Mover {
    /// Returns true at the end of the move, and false if the layout or the set's leader has changed.
    pub async fn move_ranges(&self, running: &RunningMove, record: &mut StoredHandoff) -> Result<bool, Halt> {
        let coordinator = &self.coordinator;
        let mut check_leader_at = coordinator.after(LEADER_CHECK_INTERVAL);
        while let Some(cursor) = record
            .state
            .positions
            .get(running.index)
            .filter(|cursor| **cursor != Position::END)
            .cloned()
        {
            self.check_not_paused()?;
            if coordinator.slots.layout().epoch != running.layout.epoch {
                return Ok(false);
            }
            if coordinator.runtime.now() >= check_leader_at {
                if !self.leads(&running.layout).await {
                    return Ok(false);
                }
                check_leader_at = coordinator.after(LEADER_CHECK_INTERVAL);
            }
            self.check_targets(running).await?;
            let range = self.next_range(running, cursor, self.budget.get().keys).await?;
            let moved = Box::pin(self.move_range(running, record, &range)).await;
            if matches!(moved, Err(Halt::Failed(_))) {
                // Keys are stuck only if their sets are available.
                self.publish(&running.layout, &record.state).await?;
                self.check_targets(running).await?;
            }
            moved?;
        }
        Ok(true)
    }

    /// After a timeout, the cursor is unchanged and the budget is adjusted.
    async fn move_range(&self, running: &RunningMove, record: &mut StoredHandoff, range: &Range) -> Result<(), Halt> {
        let runtime = &self.coordinator.runtime;
        let usual = self.budget.get();
        let mut budget = usual;
        for _ in 0..MAX_UNSEALED_PASSES {
            let tally = Pass::new(self, running, range, None).run().await?;
            let has_large_family = tally.keys > MAX_KEYS as u64;
            if has_large_family {
                budget = usual.allowing(tally.comparison);
            }
            // Only a pass over a filled target shows how long a large family takes to compare.
            if tally.copied_bytes <= if has_large_family { 0 } else { REPEAT_ABOVE_BYTES } {
                break;
            }
        }
        if budget.limit > usual.limit && usual.keys.min(range.size()) > 1 {
            // Other families must not share the long seal.
            self.budget.set(usual.after_timeout(range.size()));
            return Ok(());
        }
        // The copy may have taken hours, and the source's redundancy ends with the handoff.
        self.check_targets(running).await?;
        let mut sealed = record.state.clone();
        sealed.seal = Some(Seal {
            index: running.index as u8,
            end: range.end.clone(),
        });
        // If the outcome is unknown, the next attempt reads the record and lifts the seal.
        self.commit(record, sealed).await?;
        self.report(|status| status.seals += 1);
        let began = runtime.now();
        let comparing = async {
            self.publish(&running.layout, &record.state).await?;
            Pass::new(self, running, range, Some(record.state.sequence)).run().await
        };
        let compared = runtime.timeout(budget.limit, comparing).await;
        let elapsed = runtime.now().since(began);
        let unsealed = match &compared {
            Ok(Ok(tally)) => self.advance(running, record, range, *tally).await,
            _ => self.lift_seal(&running.layout, record).await,
        };
        let sealed_for = runtime.now().since(began);
        self.report(|status| status.sealed_ms += sealed_for.as_millis() as u64);
        unsealed?;
        match compared {
            Ok(Ok(_)) => {
                self.budget.set(usual.after_success(elapsed));
                self.sealed_copies.discard_below(&range.end);
                self.note_progress();
            }
            Ok(Err(halt)) => {
                let keys = budget.keys.div_ceil(2);
                self.budget.set(SealBudget { keys, ..usual });
                runtime.sleep(sealed_for).await;
                return Err(halt);
            }
            Err(_) => self.budget.set(budget.after_timeout(range.size())),
        }
        if budget.limit == LONGEST_SEAL_LIMIT && elapsed >= budget.limit {
            let (name, seconds) = (String::from_utf8_lossy(&range.end.name), budget.limit.as_secs());
            let message = format!("the object before {name:?} cannot be compared and copied within {seconds} s");
            self.report(|status| (status.waiting, status.message) = (Some(STUCK), message));
        }
        // Requests that have waited get their turn.
        runtime.sleep(sealed_for).await;
        Ok(())
    }

    async fn advance(&self, running: &RunningMove, record: &mut StoredHandoff, range: &Range, tally: Tally) -> Result<(), Halt> {
        if is_on(Mutation::HandoffWithoutCondition)
            && let Some(newest) = read_handoff(&self.coordinator, running.source).await?
        {
            *record = newest;
        }
        let mut state = record.state.clone();
        if let Some(cursor) = state.positions.get_mut(running.index) {
            *cursor = range.end.clone();
        }
        (state.seal, state.needs_purge) = (None, true);
        state.moved_keys += tally.keys;
        state.moved_bytes += tally.bytes;
        if is_complete(&state, running.source) || state.planned_bytes < state.moved_bytes {
            state.planned_bytes = state.moved_bytes;
        }
        self.commit(record, state).await?;
        self.publish(&running.layout, &record.state).await
    }

    /// Ends a seal without moving the cursor.
    pub async fn lift_seal(&self, layout: &Arc<ClusterLayout>, record: &mut StoredHandoff) -> Result<(), Halt> {
        let mut state = record.state.clone();
        state.seal = None;
        self.commit(record, state).await?;
        self.report(|status| status.lifted_seals += 1);
        self.publish(layout, &record.state).await
    }
}
