//! Merges the shards of duplicates that a drive stores separately (protocol.md, "Shared shards").

use crate::body::stripe::geometry_of;
use crate::cluster::version_record::has_reached;
use crate::heal::context::DriveContext;
use crate::heal::error::HealError;
use crate::heal::share::{own_blocks, own_versions, stage_reference};
use crate::protocol::proposal::record_of;
use crate::write::duplicates::{Duplicates, Fingerprint};
use crate::write::stage_share::SHARING_SINCE;
use bytes::Bytes;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Answer, Filling, Head, Key, Kind, ShardName, Space};
use std::collections::BTreeSet;

/// Blocks of each shard that are compared at once.
const BLOCKS_A_READ: u32 = 8;
/// Different payloads of one fingerprint that can be merged. There are several only if ETags collide or shards are damaged.
const MAX_PAYLOADS: usize = 4;

/// Merges the duplicates of a batch of keys, each group of them once.
pub(super) struct Merger<'healer> {
    context: &'healer DriveContext,
    duplicates: &'healer Duplicates,
    merged: BTreeSet<Fingerprint>,
}

impl<'healer> Merger<'healer> {
    pub fn new(context: &'healer DriveContext, duplicates: &'healer Duplicates) -> Merger<'healer> {
        Merger {
            context,
            duplicates,
            merged: BTreeSet::new(),
        }
    }

    /// Lets the key's record and its duplicates share one shard. After a failure they stay as they are, until the next scrub.
    pub async fn merge(&mut self, key: &Key) {
        let is_off = is_on(Mutation::HealUnshared) || is_on(Mutation::MoveUnshared);
        if matches!(key.space, Space::Object | Space::Version)
            && !is_off
            && let Ok(Some(head)) = committed_bulk(self.context, key).await
            && self.merged.insert(Fingerprint::of(key, &head))
        {
            let _ = Box::pin(self.merge_duplicates(key, &head)).await;
        }
    }

    async fn merge_duplicates(&self, key: &Key, head: &Head) -> Result<(), HealError> {
        let Merger { context, duplicates, .. } = *self;
        let fingerprint = Fingerprint::of(key, head);
        let _lock = duplicates.lock(fingerprint).await;
        let read = async |from: Bytes, limit: usize| own_versions(context, key.bucket, &from, limit).await;
        let candidates = duplicates.candidates((key, head), context.coordinator.runtime.now(), read).await?;
        let mut kept: Vec<ShardName> = Vec::new();
        for key in candidates.keys() {
            // Before the record is read, so that the drive refuses it if it is deleted and collected meanwhile.
            let drive_min_ballot = context.drive.min_ballot();
            let is_duplicate =
                |held: &Head| (held.coding, held.slot) == (head.coding, context.slot.slot) && Fingerprint::of(&key, held) == fingerprint;
            let Some(held) = committed_bulk(context, &key).await?.filter(is_duplicate) else {
                continue;
            };
            let write_id = held.write_id;
            let shard = ShardName { key, write_id };
            if is_among(context, &shard, &kept).await? {
                continue;
            }
            match first_equal(context, &held, &shard, &kept).await? {
                Some(source) => {
                    let replaces = true;
                    let filling = Filling {
                        drive_min_ballot,
                        replaces,
                    };
                    replace(context, &shard.key, &held, source, filling).await?;
                }
                None if kept.len() < MAX_PAYLOADS => kept.push(shard),
                None => {}
            }
        }
        Ok(())
    }
}

/// Writes a record again, with the shard of `source`.
async fn replace(context: &DriveContext, key: &Key, head: &Head, source: &ShardName, filling: Filling) -> Result<(), HealError> {
    if has_reached(&context.coordinator, SHARING_SINCE).await
        && let Some(shard) = stage_reference(context, key, head, source.clone()).await?
    {
        let fill = context.drive.fill(key.clone(), record_of(head, head.slot, shard), filling);
        if !matches!(context.pace.step(fill).await, Answer::Ack) {
            context.drive.discard_staged(head.write_id);
        }
    }
    Ok(())
}

/// The drive's record of a key, if it is committed and its shard is not inline. Only such a record may be written again.
async fn committed_bulk(context: &DriveContext, key: &Key) -> Result<Option<Head>, HealError> {
    let state = context.state_of(key).await?;
    let is_bulk = |head: &&Head| head.kind == Kind::Data && head.payload_size > 0 && !head.inline;
    let committed = state.records.iter().find(|head| Some(head.ballot) == state.committed);
    Ok(committed.filter(is_bulk).cloned())
}

async fn is_among(context: &DriveContext, shard: &ShardName, kept: &[ShardName]) -> Result<bool, HealError> {
    for other in kept {
        if context.drive.are_shared(shard, other).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Even records of one PUT are compared, so that an intact shard never gives way to a damaged one.
async fn first_equal<'kept>(
    context: &DriveContext,
    head: &Head,
    shard: &ShardName,
    kept: &'kept [ShardName],
) -> Result<Option<&'kept ShardName>, HealError> {
    let geometry = geometry_of(head.coding, head.payload_size);
    let blocks = geometry.shard_length(usize::from(head.slot)).div_ceil(geometry.block()) as u32;
    'kept: for other in kept {
        for first in (0..blocks).step_by(BLOCKS_A_READ as usize) {
            let count = BLOCKS_A_READ.min(blocks - first);
            let read = |name| context.pace.step(own_blocks(context, name, first, count));
            let (own, others) = (read(shard).await?, read(other).await?);
            if own.as_ref().is_none_or(|own| own.len() != count as usize) || own != others && !is_on(Mutation::SharedUncompared) {
                continue 'kept;
            }
        }
        return Ok(Some(other));
    }
    Ok(None)
}
