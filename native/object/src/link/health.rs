//! What comparisons and reads have shown about a link's remote. Any node changes this record, by compare-and-swap.
//!
//! Its key is `link/ID/health` in the reserved bucket. It is apart from the state record, which nodes of 0.3.0 must be able to read.
//!
//! ```text
//! health   link u64, hold text, verified u64, verified objects u64, found tally, failure text,
//!          running option verification, faults list fault, doubted list doubted
//! verification   last key text, objects u64, tally
//! tally    local, missing, replaced and others 4 u64, examples list note, second pass option text, is second pass u8, is partial u8
//! fault    key text, reason text, the remote's ETag text, kind u8, since u64
//! doubted  hash of the key u64, since u64
//! ```

use crate::link::tally::Tally;

/// What shows that a fault has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FaultKind {
    /// Reading back its first bytes does.
    Unreadable,
    /// Only another fetch does: the remote has returned wrong bytes for a stub.
    DamagedStub,
    /// Only a new upload or another full comparison does: the local object is the only good copy.
    DamagedCopy,
}

wire_enum!(FaultKind { 1 => Unreadable {}, 2 => DamagedStub {}, 3 => DamagedCopy {} });

/// A key that cannot be read, imported or evicted until someone acts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct KeyFault {
    pub key: String,
    pub text: String,
    /// The fault ends when the key stands for another object.
    pub etag: String,
    pub kind: FaultKind,
    pub since_ms: u64,
}

/// A request for this key had an unknown outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Doubted {
    pub key_hash: u64,
    pub since_ms: u64,
}

/// How far the leader's verification has come.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Verification {
    pub after: String,
    pub objects: u64,
    pub tally: Tally,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Health {
    pub link: u64,
    /// Why imports drop and replace no local data; empty: they may.
    pub hold: String,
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
    kind,
    since_ms
});
wire_struct!(Doubted { key_hash, since_ms });
wire_struct!(Verification { after, objects, tally });
wire_struct!(Health {
    link,
    hold,
    verified_ms,
    verified_objects,
    found,
    failure,
    running,
    faults,
    doubted
});
