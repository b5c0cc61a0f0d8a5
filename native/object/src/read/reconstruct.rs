//! Computes the shards of a version for slots that lack it, from those that have it. Coding is deterministic: every coordinator that
//! encodes a slot's shard gets the same bytes.

use crate::body::stripe::INLINE_BYTES;
use crate::read::version::{Located, ReadError, Version};
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit, count};
use openlake_drive::{Answer, Chunk, Head, Kind, Request, Shard, StagePart, WriteId};
use std::rc::Rc;

/// The form in which each slot gets the version of `head`. `None`: the slot is left out.
pub(crate) async fn reconstruct_shards(operation: &Rc<Operation>, head: &Head, holders: SlotMask) -> Result<Vec<Option<Shard>>, ReadError> {
    let slots = operation.quorum.slots();
    if head.kind == Kind::Tombstone || head.payload_size == 0 {
        return Ok(vec![Some(Shard::None); slots]);
    }
    let mut shards: Vec<Option<Shard>> = operation
        .slots()
        .map(|slot| (holders & bit(slot) != 0).then_some(Shard::Held))
        .collect();
    let lacking: SlotMask = operation
        .slots()
        .filter(|slot| holders & bit(*slot) == 0)
        .fold(0, |mask, slot| mask | bit(slot));
    if lacking == 0 {
        return Ok(shards);
    }
    let version = Version::new(operation, Located::new(head.clone(), holders));
    let inline = version.geometry.shard_length(0) <= INLINE_BYTES as u64;
    if inline {
        for (slot, bytes) in version.blocks(0, lacking).await? {
            if let Some(shard) = shards.get_mut(usize::from(slot)) {
                *shard = Some(Shard::Inline(bytes));
            }
        }
        return Ok(shards);
    }
    // Enough drives have the large shards. The others are left to healing; readers need not wait for them.
    if count(holders) >= operation.quorum.write() {
        return Ok(shards);
    }
    let staged = stage_reconstructed(operation, head.write_id, &version, lacking).await?;
    for slot in operation.slots().filter(|slot| staged & bit(*slot) != 0) {
        if let Some(shard) = shards.get_mut(usize::from(slot)) {
            *shard = Some(Shard::Staged {
                length: version.geometry.shard_length(usize::from(slot)),
            });
        }
    }
    Ok(shards)
}

/// Reconstructs large shards stripe by stripe and stages them under `write_id`. Returns the slots that took all of it.
pub(crate) async fn stage_reconstructed(
    operation: &Rc<Operation>,
    write_id: WriteId,
    version: &Version,
    lacking: SlotMask,
) -> Result<SlotMask, ReadError> {
    let mut taking = lacking;
    for index in 0..version.geometry.stripes() {
        if taking == 0 {
            break;
        }
        operation.deadline.restart();
        version.operation.deadline.restart();
        let blocks = version.blocks(index, taking).await?;
        let calls = blocks.into_iter().filter(|(_, bytes)| !bytes.is_empty()).map(|(slot, bytes)| {
            let request = Request::Stage(StagePart {
                key: operation.key.clone(),
                write_id,
                block_shift: version.head.coding.block_shift,
                shard_length: version.geometry.shard_length(usize::from(slot)),
                offset: index * version.geometry.block(),
                chunk: Chunk::new(&bytes, version.head.coding.block_shift),
            });
            let call = operation.call(slot, request);
            async move { (slot, call.await) }
        });
        for (slot, result) in futures_util::future::join_all(calls).await {
            if !matches!(result, Ok(Answer::Staged { .. })) {
                taking &= !bit(slot);
            }
        }
    }
    // They may hold the same bytes for another record, which their healers then share.
    for slot in operation.slots().filter(|slot| taking & bit(*slot) != 0) {
        operation.coordinator.hints.note(operation.slot_id(slot), &operation.key);
    }
    Ok(taking)
}
