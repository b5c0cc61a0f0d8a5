//! `Accept`: decided and appended in one step, answered when durable (protocol.md, "Accept").

use crate::acceptor::Acceptor;
use crate::acceptor::payload::{PayloadLookup, ShardPayload, inline_bytes};
use crate::format::{Place, RecordParts, RecordType};
use crate::health::background_impact::Foreground;
use crate::index::shared_extents;
use crate::mutation::{Mutation, is_on};
use crate::protocol::{Answer, Ballot, Head, Key, Kind, Record, Shard};
use crate::space::Claim;
use crate::versions::{AcceptDecision, Effect, Entry, Repair, Row};
use openlake_io::Instant;
use std::rc::Rc;

/// Inline payloads are at most this long.
const INLINE_LIMIT_BYTES: usize = 64 << 10;
/// Metadata is at most this long.
pub(crate) const METADATA_LIMIT_BYTES: usize = 16 << 10;
/// Names are at most this long: an S3 key, an upload id, a part number.
const NAME_LIMIT_BYTES: usize = 1024 + 64;

/// Where a record goes.
pub(crate) enum InsertPosition {
    /// On top of all others: just accepted.
    Newest,
    /// A committed version, wherever it belongs.
    Filled,
    /// In place of this one, which is damaged.
    Instead(Rc<Entry>),
}

