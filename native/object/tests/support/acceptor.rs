//! One drive in memory: protocol.md, "Acceptor state" and "Messages", exactly, and nothing else.

mod reads;
mod usage;
use bytes::{Bytes, BytesMut};
use openlake_drive::{
    Answer, Ballot, Covers, Head, Key, KeyState, Kind, Record, Request, ScanRow, Shard, Space, StagePart, WriteId, common_prefix_bytes,
    may_be_delete_marker,
};
use std::collections::{BTreeMap, HashMap};

/// Unstable records of a key that a drive holds at most.
const MAX_UNCOMMITTED: usize = 8;
/// The same where one more stands on a prepare.
const MAX_PREPARED: usize = 64;
/// Deleted keys that one page of a list passes.
const MAX_PASSED: usize = 500;

#[derive(Clone)]
struct Version {
    record: Record,
    bytes: Bytes,
}

#[derive(Clone, Default)]
struct Versions {
    min_ballot: Ballot,
    committed: Option<Ballot>,
    /// Newest first.
    records: Vec<Version>,
    /// Dropped under a mark that is not durable yet: after a power cut they are there again. (A drive that lost the mark but not the
    /// drop would answer a duplicate publish with a refusal that looks as if it had never accepted the record.)
    dropped: Vec<Version>,
}

#[derive(Default)]
pub struct Acceptor {
    keys: BTreeMap<Key, Versions>,
    staged: HashMap<WriteId, BTreeMap<u64, Bytes>>,
    drive_min_ballot: Ballot,
    backfilling: Option<Ballot>,
    /// It took another drive's place, with this minimum ballot.
    pub adopted_at: Option<Ballot>,
    /// Answers that carried a damaged block on purpose.
    pub damage_blocks: bool,
    /// Publishes of objects fail; uploads and parts are taken.
    pub refuses_objects: bool,
    /// Publishes of these records fail.
    pub refuses: Option<fn(&Key, &Record) -> bool>,
    /// Another writer holds the lease: accepts without a prepare have to settle first, and prepares wait.
    pub is_leased: bool,
    /// It knows lists and copies only in the forms that the first release gives them: a scan, and blocks that nobody has.
    pub is_release_0_1: bool,
    /// No room for bytes; tombstones and everything else continue.
    pub full: bool,
    pub manifest_bytes_sent: std::cell::Cell<u64>,
}

