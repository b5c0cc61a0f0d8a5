//! Stages a large body: sends it to all slots in batches of stripes, invisible to readers. Accepting the record later makes it a version.

mod lanes;

use crate::body::memory::Hold;
use crate::body::stream::Body;
use crate::body::stripe::{BLOCK_SHIFT, geometry_of};
use crate::commit::encode::{encode_stripe, with_parity};
use crate::error::StoreError;
use crate::requester::account::{Pacing, prepay_upload};
use crate::set::operation::Operation;
use crate::set::slot_mask::bit;
use crate::write::stripe_assembler::StripeAssembler;
use crate::write::upload_memory::{PIECE_BLOCKS, UploadMemory};
use lanes::Lanes;
use openlake_drive::{Ballot, Coding, Request, Shard, WriteId};
use openlake_qos::Direction;
use std::rc::Rc;

/// What a large body needs to make progress: a stripe on its way to the slots, or the next one and a piece of the one after it.
pub(crate) fn needed_bytes(operation: &Operation) -> u64 {
    let (data, slots) = (operation.quorum.data(), operation.quorum.slots());
    (slots.max(data + PIECE_BLOCKS) as u64) << BLOCK_SHIFT
}

/// Pays the rate limits of an upload for its next stripe, and for a piece that reaches into the one after it.
pub(crate) fn prepay_stripe(operation: &Operation, left_bytes: u64) -> Option<Pacing> {
    prepay_upload(left_bytes.min(((operation.quorum.data() + PIECE_BLOCKS) as u64) << BLOCK_SHIFT))
}

/// Bytes that were staged.
pub(crate) struct Staged {
    write_id: WriteId,
    /// The form for the record of each slot. `None`: the slot did not take all of it.
    pub shards: Vec<Option<Shard>>,
    /// The highest minimum ballot that any slot reported.
    pub min_ballot: Ballot,
}

impl Staged {
    /// The shards that slots hold of a write.
    pub fn new(write_id: WriteId, shards: Vec<Option<Shard>>, min_ballot: Ballot) -> Staged {
        Staged {
            write_id,
            shards,
            min_ballot,
        }
    }
    /// Frees the staged bytes: nothing will be proposed.
    pub fn discard(&self, operation: &Operation) {
        unstage(operation, self.write_id, |_| true);
    }
    /// Frees the bytes on slots that fell behind: nothing is proposed to them.
    pub fn discard_left_out(&self, operation: &Operation) {
        unstage(operation, self.write_id, |slot| {
            matches!(self.shards.get(usize::from(slot)), Some(None))
        });
    }
}

/// Reads `body` to its end and stages it. After an error nothing stays staged. `memory`: what a client's body was admitted with.
pub(crate) async fn stage(
    operation: &Rc<Operation>,
    write_id: WriteId,
    coding: Coding,
    body: &mut dyn Body,
    memory: Option<&mut Hold>,
) -> Result<Staged, StoreError> {
    let mut lanes = Lanes::new(operation, write_id, coding);
    let result = feed(&mut lanes, body, memory).await;
    if let Err(error) = result {
        unstage(operation, write_id, |_| true);
        return Err(error);
    }
    let cut = geometry_of(coding, body.length());
    let shards = operation.slots().map(|slot| {
        let taken = lanes.alive & bit(slot) != 0;
        taken.then(|| Shard::Staged {
            length: cut.shard_length(usize::from(slot)),
        })
    });
    Ok(Staged {
        write_id,
        shards: shards.collect(),
        min_ballot: lanes.min_ballot,
    })
}

async fn feed(lanes: &mut Lanes, body: &mut dyn Body, memory: Option<&mut Hold>) -> Result<(), StoreError> {
    let (operation, coding) = (lanes.operation.clone(), lanes.coding);
    let (runtime, stripe_bytes) = (&operation.coordinator.runtime, u64::from(coding.data.max(1)) << coding.block_shift);
    let mut memory = memory.map(|hold| UploadMemory::new(hold, runtime, stripe_bytes));
    let budget = operation.coordinator.body_budget.clone();
    body.use_spare_memory(Rc::new(move |bytes| Some(Box::new(budget.take(bytes)?))));
    body.delegate_crc64();
    let mut assembler = StripeAssembler::new(1 << coding.block_shift, usize::from(coding.data.max(1)));
    while (body.has_open_end() || lanes.received < body.length())
        && let Some(mut piece) = lanes.receive(body, memory.as_mut()).await?
    {
        let mut has_ended_stripe = false;
        while let Some(blocks) = assembler.next_stripe(&mut piece) {
            runtime.bulk_turn().await;
            lanes.add(with_parity(&operation, coding, blocks)?);
            lanes.make_room().await?;
            has_ended_stripe = true;
        }
        let left_bytes = body.length().saturating_sub(lanes.received);
        if let Some(memory) = memory.as_mut().filter(|_| has_ended_stripe && left_bytes > 0) {
            let pacing = prepay_stripe(&operation, left_bytes);
            if pacing.is_some() || memory.hold.must_yield(Direction::Upload, runtime) {
                let kept_bytes = if assembler.is_aligned() { 0 } else { PIECE_BLOCKS << BLOCK_SHIFT };
                Box::pin(lanes.suspend(memory.hold, kept_bytes, pacing)).await?;
            }
        }
    }
    let last = assembler.finish();
    if !last.is_empty() {
        lanes.add(encode_stripe(&operation, coding, &last)?);
    }
    drop(last);
    // The body verifies the client's checksum before it reports its end.
    body.set_crc64(lanes.crc64);
    while lanes.receive(body, None).await?.is_some() {}
    lanes.send_batch();
    lanes.drain(0).await
}

fn unstage(operation: &Operation, write_id: WriteId, which: impl Fn(u8) -> bool) {
    for slot in operation.slots().filter(|slot| which(*slot)) {
        operation
            .coordinator
            .slots
            .send(operation.slot_id(slot), Request::Unstage { write_id });
    }
}
