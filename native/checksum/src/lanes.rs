//! Multi-buffer hashing. Each step of MD5 or SHA-256 depends on the previous one, so the CPU can hash several messages almost as fast as
//! one: in SIMD lanes, or with interleaved instructions.
//!
//! Bytes wait until every other stream has some too. A stream waits for at most [`PENDING_BYTES`] of its own, and all for
//! [`ALL_PENDING_BYTES`] together, so a slow client holds up no other. A single stream is computed at once.
//!
//! A stream can leave the lanes for a worker on another thread, and return at any time (`offload`).

pub(crate) mod chunks;
pub(crate) mod offload;
pub(crate) mod stream;

use crate::lanes::offload::{DigestWorker, Offloaded, Shared};
use crate::lanes::stream::{LaneDigests, Stream};
use crate::simd::digest_kernels;
use crate::simd::md5::Lane;
use crate::simd::side_by_side::MAX_MESSAGES;
use bytes::Bytes;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::task::Poll;

/// Most bytes of one stream that wait.
const PENDING_BYTES: usize = 1 << 20;
/// Most bytes of all streams that wait.
const ALL_PENDING_BYTES: usize = 4 << 20;
/// Most blocks of each stream in one pass. They stay in the L2 cache if MD5 and SHA-256 read them separately.
const PASS_BLOCKS: usize = 512;

/// Computes the digests of its streams together. Each thread that reads bodies has one.
#[derive(Clone, Debug, Default)]
pub struct DigestLanes(Rc<RefCell<Streams>>);

#[derive(Debug, Default)]
struct Streams {
    open: BTreeMap<u64, Stream>,
    /// Streams that other threads compute. They are not in `open`, so that no other stream waits for them.
    offloaded: BTreeMap<u64, Offloaded>,
    next: u64,
    /// The streams with pending bytes. They fit into one pass, because it is due as soon as they fill a kernel.
    waiting: Vec<u64>,
}

/// The digests of one body. If it is dropped, it is forgotten.
#[derive(Debug)]
pub struct LaneDigest {
    lanes: DigestLanes,
    id: u64,
}

/// Returns an offloaded stream to its lanes when it is dropped.
#[derive(Debug)]
pub struct OffloadGuard {
    lanes: DigestLanes,
    id: u64,
    shared: Shared,
}

impl Drop for OffloadGuard {
    fn drop(&mut self) {
        let mut streams = self.lanes.0.borrow_mut();
        if streams.offloaded.get(&self.id).is_some_and(|offloaded| offloaded.has(&self.shared)) {
            streams.recall(self.id);
        }
    }
}

impl DigestLanes {
    /// No streams yet.
    pub fn new() -> DigestLanes {
        DigestLanes::default()
    }
    /// A new body. It gets an MD5, and a SHA-256 if `with_sha256`.
    pub fn stream(&self, with_sha256: bool) -> LaneDigest {
        let mut streams = self.0.borrow_mut();
        let id = streams.next;
        streams.next += 1;
        streams.open.insert(id, Stream::new(with_sha256));
        LaneDigest { lanes: self.clone(), id }
    }
    /// Yields once if bytes of stream `id` wait for other streams.
    async fn yield_to_others(&self, id: u64) {
        let mut waits = self.0.borrow().waiting.contains(&id);
        std::future::poll_fn(|context| {
            if std::mem::take(&mut waits) {
                context.waker().wake_by_ref();
                return Poll::Pending;
            }
            Poll::Ready(())
        })
        .await;
    }
}

