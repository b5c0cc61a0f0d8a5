//! The messages of direct transfers and batches.

use super::*;
use openlake_drive::{ExpectedShard, ShardDigests};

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
    prop_oneof![
        open,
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
    prop_oneof![supplied, vec(read, 0..3).prop_map(Answer::States)]
}
