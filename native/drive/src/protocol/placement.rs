//! Placement of keys in erasure sets, by weighted rendezvous hashing.
//!
//! Every set draws a number for the key; the highest wins. A new set therefore takes over just the keys it wins, and no key moves between
//! old sets. The same function exists in TypeScript; `test/fixtures/placement.json` keeps both equal. A set of weight 0 takes no part, so
//! it can join without moving any key; if no set has a weight, all count as equal.
//!
//! h = FNV-1a-64 over the bucket id (8 bytes, little-endian) and the key; a set's draw is mix = finalize(h XOR splitmix64(id + 1)) with
//! splitmix64's finalizer. Equal weights: the highest mix wins, ties go to the lower id. Otherwise the highest of -weight / ln(((mix >> 11)
//! + 0.5) / 2^53) wins (Thaler and Ravishankar; logarithmic weights after Schindelhauer and Schomaker).

use crate::protocol::key::Key;

/// A weight for each set, as (set id, weight) by ascending id, without sets of weight 0.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Placement(pub Vec<(u32, u32)>);

impl Placement {
    /// The id of the set that holds a family; `None` without sets.
    pub fn place(&self, bucket: u64, placement_name: &[u8]) -> Option<u32> {
        let index = place_among(bucket, placement_name, self.0.iter().copied())?;
        self.0.get(index).map(|(set, _)| *set)
    }
    /// 0 if the set takes no part.
    pub fn weight(&self, set: u32) -> u32 {
        let index = self.0.binary_search_by_key(&set, |(id, _)| *id).ok();
        index.and_then(|index| self.0.get(index)).map_or(0, |(_, weight)| *weight)
    }
}

/// An unfinished change from one placement to the next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The layout epoch that introduced it.
    pub epoch: u32,
    pub from: Placement,
}

/// The placements of a layout (rebalancing.md, "Layouts"). Move i leads to `moves[i + 1].from`, and the last one to `last`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Placements {
    /// The placement epoch. 0: there never was a move, and `moves` and `last` are empty.
    pub epoch: u32,
    pub moves: Vec<Move>,
    pub last: Placement,
}

impl Placements {
    /// The placement that a move leads to.
    pub fn to(&self, index: usize) -> &Placement {
        self.moves.get(index + 1).map_or(&self.last, |next| &next.from)
    }
    /// Identifies the moves that end together: the epoch of the first, or 0.
    pub fn series(&self) -> u32 {
        self.moves.first().map_or(0, |first| first.epoch)
    }
    /// Whether the set has a weight in any placement.
    pub fn has_weight(&self, set: u32) -> bool {
        self.last.weight(set) > 0 || self.moves.iter().any(|step| step.from.weight(set) > 0)
    }
    /// Whether the set loses families in a move. The sources of a growth include those of a decommission that it interrupts.
    pub fn is_source(&self, index: usize, set: u32) -> bool {
        let Some(Move { from, .. }) = self.moves.get(index) else {
            return false;
        };
        let to = self.to(index);
        // A growth may lack a set of `from` too, if that was written off.
        let is_growth = to.0.iter().any(|(id, _)| from.weight(*id) == 0);
        if is_growth {
            return self.moves.iter().take(index + 1).any(|step| step.from.weight(set) > 0);
        }
        from.weight(set) > 0 && to.weight(set) == 0
    }
    /// Whether the set gains families in a move.
    pub fn is_target(&self, index: usize, set: u32) -> bool {
        index < self.moves.len() && self.to(index).weight(set) > 0 && !self.is_source(index, set)
    }
    /// The key's set after a move, if the move changes it.
    pub fn reassigns(&self, index: usize, key: &Key) -> Option<u32> {
        let name = key.placement_name();
        let before = self.moves.get(index)?.from.place(key.bucket, name);
        self.to(index).place(key.bucket, name).filter(|after| Some(*after) != before)
    }
}

/// The index among `sets`, given as (id, weight), of the set that holds `name` of `bucket`; `None` without sets.
pub fn place_among(bucket: u64, name: &[u8], sets: impl Iterator<Item = (u32, u32)> + Clone) -> Option<usize> {
    if sets.clone().nth(1).is_none() {
        return sets.clone().next().map(|_| 0);
    }
    let first_weight = sets.clone().map(|(_, weight)| weight).find(|weight| *weight > 0).unwrap_or(0);
    let candidates = sets.enumerate().filter(|(_, (_, weight))| *weight > 0 || first_weight == 0);
    let is_equal = candidates.clone().all(|(_, (_, weight))| weight == first_weight);
    let hash = fnv1a(bucket, name);
    let rank = |id: u32, weight: u32| {
        let mix = finalize(hash ^ splitmix64(u64::from(id) + 1));
        // Positive floats sort as their bits do, and this maps the negative infinity of a unit that rounds to 1 below them.
        let score = || score(weight, mix).max(0.0).to_bits();
        (if is_equal { mix } else { score() }, std::cmp::Reverse(id))
    };
    candidates
        .max_by_key(|(_, (id, weight))| rank(*id, *weight))
        .map(|(index, _)| index)
}

fn fnv1a(bucket: u64, key: &[u8]) -> u64 {
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    for byte in bucket.to_le_bytes().iter().chain(key) {
        hash = (hash ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3);
    }
    hash
}

fn splitmix64(seed: u64) -> u64 {
    finalize(seed.wrapping_add(0x9e37_79b9_7f4a_7c15))
}

pub(super) fn finalize(mut value: u64) -> u64 {
    value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ (value >> 31)
}

fn score(weight: u32, mix: u64) -> f64 {
    let unit = ((mix >> 11) as f64 + 0.5) / (1u64 << 53) as f64;
    -f64::from(weight) / unit.ln()
}