impl Acceptor {
    /// Lost with a power cut: staged bytes and marks. Promises and records are durable.
    pub fn restart(&mut self) {
        self.staged.clear();
        for versions in self.keys.values_mut() {
            versions.committed = None;
            versions.records.append(&mut versions.dropped);
            versions.records.sort_by_key(|v| std::cmp::Reverse(v.record.ballot));
        }
    }
    /// A blank drive in its place, adopted with a minimum ballot (protocol.md, "Blank drives").
    pub fn replace_by_blank(&mut self, adopted_at: Ballot) {
        *self = Acceptor {
            drive_min_ballot: adopted_at,
            backfilling: Some(adopted_at),
            adopted_at: Some(adopted_at),
            ..Acceptor::default()
        };
    }
    /// Raises the minimum ballot of every key.
    pub fn raise_barrier(&mut self, min_ballot: Ballot) {
        self.drive_min_ballot = self.drive_min_ballot.max(min_ballot);
    }
    /// All that is complete was filled in: there is nothing more to it where the others hold no more than this drive.
    pub fn end_healing(&mut self) {
        self.backfilling = None;
    }
    /// Newest record's ballot of a key, and whether it is marked committed.
    pub fn newest(&self, key: &Key) -> Option<(Ballot, bool)> {
        let versions = self.keys.get(key)?;
        let newest = versions.records.first()?;
        Some((newest.record.ballot, versions.committed == Some(newest.record.ballot)))
    }
    pub fn highest_min_ballot(&self) -> Ballot {
        self.keys
            .values()
            .map(|versions| versions.min_ballot)
            .max()
            .unwrap_or(self.drive_min_ballot)
    }
    /// Names of a space whose newest record is no tombstone.
    pub fn live_names(&self, space: Space) -> Vec<Bytes> {
        let live = |versions: &Versions| versions.records.first().is_some_and(|newest| newest.record.kind == Kind::Data);
        let of_space = self.keys.iter().filter(|(key, versions)| key.space == space && live(versions));
        of_space.map(|(key, _)| key.name.clone()).collect()
    }
    /// As if the key had never been.
    pub fn forget(&mut self, key: &Key) {
        self.keys.remove(key);
    }
    pub fn staged_uploads(&self) -> usize {
        self.staged.len()
    }
    pub fn handle(&mut self, request: Request) -> Answer {
        match request {
            Request::Read { key, want } => self.read(&key, want),
            Request::Blocks {
                key,
                write_id,
                first,
                count,
            } => {
                let found = self.held(&key, write_id);
                found.map_or(Answer::Gone, |version| Answer::Blocks(self.blocks(version, first, count)))
            }
            Request::Stage(StagePart {
                key,
                write_id,
                offset,
                chunk,
                ..
            }) => {
                self.staged.entry(write_id).or_default().insert(offset, chunk.concat());
                Answer::Staged {
                    min_ballot: self.min_ballot(&key),
                }
            }
            Request::StageCopy { .. } | Request::StageShare { .. } if self.is_release_0_1 => Answer::Gone,
            Request::StageCopy {
                key,
                write_id,
                source,
                source_write_id,
                first,
                count,
            } => {
                let found = self.held(&source, source_write_id);
                let Some(version) = found.filter(|_| !self.damage_blocks) else {
                    return Answer::Gone;
                };
                let shift = version.record.coding.block_shift;
                let bytes = |blocks: u32| version.bytes.len().min((blocks as usize) << shift);
                let copied = version.bytes.slice(bytes(first)..bytes(first + count));
                self.staged.entry(write_id).or_default().insert(u64::from(first) << shift, copied);
                Answer::Staged {
                    min_ballot: self.min_ballot(&key),
                }
            }
            Request::StageShare {
                key,
                write_id,
                source,
                source_write_id,
            } => {
                let Some(bytes) = self.held(&source, source_write_id).map(|version| version.bytes.clone()) else {
                    return Answer::Gone;
                };
                self.staged.insert(write_id, BTreeMap::from([(0, bytes)]));
                Answer::Staged {
                    min_ballot: self.min_ballot(&key),
                }
            }
            Request::Unstage { write_id } => {
                self.staged.remove(&write_id);
                Answer::Nothing
            }
            Request::Prepare { key, ballot } => self.prepare(&key, ballot),
            Request::Accept { key, record }
                if self.refuses_objects && key.space == Space::Object || self.refuses.is_some_and(|refuses| refuses(&key, &record)) =>
            {
                Answer::Failed("as the test says".to_owned())
            }
            Request::Accept { record, .. } if self.is_leased && record.base.is_none() => Answer::ResolveFirst,
            Request::Accept { key, record }
                if self.full
                    && key.bucket != openlake_drive::RESERVED_BUCKET
                    && record.kind == Kind::Data
                    && !record.fits_full_drive(key.space) =>
            {
                Answer::Full
            }
            Request::Accept { key, record } => self.publish(key, record),
            Request::MarkCommitted { key, ballot } => {
                if let Some(versions) = self.keys.get_mut(&key)
                    && versions.records.iter().any(|v| v.record.ballot == ballot)
                {
                    versions.committed = versions.committed.max(Some(ballot));
                    let keep = versions.records.iter().take_while(|v| v.record.ballot >= ballot).count();
                    versions.dropped.extend(versions.records.drain(keep..));
                }
                Answer::Nothing
            }
            Request::Drop { key, ballot } => Answer::Refuse {
                min_ballot: self.min_ballot(&key),
                committed: Some(ballot),
                backfilling: None,
            },
            Request::Usage { from, .. } => self.usage(from),
            Request::CacheUsage { buckets } => usage::of_empty_cache(buckets.len()),
            Request::Barrier { .. }
            | Request::Probe(_)
            | Request::Load
            | Request::CacheLookup { .. }
            | Request::NextSpace { .. }
            | Request::HealScan { .. }
            | Request::InlineShards { .. }
            | Request::ReadMany { .. }
            | Request::Slices { .. }
            | Request::OpenIntake(_)
            | Request::CloseIntake { .. }
            | Request::Digest { .. }
            | Request::Handoff { .. }
            | Request::SlotOwnership { .. } => Answer::Failed("not played here".to_owned()),
            Request::Missed { .. } => Answer::Ack,
            Request::Scan {
                bucket,
                space,
                prefix,
                from,
                limit,
            } => self.scan(bucket, space, &prefix, from, limit as usize, None),
            Request::List {
                bucket,
                space,
                prefix,
                delimiter,
                from,
                limit,
                shows,
            } => {
                let listing = (!self.is_release_0_1).then_some((&delimiter, shows == openlake_drive::Shows::Markers));
                self.scan(bucket, space, &prefix, from, limit as usize, listing)
            }
        }
    }

    fn held(&self, key: &Key, write_id: WriteId) -> Option<&Version> {
        self.keys.get(key)?.records.iter().find(|v| v.record.write_id == write_id)
    }

    fn min_ballot(&self, key: &Key) -> Ballot {
        self.keys
            .get(key)
            .map_or(self.drive_min_ballot, |versions| versions.min_ballot.max(self.drive_min_ballot))
    }

    fn state(&self, key: &Key) -> KeyState {
        let records = self
            .keys
            .get(key)
            .map(|versions| versions.records.iter().map(|v| head(&v.record)).collect());
        KeyState {
            records: records.unwrap_or_default(),
            committed: self.keys.get(key).and_then(|versions| versions.committed),
            backfilling: self.backfilling,
            min_ballot: self.min_ballot(key),
        }
    }

