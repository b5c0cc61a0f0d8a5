//! Makes retries of a conditional write idempotent.
//!
//! SDKs retry a request automatically if its outcome is unknown. The retry of a conditional write then meets what the first attempt wrote,
//! and its condition fails. So the first half of such a write's id identifies the call; the rest is random, like the entire id of other
//! writes. Drives see no difference.

use openlake_checksum::{Algorithm, Hasher};
use openlake_drive::{Head, WriteId};

const MARK_BYTES: usize = 8;

/// What all tries of a client's call have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallMark([u8; MARK_BYTES]);

impl CallMark {
    /// `client`: who calls, as authenticated. `call`: the id that the client gave the call.
    pub fn new(client: &str, call: &str) -> CallMark {
        let mut hasher = Hasher::new(Algorithm::Sha256);
        hasher.update(client.as_bytes());
        hasher.update(&[0]);
        hasher.update(call.as_bytes());
        let mut mark = [0; MARK_BYTES];
        mark.iter_mut().zip(hasher.finish()).for_each(|(byte, digest)| *byte = digest);
        CallMark(mark)
    }
    /// Puts the mark into a random write id.
    pub(crate) fn apply(self, mut random: WriteId) -> WriteId {
        random.0.iter_mut().zip(self.0).for_each(|(byte, mark)| *byte = mark);
        random
    }
    /// Whether a write of this call wrote the version.
    pub(crate) fn wrote(self, head: &Head) -> bool {
        head.write_id.0.starts_with(&self.0)
    }
}

/// A write id for another record of a version, by which retries of its call still recognize it.
pub(crate) fn in_same_call(head: &Head, mut random: WriteId) -> WriteId {
    random.0[..MARK_BYTES].copy_from_slice(&head.write_id.0[..MARK_BYTES]);
    random
}

/// Whether the version `head` was written by another try of the call that `write_id` belongs to. Without a mark, both halves are random.
pub(crate) fn is_same_call(write_id: WriteId, head: &Head) -> bool {
    write_id.0.get(..MARK_BYTES) == head.write_id.0.get(..MARK_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_distinguishes_clients_and_calls_and_leaves_the_rest_random() {
        let mark = CallMark::new("alice", "call 1");
        assert_eq!(mark, CallMark::new("alice", "call 1"));
        for other in [("alice", "call 2"), ("bob", "call 1"), ("alicec", "all 1")] {
            assert_ne!(mark, CallMark::new(other.0, other.1), "{other:?}");
        }
        let (one, two) = (mark.apply(WriteId([1; 16])), mark.apply(WriteId([2; 16])));
        assert_eq!(one.0[..8], two.0[..8]);
        assert_eq!((&one.0[8..], &two.0[8..]), (&[1; 8][..], &[2; 8][..]));
    }
}
