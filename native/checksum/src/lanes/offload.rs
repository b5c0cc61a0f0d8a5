//! Lets another thread compute the digests of a stream while its owner keeps adding bytes.
//!
//! The worker copies the states, computes one slice without the lock, and stores the new states. So the stream is consistent at all times,
//! and its owner can recall it without waiting for a worker that is slow or gone.

use crate::lanes::body::{Body, Pass};
use crate::lanes::chunk_queue;
use crate::lanes::stream::Stream;
use crate::simd::digest_kernels;
use crate::simd::words::BLOCK_BYTES;
use bytes::Bytes;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

/// Most bytes that a worker computes at once: about 40 microseconds with SHA extensions.
const SLICE_BYTES: usize = 32 << 10;
/// The same for each of the chunks that it computes side by side: about 200 microseconds without SHA extensions.
const CHUNK_SLICE_BYTES: usize = 16 << 10;
/// The owner waits when more bytes are pending, and continues at [`RESUME_BYTES`]. The gap saves wakeups.
const PAUSE_BYTES: usize = 768 << 10;
const RESUME_BYTES: usize = 512 << 10;

#[derive(Debug)]
struct State {
    /// `None` after the recall.
    body: Option<Body>,
    owner: Option<Waker>,
    worker: Option<Waker>,
}

/// What the owner and the worker share.
#[derive(Clone, Debug)]
pub(crate) struct Shared(Arc<Mutex<State>>);

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        // The stream's methods do not panic, so it is consistent even if a thread has died.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The owner's side of a stream that a worker computes. Dropping it stops the worker.
#[derive(Debug)]
pub(crate) struct Offloaded {
    shared: Shared,
    /// The owner drops the last reference to each piece, because buffers return to the pool of the thread that drops them.
    pieces: VecDeque<Bytes>,
    /// The pieces that waited when the offload began. Unlike `pieces`, they may overlap and have gaps.
    earlier_pieces: Vec<Bytes>,
    piece_bytes: usize,
    /// As of the owner's last access.
    pending_bytes: usize,
}

/// Computes the digests of an offloaded stream, on any thread.
#[derive(Debug)]
pub struct DigestWorker(Shared);

impl Offloaded {
    pub(crate) fn new(body: Body) -> (Offloaded, DigestWorker) {
        let (earlier_pieces, pending_bytes) = (body.pending(), body.pending_bytes());
        let shared = Shared(Arc::new(Mutex::new(State {
            body: Some(body),
            owner: None,
            worker: None,
        })));
        let offloaded = Offloaded {
            shared: shared.clone(),
            pieces: VecDeque::new(),
            earlier_pieces,
            piece_bytes: 0,
            pending_bytes,
        };
        (offloaded, DigestWorker(shared))
    }
    /// Identifies this offload among those of its stream.
    pub(crate) fn shared(&self) -> Shared {
        self.shared.clone()
    }
    pub(crate) fn has(&self, shared: &Shared) -> bool {
        Arc::ptr_eq(&self.shared.0, &shared.0)
    }
    pub(crate) fn with_body<T>(&self, action: impl FnOnce(&mut Body) -> T) -> Option<T> {
        self.shared.lock().body.as_mut().map(action)
    }
    /// Adds bytes, and releases the pieces that are computed.
    pub(crate) fn push(&mut self, bytes: Bytes) {
        self.piece_bytes += bytes.len();
        self.pieces.push_back(bytes.clone());
        let mut state = self.shared.lock();
        if let Some(body) = &mut state.body {
            body.push(bytes);
            self.pending_bytes = body.pending_bytes();
        }
        let worker = state.worker.take();
        drop(state);
        worker.into_iter().for_each(Waker::wake);
        self.release_pieces();
    }
    fn release_pieces(&mut self) {
        if self.piece_bytes >= self.pending_bytes {
            self.earlier_pieces.clear();
        }
        while let Some(piece) = self
            .pieces
            .pop_front_if(|piece| self.piece_bytes - piece.len() >= self.pending_bytes)
        {
            self.piece_bytes -= piece.len();
        }
    }
    /// Whether the owner must wait before it adds more bytes.
    pub(crate) fn is_behind(&self) -> bool {
        self.pending_bytes > PAUSE_BYTES
    }
    /// Ready when the owner may continue.
    pub(crate) fn poll_caught_up(&mut self, context: &Context<'_>) -> Poll<()> {
        let mut state = self.shared.lock();
        self.pending_bytes = state.body.as_ref().map_or(0, Body::pending_bytes);
        if self.pending_bytes > RESUME_BYTES {
            state.owner = Some(context.waker().clone());
            return Poll::Pending;
        }
        drop(state);
        self.release_pieces();
        Poll::Ready(())
    }
    /// Takes the stream from the worker. A slice that is being computed is discarded.
    pub(crate) fn recall(&self) -> Option<Body> {
        let mut state = self.shared.lock();
        let (body, wakers) = (state.body.take(), [state.owner.take(), state.worker.take()]);
        drop(state);
        wakers.into_iter().flatten().for_each(Waker::wake);
        body
    }
}

