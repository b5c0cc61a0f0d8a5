//! The sending half of a connection. The frames of one event loop iteration are batched into one send.
//!
//! Frames without bulk are appended to one buffer and sent first. Frames with bulk follow, limited per send and by credit (see `credit`),
//! so that a small request never waits behind megabytes. Frames with up to 64 KiB of bulk overtake longer ones, which may also wait
//! for a grant (see `schedule`).
//! The protocol does not depend on the order of frames.

mod holding;
mod prepared;

use crate::codec::frame::{BulkPlace, FrameError, FrameKind, HEADER_BYTES, Header, MAX_BULK_BYTES, MAX_HEAD_BYTES};
use crate::codec::{Wire, Writer, arena};
use crate::flow::credit::{Allowance, Credit};
use crate::flow::schedule::{Schedule, Total};
use crate::port::UNSCHEDULED_BYTES;
use crate::transport::stream::Stream;
use bytes::Bytes;
use openlake_io::{Instant, Notify, Runtime};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io;
use std::rc::Rc;

pub use prepared::Prepared;

/// Bulk frames join a send until it has this many bytes: enough to amortise a system call, little enough to overtake.
const SEND_BYTES: usize = 1 << 20;
/// The capacity that the buffer of small frames keeps after a short send.
const KEPT_BYTES: usize = 64 << 10;

/// Which frames with bulk.
#[derive(Clone, Copy)]
enum Bulk {
    Long,
    Short,
}

/// A frame with bulk: header and head, then the bulk's pieces.
struct Large {
    parts: Vec<Bytes>,
    bytes: usize,
    bulk_bytes: usize,
}

#[derive(Default)]
struct Queue {
    small: Vec<u8>,
    /// With up to [`UNSCHEDULED_BYTES`] of bulk.
    short: VecDeque<Large>,
    long: VecDeque<Large>,
}

impl Queue {
    /// Takes all frames without bulk as one part.
    fn take_small(&mut self) -> Bytes {
        if self.small.len() <= arena::LONGEST_BYTES {
            let part = arena::copy(&self.small);
            self.small.clear();
            self.small.shrink_to(KEPT_BYTES);
            return part;
        }
        // The next batch is likely to be as large as this one.
        let next = Vec::with_capacity(self.small.len().min(SEND_BYTES));
        Bytes::from(std::mem::replace(&mut self.small, next))
    }
}

/// The outgoing half of a connection.
pub struct Outgoing {
    version: u8,
    allowance: Allowance,
    schedule: Schedule,
    queue: RefCell<Queue>,
    /// Bytes queued or being sent.
    unsent_bytes: Cell<usize>,
    /// While all queued frames may wait for another one: the time at which they leave without it.
    held_until: Cell<Option<Instant>>,
    closed: Cell<bool>,
    frames: Cell<u64>,
    sends: Cell<u64>,
    work: Notify,
    /// Woken when bytes have left.
    room: Rc<Notify>,
}

impl Outgoing {
    /// An empty queue of frames of `version`, whose bulk is bounded by `allowance` and `schedule`; `room` is woken whenever bytes have left.
    pub fn new(version: u8, allowance: Allowance, schedule: Schedule, room: Rc<Notify>) -> Outgoing {
        Outgoing {
            version,
            allowance,
            schedule,
            room,
            queue: RefCell::default(),
            unsent_bytes: Cell::default(),
            held_until: Cell::default(),
            closed: Cell::default(),
            frames: Cell::default(),
            sends: Cell::default(),
            work: Notify::default(),
        }
    }

    /// The peer granted more.
    pub fn raise(&self, credit: Credit) {
        self.allowance.raise(credit);
        self.release();
    }

    /// The peer lets more large frames come.
    pub fn grant(&self, grant: Total) {
        self.schedule.raise(grant);
        self.release();
    }

    /// Called now and then: a grant that is not needed goes back to the peer.
    pub fn give_back(&self) {
        if let Some(queued) = self.schedule.give_back() {
            // A few bytes always fit in a frame.
            let _ = self.push(FrameKind::Queued, 0, &queued);
        }
    }

