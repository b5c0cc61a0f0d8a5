//! What a client asks of a drive in a direct transfer. The core of its connection does all work on the bytes, so that the drive's own core
//! does not limit the drive.

use crate::protocol::chunk::Block;
use crate::protocol::intake::ExpectedShard;
use crate::protocol::message::Request;
use bytes::Bytes;
use openlake_checksum::Crc32;
use openlake_erasure::Fingerprint;

/// A request of a client that has a grant. It never crosses a link.
pub enum ClientRequest {
    /// A [`Request::Blocks`].
    Read(Box<Request>, Verifier),
    /// Stages the next blocks of an expected shard.
    Supply(Box<SuppliedBlocks>),
}

/// Who compares the blocks of a read with their stored checksums.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verifier {
    /// It also has damaged blocks healed.
    Drive,
    /// For each block that is not [`Block::verified`].
    Caller,
}

/// Consecutive blocks of an expected shard, with their digests.
pub struct SuppliedBlocks {
    pub(crate) shard: ExpectedShard,
    pub(crate) offset: u64,
    pub(crate) blocks: Vec<Block>,
    /// As in [`crate::ShardDigests`].
    pub(crate) checksums: Vec<(u64, u32)>,
    pub(crate) fingerprint: Fingerprint,
}

impl SuppliedBlocks {
    /// Digests the bytes of `shard` from `offset` on.
    pub fn new(shard: ExpectedShard, offset: u64, bytes: &Bytes) -> SuppliedBlocks {
        let (mut fingerprint, mut checksums) = (Fingerprint::at(shard.seed, offset), Vec::new());
        // All digests of one block follow each other, while it is in the CPU cache. The slowest is first, and hides the wait for memory.
        let digest = |block: &[u8]| {
            fingerprint.update(block);
            let block = Block::new(bytes.slice_ref(block));
            if shard.is_data {
                let mut crc32 = Crc32::new();
                crc32.update(&block.bytes);
                checksums.push((block.checksum, crc32.finish()));
            }
            block
        };
        let blocks = bytes.chunks(1 << shard.block_shift).map(digest).collect();
        SuppliedBlocks {
            shard,
            offset,
            blocks,
            checksums,
            fingerprint,
        }
    }
}
