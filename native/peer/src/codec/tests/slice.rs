//! Reads of slices.

use super::*;
use openlake_drive::{Slice, SliceBytes};

pub fn request() -> impl Strategy<Value = Request> {
    (key(), any::<(u32, u32, u32, bool)>()).prop_map(|(key, (block, offset, length, is_guess))| {
        let slice = Slice { block, offset, length };
        let want = if is_guess { Want::GuessedSlice(slice) } else { Want::Slice(slice) };
        Request::Read { key, want }
    })
}

pub fn answer() -> impl Strategy<Value = Answer> {
    let numbers = any::<(u32, u32, [u64; 3])>();
    (state(), write_id(), name(), numbers).prop_map(|(state, write_id, bytes, (block, offset, checksums))| {
        let [checksum, checksum_before, checksum_after] = checksums;
        let slice = Box::new(SliceBytes {
            write_id,
            block,
            offset,
            bytes,
            checksum,
            checksum_before,
            checksum_after,
        });
        Answer::Slice { state, slice }
    })
}