    /// Queues one frame; it leaves with everything else queued in this tick. Returns its size in bytes.
    pub fn push(&self, kind: FrameKind, request: u64, message: &impl Wire) -> Result<usize, FrameError> {
        let mut queue = self.queue.borrow_mut();
        let small = &mut queue.small;
        let start = small.len();
        let (mut bulk, mut queued) = (Vec::new(), None);
        small.resize(start + HEADER_BYTES, 0);
        let mut writer = Writer::new(small, &mut bulk).speaking(self.version);
        message.encode(&mut writer);
        let has_checked_bulk = writer.has_checked_bulk();
        let (header, head) = small[start..].split_at_mut(HEADER_BYTES);
        let bulk_bytes: usize = bulk.iter().map(Bytes::len).sum();
        if head.len() > MAX_HEAD_BYTES || bulk_bytes > MAX_BULK_BYTES {
            let error = FrameError::Size {
                head: head.len(),
                bulk: bulk_bytes,
            };
            small.truncate(start);
            return Err(error);
        }
        header.copy_from_slice(&Header::encode_placed(
            self.version,
            kind,
            request,
            head,
            bulk.iter().map(|part| &part[..]),
            BulkPlace::Here,
            has_checked_bulk,
        ));
        let size = HEADER_BYTES + head.len() + bulk_bytes;
        if !bulk.is_empty() {
            bulk.insert(0, arena::copy(&small[start..]));
            small.truncate(start);
            queued = self.put(
                &mut queue,
                Large {
                    parts: bulk,
                    bytes: size,
                    bulk_bytes,
                },
            );
        }
        drop(queue);
        self.note(size, queued);
        Ok(size)
    }

    /// Queues a frame with bulk. Returns the total to report to the receiver.
    fn put(&self, queue: &mut Queue, frame: Large) -> Option<Total> {
        let bulk_bytes = frame.bulk_bytes;
        if bulk_bytes as u64 <= UNSCHEDULED_BYTES {
            queue.short.push_back(frame);
            return None;
        }
        queue.long.push_back(frame);
        self.schedule.covers(bulk_bytes).then(|| self.schedule.queue(bulk_bytes))?
    }

    /// A frame of this size was queued.
    fn note(&self, bytes: usize, queued: Option<Total>) {
        self.unsent_bytes.set(self.unsent_bytes.get() + bytes);
        self.frames.set(self.frames.get() + 1);
        if let Some(queued) = queued {
            // A few bytes always fit in a frame.
            let _ = self.push(FrameKind::Queued, 0, &queued);
        }
        self.release();
    }

    /// Bytes that have not left yet.
    pub fn unsent_bytes(&self) -> usize {
        self.unsent_bytes.get()
    }

    /// Frames queued and sends made so far.
    pub fn counts(&self) -> (u64, u64) {
        (self.frames.get(), self.sends.get())
    }

    /// Ends `run` once everything queued has left that may.
    pub fn close(&self) {
        self.closed.set(true);
        self.release();
    }
    /// Whether the queue is closed.
    pub fn is_closed(&self) -> bool {
        self.closed.get()
    }

    /// The parts of the next send and their bytes.
    fn take(&self) -> (Vec<Bytes>, usize) {
        let mut queue = self.queue.borrow_mut();
        let mut parts = Vec::new();
        let mut bytes = queue.small.len();
        if bytes > 0 {
            parts.push(queue.take_small());
        }
        // One long frame gets its credit first, so that short ones cannot starve it. It is sent behind them.
        let mut long = self.next_large(&mut queue, Bulk::Long);
        let limit = bytes + SEND_BYTES;
        while bytes < limit
            && let Some(frame) = self.next_large(&mut queue, Bulk::Short)
        {
            parts.extend(frame.parts);
            bytes += frame.bytes;
        }
        while let Some(frame) = long.take() {
            parts.extend(frame.parts);
            bytes += frame.bytes;
            if bytes < SEND_BYTES {
                long = self.next_large(&mut queue, Bulk::Long);
            }
        }
        (parts, bytes)
    }

    /// The next frame with bulk, if it may be sent now.
    fn next_large(&self, queue: &mut Queue, which: Bulk) -> Option<Large> {
        let frames = match which {
            Bulk::Long => &mut queue.long,
            Bulk::Short => &mut queue.short,
        };
        let needs_grant = self.schedule.covers(frames.front()?.bulk_bytes);
        if !self.allowance.allows() || needs_grant && !self.schedule.allows() {
            return None;
        }
        let frame = frames.pop_front()?;
        if needs_grant {
            self.schedule.spend(frame.bulk_bytes);
        }
        self.allowance.spend(frame.bulk_bytes);
        Some(frame)
    }

