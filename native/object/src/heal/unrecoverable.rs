//! Unrecoverable keys: all slots of the set answer, and too few have intact bytes of the newest version. The drive records such keys, and
//! healing continues without them. An entry is dropped when the object is deleted or overwritten.

use crate::body::stripe::{Geometry, shards_needed};
use crate::heal::error::HealError;
use crate::heal::healer::Healer;
use crate::metadata::hex;
use crate::protocol::evaluate::{Finding, Found, evaluate};
use crate::set::operation::Operation;
use crate::set::slot_mask::count;
use futures_util::future::join_all;
use openlake_drive::{Answer, Ballot, Head, Key, KeyState, Request, Want};
use openlake_peer::CallError;
use std::rc::Rc;
use std::time::Duration;

/// What could not be read is read once more after this time: a drive's error may pass.
const SECOND_LOOK: Duration = Duration::from_secs(1);

impl Healer {
    /// The drive's unrecoverable keys as clients name them: bucket, key, and the id of an open upload.
    pub fn unrecoverable_names(&self) -> Vec<String> {
        let buckets = &self.healing.bucket_names;
        let name = |key: Key| {
            let bucket = buckets
                .name_of(key.bucket)
                .unwrap_or_else(|| format!("(bucket {:016x})", key.bucket));
            let object = String::from_utf8_lossy(key.placement_name());
            let upload = key
                .name
                .get(key.placement_name().len() + 1..)
                .and_then(|suffix| suffix.first_chunk::<16>());
            let upload = upload.map_or(String::new(), |id| format!("?uploadId={}", hex(id)));
            format!("{bucket}/{object}{upload}")
        };
        self.drive.unrecoverable().into_iter().map(|(key, _)| name(key)).collect()
    }

    /// Of keys that could not be healed, notes the unrecoverable ones. The drive's knowledge of these stays incomplete up to `unknown`.
    /// Returns the others with their reasons, except those that have moved to another set.
    pub async fn set_apart(&self, failed: Vec<(Key, HealError)>, unknown: Ballot) -> Vec<(Key, HealError)> {
        let (mut found, mut waiting) = (Vec::new(), Vec::new());
        let mut all_answer = true;
        for (key, reason) in failed.into_iter().filter(|(key, _)| !self.has_left(key)) {
            let newest = match all_answer && !matches!(reason, HealError::Own(_)) {
                true => self.unrecoverable_keys(&key).await,
                false => Ok(None),
            };
            // The same slots would be silent for the other keys, and asking takes time.
            all_answer &= newest.is_ok();
            match newest.ok().flatten() {
                Some(newest) => found.push((key, newest.max(unknown))),
                None => waiting.push((key, reason)),
            }
        }
        if found.is_empty() {
            return waiting;
        }
        let why_not = match self.drive.note_unrecoverable(found.clone()).await {
            Ok(true) => return waiting,
            Ok(false) => HealError::Waiting("the list of unrecoverable objects is full: delete some of the listed objects".to_owned()),
            Err(answer) => answer.into(),
        };
        waiting.extend(found.into_iter().map(|(key, _)| (key, why_not.clone())));
        waiting
    }

    /// Forgets unrecoverable keys that were deleted, written again or moved. `tries`: also tries to heal the others.
    pub async fn review_unrecoverable(&self, tries: bool) -> Result<(), HealError> {
        let mut repaired = Vec::new();
        for (key, unknown) in self.drive.unrecoverable() {
            let is_newer = self.own_state(&key).await.is_ok_and(|own| own.committed > Some(unknown));
            if is_newer || self.has_left(&key) || tries && self.is_repaired(&key, unknown).await {
                repaired.push(key);
            }
            if tries {
                // Do not let keys wait that can be healed.
                self.heal_waiting().await;
            }
        }
        Ok(self.drive.forget_unrecoverable(&repaired).await?)
    }

    /// Tries to heal a key like a backfill does, behind a barrier.
    async fn is_repaired(&self, key: &Key, unknown: Ballot) -> bool {
        let drive_min_ballot = self.drive.min_ballot();
        let key_range = self.key_range((key.bucket, key.space), &key.name, self.barrier_of(unknown)).await;
        let Ok(mut key_range) = key_range else { return false };
        match key_range.keys.remove(&key.name) {
            Some(answers) => self.heal_key(key, answers, drive_min_ballot, true).await.is_ok(),
            None => true,
        }
    }