impl Drop for Offloaded {
    fn drop(&mut self) {
        self.recall();
    }
}

/// What the worker computes next. Chunks wait until they fill a kernel, but the owner never waits for that.
fn due_pass(body: &Body) -> Option<Pass> {
    if body.pending_bytes() > RESUME_BYTES {
        Some(body.oldest_pass())
    } else if body.stream.pending_bytes() > 0 {
        Some(Pass::Streams)
    } else {
        (chunk_queue::fill_kernel(body.waiting_chunks()) || body.has_too_many_pieces()).then_some(Pass::Chunks)
    }
}

impl DigestWorker {
    /// Waits until there are bytes to compute. False if the stream was recalled or dropped.
    pub async fn wait_for_bytes(&self) -> bool {
        poll_fn(|context| {
            let mut state = self.0.lock();
            match &state.body {
                Some(body) if due_pass(body).is_none() => {
                    state.worker = Some(context.waker().clone());
                    Poll::Pending
                }
                body => Poll::Ready(body.is_some()),
            }
        })
        .await
    }

    /// Computes the next slice, and returns by how many bytes that has reduced the backlog.
    pub fn compute_slice(&mut self) -> usize {
        let state = self.0.lock();
        let Some(body) = &state.body else { return 0 };
        match due_pass(body) {
            None => 0,
            Some(Pass::Streams) => {
                let (Some(snapshot), has_md5) = (body.stream.snapshot(), body.stream.has_md5()) else {
                    return 0;
                };
                drop(state);
                let mut lane = snapshot.lane();
                let count = lane.blocks.len().min(SLICE_BYTES / BLOCK_BYTES);
                lane.blocks = &lane.blocks[..count];
                let (md5, sha256) = Stream::compress(lane, has_md5);
                drop(snapshot);
                self.store(|body| body.stream.advance(count, md5, sha256))
            }
            Some(Pass::Chunks) => {
                let chunks = body.waiting_chunks().take(digest_kernels::most_sha256s());
                let snapshots: Vec<_> = chunks.filter_map(|(number, chunk)| Some((number, chunk.snapshot()?))).collect();
                drop(state);
                let lanes = snapshots.iter().map(|(number, snapshot)| (*number, snapshot.lane()));
                let (count, states) = chunk_queue::compress(lanes, CHUNK_SLICE_BYTES / BLOCK_BYTES);
                drop(snapshots);
                self.store(|body| {
                    if let Some(queue) = &mut body.queue {
                        states.for_each(|(number, sha256)| queue.advance(number, count, sha256));
                    }
                })
            }
        }
    }

