//! Reads the change logs of a set, and finds the versions in them that a drive lacks.

use crate::heal::context::DriveContext;
use crate::heal::error::HealError;
use crate::heal::healer::Healer;
use crate::set::slot_mask::{SlotMask, bit};
use futures_util::future::join_all;
use openlake_drive::{Answer, Ballot, Change, ChangePage, Key, LogPosition, MISSED_LIMIT};
use openlake_peer::SlotId;
use std::collections::{BTreeMap, HashSet};

/// Bounds the memory of a round. Later changes are looked up in the index.
const MAX_OWN_PAGES: usize = 128;
const LOOKUPS_AT_ONCE: usize = 256;

pub(super) type Positions = BTreeMap<u8, LogPosition>;

/// The other slots whose nodes are connected.
pub(super) fn reachable_slots(context: &DriveContext) -> impl Iterator<Item = u8> {
    let own = context.slot;
    let is_reachable = move |slot| context.coordinator.slots.is_reachable(SlotId { slot, ..own });
    (0..context.slots() as u8).filter(move |slot| *slot != own.slot && is_reachable(*slot))
}

/// The ends of the logs of the other drives that are not backfilling, and the slots that have answered.
pub(super) async fn read_ends(context: &DriveContext) -> Result<(Positions, SlotMask), HealError> {
    let operation = context.set_operation()?;
    let slots: Vec<u8> = reachable_slots(context).collect();
    let answers = join_all(slots.iter().map(|slot| operation.call(*slot, ChangePage::request(None)))).await;
    let (mut ends, mut answered) = (Positions::new(), 0);
    for (slot, answer) in slots.into_iter().zip(answers) {
        if let Ok(Answer::Page { covers, backfilling, .. }) = answer {
            answered |= bit(slot);
            ends.extend(ChangePage::of(covers).filter(|_| !backfilling).map(|page| (slot, page.next)));
        }
    }
    Ok((ends, answered))
}

/// The drive's own log from a position on, if it reaches back that far.
pub(super) fn own_pages(context: &DriveContext, from: LogPosition) -> Vec<ChangePage> {
    let page_at = |from| context.drive.changes_from(from).filter(|page| page.next != from);
    let pages = std::iter::successors(page_at(from), |page| page_at(page.next));
    pages.take(MAX_OWN_PAGES).collect()
}

/// Collects what other drives have committed, and this one has not.
pub(super) struct Difference<'round> {
    healer: &'round Healer,
    /// Nearly all changes of the others are among these, which saves their lookups in the index.
    own: HashSet<Change<'round>>,
    missed: BTreeMap<Key, Ballot>,
}

impl<'round> Difference<'round> {
    pub async fn new(healer: &'round Healer, own_pages: &'round [ChangePage]) -> Difference<'round> {
        let mut own = HashSet::with_capacity(own_pages.iter().flat_map(ChangePage::changes).count());
        for page in own_pages {
            healer.context.coordinator.runtime.bulk_turn().await;
            own.extend(page.changes());
        }
        let missed = BTreeMap::new();
        Difference { healer, own, missed }
    }

    /// Adds a log up to an offset, and returns how far it was read. `None`: it does not reach back to `from`.
    pub async fn add_log(&mut self, slot: u8, mut from: LogPosition, end: u64) -> Result<Option<LogPosition>, HealError> {
        while from.offset < end {
            let call = self.healer.context.set_operation()?.call(slot, ChangePage::request(Some(from)));
            let Ok(Answer::Page { covers, .. }) = call.await else {
                return Err(format!("slot {slot} did not list its changes").into());
            };
            let Some(page) = ChangePage::of(covers).filter(|page| page.next.offset > from.offset) else {
                return Ok(None);
            };
            let unknown = page.changes().filter(|change| !self.own.contains(change));
            self.add_unless_held(unknown.filter_map(Change::version).collect()).await;
            from = page.next;
        }
        Ok(Some(from))
    }

    /// The keys to heal. Writes and commit marks that were still on their way get a pause to arrive.
    pub async fn into_keys(mut self) -> Vec<Key> {
        if (1..=MISSED_LIMIT).contains(&self.missed.len()) {
            let (context, suspected) = (&self.healer.context, std::mem::take(&mut self.missed));
            context.coordinator.runtime.sleep(context.options.pause).await;
            self.add_unless_held(suspected.into_iter().collect()).await;
        }
        self.missed.into_keys().collect()
    }

    async fn add_unless_held(&mut self, mut versions: Vec<(Key, Ballot)>) {
        let healer = self.healer;
        versions.retain(|(key, ballot)| self.missed.get(key) < Some(ballot));
        for versions in versions.chunks(LOOKUPS_AT_ONCE) {
            // These will overflow the drive's queue, which starts a comparison.
            if self.missed.len() > MISSED_LIMIT {
                return;
            }
            let lookups = join_all(versions.iter().map(|(key, ballot)| unless_held(healer, key, *ballot)));
            self.missed.extend(healer.context.pace.step(lookups).await.into_iter().flatten());
        }
    }
}

/// The version, unless the drive has it or a newer one.
async fn unless_held(healer: &Healer, key: &Key, ballot: Ballot) -> Option<(Key, Ballot)> {
    let own = healer.context.state_of(key).await.unwrap_or_default();
    own.records.iter().for_each(|head| healer.note_if_marked(head, || key.clone()));
    (own.committed < Some(ballot) && !healer.context.has_left(key)).then(|| (key.clone(), ballot))
}
