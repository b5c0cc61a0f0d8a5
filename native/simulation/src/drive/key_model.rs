//! What a drive has reported of one key so far, and what it must therefore report later (protocol.md, "Acceptor state").
//!
//! The model does not know what the drive decided on requests that were never answered: such a record may be held or not, until the drive
//! reports it, and then permanently. All else is exact: which records it lists, under which head, its commit mark and its minimum ballot.

use super::payload::Payload;
use openlake_drive::{Ballot, Head, KeyState, Kind, Record, Shard};
use openlake_io::Instant;
use std::collections::{BTreeMap, BTreeSet};

/// What became of a record that was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// Held or not.
    Open,
    /// Acknowledged, or reported.
    Held,
    /// Refused, or found missing when nothing was in flight: must never appear, unless it is sent again.
    Never,
}

/// A record that was sent.
#[derive(Clone, Debug)]
pub struct Attempt {
    pub record: Record,
    pub payload: Payload,
    pub fate: Fate,
    /// Requests in flight or without a final answer.
    pub unanswered: u32,
}

/// A promise that was given, with what it listed.
#[derive(Clone, Debug)]
struct Promise {
    ballot: Ballot,
    listed: BTreeSet<Ballot>,
    committed: Option<Ballot>,
}

/// What was known when a request was made; its answer must not fall behind that.
#[derive(Clone, Debug, Default)]
pub struct Before {
    pub held: Vec<Ballot>,
    pub committed: Option<Ballot>,
    pub min_ballot: Ballot,
    /// Everything up to this was dropped for good.
    dropped: Option<Ballot>,
}

/// Further promises are covered by the minimum ballot.
const PROMISES_KEPT: usize = 16;

/// The model of one key.
#[derive(Clone, Debug, Default)]
pub struct KeyModel {
    pub attempts: BTreeMap<Ballot, Attempt>,
    /// Ballots that were sent as committed.
    marks: BTreeSet<Ballot>,
    /// Highest commit mark reported in this life.
    pub committed: Option<Ballot>,
    /// Highest mark that survives any end.
    durable_committed: Option<Ballot>,
    /// Marks that took effect in this life, and when.
    marked: Vec<(Ballot, Instant)>,
    promises: Vec<Promise>,
    /// Tombstones up to this one may be collected; whether they are gone yet is unknown.
    going: Option<Ballot>,
    /// Up to this, nothing is held any more.
    dropped: Option<Ballot>,
    /// Highest minimum ballot reported by a promise, a refusal or an acknowledgement. Others are hints: they may rest on what is not
    /// durable yet.
    pub min_ballot: Ballot,
    /// The device is unfaithful, so the drive may have lost anything; it still must not report what was never sent.
    pub is_doubtful: bool,
}

