//! Small objects have fewer data shards than their set, so that a read quorum can decode them (protocol.md, "Small objects").
//!
//! Those that were written before cluster version 7 have the coding of their set. Several nodes may encode one write id, as when a version
//! is kept or moved, and their shards must agree. So the write id says whether the narrow coding applies: its last three bytes are then
//! the three before them, XORed with a constant. Its complement, which names a noncurrent copy, has that property too.

use crate::set::quorum::Quorum;
use openlake_drive::WriteId;

/// Shards take at most so many times the object's size, unless the set's own coding takes more.
const MAX_EXPANSION: usize = 6;
const MARK: [u8; 3] = [0x6e, 0x61, 0x72];

fn mark_of(write_id: WriteId) -> [u8; 3] {
    std::array::from_fn(|index| write_id.0[10 + index] ^ MARK[index])
}

pub(crate) fn allows_narrow(write_id: WriteId) -> bool {
    write_id.0[13..] == mark_of(write_id)
}

/// A random write id with the mark.
pub(crate) fn marked(mut random: WriteId) -> WriteId {
    let mark = mark_of(random);
    random.0[13..].copy_from_slice(&mark);
    random
}

/// The data shards of a small object.
pub(crate) fn narrow_data(quorum: Quorum) -> usize {
    quorum.data().min(quorum.read().max(quorum.slots().div_ceil(MAX_EXPANSION)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::set::noncurrent_key::twin;

    #[test]
    fn a_write_id_and_its_twin_agree_on_the_coding() {
        for byte in 0..=u8::MAX {
            let with_mark = marked(WriteId(std::array::from_fn(|index| byte.wrapping_mul(index as u8 + 1))));
            let mut without_mark = with_mark;
            without_mark.0[15] ^= 1;
            for (write_id, is_marked) in [(with_mark, true), (without_mark, false)] {
                assert_eq!([allows_narrow(write_id), allows_narrow(twin(write_id))], [is_marked; 2]);
            }
        }
    }

    #[test]
    fn a_read_quorum_has_enough_shards_unless_that_takes_too_much_space() {
        let shapes = [(1, 1), (2, 2), (3, 1), (4, 2), (8, 4), (12, 4), (14, 2), (15, 1)];
        assert_eq!(
            shapes.map(|(data, parity)| narrow_data(Quorum::new(data, parity))),
            [1, 2, 2, 2, 3, 3, 3, 3]
        );
    }
}
