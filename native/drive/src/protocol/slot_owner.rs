//! The messages with which drives exchange the owners of a set's slots (protocol.md, "Slot ownership").

use crate::protocol::ballot::Ballot;
use crate::protocol::watermark::Watermark;

/// The last drive that took over a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlotOwner {
    pub slot: u8,
    pub generation: u32,
    pub drive: [u8; 16],
    /// It was filled with all that was complete: nothing that it lacks is unknown.
    pub filled: bool,
}

/// What is asked of a drive about the slots of its set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Only reports what it knows; a drive answers this and `Witness` before it has confirmed that it owns its slot.
    Ask,
    /// To take no slot owner of an earlier round from then on.
    Announce { round: Ballot },
    /// Records a slot owner.
    Take { round: Ballot, owner: SlotOwner },
    /// The slot owner of a slot was filled.
    Filled { slot: u8, generation: u32 },
    /// Records a watermark of the drive that asks (protocol.md, "Rolled back drives"). `witnessed`: the ID of the last drive in the slot
    /// that is asked, and the watermark that it has issued to the other.
    Witness {
        owner: SlotOwner,
        watermark: Watermark,
        witnessed: Option<([u8; 16], Watermark)>,
    },
}

/// What a drive knows of its set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SetView {
    /// Its own.
    pub generation: u32,
    /// Some of what it lacks is unknown.
    pub backfilling: bool,
    /// It knows itself to be its slot's slot owner, and answers everything.
    pub serves: bool,
    /// Of the last announcement.
    pub round: Ballot,
    pub owners: Vec<SlotOwner>,
    /// Only in the answer to `Witness`, unless the drive has failed to store the watermark.
    pub witness: Option<WitnessReport>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WitnessReport {
    /// The latest one of the drive that asks.
    pub watermark: Watermark,
    /// A mask of the slots that have confirmed the witness's own watermarks since it was admitted.
    pub confirmed_by: u64,
}