    /// Stores the states after a slice, unless the stream was recalled. Returns what `compute_slice` does.
    fn store(&self, advance: impl FnOnce(&mut Body)) -> usize {
        let mut state = self.0.lock();
        let Some(body) = &mut state.body else { return 0 };
        let before = body.pending_bytes();
        advance(body);
        let after = body.pending_bytes();
        let owner = state.owner.take_if(|_| after <= RESUME_BYTES);
        drop(state);
        owner.into_iter().for_each(Waker::wake);
        before - after
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lanes::DigestLanes;
    use crate::lanes::chunks::ChunkDigests;
    use md5::Digest;
    use proptest::prelude::*;
    use std::pin::pin;

    #[test]
    fn the_owner_waits_for_a_backlog_and_frees_its_pieces_itself() {
        let mut context = Context::from_waker(Waker::noop());
        let mut digest = DigestLanes::new().stream(true);
        let (_guard, mut worker) = digest.offload().expect("it is local");
        let pieces = [0; 4].map(|byte| Bytes::from(vec![byte; 256 << 10]));
        for piece in &pieces {
            assert!(!digest.is_behind());
            digest.push(piece.clone());
        }
        assert!(digest.is_behind());
        let mut waiting = pin!(digest.catch_up());
        for _ in 0..16 {
            assert!(waiting.as_mut().poll(&mut context).is_pending());
            assert_eq!(worker.compute_slice(), SLICE_BYTES);
        }
        assert!(!pieces[0].is_unique(), "the worker must not free it");
        assert!(waiting.poll(&mut context).is_ready());
        assert_eq!(pieces.each_ref().map(Bytes::is_unique), [true, true, false, false]);
    }

    #[test]
    fn a_dropped_body_stops_its_worker_and_an_old_guard_recalls_nothing() {
        let mut context = Context::from_waker(Waker::noop());
        let digest = DigestLanes::new().stream(false);
        let (old_guard, _) = digest.offload().expect("it is local");
        digest.recall();
        let (_guard, worker) = digest.offload().expect("it is local again");
        drop(old_guard);
        let mut waiting = pin!(worker.wait_for_bytes());
        assert!(waiting.as_mut().poll(&mut context).is_pending());
        drop(digest);
        assert_eq!(waiting.poll(&mut context), Poll::Ready(false));
    }

    #[test]
    fn a_worker_that_waits_for_more_chunks_never_holds_up_the_owner() {
        let mut context = Context::from_waker(Waker::noop());
        for (chunk_pieces, with_md5) in [(1, true), (1, false), (4, true), (40, true), (40, false)] {
            let mut digest = DigestLanes::new().stream(false);
            let mut chunks = ChunkDigests::of_stream(&digest, true);
            assert!(with_md5 || digest.skip_md5());
            let pieces: Vec<Bytes> = (0..40).map(|byte| Bytes::from(vec![byte; 64 << 10])).collect();
            let (mut offload, mut computed) = (None, 0);
            for (number, piece) in pieces.iter().enumerate() {
                if number == 3 {
                    offload = digest.offload();
                }
                digest.push(piece.clone());
                if (number + 1) % chunk_pieces == 0 {
                    chunks.end_chunk();
                }
                let Some((_, worker)) = &mut offload else { continue };
                let held: Vec<&Bytes> = pieces.iter().filter(|piece| !piece.is_unique()).collect();
                while pin!(worker.wait_for_bytes()).poll(&mut context).is_ready() {
                    computed += worker.compute_slice();
                }
                assert!(!held.into_iter().any(Bytes::is_unique), "the worker must not free them");
                assert!(pin!(digest.catch_up()).poll(&mut context).is_ready());
            }
            assert!(pieces[..30].iter().all(Bytes::is_unique));
            assert!(((40 << 16) - RESUME_BYTES..=40 << 16).contains(&computed), "each byte counts once");
            chunks.flush();
            for chunk in pieces.chunks(chunk_pieces) {
                assert_eq!(chunks.take(), Some(sha2::Sha256::digest(chunk.concat()).into()));
            }
        }
    }

    proptest! {
        #[test]
        fn digests_are_correct_wherever_their_slices_are_computed(
            steps in proptest::collection::vec((0..8u8, prop_oneof![9 => (0..900usize).prop_map(|blocks| 64 * blocks), 1 => 0..3000usize]), 1..40),
            in_chunks: bool,
            side_by_side: bool,
            with_md5: bool,
        ) {
            let lanes = DigestLanes::new();
            let (mut digest, _stalled) = (lanes.stream(!in_chunks), lanes.stream(false));
            let mut chunks = if in_chunks { ChunkDigests::of_stream(&digest, side_by_side) } else { ChunkDigests::default() };
            prop_assert!(with_md5 || digest.skip_md5());
            let (mut all, mut expected, mut found, mut offload) = (Vec::new(), Vec::new(), Vec::new(), None);
            for (at, (step, length)) in steps.into_iter().enumerate() {
                match (step, &mut offload) {
                    (0, _) => offload = None,
                    (1..=3, None) => offload = digest.offload(),
                    (1..=3, Some((_, worker))) => (0..step).for_each(|_| _ = worker.compute_slice()),
                    _ => {}
                }
                let chunk: Bytes = (0..length).map(|index| (index * 31 + index / 251 + at) as u8).collect();
                all.extend_from_slice(&chunk);
                expected.push(<[u8; 32]>::from(sha2::Sha256::digest(&chunk)));
                chunks.update(&chunk);
                digest.push(chunk);
                chunks.end_chunk();
                found.extend(chunks.take());
            }
            if in_chunks {
                chunks.flush();
            }
            found.extend(std::iter::from_fn(|| chunks.take()));
            prop_assert_eq!(found, expected);
            let digests = digest.finish();
            prop_assert_eq!(digests.md5, with_md5.then(|| md5::Md5::digest(&all).into()));
            prop_assert_eq!(digests.sha256, (!in_chunks).then(|| sha2::Sha256::digest(&all).into()));
        }
    }
}
