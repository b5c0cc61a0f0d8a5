//! What a writer may do after a refusal: the table in protocol.md, "Refused writes". Pure.
//!
//! It may not simply propose again with a higher ballot. A reader may have committed the first attempt, and another write may have
//! followed; then the first value would return on top of it. So the writer looks at what the key holds, and at what may have become of each
//! of its attempts.

use crate::protocol::evaluate::{Finding, Found};
use crate::protocol::shared_write::SharedWrite;
use crate::set::quorum::Quorum;
use crate::set::slot_mask::{SlotMask, count};
use openlake_drive::{Ballot, WriteId};

/// A ballot at which this write was proposed, and what is known of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attempt {
    pub ballot: Ballot,
    pub accepted: SlotMask,
    /// Slots that certainly never accepted it: it was sent there once, or the drive's commit mark is below it.
    pub refused: SlotMask,
    /// Slots whose drive may have been replaced since the ballot was sent. A blank drive cannot report what its predecessor refused.
    pub doubtful: SlotMask,
}

/// What a writer knows of its own write.
#[derive(Clone, Debug)]
pub struct Writer<'writer> {
    pub quorum: Quorum,
    pub write_id: WriteId,
    /// The write has no condition.
    pub unconditional: bool,
    /// How many shards it takes to read this write's version.
    pub needed: usize,
    pub attempts: &'writer [Attempt],
    /// Lowest ballot of this write that a read quorum accepted or promised.
    pub witnessed: Option<Ballot>,
    /// Set if other coordinators may propose the same write.
    pub shared: Option<SharedWrite>,
}

/// The rows of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// 503, outcome unknown.
    Unknown,
    /// The version found is this write, and it is committed.
    Done,
    /// The version found is this write, and it is in doubt: re-propose it.
    ReproposeOwn,
    /// No attempt is committed or can ever be: propose again, on top of what was found.
    Propose,
    /// This write was committed, and overwritten at once by the version found: success.
    Overwritten,
    /// The same, but the version found has to be committed first.
    ReproposeOther,
}

/// Decides by what at least W promises show. `needed`: how many shards it takes to read the version found.
pub fn decide(writer: &Writer<'_>, finding: &Finding, needed: usize) -> Decision {
    let (found, committed) = match finding {
        Finding::TooFew => return Decision::Unknown,
        Finding::Absent => return Decision::Propose,
        Finding::Committed(found) => (found, true),
        Finding::InDoubt(found) => (found, false),
    };
    // An undecodable version may still be overwritten by an unconditional write.
    let is_lost = count(found.holders) < needed;
    let is_own = found.head.write_id == writer.write_id;
    if is_lost && (is_own || !writer.unconditional) {
        return Decision::Unknown;
    }
    if is_own {
        return if committed { Decision::Done } else { Decision::ReproposeOwn };
    }
    let others_cannot = writer.shared.is_none_or(|shared| shared.cannot_return(found));
    if others_cannot && writer.attempts.iter().all(|attempt| cannot_return(writer, attempt, found)) {
        return Decision::Propose;
    }
    if is_lost {
        return Decision::Unknown;
    }
    let both_unconditional = writer.unconditional && found.head.unconditional;
    let began_before = writer.witnessed.is_some_and(|ballot| ballot < found.head.origin);
    match (both_unconditional && began_before, committed) {
        (false, _) => Decision::Unknown,
        (true, true) => Decision::Overwritten,
        (true, false) => Decision::ReproposeOther,
    }
}

/// Whether this attempt is not committed and can never be.
fn cannot_return(writer: &Writer<'_>, attempt: &Attempt, found: &Found) -> bool {
    found.head.ballot < attempt.ballot || found.head.base.is_some_and(|base| base < attempt.ballot) || never_adopted(writer, attempt)
}

/// Whether too few drives can have accepted the attempt to be re-proposed.
fn never_adopted(writer: &Writer<'_>, attempt: &Attempt) -> bool {
    let doubtful = count(attempt.refused & attempt.doubtful);
    is_refused_elsewhere(writer, attempt, doubtful.min(writer.quorum.blanks()))
}

/// The same if this many of the drives that refused were replaced since.
fn is_refused_elsewhere(writer: &Writer<'_>, attempt: &Attempt, blanks: usize) -> bool {
    let not_refused = writer.quorum.slots().saturating_sub(count(attempt.refused));
    not_refused < writer.quorum.adoption(blanks, writer.needed)
}

/// Whether a write that did not succeed may have had an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    /// It had no effect and never will.
    Never,
    /// It had no effect so far. To keep it so, a committed version must be above it: if a drive that refused is replaced, a reader could
    /// still commit it.
    NotYet,
    /// It had no effect, unless a drive that refused was replaced meanwhile. The drives have to be asked.
    Doubtful,
    /// It may have had an effect.
    Possible,
}

/// The effect of a write that did not succeed (protocol.md, "Definite failures").
pub fn effect(writer: &Writer<'_>, finding: Option<&Finding>) -> Effect {
    if writer.shared.is_some_and(|shared| !shared.alone) {
        return Effect::Possible;
    }
    let committed = match finding {
        Some(Finding::Committed(found)) if found.head.write_id != writer.write_id => Some(found),
        _ => None,
    };
    let of_attempt = |attempt: &Attempt| {
        let above = committed.filter(|found| attempt.ballot < found.head.ballot);
        let is_overtaken = above.is_some_and(|found| found.head.base.is_some_and(|base| base < attempt.ballot));
        if is_overtaken || is_refused_elsewhere(writer, attempt, writer.quorum.blanks()) {
            return Effect::Never;
        }
        match (never_adopted(writer, attempt), above) {
            (true, Some(_)) => Effect::Never,
            (true, None) => Effect::NotYet,
            (false, _) if is_refused_elsewhere(writer, attempt, 0) => Effect::Doubtful,
            (false, _) => Effect::Possible,
        }
    };
    writer.attempts.iter().map(of_attempt).max().unwrap_or(Effect::Never)
}

#[cfg(test)]
mod tests;