impl LaneDigest {
    /// Adds `bytes`, without a copy.
    pub fn push(&mut self, bytes: Bytes) {
        let mut streams = self.lanes.0.borrow_mut();
        if let Some(stream) = streams.open.get_mut(&self.id) {
            stream.push(bytes);
            streams.schedule(self.id);
        } else if let Some(offloaded) = streams.offloaded.get_mut(&self.id) {
            offloaded.push(bytes);
        }
    }
    /// Leaves out the MD5. To be called before the first byte. Returns whether a SHA-256 remains, of the body or of its chunks.
    pub fn skip_md5(&mut self) -> bool {
        self.lanes.0.borrow_mut().with_stream(self.id, Stream::skip_md5) == Some(true)
    }
    /// Leaves the computation to the worker, until the guard is dropped or the digests are needed. `None` if it is offloaded already.
    pub fn offload(&self) -> Option<(OffloadGuard, DigestWorker)> {
        let mut streams = self.lanes.0.borrow_mut();
        let (offloaded, worker) = Offloaded::new(streams.open.remove(&self.id)?);
        let (lanes, id, shared) = (self.lanes.clone(), self.id, offloaded.shared());
        streams.waiting.retain(|waiting| *waiting != id);
        streams.offloaded.insert(id, offloaded);
        Some((OffloadGuard { lanes, id, shared }, worker))
    }
    /// Whether a worker has the stream.
    pub fn is_offloaded(&self) -> bool {
        self.lanes.0.borrow().offloaded.contains_key(&self.id)
    }
    /// Whether the worker's backlog is full. The caller must then `catch_up` or `recall` before it adds bytes.
    pub fn is_behind(&self) -> bool {
        self.lanes.0.borrow().offloaded.get(&self.id).is_some_and(Offloaded::is_behind)
    }
    /// Waits until the worker has reduced its backlog, or the stream is back in the lanes.
    pub async fn catch_up(&self) {
        std::future::poll_fn(|context| match self.lanes.0.borrow_mut().offloaded.get_mut(&self.id) {
            Some(offloaded) => offloaded.poll_caught_up(context),
            None => Poll::Ready(()),
        })
        .await;
    }
    /// Returns the stream to the lanes, if it is offloaded.
    pub fn recall(&self) {
        self.lanes.0.borrow_mut().recall(self.id);
    }
    /// To be awaited before `finish`. If bytes wait for other streams, it yields once, so that tasks that are ready can add theirs. A body
    /// that arrives in one piece would otherwise be computed alone, however many arrive with it.
    pub async fn yield_to_others(&self) {
        self.lanes.yield_to_others(self.id).await;
    }
    /// Computes one of the passes that the next `push` would compute at once, or with `is_complete` those of `finish`. False if there is
    /// none. A stream can be 1 MiB ahead of the others, which takes milliseconds to compute.
    pub fn compute_pass(&self, is_complete: bool) -> bool {
        let mut streams = self.lanes.0.borrow_mut();
        let is_behind = if is_complete {
            streams.waiting.contains(&self.id)
        } else {
            streams.is_due()
        };
        if is_behind {
            streams.pass();
        }
        is_behind
    }
    /// The digests of all bytes.
    pub fn finish(self) -> LaneDigests {
        let mut streams = self.lanes.0.borrow_mut();
        streams.flush(self.id);
        streams.open.remove(&self.id).map(Stream::finish).unwrap_or_default()
    }
}

impl Drop for LaneDigest {
    fn drop(&mut self) {
        let mut streams = self.lanes.0.borrow_mut();
        streams.open.remove(&self.id);
        streams.offloaded.remove(&self.id);
        streams.waiting.retain(|id| *id != self.id);
    }
}

