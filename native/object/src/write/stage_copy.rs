//! Stages a copy of an object in the same erasure set with the same geometry: each drive copies its own shard, and nothing is sent or
//! encoded again.

use crate::body::stored::StoredBytes;
use crate::body::stripe::geometry_of;
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit};
use crate::write::stage::Staged;
use futures_util::future::join_all;
use openlake_drive::{Answer, Ballot, Coding, Request, Shard, WriteId};
use std::rc::Rc;

/// Blocks that one request copies: 4 MiB.
const BLOCKS_AT_ONCE: u32 = 32;

/// What became of one slot's shard.
enum Copied {
    Complete(Ballot),
    /// The slot is slow, or did not answer: it would miss any other write too.
    Missing,
    /// It lacks some of the bytes. They have to be sent.
    Impossible,
}

/// Stages the bytes of `source` under `write_id`. `None`: they have to be read and sent, which may be done under the same write id.
pub(crate) async fn stage_copy(operation: &Rc<Operation>, write_id: WriteId, coding: Coding, source: &StoredBytes) -> Option<Staged> {
    if !operation.target().properties().reuses_shards || (source.set, source.head.coding) != (operation.set().id, coding) {
        return None;
    }
    let cut = geometry_of(coding, source.head.payload_size);
    let length = |slot: u8| cut.shard_length(usize::from(slot));
    let (slow, quorum) = (operation.slots_to_leave_out(SlotMask::MAX), operation.quorum);
    let copies = operation.slots().map(async |slot| match slow & bit(slot) {
        0 => copy_shard(operation, slot, write_id, source, length(slot).div_ceil(cut.block())).await,
        _ => Copied::Missing,
    });
    let copied = join_all(copies).await;
    let complete = copied.iter().filter(|copied| matches!(copied, Copied::Complete(_))).count();
    let needed = if slow == 0 { quorum.write() } else { quorum.default_write() };
    if complete < needed || copied.iter().any(|copied| matches!(copied, Copied::Impossible)) {
        return None;
    }
    let min_ballots = copied.iter().map(|copied| match copied {
        Copied::Complete(min_ballot) => *min_ballot,
        _ => Ballot::ZERO,
    });
    let min_ballot = min_ballots.max().unwrap_or(Ballot::ZERO);
    let shards = operation.slots().zip(&copied).map(|(slot, copied)| {
        let is_complete = matches!(copied, Copied::Complete(_));
        is_complete.then(|| Shard::Staged { length: length(slot) })
    });
    Some(Staged::new(write_id, shards.collect(), min_ballot))
}

async fn copy_shard(operation: &Rc<Operation>, slot: u8, write_id: WriteId, source: &StoredBytes, blocks: u64) -> Copied {
    let blocks = u32::try_from(blocks).unwrap_or(u32::MAX);
    let (mut first, mut highest) = (0, Ballot::ZERO);
    while first < blocks {
        let count = BLOCKS_AT_ONCE.min(blocks - first);
        let request = Request::StageCopy {
            key: operation.key.clone(),
            write_id,
            source: source.key.clone(),
            source_write_id: source.head.write_id,
            first,
            count,
        };
        match operation.call(slot, request).await {
            Ok(Answer::Staged { min_ballot }) => highest = highest.max(min_ballot),
            Ok(_) => return Copied::Impossible,
            Err(_) => return Copied::Missing,
        }
        operation.deadline.restart();
        first += count;
    }
    Copied::Complete(highest)
}
