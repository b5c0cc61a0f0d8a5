//! Orders the keys of a range by urgency, and groups them into tasks. Pure.

use crate::body::stripe::{INLINE_BYTES, geometry_of, shards_needed};
use crate::heal::error::HealError;
use crate::protocol::evaluate::{Finding, Found, evaluate};
use crate::set::quorum::Quorum;
use crate::set::slot_mask::{SlotMask, count};
use openlake_drive::{Ballot, Key, KeyState, Kind, WriteId};
use std::collections::VecDeque;

/// The most bytes that a batch reads from one drive. Such a response needs no grant, and delays clients' frames on its link little.
const SOURCE_BYTES: u64 = 60 << 10;
/// The most bytes that it reads from all drives.
const BATCH_BYTES: u64 = 256 << 10;
/// A longer shard has several spans in flight, and so counts as this many tasks.
const LARGE_BYTES: u64 = 1 << 20;
const LARGE_WEIGHT: usize = 4;

/// Keys that could not be healed, and why.
pub(crate) type Failures = Vec<(Key, HealError)>;

/// A committed version whose shards are inline or empty.
#[derive(Clone, Copy)]
pub(crate) struct Small {
    pub ballot: Ballot,
    pub write_id: WriteId,
    pub holders: SlotMask,
    /// Shards that have to be read, and the length of each.
    pub sources: usize,
    shard_bytes: u64,
}

/// A key with the answers of the other drives.
pub(crate) struct Planned {
    pub key: Key,
    pub answers: Vec<(u8, KeyState)>,
    /// `None`: the key is healed alone.
    pub small: Option<Small>,
    /// Other slots that have the newest version.
    shards: usize,
    weight: usize,
}

/// A batch of small keys, or one other key.
pub(crate) struct Task {
    pub keys: Vec<Planned>,
    /// The drive's minimum ballot before the other drives were read.
    pub drive_min_ballot: Ballot,
}

/// The keys of a range that no task has taken yet.
pub(crate) struct Plan {
    keys: VecDeque<Planned>,
    drive_min_ballot: Ballot,
}

impl Planned {
    pub fn new(quorum: Quorum, key: Key, answers: Vec<(u8, KeyState)>) -> Planned {
        let finding = evaluate(quorum, &answers);
        let shards = finding.found().map_or(quorum.slots(), |found| count(found.holders));
        let shard_bytes = finding.found().map_or(0, shard_bytes_of);
        let small = match finding {
            Finding::Committed(Found { head, holders, .. }) if shard_bytes <= INLINE_BYTES as u64 => Some(Small {
                ballot: head.ballot,
                write_id: head.write_id,
                holders,
                sources: if shard_bytes == 0 { 0 } else { shards_needed(&head) },
                shard_bytes,
            }),
            _ => None,
        };
        Planned {
            key,
            answers,
            small,
            shards,
            weight: if shard_bytes > LARGE_BYTES { LARGE_WEIGHT } else { 1 },
        }
    }
}

fn shard_bytes_of(found: &Found) -> u64 {
    match found.head.kind {
        Kind::Tombstone => 0,
        _ => geometry_of(found.head.coding, found.head.payload_size).shard_length(0),
    }
}

impl Plan {
    /// `most_shards`: leaves out keys that more of the other slots have.
    pub fn new(keys: impl Iterator<Item = Planned>, drive_min_ballot: Ballot, most_shards: Option<usize>) -> Plan {
        let mut keys: Vec<Planned> = keys.filter(|key| most_shards.is_none_or(|most| key.shards <= most)).collect();
        keys.sort_by_key(|key| (key.shards, key.small.is_none()));
        Plan {
            keys: keys.into(),
            drive_min_ballot,
        }
    }
    /// Of the next task: the shards that its objects have, and how many tasks it counts as.
    pub fn peek(&self) -> Option<(usize, usize)> {
        self.keys.front().map(|key| (key.shards, key.weight))
    }
    /// The most urgent task.
    pub fn take_task(&mut self, most_keys: usize) -> Option<Task> {
        let (mut source_bytes, mut batch_bytes) = (0, 0);
        let batch = self.keys.iter().take(most_keys).map_while(|key| key.small).take_while(|small| {
            source_bytes += small.shard_bytes;
            batch_bytes += small.shard_bytes * small.sources as u64;
            source_bytes <= SOURCE_BYTES && batch_bytes <= BATCH_BYTES
        });
        let length = batch.count().max(1);
        (!self.keys.is_empty()).then(|| Task {
            keys: self.keys.drain(..length).collect(),
            drive_min_ballot: self.drive_min_ballot,
        })
    }
}
