//! The state of a set's handoff of families to other sets, and what follows from it for a key (rebalancing.md).

use crate::protocol::cache::{CACHE_PREFIX, CacheRoute};
use crate::protocol::key::{Key, LOCAL_BUCKET, RESERVED_BUCKET, Space};
use crate::protocol::placement::Placements;
use bytes::Bytes;

/// The most unfinished moves in a layout.
pub const MAX_MOVES: usize = 4;
/// The longest name of a position: an object key and one more byte.
pub(crate) const POSITION_LIMIT_BYTES: usize = 1025;
const HANDOFF_PREFIX: &str = "handoff/";

/// A point between two families. `name` has no zero byte, so a comparison with `Key::name` orders families alike in all four spaces.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub bucket: u64,
    pub name: Bytes,
}

impl Position {
    pub const START: Position = Position::of_bucket(0);
    pub const END: Position = Position::of_bucket(u64::MAX);

    const fn of_bucket(bucket: u64) -> Position {
        Position {
            bucket,
            name: Bytes::new(),
        }
    }
    /// The first position after the key's family.
    pub fn after_family(key: &Key) -> Position {
        let mut name: Vec<u8> = key.name.iter().copied().take_while(|byte| *byte != 0).collect();
        name.push(1);
        if name.len() > POSITION_LIMIT_BYTES {
            // Longer than any object key: it moves together with all names that begin alike.
            name.truncate(POSITION_LIMIT_BYTES);
            while name.pop_if(|byte| *byte == u8::MAX).is_some() {}
            let Some(last) = name.last_mut() else {
                return Position::of_bucket(key.bucket.saturating_add(1));
            };
            *last += 1;
        }
        Position {
            bucket: key.bucket,
            name: name.into(),
        }
    }
    /// Whether the name is below this position.
    pub fn is_after(&self, bucket: u64, name: &[u8]) -> bool {
        (bucket, name) < (self.bucket, &self.name[..])
    }
}

/// The sealed range of move `index`: from its cursor up to `end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seal {
    pub index: u8,
    pub end: Position,
}

/// What coordinators learn of a set's handoff state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cursors {
    pub sequence: u64,
    /// The placement epoch that the set has entered.
    pub epoch: u32,
    pub series: u32,
    /// `positions[i]` belongs to move i of the layouts with this `series`.
    pub positions: Vec<Position>,
}

/// The content of a set's handoff record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HandoffState {
    /// Counts changes, from 1.
    pub sequence: u64,
    pub placements: Placements,
    /// A cursor for each move; `START` where the set is no source.
    pub positions: Vec<Position>,
    pub seal: Option<Seal>,
    /// Some drive may still hold families that have left.
    pub needs_purge: bool,
    /// Progress of this series, for the status.
    pub moved_keys: u64,
    pub moved_bytes: u64,
    pub planned_bytes: u64,
}

/// A family's relation to a set (rebalancing.md, "What a drive admits").
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Residence {
    Stays,
    Leaves,
    Sealed,
    Moved,
}

impl HandoffState {
    /// Of a key in `set`, whose state this is.
    pub fn residence(&self, set: u32, key: &Key) -> Residence {
        self.residence_of_name(set, key.bucket, key.space, &key.name)
    }
    /// The same by the key's parts.
    pub fn residence_of_name(&self, set: u32, bucket: u64, space: Space, name: &[u8]) -> Residence {
        if bucket >= LOCAL_BUCKET || is_pinned_name(bucket, name) {
            return Residence::Stays;
        }
        let family = &name[..name.len().saturating_sub(space.suffix_bytes())];
        let placements = &self.placements;
        let first = placements.moves.first().map_or(&placements.last, |first| &first.from);
        let mut before = first.place(bucket, family);
        // `None` until a placement assigns the family to this set.
        let mut residence = (before == Some(set)).then_some(Residence::Stays);
        for index in 0..placements.moves.len() {
            let after = placements.to(index).place(bucket, family);
            if residence.is_none() {
                residence = (after == Some(set)).then_some(Residence::Stays);
            } else if after != before {
                if self.positions.get(index).is_some_and(|cursor| cursor.is_after(bucket, name)) {
                    return Residence::Moved;
                }
                let seal = self.seal.as_ref().filter(|seal| usize::from(seal.index) == index);
                if seal.is_some_and(|seal| seal.end.is_after(bucket, name)) {
                    residence = Some(Residence::Sealed);
                } else if residence == Some(Residence::Stays) {
                    residence = Some(Residence::Leaves);
                }
            }
            before = after;
        }
        residence.unwrap_or(Residence::Moved)
    }
    /// What a drive with this state reports to coordinators.
    pub fn cursors(&self) -> Cursors {
        Cursors {
            sequence: self.sequence,
            epoch: self.placements.epoch,
            series: self.placements.series(),
            positions: self.positions.clone(),
        }
    }
}

/// The key of a set's handoff record.
pub fn handoff_key(set: u32) -> Key {
    Key::new(RESERVED_BUCKET, Space::Object, Bytes::from(format!("{HANDOFF_PREFIX}{set}")))
}

/// Whether this is the key of some set's handoff record.
pub(crate) fn is_handoff_key(key: &Key) -> bool {
    key.bucket == RESERVED_BUCKET && key.name.starts_with(HANDOFF_PREFIX.as_bytes())
}

/// Whether the key stays in the set that it was written to: handoff records, cache records and copies of records.
pub fn is_pinned(key: &Key) -> bool {
    is_pinned_name(key.bucket, &key.name)
}

fn is_pinned_name(bucket: u64, name: &[u8]) -> bool {
    let prefixes = [HANDOFF_PREFIX, CACHE_PREFIX, "copy/"];
    bucket == RESERVED_BUCKET && prefixes.iter().any(|prefix| name.starts_with(prefix.as_bytes()))
}

/// How a request was routed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Route {
    /// The placement epoch of the coordinator's layout.
    pub epoch: u32,
    /// The sequence of a mover's seal; 0 for all other requests.
    pub seal: u64,
    /// Set if the request is for the drive's cache.
    pub cache: Option<CacheRoute>,
}

/// A drive's answer to `Handoff`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HandoffStatus {
    /// Of the newest state that is durable, together with all writes admitted before it; 0 if there is none.
    pub sequence: u64,
    /// The placement epoch of that state.
    pub epoch: u32,
    /// The drive holds no family that has left according to that state.
    pub is_purged: bool,
    /// Without what compaction can reclaim.
    pub used_bytes: u64,
    /// What the drive can use before it is full, so without its reserve.
    pub capacity_bytes: u64,
}
