//! Brings a set's handoff record up to the layout, and finds the move to run (rebalancing.md, "Entering a layout").

use crate::cluster::handoff_record::{StoredHandoff, read_handoff, write_handoff};
use crate::rebalance::mover::{Mover, has_finished, is_complete};
use crate::rebalance::running_move::RunningMove;
use crate::rebalance::status::{Halt, SOURCE_UNAVAILABLE, STUCK, WAITING_FOR_NODES};
use crate::set::handoff_status::{ask_drives, count_entered};
use crate::set::routing::Routing;
use futures_util::future::{join_all, try_join_all};
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{HandoffState, HandoffStatus, Placement, Placements, Position};
use openlake_peer::{ClusterLayout, NodeAnswer, NodeRequest};
use std::collections::BTreeSet;
use std::sync::Arc;

fn waiting(message: String) -> Halt {
    Halt::Waiting(WAITING_FOR_NODES, message)
}

impl Mover {
    /// Enters the layout. Returns the record, which then has no seal. `None`: the set takes no part in the layout.
    pub async fn enter(&self, layout: &Arc<ClusterLayout>) -> Result<Option<StoredHandoff>, Halt> {
        let (set, placements) = (self.slot.set, &layout.placements);
        if layout.is_written_off(set) {
            return Ok(None);
        }
        let mut record = read_handoff(&self.coordinator, set).await?;
        self.note_record(record.as_ref().map(|record| &record.state));
        if let Some(record) = &mut record {
            let epoch = record.state.placements.epoch;
            if epoch > placements.epoch {
                return Err(waiting(format!("this node has not received placement epoch {epoch} yet")));
            }
            if record.state.seal.is_some() {
                self.lift_seal(layout, record).await?;
            }
        }
        if !placements.has_weight(set) {
            return Ok(None);
        }
        let mut record = match record {
            Some(record) if record.state.placements.epoch == placements.epoch => record,
            // In that layout, the drives would purge the families that have not moved yet.
            Some(StoredHandoff { state, .. }) if state.placements.series() != placements.series() && !is_complete(&state, set) => {
                let (epoch, series) = (placements.epoch, state.placements.series());
                let message = format!("placement epoch {epoch} omits the move of epoch {series}, which set {set} has not finished");
                return Err(Halt::Waiting(STUCK, message));
            }
            mut earlier => {
                self.check_nodes_have(layout).await?;
                if let Some(earlier) = &mut earlier {
                    self.purge_before_receiving(layout, earlier).await?;
                }
                let state = self.state_in(layout, placements, earlier.as_ref().map(|earlier| &earlier.state));
                let entered = write_handoff(&self.coordinator, set, earlier.as_ref(), state).await?;
                self.note_record(Some(&entered.state));
                entered
            }
        };
        // During a move, its own drive catches up only when the cursor stands still. A write-off then relies on the result.
        let may_be_purged = placements.moves.is_empty() || placements.moves.len() == 1 && self.drive.is_purged();
        if may_be_purged && record.state.needs_purge {
            self.finish_purge(layout, &mut record).await?;
        } else {
            self.publish(layout, &record.state).await?;
        }
        Ok(Some(record))
    }

    /// Replaces the record, on the condition that no other mover has.
    pub async fn commit(&self, record: &mut StoredHandoff, state: HandoffState) -> Result<(), Halt> {
        *record = write_handoff(&self.coordinator, self.slot.set, Some(&*record), state).await?;
        self.note_record(Some(&record.state));
        Ok(())
    }

    /// Sends a committed state to all drives, and waits until W of them have it.
    pub async fn publish(&self, layout: &Arc<ClusterLayout>, state: &HandoffState) -> Result<(), Halt> {
        let set = self.set_operation(layout, self.slot.set)?;
        let needed = set.quorum.write();
        let statuses = ask_drives(&set, Some(state), needed, |status| status.sequence >= state.sequence).await;
        if statuses.len() < needed {
            let (id, had) = (self.slot.set, statuses.len());
            let message = format!("set {id} has {had} available slots, {needed} needed");
            return Err(Halt::Waiting(SOURCE_UNAVAILABLE, message));
        }
        Ok(())
    }

