//! The healer of one drive, which chooses its next task.

use crate::heal::error::HealError;
use crate::heal::healing::Healing;
use crate::heal::options::HealOptions;
use crate::heal::pace::Pace;
use crate::heal::status::HealStatus;
use crate::read::span_workers::healing_operation;
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::set::quorum::Quorum;
use crate::set::slots::slot_of;
use crate::write::duplicates::Duplicates;
use bytes::Bytes;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Ballot, Drive, Key, KeyState, ScrubProgress, Space};
use openlake_io::Instant;
use openlake_peer::SlotId;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

/// Keys of hints and damaged blocks per step, and consecutive steps: enough for all hints that one node holds for another.
const KEYS_A_STEP: usize = 64;
const STEPS_IN_A_ROW: usize = 256;

/// First pause between checks whether the drive was replaced.
const FIRST_PAUSE: Duration = Duration::from_millis(10);

/// After this time, a drive no longer insists on hearing from those that would surely know whether it was replaced.
const ADMISSION_TIMEOUT: Duration = Duration::from_secs(5);

/// Looks after one drive.
pub(crate) struct Healer {
    pub coordinator: Rc<Coordinator>,
    pub healing: Rc<Healing>,
    pub drive: Drive,
    pub options: HealOptions,
    pub slot: SlotId,
    pub pace: Pace,
    /// The slot's registration was read.
    pub checked: bool,
    /// The registration names this drive.
    pub registered: bool,
    /// The others know that this drive lacks nothing any more.
    pub filled_announced: bool,
    /// For a mutation: what was read from the others before the adoption.
    pub early: Vec<(Key, Vec<(u8, KeyState)>)>,
    /// Its locks also keep two reconstructions of one shard from disturbing each other's bytes.
    pub duplicates: Duplicates,
    /// Keys whose records are marked as lost. Hints and comparisons find them, also after a restart.
    pub marked: RefCell<BTreeSet<Key>>,
    pub compare_at: Instant,
    /// `None` until it is read from the drive.
    pub scrub_progress: Option<ScrubProgress>,
    /// What the drive has stored of it, and since when.
    pub stored_scrub: (Option<ScrubProgress>, Instant),
    pub collect_at: Instant,
    /// The time by which tombstones are old.
    pub now_ms: u64,
}

impl Healer {
    /// The healer of a drive that this core owns.
    pub fn new(healing: &Rc<Healing>, drive: Drive, options: HealOptions) -> Healer {
        let coordinator = &healing.coordinator;
        let identity = drive.identity();
        let slot = slot_of(&drive);
        Healer {
            coordinator: coordinator.clone(),
            healing: healing.clone(),
            pace: Pace::new(coordinator, &drive, options.busy_share),
            checked: identity.generation == 0,
            registered: identity.generation != 0,
            filled_announced: false,
            early: Vec::new(),
            duplicates: Duplicates::default(),
            marked: RefCell::default(),
            compare_at: coordinator.runtime.now(),
            scrub_progress: None,
            stored_scrub: (None, coordinator.runtime.now()),
            collect_at: coordinator.after(options.collect_every),
            now_ms: 0,
            drive,
            options,
            slot,
        }
    }

    /// Waits until enough other drives have confirmed that this one was not replaced while it was unavailable.
    pub async fn wait_for_admission(&self) {
        let mut round = 0;
        let began = self.coordinator.runtime.now();
        // A mutation serves at once, before it reads its registration.
        let waits = !is_on(Mutation::ServeUnasked);
        while waits && self.drive.is_held() && self.drive.identity().generation != 0 && !self.drive.is_closed() {
            let is_late = self.coordinator.runtime.now().since(began) >= ADMISSION_TIMEOUT;
            if let Err(reason) = self.admit(is_late).await {
                self.report(|status| status.reason = reason.to_string());
                self.coordinator.back_off(round, FIRST_PAUSE).await;
                round += 1;
            }
        }
        self.drive.admit();
    }

