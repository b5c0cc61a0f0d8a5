//! Counts the calls that a core sends to slots, local or remote.

use openlake_drive::Request;
use openlake_peer::Urgency;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SlotCalls {
    /// For the heads or the bytes of keys.
    pub reads: u64,
    pub writes: u64,
    /// Listings, and the calls of healing and moves.
    pub others: u64,
}

impl SlotCalls {
    pub(super) fn add(&mut self, request: &Request, urgency: Urgency) {
        let count = match request {
            _ if urgency == Urgency::Healing => &mut self.others,
            Request::Read { .. }
            | Request::ReadMany { .. }
            | Request::Slices { .. }
            | Request::Blocks { .. }
            | Request::CacheLookup { .. } => &mut self.reads,
            Request::Prepare { .. }
            | Request::Accept { .. }
            | Request::Stage(_)
            | Request::StageCopy { .. }
            | Request::StageShare { .. }
            | Request::OpenIntake(_)
            | Request::CloseIntake { .. } => &mut self.writes,
            _ => &mut self.others,
        };
        *count += 1;
    }
}
