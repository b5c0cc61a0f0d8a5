//! `fill`: stores a committed version that this drive lacks (protocol.md, "Backfilling"). It never removes anything newer.
//!
//! Minimum ballots do not block it, because the version is already committed. The exception is a drive minimum ballot that has risen since
//! the healer read the key, because the version's tombstone may have been collected since.
//!
//! A backfill may use the reserve, because the other drives of the set may hold delete markers and rewritten versions in theirs.

use crate::acceptor::Acceptor;
use crate::acceptor::accept::{InsertPosition, unfit};
use crate::acceptor::payload::{PayloadLookup, claim_of, inline_bytes};
use crate::format::{Place, mark_bytes};
use crate::mutation::{Mutation, is_on};
use crate::protocol::{Answer, Ballot, Key, Kind, RESERVED_BUCKET, Record};
use crate::space::Claim;
use crate::versions::{Entry, Repair};
use openlake_io::Instant;
use std::rc::Rc;

/// Under what terms a version is filled in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Filling {
    /// The drive's minimum ballot when the healer began to look at the key.
    pub drive_min_ballot: Ballot,
    /// The drive holds the version, and these bytes take the place of its own, which are damaged or a second copy.
    pub replaces: bool,
}

/// What is to be done about a version.
enum Need {
    Nothing,
    /// Held, but perhaps not known to be complete.
    Mark,
    Add,
    Replace(Rc<Entry>),
    Refuse,
}

impl Acceptor {
    /// Takes a committed version, its bytes inline or staged before. `Ack`: held, durably, or something newer is known to be committed.
    /// `Refuse`: look again, the drive's minimum ballot has risen.
    pub async fn fill(self: &Rc<Acceptor>, key: Key, record: Record, filling: Filling) -> Answer {
        if let Some(text) = unfit(&key, &record) {
            return Answer::Failed(text);
        }
        let inline = inline_bytes(&record);
        loop {
            if let Err(answer) = self.index.load(&key).await {
                return answer;
            }
            if let Some(text) = self.health.failure() {
                return Answer::Failed(text);
            }
            if !matches!(self.need_of(&key, record.ballot, filling), Need::Add | Need::Replace(_)) {
                return self.fill_without_bytes(&key, record.ballot, filling).await;
            }
            let removes = record.kind == Kind::Tombstone;
            if !self.index.has_memory(removes) {
                match self.index.await_memory(removes).await {
                    Ok(()) => continue,
                    Err(answer) => return answer,
                }
            }
            let bytes = match &inline {
                Some(bytes) => bytes.clone(),
                None => match self.find_payload(&key, &record, |_| true).await {
                    PayloadLookup::Ready(bytes) => bytes,
                    PayloadLookup::Again => continue,
                    PayloadLookup::Answer(answer) => return answer,
                },
            };
            // Finding the bytes may have taken time.
            if let Err(answer) = self.index.load(&key).await {
                return answer;
            }
            let place = match self.need_of(&key, record.ballot, filling) {
                Need::Add => InsertPosition::Filled,
                Need::Replace(damaged) => InsertPosition::Instead(damaged),
                Need::Nothing | Need::Mark | Need::Refuse => continue,
            };
            let claim = match key.bucket == RESERVED_BUCKET || self.backfilling_of(&key).is_some() {
                true => claim_of(&bytes).min(Claim::Growth),
                false => claim_of(&bytes),
            };
            if !self.capacity.has_room_for(claim) {
                match self.capacity.await_room_for(claim).await {
                    Ok(()) => continue,
                    Err(answer) => return answer,
                }
            }
            match self.append_record(&key, &record, &bytes, place, claim) {
                Err(needed) if needed > self.log.borrow().record_limit_bytes() => {
                    return Answer::Failed(format!("a record of {needed} bytes does not fit into a log batch"));
                }
                Ok(ordinal) => {
                    self.log.wake();
                    let durable = self.log.durable(ordinal).await;
                    self.marks.start_timer();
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
    async fn fill_without_bytes(self: &Rc<Acceptor>, key: &Key, ballot: Ballot, filling: Filling) -> Answer {
        match self.need_of(key, ballot, filling) {
            Need::Refuse => return self.refuse(key).await,
            Need::Mark => {
                self.marks.mark_committed(key, ballot);
                self.marks.start_timer();
            }
            Need::Nothing | Need::Add | Need::Replace(_) => {}
        }
        self.log.all_durable().await.map_or_else(|answer| answer, |()| Answer::Ack)
    }
    fn need_of(&self, key: &Key, ballot: Ballot, filling: Filling) -> Need {
        if self.state.get().drive_min_ballot > filling.drive_min_ballot {
            return Need::Refuse;
        }
        let index = self.index.borrow();
        // A record that was to be replaced and is gone has been deleted meanwhile.
        let lacking = if filling.replaces { Need::Nothing } else { Need::Add };
        let Some(row) = index.get(key) else { return lacking };
        if is_on(Mutation::HealByForce) && row.entries().iter().all(|entry| entry.head.ballot != ballot) {
            return Need::Add;
        }
        let held = row.entries().iter().find(|entry| entry.head.ballot == ballot);
        let committed = row.committed();
        match held {
            Some(held) if filling.replaces && held.is_durable() && !held.replacing.get() => Need::Replace(held.clone()),
            Some(_) if committed < Some(ballot) => Need::Mark,
            Some(_) => Need::Nothing,
            None if committed >= Some(ballot) => Need::Nothing,
            None => lacking,
        }
    }
    /// A filled record was appended: what becomes of it once it is durable.
    pub fn note_filled(&self, entry: &Entry) {
        entry.committed_early.set(true);
        if is_on(Mutation::HealByForce)
            && let Some(row) = self.index.borrow_mut().change(&entry.key)
        {
            row.forget_above(entry.head.ballot);
        }
    }
    /// A sound copy is durable at `place`.
    pub fn note_repaired(&self, repair: &Repair, place: Place, (generation, sequence): (u64, u64), now: Instant) {
        let entry = &repair.entry;
        entry.set_durable(place, now);
        if !self.replace_damaged(repair) {
            entry.leave_row();
            return;
        }
        if let Some(row) = self.index.borrow_mut().change(&entry.key) {
            row.note_generation(generation);
        }
        self.volume.space_mut().add_live(place.segment(), u64::from(entry.total), sequence);
    }
    /// A sound copy is durable: it takes the other one's place, unless that was superseded meanwhile.
    fn replace_damaged(&self, repair: &Repair) -> bool {
        let mut index = self.index.borrow_mut();
        let Some(row) = index.change(&repair.entry.key) else { return false };
        if !row.entries().iter().any(|held| Rc::ptr_eq(held, &repair.replaced)) {
            return false;
        }
        if Some(repair.entry.head.ballot) <= row.committed() {
            repair.entry.settled.set(true);
        }
        let before = row.accept(repair.entry.clone());
        if repair.committed
            && row.committed() == Some(repair.entry.head.ballot)
            && let Some(mark) = row.set_mark(None)
        {
            let bytes = mark_bytes(&repair.entry.key) as u64;
            self.volume.space_mut().remove_live(mark.segment(), bytes);
        }
        drop(index);
        if let Some((before, place)) = before.as_ref().and_then(|entry| Some((entry, entry.place()?))) {
            self.volume.space_mut().remove_live(place.segment(), u64::from(before.total));
            self.reader.forget(place);
        }
        // Readers that name its write id continue with the copy.
        true
    }
}