impl Streams {
    fn waiting(&self) -> impl Iterator<Item = &Stream> {
        self.waiting.iter().map(|id| &self.open[id])
    }
    fn pending_bytes(&self) -> usize {
        self.waiting().map(Stream::pending_bytes).sum()
    }
    /// `None` if the stream was dropped.
    fn with_stream<T>(&mut self, id: u64, action: impl FnOnce(&mut Stream) -> T) -> Option<T> {
        match self.open.get_mut(&id) {
            Some(stream) => Some(action(stream)),
            None => self.offloaded.get(&id)?.with_stream(action),
        }
    }
    /// Lets the pending bytes of the open stream `id` wait, and computes what is due.
    fn schedule(&mut self, id: u64) {
        if self.open[&id].pending_bytes() > 0 && !self.waiting.contains(&id) {
            self.waiting.push(id);
        }
        while self.is_due() {
            self.pass();
        }
    }
    fn recall(&mut self, id: u64) {
        if let Some(stream) = self.offloaded.remove(&id).and_then(|offloaded| offloaded.recall()) {
            self.open.insert(id, stream);
            self.schedule(id);
        }
    }
    /// Computes all bytes of stream `id`.
    fn flush(&mut self, id: u64) {
        self.recall(id);
        while self.waiting.contains(&id) {
            self.pass();
        }
    }
    /// Whether to compute now: waiting would gain nothing, or take too much memory.
    fn is_due(&self) -> bool {
        !self.waiting.is_empty()
            && (self.waiting.len() >= self.open.len().min(digest_kernels::most_messages())
                || self.pending_bytes() > ALL_PENDING_BYTES
                || self.waiting().any(|stream| stream.pending_bytes() > PENDING_BYTES))
    }
    /// Computes the same number of blocks, at least one, of every waiting stream.
    fn pass(&mut self) {
        self.waiting
            .sort_unstable_by_key(|id| (!self.open[id].has_md5(), !self.open[id].has_sha256()));
        let mut all = [Lane::default(); MAX_MESSAGES];
        let lanes = &mut all[..self.waiting.len()];
        for (lane, stream) in lanes.iter_mut().zip(self.waiting()) {
            *lane = stream.lane();
        }
        let count = lanes.iter().map(|lane| lane.blocks.len()).fold(PASS_BLOCKS, usize::min);
        for lane in &mut *lanes {
            lane.blocks = &lane.blocks[..count];
        }
        let (with_md5, without_md5) = lanes.split_at_mut(self.waiting().filter(|stream| stream.has_md5()).count());
        digest_kernels::compress(with_md5);
        if !without_md5.is_empty() {
            digest_kernels::compress_without_md5(without_md5);
        }
        let states = all.map(|lane| (lane.md5, lane.sha256));
        for (id, (md5, sha256)) in self.waiting.iter().zip(states) {
            if let Some(stream) = self.open.get_mut(id) {
                stream.advance(count, md5, sha256);
            }
        }
        self.waiting.retain(|id| self.open[id].pending_bytes() > 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sha256;
    use md5::Digest;
    use proptest::prelude::*;
    use std::pin::pin;
    use std::task::{Context, Waker};

    fn digest(bytes: &[u8]) -> [u8; 16] {
        md5::Md5::digest(bytes).into()
    }

    #[test]
    fn bodies_that_arrive_together_are_computed_together() {
        let lanes = DigestLanes::new();
        let mut context = Context::from_waker(Waker::noop());
        let (mut one, mut other) = (lanes.stream(true), lanes.stream(false));
        let body = Bytes::from(vec![7; 128 << 10]);
        one.push(body.clone());
        {
            let mut yielding = pin!(one.yield_to_others());
            assert!(yielding.as_mut().poll(&mut context).is_pending());
            assert_eq!(lanes.0.borrow().pending_bytes(), body.len());
            other.push(body.clone());
            assert_eq!(lanes.0.borrow().pending_bytes(), 0);
            assert!(yielding.poll(&mut context).is_ready());
        }
        assert_eq!(one.finish().md5, Some(digest(&body)));
        other.push(body);
        assert!(
            pin!(other.yield_to_others()).poll(&mut context).is_ready(),
            "a lone body never waits"
        );
    }

    #[test]
    fn a_backlog_can_be_computed_one_pass_at_a_time() {
        let lanes = DigestLanes::new();
        let (mut stream, stalled) = (lanes.stream(false), lanes.stream(false));
        let (body, pass_bytes) = (Bytes::from(vec![7; 512 << 10]), PASS_BLOCKS * 64);
        let pending_bytes = || lanes.0.borrow().pending_bytes();
        stream.push(body.clone());
        assert!(!stream.compute_pass(false), "it still waits for the other stream");
        assert!(stream.compute_pass(true));
        assert_eq!(pending_bytes(), body.len() - pass_bytes);
        drop(stalled);
        assert!(stream.compute_pass(false));
        assert_eq!(pending_bytes(), body.len() - 2 * pass_bytes);
        while stream.compute_pass(true) {}
        assert_eq!(pending_bytes(), 0);
        assert_eq!(stream.finish().md5, Some(digest(&body)));
    }

    #[test]
    fn a_stalled_body_delays_another_by_one_yield() {
        let lanes = DigestLanes::new();
        let mut context = Context::from_waker(Waker::noop());
        let (mut stream, _stalled) = (lanes.stream(false), lanes.stream(false));
        stream.push(Bytes::from(vec![7; 4096]));
        let mut yielding = pin!(stream.yield_to_others());
        assert!(yielding.as_mut().poll(&mut context).is_pending());
        assert!(yielding.poll(&mut context).is_ready());
    }

    #[test]
    fn nothing_and_a_word() {
        let lanes = DigestLanes::new();
        for with_sha256 in [false, true] {
            for text in ["", "abc"] {
                let mut stream = lanes.stream(with_sha256);
                stream.push(Bytes::from_static(text.as_bytes()));
                let expected = LaneDigests {
                    md5: Some(digest(text.as_bytes())),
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
                assert!(held.pending_bytes() <= ALL_PENDING_BYTES);
                assert_eq!(held.pending_bytes(), held.open.values().map(Stream::pending_bytes).sum::<usize>());
                assert!(held.open.values().all(|stream| stream.pending_bytes() <= PENDING_BYTES));
            }
        }
        drop(streams);
        assert_eq!(lanes.0.borrow().pending_bytes(), 0);
    }

    proptest! {
        #[test]
        fn streams_side_by_side_have_the_digests_of_each_alone(
            steps in proptest::collection::vec((0..20usize, 0..5000usize), 1..200),
            wanted: [bool; 20],
            skips_md5: [bool; 20],
            forgotten in 0..20usize,
        ) {
            let lanes = DigestLanes::new();
            let mut streams: Vec<Option<(LaneDigest, Vec<u8>)>> =
                wanted.iter().map(|with_sha256| Some((lanes.stream(*with_sha256), Vec::new()))).collect();
            for ((stream, _), _) in streams.iter_mut().flatten().zip(skips_md5).filter(|(_, skips)| *skips) {
                stream.skip_md5();
            }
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
                    md5: (!skips_md5[number]).then(|| digest(&all)),
                    sha256: wanted[number].then(|| sha256::digest(&all)),
                };
                prop_assert_eq!(stream.finish(), expected);
            }
        }
    }
}
