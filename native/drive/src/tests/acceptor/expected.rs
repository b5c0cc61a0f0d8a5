//! The acceptor: what a drive must answer, from what it was asked before.

use crate::protocol::{Answer, Ballot, Head, KeyState, Kind, Record, Shard, WriteId};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// Unstable records of a key, of one that is asked with a base, and with one that only settles it.
const UNCOMMITTED: usize = 8;
const UNCOMMITTED_PREPARED: usize = 64;
const UNCOMMITTED_SETTLING: usize = 128;
const CLOCK_LIMIT_MS: u64 = 5_000;
/// How far the bound is ahead of promises.
const BOUND_MS: u64 = 1_000;

thread_local! {
    /// Kinds of answers met.
    static KINDS: RefCell<BTreeSet<&'static str>> = const { RefCell::new(BTreeSet::new()) };
}

/// The kinds of answers met since the last call.
pub fn take_kinds() -> BTreeSet<&'static str> {
    KINDS.take()
}

pub fn met(kind: &'static str) {
    KINDS.with_borrow_mut(|kinds| kinds.insert(kind));
}

/// A record that was sent, and its bytes.
#[derive(Clone)]
pub struct Sent {
    pub record: Record,
    pub payload: Vec<u8>,
    /// Whether its shard is held in the record.
    pub inline: bool,
}

/// One key.
#[derive(Clone, Default)]
pub struct KeyModel {
    pub min_ballot: Ballot,
    pub committed: Option<Ballot>,
    /// Held.
    pub records: BTreeMap<Ballot, Sent>,
    /// Dropped by marks that may still be lost, and the mark before them.
    pub dropped: BTreeMap<Ballot, Sent>,
    pub marks: Vec<Option<Ballot>>,
}

/// The drive.
#[derive(Default)]
pub struct Acceptor {
    pub keys: BTreeMap<String, KeyModel>,
    pub drive_min_ballot: Ballot,
    /// Highest ballot of anything that was taken, ever and in this life. A drive does not look through its index for the highest one at a
    /// start, so only the latter is sure to be reported.
    pub highest: Ballot,
    pub highest_of_life: Ballot,
    /// Bytes staged: complete shards by write id.
    pub staged: BTreeMap<WriteId, Vec<u8>>,
    /// Bulk versions that went under a mark in this life, by key and write id: their bytes can be published again.
    pub retired: BTreeMap<(String, WriteId), Sent>,
    pub last_id: u64,
    pub ends_in_peace: bool,
    pub answers: u64,
}

