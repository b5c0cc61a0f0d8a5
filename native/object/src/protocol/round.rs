//! Votes of one accept round: who accepted, who refused, who may still answer.

use crate::protocol::decide::Attempt;
use crate::protocol::proposal::Proposal;
use crate::set::slot_mask::{SlotMask, bit, count};
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Ballot, KeyState};
use smallvec::SmallVec;

/// After this many unanswered attempts, a slot is no longer expected to answer.
const STRUGGLING_AFTER: u8 = 3;

/// One ballot sent to the slots of a set.
pub(crate) struct Round {
    pub proposal: Proposal,
    /// An attempt of this write, not the version of another writer.
    pub own: bool,
    pub accepted: SlotMask,
    refused: SlotMask,
    /// Slots whose drive answered since, and has lost nothing of this ballot's time.
    certain: SlotMask,
    any_refusal: bool,
    /// Slots that have given their final answer.
    closed: SlotMask,
    struggling: SlotMask,
    untaken: SlotMask,
    unresolved: SlotMask,
    pub flipped: SlotMask,
    targets: SlotMask,
    tries: SmallVec<u8, 16>,
}

/// The state of a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RoundState {
    Committed,
    /// Refused by some, and W is out of reach.
    Refused,
    /// Refused by some; W needs the slow slots.
    Doubtful,
    /// Refused by none, but W is out of reach.
    Silent,
    Open,
}

impl Round {
    /// `held`: slots that accepted this ballot before.
    pub fn new(proposal: Proposal, own: bool, held: SlotMask, slots: usize) -> Round {
        let targets = proposal.targets() & !held;
        Round {
            proposal,
            own,
            accepted: held,
            refused: 0,
            certain: 0,
            any_refusal: false,
            closed: 0,
            struggling: 0,
            untaken: 0,
            unresolved: 0,
            flipped: 0,
            targets,
            tries: SmallVec::from_elem(0, slots),
        }
    }
    pub fn ballot(&self) -> Ballot {
        self.proposal.ballot()
    }
    /// Slots that the proposal is sent to.
    pub fn targets(&self) -> SlotMask {
        self.targets
    }
    /// The ballot is sent to the slot once more.
    pub fn note_sent(&mut self, slot: u8) {
        if let Some(tries) = self.tries.get_mut(usize::from(slot)) {
            *tries = tries.saturating_add(1);
        }
    }
    /// How often the ballot was sent to a slot.
    pub fn tries(&self, slot: u8) -> u8 {
        self.tries.get(usize::from(slot)).copied().unwrap_or(u8::MAX)
    }
    pub fn note_accepted(&mut self, slot: u8) {
        self.accepted |= bit(slot);
        self.closed |= bit(slot);
    }
    /// A refusal is final for this round. It proves "never accepted here" only if the ballot was sent once, or if the drive cannot have
    /// accepted it and dropped it since: its commit mark and what it lost are both below the ballot.
    pub fn note_refusal(&mut self, slot: u8, committed: Option<Ballot>, forgotten: Option<Ballot>) {
        self.any_refusal = true;
        self.closed |= bit(slot);
        let once = self.tries(slot) == 1;
        let older = |ballot: Option<Ballot>| ballot.is_none_or(|ballot| ballot < self.ballot());
        if once || (older(committed) && older(forgotten)) {
            self.refused |= bit(slot);
        }
    }
    /// The slot wants the key resolved first, and took nothing. If the ballot was sent once, it was never accepted there.
    pub fn note_unresolved(&mut self, slot: u8) {
        self.unresolved |= bit(slot);
        self.any_refusal = true;
        self.closed |= bit(slot);
        if self.tries(slot) == 1 {
            self.refused |= bit(slot);
        }
    }
    /// A promise shows all that the slot holds, and it accepts nothing lower any more. So it either accepted this ballot or never will,
    /// unless it lost or dropped something above it.
    pub fn note_promise(&mut self, slot: u8, state: &KeyState, forgotten: Option<Ballot>) {
        let ballot = self.ballot();
        if state.records.iter().any(|record| record.ballot == ballot) {
            return self.note_accepted(slot);
        }
        if forgotten.max(state.committed) < Some(ballot) && state.min_ballot > ballot {
            self.any_refusal = true;
            self.closed |= bit(slot);
            self.refused |= bit(slot);
        }
    }
    /// All slots are asked again: until they answer, their drives may have been replaced.
    pub fn doubt_all(&mut self) {
        self.certain = 0;
    }
    /// The slot answers. It may lack what it had up to `forgotten`.
    pub fn note_memory(&mut self, slot: u8, forgotten: Option<Ballot>) {
        if forgotten < Some(self.ballot()) {
            self.certain |= bit(slot);
        }
    }
    /// The slot is full, knows a newer bucket revision, or does not serve the family, and took nothing. If the ballot was sent once, it was
    /// never accepted there.
    pub fn note_untaken(&mut self, slot: u8) {
        self.untaken |= bit(slot);
        self.closed |= bit(slot);
        if self.tries(slot) == 1 {
            self.refused |= bit(slot);
        }
    }
    /// Whether some slot took nothing for such a reason.
    pub fn met_no_room(&self) -> bool {
        self.untaken != 0
    }
    /// Whether the key has to be resolved first, although a prepare came before this proposal. Returns true once.
    pub fn take_unresolved(&mut self) -> bool {
        std::mem::take(&mut self.unresolved) != 0 && self.proposal.is_prepared()
    }
    /// Whether some slots took nothing and others have not answered yet. Together they may prove that the write had no effect.
    pub fn awaits_more_untaken(&self) -> bool {
        self.untaken != 0 && self.open() != 0
    }
    /// Whether a slot has refused it, or has failed to answer.
    pub fn met_trouble(&self) -> bool {
        self.closed & !self.accepted != 0 || self.tries.iter().any(|tries| *tries > 1)
    }
    /// Slots that may still accept it.
    pub fn open(&self) -> SlotMask {
        self.targets & !self.closed & !self.accepted
    }
    /// No answer. Returns whether to send again.
    pub fn note_silence(&mut self, slot: u8, hopeless: bool) -> bool {
        if hopeless {
            self.closed |= bit(slot);
            return false;
        }
        if self.tries(slot) >= STRUGGLING_AFTER {
            self.struggling |= bit(slot);
        }
        true
    }
    /// The state of the round, if `write` acceptances commit.
    pub fn state(&self, write: usize) -> RoundState {
        let write = if is_on(Mutation::EarlySuccess) { write - 1 } else { write };
        if count(self.accepted) >= write {
            return RoundState::Committed;
        }
        let open = self.open();
        let within_reach = |open: SlotMask| count(self.accepted | open) >= write;
        match (within_reach(open), within_reach(open & !self.struggling), self.any_refusal) {
            (false, _, true) => RoundState::Refused,
            (false, _, false) | (true, false, false) => RoundState::Silent,
            (true, _, true) => RoundState::Doubtful,
            (true, true, false) => RoundState::Open,
        }
    }
    pub fn attempt(&self) -> Attempt {
        Attempt {
            ballot: self.ballot(),
            accepted: self.accepted,
            refused: self.refused & !self.accepted,
            doubtful: !self.certain,
        }
    }
}