    /// The newest ballot of a key whose bytes are lost. `None`: they can be read. An error: some slot does not answer.
    async fn unrecoverable_keys(&self, key: &Key) -> Result<Option<Ballot>, HealError> {
        let operation = self.operation(key.clone())?;
        let mut answers = self.ask(key).await?;
        answers.push((self.slot.slot, self.own_state(key).await?));
        answers.extend(blank_slots(&operation, &answers).await);
        if answers.len() < operation.quorum.slots() {
            return Err(HealError::Waiting("some slots do not answer".to_owned()));
        }
        let (head, is_lost) = match evaluate(operation.quorum, &answers) {
            Finding::Absent => return Ok(None),
            // Too many drives lost the key to know whether there was something newer.
            Finding::TooFew => (newest_of(&answers), true),
            Finding::Committed(Found { head, holders, .. }) | Finding::InDoubt(Found { head, holders, .. }) => {
                let is_lost = count(holders) < shards_needed(&head);
                (Some(head), is_lost)
            }
        };
        let Some(head) = head else {
            return Ok(Some(Ballot::ZERO));
        };
        // Its writer may still be busy with it.
        let age_ms = self.coordinator.wall_ms().saturating_sub(head.ballot.time_ms());
        if u128::from(age_ms) < 2 * self.coordinator.deadline.as_millis() {
            return Ok(None);
        }
        let is_lost = is_lost || self.lacks_blocks(&operation, &head).await?;
        Ok(is_lost.then_some(head.ballot))
    }

    /// Whether some stripe has too few sound blocks.
    async fn lacks_blocks(&self, operation: &Rc<Operation>, head: &Head) -> Result<bool, HealError> {
        let needed = shards_needed(head);
        for index in 0..Geometry::new(head.coding, head.payload_size).stripes() {
            if self.pace.step(sound_blocks(operation, head, index)).await? < needed {
                self.coordinator.runtime.sleep(SECOND_LOOK).await;
                if sound_blocks(operation, head, index).await? < needed {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}

/// Slots that did not answer because their drive is blank. It may be waiting for this very key to be healed; whatever the old drive knew is
/// lost.
async fn blank_slots(operation: &Rc<Operation>, answers: &[(u8, KeyState)]) -> Vec<(u8, KeyState)> {
    let request = Request::Read {
        key: operation.key.clone(),
        want: Want::Heads,
    };
    let has_answered = |slot: &u8| answers.iter().any(|(answered, _)| answered == slot);
    let silent = operation.slots().filter(|slot| !has_answered(slot));
    let calls = silent.map(|slot| {
        let call = operation.call(slot, request.clone());
        async move { (slot, call.await) }
    });
    let unknown = || KeyState {
        backfilling: Some(Ballot::MAX),
        ..KeyState::default()
    };
    let is_blank = |(slot, result): (u8, Result<Answer, CallError>)| (result == Ok(Answer::Blank)).then(|| (slot, unknown()));
    join_all(calls).await.into_iter().filter_map(is_blank).collect()
}

/// The newest version in the answers.
fn newest_of(answers: &[(u8, KeyState)]) -> Option<Head> {
    let heads = answers.iter().flat_map(|(_, state)| &state.records);
    heads.max_by_key(|head| head.ballot).cloned()
}

/// How many slots have a sound block of a stripe. All slots must answer.
async fn sound_blocks(operation: &Rc<Operation>, head: &Head, index: u64) -> Result<usize, HealError> {
    operation.restart_clock();
    let geometry = Geometry::new(head.coding, head.payload_size);
    let request = Request::Blocks {
        key: operation.key.clone(),
        write_id: head.write_id,
        first: u32::try_from(index).unwrap_or(u32::MAX),
        count: 1,
    };
    let answers = join_all(operation.slots().map(|slot| operation.call(slot, request.clone()))).await;
    let mut sound = 0;
    for (slot, answer) in answers.into_iter().enumerate() {
        let has_block = match answer {
            Ok(Answer::Blocks(shard)) => shard.blocks.first().is_some_and(Option::is_some),
            Ok(Answer::Gone | Answer::Blank) => false,
            Ok(answer) => return Err(format!("slot {slot}: {answer}").into()),
            Err(error) => return Err(format!("slot {slot}: {error:?}").into()),
        };
        // Short objects leave some of the data blocks of their last stripe empty.
        sound += usize::from(has_block || geometry.block_length(slot, index) == 0);
    }
    Ok(sound)
}
