//! Classifies a failed write: a definite failure if it had no effect and never will, otherwise an unknown outcome
//! (protocol.md, "Definite failures").
//!
//! If enough drives refused, no reader can have committed the write. But if one of them is replaced, the blank drive has no record of that,
//! and a reader may commit it after all. So before a definite failure is reported, a committed version must be above the write. Usually
//! another writer's is; if not, whatever the key holds is re-proposed on top.

use crate::commit::promises::writer_of;
use crate::error::StoreError;
use crate::protocol::decide::{Effect, effect};
use crate::protocol::evaluate::Finding;
use crate::protocol::proposal::Proposal;
use crate::protocol::proposer::Proposer;
use crate::read::gather::Gather;
use crate::read::resolve::repropose_on_top_once;
use crate::set::operation::Operation;
use std::rc::Rc;

/// What is known of the write's effect. `finding`: what the key held when last seen.
pub(crate) fn known_effect(operation: &Operation, proposer: &Proposer, draft: &Proposal, finding: Option<&Finding>) -> Effect {
    // Its version was re-proposed by another coordinator and then here. Those ballots are no attempts.
    if proposer.has_finished(draft.write_id()) {
        return Effect::Possible;
    }
    let attempts = proposer.attempts();
    effect(&writer_of(operation, proposer, draft, false, &attempts), finding)
}

/// Returns `reason` if the write had no effect and never will; that may take a proposal above it. Otherwise the error reports that the
/// outcome is unknown.
pub(crate) async fn abandon(
    operation: &Rc<Operation>,
    proposer: &mut Proposer,
    draft: &Proposal,
    finding: Option<&Finding>,
    reason: StoreError,
) -> StoreError {
    let stays_without = match known_effect(operation, proposer, draft, finding) {
        Effect::Never => true,
        // The keys of a deleted bucket are not read any more.
        Effect::NotYet | Effect::Doubtful => operation.terms.is_bucket_gone() || ensure_committed_above(operation, proposer, draft).await,
        Effect::Possible => false,
    };
    if stays_without {
        return reason;
    }
    let most = proposer.attempts().iter().map(|attempt| attempt.accepted.count_ones()).max();
    let (accepted, slots, write) = (most.unwrap_or(0), operation.quorum.slots(), operation.quorum.write());
    operation.unknown(&format!("write: {accepted} of {slots} slots accepted it, {write} needed"))
}

/// For a write that got too few promises or acceptances.
pub(crate) async fn abandon_unfinished(operation: &Rc<Operation>, proposer: &mut Proposer, draft: &Proposal) -> StoreError {
    if !proposer.has_proposed() {
        return operation.unavailable("prepare: too few slots promised, or concurrent writes preempted it");
    }
    let reason = operation.unavailable("write: too few slots accepted the record for it ever to be committed");
    abandon(operation, proposer, draft, None, reason).await
}

/// Whether the committed version of another write is above all attempts of this write. If none is, puts one there.
async fn ensure_committed_above(operation: &Rc<Operation>, proposer: &mut Proposer, draft: &Proposal) -> bool {
    proposer.abandon_prepare();
    operation.deadline.extend(operation.coordinator.deadline / 2);
    // Looks once more after that: meanwhile a drive that refused may have been replaced, and the write committed.
    for _ in 0..2 {
        let answers = Gather::all(operation).await;
        proposer.note_answers(&answers.answers);
        match known_effect(operation, proposer, draft, Some(&answers.evaluate())) {
            Effect::Never => return true,
            Effect::NotYet if repropose_on_top_once(operation, proposer.min_ballot()).await.is_ok() => {}
            _ => return false,
        }
    }
    false
}
