//! Writes a key of a cache bucket. Its home is a compare-and-swap register, so there is no prepare and no second `Accept` of one attempt.
//!
//! A write that the home does not acknowledge closes the slot. That evicts the older value, and the write counts as evicted too (cache.md).

use crate::cache::record::close;
use crate::commit::condition::Condition;
use crate::commit::conditional::{allows, is_earlier_try};
use crate::commit::rules::WriteRules;
use crate::error::StoreError;
use crate::protocol::proposal::Proposal;
use crate::requester::check_requester;
use crate::set::cache_slot::ask::{call_cache_home, wait_for_link};
use crate::set::cache_slot::home::{Admission, CacheHome};
use crate::set::operation::Operation;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Answer, Ballot, Kind, Request, Space, Want};

/// How often a conditional write starts over because the key changed between its read and its `Accept`.
const RACES: u32 = 16;

enum Attempt {
    /// With the version's origin.
    Done(Ballot),
    /// The home removed the key instead.
    Declined(Ballot),
    Refused,
    /// The home did not answer, and the attempt had no effect.
    Lost,
    /// The `Accept` may have been applied, or may still be.
    InDoubt,
}

/// Writes `draft` if its condition holds. Returns the version's origin, which is above `min_ballot`.
pub(crate) async fn write_cached(
    operation: &Operation,
    home: &CacheHome,
    draft: &Proposal,
    rules: &WriteRules,
    min_ballot: Ballot,
) -> Result<Ballot, StoreError> {
    wait_for_link(operation.caller(), home).await;
    for round in 0..RACES {
        if round > 0 {
            operation.back_off(round.min(4)).await;
        }
        // A slot must not be closed because other writers have used up this one's time.
        operation.deadline.restart();
        let attempt = match home.admission.get() {
            Admission::Unknown => return Err(operation.unavailable("write: the cache record could not be read")),
            Admission::Open if !operation.router.has_moved() => attempt(operation, draft, rules, min_ballot).await?,
            Admission::Open | Admission::Closed => Attempt::Lost,
        };
        let is_in_doubt = match attempt {
            Attempt::Done(origin) => return Ok(origin),
            Attempt::Declined(origin) => {
                home.has_declined.set(true);
                return Ok(origin);
            }
            Attempt::Refused => continue,
            Attempt::Lost => false,
            Attempt::InDoubt => true,
        };
        home.has_declined.set(true);
        return match evict_all(operation, home).await {
            Err(error) if is_in_doubt => Err(error.after_a_write()),
            Err(error) => Err(error.before_any_write()),
            Ok(()) if allows(&rules.condition, None) => Ok(operation.next_ballot(min_ballot)),
            // Success would be wrong if the home refused it, and 412 if a reader has seen it. Clients do not see an upload's record.
            Ok(()) if is_in_doubt && operation.key.space == Space::Object => {
                Err(operation.unknown("write: the home of the cached key did not answer a conditional write"))
            }
            Ok(()) => Err(StoreError::PreconditionFailed),
        };
    }
    Err(StoreError::ConditionalConflict)
}

async fn attempt(operation: &Operation, draft: &Proposal, rules: &WriteRules, mut min_ballot: Ballot) -> Result<Attempt, StoreError> {
    let (key, fence) = (operation.key.clone(), operation.caller().fence());
    // A bucket whose settings keep changing must not close the slot, which would evict the objects of all other buckets.
    let unserved = |answer: Option<Answer>| match answer {
        Some(Answer::Behind) if operation.caller().fence() != fence && !operation.terms.have_expired() => Attempt::Refused,
        _ => Attempt::Lost,
    };
    let mut base = None;
    if rules.condition != Condition::None || rules.permit.is_some() {
        let read = Request::Read {
            key: key.clone(),
            want: Want::Base,
        };
        let state = match call_cache_home(operation.caller(), &read, operation.deadline.remaining()).await {
            Ok(Answer::State { state, .. }) => state,
            other => return Ok(unserved(other.ok())),
        };
        let found = state.records.into_iter().next();
        let holds = allows(&rules.condition, found.as_ref());
        match &found {
            Some(head) if head.write_id == draft.write_id() || (!holds && is_earlier_try(draft, head)) => {
                // What this try has staged is of no use.
                operation.note_refused();
                return Ok(Attempt::Done(head.origin));
            }
            _ if !holds => return Err(StoreError::PreconditionFailed),
            _ => {}
        }
        let current = found.as_ref().map_or(Ballot::ZERO, |head| head.ballot);
        (base, min_ballot) = (Some(current), min_ballot.max(current));
        rules.ask_permit(found).await?;
        operation.deadline.restart();
    }
    let ballot = operation.next_ballot(min_ballot);
    check_requester().await?;
    let Some(record) = draft.proposed_at(ballot, base).record(0, false) else {
        return Err(operation.unavailable("write: the bytes were not staged"));
    };
    let may_undo = record.kind == Kind::Data && base.is_none() && key.space == Space::Object;
    let accept = Request::Accept { key, record };
    Ok(
        match call_cache_home(operation.caller(), &accept, operation.deadline.remaining()).await {
            Ok(Answer::Ack) if may_undo && check_requester().await.is_err() => Box::pin(take_back(operation, ballot)).await,
            Ok(Answer::Ack) => Attempt::Done(ballot),
            Ok(Answer::Declined) => Attempt::Declined(ballot),
            Ok(Answer::Refuse { .. }) => Attempt::Refused,
            Ok(answer @ (Answer::Behind | Answer::Redirect(_) | Answer::Sealed | Answer::Blank | Answer::Wrong(_))) => {
                unserved(Some(answer))
            }
            Ok(_) | Err(_) => Attempt::InDoubt,
        },
    )
}

/// Evicts the version at `ballot`. The home applies writes in the order of their arrival, so one that a stall has delayed may have replaced
/// a later one.
async fn take_back(operation: &Operation, ballot: Ballot) -> Attempt {
    let removal = Proposal::tombstone(operation, operation.coordinator.new_write_id(), false);
    let Some(record) = removal.proposed_at(operation.next_ballot(ballot), Some(ballot)).record(0, false) else {
        return Attempt::InDoubt;
    };
    let key = operation.key.clone();
    operation.deadline.restart();
    match call_cache_home(operation.caller(), &Request::Accept { key, record }, operation.deadline.remaining()).await {
        Ok(Answer::Ack | Answer::Declined | Answer::Refuse { .. }) => Attempt::Declined(ballot),
        Ok(_) | Err(_) => Attempt::InDoubt,
    }
}

/// Makes sure that no later operation finds what the home holds of the key.
async fn evict_all(operation: &Operation, home: &CacheHome) -> Result<(), StoreError> {
    if operation.terms.have_expired() {
        return Err(operation.unavailable("write: the bucket or the client's permissions have changed"));
    }
    if operation.router.has_moved() {
        // The handoff was the eviction. The former home stays open, so what was staged there has to be freed.
        operation.note_refused();
        return Ok(());
    }
    if home.admission.get() == Admission::Open && !is_on(Mutation::CacheNotClosed) {
        Box::pin(close(&operation.coordinator, operation.slot_id(0), home.generation)).await?;
        home.admission.set(Admission::Closed);
    }
    Ok(())
}
