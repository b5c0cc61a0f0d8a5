//! What coordinators and drives share of cache buckets: a key's home slot, the terms of a request, and the counters (cache.md).

use crate::protocol::key::{Key, RESERVED_BUCKET, Space};
use crate::protocol::placement::finalize;
use bytes::Bytes;
use openlake_checksum::crc64;

/// The most names in one `CacheLookup`, and the most buckets in one `CacheUsage`.
pub const MAX_LOOKUPS: usize = 1024;
pub(super) const CACHE_PREFIX: &str = "cache/";

/// Marks a request as one for the drive's cache, and carries the bucket's limits, which drives do not store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CacheRoute {
    /// The slot's generation in the set's cache record.
    pub generation: u64,
    /// This drive's share of the bucket's size.
    pub share_bytes: u64,
    /// The size of the largest object.
    pub max_bytes: u64,
    /// 0: no limit.
    pub max_age_seconds: u32,
}

/// What a cache bucket holds on a drive, and its counters since the drive was opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CacheUsage {
    pub objects: u64,
    pub bytes: u64,
    /// Of GETs.
    pub hits: u64,
    pub misses: u64,
    /// Of HEADs and `exists`.
    pub lookup_hits: u64,
    pub lookup_misses: u64,
    /// The hits that did not read the device.
    pub memory_hits: u64,
    pub evictions: u64,
    /// The sum of the evicted objects' ages.
    pub eviction_age_ms: u64,
    /// Writes that were acknowledged without being stored.
    pub declined: u64,
    pub read_bytes: u64,
    pub written_bytes: u64,
}

impl CacheUsage {
    /// The number of fields.
    pub const FIELDS: usize = 12;

    /// The fields in their order on the wire.
    pub fn to_array(self) -> [u64; Self::FIELDS] {
        [
            self.objects,
            self.bytes,
            self.hits,
            self.misses,
            self.lookup_hits,
            self.lookup_misses,
            self.memory_hits,
            self.evictions,
            self.eviction_age_ms,
            self.declined,
            self.read_bytes,
            self.written_bytes,
        ]
    }
    /// The inverse of [`CacheUsage::to_array`].
    pub fn from_array(fields: [u64; Self::FIELDS]) -> CacheUsage {
        CacheUsage {
            objects: fields[0],
            bytes: fields[1],
            hits: fields[2],
            misses: fields[3],
            lookup_hits: fields[4],
            lookup_misses: fields[5],
            memory_hits: fields[6],
            evictions: fields[7],
            eviction_age_ms: fields[8],
            declined: fields[9],
            read_bytes: fields[10],
            written_bytes: fields[11],
        }
    }
    /// The sum of each field. It saturates, because the numbers may come from another node.
    pub fn plus(self, other: CacheUsage) -> CacheUsage {
        let (ours, theirs) = (self.to_array(), other.to_array());
        CacheUsage::from_array(std::array::from_fn(|index| ours[index].saturating_add(theirs[index])))
    }
}

/// The key of a set's cache record, which has the generation of each slot.
pub fn cache_key(set: u32) -> Key {
    Key::new(RESERVED_BUCKET, Space::Object, Bytes::from(format!("{CACHE_PREFIX}{set}")))
}

/// The slot that holds a family, by its placement name, in a set of `slots` slots. All nodes must agree on it, so it never changes.
pub fn cache_slot(bucket: u64, name: &[u8], slots: usize) -> u8 {
    // Another hash than that of `place_among`: the keys that a set wins must spread over all of its slots.
    let hash = finalize(crc64(name) ^ bucket);
    ((u128::from(hash) * slots as u128) >> 64) as u8
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::handoff::{is_handoff_key, is_pinned};
    use crate::protocol::placement::place_among;

    #[test]
    fn the_keys_of_one_set_spread_evenly_over_its_slots() {
        let mut counts = [0_u32; 6];
        let names = (0..48_000).map(|number| format!("block/{number:08}"));
        for name in names.filter(|name| place_among(7, name.as_bytes(), (0..4).map(|set| (set, 1))) == Some(0)) {
            counts[usize::from(cache_slot(7, name.as_bytes(), counts.len()))] += 1;
        }
        assert!(counts.iter().all(|count| (1800..2200).contains(count)), "{counts:?}");
    }

    #[test]
    fn the_cache_record_stays_in_its_set_and_is_no_handoff_record() {
        assert!(is_pinned(&cache_key(3)) && !is_handoff_key(&cache_key(3)));
        assert!(!is_pinned(&Key { bucket: 1, ..cache_key(3) }));
    }
}
