//! Ballots and records, in the smallest form that still exhibits every race.
//!
//! A ballot is `clock * 8 + operation`, from 1 to 63, so that a set of ballots fits in one word.

/// A ballot; 0: none.
pub type Ballot = u8;
/// Who wrote it: the operation's number + 1, or an initial version's ballot; 0: nothing.
pub type WriteId = u8;
/// A set of ballots.
pub type Ballots = u64;

/// "Nothing there", as a value.
pub const NOTHING: u8 = 0;
/// Base of a record that no prepare preceded.
pub const BLIND: Ballot = 255;
/// Ballot, origin and write id of the initial version.
pub const INITIAL: Ballot = 7;

/// A record as all drives hold it (shards and bytes are left out).
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug, Default)]
pub struct Record {
    pub ballot: Ballot,
    pub write_id: WriteId,
    /// Ballot at which its own coordinator proposed it.
    pub origin: Ballot,
    /// Ballot of the record found by the prepare that preceded it; [`BLIND`]: none preceded it.
    pub base: Ballot,
    pub tombstone: bool,
}

impl Record {
    /// What a read of this record returns: its origin, or [`NOTHING`] for a tombstone.
    pub fn value(&self) -> Ballot {
        if self.tombstone { NOTHING } else { self.origin }
    }
}

/// The set of one ballot.
pub fn bit(ballot: Ballot) -> Ballots {
    1 << ballot
}

/// The members of a set, highest first.
pub fn descending(mut set: Ballots) -> impl Iterator<Item = Ballot> {
    std::iter::from_fn(move || {
        let highest = set.checked_ilog2()? as Ballot;
        set &= !bit(highest);
        Some(highest)
    })
}
