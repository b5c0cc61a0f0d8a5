//! Follows the change logs of the other drives, so that a drive finds what it missed without hints (protocol.md, "Catching up").

use crate::heal::change_logs::{Difference, Positions, own_pages, reachable_slots, read_ends};
use crate::heal::error::HealError;
use crate::heal::healer::Healer;
use crate::set::left_out::awaits_recovery;
use crate::set::slot_mask::{SlotMask, bit, count};
use futures_util::lock::Mutex;
use openlake_drive::{DriveState, LogPosition, SyncPoint};
use openlake_io::Instant;
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

/// The longest time between two rounds, in pauses of the healer: ten seconds.
const ROUND_PAUSES: u32 = 20;
/// For so many pauses after a node has connected, each has a round until its drive answers.
const OPENING_PAUSES: u32 = 120;
/// How many rounds a drive waits for further logs, before it gives up its positions. After a start, links open one by one.
const PATIENCE_ROUNDS: u32 = 6;

/// Keeps the sync point of a drive.
pub(super) struct CatchUp {
    healer: Rc<Healer>,
    /// Locked during a round.
    cursor: Mutex<Cursor>,
    /// How often changes were skipped, and how many of these gaps preceded the last comparison.
    gaps: Cell<u64>,
    compared_gaps: Cell<u64>,
    compared_ms: Cell<u64>,
}

struct Cursor {
    /// Except for gaps, the drive holds or has queued all that the others committed before these.
    positions: Positions,
    /// The ends of the logs when the last complete round began.
    ends: Positions,
    own_end: LogPosition,
    answered: SlotMask,
    waited_rounds: u32,
    due: Instant,
}

enum Round {
    Followed,
    /// Too few logs reached back to the drive's positions.
    Skipped,
    /// Too few drives offer one, as while they backfill. A comparison for each such round would never end.
    WithoutLogs,
}

impl CatchUp {
    /// Continues at the stored sync point, for as long as the drive is open.
    pub async fn start(healer: &Rc<Healer>) -> Result<Rc<CatchUp>, HealError> {
        let context = &healer.context;
        let stored = context.drive.sync_point().await?.unwrap_or_default();
        let catch_up = Rc::new(CatchUp {
            healer: healer.clone(),
            cursor: Mutex::new(Cursor {
                positions: stored.positions.clone(),
                ends: Positions::new(),
                own_end: context.drive.end_of_changes(),
                answered: 0,
                waited_rounds: 0,
                due: Instant(0),
            }),
            gaps: Cell::new(0),
            compared_gaps: Cell::new(0),
            compared_ms: Cell::new(stored.compared_ms),
        });
        // In a task of its own, because the logs would overflow during a comparison or a scrub.
        context.coordinator.runtime.spawn(catch_up.clone().follow(stored));
        Ok(catch_up)
    }

    /// When the next comparison is due. A time that was stored while the clock was ahead counts as now.
    pub fn compare_at(&self) -> Instant {
        let context = &self.healer.context;
        let ago = Duration::from_millis(context.coordinator.wall_ms().saturating_sub(self.compared_ms.get()));
        context.coordinator.after(context.options.compare_every.saturating_sub(ago))
    }

    /// Queues what the drive has missed until now. False: only a comparison finds all of it.
    pub async fn run(&self) -> Result<bool, HealError> {
        self.round(&mut *self.cursor.lock().await).await?;
        Ok(!self.has_gap())
    }

    /// The drive may lack versions from before its positions.
    pub fn note_gap(&self) {
        self.gaps.update(|gaps| gaps + 1);
    }

    /// Runs a comparison, which closes the gaps from before its start.
    pub async fn close_gaps(&self, comparison: impl Future<Output = Result<(), HealError>>) -> Result<(), HealError> {
        let gaps = self.gaps.get();
        comparison.await?;
        self.compared_gaps.set(gaps);
        self.compared_ms.set(self.healer.context.coordinator.wall_ms());
        Ok(())
    }

    fn has_gap(&self) -> bool {
        self.gaps.get() > self.compared_gaps.get()
    }

