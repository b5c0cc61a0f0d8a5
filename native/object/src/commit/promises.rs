//! Runs the prepare phase of a write, and evaluates the promises.

use crate::body::stripe::shards_needed;
use crate::error::StoreError;
use crate::protocol::decide::{Attempt, Decision, Writer, decide};
use crate::protocol::evaluate::Finding;
use crate::protocol::outcome::Prepared;
use crate::protocol::proposal::Proposal;
use crate::protocol::proposer::Proposer;
use crate::read::resolve::{evaluate_promises, repropose_on_top, repropose_on_top_once};
use crate::set::operation::Operation;
use openlake_drive::{Ballot, Head, KeyState};
use std::rc::Rc;

/// How preparing ended.
pub(crate) enum Promises {
    Found(Ballot, Finding),
    OwnCommitted(Ballot),
    /// Too few answers, or no time left.
    None,
}

/// After this many prepares without enough answers, the write gives up.
const SILENT_ROUNDS: u32 = 4;

/// Prepares with higher and higher ballots until W drives have promised. If that is not `enough`, slow drives get a while.
pub(crate) async fn promises(operation: &Rc<Operation>, proposer: &mut Proposer, enough: impl Fn(&Proposer) -> bool) -> Promises {
    let mut silent = 0;
    if proposer.take_unresolved() {
        // Failed writes fill the key. They are dropped once a committed version is above them. If this fails, the next round shows it.
        proposer.abandon_prepare();
        let _ = repropose_on_top_once(operation, proposer.min_ballot()).await;
    }
    for round in 0.. {
        if operation.deadline.remaining().is_zero() || silent == SILENT_ROUNDS || operation.terms.is_bucket_gone() {
            break;
        }
        match proposer.prepare(&enough).await {
            Prepared::Promised(ballot) => return Promises::Found(ballot, evaluate_promises(operation, proposer.answers())),
            Prepared::OwnCommitted(origin) => return Promises::OwnCommitted(origin),
            Prepared::Refused | Prepared::TooFew if operation.router.has_moved() => break,
            Prepared::Refused => {}
            Prepared::TooFew => silent += 1,
        }
        operation.back_off(round).await;
    }
    Promises::None
}

/// Whether the promises so far decide what the writer may do.
pub(crate) fn is_conclusive(operation: &Operation, proposer: &Proposer, draft: &Proposal, unconditional: bool) -> bool {
    let finding = evaluate_promises(operation, proposer.answers());
    let attempts = proposer.attempts();
    let writer = writer_of(operation, proposer, draft, unconditional, &attempts);
    decide(&writer, &finding, needed_of(&finding)) != Decision::Unknown
}

/// How many shards it takes to read the version found.
pub(crate) fn needed_of(finding: &Finding) -> usize {
    finding.found().map_or(1, |found| shards_needed(&found.head))
}

/// This write as `decide` sees it.
pub(crate) fn writer_of<'writer>(
    operation: &Operation,
    proposer: &Proposer,
    draft: &Proposal,
    unconditional: bool,
    attempts: &'writer [Attempt],
) -> Writer<'writer> {
    Writer {
        quorum: operation.quorum,
        write_id: draft.write_id(),
        unconditional,
        needed: draft.needed(),
        attempts,
        witnessed: proposer.witnessed(),
        shared: proposer.shared(),
    }
}

/// Obtains promises for a ballot below all proposals of a shared write.
pub(crate) async fn begin_shared(operation: &Rc<Operation>) -> Result<Ballot, StoreError> {
    let mut proposer = Proposer::new(operation.clone(), Ballot::ZERO);
    match promises(operation, &mut proposer, |_| true).await {
        Promises::Found(ballot, _) => Ok(ballot),
        Promises::OwnCommitted(_) | Promises::None => {
            let (slots, write) = (operation.quorum.slots(), operation.quorum.write());
            Err(operation.unavailable(&format!("prepare: fewer than {write} of {slots} slots promised")))
        }
    }
}

/// The key's newest version, such that no record that `is_feared` can take its place any more: drives have promised a higher ballot, and if
/// one may have such a record, whatever the key holds is re-proposed on top of it.
pub(crate) async fn newest_without(operation: &Rc<Operation>, is_feared: impl Fn(&Head) -> bool) -> Result<Option<Head>, StoreError> {
    operation.deadline.restart();
    let slots = operation.quorum.slots();
    let mut proposer = Proposer::new(operation.clone(), Ballot::ZERO);
    let promised = promises(operation, &mut proposer, |proposer| proposer.answers().len() == slots).await;
    let Promises::Found(_, finding @ (Finding::Committed(_) | Finding::Absent)) = promised else {
        return Ok(repropose_on_top(operation).await?.map(|located| located.head));
    };
    let newest = finding.found().map(|found| found.head.clone());
    let ballot = newest.as_ref().map(|newest| newest.ballot);
    let is_above = |head: &Head| Some(head.ballot) > ballot && is_feared(head);
    let answers = proposer.answers();
    let is_sure = |state: &KeyState| state.backfilling.is_none() && !state.records.iter().any(is_above);
    if answers.len() == slots && answers.iter().all(|(_, state)| is_sure(state)) {
        return Ok(newest);
    }
    drop(proposer);
    Ok(repropose_on_top(operation).await?.map(|located| located.head))
}

/// Whether no drive of the set has anything of the key, nor will accept what was proposed before.
pub(crate) async fn is_blank_for_good(operation: &Rc<Operation>) -> Result<bool, StoreError> {
    operation.deadline.restart();
    let slots = operation.quorum.slots();
    let mut proposer = Proposer::new(operation.clone(), Ballot::ZERO);
    match promises(operation, &mut proposer, |proposer| proposer.answers().len() == slots).await {
        Promises::Found(..) => {
            let is_blank = |state: &KeyState| state.records.is_empty() && state.backfilling.is_none();
            Ok(proposer.answers().len() == slots && proposer.answers().iter().all(|(_, state)| is_blank(state)))
        }
        Promises::OwnCommitted(_) | Promises::None => Err(operation.unavailable("prepare: too few slots promised")),
    }
}
