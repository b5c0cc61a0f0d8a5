//! Runs the tasks of a plan. For a batch of small keys, each source gets one request for all its shards, and the records share a write of
//! the log. Whatever that request does not bring is read key by key.

use crate::heal::error::HealError;
use crate::heal::healer::Healer;
use crate::heal::key::Prefetched;
use crate::heal::plan::{Failures, Plan, Planned, Task};
use crate::heal::walk::KeyRange;
use crate::set::slot_mask::bit;
use crate::set::slot_order::likeliest_first;
use futures_util::future::join_all;
use openlake_drive::{Answer, Ballot, Filling, Key, MAX_INLINE_SHARDS, Request, ShardBytes, ShardName};
use std::collections::BTreeMap;

impl Healer {
    /// `drive_min_ballot`: the drive's minimum ballot before the range was read. `most_shards`: see [`Plan::new`].
    pub fn plan(&self, key_range: KeyRange, drive_min_ballot: Ballot, most_shards: Option<usize>) -> Result<Plan, HealError> {
        let quorum = self.context.set_operation()?.quorum;
        let KeyRange { bucket, space, keys, .. } = key_range;
        let keys = keys
            .into_iter()
            .map(|(name, answers)| Planned::new(quorum, Key::new(bucket, space, name), answers));
        Ok(Plan::new(keys, drive_min_ballot, most_shards))
    }

    /// Heals the keys of one range, those with the fewest shards first.
    pub async fn heal_keys(&self, key_range: KeyRange, drive_min_ballot: Ballot) -> Result<Failures, HealError> {
        let mut plan = self.plan(key_range, drive_min_ballot, None)?;
        let tasks = std::iter::from_fn(|| plan.take_task(self.context.pace.scaled(MAX_INLINE_SHARDS)));
        let failures = self.heal_each(tasks, |task| async move {
            let failures = self.run_task(task).await;
            if failures.is_empty() { Ok(()) } else { Err(failures) }
        });
        Ok(failures.await.into_iter().flatten().collect())
    }

    pub async fn run_task(&self, task: Task) -> Failures {
        self.context.pace.resumed().await;
        let Task { keys, drive_min_ballot } = task;
        let mut failures = Vec::new();
        if keys.iter().all(|planned| planned.small.is_some()) {
            failures = self.context.pace.step(self.heal_batch(keys, drive_min_ballot)).await;
        } else {
            for Planned { key, answers, .. } in keys {
                let healed = self.heal_key(&key, answers, drive_min_ballot, false).await;
                failures.extend(healed.err().map(|reason| (key, reason)));
            }
        }
        self.context.report(|status| status.failed += failures.len() as u64);
        failures
    }

    async fn heal_batch(&self, keys: Vec<Planned>, drive_min_ballot: Ballot) -> Failures {
        let states = join_all(keys.iter().map(|planned| self.context.state_of(&planned.key))).await;
        let (mut batch, mut failures) = (Vec::with_capacity(keys.len()), Vec::new());
        for (planned, own) in keys.into_iter().zip(states) {
            match own {
                Ok(own) => batch.push((planned, Prefetched { own, shards: Vec::new() })),
                Err(reason) => failures.push((planned.key, reason)),
            }
        }
        self.prefetch(&mut batch).await;
        let filling = Filling {
            drive_min_ballot,
            replaces: false,
        };
        let healings = batch.into_iter().map(|(planned, prefetched)| async move {
            let Planned { key, answers, .. } = planned;
            self.context.coordinator.runtime.bulk_turn().await;
            let healed = self.heal_key_with(&key, answers, filling, Some(prefetched)).await;
            healed.err().map(|reason| (key, reason))
        });
        failures.extend(join_all(healings).await.into_iter().flatten());
        failures
    }

    /// Reads the shards from which the versions that the drive lacks are reconstructed. They are verified when they are used.
    async fn prefetch(&self, batch: &mut [(Planned, Prefetched)]) {
        let Ok(operation) = self.context.set_operation() else { return };
        // For each source: places in the batch, and the shards to ask for.
        let mut wanted: BTreeMap<u8, (Vec<usize>, Vec<ShardName>)> = BTreeMap::new();
        let order = likeliest_first(&operation, self.context.others(operation.quorum), 0);
        for (place, (planned, Prefetched { own, .. })) in batch.iter().enumerate() {
            let Some(small) = planned.small else { continue };
            if own.committed >= Some(small.ballot) || own.records.iter().any(|record| record.write_id == small.write_id) {
                continue;
            }
            for slot in order.iter().filter(|slot| small.holders & bit(**slot) != 0).take(small.sources) {
                let (places, names) = wanted.entry(*slot).or_default();
                places.push(place);
                names.push(ShardName {
                    key: planned.key.clone(),
                    write_id: small.write_id,
                });
            }
        }
        let calls = wanted.into_iter().map(|(slot, (places, names))| {
            let call = operation.call(slot, Request::InlineShards { names });
            async move { (slot, places, call.await) }
        });
        for (slot, places, result) in join_all(calls).await {
            let Ok(Answer::InlineShards(blocks)) = result else { continue };
            if blocks.len() != places.len() {
                continue;
            }
            for (place, block) in places.into_iter().zip(blocks).filter(|(_, block)| block.is_some()) {
                let Some((planned, prefetched)) = batch.get_mut(place) else {
                    continue;
                };
                let Some(small) = planned.small else { continue };
                let shard = ShardBytes {
                    write_id: small.write_id,
                    first: 0,
                    blocks: vec![block],
                };
                prefetched.shards.push((slot, shard));
            }
        }
    }
}
