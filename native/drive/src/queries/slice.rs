//! Answers a `Read` that wants a slice of a block.

use crate::protocol::{Answer, KeyState, NARROW_OBJECT_BYTES, Slice, SliceBytes, Verifier, Want};
use crate::queries::Queries;
use crate::versions::Entry;
use std::rc::Rc;

/// What a guess comes to for this version. A wrong one reads nothing.
pub(super) fn settle_guess(want: Want, entry: &Entry) -> Want {
    let (Want::GuessedSlice(slice), head) = (want, &entry.head) else {
        return want;
    };
    if head.coding.replicated || !head.coding.manifest && head.size <= NARROW_OBJECT_BYTES {
        return Want::Blocks { first: 0, count: 1 };
    }
    let has_object_bytes = !head.coding.manifest && head.size == head.payload_size;
    let whole_blocks = entry.shard_length.checked_shr(head.coding.block_shift.into()).unwrap_or(0);
    match has_object_bytes && u64::from(slice.block) < whole_blocks && slice.length > 0 {
        true => Want::Slice(slice),
        false => Want::Heads,
    }
}

impl Queries {
    pub(super) async fn read_slice(&self, state: KeyState, entry: &Rc<Entry>, slice: Slice) -> Answer {
        let mut shard = self.reader.read_blocks(entry, (slice.block, 1), Verifier::Caller).await;
        let index = slice.block.wrapping_sub(shard.first) as usize;
        if let Some(Some(block)) = shard.blocks.get(index) {
            if let Some(slice) = SliceBytes::of(shard.write_id, block, slice) {
                let slice = Box::new(slice);
                return Answer::Slice { state, slice };
            }
            // This read notes the damage for healing.
            shard = self.reader.read_blocks(entry, (slice.block, 1), Verifier::Drive).await;
        }
        let shard = Some(shard);
        Answer::State { state, shard }
    }
}
