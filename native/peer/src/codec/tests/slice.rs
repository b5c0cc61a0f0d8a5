//! Reads of slices since version 7, and what older nodes are asked in their place.

use super::healing::as_received;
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

proptest! {
    #[test]
    fn a_node_of_version_6_is_asked_for_the_whole_block(key in key(), block in any::<u32>(), length in 0..3_u32) {
        let (want, count) = (Want::GuessedSlice(Slice { block, offset: 5, length }), length.min(1));
        let received = as_received(&Request::Read { key: key.clone(), want }, 6);
        prop_assert_eq!(received, Ok(Request::Read { key, want: Want::Blocks { first: block, count } }));
    }
}