impl KeyModel {
    /// A key that nothing is known of.
    pub fn new(is_doubtful: bool) -> KeyModel {
        KeyModel {
            is_doubtful,
            ..KeyModel::default()
        }
    }
    /// What is known now.
    pub fn before(&self) -> Before {
        let held = self.attempts.iter().filter(|(_, attempt)| attempt.fate == Fate::Held);
        Before {
            held: held
                .map(|(ballot, _)| *ballot)
                .filter(|ballot| Some(*ballot) >= self.committed)
                .collect(),
            committed: self.committed,
            min_ballot: self.min_ballot,
            dropped: self.dropped,
        }
    }
    /// The tombstone that is all the drive holds, as far as is known.
    pub fn collectable(&self) -> Option<Ballot> {
        let (ballot, attempt) = self.attempts.iter().rfind(|(_, attempt)| attempt.fate == Fate::Held)?;
        (attempt.record.kind == Kind::Tombstone && self.marks.contains(ballot)).then_some(*ballot)
    }
    /// Collection of a tombstone is requested.
    pub fn drop_sent(&mut self, ballot: Ballot) {
        self.going = self.going.max(Some(ballot));
    }
    /// It is gone.
    pub fn drop_done(&mut self, ballot: Ballot) {
        self.dropped = self.dropped.max(Some(ballot));
        self.min_ballot = self.min_ballot.max(ballot);
    }
    /// Whether a version may be gone because collection of its key's tombstone was requested.
    pub fn may_be_gone(&self, ballot: Ballot) -> bool {
        self.going >= Some(ballot)
    }
    /// A record goes out, for the first time or again.
    pub fn sent(&mut self, record: &Record, payload: Payload) {
        let attempt = self.attempts.entry(record.ballot).or_insert_with(|| Attempt {
            record: record.clone(),
            payload,
            fate: Fate::Open,
            unanswered: 0,
        });
        attempt.unanswered += 1;
        if attempt.fate == Fate::Never {
            attempt.fate = Fate::Open;
        }
    }
    /// The final answer to a record was that it was not taken.
    pub fn not_taken(&mut self, ballot: Ballot) {
        if let Some(attempt) = self.attempts.get_mut(&ballot) {
            attempt.unanswered = attempt.unanswered.saturating_sub(1);
            if attempt.unanswered == 0 && attempt.fate == Fate::Open {
                attempt.fate = Fate::Never;
            }
        }
    }
    /// The record was acknowledged.
    ///
    /// # Errors
    /// A promise forbade it.
    pub fn acknowledged(&mut self, ballot: Ballot, before: &Before, is_first: bool) -> Result<(), String> {
        let attempt = self.attempts.get_mut(&ballot).ok_or("an acknowledgement of what was never sent")?;
        attempt.unanswered = attempt.unanswered.saturating_sub(1);
        attempt.fate = Fate::Held;
        if self.is_doubtful {
            return Ok(());
        }
        if before.dropped >= Some(ballot) {
            return Err(format!("{ballot} was acknowledged after the tombstone above it had been collected"));
        }
        let forbidding = self
            .promises
            .iter()
            .find(|promise| ballot < promise.ballot && !promise.listed.contains(&ballot) && promise.committed <= Some(ballot));
        if let Some(promise) = forbidding {
            return Err(format!("{ballot} was acknowledged, but {} was promised without it", promise.ballot));
        }
        if is_first && ballot < before.min_ballot {
            return Err(format!("{ballot} was accepted below min_ballot {}", before.min_ballot));
        }
        self.min_ballot = self.min_ballot.max(ballot);
        Ok(())
    }
    /// `ballot` was refused, with this minimum ballot and commit mark.
    ///
    /// # Errors
    /// It had to be taken, or was held.
    pub fn refused(&mut self, ballot: Ballot, before: &Before, min_ballot: Ballot, committed: Option<Ballot>) -> Result<(), String> {
        if self.is_doubtful {
            return Ok(());
        }
        if ballot >= min_ballot && committed < Some(ballot) {
            return Err(format!(
                "{ballot} was refused for min_ballot {min_ballot} and the mark {committed:?}"
            ));
        }
        self.check_mark(before, committed)?;
        self.check_min_ballot(before, min_ballot)?;
        if before.held.contains(&ballot) && committed <= Some(ballot) && !self.may_be_gone(ballot) {
            return Err(format!("{ballot} was refused, but is held (mark {committed:?})"));
        }
        self.min_ballot = self.min_ballot.max(min_ballot);
        Ok(())
    }
    /// A promise was given.
    ///
    /// # Errors
    /// It was forbidden, or says something wrong.
    pub fn promised(&mut self, ballot: Ballot, before: &Before, state: &KeyState) -> Result<(), String> {
        if ballot < before.min_ballot && !self.is_doubtful {
            return Err(format!("{ballot} was promised below min_ballot {}", before.min_ballot));
        }
        self.reported(before, state)?;
        self.min_ballot = self.min_ballot.max(ballot);
        if self.promises.len() == PROMISES_KEPT {
            self.promises.remove(0);
        }
        self.promises.push(Promise {
            ballot,
            listed: state.records.iter().map(|head| head.ballot).collect(),
            committed: state.committed,
        });
        Ok(())
    }
    /// `committed(ballot)` goes out.
    pub fn mark_sent(&mut self, ballot: Ballot, now: Instant) {
        self.marks.insert(ballot);
        if self.attempts.get(&ballot).is_some_and(|attempt| attempt.fate == Fate::Held) {
            self.marked.push((ballot, now));
        }
    }

