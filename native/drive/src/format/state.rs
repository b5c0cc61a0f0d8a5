//! The acceptor's drive-wide state; repeated in every root, at the head of every log segment, and in the log whenever it changes.
//!
//! ```text
//!  offset bytes field
//!       0    16 drive min ballot   lower bound of the minimum ballots of all keys
//!      16    16 backfilling              for ballots <= this, a missing record is unknown; zero: none
//!      32     8 bound              clock part of B: promises are kept in memory up to it; after a restart it becomes the minimum ballot
//!      40     4 boot               the node's boot number
//!      44     4 zero
//! ```

use crate::format::fields::{FieldReader, FieldWriter};
use crate::protocol::Ballot;

/// Bytes of the encoded state.
pub(crate) const STATE_BYTES: usize = 48;

/// Per-drive durable state of the acceptor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct AcceptorState {
    pub drive_min_ballot: Ballot,
    pub backfilling: Option<Ballot>,
    /// Promises with a clock up to this one need no write of their own.
    pub bound_clock: u64,
    pub boot: u32,
}

impl AcceptorState {
    /// B as a ballot above every promise it covers and equal to none that a node could make.
    pub fn bound(&self) -> Ballot {
        match self.bound_clock {
            0 => Ballot::ZERO,
            clock => Ballot {
                clock,
                node: u32::MAX,
                boot: u32::MAX,
            },
        }
    }
    /// Appends the 48 bytes.
    pub fn write(&self, fields: &mut FieldWriter<'_>) {
        fields
            .put(&self.drive_min_ballot.to_bytes())
            .put(&self.backfilling.unwrap_or(Ballot::ZERO).to_bytes());
        fields.u64(self.bound_clock).u32(self.boot).u32(0);
    }
    /// Takes the 48 bytes.
    pub fn read(fields: &mut FieldReader<'_>) -> Option<AcceptorState> {
        let drive_min_ballot = Ballot::from_bytes(fields.array()?);
        let backfilling = Some(Ballot::from_bytes(fields.array()?)).filter(|backfilling| *backfilling != Ballot::ZERO);
        let (bound_clock, boot, _zero) = (fields.u64()?, fields.u32()?, fields.u32()?);
        Some(AcceptorState {
            drive_min_ballot,
            backfilling,
            bound_clock,
            boot,
        })
    }
}
