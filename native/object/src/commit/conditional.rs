//! A write with a condition: prepare, check the condition by what the promises show, propose (protocol.md, "Conditional writes").
//!
//! After W promises nothing older can be committed, and a newer writer meets a refusal. So what the condition was checked against stays
//! true.

use crate::commit::abandon::{abandon, known_effect};
use crate::commit::call_mark::is_same_call;
use crate::commit::condition::Condition;
use crate::commit::promises::{Promises, is_conclusive, needed_of, promises, writer_of};
use crate::commit::rules::{Bounds, WriteRules};
use crate::commit::unconditional::{may_propose, must_commit_first, write};
use crate::error::StoreError;
use crate::metadata::version_id::first_proposed;
use crate::protocol::decide::{Decision, Effect, decide};
use crate::protocol::evaluate::{Finding, Found};
use crate::protocol::outcome::Proposed;
use crate::protocol::proposal::Proposal;
use crate::protocol::proposer::Proposer;
use crate::read::locate::{Need, locate};
use crate::read::resolve::reproposal_of;
use crate::read::version::ReadError;
use crate::set::operation::Operation;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Ballot, Head, Kind};
use std::rc::Rc;

/// What is proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Goal {
    Propose,
    ReproposeOwn,
    /// A version in doubt that is to be kept.
    CommitFound,
    /// The version that fails the condition. It must be committed before the client hears of it.
    Fail,
    /// The same where an earlier try of this call wrote it, and the client hears of success.
    EarlierTry,
}

/// Writes `draft` if its condition holds. Returns when the version was first proposed.
pub(crate) async fn write_if(operation: &Rc<Operation>, draft: Proposal, rules: &WriteRules, bounds: Bounds) -> Result<Ballot, StoreError> {
    if is_on(Mutation::ConditionOnRead) {
        let head = locate(operation, Need::Head).await?.map(|located| located.head);
        return if allows(&rules.condition, head.as_ref()) {
            write(operation, draft, rules, Bounds { shared: None, ..bounds }).await
        } else {
            Err(StoreError::PreconditionFailed)
        };
    }
    let mut proposer = Proposer::of_shared(operation.clone(), bounds.min_ballot, bounds.shared);
    let mut last: Option<Finding> = None;
    for round in 0.. {
        if round > 0 {
            proposer.abandon_prepare();
            operation.back_off(round).await;
        }
        let (ballot, finding) = match promises(operation, &mut proposer, |proposer| {
            is_conclusive(operation, proposer, &draft, false)
        })
        .await
        {
            Promises::Found(ballot, finding) => (ballot, finding),
            Promises::OwnCommitted(origin) => return Ok(origin),
            Promises::None => return Err(out_of_time(operation, &mut proposer, &draft, last.as_ref(), round > 0).await),
        };
        let out_of_looks = operation.deadline.remaining() < operation.coordinator.deadline / 4;
        let (proposal, goal) = match evaluate(operation, &mut proposer, &draft, rules, ballot, &finding).await? {
            Evaluation::Done(origin) => return Ok(origin),
            Evaluation::Propose(proposal, goal) => (proposal, goal),
            Evaluation::Again => continue,
            // A slow drive may answer next time.
            Evaluation::Unknown if !out_of_looks => {
                proposer.wait_for_contention();
                continue;
            }
            Evaluation::Unknown => {
                let reason = operation.unavailable("prepare: the answers do not determine the key's current version");
                return Err(abandon(operation, &mut proposer, &draft, Some(&finding), reason).await);
            }
        };
        let found = last.insert(finding).found().cloned();
        if matches!(goal, Goal::Propose | Goal::ReproposeOwn)
            && !may_propose(operation, &mut proposer, &draft, rules, found.as_ref()).await?
        {
            continue;
        }
        let (at, version) = (proposal.ballot(), proposal.version());
        match proposer.propose(proposal, 0, goal == Goal::Propose).await {
            Proposed::Committed if goal == Goal::CommitFound => {}
            Proposed::Committed => {
                proposer.mark_committed(at);
                return if goal == Goal::Fail {
                    Err(StoreError::PreconditionFailed)
                } else {
                    Ok(version)
                };
            }
            Proposed::OwnCommitted(own) => {
                proposer.mark_committed(own);
                return Ok(own);
            }
            Proposed::Silent => return Err(out_of_time(operation, &mut proposer, &draft, last.as_ref(), false).await),
            Proposed::Refused => {}
        }
    }
    Err(out_of_time(operation, &mut proposer, &draft, last.as_ref(), true).await)
}

enum Evaluation {
    Done(Ballot),
    Propose(Proposal, Goal),
    /// The version found was overwritten meanwhile.
    Again,
    /// The promises do not determine the key's version, and no attempt can take effect.
    Unknown,
}

