//! The chunks of a cache write that have arrived before its `Accept`.

use crate::cache::meter::Charge;
use crate::cache::version::{Body, Piece};
use crate::loans::Loan;
use crate::protocol::Key;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// Memory of a staged write besides its name and its loans.
pub(super) const STAGING_BYTES: usize = 768;

pub(super) struct Staging {
    /// Distinguishes it from an earlier attempt under the same write id.
    pub serial: u64,
    pub key: Key,
    pub block_shift: u8,
    pub touched_at: Duration,
    /// Its bytes in the bucket's share. `None`: the write is declined, and further chunks are discarded.
    pub reserved: Option<Charge>,
    pub memory: Charge,
    /// Loans and their digests, by first block.
    pub chunks: BTreeMap<u32, (Rc<Loan>, u64)>,
}

impl Staging {
    pub fn reserved_bytes(&self) -> u64 {
        self.reserved.as_ref().map_or(0, Charge::bytes)
    }
    pub fn decline(&mut self) {
        self.reserved = None;
        self.chunks.clear();
    }
    /// Whether a chunk is still needed. One that contradicts an earlier chunk declines the write: two Completes of one upload share a write
    /// id, and their manifests must not mix.
    pub fn needs(&mut self, first: u32, digest: u64) -> bool {
        match self.chunks.get(&first) {
            None => return self.reserved.is_some(),
            Some((_, known)) if *known == digest => {}
            Some(_) => self.decline(),
        }
        false
    }
    pub fn add(&mut self, first: u32, loan: Rc<Loan>, digest: u64) {
        if self.needs(first, digest) {
            self.memory.add(loan.memory_bytes() as u64);
            self.chunks.insert(first, (loan, digest));
        }
    }
    /// The body, if the chunks are exactly `length` bytes without a gap.
    pub fn into_body(self, key: &Key, length: u64, block_shift: u8) -> Option<Body> {
        if self.key != *key || self.block_shift != block_shift || self.reserved.is_none() {
            return None;
        }
        let mut body = Body::default();
        body.pieces.reserve_exact(self.chunks.len());
        for (first, (loan, digest)) in self.chunks {
            if u64::from(first) << block_shift != body.bytes {
                return None;
            }
            body.bytes += loan.bytes();
            body.digest ^= digest;
            body.pieces.push(Piece { first, loan });
        }
        (body.bytes == length).then_some(body)
    }
}
