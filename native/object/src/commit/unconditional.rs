//! A write without condition (protocol.md, "Writes" and "Refused writes").
//!
//! ```text
//! propose without a prepare --> W accept: committed, after one round trip
//!    |
//!    refused: prepare a higher ballot, look at what the key holds, and follow `decide`
//!    |
//!    +--> propose again    +--> re-propose what is there    +--> it succeeded already    +--> outcome unknown
//! ```

use crate::commit::abandon::{abandon, abandon_unfinished};
use crate::commit::promises::{Promises, is_conclusive, needed_of, promises, writer_of};
use crate::commit::rules::{Bounds, PastAttempts, WriteRules};
use crate::error::StoreError;
use crate::metadata::version_id::first_proposed;
use crate::protocol::decide::{Attempt, Decision, decide};
use crate::protocol::evaluate::{Finding, Found};
use crate::protocol::outcome::Proposed;
use crate::protocol::proposal::Proposal;
use crate::protocol::proposer::Proposer;
use crate::read::find::was_preserved;
use crate::read::resolve::reproposal_of;
use crate::read::version::ReadError;
use crate::requester::check_requester;
use crate::set::bucket_view::Versioning;
use crate::set::operation::Operation;
use crate::set::slot_mask::count;
use openlake_drive::Ballot;
use openlake_drive::mutation::{Mutation, is_on};
use std::rc::Rc;

/// What is proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Goal {
    /// This write, as a new version.
    Propose,
    /// This write, found in doubt. It keeps its origin.
    ReproposeOwn,
    /// The version that overwrote this write at once.
    ReproposeOther,
    /// A version in doubt that is to be kept. Only what was the newest one for sure may be, or its writer makes it a second time.
    CommitFound,
}

/// Proposes `draft` until it is committed, or its outcome stays unknown. A shared write always begins with a prepare. Returns
/// when the version was first proposed.
pub(crate) async fn write(operation: &Rc<Operation>, draft: Proposal, rules: &WriteRules, bounds: Bounds) -> Result<Ballot, StoreError> {
    let mut proposer = Proposer::of_shared(operation.clone(), bounds.min_ballot, bounds.shared);
    let first = bounds.shared.map_or_else(|| proposer.next_ballot(), |shared| shared.since);
    let mut next = if bounds.shared.is_some() || rules.must_look_first() {
        Box::pin(after_prepare(operation, &mut proposer, &draft, rules, first)).await?
    } else {
        Next::Propose(draft.proposed_at(first, None), Goal::Propose, None)
    };
    for round in 0.. {
        let (proposal, goal, found) = match next {
            Next::Done(origin) => return Ok(origin),
            Next::Propose(proposal, goal, found) => (proposal, goal, found),
        };
        let (ballot, version) = (proposal.ballot(), proposal.version());
        let is_own = matches!(goal, Goal::Propose | Goal::ReproposeOwn);
        if is_own && !may_propose(operation, &mut proposer, &draft, rules, found.as_ref()).await? {
            operation.back_off(round).await;
            next = Box::pin(after_prepare(operation, &mut proposer, &draft, rules, first)).await?;
            continue;
        }
        match proposer.propose(proposal, 0, goal == Goal::Propose).await {
            Proposed::Committed if goal == Goal::CommitFound => {
                next = Box::pin(after_prepare(operation, &mut proposer, &draft, rules, first)).await?;
                continue;
            }
            Proposed::Committed if goal == Goal::ReproposeOther => {
                let attempts = proposer.attempts();
                proposer.mark_committed(ballot);
                return Box::pin(overwritten(operation, &attempts, first)).await;
            }
            Proposed::Committed => {
                proposer.mark_committed(ballot);
                return Ok(version);
            }
            Proposed::OwnCommitted(own) => {
                proposer.mark_committed(own);
                return Ok(own);
            }
            Proposed::Silent => return Err(Box::pin(abandon_unfinished(operation, &mut proposer, &draft)).await),
            Proposed::Refused => {}
        }
        if round > 0 {
            operation.back_off(round).await;
        }
        operation.note_refused();
        next = Box::pin(after_prepare(operation, &mut proposer, &draft, rules, first)).await?;
    }
    Err(Box::pin(abandon_unfinished(operation, &mut proposer, &draft)).await)
}

/// Another write took this one's place at once, which counts as success. Where versions are kept, the other one must have kept this one.
async fn overwritten(operation: &Rc<Operation>, attempts: &[Attempt], first: Ballot) -> Result<Ballot, StoreError> {
    if operation.terms.versioning() != Versioning::Enabled {
        return Ok(first);
    }
    for attempt in attempts {
        let noncurrent = was_preserved(operation, attempt.ballot).await;
        if noncurrent.map_err(StoreError::after_a_write)? {
            return Ok(attempt.ballot);
        }
    }
    Err(operation.unknown("write: preempted by a concurrent write, and it is unknown whether this version was preserved"))
}

/// Whether the version found has to be kept, and is in doubt.
pub(crate) fn must_commit_first(rules: &WriteRules, finding: &Finding) -> bool {
    rules.preserve.is_some() && matches!(finding, Finding::InDoubt(_))
}

