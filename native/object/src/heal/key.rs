//! Heals one key: writes the set's committed version to the drive that lacks it.

use crate::body::stripe::Geometry;
use crate::heal::error::HealError;
use crate::heal::healer::Healer;
use crate::protocol::evaluate::{Finding, evaluate};
use crate::protocol::proposal::Proposal;
use crate::read::resolve::resolve;
use crate::set::slot_mask::{SlotMask, bit, count};
use futures_util::future::join_all;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Answer, Ballot, Filling, Head, Key, KeyState, Request, Shard, Want};

/// How often a key may change while it is being healed.
const ROUNDS: u32 = 6;

impl Healer {
    /// Asks the others for a key, and heals it. `replaces`: the drive's own bytes of it are damaged.
    pub async fn heal_asking(&self, key: &Key, replaces: bool) -> Result<(), HealError> {
        let drive_min_ballot = self.drive.min_ballot();
        let answers = self.pace.step(self.ask(key)).await?;
        self.heal_key(key, answers, drive_min_ballot, replaces).await
    }

    /// What the other drives know of a key. At least M of them must answer.
    pub async fn ask(&self, key: &Key) -> Result<Vec<(u8, KeyState)>, HealError> {
        let operation = self.operation(key.clone())?;
        let calls = self.others(operation.quorum).map(|slot| {
            let request = Request::Read {
                key: key.clone(),
                want: Want::Heads,
            };
            let call = operation.call(slot, request);
            async move { (slot, call.await) }
        });
        let mut answers = Vec::new();
        for (slot, result) in join_all(calls).await {
            if let Ok(Answer::State { state, .. }) = result {
                answers.push((slot, state));
            }
        }
        let (had, needed) = (answers.len(), operation.quorum.read());
        if had < needed {
            let all = operation.quorum.slots() - 1;
            return Err(format!("{had} of {all} other slots of set {} answered, {needed} needed", self.slot.set).into());
        }
        Ok(answers)
    }

    /// What the drive itself knows of a key.
    pub async fn own_state(&self, key: &Key) -> Result<KeyState, HealError> {
        let request = Request::Read {
            key: key.clone(),
            want: Want::Heads,
        };
        self.pace.note_own(1);
        match self.drive.handle(request).await {
            Answer::State { state, .. } => Ok(state),
            other => Err(other.into()),
        }
    }

    /// Gives the drive the committed version that `answers` and its own state show. `drive_min_ballot`: the drive's minimum ballot before
    /// the others were asked.
    pub async fn heal_key(
        &self,
        key: &Key,
        mut answers: Vec<(u8, KeyState)>,
        mut drive_min_ballot: Ballot,
        replaces: bool,
    ) -> Result<(), HealError> {
        for round in 0..ROUNDS {
            let operation = self.operation(key.clone())?;
            if round > 0 {
                operation.back_off(round).await;
                drive_min_ballot = self.drive.min_ballot();
                answers = self.pace.step(self.ask(key)).await?;
            }
            let own = self.pace.step(self.own_state(key)).await?;
            let finding = {
                let states = answers.iter().map(|(slot, state)| (*slot, state));
                let states: Vec<(u8, &KeyState)> = states.chain([(self.slot.slot, &own)]).collect();
                evaluate(operation.quorum, &states)
            };
            let found = match finding {
                Finding::Absent => None,
                Finding::Committed(found) => Some((found.head, found.holders)),
                // A mutation ignores whatever came later.
                Finding::InDoubt(_) | Finding::TooFew if is_on(Mutation::HealBeforeAdoption) => None,
                Finding::InDoubt(_) | Finding::TooFew => {
                    let resolved = resolve(&operation).await?;
                    resolved.map(|located| (located.head, located.holders))
                }
            };
            let Some((head, holders)) = found else { return Ok(()) };
            let own = self.own_state(key).await?;
            match self.bring_up(&head, key, holders, &own, drive_min_ballot, replaces).await {
                Ok(true) => return Ok(()),
                Ok(false) | Err(HealError::Overwritten) => {}
                Err(error) => return Err(error),
            }
        }
        Err(format!("key '{}' was overwritten during every attempt", key.name.escape_ascii()).into())
    }

    /// Makes the drive hold the committed version of `head`. False: look again.
    async fn bring_up(
        &self,
        head: &Head,
        key: &Key,
        holders: SlotMask,
        own: &KeyState,
        drive_min_ballot: Ballot,
        replaces: bool,
    ) -> Result<bool, HealError> {
        let slot = self.slot.slot;
        let held = own.records.iter().any(|record| record.ballot == head.ballot);
        if own.committed > Some(head.ballot) {
            return Ok(true);
        }
        let others = holders & !bit(slot);
        let sound = count(others) + usize::from(held && !replaces);
        self.report(|status| {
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
                self.drive.handle(Request::MarkCommitted { key: key.clone(), ballot }).await;
            }
            return Ok(true);
        }
        let same_bytes = |record: &Head| record.write_id == head.write_id && record.coding == head.coding && record.slot == slot;
        let shard = if !replaces && !held && own.records.iter().any(same_bytes) {
            Shard::Held
        } else {
            self.rebuild(key, head, others).await?
        };
        let proposal = Proposal::of_head(head, vec![Some(shard.clone()); usize::from(slot) + 1]);
        let Some(record) = proposal.record(slot, false) else {
            return Ok(false);
        };
        let filling = Filling {
            drive_min_ballot,
            replaces: replaces && held,
        };
        let answer = self.pace.step(self.drive.fill(key.clone(), record, filling)).await;
        if !matches!(answer, Answer::Ack) && matches!(shard, Shard::Staged { .. }) {
            self.drive.discard_staged(head.write_id);
        }
        match answer {
            Answer::Ack => {
                let bytes = Geometry::new(head.coding, head.payload_size).shard_length(usize::from(slot));
                self.report(|status| {
                    status.objects += 1;
                    status.bytes += if matches!(shard, Shard::None) { 0 } else { bytes };
                });
                Ok(true)
            }
            Answer::Refuse { .. } | Answer::NotStaged => Ok(false),
            other => Err(other.into()),
        }
    }
}
