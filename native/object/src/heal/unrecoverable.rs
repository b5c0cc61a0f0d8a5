//! Unrecoverable keys: all slots of the set answer, and too few have intact bytes of the newest version. The drive records such keys, and
//! healing continues without them. Records that are marked as lost need no healing, and are only listed with them. An entry is dropped when
//! its version is deleted or overwritten. Before replacements make a key unresolvable, its record is replaced by a marked one.

use crate::body::stripe::geometry_of;
use crate::heal::barrier::barrier_of;
use crate::heal::error::HealError;
use crate::heal::healer::Healer;
use crate::heal::scrub::scrub_row;
use crate::heal::walk::{ask_others, key_range};
use crate::metadata::lost::loss_mark;
use crate::metadata::version_id::VersionId;
use crate::multipart::part::upload_of;
use crate::read::loss::{Newest, SECOND_LOOK, find_unresolvable, is_recent, lacks_blocks};
use crate::set::noncurrent_key::{noncurrent_key, noncurrent_version_of};
use crate::set::operation::Operation;
use crate::write::duplicates::Candidates;
use crate::write::transfer::transfer;
use futures_util::future::join_all;
use openlake_checksum::hex;
use openlake_drive::{Answer, Ballot, Head, Key, KeyState, Request, Space, Want};
use openlake_peer::CallError;
use std::rc::Rc;

/// Of 16 KiB each.
const MAX_PAGES: usize = 64;
/// The most marked records that a drive lists. Each is looked up in every step of its healer.
const MAX_MARKED: usize = 4096;

impl Healer {
    /// The drive's unrecoverable keys as clients name them: bucket, key, and the ID of a noncurrent version or of a part's upload.
    pub fn unrecoverable_names(&self) -> Vec<String> {
        let buckets = &self.context.healing.bucket_names;
        let name = |key: Key| {
            let bucket = buckets
                .name_of(key.bucket)
                .unwrap_or_else(|| format!("(bucket {:016x})", key.bucket));
            let query = match key.space {
                Space::Object => None,
                Space::Version => noncurrent_version_of(&key.name).map(|(_, id)| format!("?versionId={id}")),
                Space::Upload | Space::Part => upload_of(&key.name, key.space).map(|(_, id)| format!("?uploadId={}", hex(&id))),
            };
            let object = String::from_utf8_lossy(key.placement_name());
            format!("{bucket}/{object}{}", query.unwrap_or_default())
        };
        let mut keys = self.marked.borrow().clone();
        keys.extend(self.context.drive.unrecoverable().into_iter().map(|(key, _)| key));
        keys.into_iter().map(name).collect()
    }

    /// Lists a key if this record of it is marked as lost.
    pub fn note_if_marked(&self, head: &Head, key: impl FnOnce() -> Key) {
        if loss_mark(&head.metadata).is_some() && self.marked.borrow().len() < MAX_MARKED {
            self.marked.borrow_mut().insert(key().to_own());
        }
    }