    async fn check_nodes_have(&self, layout: &ClusterLayout) -> Result<(), Halt> {
        let epoch = layout.placements.epoch;
        let answers = self.ask_nodes(layout.nodes.iter().map(|node| node.id).collect(), 0).await;
        match answers.iter().find(|(_, placement_epoch, _)| *placement_epoch < epoch) {
            Some((node, ..)) => Err(waiting(format!("node {node} has not received placement epoch {epoch} yet"))),
            None => Ok(()),
        }
    }

    /// The nodes that respond, each with its placement epoch and the epoch for which it has reloaded.
    async fn ask_nodes(&self, nodes: BTreeSet<u32>, reload_for: u32) -> Vec<(u32, u32, u32)> {
        let coordinator = &self.coordinator;
        let calls = nodes.into_iter().map(|node| async move {
            let request = NodeRequest::Layout { reload_for };
            match coordinator.slots.call_node(node, request, coordinator.deadline / 4).await {
                Ok(NodeAnswer::Layout {
                    placement_epoch,
                    reloaded_for,
                }) => Some((node, placement_epoch, reloaded_for)),
                _ => None,
            }
        });
        join_all(calls).await.into_iter().flatten().collect()
    }

    /// A set must not receive families, by a move or a write-off, while a drive may hold them from before they left it.
    async fn purge_before_receiving(&self, layout: &Arc<ClusterLayout>, record: &mut StoredHandoff) -> Result<(), Halt> {
        let (set, placements) = (self.slot.set, &layout.placements);
        let is_target = (0..placements.moves.len()).any(|index| placements.is_target(index, set));
        let is_new_series = record.state.placements.series() != placements.series();
        let written_off_in = layout.write_offs.last().map_or(0, |write_off| write_off.epoch);
        let inherits = written_off_in > record.state.placements.epoch && placements.last.weight(set) > 0;
        if !((is_target && is_new_series || inherits) && record.state.needs_purge) || is_on(Mutation::ReturnBeforePurge) {
            return Ok(());
        }
        if let Some(first) = placements.moves.first()
            && !inherits
            && !record.state.placements.moves.is_empty()
        {
            // The set has missed the layout between the two series.
            let between = Placements {
                epoch: first.epoch.saturating_sub(1).max(record.state.placements.epoch),
                moves: Vec::new(),
                last: first.from.clone(),
            };
            let state = self.state_in(layout, &between, Some(&record.state));
            self.commit(record, state).await?;
        }
        self.finish_purge(layout, record).await?;
        match record.state.needs_purge {
            true => Err(waiting(format!(
                "set {set} has not purged the keys of an earlier move from all its drives"
            ))),
            false => Ok(()),
        }
    }

    /// Clears "needs purge" if all drives have finished.
    async fn finish_purge(&self, layout: &Arc<ClusterLayout>, record: &mut StoredHandoff) -> Result<(), Halt> {
        self.publish(layout, &record.state).await?;
        let set = self.set_operation(layout, self.slot.set)?;
        let (slots, sequence) = (set.quorum.slots(), record.state.sequence);
        let is_purged = |status: &HandoffStatus| status.sequence == sequence && status.is_purged;
        if ask_drives(&set, None, slots, is_purged).await.len() == slots {
            let mut state = record.state.clone();
            state.needs_purge = false;
            self.commit(record, state).await?;
            self.publish(layout, &record.state).await?;
        }
        Ok(())
    }

    /// An estimate of the payload bytes in the set.
    pub fn held_bytes(&self, layout: &ClusterLayout) -> u64 {
        let data = layout.sets.iter().find(|set| set.id == self.slot.set).map_or(1, |set| set.data);
        let status = self.drive.status();
        status
            .live_bytes
            .saturating_sub(status.record_bytes)
            .saturating_mul(u64::from(data))
    }

    /// The state with which the set enters `placements`.
    fn state_in(&self, layout: &ClusterLayout, placements: &Placements, earlier: Option<&HandoffState>) -> HandoffState {
        let set = self.slot.set;
        // The counters outlast their moves, for the status of the purge.
        let continued = earlier.filter(|earlier| placements.moves.is_empty() || earlier.placements.series() == placements.series());
        let mut state = continued.cloned().unwrap_or_default();
        let known_moves = state.positions.len();
        state.positions.resize(placements.moves.len(), Position::START);
        (state.placements, state.seal) = (placements.clone(), None);
        state.needs_purge = earlier.is_some_and(|earlier| earlier.needs_purge);
        let held_bytes = self.held_bytes(layout);
        for (index, step) in placements.moves.iter().enumerate().skip(known_moves) {
            if placements.is_source(index, set) {
                let leaving_bytes = (held_bytes as f64 * leaving_share(&step.from, placements.to(index))) as u64;
                state.planned_bytes = (state.planned_bytes + leaving_bytes).min(state.moved_bytes + held_bytes);
                state.needs_purge = true;
            }
        }
        state
    }

