//! What comparisons and reads have shown about a link's remote. Any node changes this record, by compare-and-swap.
//!
//! Its key is `link/ID/health` in the reserved bucket.
//!
//! ```text
//! health   link u64, hold text, spare 17,
//!          verified u64, verified objects u64, found tally, failure text,
//!          running option verification, faults list fault, doubted list doubted
//! verification   position text, objects u64, tally
//! tally    local u64, spare 8, missing u64, spare 8, replaced u64, others u64,
//!          examples list note, second pass option text, is second pass u8, is partial u8
//! fault    key text, reason text, the remote's ETag text, is damage u8, since u64
//! doubted  hash of the key u64, since u64
//! ```

use crate::link::record::tally::Tally;
use openlake_peer::wire_struct;

/// A key that cannot be read, imported or evicted until someone acts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyFault {
    pub key: String,
    pub text: String,
    /// The fault ends when the key stands for another object.
    pub etag: String,
    /// The remote has returned wrong bytes for a stub, so only another fetch shows that the fault has ended.
    pub is_damage: bool,
    pub since_ms: u64,
}

/// A request for this key had an unknown outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Doubted {
    pub key_hash: u64,
    pub since_ms: u64,
}

/// How far the leader's verification has come.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Verification {
    pub after: String,
    pub objects: u64,
    pub tally: Tally,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Health {
    pub link: u64,
    /// Which guarded objects the remote has lost or replaced, and the remedies; otherwise empty.
    pub hold: String,
    pub spare: [u8; 17],
    /// The end of the last complete verification, and its objects.
    pub verified_ms: u64,
    pub verified_objects: u64,
    /// The differences that it has left.
    pub found: Tally,
    /// Why the remote refuses verifications; otherwise empty.
    pub failure: String,
    pub running: Option<Verification>,
    pub faults: Vec<KeyFault>,
    pub doubted: Vec<Doubted>,
}

wire_struct!(KeyFault {
    key,
    text,
    etag,
    is_damage,
    since_ms
});
wire_struct!(Doubted { key_hash, since_ms });
wire_struct!(Verification { after, objects, tally });
wire_struct!(Health {
    link,
    hold,
    spare,
    verified_ms,
    verified_objects,
    found,
    failure,
    running,
    faults,
    doubted
});