    /// Of keys that could not be healed, notes the unrecoverable ones. The drive's knowledge of these stays incomplete up to `unknown`.
    /// Returns the others with their reasons, except those that have moved to another set.
    pub async fn set_apart(&self, failed: Vec<(Key, HealError)>, unknown: Ballot) -> Vec<(Key, HealError)> {
        let (mut found, mut waiting) = (Vec::new(), Vec::new());
        let mut all_answer = true;
        for (key, reason) in failed.into_iter().filter(|(key, _)| !self.context.has_left(key)) {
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
        let noted = self.context.drive.note_unrecoverable(found.clone(), MAX_PAGES).await;
        // A backfill may take hours.
        let names = self.unrecoverable_names();
        self.context.report(|status| status.unrecoverable = names);
        for (key, _) in &found {
            self.keep_resolvable(key).await;
        }
        let why_not = match noted {
            Ok(true) => return waiting,
            Ok(false) => HealError::Waiting("the list of unrecoverable objects is full: delete some of the listed objects".to_owned()),
            Err(answer) => answer.into(),
        };
        let listed = self.context.drive.unrecoverable();
        found.retain(|(key, unknown)| !listed.iter().any(|(known, up_to)| known == key && up_to >= unknown));
        waiting.extend(found.into_iter().map(|(key, _)| (key, why_not.clone())));
        waiting
    }

    /// Forgets unrecoverable keys that were deleted, written again or moved. `tries`: also tries to heal the others.
    pub async fn review_unrecoverable(&self, tries: bool) -> Result<(), HealError> {
        let marked = self.marked.borrow().clone();
        let was_full = marked.len() == MAX_MARKED;
        for key in marked {
            let is_unmarked = |own: KeyState| own.records.iter().all(|head| loss_mark(&head.metadata).is_none());
            if self.context.has_left(&key) || self.context.state_of(&key).await.is_ok_and(is_unmarked) {
                self.marked.borrow_mut().remove(&key);
            }
        }
        if was_full && self.marked.borrow().len() < MAX_MARKED {
            // A comparison finds those for which there was no room.
            self.context.drive.note_lost();
        }
        let (mut repaired, mut replaced) = (Vec::new(), Vec::new());
        for (key, unknown) in self.context.drive.unrecoverable() {
            let own = self.context.state_of(&key).await.unwrap_or_default();
            if own.committed > Some(unknown) {
                own.records.iter().for_each(|head| self.note_if_marked(head, || key.clone()));
                replaced.push((key.clone(), unknown));
                repaired.push(key);
            } else if self.context.has_left(&key) || tries && self.is_repaired(&key, unknown).await {
                repaired.push(key);
            } else if tries {
                self.keep_resolvable(&key).await;
            }
            if tries {
                // Do not let keys wait that can be healed.
                self.heal_waiting().await;
            }
        }
        self.context.drive.forget_unrecoverable(&repaired).await?;
        for (key, unknown) in replaced {
            self.scrub_successors(&key, unknown).await;
        }
        Ok(())
    }

    /// Re-proposes a version without its payload, which every drive can store. If that fails, the next comparison tries again.
    async fn keep_resolvable(&self, key: &Key) {
        let (Ok(source), Ok(target)) = (self.context.operation(key.clone()), self.context.operation(key.clone())) else {
            return;
        };
        if let Some(marked) = Box::pin(find_unresolvable(&source)).await {
            let _ = Box::pin(transfer(&source, marked, &target, &Candidates::default(), None)).await;
        }
    }

    /// Scrubs the records that may share the damaged shards of a replaced one: that with new tags or a new lock, and that of the version
    /// once it is noncurrent. It is the youngest version up to `unknown`.
    async fn scrub_successors(&self, key: &Key, unknown: Ballot) {
        let noncurrent = [VersionId::Null, VersionId::Named(unknown)].map(|id| noncurrent_key(key, id));
        let noncurrent = noncurrent.into_iter().filter(|_| key.space == Space::Object);
        for Key { bucket, space, name } in std::iter::once(key.clone()).chain(noncurrent) {
            if let Ok((rows, _)) = self.context.rows((bucket, space), &name, 1).await
                && let Some(row) = rows.first()
                && Key::new(bucket, space, row.name.clone()).placement_name() == key.placement_name()
            {
                scrub_row(&self.context, (bucket, space), row).await;
            }
        }
    }

    /// Tries to heal a key like a backfill does, behind a barrier.
    async fn is_repaired(&self, key: &Key, unknown: Ballot) -> bool {
        let drive_min_ballot = self.context.drive.min_ballot();
        let key_range = key_range(&self.context, (key.bucket, key.space), &key.name, barrier_of(unknown)).await;
        let Ok(mut key_range) = key_range else { return false };
        match key_range.keys.remove(&key.name) {
            Some(answers) => self.heal_key(key, answers, drive_min_ballot, true).await.is_ok(),
            None => true,
        }
    }

    /// The newest ballot of a key whose bytes are lost. `None`: they can be read. An error: some slot does not answer.
    async fn unrecoverable_keys(&self, key: &Key) -> Result<Option<Ballot>, HealError> {
        let operation = self.context.operation(key.clone())?;
        let mut answers = ask_others(&self.context, key).await?;
        answers.push((self.context.slot.slot, self.context.state_of(key).await?));
        answers.extend(blank_slots(&operation, &answers).await);
        if answers.len() < operation.quorum.slots() {
            return Err(HealError::Waiting("some slots do not answer".to_owned()));
        }
        let Some(Newest { head, lacks_shards, .. }) = Newest::of(&operation, &answers) else {
            return Ok(None);
        };
        let Some(head) = head else {
            return Ok(Some(Ballot::ZERO));
        };
        let is_lost = !is_recent(&operation, &head) && (lacks_shards || self.has_lost_stripe(&operation, &head).await?);
        Ok(is_lost.then_some(head.ballot))
    }

    async fn has_lost_stripe(&self, operation: &Rc<Operation>, head: &Head) -> Result<bool, HealError> {
        for index in 0..geometry_of(head.coding, head.payload_size).stripes() {
            if self.context.pace.step(lacks_blocks(operation, head, index)).await? {
                self.context.coordinator.runtime.sleep(SECOND_LOOK).await;
                if lacks_blocks(operation, head, index).await? {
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