    async fn follow(self: Rc<Self>, mut stored: SyncPoint) {
        let context = &self.healer.context;
        let (drive, runtime) = (&context.drive, &context.coordinator.runtime);
        let (mut reachable, mut opening_until) = (0, Instant(0));
        loop {
            runtime.sleep(context.options.pause).await;
            if drive.is_closed() {
                return;
            }
            if matches!(drive.status().state, DriveState::Failed(_) | DriveState::Rebuilding(_))
                || awaits_recovery(&context.coordinator, context.slot)
            {
                continue;
            }
            let before = std::mem::replace(&mut reachable, reachable_slots(context).map(bit).sum::<SlotMask>());
            if before != reachable {
                opening_until = context.coordinator.after(context.options.pause * OPENING_PAUSES);
            }
            let mut cursor = self.cursor.lock().await;
            // A node that left took its hints along. One that returned has a new log, which the next step of a rolling restart needs.
            let has_set_changed = cursor.answered != reachable && runtime.now() < opening_until;
            let is_due = has_set_changed || runtime.now() >= cursor.due || drive.has_many_changes_since(cursor.own_end);
            if is_due && drive.heal_progress().backfilling.is_none() && matches!(self.round(&mut cursor).await, Ok(Round::Skipped)) {
                // Starts a comparison.
                drive.note_outage();
                context.report(|status| status.compared = false);
            }
            let point = self.sync_point(&cursor, &stored);
            drop(cursor);
            if point != stored {
                // A full drive may refuse the write. An earlier sync point remains true.
                let _ = drive.store_sync_point(&point).await;
                stored = point;
            }
        }
    }

    /// Where a restart could continue now.
    fn sync_point(&self, cursor: &Cursor, stored: &SyncPoint) -> SyncPoint {
        // Only a comparison lists the versions that are marked as lost.
        let positions = if self.has_gap() || !self.healer.marked.borrow().is_empty() {
            Positions::new()
        } else if self.healer.has_missed() {
            stored.positions.clone()
        } else {
            cursor.positions.clone()
        };
        let compared_ms = self.compared_ms.get();
        SyncPoint { compared_ms, positions }
    }

    /// Reads up to M logs to their ends, and queues what the drive lacks.
    async fn round(&self, cursor: &mut Cursor) -> Result<Round, HealError> {
        let context = &self.healer.context;
        let wanted = context.set_operation()?.quorum.read();
        // This drive is the last member of the read quorum.
        let needed = (wanted - 1).max(1);
        let too_few = |had: usize, needed: usize| {
            let set = context.slot.set;
            HealError::Waiting(format!("{had} other slots of set {set} listed their changes, {needed} needed"))
        };
        cursor.due = context.coordinator.after(context.options.pause * ROUND_PAUSES);
        let own_end = context.drive.end_of_changes();
        let (ends, answered) = read_ends(context).await?;
        cursor.answered = answered;
        if count(answered) < wanted {
            return Err(too_few(count(answered), wanted));
        }

        let own = own_pages(context, cursor.own_end);
        let mut difference = Difference::new(&self.healer, &own).await;
        let (mut followed, mut silent) = (Positions::new(), 0);
        // Each drive starts behind its own slot, which spreads the reads.
        let (positions, own_slot) = (&cursor.positions, context.slot.slot);
        for (&slot, &from) in positions.range(own_slot..).chain(positions.range(..own_slot)) {
            match ends.get(&slot) {
                _ if followed.len() == wanted => break,
                Some(end) if end.log == from.log => match difference.add_log(slot, from, end.offset).await {
                    Ok(reached) => followed.extend(reached.map(|position| (slot, position))),
                    Err(_) => silent += 1,
                },
                _ => silent += usize::from(answered & bit(slot) == 0),
            }
        }
        self.healer.queue_missed(difference.into_keys().await);

        let round = if followed.len() >= needed {
            cursor.advance(followed, &ends);
            Round::Followed
        } else if followed.len() + silent >= needed && cursor.waited_rounds < PATIENCE_ROUNDS {
            cursor.waited_rounds += 1;
            return Err(too_few(followed.len(), needed));
        } else {
            self.note_gap();
            cursor.positions = ends.clone();
            if ends.len() >= needed { Round::Skipped } else { Round::WithoutLogs }
        };
        (cursor.ends, cursor.own_end, cursor.waited_rounds) = (ends, own_end, 0);
        Ok(round)
    }
}

impl Cursor {
    /// The logs that were read vouch for the others, but only up to the previous round: a commit mark reaches drives at different times.
    fn advance(&mut self, followed: Positions, ends: &Positions) {
        for (slot, &LogPosition { log, .. }) in ends {
            let known = [&followed, &self.ends, &self.positions].map(|positions| positions.get(slot).copied());
            let offsets = known
                .into_iter()
                .flatten()
                .filter(|known| known.log == log)
                .map(|known| known.offset);
            let offset = offsets.max().unwrap_or(0);
            self.positions.insert(*slot, LogPosition { log, offset });
        }
    }
}
