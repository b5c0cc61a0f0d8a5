//! What every healing task knows of its drive: its set, its pace, its rows and its status.

use crate::heal::error::HealError;
use crate::heal::healing::Healing;
use crate::heal::options::HealOptions;
use crate::heal::status::HealStatus;
use crate::pacing::pace::Pace;
use crate::read::span_workers::healing_operation;
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::set::quorum::Quorum;
use crate::set::slots::slot_of;
use bytes::Bytes;
use openlake_drive::{Answer, Ballot, Covers, Drive, Key, KeyState, Request, Residence, ScanRow, Space, Want};
use openlake_peer::SlotId;
use std::rc::Rc;

/// Keys of a range.
const RANGE_ROWS: u32 = 512;

pub(crate) struct DriveContext {
    pub coordinator: Rc<Coordinator>,
    pub healing: Rc<Healing>,
    pub drive: Drive,
    pub options: HealOptions,
    pub slot: SlotId,
    pub pace: Pace,
}

impl DriveContext {
    /// For a drive that this core owns.
    pub fn new(healing: &Rc<Healing>, drive: &Drive, options: &HealOptions) -> DriveContext {
        DriveContext {
            coordinator: healing.coordinator.clone(),
            healing: healing.clone(),
            drive: drive.clone(),
            options: options.clone(),
            slot: slot_of(drive),
            pace: Pace::new(&healing.coordinator, drive, options.busy_share),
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
    /// Whether the key's family has moved to another set, so that nothing of it needs healing here.
    pub fn has_left(&self, key: &Key) -> bool {
        let state = self.drive.handoff();
        state.is_some_and(|state| state.residence(self.slot.set, key) == Residence::Moved)
    }
    /// What the drive itself knows of a key.
    pub async fn state_of(&self, key: &Key) -> Result<KeyState, HealError> {
        let request = Request::Read {
            key: key.clone(),
            want: Want::Heads,
        };
        self.pace.note_own(1);
        let answer = match self.drive.answer_in_memory(&request) {
            Some(answer) => answer,
            None => self.drive.handle(request).await,
        };
        match answer {
            Answer::State { state, .. } => Ok(state),
            other => Err(other.into()),
        }
    }
    /// The next space in which this drive has keys.
    pub async fn space_after(&self, last: Option<(u64, Space)>) -> Result<Option<(u64, Space)>, HealError> {
        match self.drive.handle(Request::NextSpace { after: last }).await {
            Answer::Space(space) => Ok(space),
            other => Err(other.into()),
        }
    }
    /// Rows of this drive from a name on, and the name that they reach to; `None`: the end of the space.
    pub async fn page(&self, space: (u64, Space), from: &Bytes) -> Result<(Vec<ScanRow>, Option<Bytes>), HealError> {
        self.rows(space, from, RANGE_ROWS).await
    }
    /// The same with at most `limit` rows.
    pub async fn rows(&self, (bucket, space): (u64, Space), from: &Bytes, limit: u32) -> Result<(Vec<ScanRow>, Option<Bytes>), HealError> {
        let request = Request::HealScan {
            bucket,
            space,
            from: from.clone(),
            limit,
            barrier: Ballot::ZERO,
        };
        match self.drive.handle(request).await {
            Answer::Page { rows, covers, .. } => Ok(match covers {
                Covers::End => (rows.to_rows(), None),
                Covers::UpTo(name) => (rows.to_rows(), Some(name)),
            }),
            other => Err(other.into()),
        }
    }
}