    /// Does what is most urgent.
    pub async fn step(&mut self) -> Result<(), HealError> {
        self.duplicates.expire(self.coordinator.runtime.now());
        let progress = self.drive.heal_progress();
        if self.slots() == 1 && progress.backfilling.is_some() {
            // No other drive has anything that this one could lack. If it kept reporting unknown, its node could never list anything.
            self.drive.end_healing().await?;
        }
        if !self.checked {
            self.check_registration().await?;
        }
        if progress.blank {
            self.adopt().await?;
        }
        if !self.registered {
            self.register().await?;
        }
        if self.slots() == 1 {
            // There is no other drive to compare it with.
            self.report(|status| status.compared = true);
            return Ok(());
        }
        self.review_unrecoverable(false).await?;
        // Single keys first: another lost drive could make them unrecoverable.
        self.heal_waiting().await;
        if let Some(min_ballot) = self.drive.heal_progress().backfilling {
            return self.backfill(min_ballot).await;
        }
        if !self.filled_announced {
            self.announce_filled().await?;
            self.filled_announced = true;
        }
        let now = self.coordinator.runtime.now();
        let lost = self.drive.take_lost();
        if lost {
            self.report(|status| status.compared = false);
        }
        let mut compared = Ok(());
        if lost || now >= self.compare_at {
            compared = self.compare().await;
            // The comparison may have passed keys that the drive missed while it ran.
            self.report(|status| status.compared |= compared.is_ok() && !self.drive.has_lost());
            let is_complete = compared.is_ok();
            let again = if is_complete {
                self.options.compare_every
            } else {
                self.options.pause * 10
            };
            self.compare_at = self.coordinator.after(again);
        }
        let scrubbed = self.scrub().await;
        if self.slot.slot == 0 && now >= self.collect_at {
            self.collect_at = self.coordinator.after(self.options.collect_every);
            self.collect().await?;
        }
        compared.and(scrubbed)
    }

    /// Heals keys that were missed or are damaged. Those that could not be healed stay for the next time.
    pub async fn heal_waiting(&self) {
        for _ in 0..STEPS_IN_A_ROW {
            let mut damaged = self.drive.take_damaged(KEYS_A_STEP);
            let missed = self.drive.take_missed(KEYS_A_STEP);
            // A key that is both waits for the next step: two healings of one key would disturb each other's staged bytes.
            let (twice, missed): (Vec<Key>, Vec<Key>) = missed.into_iter().partition(|key| damaged.contains(key));
            let is_last = damaged.len() < KEYS_A_STEP && missed.len() < KEYS_A_STEP;
            // The damage is found again when a client reads the object.
            let unrecoverable = self.drive.unrecoverable();
            damaged.retain(|key| unrecoverable.iter().all(|(known, _)| known != key));
            self.report_progress(missed.len() + damaged.len());
            let keys = damaged.iter().map(|key| (key, true)).chain(missed.iter().map(|key| (key, false)));
            let failed = self.heal_each(keys, |(key, replaces)| async move {
                let healed = self.heal_asking(key, replaces).await;
                healed.map_err(|reason| (key.clone(), reason))
            });
            let failed = failed.await;
            self.report(|status| status.failed += failed.len() as u64);
            let waiting = self.set_apart(failed, Ballot::ZERO).await;
            let is_stuck = !waiting.is_empty();
            let (mut still_missed, mut still_damaged) = (twice, Vec::new());
            for (key, reason) in waiting {
                self.report(|status| status.reason = reason.to_string());
                let still = if damaged.contains(&key) {
                    &mut still_damaged
                } else {
                    &mut still_missed
                };
                still.push(key);
            }
            self.drive.put_back(still_missed, &still_damaged);
            if is_last || is_stuck {
                self.report_progress(0);
                return;
            }
        }
    }

    /// An operation on a key of the drive's own set.
    pub fn operation(&self, key: Key) -> Result<Rc<Operation>, HealError> {
        Ok(healing_operation(&self.coordinator, self.slot.set, key)?)
    }
    /// An operation on the entire set.
    pub fn set_operation(&self) -> Result<Rc<Operation>, HealError> {
        self.operation(Key::new(0, Space::Object, Bytes::new()))
    }
    /// Slots of the set.
    pub fn slots(&self) -> usize {
        let layout = self.coordinator.slots.layout();
        layout
            .sets
            .iter()
            .find(|set| set.id == self.slot.set)
            .map_or(0, |set| set.slots.len())
    }
    /// All slots but the drive's own.
    pub fn others(&self, quorum: Quorum) -> impl Iterator<Item = u8> + use<> {
        let own = self.slot.slot;
        (0..quorum.slots() as u8).filter(move |slot| *slot != own)
    }
    /// Reports what the drive lacks. `in_hand`: keys that were taken from its queues, and are not healed yet.
    pub fn report_progress(&self, in_hand: usize) {
        let progress = self.drive.heal_progress();
        self.report(|status| {
            (status.blank, status.backfilling) = (progress.blank, progress.backfilling.is_some());
            (status.hints_waiting, status.damaged_waiting) = (progress.missed + in_hand as u64, progress.damaged);
        });
    }
    /// Changes the drive's status.
    pub fn report(&self, change: impl FnOnce(&mut HealStatus)) {
        // The slot may have a new drive by now.
        if !self.drive.is_closed() {
            self.healing.statuses.change(self.slot, change);
        }
    }
}
