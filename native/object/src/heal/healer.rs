//! Heals the keys of one drive, on behalf of its backfill, its comparisons, and the hints that it receives.

use crate::heal::context::DriveContext;
use crate::heal::merge::merge_key;
use crate::pacing::pace::MAX_AT_ONCE;
use crate::set::left_out::awaits_recovery;
use crate::write::duplicates::Duplicates;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openlake_drive::{Ballot, Key};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

/// Keys of hints and damaged blocks per step, and consecutive steps: enough for all hints that one node holds for another.
const KEYS_A_STEP: usize = 64;
const STEPS_IN_A_ROW: usize = 256;

pub(crate) struct Healer {
    pub context: DriveContext,
    /// Its locks also keep two reconstructions of one shard from disturbing each other's bytes.
    pub duplicates: Duplicates,
    /// Keys whose records are marked as lost. Hints and comparisons find them, also after a restart.
    pub marked: RefCell<BTreeSet<Key>>,
    /// Keys that were taken from the queue of missed ones, and are neither healed nor put back yet.
    in_hand: Cell<usize>,
}

impl Healer {
    pub fn new(context: DriveContext) -> Healer {
        Healer {
            context,
            duplicates: Duplicates::default(),
            marked: RefCell::default(),
            in_hand: Cell::new(0),
        }
    }

    pub fn queue_missed(&self, keys: Vec<Key>) {
        if !keys.is_empty() {
            self.context.drive.put_back(keys, &[]);
            self.context.report_progress(self.in_hand.get());
        }
    }

    /// Whether the drive lacks something that only its memory knows of.
    pub fn has_missed(&self) -> bool {
        self.in_hand.get() > 0 || self.context.drive.has_lost() || self.context.drive.heal_progress().missed > 0
    }

    /// Heals keys that were missed or are damaged. Those that could not be healed stay for the next time.
    pub async fn heal_waiting(&self) {
        for _ in 0..STEPS_IN_A_ROW {
            if awaits_recovery(&self.context.coordinator, self.context.slot) {
                return;
            }
            let mut damaged = self.context.drive.take_damaged(KEYS_A_STEP);
            let missed = self.context.drive.take_missed(KEYS_A_STEP);
            let taken = missed.len();
            self.in_hand.update(|keys| keys + taken);
            // A key that is both waits for the next step: two healings of one key would disturb each other's staged bytes.
            let (twice, missed): (Vec<Key>, Vec<Key>) = missed.into_iter().partition(|key| damaged.contains(key));
            let is_last = damaged.len() < KEYS_A_STEP && missed.len() < KEYS_A_STEP;
            // The damage is found again when a client reads the object.
            let unrecoverable = self.context.drive.unrecoverable();
            damaged.retain(|key| unrecoverable.iter().all(|(known, _)| known != key));
            self.context.report_progress(missed.len() + damaged.len());
            let keys = damaged.iter().map(|key| (key, true)).chain(missed.iter().map(|key| (key, false)));
            let failed = self.heal_each(keys, |(key, replaces)| async move {
                let healed = self.heal_asking(key, replaces).await;
                healed.map_err(|reason| (key.clone(), reason))
            });
            let failed = failed.await;
            // A late write, or one that was completed by reconstruction, may have left a second copy of a shard. A backfill is more urgent.
            if self.context.drive.heal_progress().backfilling.is_none() {
                for key in missed.iter().filter(|key| failed.iter().all(|(other, _)| other != *key)) {
                    let _ = Box::pin(merge_key(&self.context, key)).await;
                }
            }
            self.context.report(|status| status.failed += failed.len() as u64);
            let waiting = self.set_apart(failed, Ballot::ZERO).await;
            let is_stuck = !waiting.is_empty();
            let (mut still_missed, mut still_damaged) = (twice, Vec::new());
            for (key, reason) in waiting {
                self.context.report(|status| status.reason = reason.to_string());
                let still = if damaged.contains(&key) {
                    &mut still_damaged
                } else {
                    &mut still_missed
                };
                still.push(key);
            }
            self.context.drive.put_back(still_missed, &still_damaged);
            self.in_hand.update(|keys| keys - taken);
            if is_last || is_stuck {
                self.context.report_progress(0);
                return;
            }
        }
    }

    /// Heals keys, as many at once as the pace allows. Returns the errors. Each key mostly waits: for bytes of other drives, and for its
    /// record to become durable. Drives make many records durable together, so several keys take hardly longer than one.
    pub async fn heal_each<K, R, F>(&self, keys: impl IntoIterator<Item = K>, heal: impl Fn(K) -> F) -> Vec<R>
    where
        F: Future<Output = Result<(), R>>,
    {
        let mut keys = keys.into_iter();
        let (mut running, mut failed) = (FuturesUnordered::new(), Vec::new());
        loop {
            while running.len() < self.context.pace.at_once(MAX_AT_ONCE)
                && let Some(key) = keys.next()
            {
                running.push(heal(key));
            }
            match running.next().await {
                Some(result) => failed.extend(result.err()),
                None => return failed,
            }
        }
    }
}
