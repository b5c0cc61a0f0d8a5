//! Copies one key to another erasure set (rebalancing.md, "Copying a key"), or a version without its lost payload to its own.
//!
//! ```text
//! stage the stored bytes in the target --> prepare there --> read the source again --> re-propose on top
//!                                             ^                                            |
//!                                             +------------------ refused -----------------+
//! ```

use crate::body::stripe::{INLINE_BYTES, geometry_of};
use crate::commit::encode::inline_shards;
use crate::commit::promises::{Promises, promises};
use crate::metadata::lost::loss_mark;
use crate::protocol::outcome::Proposed;
use crate::protocol::proposal::Proposal;
use crate::protocol::proposer::Proposer;
use crate::read::locate::Need;
use crate::read::loss::locate_for_copy;
use crate::read::plan::STRAGGLER_FACTOR;
use crate::read::stripe_reader::{MIN_READER_BYTES, read_payload};
use crate::read::version::{Located, ReadError, Version};
use crate::set::operation::Operation;
use crate::set::slot_mask::count;
use crate::write::copied_body::{CopiedBody, PacedBody, Pacer};
use crate::write::copy_version::report_if_lost;
use crate::write::duplicates::Candidates;
use crate::write::put::needed_to_store;
use crate::write::stage::{Staged, stage};
use crate::write::transfer_share::stage_duplicate;
use bytes::Bytes;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Ballot, Coding, Head, Shard};
use std::rc::Rc;

/// How often the copy is proposed. Only other movers and the target's healers compete with it.
const ROUNDS: u32 = 8;

/// How a payload has reached its target.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Transferred {
    Copied,
    /// The record shares the shards of a duplicate.
    Shared,
}

/// The memory that a copy needs. It is taken at once: a copy that waited for memory while it holds some could wait for another one that
/// does the same.
pub(crate) fn needed_to_transfer(target: &Operation, head: &Head) -> u64 {
    head.payload_size.min(MIN_READER_BYTES) + needed_to_store(target, head.payload_size)
}

/// Commits the version `located` of the source in the target, with its origin, write id, metadata and stored bytes, on enough drives for a
/// handoff. `Vanished`: the source holds another version by now. The caller holds the memory.
pub(crate) async fn transfer(
    source: &Rc<Operation>,
    located: Located,
    target: &Rc<Operation>,
    candidates: &Candidates,
    pacer: Option<&dyn Pacer>,
) -> Result<Transferred, ReadError> {
    let found = located.head.clone();
    source.deadline.restart();
    target.deadline.restart();
    target.note_storing();
    let coding = target.coding_of_copy(&target.key, &found);
    let (shards, staged, transferred) = match copy_payload(source, located, target, coding, candidates, pacer).await {
        Ok(copied) => copied,
        // The bytes of an overwritten version are retained only briefly.
        Err(error) => return Err(ballot_in_source(source, &found).await.err().unwrap_or(error)),
    };
    let head = Head { coding, ..found };
    let committed = commit(source, &head, target, Proposal::of_head(&head, shards)).await;
    match staged {
        Some(staged) if committed.is_ok() && !target.was_refused() => staged.discard_left_out(target),
        // Slots that accepted the record keep the bytes. A delay would discard those of the next attempt, which has the same write id.
        Some(staged) => staged.discard(target),
        None => {}
    }
    committed.map(|()| transferred)
}

