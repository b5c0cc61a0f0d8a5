//! The mover of one drive: its state, whether it leads its set, and the status that it reports.

use crate::error::StoreError;
use crate::heal::options::HealOptions;
use crate::pacing::pace::Pace;
use crate::rebalance::budget::SealBudget;
use crate::rebalance::catch_up::CatchUp;
use crate::rebalance::rate::Rate;
use crate::rebalance::sealed_copies::SealedCopies;
use crate::rebalance::status::{Halt, PAUSED, RebalanceOptions, RebalanceStatus, STUCK};
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::set::slots::slot_of;
use crate::write::duplicates::Duplicates;
use openlake_drive::{Answer, Drive, HandoffState, Key, Position, Request, handoff_key};
use openlake_peer::{ClusterLayout, SlotId};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// A slot that takes longer to respond does not lead.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);
/// The first retry is quick, because a failure may have left a seal.
const FIRST_RETRY: Duration = Duration::from_millis(20);
/// For 10 s after a failed copy was unstaged, drives refuse its write id, and each refused attempt is unstaged again.
const RESTAGE_AFTER: Duration = Duration::from_secs(11);
/// The second attempt at a key may fail only because it followed the first too soon.
const STUCK_ATTEMPTS: u32 = 3;

pub(super) struct Mover {
    pub coordinator: Rc<Coordinator>,
    pub drive: Drive,
    pub slot: SlotId,
    pub pace: Pace,
    /// Determines when a copy begins.
    pub rate: Rate,
    /// Determines when the next slice of a large copy begins.
    pub slice_rate: Rate,
    /// Copies outside a seal that have begun, and those of them that wait for their turn.
    pub copying: Cell<usize>,
    pub parked: Cell<usize>,
    pub catch_up: Cell<CatchUp>,
    pub sealed_copies: SealedCopies,
    pub duplicates: Duplicates,
    pub budget: Cell<SealBudget>,
    /// The placement epoch that all sets are known to have entered, and for which the targets have reloaded.
    pub ready_epoch: Cell<u32>,
    /// Attempts that failed since the last progress.
    failures: Cell<u32>,
    /// The keys that the last attempt could not copy, each with its number of failed attempts.
    failed_keys: RefCell<BTreeMap<Key, u32>>,
    /// It leads, and has read the record since.
    pub is_reporting: Cell<bool>,
    status: RefCell<RebalanceStatus>,
    options: Rc<Cell<RebalanceOptions>>,
    pub pause: Duration,
}

/// Whether a set has handed off all that leaves it in one move.
pub(super) fn has_finished(state: &HandoffState, set: u32, index: usize) -> bool {
    !state.placements.is_source(index, set) || state.positions.get(index) == Some(&Position::END)
}

/// The same for all moves.
pub(super) fn is_complete(state: &HandoffState, set: u32) -> bool {
    (0..state.placements.moves.len()).all(|index| has_finished(state, set, index))
}

impl Mover {
    pub fn new(coordinator: &Rc<Coordinator>, options: &Rc<Cell<RebalanceOptions>>, drive: &Drive, heal_options: &HealOptions) -> Mover {
        let slot = slot_of(drive);
        Mover {
            coordinator: coordinator.clone(),
            drive: drive.clone(),
            slot,
            // A move restores no redundancy, so it takes less from clients than healing does.
            pace: Pace::new(coordinator, drive, heal_options.busy_share / 2),
            rate: Rate::new(&coordinator.runtime),
            slice_rate: Rate::new(&coordinator.runtime),
            copying: Cell::default(),
            parked: Cell::default(),
            catch_up: Cell::default(),
            sealed_copies: SealedCopies::default(),
            duplicates: Duplicates::default(),
            budget: Cell::default(),
            ready_epoch: Cell::default(),
            failures: Cell::default(),
            failed_keys: RefCell::default(),
            is_reporting: Cell::default(),
            status: RefCell::new(RebalanceStatus {
                set: slot.set,
                ..RebalanceStatus::default()
            }),
            options: options.clone(),
            pause: heal_options.pause,
        }
    }

    /// Whether its drive is the first of the set that responds. A reachable node is not enough: its drive may be missing, and so its mover.
    pub async fn leads(&self, layout: &Arc<ClusterLayout>) -> bool {
        let Ok(set) = self.set_operation(layout, self.slot.set) else {
            return false;
        };
        for slot in (0..=self.slot.slot).filter(|slot| *slot == self.slot.slot || self.coordinator.slots.is_reachable(set.slot_id(*slot))) {
            set.deadline.restart();
            let asking = set.call(slot, Request::Handoff { state: None });
            if let Ok(Ok(Answer::Handoff(_))) = self.coordinator.runtime.timeout(LEADER_TIMEOUT, asking).await {
                return slot == self.slot.slot;
            }
        }
        false
    }