/// What to do after a prepare: first what became of own attempts (protocol.md, "Refused writes"; nothing counts as overwritten here), then
/// the condition.
async fn evaluate(
    operation: &Rc<Operation>,
    proposer: &mut Proposer,
    draft: &Proposal,
    rules: &WriteRules,
    ballot: Ballot,
    finding: &Finding,
) -> Result<Evaluation, StoreError> {
    if let Finding::Committed(found) = finding {
        operation.send_committed(found.head.ballot, found.accepted);
    }
    let attempts = proposer.attempts();
    let writer = writer_of(operation, proposer, draft, false, &attempts);
    let found = finding.found();
    let base = Some(found.map_or(Ballot::ZERO, |found| found.head.ballot));
    let reusing = || draft.clone().reusing(proposer.answers());
    // No further answer can make it readable, and its head alone decides the condition.
    let is_final = matches!(finding, Finding::Committed(found) if found.head.write_id != writer.write_id)
        && proposer.answers().len() == operation.quorum.slots();
    match (decide(&writer, finding, if is_final { 0 } else { needed_of(finding) }), found) {
        (Decision::Done, Some(found)) => return Ok(Evaluation::Done(first_proposed(&found.head.metadata, found.head.origin))),
        (Decision::ReproposeOwn, Some(found)) => {
            return Ok(Evaluation::Propose(
                reusing()
                    .with_metadata(found.head.metadata.clone())
                    .reproposed_at(ballot, found.head.origin, base),
                Goal::ReproposeOwn,
            ));
        }
        (Decision::Propose, _) => {}
        _ if known_effect(operation, proposer, draft, Some(finding)) == Effect::Possible => {
            return Err(operation.unknown("write: refused, and it is unknown whether this write took effect"));
        }
        _ => return Ok(Evaluation::Unknown),
    }
    if holds(&rules.condition, found) {
        return match found.filter(|_| must_commit_first(rules, finding)) {
            None => Ok(Evaluation::Propose(reusing().proposed_at(ballot, base), Goal::Propose)),
            Some(found) => match reproposal_of(operation, found, ballot).await {
                Ok(proposal) => Ok(Evaluation::Propose(proposal, Goal::CommitFound)),
                Err(ReadError::Vanished) => Ok(Evaluation::Again),
                Err(ReadError::Failed(reason)) => Err(abandon(operation, proposer, draft, Some(finding), reason).await),
            },
        };
    }
    // The condition fails. The client may hear that only when the version that fails it is committed and no attempt of this write can
    // return. An attempt above that version was not committed when W drives promised, but a reader with fewer answers might still
    // re-propose it. Re-proposing the version found on top of itself takes care of both.
    //
    // If an earlier try of the same call wrote that version, this one ends as that would have.
    let earlier = found.map(|found| &found.head).filter(|head| is_earlier_try(draft, head));
    if earlier.is_some() {
        // What this try has staged is of no use.
        operation.note_refused();
    }
    let own_are_dead = known_effect(operation, proposer, draft, Some(finding)) == Effect::Never;
    match (finding, found) {
        (Finding::Committed(_) | Finding::Absent, _) if own_are_dead => match earlier {
            Some(head) => Ok(Evaluation::Done(first_proposed(&head.metadata, head.origin))),
            None => Err(StoreError::PreconditionFailed),
        },
        (_, Some(found)) => match reproposal_of(operation, found, ballot).await {
            Ok(proposal) if earlier.is_some() => Ok(Evaluation::Propose(proposal, Goal::EarlierTry)),
            Ok(proposal) => Ok(Evaluation::Propose(proposal, Goal::Fail)),
            Err(ReadError::Vanished) => Ok(Evaluation::Again),
            Err(ReadError::Failed(reason)) => Err(abandon(operation, proposer, draft, Some(finding), reason).await),
        },
        (_, None) => Err(abandon(operation, proposer, draft, Some(finding), StoreError::PreconditionFailed).await),
    }
}

/// Whether another try of the same call wrote this version: a repetition of the request, which brought the same.
pub(crate) fn is_earlier_try(draft: &Proposal, head: &Head) -> bool {
    is_same_call(draft.write_id(), head) && draft.writes_same_as(head)
}

/// Whether the condition holds for what was found.
fn holds(condition: &Condition, found: Option<&Found>) -> bool {
    allows(condition, found.map(|found| &found.head))
}

/// The same for a version. A tombstone counts as no object.
pub(crate) fn allows(condition: &Condition, head: Option<&Head>) -> bool {
    let live = head.filter(|head| head.kind == Kind::Data);
    match condition {
        Condition::Version(version) => live.is_some_and(|head| head.origin == *version),
        _ => condition.holds(live.map(|head| (head.etag, head.etag_parts))),
    }
}

/// The error of a write that ran out of time: 409 if it only lost races and changed nothing, otherwise 503.
async fn out_of_time(
    operation: &Rc<Operation>,
    proposer: &mut Proposer,
    draft: &Proposal,
    last: Option<&Finding>,
    raced: bool,
) -> StoreError {
    let (slots, write) = (operation.quorum.slots(), operation.quorum.write());
    let reason = match raced && !operation.router.has_moved() {
        true => StoreError::ConditionalConflict,
        false => operation.unavailable(&format!("prepare: fewer than {write} of {slots} slots answered")),
    };
    abandon(operation, proposer, draft, last, reason).await
}
