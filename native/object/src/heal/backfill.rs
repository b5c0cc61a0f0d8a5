//! Backfills a drive: walks all keys of the other drives in order, behind a barrier, with one durable cursor (protocol.md, "Backfilling").

use crate::heal::error::HealError;
use crate::heal::healer::Healer;
use crate::heal::walk::KeyRange;
use bytes::Bytes;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Ballot, Key, Space, Step};

/// A place in the walk: a space, and a name in it.
type Spot = ((u64, Space), Bytes);

impl Healer {
    /// Backfills the drive up to `min_ballot`, from its cursor on. After an error, the next call continues from there.
    pub async fn backfill(&mut self, min_ballot: Ballot) -> Result<(), HealError> {
        if is_on(Mutation::HealBeforeAdoption) {
            return self.fill_from_memory().await;
        }
        let answered = self.raise_barrier(min_ballot).await?;
        self.report(|status| {
            status.shards_least = 0;
            status.objects_left = answered.keys;
        });
        // Learn from the other drives again which drives own the slots.
        let views = self.ask_set(Step::Ask, usize::MAX).await?;
        self.drive.learn_slot_owners(views.round(), &views.owners()).await?;
        let operation = self.set_operation()?;
        let (slots, needed) = (operation.quorum.slots(), operation.quorum.slots() - 1);
        if answered.slots < needed || answered.backfilling > 0 {
            // Other drives lack something too: first heal what has the fewest shards left, wherever it is.
            self.pass(min_ballot, None, Some(slots - 2)).await?;
        }
        let cursor = self.drive.heal_progress().healed;
        if let Some(reason) = self.pass(min_ballot, cursor, None).await? {
            return Err(reason);
        }
        self.drive.end_healing().await?;
        self.filled_announced = false;
        self.report(|status| (status.objects_left, status.bytes_left) = (0, 0));
        Ok(())
    }

    /// One walk over all keys from `cursor` on. `endangered`: only objects with at most this many shards on the other drives; then the
    /// cursor does not move. Returns why a key could not be healed, if so. The cursor waits before such a key, but passes unrecoverable
    /// ones.
    async fn pass(&self, min_ballot: Ballot, cursor: Option<Key>, endangered: Option<usize>) -> Result<Option<HealError>, HealError> {
        let barrier = self.barrier_of(min_ballot);
        let mut stuck: Option<HealError> = None;
        let mut spot: Option<Spot> = match cursor {
            Some(key) => Some(((key.bucket, key.space), key.name)),
            None => self.next_space(None).await?.map(|space| (space, Bytes::new())),
        };
        while let Some((space, from)) = spot {
            let drive_min_ballot = self.drive.min_ballot();
            let key_range = self.key_range(space, &from, barrier).await?;
            let mut failed = self.heal_keys(&key_range, drive_min_ballot, endangered).await?;
            if endangered.is_none() {
                failed = self.set_apart(failed, min_ballot).await;
            }
            stuck = stuck.or(failed.into_iter().next().map(|(_, reason)| reason));
            self.heal_waiting().await;
            spot = match key_range.next() {
                Some(name) => Some((space, name)),
                None => self.next_space(Some(space)).await?.map(|space| (space, Bytes::new())),
            };
            if let (None, None, Some(((bucket, space), name))) = (&stuck, endangered, &spot) {
                let key = Key::new(*bucket, *space, name.clone());
                self.drive.note_healed(key).await?;
            }
            let passed = key_range.keys.len() as u64;
            if endangered.is_none() {
                self.report(|status| {
                    status.objects_left = status.objects_left.saturating_sub(passed);
                    status.bytes_left = status.objects_left * status.bytes.checked_div(status.objects).unwrap_or(0);
                });
            }
        }
        Ok(stuck)
    }

    /// Heals the keys of a range, those with the fewest shards first. Returns those that could not be healed, and why.
    pub async fn heal_keys(
        &self,
        key_range: &KeyRange,
        drive_min_ballot: Ballot,
        endangered: Option<usize>,
    ) -> Result<Vec<(Key, HealError)>, HealError> {
        let operation = self.set_operation()?;
        let shards = |name: &Bytes| key_range.keys.get(name).map_or(0, |answers| self.shards_of(&operation, answers));
        let mut names: Vec<(usize, &Bytes)> = key_range.keys.keys().map(|name| (shards(name), name)).collect();
        names.sort_unstable();
        let names = names
            .into_iter()
            .filter(|(shards, _)| endangered.is_none_or(|most| *shards <= most));
        let failed = self.heal_each(names, |(_, name)| async move {
            let answers = key_range.keys.get(name).cloned().unwrap_or_default();
            let key = key_range.key(name);
            let healed = self.heal_key(&key, answers, drive_min_ballot, false).await;
            healed.map_err(|reason| (key, reason))
        });
        let failed = failed.await;
        self.report(|status| status.failed += failed.len() as u64);
        Ok(failed)
    }

    /// A mutation: heals only from what was read before the adoption.
    async fn fill_from_memory(&mut self) -> Result<(), HealError> {
        for (key, answers) in std::mem::take(&mut self.early) {
            let drive_min_ballot = self.drive.min_ballot();
            self.heal_key(&key, answers, drive_min_ballot, false).await.ok();
        }
        Ok(self.drive.end_healing().await?)
    }
}