    /// An operation on a key in a given set. It follows no redirect.
    pub fn operation(&self, layout: &Arc<ClusterLayout>, set: u32, key: Key) -> Result<Rc<Operation>, StoreError> {
        let position = layout.sets.iter().position(|candidate| candidate.id == set);
        let position = position.ok_or_else(|| StoreError::Unavailable(format!("the layout has no set {set}")))?;
        let operation = Operation::in_set(&self.coordinator, key, None, layout.clone(), position)?;
        operation.note_healing();
        Ok(operation)
    }
    /// For requests about no key.
    pub fn set_operation(&self, layout: &Arc<ClusterLayout>, set: u32) -> Result<Rc<Operation>, StoreError> {
        self.operation(layout, set, handoff_key(set))
    }

    pub fn options(&self) -> RebalanceOptions {
        self.options.get()
    }
    pub fn check_not_paused(&self) -> Result<(), Halt> {
        match self.options().paused {
            true => Err(Halt::Waiting(PAUSED, "the configuration pauses rebalancing".to_owned())),
            false => Ok(()),
        }
    }

    /// `None`: it does not lead its set.
    pub fn status(&self) -> Option<RebalanceStatus> {
        (self.is_reporting.get() && !self.drive.is_closed()).then(|| RebalanceStatus {
            bytes_per_second: self.rate.measured(),
            ..self.status.borrow().clone()
        })
    }
    pub fn report(&self, change: impl FnOnce(&mut RebalanceStatus)) {
        change(&mut self.status.borrow_mut());
    }
    /// Reports a committed state, or that the set has no record.
    pub fn note_record(&self, state: Option<&HandoffState>) {
        self.is_reporting.set(true);
        self.report(|status| {
            status.is_complete = state.is_none_or(|state| is_complete(state, status.set));
            if let Some(state) = state {
                (status.sequence, status.placement_epoch) = (state.sequence, state.placements.epoch);
                (status.moved_keys, status.moved_bytes) = (state.moved_keys, state.moved_bytes);
                (status.planned_bytes, status.needs_purge) = (state.planned_bytes, state.needs_purge);
            }
        });
    }
    /// Whether one more failure would make the key stuck.
    pub fn is_last_attempt(&self, key: &Key) -> bool {
        self.failed_keys
            .borrow()
            .get(key)
            .is_some_and(|attempts| *attempts >= STUCK_ATTEMPTS - 1)
    }
    /// It waits for nothing.
    pub fn note_progress(&self) {
        self.failures.set(0);
        self.failed_keys.borrow_mut().clear();
        self.note_resumed();
    }
    /// It has copied a key or a slice of one.
    pub fn note_copied(&self, bytes: u64) {
        self.rate.note_copied(bytes);
        self.report(|status| status.copied_bytes += bytes);
        self.note_resumed();
    }
    /// Stuck keys are reported until their range has moved.
    fn note_resumed(&self) {
        if self.failed_keys.borrow().is_empty() {
            self.report(|status| (status.waiting, status.message, status.stuck) = (None, String::new(), Vec::new()));
        }
    }
    /// Returns the time until the next attempt.
    pub fn note_halt(&self, halt: Halt) -> Duration {
        // Also if the record cannot be read, which is worth reporting.
        self.is_reporting.set(true);
        let failures = self.failures.replace(self.failures.get().saturating_add(1));
        let mut delay = (FIRST_RETRY * (1 << failures.min(16))).min(self.pause);
        let (waiting, message, stuck) = match halt {
            Halt::Waiting(reason, message) => (Some(reason), message, Vec::new()),
            Halt::Preempted(message) => {
                // Leaves the other mover time to finish its range.
                delay = self.pause;
                (None, message, Vec::new())
            }
            Halt::Failed(mut keys) => {
                let before = self.failed_keys.take();
                let attempts = |key: &Key| before.get(key).map_or(1, |earlier| earlier.saturating_add(1));
                self.failed_keys
                    .replace(keys.iter().map(|(key, _)| (key.clone(), attempts(key))).collect());
                if keys.iter().any(|(key, _)| attempts(key) > 1) {
                    delay = RESTAGE_AFTER;
                }
                let retried = keys.first().map(|(_, reason)| format!("a copy failed and is retried: {reason}"));
                keys.retain(|(key, _)| attempts(key) >= STUCK_ATTEMPTS);
                match keys.first() {
                    None => (None, retried.unwrap_or_default(), keys),
                    Some((_, reason)) => (Some(STUCK), format!("keys that cannot be copied: {}; {reason}", keys.len()), keys),
                }
            }
        };
        self.report(|status| (status.waiting, status.message, status.stuck) = (waiting, message, stuck));
        delay
    }
}
