//! Multi-buffer hashing. Each step of MD5 or SHA-256 depends on the previous one, so the CPU can hash several messages almost as fast as
//! one: in SIMD lanes, or two at once with the SHA instructions.
//!
//! Bytes wait until every other stream has some too. A stream waits for at most [`PENDING_BYTES`] of its own, and all for
//! [`ALL_PENDING_BYTES`] together, so a slow client holds up no other. A single stream is computed at once.

pub(crate) mod stream;

use crate::lanes::stream::{LaneDigests, Stream};
use crate::simd::sha256;
use crate::simd::side_by_side::{MOST_MESSAGES, Registers};
use crate::simd::words::BLOCK_BYTES;
use bytes::Bytes;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// Most bytes of one stream that wait.
const PENDING_BYTES: usize = 1 << 20;
/// Most bytes of all streams that wait.
const ALL_PENDING_BYTES: usize = 4 << 20;
/// Blocks of each stream that are computed before the next digest begins. They stay in the L1 cache.
const SLICE_BLOCKS: usize = 32;

/// Computes the digests of its streams together. Each thread that reads bodies has one.
#[derive(Clone, Debug, Default)]
pub struct DigestLanes(Rc<RefCell<Streams>>);

#[derive(Debug, Default)]
struct Streams {
    open: BTreeMap<u64, Stream>,
    next: u64,
    pending_bytes: usize,
}

/// The digests of one body. If it is dropped, it is forgotten.
#[derive(Debug)]
pub struct LaneDigest {
    lanes: DigestLanes,
    id: u64,
}

impl DigestLanes {
    /// No streams yet.
    pub fn new() -> DigestLanes {
        DigestLanes::default()
    }
    /// A new body. The MD5 is always computed, the SHA-256 if `with_sha256`.
    pub fn stream(&self, with_sha256: bool) -> LaneDigest {
        let mut streams = self.0.borrow_mut();
        let id = streams.next;
        streams.next += 1;
        streams.open.insert(id, Stream::new(with_sha256));
        LaneDigest { lanes: self.clone(), id }
    }
}

impl LaneDigest {
    /// Adds `bytes`, without a copy.
    pub fn push(&mut self, bytes: Bytes) {
        let mut streams = self.lanes.0.borrow_mut();
        if let Some(stream) = streams.open.get_mut(&self.id) {
            let before = stream.pending_bytes();
            stream.push(bytes);
            let added = stream.pending_bytes() - before;
            streams.pending_bytes += added;
        }
        while streams.is_due() {
            streams.pass(self.id);
        }
    }
    /// The digests of all bytes.
    pub fn finish(self) -> LaneDigests {
        let mut streams = self.lanes.0.borrow_mut();
        while streams.open.get(&self.id).is_some_and(|stream| stream.pending_bytes() > 0) {
            streams.pass(self.id);
        }
        streams.open.remove(&self.id).map(Stream::finish).unwrap_or_default()
    }
}

impl Drop for LaneDigest {
    fn drop(&mut self) {
        let mut streams = self.lanes.0.borrow_mut();
        if let Some(stream) = streams.open.remove(&self.id) {
            streams.pending_bytes -= stream.pending_bytes();
        }
    }
}

/// How many streams can be computed at once.
fn most_at_once() -> usize {
    Registers::detect().messages().max(if sha256::is_supported() { 2 } else { 1 })
}

