//! A write that several coordinators may propose under one write id: the object of a multipart upload, as clients repeat Complete until
//! they know its outcome.
//!
//! A coordinator does not know the ballots of the others. But it knows one ballot that W drives promised before any of them proposed, and
//! all proposals are higher. If the newest version is below that ballot, or was proposed on top of one that is, no attempt is committed,
//! and the write may be proposed. A version proposed above that ballot was not committed when the write began. So the table in
//! protocol.md, "Refused writes", holds with this ballot in place of the unknown ones.

use crate::protocol::evaluate::Found;
use openlake_drive::Ballot;

/// What a coordinator knows of the others' proposals of its write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SharedWrite {
    /// Promised by W drives before the first proposal, and below all of them.
    pub since: Ballot,
    /// No other coordinator had proposed it when this one began.
    pub alone: bool,
}

impl SharedWrite {
    /// Whether no attempt of any coordinator is committed or can ever be.
    pub fn cannot_return(self, found: &Found) -> bool {
        found.head.ballot < self.since || found.head.base.is_some_and(|base| base < self.since)
    }
}
