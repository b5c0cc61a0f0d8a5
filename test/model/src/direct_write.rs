//! A separate model of a direct write (direct.md, "Writes"): a client that follows no rule sends one stripe of a 2 + 2 set to its holders,
//! while the coordinator opens and closes their intakes. Holders restart at any point, and every request may arrive late.
//!
//! A block is an element of GF(4), and serves as its own checksum and fingerprint. Invariant: once the coordinator has decided to commit,
//! every shard that a holder has or later gets belongs to the data that the client signed. The main model covers the commit itself.

use crate::reachable::{changed, reachable};

/// A mutation, with the rule that it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    /// The coordinator does not compare the fingerprints.
    ParityTrusted,
    /// The coordinator does not compare the data with the signed checksum.
    DataTrusted,
    /// The coordinator commits with the digests of a write quorum.
    QuorumOfDigests,
    /// A holder admits a block again after it has digested it.
    BlockRewritten,
    /// A holder reports its digests before the device has the block.
    ReportsUnstaged,
    /// The grant alone lets a client stage a block, without an intake.
    NoIntake,
    /// The coordinator repeats a request to open an intake.
    OpensAgain,
}

const SLOTS: usize = 4;
const DATA: usize = 2;
/// The shards of the data that the client signed: a, b, a + b and a + 2b.
const SIGNED: [u8; SLOTS] = [1, 1, 0, 3];
/// Another valid stripe. The client may send either block to each slot.
const FORGED: [u8; SLOTS] = [0, 1, 1, 2];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Intake {
    #[default]
    Closed,
    Open,
    /// Has digested this block.
    Admitted(u8),
    /// The device has it too.
    Complete(u8),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Slot {
    has_opened: bool,
    intake: Intake,
    /// On its way to the device.
    writing: Option<u8>,
    staged: Option<u8>,
    /// What the coordinator received when it closed the intake.
    digest: Option<u8>,
    /// Only a restart may lose a shard that was reported.
    has_restarted: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    slots: [Slot; SLOTS],
    commits: bool,
}

/// Explores every history, and returns the number of states.
pub fn explore(bug: Bug) -> Result<usize, &'static str> {
    let states = reachable(State::default(), |state, next| steps(bug, state, next), check)?;
    let finishes = states.iter().any(|state| state.commits);
    finishes.then_some(states.len()).ok_or("no write ever commits")
}

fn check(state: &State) -> Option<&'static str> {
    let problem = |(slot, signed): (&Slot, u8)| match slot.staged {
        Some(block) if block != signed => Some("a committed shard is wrong"),
        None if slot.digest.is_some() && !slot.has_restarted => Some("a reported shard is missing"),
        _ => None,
    };
    state.slots.iter().zip(SIGNED).filter(|_| state.commits).find_map(problem)
}

fn steps(bug: Bug, state: &State, next: &mut Vec<State>) {
    for (index, slot) in state.slots.iter().enumerate() {
        let mut step = |change: &dyn Fn(&mut Slot)| next.push(changed(state, |state| change(&mut state.slots[index])));
        if slot.intake == Intake::Closed && (!slot.has_opened || bug == Bug::OpensAgain) {
            step(&|slot| (slot.has_opened, slot.intake) = (true, Intake::Open));
        }
        for block in [SIGNED[index], FORGED[index]].into_iter().filter(|_| slot.writing.is_none()) {
            match (slot.intake, bug) {
                (Intake::Open, _) => step(&|slot| (slot.intake, slot.writing) = (Intake::Admitted(block), Some(block))),
                (Intake::Complete(_), Bug::BlockRewritten) | (Intake::Closed, Bug::NoIntake) => step(&|slot| slot.writing = Some(block)),
                _ => {}
            }
        }
        step(&finish_write);
        step(&|slot| close(bug, slot));
        // The holders are alike in this respect, and one keeps the search short.
        if index == 0 {
            step(&|slot| (slot.intake, slot.writing, slot.staged, slot.has_restarted) = (Intake::Closed, None, None, true));
        }
    }
    if is_verified(bug, state.slots.map(|slot| slot.digest)) {
        next.push(changed(state, |state| state.commits = true));
    }
}

fn finish_write(slot: &mut Slot) {
    slot.staged = slot.writing.take().or(slot.staged);
    if let Intake::Admitted(block) = slot.intake {
        slot.intake = Intake::Complete(block);
    }
}

/// The coordinator's second request. An intake that expires has the same effect without the digest.
fn close(bug: Bug, slot: &mut Slot) {
    match std::mem::take(&mut slot.intake) {
        Intake::Complete(block) => slot.digest = slot.digest.or(Some(block)),
        Intake::Admitted(block) if bug == Bug::ReportsUnstaged => slot.digest = Some(block),
        _ => {}
    }
}

fn is_verified(bug: Bug, digests: [Option<u8>; SLOTS]) -> bool {
    let [Some(a), Some(b), ..] = digests else { return false };
    let twice = [0, 2, 3, 1][usize::from(b)];
    let matches = |digest: Option<u8>, parity| digest.is_none_or(|digest| digest == parity || bug == Bug::ParityTrusted);
    let needed = if bug == Bug::QuorumOfDigests { DATA + 1 } else { SLOTS };
    digests.iter().flatten().count() >= needed
        && ([a, b] == SIGNED[..DATA] || bug == Bug::DataTrusted)
        && matches(digests[2], a ^ b)
        && matches(digests[3], a ^ twice)
}
