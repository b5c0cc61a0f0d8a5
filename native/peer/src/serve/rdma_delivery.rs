//! The holder's side of a direct delivery: it reads blocks, asks the coordinator for leases, and writes them into a client's memory.
//!
//! Each message to the coordinator also states that no write is in flight, which releases the previous lease.

use super::session::Session;
use crate::codec::AnswerEnvelope;
use crate::codec::frame::{FrameKind, LEASES_SINCE};
use crate::local::Reply;
use crate::rdma::client_region::before_expiry;
use crate::rdma::delivery::{Delivered, DeliveredBlock, Destination, LeaseGrant, LeaseRequest};
use futures_channel::oneshot;
use futures_util::future::join_all;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Answer, Block};
use openlake_io::Instant;
use std::rc::Rc;
use std::time::Duration;

impl Session {
    /// Registers a delivery whose blocks are being read. An older coordinator issues no leases, so its deliveries are declined.
    pub(super) fn expect_delivery(&self, id: u64) {
        if self.peer.version >= LEASES_SINCE {
            self.deliveries.borrow_mut().insert(id, None);
        }
    }

    /// Delivers a drive's blocks, and reports the result.
    pub(super) fn deliver_blocks(self: &Rc<Self>, id: u64, reply: Reply, destination: Destination) {
        let session = self.clone();
        self.shared.runtime.spawn(async move {
            let delivered = session.write_blocks(id, reply.answer, &destination).await;
            session.deliveries.borrow_mut().remove(&id);
            session.report(id, reply.generation, delivered);
        });
    }

    /// Passes a lease to the delivery that asked for it, or cancels the delivery.
    pub(super) fn take_lease(&self, id: u64, grant: LeaseGrant) {
        let mut deliveries = self.deliveries.borrow_mut();
        if grant.blocks == 0 {
            deliveries.remove(&id);
        } else if let Some(waiting) = deliveries.get_mut(&id).and_then(Option::take) {
            // The delivery waits until it has a result.
            let _ = waiting.send(grant);
        }
    }

    /// Writes all blocks of an answer. Even after a failure, it returns only when no write is in flight.
    async fn write_blocks(self: &Rc<Self>, id: u64, answer: Answer, destination: &Destination) -> Delivered {
        let Answer::Blocks(shard) = answer else { return None };
        let blocks: Vec<Block> = shard.blocks.into_iter().collect::<Option<_>>()?;
        let _delivering = Delivering::begin(self, &blocks)?;
        let is_sound = |block: &Block| block.verified || openlake_checksum::crc64(&block.bytes) == block.checksum;
        if !blocks.iter().all(is_sound) {
            return None;
        }
        let placed = blocks.iter().zip(0..).map(|(block, index)| {
            let start = destination.first.checked_add(destination.stride.checked_mul(index)?)?;
            let end = start.checked_add(block.bytes.len() as u64)?;
            (end <= destination.region.length).then_some((start, block))
        });
        let placed: Vec<(u64, &Block)> = placed.collect::<Option<_>>()?;
        let region = self.shared.regions.as_ref()?.open(&destination.region).await.ok()?;
        let block_bytes = blocks.iter().map(|block| block.bytes.len() as u32).max()?;
        let mut left = &placed[..];
        while !left.is_empty() {
            let request = LeaseRequest {
                blocks: left.len() as u32,
                block_bytes,
            };
            let (count, expires) = self.request_lease(id, request).await?;
            let (leased, rest) = left.split_at(count.min(left.len()));
            let (runtime, region) = (&self.shared.runtime, &region);
            let writes = leased
                .iter()
                .map(|&(start, block)| before_expiry(runtime, expires, move || region.write(start, block.bytes.clone())));
            if !join_all(writes).await.iter().all(Result::is_ok) {
                return None;
            }
            left = rest;
        }
        let delivered = blocks.iter().map(|block| DeliveredBlock {
            length: block.bytes.len() as u32,
            checksum: block.checksum,
        });
        Some(delivered.collect())
    }

    /// The number of blocks that may be written, and the expiry of their lease. `None`: the delivery was canceled.
    async fn request_lease(&self, id: u64, request: LeaseRequest) -> Option<(usize, Instant)> {
        let (sender, receiver) = oneshot::channel();
        *self.deliveries.borrow_mut().get_mut(&id)? = Some(sender);
        // The lease counts from before the request, so no delay on the way or in this process can extend it.
        let mut asked = self.shared.runtime.now();
        self.outgoing.push(FrameKind::LeaseRequest, id, &request).ok()?;
        let grant: LeaseGrant = receiver.await.ok()?;
        if is_on(Mutation::LeaseFromArrival) {
            asked = self.shared.runtime.now();
        }
        Some((grant.blocks as usize, asked.after(Duration::from_micros(grant.duration_us))))
    }

    fn report(&self, id: u64, generation: u32, delivered: Delivered) {
        let envelope = AnswerEnvelope {
            generation,
            clock: self.shared.clock_for_peers(),
        };
        // If the link is down, the coordinator waits for the lease to expire.
        let _ = self.outgoing.push(FrameKind::Delivered, id, &(envelope, delivered));
    }
}

/// Counts the memory of blocks until they are written.
struct Delivering {
    session: Rc<Session>,
    bytes: u64,
}

impl Delivering {
    /// `None`: there are too many already.
    fn begin(session: &Rc<Session>, blocks: &[Block]) -> Option<Delivering> {
        let bytes: u64 = blocks.iter().map(|block| block.bytes.len() as u64).sum();
        let all = session.delivering.get() + bytes;
        (all <= session.shared.credit_bytes()).then(|| {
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
    }
}
