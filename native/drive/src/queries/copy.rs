//! Copies within an erasure set: a drive stages its shard of one object for another one, and the bytes go nowhere else. For the
//! same object it stages a reference, and copies nothing.

use crate::format::Feature;
use crate::protocol::{Answer, Chunk, Key, ShardName, StagePart, Verifier, WriteId};
use crate::queries::Queries;
use crate::space::ShardStart;
use crate::volume::shared::SharedShard;
use bytes::Bytes;

/// Most bytes that one request copies: they are in memory meanwhile.
const MAX_BYTES: u64 = 8 << 20;

/// Blocks of a shard that the drive holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HeldBlocks {
    pub key: Key,
    pub write_id: WriteId,
    pub first: u32,
    pub count: u32,
}

impl Queries {
    /// Stages these blocks at the same place of the shard of `write_id`, which is for `key`. [`Answer::Gone`]: some of them are unavailable
    /// here, or are inline.
    pub async fn stage_copy(&self, key: Key, write_id: WriteId, source: HeldBlocks) -> Answer {
        let entry = match self.held(&source.key, source.write_id).await {
            Ok(Some(entry)) if entry.extents.is_some() => entry,
            Ok(_) => return Answer::Gone,
            Err(answer) => return answer,
        };
        let block_shift = entry.head.coding.block_shift;
        let bytes = u64::from(source.count) << block_shift.min(32);
        if bytes > MAX_BYTES {
            return Answer::Failed(format!("{bytes} bytes exceed the limit of {MAX_BYTES} for one copy request"));
        }
        let shard = self.reader.read_blocks(&entry, (source.first, source.count), Verifier::Drive).await;
        let Some(blocks) = shard.blocks.into_iter().collect() else {
            return Answer::Gone;
        };
        let part = StagePart {
            key,
            write_id,
            block_shift,
            shard_length: entry.shard_length,
            offset: u64::from(source.first) << block_shift,
            chunk: Chunk { blocks },
        };
        self.acceptor.stage(part).await
    }
    /// Where a bulk shard begins, which is the same for all records that share it.
    pub async fn shard_start(&self, shard: &ShardName) -> Result<Option<ShardStart>, Answer> {
        let entry = self.held(&shard.key, shard.write_id).await?;
        Ok(entry.and_then(|entry| entry.extents.as_ref()?.start()))
    }
    /// Stages the whole shard of `source` by reference under `write_id`, which is for `key`. [`Answer::Gone`]: the drive does not hold it,
    /// or it is inline.
    pub async fn stage_share(&self, key: Key, write_id: WriteId, source: ShardName) -> Answer {
        let entry = match self.held(&source.key, source.write_id).await {
            Ok(entry) => entry,
            Err(answer) => return answer,
        };
        let Some((entry, extents)) = entry.as_ref().and_then(|entry| Some((entry, entry.extents.as_ref()?))) else {
            return Answer::Gone;
        };
        let checksums = match self.reader.cached_tail(entry) {
            Some(tail) => Some(tail),
            None => self.reader.read_tail(entry).await,
        };
        let Some(checksums) = checksums else { return Answer::Gone };
        let block_shift = entry.head.coding.block_shift;
        // An empty part stages nothing: it reports the key's minimum ballot, or why the drive takes no such shard.
        let nothing = StagePart {
            key,
            write_id,
            block_shift,
            shard_length: entry.shard_length,
            offset: 0,
            chunk: Chunk::default(),
        };
        let answer = self.acceptor.stage(nothing).await;
        if !matches!(answer, Answer::Staged { .. }) {
            return answer;
        }
        if let Err(answer) = self.volume.enable(Feature::SharedShards).await {
            return answer;
        }
        let shard = SharedShard {
            extents: extents.share(),
            checksums: Bytes::copy_from_slice(&checksums),
            length: entry.shard_length,
            block_shift,
        };
        self.volume.stage_shared(write_id, shard);
        answer
    }
}