impl Acceptor {
    /// Accepts a record, or returns why not.
    pub async fn accept(self: &Rc<Acceptor>, key: Key, record: Record) -> Answer {
        if let Some(text) = unfit(&key, &record) {
            return Answer::Failed(text);
        }
        let mut shard = inline_bytes(&record);
        loop {
            if let Err(answer) = self.index.load(&key).await {
                return answer;
            }
            if let Some(text) = self.health.failure() {
                return Answer::Failed(text);
            }
            if let Some(answer) = self.check_clock(&key, record.ballot) {
                return answer;
            }
            let now = self.runtime.now();
            match self.evaluate(&key, &record) {
                // Accepting it would get the lease holder's accept refused.
                AcceptDecision::Accept if record.base.is_none() && self.contention.is_anothers(&key, record.ballot, now) => {
                    return Answer::ResolveFirst;
                }
                AcceptDecision::Accept => {}
                AcceptDecision::Duplicate => return self.log.all_durable().await.map_or_else(|answer| answer, |()| Answer::Ack),
                AcceptDecision::Refuse => {
                    self.contention.note_refusal(&key, now);
                    self.contention.note_accept(&key, record.ballot, now);
                    return self.refuse(&key).await;
                }
                AcceptDecision::ResolveFirst => {
                    self.contention.note_refusal(&key, now);
                    return Answer::ResolveFirst;
                }
            }
            if !self.index.has_memory(record.kind == Kind::Tombstone) {
                match self.index.await_memory(record.kind == Kind::Tombstone).await {
                    Ok(()) => continue,
                    Err(answer) => return answer,
                }
            }
            if shard.is_none() || shard.as_ref().is_some_and(|bytes| bytes.extents.is_some()) {
                let acceptable = |acceptor: &Acceptor| matches!(acceptor.evaluate(&key, &record), AcceptDecision::Accept);
                match Box::pin(self.find_payload(&key, &record, acceptable)).await {
                    PayloadLookup::Ready(ready) => shard = Some(ready),
                    PayloadLookup::Again => continue,
                    PayloadLookup::Answer(answer) => return answer,
                }
            }
            let Some(bytes) = &shard else { return Answer::NotStaged };
            let claim = self.claim_for(&key, &record, bytes);
            if !self.capacity.has_room_for(claim) {
                match self.capacity.await_room_for(claim).await {
                    Ok(()) => continue,
                    Err(answer) => return answer,
                }
            }
            match self.append_record(&key, &record, bytes, InsertPosition::Newest, claim) {
                Err(needed) if needed > self.log.borrow().record_limit_bytes() => {
                    return Answer::Failed(format!("a record of {needed} bytes does not fit into a log batch"));
                }
                Ok(ordinal) => {
                    self.contention.note_accept(&key, record.ballot, self.runtime.now());
                    self.log.wake();
                    if is_on(Mutation::EarlyAcknowledge) {
                        return Answer::Ack;
                    }
                    let wait = self.health.impact.begin(self.runtime.now());
                    let durable = self.log.durable(ordinal).await;
                    self.health.impact.end(Foreground::DurableWrite, wait, self.runtime.now());
                    return durable.map_or_else(|answer| answer, |()| Answer::Ack);
                }
                Err(needed) => {
                    if let Err(answer) = self.capacity.await_log_room(needed, claim).await {
                        return answer;
                    }
                }
            }
        }
    }
    fn evaluate(&self, key: &Key, record: &Record) -> AcceptDecision {
        let min_ballot = self.min_ballot_without_row(key);
        match self.index.borrow().get(key) {
            Some(row) => row.evaluate_accept(min_ballot, record),
            None => Row::default().evaluate_accept(min_ballot, record),
        }
    }
    /// Appends atomically with the decision: there is no await in between. `Err`: the bytes that need room first.
    pub fn append_record(
        &self,
        key: &Key,
        record: &Record,
        bytes: &ShardPayload,
        position: InsertPosition,
        claim: Claim,
    ) -> Result<u64, usize> {
        let kind = match (record.kind, &bytes.extents) {
            (Kind::Tombstone, _) => RecordType::Delete,
            (Kind::Data, Some(_)) => RecordType::Bulk,
            (Kind::Data, None) => RecordType::Inline,
        };
        let may_roll = self.capacity.may_roll(claim);
        let mut index = self.index.borrow_mut();
        let key = index.own_key(key);
        if let Some(extents) = &bytes.extents {
            // Space taken in steps may reach behind the shard's end.
            let granule = u64::from(self.io.geometry().granule_bytes);
            extents.trim(bytes.shard_length.div_ceil(granule));
        }
        let extents = bytes.extents.as_ref().map(|extents| extents.to_vec()).unwrap_or_default();
        let of_row = |row: &Row| shared_extents(row.entries(), &extents);
        let set = bytes
            .extents
            .as_ref()
            .map(|set| index.get(&key).and_then(of_row).unwrap_or_else(|| set.clone()));
        let head = Head::of(record, kind != RecordType::Bulk);
        let mut entry = Entry::pending(key.clone(), head, bytes.shard_length, set);
        let committed = match &position {
            InsertPosition::Instead(damaged) => index.get(&key).and_then(|row| row.committed()) == Some(damaged.head.ballot),
            InsertPosition::Newest | InsertPosition::Filled => false,
        };
        let parts = RecordParts {
            key: &key,
            kind,
            head: &entry.head,
            shard_length: bytes.shard_length,
            extents: &extents,
            checksums: &bytes.checksums,
            payload: &bytes.payload,
            committed,
            shared: entry.shared,
        };
        let (total, tail_offset) = (parts.encoded_bytes(), parts.tail_offset());
        let mut log = self.log.borrow_mut();
        if !log.has_room(total, may_roll) {
            return Err(total);
        }
        let salt = self.log.seed.salt;
        let appended = log.append(total, |target| parts.encode(target, salt));
        let Ok(ordinal) = appended else { return Err(total) };
        (entry.total, entry.tail_offset, entry.payload) = (total as u32, tail_offset as u32, bytes.payload.len() as u32);
        let entry = Rc::new(entry);
        if let InsertPosition::Instead(replaced) = position {
            replaced.replacing.set(true);
            log.set_last_effect(
                total,
                Effect::Repaired(Repair {
                    entry,
                    replaced,
                    committed,
                }),
            );
            self.volume.forget_staged(record.write_id);
            return Ok(ordinal);
        }
        log.set_last_effect(total, Effect::Accepted(entry.clone()));
        self.note_record(record.ballot);
        let filled = matches!(position, InsertPosition::Filled).then(|| entry.clone());
        let row = index.get_or_insert(key.clone());
        if let Some(promised) = self.promises.borrow_mut().remove(&entry.key) {
            row.raise_min_ballot(promised);
        }
        row.accept(entry);
        if bytes.extents.is_some() {
            self.volume.forget_staged(record.write_id);
        }
        index.evict(Some(&key));
        drop(index);
        if let Some(entry) = filled {
            self.note_filled(&entry);
        }
        Ok(ordinal)
    }
    /// `MarkCommitted`: the version is committed, or none at this ballot ever will be.
    pub async fn commit(&self, key: &Key, ballot: Ballot) -> Answer {
        if let Err(answer) = self.index.load(key).await {
            return answer;
        }
        self.commit_loaded(key, ballot)
    }
    /// The same without waiting. `None`: the row has to be loaded first.
    pub fn commit_in_memory(&self, key: &Key, ballot: Ballot) -> Option<Answer> {
        let is_resident = self.index.borrow().is_resident(key);
        is_resident.then(|| self.commit_loaded(key, ballot))
    }
    fn commit_loaded(&self, key: &Key, ballot: Ballot) -> Answer {
        self.marks.mark_committed(key, ballot);
        self.contention.give_up(key, ballot);
        self.marks.start_timer();
        Answer::Nothing
    }
    /// An accepted version is durable at `place`. False: something newer was marked as committed meanwhile, which supersedes it.
    pub fn note_accepted(&self, entry: &Rc<Entry>, place: Place, (generation, sequence): (u64, u64), now: Instant) -> bool {
        let is_held = self.index.borrow_mut().change(&entry.key).is_some_and(|row| {
            row.note_generation(generation);
            row.entries().iter().any(|held| Rc::ptr_eq(held, entry))
        });
        entry.set_durable(place, now);
        if !is_held {
            entry.leave_row();
            return false;
        }
        self.volume.space_mut().add_live(place.segment(), u64::from(entry.total), sequence);
        true
    }
}

/// Why a record cannot be stored whatever the state, if so.
pub(crate) fn unfit(key: &Key, record: &Record) -> Option<String> {
    let payload = match &record.shard {
        Shard::Inline(payload) | Shard::Copied(payload) => payload.len(),
        _ => 0,
    };
    if payload > INLINE_LIMIT_BYTES {
        return Some(format!(
            "an inline shard holds at most {INLINE_LIMIT_BYTES} bytes, this one has {payload}"
        ));
    }
    if record.metadata.len() > METADATA_LIMIT_BYTES {
        return Some(format!(
            "metadata holds at most {METADATA_LIMIT_BYTES} bytes, this one has {}",
            record.metadata.len()
        ));
    }
    if key.name.len() > NAME_LIMIT_BYTES {
        return Some(format!(
            "a name has at most {NAME_LIMIT_BYTES} bytes, this one has {}",
            key.name.len()
        ));
    }
    if !matches!(record.coding.block_shift, 0 | 9..=30) {
        return Some(format!("block shift {} is neither 0 nor within 9 to 30", record.coding.block_shift));
    }
    let bytes_on_tombstone = record.kind == Kind::Tombstone && !matches!(record.shard, Shard::None | Shard::Held);
    bytes_on_tombstone.then(|| "a tombstone must have no payload".to_owned())
}