    /// Fails until all sets have entered and the targets have reloaded. `None`: only other sources have yet to finish the move.
    pub async fn running_move(&self, layout: &Arc<ClusterLayout>, own: &StoredHandoff) -> Result<Option<RunningMove>, Halt> {
        let (source, placements) = (self.slot.set, &layout.placements);
        let sets: Vec<u32> = layout.sets_with_keys().map(|position| layout.sets[position].id).collect();
        if self.ready_epoch.get() != placements.epoch {
            try_join_all(sets.iter().map(|set| self.check_entered(layout, *set))).await?;
            if !is_on(Mutation::TargetsNotReloaded) {
                self.reload_targets(layout).await?;
            }
            self.ready_epoch.set(placements.epoch);
        }
        let states = try_join_all(sets.iter().map(|set| self.state_of(layout, *set))).await?;
        let is_open = |index: &usize| sets.iter().zip(&states).any(|(set, state)| !has_finished(state, *set, *index));
        let running = (0..placements.moves.len()).rev().find(is_open);
        let Some(index) = running.filter(|index| !has_finished(&own.state, source, *index)) else {
            return Ok(None);
        };
        let mut routing = Routing::default();
        for (set, state) in sets.iter().zip(&states) {
            routing.learn(*set, &state.cursors());
        }
        Ok(Some(RunningMove {
            layout: layout.clone(),
            index,
            source,
            sources: sets.iter().filter(|set| placements.is_source(index, **set)).count(),
            targets: sets.iter().copied().filter(|set| placements.is_target(index, *set)).collect(),
            routing,
        }))
    }

    async fn check_entered(&self, layout: &Arc<ClusterLayout>, set: u32) -> Result<(), Halt> {
        let operation = self.set_operation(layout, set)?;
        let (needed, epoch) = (operation.quorum.write(), layout.placements.epoch);
        let had = count_entered(&operation, epoch).await;
        if had < needed {
            return Err(waiting(format!(
                "{had} drives of set {set} have entered placement epoch {epoch}, {needed} needed"
            )));
        }
        Ok(())
    }

    /// A set's committed state, which must be in the layout.
    async fn state_of(&self, layout: &ClusterLayout, set: u32) -> Result<HandoffState, Halt> {
        let epoch = layout.placements.epoch;
        match read_handoff(&self.coordinator, set).await {
            Ok(Some(record)) if record.state.placements.epoch == epoch => Ok(record.state),
            Ok(_) => Err(waiting(format!("set {set} is not in placement epoch {epoch}"))),
            Err(error) => Err(waiting(error.to_string())),
        }
    }

    async fn reload_targets(&self, layout: &Arc<ClusterLayout>) -> Result<(), Halt> {
        let placements = &layout.placements;
        let is_target = |set: u32| (0..placements.moves.len()).any(|index| placements.is_target(index, set));
        let targets = || layout.sets.iter().filter(|set| is_target(set.id));
        let nodes = targets().flat_map(|set| set.slots.iter().map(|place| place.node)).collect();
        let mut answers = self.ask_nodes(nodes, placements.epoch).await;
        answers.retain(|(.., reloaded_for)| *reloaded_for >= placements.epoch);
        for set in targets() {
            let reloaded = set
                .slots
                .iter()
                .filter(|place| answers.iter().any(|(node, ..)| *node == place.node));
            let (id, had, needed) = (set.id, reloaded.count(), self.set_operation(layout, set.id)?.quorum.write());
            if had < needed {
                return Err(waiting(format!(
                    "the nodes of {had} slots of set {id} have reloaded the bucket records, {needed} needed"
                )));
            }
        }
        Ok(())
    }
}

/// The share of a source's families that a move reassigns.
pub(super) fn leaving_share(from: &Placement, to: &Placement) -> f64 {
    let total = |placement: &Placement| placement.0.iter().map(|(_, weight)| f64::from(*weight)).sum::<f64>();
    if total(to) > total(from) {
        1.0 - total(from) / total(to)
    } else {
        1.0
    }
}