    /// Sends what is queued until `close`, or until the connection breaks.
    pub async fn run(&self, runtime: &Runtime, stream: &Stream) -> io::Result<()> {
        stream.enable_write_behind();
        loop {
            self.released(runtime).await;
            let work = self.work.wait();
            let (parts, bytes) = self.take();
            if bytes == 0 {
                if self.closed.get() {
                    return stream.flush().await;
                }
                work.await;
                // Every other task that is ready now may add its frames first.
                runtime.yield_now().await;
                // Frames that are queued while the previous send is in flight share the next one.
                stream.flush().await?;
                continue;
            }
            self.sends.set(self.sends.get() + 1);
            stream.send(parts).await?;
            self.unsent_bytes.set(self.unsent_bytes.get() - bytes);
            self.room.notify();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use openlake_drive::{Answer, Block, ShardBytes, WriteId};

    fn blocks(count: usize, bytes: usize) -> Answer {
        let block = Block {
            bytes: Bytes::from(vec![1; bytes]),
            checksum: 0,
            verified: false,
        };
        Answer::Blocks(ShardBytes {
            write_id: WriteId::default(),
            first: 0,
            blocks: vec![Some(block); count],
        })
    }

    #[test]
    fn small_frames_overtake_bulk_and_share_a_part() {
        let outgoing = Outgoing::new(1, Allowance::unbounded(), Schedule::of_answers(), Rc::default());
        for _ in 0..3 {
            outgoing.push(FrameKind::Answer, 1, &blocks(1, 1 << 20)).expect("it fits");
        }
        for _ in 0..10 {
            outgoing.push(FrameKind::Answer, 2, &Answer::Ack).expect("it fits");
        }
        let (parts, bytes) = outgoing.take();
        assert_eq!(parts[0].len(), 10 * (HEADER_BYTES + 1), "all small frames in one part");
        assert_eq!(parts.len(), 3, "and one of the three with bulk: its head and its block");
        assert_eq!(bytes, parts.iter().map(Bytes::len).sum::<usize>());
        let (rest, _) = outgoing.take();
        assert_eq!(rest.len(), 2);
    }

    #[test]
    fn the_shards_of_small_objects_overtake_long_responses() {
        let outgoing = Outgoing::new(2, Allowance::unbounded(), Schedule::of_answers(), Rc::default());
        for bytes in [1 << 20, 1 << 20, 8 << 10, 1 << 20, 16 << 10] {
            outgoing.push(FrameKind::Answer, 1, &blocks(1, bytes)).expect("it fits");
        }
        let (parts, _) = outgoing.take();
        let sent: Vec<usize> = parts.iter().map(Bytes::len).filter(|bytes| *bytes >= 4096).collect();
        assert_eq!(sent, [8 << 10, 16 << 10, 1 << 20]);
    }

    #[test]
    fn bulk_waits_for_credit_and_small_frames_do_not() {
        let outgoing = Outgoing::new(1, Allowance::bounded(1), Schedule::of_answers(), Rc::default());
        for _ in 0..2 {
            outgoing.push(FrameKind::Answer, 1, &blocks(1, 1 << 20)).expect("it fits");
        }
        outgoing.push(FrameKind::Answer, 2, &Answer::Ack).expect("it fits");
        assert_eq!(outgoing.take().0.len(), 3, "the small one, and one with bulk");
        outgoing.push(FrameKind::Answer, 2, &Answer::Ack).expect("it fits");
        assert_eq!(outgoing.take().0.len(), 1, "only the small one");
        outgoing.raise(Credit { granted: 1 << 20 });
        assert_eq!(outgoing.take().1, 0, "all of that is spent");
        outgoing.raise(Credit { granted: (1 << 20) + 1 });
        assert_eq!(outgoing.take().0.len(), 2);
    }

    #[test]
    fn large_frames_wait_for_a_grant_and_others_overtake_them() {
        let outgoing = Outgoing::new(2, Allowance::unbounded(), Schedule::of_requests(), Rc::default());
        for bytes in [100 << 10, 100 << 10, 10 << 10] {
            outgoing.push(FrameKind::Request, 1, &blocks(1, bytes)).expect("it fits");
        }
        let (parts, bytes) = outgoing.take();
        assert_eq!(parts[0].len(), 2 * (HEADER_BYTES + 8), "the receiver hears twice what is queued");
        assert!(bytes > 10 << 10 && bytes < 11 << 10);
        outgoing.grant(Total { bytes: 100 << 10 });
        assert!((100 << 10..101 << 10).contains(&outgoing.take().1), "one of the two");
        assert_eq!(outgoing.take().1, 0);
    }

    #[test]
    fn a_frame_that_is_too_large_leaves_no_trace() {
        let outgoing = Outgoing::new(1, Allowance::unbounded(), Schedule::of_answers(), Rc::default());
        outgoing.push(FrameKind::Answer, 1, &Answer::Ack).expect("it fits");
        let refused = outgoing.push(FrameKind::Answer, 2, &blocks(9, 1 << 20));
        assert!(
            matches!(refused, Err(FrameError::Size { bulk, .. }) if bulk == 9 << 20),
            "{refused:?}"
        );
        let refused = outgoing.push(FrameKind::Answer, 2, &Answer::Failed("x".repeat(MAX_HEAD_BYTES)));
        assert!(refused.is_err());
        assert_eq!(outgoing.unsent_bytes(), HEADER_BYTES + 1);
        assert_eq!(outgoing.take().1, HEADER_BYTES + 1);
    }
}
