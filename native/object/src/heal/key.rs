//! Heals one key: writes the set's committed version to the drive that lacks it.

use crate::body::stripe::{INLINE_BYTES, geometry_of};
use crate::heal::error::HealError;
use crate::heal::healer::Healer;
use crate::heal::rebuild::{rebuild_inline, rebuild_staged};
use crate::heal::share::stage_duplicate;
use crate::heal::walk::ask_others;
use crate::protocol::evaluate::{Finding, evaluate};
use crate::protocol::proposal::record_of;
use crate::read::resolve::resolve;
use crate::read::version::Located;
use crate::set::operation::Operation;
use crate::set::slot_mask::{bit, count};
use crate::write::duplicates::Fingerprint;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Answer, Ballot, Filling, Head, Key, KeyState, Kind, Request, Shard, ShardBytes};
use smallvec::SmallVec;
use std::rc::Rc;

/// How often a key may change while it is being healed.
const ROUNDS: u32 = 6;

/// What a batch has read for one of its keys.
pub(crate) struct Prefetched {
    /// The drive's own state, read after the answers of the others.
    pub own: KeyState,
    pub shards: Vec<(u8, ShardBytes)>,
}

impl Healer {
    /// Asks the others for a key, and heals it. `replaces`: the drive's own bytes of it are damaged.
    pub async fn heal_asking(&self, key: &Key, replaces: bool) -> Result<(), HealError> {
        if self.context.has_left(key) {
            return Ok(());
        }
        let drive_min_ballot = self.context.drive.min_ballot();
        let answers = self.context.pace.step(ask_others(&self.context, key)).await?;
        self.heal_key(key, answers, drive_min_ballot, replaces).await
    }

    /// Gives the drive the committed version that `answers` and its own state show. `drive_min_ballot`: the drive's minimum ballot before
    /// the others were asked.
    pub async fn heal_key(
        &self,
        key: &Key,
        answers: Vec<(u8, KeyState)>,
        drive_min_ballot: Ballot,
        replaces: bool,
    ) -> Result<(), HealError> {
        let filling = Filling {
            drive_min_ballot,
            replaces,
        };
        self.heal_key_with(key, answers, filling, None).await
    }

    /// The same. `prefetched` serves the first attempt, which the batch then throttles as a whole.
    pub async fn heal_key_with(
        &self,
        key: &Key,
        mut answers: Vec<(u8, KeyState)>,
        mut filling: Filling,
        mut prefetched: Option<Prefetched>,
    ) -> Result<(), HealError> {
        for round in 0..ROUNDS {
            if self.context.has_left(key) {
                return Ok(());
            }
            let operation = self.context.operation(key.clone())?;
            if round > 0 {
                operation.back_off(round).await;
                filling.drive_min_ballot = self.context.drive.min_ballot();
                answers = self.context.pace.step(ask_others(&self.context, key)).await?;
            }
            let (mut own, shards) = match prefetched.take() {
                Some(Prefetched { own, shards }) => (own, Some(shards)),
                None => (self.context.pace.step(self.context.state_of(key)).await?, None),
            };
            let finding = {
                let states = answers.iter().map(|(slot, state)| (*slot, state));
                let states: SmallVec<(u8, &KeyState), 16> = states.chain([(self.context.slot.slot, &own)]).collect();
                evaluate(operation.quorum, states.as_slice())
            };
            let found = match finding {
                Finding::Absent => None,
                Finding::Committed(found) => Some((found.head, found.holders)),
                // A mutation ignores whatever came later.
                Finding::InDoubt(_) | Finding::TooFew if is_on(Mutation::HealBeforeAdoption) => None,
                Finding::InDoubt(_) | Finding::TooFew => {
                    // Boxed, because it is rare and a batch holds many of these futures.
                    let resolved = Box::pin(resolve(&operation)).await?;
                    own = self.context.state_of(key).await?;
                    resolved.map(|located| (located.head, located.holders))
                }
            };
            let Some((head, holders)) = found else { return Ok(()) };
            let located = Located::new(head, holders & !bit(self.context.slot.slot));
            match self.bring_up(&operation, located, &own, filling, shards).await {
                Ok(true) => return Ok(()),
                Ok(false) | Err(HealError::Overwritten) => {}
                Err(error) => return Err(error),
            }
        }
        Err(format!("key '{}' was overwritten during every attempt", key.name.escape_ascii()).into())
    }

