//! Finds what a drive missed during a restart or an outage in the change logs of the other drives (protocol.md, "Catching up").

use crate::heal::context::DriveContext;
use crate::heal::error::HealError;
use crate::heal::healer::Healer;
use futures_util::future::join_all;
use openlake_drive::{Answer, Ballot, Key, LogPosition, SyncPoint, changes_in};
use openlake_io::Instant;
use std::collections::BTreeMap;

const PAGE_ROWS: u32 = 512;
/// The time between two advances of the sync point, in pauses of the healer: ten seconds.
const ADVANCE_PAUSES: u32 = 20;
/// How many pauses a drive waits for further logs, before it compares all keys instead. After a start, links open one by one.
const PATIENCE_PAUSES: u32 = 6;

pub(super) type Positions = BTreeMap<u8, LogPosition>;

/// Keeps the sync point of a drive.
pub(super) struct CatchUp {
    point: SyncPoint,
    is_stored: bool,
    /// They count one period after they were read. By then, the hints for all earlier writes have arrived.
    pending: Positions,
    advance_at: Instant,
    waited_pauses: u32,
}

impl CatchUp {
    pub async fn load(context: &DriveContext) -> Result<CatchUp, HealError> {
        Ok(CatchUp {
            point: context.drive.sync_point().await?.unwrap_or_default(),
            is_stored: true,
            pending: Positions::new(),
            advance_at: Instant(0),
            waited_pauses: 0,
        })
    }

    /// When the next comparison is due. A time that was stored while the clock was ahead counts as now.
    pub fn compare_at(&self, context: &DriveContext) -> Instant {
        let ago_ms = context.coordinator.wall_ms().saturating_sub(self.point.compared_ms);
        let left = context
            .options
            .compare_every
            .saturating_sub(std::time::Duration::from_millis(ago_ms));
        context.coordinator.after(left)
    }

    /// Heals what the others have committed since the sync point. False: too few of their logs reach back to it.
    pub async fn run(&mut self, healer: &Healer) -> Result<bool, HealError> {
        let context = &healer.context;
        let needed = context.set_operation()?.quorum.read();
        if self.point.positions.len() < needed {
            return Ok(false);
        }
        let (ends, answered) = read_ends(context).await?;
        let mut spans: Vec<(u8, LogPosition, u64)> = (self.point.positions.iter())
            .filter_map(|(slot, from)| Some((*slot, *from, ends.get(slot).filter(|end| end.log == from.log)?.offset)))
            .collect();
        if spans.len() < needed {
            let silent = context.slots() - 1 - answered;
            self.waited_pauses += u32::from(answered >= needed);
            if spans.len() + silent >= needed && self.waited_pauses <= PATIENCE_PAUSES {
                let (had, set) = (spans.len(), context.slot.set);
                return Err(HealError::Waiting(format!(
                    "{had} other slots of set {set} listed their changes, {needed} needed"
                )));
            }
            return Ok(false);
        }
        spans.sort_by_key(|(_, from, end)| end.saturating_sub(from.offset));
        let mut followed = 0;
        for (slot, from, end) in spans {
            if followed < needed {
                followed += usize::from(follow(healer, slot, from, end).await?);
            }
        }
        if followed == needed {
            (self.pending, self.advance_at) = (ends, Instant(0));
        }
        Ok(followed == needed)
    }

    /// A comparison has found all that the others had committed at these positions.
    pub fn note_compared(&mut self, context: &DriveContext, positions: Positions) {
        (self.point.compared_ms, self.is_stored) = (context.coordinator.wall_ms(), false);
        (self.pending, self.advance_at) = (positions, Instant(0));
    }

    /// Has the next start compare all keys.
    pub async fn forget(&mut self, context: &DriveContext) {
        self.pending.clear();
        self.is_stored &= self.point.positions.is_empty();
        self.point.positions.clear();
        self.store(context).await;
    }

    /// For a drive that is not behind.
    pub async fn advance(&mut self, healer: &Healer) -> Result<(), HealError> {
        let context = &healer.context;
        self.waited_pauses = 0;
        // Only a comparison lists the versions that are marked as lost.
        if !healer.marked.borrow().is_empty() {
            self.forget(context).await;
            return Ok(());
        }
        let is_waiting = context.drive.has_lost() || context.drive.heal_progress().missed > 0;
        if is_waiting || context.coordinator.runtime.now() < self.advance_at {
            return Ok(());
        }
        self.advance_at = context.coordinator.after(context.options.pause * ADVANCE_PAUSES);
        for (slot, position) in std::mem::take(&mut self.pending) {
            self.is_stored &= self.point.positions.insert(slot, position) == Some(position);
        }
        self.store(context).await;
        self.pending = read_ends(context).await?.0;
        Ok(())
    }

    /// A full drive may refuse the write, which is retried with the next change.
    async fn store(&mut self, context: &DriveContext) {
        if !std::mem::replace(&mut self.is_stored, true) {
            let _ = context.drive.store_sync_point(&self.point).await;
        }
    }
}

/// The ends of the logs of the other drives that are not backfilling, and how many drives have answered.
pub(super) async fn read_ends(context: &DriveContext) -> Result<(Positions, usize), HealError> {
    let operation = context.set_operation()?;
    let is_reachable = |slot: &u8| context.coordinator.slots.is_reachable(operation.slot_id(*slot));
    let slots: Vec<u8> = context.others(operation.quorum).filter(is_reachable).collect();
    let answers = join_all(slots.iter().map(|slot| operation.call(*slot, LogPosition::request(None, 1)))).await;
    let (mut ends, mut answered) = (Positions::new(), 0);
    for (slot, answer) in slots.into_iter().zip(answers) {
        if let Ok(Answer::Page { covers, backfilling, .. }) = answer {
            answered += 1;
            ends.extend(LogPosition::after(&covers).filter(|_| !backfilling).map(|end| (slot, end)));
        }
    }
    Ok((ends, answered))
}

/// Heals the changes of one drive up to an offset. False: that drive cannot list them.
async fn follow(healer: &Healer, slot: u8, mut from: LogPosition, end: u64) -> Result<bool, HealError> {
    let context = &healer.context;
    while from.offset < end {
        let call = context.set_operation()?.call(slot, LogPosition::request(Some(from), PAGE_ROWS));
        let Ok(Answer::Page { rows, covers, .. }) = context.pace.step(call).await else {
            return Ok(false);
        };
        let Some(next) = LogPosition::after(&covers).filter(|next| next.offset > from.offset) else {
            return Ok(false);
        };
        let missed = join_all(changes_in(&rows).map(|change| unless_held(healer, change))).await;
        context.drive.put_back(missed.into_iter().flatten().collect(), &[]);
        healer.heal_waiting().await;
        from = next;
    }
    Ok(true)
}

/// The key, unless the drive has this version of it or a newer one.
async fn unless_held(healer: &Healer, (key, ballot): (Key, Ballot)) -> Option<Key> {
    let Ok(own) = healer.context.state_of(&key).await else {
        return Some(key);
    };
    own.records.iter().for_each(|head| healer.note_if_marked(head, || key.clone()));
    (own.committed < Some(ballot) && !healer.context.has_left(&key)).then_some(key)
}
