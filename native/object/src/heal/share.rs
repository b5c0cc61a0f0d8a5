//! Lets a healed record share the shard of a duplicate that the drive holds already (protocol.md, "Shared shards").

use crate::body::stripe::geometry_of;
use crate::heal::context::DriveContext;
use crate::heal::error::HealError;
use crate::heal::rebuild::{for_each_span, rebuild_span};
use crate::list::set_cursor::after;
use crate::read::version::Located;
use crate::write::duplicates::{Duplicates, Fingerprint, VersionRows, are_of_one_put};
use bytes::Bytes;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Answer, Head, Key, Request, Shard, ShardName, Space};
use std::ops::Range;

/// Why a comparison has ended early.
enum Mismatch {
    /// In these stripes, the drive's shard is different, damaged or gone.
    At(Range<u64>),
    Failed(HealError),
}

impl From<HealError> for Mismatch {
    fn from(error: HealError) -> Mismatch {
        Mismatch::Failed(error)
    }
}

/// Stages the shard by reference. `None`: the drive has no intact duplicate. `is_damaged`: its own shard of this version is damaged,
/// and so are those that share it.
pub(super) async fn stage_duplicate(
    context: &DriveContext,
    duplicates: &Duplicates,
    key: &Key,
    located: &Located,
    is_damaged: bool,
) -> Result<Option<Shard>, HealError> {
    if is_on(Mutation::HealUnshared) {
        return Ok(None);
    }
    let (head, slot) = (&located.head, context.slot.slot);
    let read = async |from: Bytes, limit: usize| own_versions(context, key.bucket, &from, limit).await;
    let candidates = duplicates.candidates((key, head), context.coordinator.runtime.now(), read).await?;
    let (fingerprint, mut suspect) = (Fingerprint::of(key, head), None);
    for other in candidates.keys() {
        let may_be_duplicate = |held: &&Head| {
            let is_itself = other == *key && held.write_id == head.write_id;
            !is_itself && !held.inline && (held.coding, held.slot) == (head.coding, slot) && Fingerprint::of(&other, held) == fingerprint
        };
        for held in context.state_of(&other).await?.records.iter().filter(may_be_duplicate) {
            let shard = ShardName {
                key: other.clone(),
                write_id: held.write_id,
            };
            let is_proven = !is_damaged && are_of_one_put(head, held) || is_on(Mutation::SharedUncompared);
            if !is_proven && !equals_rebuilt(context, key, located, &shard, &mut suspect).await? {
                continue;
            }
            if let Some(staged) = stage_reference(context, key, head, shard).await? {
                return Ok(Some(staged));
            }
        }
    }
    Ok(None)
}

/// Stages the drive's shard `source` for a record. `None`: it is gone.
pub(super) async fn stage_reference(context: &DriveContext, key: &Key, head: &Head, source: ShardName) -> Result<Option<Shard>, HealError> {
    let share = Request::StageShare {
        key: key.clone(),
        write_id: head.write_id,
        source: source.key,
        source_write_id: source.write_id,
    };
    context.pace.note_own(1);
    match context.drive.handle(share).await {
        Answer::Staged { .. } => {
            let length = geometry_of(head.coding, head.payload_size).shard_length(usize::from(context.slot.slot));
            Ok(Some(Shard::Staged { length }))
        }
        Answer::Gone => Ok(None),
        answer => Err(answer.into()),
    }
}

/// Blocks of a shard of the drive. `None`: one of them is damaged, or the shard is gone.
pub(super) async fn own_blocks(context: &DriveContext, shard: &ShardName, first: u32, count: u32) -> Result<Option<Vec<Bytes>>, HealError> {
    let read = Request::Blocks {
        key: shard.key.clone(),
        write_id: shard.write_id,
        first,
        count,
    };
    context.pace.note_own(1);
    match context.drive.handle_own(read).await {
        Answer::Blocks(shard) => Ok(shard.blocks.into_iter().map(|block| Some(block?.bytes)).collect()),
        Answer::Gone => Ok(None),
        answer => Err(answer.into()),
    }
}

pub(super) async fn own_versions(context: &DriveContext, bucket: u64, from: &Bytes, limit: usize) -> Result<VersionRows, HealError> {
    let (rows, to) = context.rows((bucket, Space::Version), from, limit as u32).await?;
    let heads = rows.into_iter().flat_map(|row| {
        let name = row.name;
        row.state.records.into_iter().map(move |head| (name.clone(), head))
    });
    Ok(VersionRows {
        rows: heads.collect(),
        next: to.map(|name| after(&name)),
    })
}

/// Whether a shard of the drive equals the reconstructed one, byte for byte. `suspect`: where the last candidate differed. It is
/// compared first, because many records may share that candidate's shard.
async fn equals_rebuilt(
    context: &DriveContext,
    key: &Key,
    located: &Located,
    own: &ShardName,
    suspect: &mut Option<Range<u64>>,
) -> Result<bool, HealError> {
    let compare = |stripes| compare_span(context, key, located, own, stripes);
    let compared = async {
        if let Some(stripes) = suspect.clone() {
            context.pace.step(compare(stripes)).await?;
        }
        for_each_span(context, &located.head, compare).await
    };
    match compared.await {
        Ok(()) => Ok(true),
        Err(Mismatch::At(stripes)) => {
            *suspect = Some(stripes);
            Ok(false)
        }
        Err(Mismatch::Failed(error)) => Err(error),
    }
}

async fn compare_span(context: &DriveContext, key: &Key, located: &Located, own: &ShardName, stripes: Range<u64>) -> Result<(), Mismatch> {
    let geometry = geometry_of(located.head.coding, located.head.payload_size);
    let has_block = |index: &u64| geometry.block_length(usize::from(context.slot.slot), *index) > 0;
    let count = stripes.clone().filter(has_block).count();
    if count == 0 {
        return Ok(());
    }
    let held = own_blocks(context, own, stripes.start as u32, count as u32).await?;
    let Some(held) = held else { return Err(Mismatch::At(stripes)) };
    let rebuilt = rebuild_span(context, key, located, stripes.clone()).await?;
    let is_equal = held.iter().eq(rebuilt.blocks.iter().map(|block| &block.bytes));
    if is_equal { Ok(()) } else { Err(Mismatch::At(stripes)) }
}