impl Streams {
    /// Whether to compute now: waiting would gain nothing, or take too much memory.
    fn is_due(&self) -> bool {
        let full = self.open.len().min(most_at_once());
        let waiting = self.open.values().filter(|stream| stream.pending_bytes() > 0).count();
        waiting > 0
            && (waiting >= full
                || self.pending_bytes > ALL_PENDING_BYTES
                || self.open.values().any(|stream| stream.pending_bytes() > PENDING_BYTES))
    }
    /// Computes the blocks that all waiting streams have, up to [`MOST_MESSAGES`] streams with `first` among them. If `first` has any
    /// bytes, it has fewer afterwards.
    fn pass(&mut self, first: u64) {
        let mut waiting: Vec<(&u64, &mut Stream)> = self.open.iter_mut().filter(|(_, stream)| stream.pending_bytes() > 0).collect();
        waiting.sort_by_key(|(id, stream)| (**id != first, std::cmp::Reverse(stream.pending_bytes())));
        waiting.truncate(MOST_MESSAGES);
        let mut heads: Vec<(&mut Stream, Bytes)> = Vec::with_capacity(MOST_MESSAGES);
        for (_, stream) in waiting {
            if let Some(head) = stream.take_head() {
                heads.push((stream, head));
            }
        }
        let count = heads.iter().map(|(_, head)| head.len() / BLOCK_BYTES).min().unwrap_or(0);
        for from in (0..count).step_by(SLICE_BLOCKS) {
            let to = count.min(from + SLICE_BLOCKS);
            let mut slices: Vec<(&mut Stream, &[[u8; BLOCK_BYTES]])> = heads
                .iter_mut()
                .map(|(stream, head)| (&mut **stream, &head.as_chunks().0[from..to]))
                .collect();
            Stream::compress(&mut slices);
        }
        for (stream, mut head) in heads {
            stream.put_back(head.split_off(count * BLOCK_BYTES));
        }
        self.pending_bytes = self.open.values().map(Stream::pending_bytes).sum();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::md5::digest;
    use crate::sha256;
    use proptest::prelude::*;

    #[test]
    fn nothing_and_a_word() {
        let lanes = DigestLanes::new();
        for with_sha256 in [false, true] {
            for text in ["", "abc"] {
                let mut stream = lanes.stream(with_sha256);
                stream.push(Bytes::from_static(text.as_bytes()));
                let expected = LaneDigests {
                    md5: digest(text.as_bytes()),
                    sha256: with_sha256.then(|| sha256::digest(text.as_bytes())),
                };
                assert_eq!(stream.finish(), expected);
            }
        }
        assert!(lanes.0.borrow().open.is_empty());
    }

    #[test]
    fn no_stream_lags_behind_without_bounds() {
        let lanes = DigestLanes::new();
        let mut streams: Vec<LaneDigest> = (0..40).map(|number| lanes.stream(number % 2 == 0)).collect();
        let piece = Bytes::from(vec![7; 200_000]);
        for round in 0..20 {
            for stream in streams.iter_mut().skip(round % 3) {
                stream.push(piece.clone());
                let held = lanes.0.borrow();
                assert!(held.pending_bytes <= ALL_PENDING_BYTES);
                assert_eq!(held.pending_bytes, held.open.values().map(Stream::pending_bytes).sum::<usize>());
                assert!(held.open.values().all(|stream| stream.pending_bytes() <= PENDING_BYTES));
            }
        }
        drop(streams);
        assert_eq!(lanes.0.borrow().pending_bytes, 0);
    }

    proptest! {
        #[test]
        fn streams_side_by_side_have_the_digests_of_each_alone(
            steps in proptest::collection::vec((0..20usize, 0..5000usize), 1..200),
            wanted: [bool; 20],
            forgotten in 0..20usize,
        ) {
            let lanes = DigestLanes::new();
            let mut streams: Vec<Option<(LaneDigest, Vec<u8>)>> =
                wanted.iter().map(|with_sha256| Some((lanes.stream(*with_sha256), Vec::new()))).collect();
            for (at, (number, length)) in steps.into_iter().enumerate() {
                if at == 50 {
                    streams[forgotten] = None;
                }
                let Some((stream, all)) = &mut streams[number] else { continue };
                let bytes: Vec<u8> = (0..length).map(|index| (index * 31 + number * 7 + at) as u8).collect();
                all.extend_from_slice(&bytes);
                stream.push(bytes.into());
            }
            for (number, entry) in streams.into_iter().enumerate() {
                let Some((stream, all)) = entry else { continue };
                let expected = LaneDigests {
                    md5: digest(&all),
                    sha256: wanted[number].then(|| sha256::digest(&all)),
                };
                prop_assert_eq!(stream.finish(), expected);
            }
        }
    }
}