    /// The drive lists what it holds.
    ///
    /// # Errors
    /// What is wrong with the list.
    pub fn reported(&mut self, before: &Before, state: &KeyState) -> Result<(), String> {
        let reported: Vec<Ballot> = state.records.iter().map(|head| head.ballot).collect();
        if !reported.is_sorted_by(|newer, older| newer > older) {
            return Err(format!("the records are not listed newest first: {reported:?}"));
        }
        // The promise for a collected key is stored outside the rows, where a read does not look.
        if self.going.is_none() {
            self.check_min_ballot(before, state.min_ballot)?;
        }
        self.check_mark(before, state.committed)?;
        if state.committed.is_some_and(|committed| reported.last() != Some(&committed)) && !self.is_doubtful {
            return Err(format!("the mark is {:?}, the records are {reported:?}", state.committed));
        }
        for head in &state.records {
            let attempt = self.attempts.get(&head.ballot).ok_or(format!("{} was never sent", head.ballot))?;
            if attempt.fate == Fate::Never && !self.is_doubtful {
                return Err(format!("{} was refused or lost, and is listed", head.ballot));
            }
            if before.dropped >= Some(head.ballot) && !self.is_doubtful {
                return Err(format!("{} is back, though {:?} had been collected", head.ballot, before.dropped));
            }
            check_head(attempt, head).map_err(|text| format!("the head of {}: {text}", head.ballot))?;
        }
        let missing = |ballot: &&Ballot| Some(**ballot) >= state.committed && !reported.contains(ballot) && !self.may_be_gone(**ballot);
        if let Some(missing) = before.held.iter().find(missing).filter(|_| !self.is_doubtful) {
            return Err(format!(
                "{missing} was acknowledged or reported, and is missing: {reported:?}, mark {:?}, unknown up to {:?}",
                state.committed, state.backfilling
            ));
        }
        for ballot in reported {
            if let Some(attempt) = self.attempts.get_mut(&ballot) {
                attempt.fate = Fate::Held;
            }
        }
        self.committed = self.committed.max(state.committed);
        Ok(())
    }
    /// The minimum ballot never decreases within a life. An unfaithful device may lose a promise with the last batch of a life, without a
    /// trace.
    fn check_min_ballot(&self, before: &Before, min_ballot: Ballot) -> Result<(), String> {
        (min_ballot >= before.min_ballot)
            .then_some(())
            .ok_or(format!("min_ballot fell from {} to {min_ballot}", before.min_ballot))
    }
    fn check_mark(&self, before: &Before, committed: Option<Ballot>) -> Result<(), String> {
        if committed.is_some_and(|committed| !self.marks.contains(&committed)) && !self.is_doubtful {
            return Err(format!("{committed:?} was never committed"));
        }
        (committed >= before.committed || self.is_doubtful || self.going >= before.committed)
            .then_some(())
            .ok_or(format!("the mark fell from {:?} to {committed:?}", before.committed))
    }

    /// A life has ended. `lived_until`: marks older than the time that the drive has for them are durable, if all went well.
    pub fn end_life(&mut self, marks_durable_before: Option<Instant>) {
        for (ballot, at) in self.marked.drain(..) {
            if marks_durable_before.is_some_and(|limit| at < limit) {
                self.durable_committed = self.durable_committed.max(Some(ballot));
            }
        }
        self.committed = self.durable_committed;
    }
    /// The drive's first report in a new life, with nothing in flight: from now on this is the final state of its previous life.
    ///
    /// # Errors
    /// What cannot be.
    pub fn recovered(&mut self, state: &KeyState) -> Result<(), String> {
        if self.is_doubtful {
            self.min_ballot = self.min_ballot.min(state.min_ballot);
        }
        let before = self.before();
        let result = self.reported(&before, state);
        self.durable_committed = self.durable_committed.max(state.committed);
        self.min_ballot = self.min_ballot.max(state.min_ballot);
        if self.going.is_some() && !state.records.iter().any(|head| Some(head.ballot) <= self.going) {
            self.dropped = self.going;
        }
        for (ballot, attempt) in &mut self.attempts {
            attempt.unanswered = 0;
            if !state.records.iter().any(|head| head.ballot == *ballot) && (attempt.fate == Fate::Open || self.is_doubtful) {
                attempt.fate = Fate::Never;
            }
        }
        result
    }
    /// Whether a version above this one was sent as committed, so that this one may be dropped any time.
    pub fn was_marked_above(&self, ballot: Ballot) -> bool {
        self.marks.last() > Some(&ballot)
    }
    /// Records that may be held in addition to those known to be complete.
    pub fn uncommitted(&self) -> usize {
        let uncommitted = |(ballot, attempt): &(&Ballot, &Attempt)| attempt.fate != Fate::Never && Some(**ballot) > self.committed;
        self.attempts.iter().filter(uncommitted).count()
    }
}

/// Whether a head matches what was sent.
fn check_head(attempt: &Attempt, head: &Head) -> Result<(), String> {
    let sent = &attempt.record;
    let is_inline = match sent.shard {
        Shard::None | Shard::Inline(_) | Shard::Copied(_) => true,
        Shard::Staged { .. } => false,
        Shard::Held => head.inline,
    };
    let expected = Head {
        ballot: sent.ballot,
        write_id: sent.write_id,
        origin: sent.origin,
        base: sent.base,
        kind: sent.kind,
        unconditional: sent.unconditional,
        size: sent.size,
        etag: sent.etag,
        etag_parts: sent.etag_parts,
        metadata: sent.metadata.clone(),
        coding: sent.coding,
        slot: sent.slot,
        payload_size: sent.payload_size,
        inline: is_inline || sent.kind == Kind::Tombstone,
    };
    (expected == *head)
        .then_some(())
        .ok_or_else(|| format!("{head:?} instead of {expected:?}"))
}
