//! The holder's side of a direct delivery: it reads blocks, asks the coordinator for leases, and writes them into a client's memory.
//!
//! Each message to the coordinator also states that no write is in flight, which releases the previous lease.

use super::session::{Asker, Running, Session};
use crate::codec::frame::FrameKind;
use crate::codec::{AnswerEnvelope, RequestEnvelope};
use crate::flow::lane::answer_bytes;
use crate::local::Reply;
use crate::rdma::budget::{Consumer, Permit};
use crate::rdma::delivery::{BlockPlace, Delivered, DeliveredBlock, LeaseGrant, LeaseRequest, Placement};
use bytes::Bytes;
use futures_channel::oneshot;
use futures_util::StreamExt;
use futures_util::future::{Either, select};
use futures_util::stream::FuturesUnordered;
use openlake_checksum::crc64;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Answer, Block, Request};
use openlake_fabric::Region;
use openlake_io::Instant;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

/// Bytes to write, with their offset in the client's region.
type Write = (u64, Bytes);

impl Session {
    /// Delivers the blocks of a request, and reports the result.
    pub(super) fn start_delivery(self: &Rc<Self>, id: u64, placement: Placement, message: (RequestEnvelope, Request), running: Running) {
        let (cancel, canceled) = oneshot::channel();
        self.deliveries.borrow_mut().insert(id, Some(cancel));
        let session = self.clone();
        self.shared.runtime.spawn(async move {
            // A hung drive must not keep the memory of the others once the coordinator has given up on it.
            let delivered = match select(canceled, pin!(session.read_blocks(id, &placement, message, running))).await {
                Either::Right((Some((region, reply, _permit)), _)) => session.deliver_blocks(id, &*region, &placement, reply).await,
                _ => None,
            };
            session.deliveries.borrow_mut().remove(&id);
            let (generation, blocks) = delivered.unzip();
            session.report(id, generation.unwrap_or(0), blocks);
        });
    }

    /// Reads the blocks only once the client is reachable and there is memory for them, so that a delivery that is declined costs no read.
    async fn read_blocks(
        self: &Rc<Self>,
        id: u64,
        placement: &Placement,
        (envelope, request): (RequestEnvelope, Request),
        running: Running,
    ) -> Option<(Rc<dyn Region>, Reply, Permit)> {
        let shared = &self.shared;
        let end = shared.runtime.now().after(Duration::from_millis(envelope.deadline_ms.into()));
        let region = shared.regions.as_ref()?.open(&placement.region).await.ok()?;
        let bytes = answer_bytes(&request) as u64;
        let consumers = vec![Consumer::Drive(envelope.slot), Consumer::Client(placement.region.endpoint.clone())];
        let permit = shared.deliveries.acquire(bytes, consumers, end).await?;
        let (sender, reply) = oneshot::channel();
        let asker = Asker {
            id,
            region: None,
            delivery: Some(sender),
        };
        self.slot_request(shared, Some(asker), envelope, request, running);
        Some((region, reply.await.ok()?, permit))
    }

    /// Returns the drive's generation, and what was written.
    async fn deliver_blocks(
        &self,
        id: u64,
        region: &dyn Region,
        placement: &Placement,
        reply: Reply,
    ) -> Option<(u32, Vec<DeliveredBlock>)> {
        let Answer::Blocks(shard) = reply.answer else { return None };
        if shard.blocks.len() > placement.blocks.len() {
            return None;
        }
        let placed = shard.blocks.into_iter().zip(&placement.blocks);
        let placed = placed.map(|(block, place)| place_block(block?, *place, placement.region.length));
        let (writes, delivered): (Vec<Write>, Vec<DeliveredBlock>) = placed.collect::<Option<_>>()?;
        self.write_blocks(id, region, &writes).await?;
        Some((reply.generation, delivered))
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

    /// Even after a failure, it returns only when no write is in flight.
    async fn write_blocks(&self, id: u64, region: &dyn Region, mut left: &[Write]) -> Option<()> {
        let block_bytes = left.iter().map(|(_, bytes)| bytes.len() as u32).max()?;
        while !left.is_empty() {
            let blocks = left.len() as u32;
            let (window, expires) = self.request_lease(id, LeaseRequest { blocks, block_bytes }).await?;
            let (mut in_flight, mut started, mut has_failed) = (FuturesUnordered::new(), 0, false);
            loop {
                while !has_failed
                    && in_flight.len() < window
                    && let Some((offset, bytes)) = left.get(started)
                    && self.shared.runtime.now() < expires
                {
                    in_flight.push(region.write(*offset, bytes.clone()));
                    started += 1;
                }
                let Some(written) = in_flight.next().await else { break };
                has_failed |= written.is_err();
            }
            if has_failed || started == 0 {
                return None;
            }
            left = &left[started..];
        }
        Some(())
    }

    /// The number of blocks that may be in flight, and the expiry of their lease. `None`: the delivery was canceled.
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

/// `None` if the block is damaged, or does not fit its place in a region of `region_bytes`.
fn place_block(block: Block, place: BlockPlace, region_bytes: u64) -> Option<(Write, DeliveredBlock)> {
    if !block.verified && crc64(&block.bytes) != block.checksum {
        return None;
    }
    let (bytes, checksum) = match place.part {
        None => (block.bytes, block.checksum),
        Some((first, length)) => {
            let part = block.bytes.get(first as usize..)?.get(..length as usize)?;
            (block.bytes.slice_ref(part), crc64(part))
        }
    };
    let length = bytes.len() as u32;
    let fits = place.offset.checked_add(length.into())? <= region_bytes;
    fits.then_some(((place.offset, bytes), DeliveredBlock { length, checksum }))
}
