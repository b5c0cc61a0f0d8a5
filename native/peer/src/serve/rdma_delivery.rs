//! Writes the blocks of a response into a client's memory.
//!
//! The coordinator must not reply to the client while a write can still arrive. So every delivery is reported, and only once its result is
//! final.

use super::session::{Awaited, Session};
use crate::codec::AnswerEnvelope;
use crate::codec::frame::FrameKind;
use crate::home::Home;
use crate::local::Reply;
use crate::rdma::delivery::{Delivered, DeliveredBlock, Destination};
use futures_util::future::join_all;
use openlake_drive::Answer;
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

/// A drive that takes longer has the asker read elsewhere.
const START_WITHIN: Duration = Duration::from_millis(50);

impl Session {
    /// Awaits the blocks from a drive. If they take too long, reports to the coordinator that none will be written.
    pub(super) fn await_blocks(self: &Rc<Self>, home: &Rc<Home>, id: u64, destination: Destination) -> Rc<Awaited> {
        let awaited = Rc::new(Awaited {
            destination,
            is_decided: Cell::new(false),
        });
        let (session, home, waiting) = (self.clone(), home.clone(), awaited.clone());
        home.runtime.clone().spawn(async move {
            home.runtime.sleep(START_WITHIN).await;
            if !waiting.is_decided.replace(true) {
                session.report(&home, id, 0, None);
            }
        });
        awaited
    }

    /// Delivers a drive's blocks, unless the delivery has timed out.
    pub(super) fn deliver_blocks(self: &Rc<Self>, home: &Rc<Home>, id: u64, reply: Reply, awaited: &Awaited) {
        if awaited.is_decided.replace(true) {
            return;
        }
        let (session, home, destination) = (self.clone(), home.clone(), awaited.destination.clone());
        home.runtime.clone().spawn(async move {
            let delivered = match Delivering::begin(&session, &reply.answer) {
                Some(_delivering) => deliver(&home, reply.answer, &destination).await,
                None => None,
            };
            session.report(&home, id, reply.generation, delivered);
        });
    }

    /// Closes the connection after all deliveries have finished, because the coordinator assumes that no write follows the close.
    pub(super) async fn shut_down(self: Rc<Self>) {
        loop {
            let room = self.room.wait();
            if self.delivering.get() == 0 {
                return self.stream.shutdown();
            }
            room.await;
        }
    }

    fn report(&self, home: &Home, id: u64, generation: u32, delivered: Delivered) {
        let envelope = AnswerEnvelope {
            generation,
            clock: home.clock_for_peers(),
        };
        // If the link is down, the coordinator waits until no write can still arrive.
        let _ = self.outgoing.push(FrameKind::Delivered, id, &(envelope, delivered));
    }
}

/// Counts bytes while they are written into the memory of clients.
struct Delivering {
    session: Rc<Session>,
    bytes: u64,
}

impl Delivering {
    /// `None`: there are too many already.
    fn begin(session: &Rc<Session>, answer: &Answer) -> Option<Delivering> {
        let Answer::Blocks(shard) = answer else { return None };
        let bytes = shard.blocks.iter().flatten().map(|block| block.bytes.len() as u64).sum();
        let all = session.delivering.get() + bytes;
        (all <= session.home.credit_bytes()).then(|| {
            session.delivering.set(all);
            Delivering {
                session: session.clone(),
                bytes,
            }
        })
    }
}

impl Drop for Delivering {
    fn drop(&mut self) {
        self.session.delivering.set(self.session.delivering.get() - self.bytes);
        self.session.room.notify();
    }
}

/// Writes all blocks of an answer, and waits for each of them, however long that takes.
async fn deliver(home: &Home, answer: Answer, destination: &Destination) -> Delivered {
    let Answer::Blocks(shard) = answer else { return None };
    let blocks: Vec<_> = shard.blocks.into_iter().collect::<Option<_>>()?;
    let is_sound = |block: &openlake_drive::Block| block.verified || openlake_checksum::crc64(&block.bytes) == block.checksum;
    if !blocks.iter().all(is_sound) {
        return None;
    }
    let region = home.regions.as_ref()?.open(&destination.region).await.ok()?;
    let writes = blocks.iter().zip(0..).map(|(block, index)| {
        let start = destination.first.checked_add(destination.stride.checked_mul(index)?)?;
        let end = start.checked_add(block.bytes.len() as u64)?;
        (end <= destination.region.length).then(|| region.write(start, block.bytes.clone()))
    });
    let writes: Vec<_> = writes.collect::<Option<_>>()?;
    let written = join_all(writes).await;
    written.iter().all(Result::is_ok).then(|| {
        let delivered = blocks.iter().map(|block| DeliveredBlock {
            length: block.bytes.len() as u32,
            checksum: block.checksum,
        });
        delivered.collect()
    })
}
