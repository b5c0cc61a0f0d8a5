//! Multi-buffer hashing. Each step of MD5 or SHA-256 depends on the previous one, so the CPU can hash several messages almost as fast as
//! one: in SIMD lanes, or with interleaved instructions.
//!
//! Bytes wait until every other stream has some too. A stream waits for at most [`PENDING_BYTES`] of its own, and all for
//! [`ALL_PENDING_BYTES`] together, so a slow client holds up no other. A single stream is computed at once.
//!
//! Without SHA instructions, signed chunks get lanes of their own (`chunk_queue`). Within the same limits, they wait until the chunks of
//! all streams fill a kernel.
//!
//! A stream can leave the lanes for a worker on another thread, and return at any time (`offload`).

mod body;
mod chunk_queue;
pub(crate) mod chunks;
pub(crate) mod offload;
pub(crate) mod stream;

use crate::lanes::body::{Body, Pass};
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
    open: BTreeMap<u64, Body>,
    /// Streams that other threads compute. They are not in `open`, so that no other stream waits for them.
    offloaded: BTreeMap<u64, Offloaded>,
    next: u64,
    /// The streams with pending bytes. They are few, because a pass is due as soon as it fills a kernel.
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
        streams.open.insert(id, Body::new(with_sha256));
        LaneDigest { lanes: self.clone(), id }
    }
    /// Yields once if bytes of stream `id` wait for other streams.
    async fn yield_to_others(&self, id: u64) {
        let mut waits = {
            let streams = self.0.borrow();
            streams.open.len() > 1 && streams.waiting.contains(&id)
        };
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
        // Before the new bytes and not after them, so that a caller can spread these passes over time with `compute_pass`.
        while streams.chunks_fill_kernel() {
            streams.pass(Pass::Chunks);
        }
        if let Some(body) = streams.open.get_mut(&self.id) {
            body.push(bytes);
            streams.schedule(self.id);
        } else if let Some(offloaded) = streams.offloaded.get_mut(&self.id) {
            offloaded.push(bytes);
        }
    }
    /// Leaves out the MD5. To be called before the first byte. Returns whether a SHA-256 remains, of the body or of its chunks.
    pub fn skip_md5(&mut self) -> bool {
        self.lanes.0.borrow_mut().with_body(self.id, Body::skip_md5) == Some(true)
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
        let pass = match is_complete {
            true => streams.needed_pass(self.id),
            false => streams.due_pass().or_else(|| streams.chunks_fill_kernel().then_some(Pass::Chunks)),
        };
        if let Some(pass) = pass {
            streams.pass(pass);
        }
        pass.is_some()
    }
    /// The digests of all bytes.
    pub fn finish(self) -> LaneDigests {
        let mut streams = self.lanes.0.borrow_mut();
        streams.flush(self.id);
        streams.open.remove(&self.id).map(|body| body.stream.finish()).unwrap_or_default()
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
    fn waiting(&self) -> impl Iterator<Item = &Body> {
        self.waiting.iter().map(|id| &self.open[id])
    }
    /// What a [`Pass::Streams`] computes.
    fn waiting_streams(&self) -> impl Iterator<Item = &Stream> {
        self.waiting().map(|body| &body.stream).filter(|stream| stream.pending_bytes() > 0)
    }
    /// `None` if the stream was dropped.
    fn with_body<T>(&mut self, id: u64, action: impl FnOnce(&mut Body) -> T) -> Option<T> {
        match self.open.get_mut(&id) {
            Some(body) => Some(action(body)),
            None => self.offloaded.get(&id)?.with_body(action),
        }
    }
    /// Lets the pending bytes of the open stream `id` wait, and computes what is due.
    fn schedule(&mut self, id: u64) {
        if self.open[&id].pending_bytes() > 0 && !self.waiting.contains(&id) {
            self.waiting.push(id);
        }
        while let Some(pass) = self.due_pass() {
            self.pass(pass);
        }
    }
    fn recall(&mut self, id: u64) {
        if let Some(body) = self.offloaded.remove(&id).and_then(|offloaded| offloaded.recall()) {
            self.open.insert(id, body);
            self.schedule(id);
        }
    }
    /// Computes all bytes of stream `id`.
    fn flush(&mut self, id: u64) {
        self.recall(id);
        while let Some(pass) = self.needed_pass(id) {
            self.pass(pass);
        }
    }
    /// The next pass towards the digests of stream `id`.
    fn needed_pass(&self, id: u64) -> Option<Pass> {
        self.waiting.contains(&id).then(|| self.open[&id].oldest_pass())
    }
    /// The pass to compute now, because waiting would gain nothing, or take too much memory.
    fn due_pass(&self) -> Option<Pass> {
        let (mut streams, mut all_bytes, mut most_bytes, mut oldest_pass) = (0, 0, 0, Pass::Streams);
        let mut has_too_many_pieces = false;
        for body in self.waiting() {
            has_too_many_pieces |= body.has_too_many_pieces();
            let bytes = body.pending_bytes();
            streams += usize::from(body.stream.pending_bytes() > 0);
            all_bytes += bytes;
            if bytes > most_bytes {
                (most_bytes, oldest_pass) = (bytes, body.oldest_pass());
            }
        }
        if streams > 0 && streams >= self.open.len().min(digest_kernels::most_messages()) {
            return Some(Pass::Streams);
        }
        if has_too_many_pieces {
            return Some(Pass::Chunks);
        }
        (most_bytes > PENDING_BYTES || all_bytes > ALL_PENDING_BYTES).then_some(oldest_pass)
    }
    fn chunks_fill_kernel(&self) -> bool {
        chunk_queue::fill_kernel(self.waiting().flat_map(Body::waiting_chunks))
    }
    fn pass(&mut self, pass: Pass) {
        match pass {
            Pass::Streams => self.compute_streams(),
            Pass::Chunks => self.compute_chunks(),
        }
        self.waiting.retain(|id| self.open[id].pending_bytes() > 0);
    }
    /// Computes the same number of blocks, at least one, of every waiting stream.
    fn compute_streams(&mut self) {
        self.waiting.sort_unstable_by_key(|id| {
            let stream = &self.open[id].stream;
            (stream.pending_bytes() == 0, !stream.has_md5(), !stream.has_sha256())
        });
        let mut all = [Lane::default(); MAX_MESSAGES];
        let (mut used, mut md5s) = (0, 0);
        for (lane, stream) in all.iter_mut().zip(self.waiting_streams()) {
            *lane = stream.lane();
            used += 1;
            md5s += usize::from(stream.has_md5());
        }
        let lanes = &mut all[..used];
        let count = lanes.iter().map(|lane| lane.blocks.len()).fold(PASS_BLOCKS, usize::min);
        for lane in &mut *lanes {
            lane.blocks = &lane.blocks[..count];
        }
        let (with_md5, without_md5) = lanes.split_at_mut(md5s);
        digest_kernels::compress(with_md5);
        if !without_md5.is_empty() {
            digest_kernels::compress_without_md5(without_md5);
        }
        let states = all.map(|lane| (lane.md5, lane.sha256));
        for (id, (md5, sha256)) in self.waiting[..used].iter().zip(states) {
            if let Some(body) = self.open.get_mut(id) {
                body.stream.advance(count, md5, sha256);
            }
        }
    }
    /// The same for the first waiting chunks.
    fn compute_chunks(&mut self) {
        let of_body = |id: &u64| {
            let (id, chunks) = (*id, self.open[id].waiting_chunks());
            chunks.map(move |(number, chunk)| ((id, number), chunk.lane()))
        };
        let (count, states) = chunk_queue::compress(self.waiting.iter().flat_map(of_body), PASS_BLOCKS);
        for ((id, number), sha256) in states {
            if let Some(Body { queue: Some(queue), .. }) = self.open.get_mut(&id) {
                queue.advance(number, count, sha256);
            }
        }
    }
}

#[cfg(test)]
mod tests;
