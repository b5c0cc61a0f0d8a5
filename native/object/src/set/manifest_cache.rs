//! One core's cache of the bytes of manifests. They never change, so it needs no invalidation: a read learns from its quorum which
//! manifest is current.

use bytes::Bytes;
use foldhash::HashMap;
use openlake_drive::{Ballot, Head, WriteId};
use std::cell::RefCell;

/// Of a map's entry and an allocation.
const OVERHEAD_BYTES: usize = 128;

/// A version, and the offset in its payload.
type Place = (WriteId, Ballot, u64);

/// Two generations approximate the least recently used order: the older one is dropped whenever the newer one is full.
pub(crate) struct ManifestCache {
    generation_limit_bytes: usize,
    generations: RefCell<Generations>,
}

#[derive(Default)]
struct Generations {
    newer: HashMap<Place, Bytes>,
    newer_bytes: usize,
    older: HashMap<Place, Bytes>,
}

impl ManifestCache {
    pub fn new(limit_bytes: usize) -> ManifestCache {
        ManifestCache {
            generation_limit_bytes: limit_bytes / 2,
            generations: RefCell::default(),
        }
    }

    pub fn get(&self, head: &Head, offset: u64) -> Option<Bytes> {
        let (place, mut generations) = ((head.write_id, head.origin, offset), self.generations.borrow_mut());
        if let Some(bytes) = generations.newer.get(&place) {
            return Some(bytes.clone());
        }
        let bytes = generations.older.remove(&place)?;
        generations.add(place, bytes.clone(), self.generation_limit_bytes);
        Some(bytes)
    }

    /// It keeps a copy, because `bytes` may be a part of a larger buffer.
    pub fn insert(&self, head: &Head, offset: u64, bytes: &[u8]) {
        if bytes.len() + OVERHEAD_BYTES <= self.generation_limit_bytes {
            let (place, bytes) = ((head.write_id, head.origin, offset), Bytes::copy_from_slice(bytes));
            self.generations.borrow_mut().add(place, bytes, self.generation_limit_bytes);
        }
    }
}

impl Generations {
    fn add(&mut self, place: Place, bytes: Bytes, limit_bytes: usize) {
        let added_bytes = bytes.len() + OVERHEAD_BYTES;
        if self.newer_bytes + added_bytes > limit_bytes {
            (self.older, self.newer_bytes) = (std::mem::take(&mut self.newer), 0);
        }
        if self.newer.insert(place, bytes).is_none() {
            self.newer_bytes += added_bytes;
        }
    }
}
