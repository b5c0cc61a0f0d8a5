//! Answers the requests that want slices of blocks.

use crate::protocol::{Answer, BlockSlices, HeldSlices, KeyState, NARROW_OBJECT_BYTES, ShardSlices, Slice, SliceBytes, Verifier, Want};
use crate::queries::Queries;
use crate::versions::Entry;
use futures_util::{StreamExt, stream};
use std::rc::Rc;

/// The blocks that one `Slices` request has in memory at a time.
pub(crate) const SLICED_BLOCKS_AT_ONCE: usize = 16;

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
    /// `None`: the drive does not hold that version.
    pub async fn read_slices(&self, shards: &[ShardSlices]) -> Vec<Option<HeldSlices>> {
        let find = async |shard: &ShardSlices| {
            let entry = self.held(&shard.key, shard.write_id).await.ok()??;
            Some((self.look_up(&shard.key)?.0, entry))
        };
        let found: Vec<_> = stream::iter(shards).map(find).buffered(SLICED_BLOCKS_AT_ONCE).collect().await;
        let held = shards
            .iter()
            .zip(&found)
            .filter_map(|(shard, found)| Some((shard, &found.as_ref()?.1)));
        let blocks = held.flat_map(|(shard, entry)| shard.by_block().map(move |slices| self.slices_of_block(entry, slices)));
        let cuts: Vec<_> = stream::iter(blocks).buffered(SLICED_BLOCKS_AT_ONCE).collect().await;
        let mut cuts = cuts.into_iter();
        let with_cuts = |(shard, found): (&ShardSlices, Option<(KeyState, _)>)| {
            found.map(|(state, _)| (state, cuts.by_ref().take(shard.by_block().count()).collect()))
        };
        shards.iter().zip(found).map(with_cuts).collect()
    }

    /// The single read that follows a damaged block notes it for healing.
    async fn slices_of_block(&self, entry: &Rc<Entry>, slices: &[Slice]) -> Option<BlockSlices> {
        let number = slices.first()?.block;
        let shard = self.reader.read_blocks(entry, (number, 1), Verifier::Caller).await;
        let block = shard.blocks.get(number.checked_sub(shard.first)? as usize)?.as_ref()?;
        BlockSlices::of(block, slices)
    }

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