/// Whether this write may still be proposed on top of `found`: asks its permit, keeps the version found if the bucket wants that,
/// and checks that its client has not given up. `false`: the key holds something else by now. If it may not, returns the client's
/// error.
pub(crate) async fn may_propose(
    operation: &Rc<Operation>,
    proposer: &mut Proposer,
    draft: &Proposal,
    rules: &WriteRules,
    found: Option<&Found>,
) -> Result<bool, StoreError> {
    let other = found.filter(|found| found.head.write_id != draft.write_id());
    let mut allowed = rules.ask_permit(found.map(|found| found.head.clone())).await.map(|()| true);
    if let (Err(StoreError::PreconditionFailed | StoreError::ConditionalConflict), Some(found)) = (&allowed, other) {
        Box::pin(commit_if_in_doubt(operation, proposer, found)).await;
    }
    if let (Ok(_), Some(found), Some(preserve)) = (&allowed, other, rules.preserve) {
        allowed = preserve(operation.clone(), found.head.clone(), found.holders).await;
    }
    if allowed == Ok(true) {
        allowed = check_requester().await.map(|()| true);
    }
    match allowed {
        Ok(is_newest) => Ok(is_newest),
        Err(reason) => Err(Box::pin(abandon(operation, proposer, draft, None, reason)).await),
    }
}

/// After a conflict, the caller reads the key and tries again. If its reads miss the version that its prepares find, that would never end.
/// The conflict stands if this fails.
async fn commit_if_in_doubt(operation: &Rc<Operation>, proposer: &mut Proposer, found: &Found) {
    if found.marked || count(found.accepted) >= operation.quorum.write() {
        return;
    }
    if let Ok(proposal) = reproposal_of(operation, found, proposer.prepared()).await {
        proposer.propose(proposal, 0, false).await;
    }
}

#[expect(clippy::large_enum_variant, reason = "made once a refusal, moved at once")]
enum Next {
    Done(Ballot),
    /// On top of what was found.
    Propose(Proposal, Goal, Option<Found>),
}

/// How often to prepare again if the promises are inconclusive. Late answers or other writers may settle it.
const LOOKS: u32 = 4;

/// Prepares, and follows the table in protocol.md, "Refused writes".
async fn after_prepare(
    operation: &Rc<Operation>,
    proposer: &mut Proposer,
    draft: &Proposal,
    rules: &WriteRules,
    first: Ballot,
) -> Result<Next, StoreError> {
    for look in 0..LOOKS {
        if look > 0 {
            proposer.abandon_prepare();
            operation.back_off(look).await;
        }
        let (ballot, finding) = match promises(operation, proposer, |proposer| is_conclusive(operation, proposer, draft, true)).await {
            Promises::Found(ballot, finding) => (ballot, finding),
            Promises::OwnCommitted(origin) => return Ok(Next::Done(origin)),
            Promises::None => return Err(abandon_unfinished(operation, proposer, draft).await),
        };
        if let Finding::Committed(found) = &finding {
            // Drives drop older versions then, which makes room if one wanted the key resolved first.
            operation.send_committed(found.head.ballot, found.accepted);
        }
        let attempts = proposer.attempts();
        let writer = writer_of(operation, proposer, draft, true, &attempts);
        let reusing = || draft.clone().reusing(proposer.answers());
        if is_on(Mutation::BlindRetry) {
            return Ok(Next::Propose(reusing().proposed_at(ballot, None), Goal::Propose, None));
        }
        let found = finding.found();
        let base = Some(found.map_or(Ballot::ZERO, |found| found.head.ballot));
        let mut decision = decide(&writer, &finding, needed_of(&finding));
        if let Some(look_up) = &rules.look_up_attempts
            && decision != Decision::Propose
            && found.is_some_and(|found| found.head.write_id != writer.write_id)
        {
            match look_up().await {
                PastAttempts::Committed(origin) => return Ok(Next::Done(origin)),
                PastAttempts::NeverCommitted => decision = Decision::Propose,
                PastAttempts::Unknown => {}
            }
        }
        return Ok(match (decision, found) {
            (Decision::Done, Some(found)) => Next::Done(first_proposed(&found.head.metadata, found.head.origin)),
            (Decision::ReproposeOwn, Some(found)) => {
                let same = reusing().with_metadata(found.head.metadata.clone());
                let again = same.reproposed_at(ballot, found.head.origin, base);
                Next::Propose(again, Goal::ReproposeOwn, Some(found.clone()))
            }
            (Decision::Propose, Some(found)) if must_commit_first(rules, &finding) => {
                match reproposal_of(operation, found, ballot).await {
                    Ok(proposal) => Next::Propose(proposal, Goal::CommitFound, None),
                    Err(ReadError::Failed(StoreError::Moved)) => return Err(abandon_unfinished(operation, proposer, draft).await),
                    // If even all drives have too few shards, that version is unrecoverable, and there is nothing to preserve.
                    Err(ReadError::Failed(_)) if look + 1 == LOOKS && proposer.answers().len() == operation.quorum.slots() => {
                        Next::Propose(reusing().proposed_at(ballot, base), Goal::Propose, None)
                    }
                    Err(_) => continue,
                }
            }
            (Decision::Propose, found) => Next::Propose(reusing().proposed_at(ballot, base), Goal::Propose, found.cloned()),
            (Decision::Overwritten, _) => Next::Done(overwritten(operation, &attempts, first).await?),
            (Decision::ReproposeOther, Some(found)) => match reproposal_of(operation, found, ballot).await {
                Ok(proposal) => Next::Propose(proposal, Goal::ReproposeOther, None),
                Err(ReadError::Vanished) => continue,
                Err(ReadError::Failed(_)) => return Err(abandon_unfinished(operation, proposer, draft).await),
            },
            _ => continue,
        });
    }
    Err(abandon_unfinished(operation, proposer, draft).await)
}