    /// Makes the drive hold a committed version that is `located` on other slots. False: look again.
    async fn bring_up(
        &self,
        operation: &Rc<Operation>,
        mut located: Located,
        own: &KeyState,
        mut filling: Filling,
        prefetched: Option<Vec<(u8, ShardBytes)>>,
    ) -> Result<bool, HealError> {
        let (key, head, slot) = (&operation.key, located.head.clone(), self.context.slot.slot);
        let held = own.records.iter().any(|record| record.ballot == head.ballot);
        if own.committed > Some(head.ballot) {
            return Ok(true);
        }
        self.note_if_marked(&head, || key.clone());
        let replaces = filling.replaces;
        let sound = count(located.holders) + usize::from(held && !replaces);
        self.context.report(|status| {
            let sound = sound as u64;
            status.shards_least = if status.shards_least == 0 {
                sound
            } else {
                status.shards_least.min(sound)
            };
        });
        if held && !replaces {
            if own.committed != Some(head.ballot) {
                let ballot = head.ballot;
                self.context.drive.handle(Request::MarkCommitted { key: key.clone(), ballot }).await;
            }
            return Ok(true);
        }
        filling.replaces &= held;
        let is_batched = prefetched.is_some();
        let same_bytes =
            |own: &Head| (own.write_id, own.coding, own.payload_size, own.slot) == (head.write_id, head.coding, head.payload_size, slot);
        let shard = if !replaces && own.records.iter().any(same_bytes) {
            Shard::Held
        } else if head.kind == Kind::Tombstone || head.payload_size == 0 {
            Shard::None
        } else if geometry_of(head.coding, head.payload_size).shard_length(0) <= INLINE_BYTES as u64 {
            located.shards = prefetched.unwrap_or_default();
            self.step_unless(is_batched, || rebuild_inline(&self.context, operation, located))
                .await?
        } else {
            return Box::pin(self.stage_and_fill(key, &located, filling)).await;
        };
        self.step_unless(is_batched, || self.fill(key, &head, shard, filling)).await
    }

    /// Throttles a step, unless it is part of one.
    async fn step_unless<F: Future>(&self, is_part: bool, work: impl FnOnce() -> F) -> F::Output {
        if is_part {
            work().await
        } else {
            self.context.pace.step(work()).await
        }
    }

    /// Fills a large shard, which is shared with a duplicate or reconstructed. False: look again.
    async fn stage_and_fill(&self, key: &Key, located: &Located, filling: Filling) -> Result<bool, HealError> {
        let head = &located.head;
        let lock = self.duplicates.lock(Fingerprint::of(key, head)).await;
        // The task before may have healed this very key.
        let is_same_write = |record: &Head| record.write_id == head.write_id;
        if lock.has_waited && !filling.replaces && self.context.state_of(key).await?.records.iter().any(is_same_write) {
            return Ok(false);
        }
        let filled = async {
            if let Some(shard) = stage_duplicate(&self.context, &self.duplicates, key, located, filling.replaces).await? {
                return self.context.pace.step(self.fill(key, head, shard, filling)).await;
            }
            let shard = rebuild_staged(&self.context, key, located).await?;
            let filled = self.context.pace.step(self.fill(key, head, shard, filling)).await;
            self.duplicates.note_stored(key, head);
            filled
        };
        let filled = filled.await;
        if filled != Ok(true) {
            self.context.drive.discard_staged(head.write_id);
        }
        filled
    }

    /// Writes the record. False: look again.
    async fn fill(&self, key: &Key, head: &Head, shard: Shard, filling: Filling) -> Result<bool, HealError> {
        let slot = self.context.slot.slot;
        let bytes = match shard {
            Shard::None => 0,
            _ => geometry_of(head.coding, head.payload_size).shard_length(usize::from(slot)),
        };
        match self.context.drive.fill(key.clone(), record_of(head, slot, shard), filling).await {
            Answer::Ack => {
                self.context.report(|status| {
                    status.objects += 1;
                    status.bytes += bytes;
                    status.objects_left = status.objects_left.saturating_sub(1);
                });
                Ok(true)
            }
            Answer::Refuse { .. } | Answer::NotStaged => Ok(false),
            other => Err(other.into()),
        }
    }
}
