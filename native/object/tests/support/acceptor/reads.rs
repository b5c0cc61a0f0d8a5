//! Heads and blocks of the drive in memory.

use super::{Acceptor, Version};
use openlake_drive::{Answer, Block, Key, Shard, ShardBytes, Space, Want};

impl Acceptor {
    /// Lets the records of all parts claim the size of their number, so that an object can have more parts than memory holds.
    pub fn set_part_sizes(&mut self, size_of: fn(u16) -> u64) {
        for (key, versions) in self.keys.iter_mut().filter(|(key, _)| key.space == Space::Part) {
            // The name ends with the part number and a write id.
            let at = key.name.len() - 18;
            let size = size_of(u16::from_be_bytes([key.name[at], key.name[at + 1]]));
            versions.records.iter_mut().for_each(|version| version.record.size = size);
        }
    }

    /// Gives manifests the form that 0.1.0 stored. With one data shard, each shard is a multiple of the payload, so zeros are zeros in all.
    pub fn remove_page_headers(&mut self) {
        let records = self.keys.values_mut().flat_map(|versions| &mut versions.records);
        for version in records.filter(|version| version.record.coding.manifest) {
            let mut bytes = version.bytes.to_vec();
            bytes[1] = 0;
            bytes[24..].chunks_mut(64).for_each(|entry| entry[2..8].fill(0));
            version.bytes = bytes.into();
        }
    }

    pub(super) fn read(&self, key: &Key, want: Want) -> Answer {
        let newest = self.keys.get(key).and_then(|versions| versions.records.first());
        let newest = newest.filter(|Version { record, .. }| !record.coding.is_large_manifest(record.payload_size));
        let shard = match (want, newest) {
            // The whole block, as a drive sends it for a small object.
            (Want::Slice(slice) | Want::GuessedSlice(slice), Some(_)) => {
                let (first, count) = (slice.block, u32::from(slice.length > 0));
                return self.read(key, Want::Blocks { first, count });
            }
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
            if version.record.coding.manifest {
                self.manifest_bytes_sent.set(self.manifest_bytes_sent.get() + bytes.len() as u64);
            }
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
