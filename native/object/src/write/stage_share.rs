//! Stages another record of an object's bytes by reference: each drive lets it share the shard that it holds, and nothing is copied
//! (protocol.md, "Shared shards").

use crate::body::stored::StoredBytes;
use crate::body::stripe::geometry_of;
use crate::read::reconstruct::stage_reconstructed;
use crate::read::version::{Located, ReadError, Version};
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit, count};
use crate::write::stage::Staged;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openlake_drive::{Answer, Ballot, Request, Shard, WriteId};
use std::rc::Rc;

/// What the slots answered.
#[derive(Default)]
struct Shares {
    staged: SlotMask,
    /// They do not hold the shard.
    lacking: SlotMask,
    min_ballot: Ballot,
}

/// Whether the operation's record can share the shards of `source`.
pub(crate) fn may_share(operation: &Operation, source: &StoredBytes) -> bool {
    let can_share = operation.target().properties().reuses_shards;
    can_share && source.set == operation.set().id && source.are_of_object(&operation.key)
}

/// Stages the shards of `source` under `write_id`, if it may and a write quorum of slots holds them. Otherwise the bytes can be staged
/// under the same write id.
pub(crate) async fn try_share(operation: &Rc<Operation>, write_id: WriteId, source: &StoredBytes) -> Option<Staged> {
    if !may_share(operation, source) {
        return None;
    }
    let shares = share(operation, write_id, source).await;
    (count(shares.staged) >= operation.quorum.write()).then(|| staged(operation, write_id, source, shares.staged, shares.min_ballot))
}

/// Stages the shards of `source` under `write_id`. Slots that lack theirs are left to healing, unless the write quorum needs them. After an
/// error nothing stays staged.
pub(crate) async fn stage_share(operation: &Rc<Operation>, write_id: WriteId, source: &StoredBytes) -> Result<Staged, ReadError> {
    let staged = share_or_supply(operation, write_id, source, operation.quorum.write()).await;
    staged.inspect_err(|_| Staged::new(write_id, Vec::new(), Ballot::ZERO).discard(operation))
}

/// The same on `wanted` slots, or on a write quorum if no more answer: a copy would not reach them either. After an error, the bytes
/// can be staged under the same write id.
pub(crate) async fn share_or_supply(
    operation: &Rc<Operation>,
    write_id: WriteId,
    source: &StoredBytes,
    wanted: usize,
) -> Result<Staged, ReadError> {
    operation.note_storing();
    let from = operation.sibling(source.key.clone()).map_err(ReadError::Failed)?;
    let mut shares = share(operation, write_id, source).await;
    let located = Located::new(source.head.clone(), shares.staged);
    let version = Version::new(&from, located);
    let (mut supplied, needed) = (Ok(0), operation.quorum.write());
    if count(shares.staged) < wanted && shares.lacking != 0 && count(shares.staged | shares.lacking) >= needed {
        supplied = stage_reconstructed(operation, write_id, &version, shares.lacking).await;
        // References expire sooner than a large shard is reconstructed.
        shares = share(operation, write_id, source).await;
    }
    let whole = shares.staged | supplied.as_ref().map_or(0, |supplied| *supplied);
    if count(whole) >= wanted || count(whole) >= needed && supplied.is_ok() {
        return Ok(staged(operation, write_id, source, whole, shares.min_ballot));
    }
    supplied?;
    let what = format!("share: {} slots hold the shard, {needed} are needed", count(whole));
    Err(ReadError::Failed(operation.unavailable(&what)))
}

fn staged(operation: &Operation, write_id: WriteId, source: &StoredBytes, slots: SlotMask, min_ballot: Ballot) -> Staged {
    let geometry = geometry_of(source.head.coding, source.head.payload_size);
    let shard = |slot: u8| {
        let length = geometry.shard_length(usize::from(slot));
        (slots & bit(slot) != 0).then_some(Shard::Staged { length })
    };
    Staged::new(write_id, operation.slots().map(shard).collect(), min_ballot)
}

/// Asks all slots. A late one is waited for, as healing it afterwards would cost the whole shard; one that is known to be down or slow is
/// not.
async fn share(operation: &Rc<Operation>, write_id: WriteId, source: &StoredBytes) -> Shares {
    operation.deadline.restart();
    let ask = |slot: u8| {
        let request = Request::StageShare {
            key: operation.key.clone(),
            write_id,
            source: source.key.clone(),
            source_write_id: source.head.write_id,
        };
        let call = operation.call(slot, request);
        async move { (slot, call.await) }
    };
    let mut calls: FuturesUnordered<_> = operation.slots().map(ask).collect();
    let (mut shares, mut answered) = (Shares::default(), 0);
    while let Some((slot, result)) = calls.next().await {
        answered |= bit(slot);
        match result {
            Ok(Answer::Staged { min_ballot }) => {
                shares.staged |= bit(slot);
                shares.min_ballot = shares.min_ballot.max(min_ballot);
            }
            Ok(Answer::Gone) => shares.lacking |= bit(slot),
            _ => {}
        }
        let left_out = operation.slots_to_leave_out(shares.staged | !answered);
        let is_awaited =
            |slot: u8| (answered | left_out) & bit(slot) == 0 && !operation.coordinator.slot_health.is_down(operation.slot_id(slot));
        if count(shares.staged) >= operation.quorum.write() && !operation.slots().any(is_awaited) {
            break;
        }
    }
    shares
}