/// The form in which each slot of the target gets the payload, and what was staged for that.
async fn copy_payload(
    source: &Rc<Operation>,
    located: Located,
    target: &Rc<Operation>,
    coding: Coding,
    candidates: &Candidates,
    pacer: Option<&dyn Pacer>,
) -> Result<(Vec<Option<Shard>>, Option<Staged>, Transferred), ReadError> {
    let (write_id, size) = (located.head.write_id, located.head.payload_size);
    if geometry_of(coding, size).shard_length(0) <= INLINE_BYTES as u64 {
        let payload = if size == 0 {
            Bytes::new()
        } else {
            read_payload(Version::for_copy(source, located)).await?
        };
        let shards = inline_shards(target, coding, &payload, false).map_err(ReadError::Failed)?;
        return Ok((shards.to_vec(), None, Transferred::Copied));
    }
    if let Some(staged) = stage_duplicate((source, &located), (target, coding), candidates, pacer).await? {
        return Ok((staged.shards.clone(), Some(staged), Transferred::Shared));
    }
    source.deadline.restart();
    let mut body = CopiedBody::open(source, located).await?;
    let staged = match pacer {
        Some(pacer) => stage(target, write_id, coding, &mut PacedBody::new(&mut body, pacer), None).await,
        None => stage(target, write_id, coding, &mut body, None).await,
    };
    match staged {
        Ok(staged) => Ok((staged.shards.clone(), Some(staged), Transferred::Copied)),
        Err(error) => Err(ReadError::Failed(body.failure.unwrap_or(error))),
    }
}

/// Every round prepares before it reads the source. A version that is overwritten after that read is copied at a higher ballot.
async fn commit(source: &Rc<Operation>, head: &Head, target: &Rc<Operation>, draft: Proposal) -> Result<(), ReadError> {
    let failed = |what: &str| ReadError::Failed(target.unavailable(what));
    let mut proposer = Proposer::new(target.clone(), head.ballot);
    for round in 0..ROUNDS {
        target.deadline.restart();
        let Promises::Found(ballot, finding) = promises(target, &mut proposer, |_| true).await else {
            return Err(failed("copy: too few slots promised"));
        };
        let in_source = match is_on(Mutation::ReadBeforePrepare) {
            true => head.ballot,
            false => ballot_in_source(source, head).await?,
        };
        if in_source >= ballot {
            // The source has re-proposed it since.
            proposer = Proposer::new(target.clone(), in_source);
            continue;
        }
        let base = match is_on(Mutation::BaseOfTarget) {
            true => finding.found().map_or(Ballot::ZERO, |found| found.head.ballot),
            false => in_source,
        };
        let answers = proposer.answers();
        let records = answers.iter().flat_map(|(_, state)| &state.records);
        for earlier in records.filter(|record| record.write_id == head.write_id) {
            // Such shards would be decoded together.
            if earlier.payload_size == head.payload_size && loss_mark(&earlier.metadata) != loss_mark(&head.metadata) {
                return Err(failed("copy: the target holds shards from before the version was damaged"));
            }
            // Those slots use the bytes of an earlier copy.
            target.note_refused();
        }
        let proposal = draft.clone().reusing(answers).reproposed_at(ballot, head.origin, Some(base));
        target.deadline.restart();
        match proposer.propose(proposal, 0, false).await {
            Proposed::Committed => {
                // The source's redundancy ends with its purge, so a slow slot should not be left to healing.
                proposer.await_stragglers(target.hedge_delay() * STRAGGLER_FACTOR).await;
                let needed = target.quorum.handoff();
                proposer.await_acceptances(needed, target.coordinator.deadline / 4).await;
                let holders = count(proposer.mark_committed(ballot));
                if holders < needed {
                    return Err(failed(&format!("copy: {holders} slots accepted the record, {needed} needed")));
                }
                report_if_lost(target, head);
                return Ok(());
            }
            Proposed::Refused => {
                target.note_refused();
                target.back_off(round).await;
            }
            Proposed::Silent | Proposed::OwnCommitted(_) => return Err(failed("copy: too few slots accepted the record")),
        }
    }
    Err(failed("copy: concurrent proposals preempted every attempt"))
}

/// The ballot at which the version is the source's newest. `Vanished`: it no longer is.
async fn ballot_in_source(source: &Rc<Operation>, head: &Head) -> Result<Ballot, ReadError> {
    source.deadline.restart();
    match locate_for_copy(source, Need::Head).await.map_err(ReadError::Failed)? {
        Some(now) if (now.head.origin, now.head.write_id) == (head.origin, head.write_id) => Ok(now.head.ballot),
        _ => Err(ReadError::Vanished),
    }
}
