//! The messages of direct transfers and batches.

use super::*;
use openlake_drive::{BlockSlices, ExpectedShard, ShardDigests, ShardSlices, Slice};

pub fn request() -> impl Strategy<Value = Request> {
    let open = (key(), write_id(), any::<(u8, u64, [u8; 16], bool)>()).prop_map(|(key, write_id, (block_shift, length, seed, is_data))| {
        Request::OpenIntake(Box::new(ExpectedShard {
            key,
            write_id,
            block_shift,
            length,
            seed,
            is_data,
            signer: 0,
        }))
    });
    let slice = any::<(u32, u32, u32)>().prop_map(|(block, offset, length)| Slice { block, offset, length });
    let shard = (key(), write_id(), vec(slice, 0..3)).prop_map(|(key, write_id, slices)| ShardSlices { key, write_id, slices });
    prop_oneof![
        open,
        vec(shard, 0..3).prop_map(|shards| Request::Slices { shards }),
        write_id().prop_map(|write_id| Request::CloseIntake { write_id }),
        (any::<u64>(), vec(name(), 0..3)).prop_map(|(bucket, names)| Request::ReadMany { bucket, names }),
    ]
}

pub fn answer() -> impl Strategy<Value = Answer> {
    let supplied = (ballot(), vec(any::<(u64, u32)>(), 0..3), name()).prop_map(|(min_ballot, checksums, fingerprint)| {
        Answer::Supplied(Box::new(ShardDigests {
            min_ballot,
            checksums,
            fingerprint,
        }))
    });
    let read = proptest::option::of((state(), proptest::option::of(shard_bytes())));
    let cut = (any::<u64>(), vec(any::<u64>(), 0..3), name()).prop_map(|(checksum, gap_checksums, bytes)| BlockSlices {
        checksum,
        gap_checksums,
        bytes,
    });
    let held = proptest::option::of((state(), vec(proptest::option::of(cut), 0..3)));
    prop_oneof![
        supplied,
        vec(read, 0..3).prop_map(Answer::States),
        vec(held, 0..3).prop_map(Answer::Slices)
    ]
}
