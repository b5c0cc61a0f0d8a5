//! Heads and blocks of the drive in memory.

use super::{Acceptor, Version};
use openlake_drive::{Answer, Block, Key, Shard, ShardBytes, Want};

impl Acceptor {
    pub(super) fn read(&self, key: &Key, want: Want) -> Answer {
        let newest = self.keys.get(key).and_then(|versions| versions.records.first());
        let shard = match (want, newest) {
            (Want::Blocks { first, count }, Some(version)) if !version.bytes.is_empty() => match version.record.shard {
                Shard::Inline(_) | Shard::Copied(_) => Some(self.blocks(version, 0, 1)),
                _ => Some(self.blocks(version, first, count)),
            },
            _ => None,
        };
        Answer::State {
            state: self.state(key),
            shard,
        }
    }

    pub(super) fn blocks(&self, version: &Version, first: u32, count: u32) -> ShardBytes {
        let size = 1usize << version.record.coding.block_shift;
        let chunks = version.bytes.chunks(size).skip(first as usize).take(count as usize);
        let block = |bytes: &[u8]| {
            let checksum = openlake_checksum::crc64(bytes);
            let mut bytes = bytes.to_vec();
            if self.damage_blocks {
                bytes[0] ^= 1;
            }
            Some(Block {
                bytes: bytes.into(),
                checksum,
                verified: false,
            })
        };
        ShardBytes {
            write_id: version.record.write_id,
            first,
            blocks: chunks.map(block).collect(),
        }
    }
}