    fn prepare(&mut self, key: &Key, ballot: Ballot) -> Answer {
        let min_ballot = self.min_ballot(key);
        if ballot < min_ballot || ballot == self.drive_min_ballot {
            return Answer::Refuse {
                min_ballot,
                committed: self.keys.get(key).and_then(|versions| versions.committed),
                backfilling: self.backfilling,
            };
        }
        // An equal ballot is the same sender's, as ballots are never reused.
        self.keys.entry(key.clone()).or_default().min_ballot = ballot;
        Answer::Promise(self.state(key))
    }

    fn publish(&mut self, key: Key, record: Record) -> Answer {
        let min_ballot = self.min_ballot(&key);
        let versions = self.keys.entry(key).or_default();
        if versions.records.iter().any(|v| v.record.ballot == record.ballot) {
            return Answer::Ack;
        }
        if record.ballot < min_ballot || versions.committed.is_some_and(|committed| record.ballot <= committed) {
            return Answer::Refuse {
                min_ballot,
                committed: versions.committed,
                backfilling: self.backfilling,
            };
        }
        let uncommitted = versions
            .records
            .iter()
            .filter(|v| versions.committed.is_none_or(|committed| v.record.ballot > committed))
            .count();
        let most = if record.base.is_some() { MAX_PREPARED } else { MAX_UNCOMMITTED };
        if uncommitted >= most && !record.settles() {
            return Answer::ResolveFirst;
        }
        let bytes = match &record.shard {
            Shard::None => Bytes::new(),
            Shard::Inline(bytes) | Shard::Copied(bytes) => bytes.clone(),
            Shard::Held => match versions.records.iter().find(|v| v.record.write_id == record.write_id) {
                Some(held) => held.bytes.clone(),
                None => return Answer::NotStaged,
            },
            Shard::Staged { length } => {
                let Some(pieces) = self.staged.get(&record.write_id) else {
                    return Answer::NotStaged;
                };
                let mut bytes = BytesMut::new();
                for (offset, piece) in pieces {
                    if *offset != bytes.len() as u64 {
                        return Answer::NotStaged;
                    }
                    bytes.extend_from_slice(piece);
                }
                if bytes.len() as u64 != *length {
                    return Answer::NotStaged;
                }
                self.staged.remove(&record.write_id);
                bytes.freeze()
            }
        };
        versions.min_ballot = record.ballot;
        versions.records.insert(0, Version { record, bytes });
        Answer::Ack
    }

    /// `listing`: the delimiter of a list, and whether it shows delete markers.
    fn scan(&self, bucket: u64, space: Space, prefix: &Bytes, from: Bytes, limit: usize, listing: Option<(&Bytes, bool)>) -> Answer {
        let start = Key {
            bucket,
            space,
            name: from.max(prefix.clone()),
        };
        let mut rows = Vec::new();
        let (mut reported, mut passed) = (Bytes::new(), 0);
        for (key, versions) in self.keys.range(start..) {
            if key.bucket != bucket || key.space != space || !key.name.starts_with(prefix) {
                break;
            }
            let Some(newest) = versions.records.first().map(|version| &version.record) else {
                continue;
            };
            let is_hidden = listing.is_some_and(|(_, shows_markers)| !(shows_markers && may_be_delete_marker(&newest.metadata)));
            if is_hidden && newest.kind == Kind::Tombstone && versions.committed == Some(newest.ballot) {
                passed += 1;
                if passed == MAX_PASSED {
                    return Answer::Page {
                        rows: rows.into_iter().collect(),
                        covers: Covers::UpTo(key.name.clone()),
                        backfilling: self.backfilling.is_some(),
                    };
                }
                continue;
            }
            if !reported.is_empty() && key.name.starts_with(&reported) {
                continue;
            }
            if rows.len() == limit {
                let covers = rows.last().map_or(Covers::End, |row: &ScanRow| Covers::UpTo(row.name.clone()));
                return Answer::Page {
                    rows: rows.into_iter().collect(),
                    covers,
                    backfilling: self.backfilling.is_some(),
                };
            }
            let common = listing.and_then(|(delimiter, _)| common_prefix_bytes(&key.name, prefix, delimiter));
            if let Some(bytes) = common.filter(|_| newest.kind == Kind::Data) {
                reported = key.name.slice(..bytes);
            }
            rows.push(ScanRow {
                name: key.name.clone(),
                state: self.state(key),
            });
        }
        Answer::Page {
            rows: rows.into_iter().collect(),
            covers: Covers::End,
            backfilling: self.backfilling.is_some(),
        }
    }
}

fn head(record: &Record) -> Head {
    Head::of(record, matches!(record.shard, Shard::Inline(_)))
}