impl Acceptor {
    pub fn key(&mut self, name: &str) -> &mut KeyModel {
        self.keys.entry(name.to_owned()).or_default()
    }
    pub fn min_ballot(&self, name: &str) -> Ballot {
        self.keys
            .get(name)
            .map_or(Ballot::ZERO, |key| key.min_ballot)
            .max(self.drive_min_ballot)
    }
    /// What the bucket uses: objects, their bytes, and of these the parts and bytes of objects multipart.
    pub fn usage(&self) -> [u64; 4] {
        let newest = self.keys.values().filter_map(|key| key.records.get(&key.committed?));
        let objects = newest.map(|sent| &sent.record).filter(|record| record.kind == Kind::Data);
        objects.fold([0; 4], |[objects, bytes, parts, joined], record| {
            let (more_parts, more_joined) = if record.coding.manifest {
                (u64::from(record.etag_parts), record.size)
            } else {
                (0, 0)
            };
            [objects + 1, bytes + record.size, parts + more_parts, joined + more_joined]
        })
    }
    /// What a read reports.
    pub fn state(&self, name: &str) -> KeyState {
        let nothing = KeyModel::default();
        let key = self.keys.get(name).unwrap_or(&nothing);
        KeyState {
            records: key.records.values().rev().map(head_of).collect(),
            committed: key.committed,
            backfilling: None,
            min_ballot: self.min_ballot(name),
        }
    }
    fn refuse(&self, name: &str) -> Answer {
        Answer::Refuse {
            min_ballot: self.min_ballot(name),
            committed: self.keys.get(name).and_then(|key| key.committed),
            backfilling: None,
        }
    }
    fn clock(&self, name: &str, ballot: Ballot, now_ms: u64) -> Option<Answer> {
        let newest = self
            .keys
            .get(name)
            .and_then(|key| key.records.last_key_value())
            .map(|(ballot, _)| ballot.time_ms());
        let ahead = ballot.time_ms() > now_ms + CLOCK_LIMIT_MS && newest != Some(ballot.time_ms());
        ahead.then_some(Answer::Clock { now_ms })
    }
    pub fn prepare(&mut self, name: &str, ballot: Ballot, now_ms: u64) -> Answer {
        if let Some(answer) = self.clock(name, ballot, now_ms) {
            return answer;
        }
        if ballot < self.min_ballot(name) {
            return self.refuse(name);
        }
        self.rise(ballot);
        self.key(name).min_ballot = ballot;
        Answer::Promise(self.state(name))
    }
    /// `staged`: bytes under the record's write id are staged, and how long they are.
    pub fn publish(&mut self, name: &str, record: &Record, now_ms: u64) -> (Answer, &'static str) {
        if let Some(answer) = self.clock(name, record.ballot, now_ms) {
            return (answer, "clock");
        }
        let (min_ballot, key) = (self.min_ballot(name), self.keys.entry(name.to_owned()).or_default());
        if key.records.contains_key(&record.ballot) {
            return (Answer::Ack, "duplicate");
        }
        if record.ballot < min_ballot || key.committed.is_some_and(|committed| record.ballot <= committed) {
            return (self.refuse(name), "refuse");
        }
        let uncommitted = key.records.keys().filter(|ballot| Some(**ballot) > key.committed).count();
        let settles = record.kind == Kind::Tombstone || record.origin < record.ballot;
        let limit = match record.base {
            None => UNCOMMITTED,
            Some(_) if settles => UNCOMMITTED_SETTLING,
            Some(_) => UNCOMMITTED_PREPARED,
        };
        if uncommitted >= limit {
            return (Answer::ResolveFirst, "settle first");
        }
        let Some((payload, inline)) = self.bytes_of(name, record) else {
            return (Answer::NotStaged, "not staged");
        };
        let sent = Sent {
            record: record.clone(),
            payload,
            inline,
        };
        self.rise(record.ballot);
        self.staged.remove(&record.write_id);
        let key = self.key(name);
        key.min_ballot = record.ballot;
        key.records.insert(record.ballot, sent);
        (Answer::Ack, "ack")
    }
    fn bytes_of(&self, name: &str, record: &Record) -> Option<(Vec<u8>, bool)> {
        let held = || {
            let records = self.keys.get(name).map(|key| key.records.values().rev());
            let of_id = records.into_iter().flatten().find(|sent| sent.record.write_id == record.write_id);
            let of_id = of_id.or_else(|| self.retired.get(&(name.to_owned(), record.write_id)))?;
            // Nothing to copy is held inline, whatever it was.
            Some((of_id.payload.clone(), of_id.inline || of_id.payload.is_empty()))
        };
        match &record.shard {
            Shard::None => Some((Vec::new(), true)),
            Shard::Inline(bytes) | Shard::Copied(bytes) => Some((bytes.to_vec(), true)),
            Shard::Staged { length } => {
                let staged = self.staged.get(&record.write_id).filter(|bytes| bytes.len() as u64 == *length);
                let held = || held().filter(|(bytes, _)| bytes.len() as u64 == *length);
                staged.map(|bytes| (bytes.clone(), false)).or_else(held)
            }
            Shard::Held => {
                let staged = self.staged.get(&record.write_id).map(|bytes| (bytes.clone(), false));
                staged.or_else(held)
            }
        }
    }
    pub fn committed(&mut self, name: &str, ballot: Ballot) {
        let Some(key) = self.keys.get_mut(name) else { return };
        if key.records.contains_key(&ballot) && key.committed < Some(ballot) {
            key.marks.push(key.committed);
            key.committed = Some(ballot);
            let kept = key.records.split_off(&ballot);
            let mut dropped = std::mem::replace(&mut key.records, kept);
            let bulk = dropped.values().filter(|sent| !sent.inline);
            let retired = bulk.map(|sent| ((name.to_owned(), sent.record.write_id), sent.clone()));
            self.retired.extend(retired);
            key.dropped.append(&mut dropped);
        }
    }
    pub fn collect(&mut self, name: &str, ballot: Ballot) -> (Answer, &'static str) {
        let (drive_min_ballot, key) = (self.drive_min_ballot, self.key(name));
        let only = key.records.len() == 1 && key.committed == Some(ballot);
        let tombstone = key.records.get(&ballot).is_some_and(|sent| sent.record.kind == Kind::Tombstone);
        if key.records.is_empty() && drive_min_ballot > ballot {
            return (Answer::Ack, "ack");
        }
        if !(only && tombstone) {
            return (self.refuse(name), "refuse drop");
        }
        *key = KeyModel {
            // Known beside the rows; it is not lower than what was reported.
            min_ballot: key.min_ballot,
            ..KeyModel::default()
        };
        let above = u128::from_be_bytes(ballot.to_bytes()) + 1;
        self.drive_min_ballot = self.drive_min_ballot.max(Ballot::from_bytes(above.to_be_bytes()));
        (Answer::Ack, "ack")
    }
    pub fn barrier(&mut self, min_ballot: Ballot) {
        self.drive_min_ballot = self.drive_min_ballot.max(min_ballot);
        self.rise(min_ballot);
    }
    fn rise(&mut self, ballot: Ballot) {
        self.highest = self.highest.max(ballot);
        self.highest_of_life = self.highest_of_life.max(ballot);
    }
    /// A complete version put in its place.
    pub fn fill(&mut self, name: &str, sent: Sent) {
        let ballot = sent.record.ballot;
        let key = self.key(name);
        if key.committed < Some(ballot) {
            key.records.entry(ballot).or_insert(sent);
            key.min_ballot = key.min_ballot.max(ballot);
            self.rise(ballot);
            self.committed(name, ballot);
        }
    }
    /// The first thing that a key reports in a new life: what may have changed is learnt.
    pub fn recover(&mut self, name: &str, reported: &KeyState) {
        let (peace, highest, drive_min_ballot) = (self.ends_in_peace, self.highest, self.drive_min_ballot);
        let key = self.key(name);
        let bound = Ballot {
            clock: highest.clock.saturating_add(BOUND_MS << 16) | 0xffff,
            node: u32::MAX,
            boot: u32::MAX,
        };
        assert!(
            reported.min_ballot >= key.min_ballot.max(drive_min_ballot),
            "{name}: the floor fell from {} to {}",
            key.min_ballot,
            reported.min_ballot
        );
        assert!(
            reported.min_ballot <= bound,
            "{name}: the floor rose to {}, above {bound}",
            reported.min_ballot
        );
        if reported.committed != key.committed {
            assert!(
                !peace,
                "{name}: {:?} was committed before an end in peace, now {:?}",
                key.committed, reported.committed
            );
            assert!(
                key.marks.contains(&reported.committed),
                "{name}: nobody said that {:?} is committed",
                reported.committed
            );
            key.records.append(&mut key.dropped);
            key.committed = reported.committed;
            key.records.retain(|ballot, _| Some(*ballot) >= reported.committed);
        }
        let expected: Vec<Head> = key.records.values().rev().map(head_of).collect();
        assert_eq!(reported.records, expected, "{name}");
        key.min_ballot = reported.min_ballot;
        key.dropped.clear();
        key.marks.clear();
    }
}

pub fn head_of(sent: &Sent) -> Head {
    Head::of(&sent.record, sent.inline)
}
