//! Outcomes of the prepare and accept phases.

use openlake_drive::Ballot;

/// How the accept phase ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Proposed {
    /// W drives accepted.
    Committed,
    /// Refused by some, so that W is out of reach.
    Refused,
    /// Too few answers, but no refusal.
    Silent,
    /// Enough drives accepted an earlier attempt of this write meanwhile.
    OwnCommitted(Ballot),
}

/// How a prepare ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Prepared {
    /// W drives promised this ballot; see `Proposer::answers`.
    Promised(Ballot),
    /// Refused. A higher ballot may succeed.
    Refused,
    /// Too few drives answered.
    TooFew,
    /// Enough drives accepted an earlier attempt of this write meanwhile.
    OwnCommitted(Ballot),
}
