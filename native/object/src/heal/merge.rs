//! Merges the shards of duplicates that a drive stores separately (protocol.md, "Shared shards"). After a failure they stay as they are,
//! until the next scrub.

use crate::body::stripe::geometry_of;
use crate::heal::context::DriveContext;
use crate::heal::error::HealError;
use crate::heal::share::{own_blocks, own_versions, stage_reference};
use crate::protocol::proposal::record_of;
use crate::set::noncurrent_key::noncurrent_prefix;
use crate::write::duplicates::{FIRST_ROWS, Fingerprint, object_of};
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Answer, Ballot, Filling, Head, Key, Kind, ShardName, Space};
use std::collections::BTreeMap;

/// Blocks of each shard that are compared at once.
const BLOCKS_A_READ: u32 = 8;
/// Shards that a record is compared with. Its duplicates differ only if ETags collide or shards are damaged.
const MAX_COMPARED: usize = 4;
/// Payloads of one object that a scrub remembers.
const MAX_REMEMBERED: usize = 1024;

/// A key's newest record on the drive, which is committed and has a bulk shard. No other may be written again.
struct Held {
    shard: ShardName,
    head: Head,
    fingerprint: Fingerprint,
    /// From before the record was read.
    drive_min_ballot: Ballot,
}

impl Held {
    async fn read(context: &DriveContext, key: &Key) -> Result<Option<Held>, HealError> {
        let drive_min_ballot = context.drive.min_ballot();
        let state = context.state_of(key).await?;
        let is_settled = |head: &&Head| Some(head.ballot) == state.committed && head.slot == context.slot.slot;
        let is_bulk = |head: &&Head| head.kind == Kind::Data && head.payload_size > 0 && !head.inline;
        Ok(state.records.first().filter(is_settled).filter(is_bulk).map(|head| Held {
            shard: ShardName {
                key: key.to_own(),
                write_id: head.write_id,
            },
            head: head.clone(),
            fingerprint: Fingerprint::of(key, head),
            drive_min_ballot,
        }))
    }
}

/// Lets the record of a key share the shard of a duplicate among its object's newest versions.
pub(super) async fn merge_key(context: &DriveContext, key: &Key) -> Result<(), HealError> {
    let Some(object) = object_of(key) else { return Ok(()) };
    let Some(held) = Held::read(context, key).await? else {
        return Ok(());
    };
    let prefix = noncurrent_prefix(&object.name);
    let newest = context
        .pace
        .step(own_versions(context, key.bucket, &prefix, FIRST_ROWS))
        .await?
        .rows;
    let versions = newest.into_iter().filter(|(name, _)| name.starts_with(&prefix));
    let versions = versions.map(|(name, head)| (Key::new(key.bucket, Space::Version, name), head));
    let current = context
        .state_of(&object)
        .await?
        .records
        .into_iter()
        .map(|head| (object.clone(), head));
    let is_duplicate = |(other, head): &(Key, Head)| other != key && Fingerprint::of(other, head) == held.fingerprint;
    let duplicates = current.chain(versions).filter(is_duplicate);
    let shards = duplicates.map(|(key, Head { write_id, .. })| ShardName { key, write_id });
    merge(context, &held, &shards.collect::<Vec<_>>()).await.map(drop)
}

/// The distinct shards of the object whose noncurrent versions a scrub is reading.
#[derive(Default)]
pub(super) struct SeenShards {
    object: Option<Key>,
    shards: BTreeMap<Fingerprint, Vec<ShardName>>,
}

impl SeenShards {
    /// Lets a noncurrent version share the shard of the current one, or of a version that came before.
    pub async fn merge_version(&mut self, context: &DriveContext, key: &Key) -> Result<(), HealError> {
        let Some(held) = Held::read(context, key).await? else {
            return Ok(());
        };
        let Some(object) = object_of(key) else { return Ok(()) };
        if self.object.as_ref() != Some(&object) || self.shards.len() >= MAX_REMEMBERED {
            let current = Held::read(context, &object).await?;
            self.shards = current.into_iter().map(|held| (held.fingerprint, vec![held.shard])).collect();
            self.object = Some(object.to_own());
        }
        let seen = self.shards.entry(held.fingerprint).or_default();
        if !merge(context, &held, seen).await? {
            seen.truncate(MAX_COMPARED - 1);
            seen.push(held.shard);
        }
        Ok(())
    }
}

/// Returns whether the record now shares one of these shards.
async fn merge(context: &DriveContext, held: &Held, shards: &[ShardName]) -> Result<bool, HealError> {
    for other in shards {
        if context.drive.are_shared(&held.shard, other).await? {
            return Ok(true);
        }
    }
    let is_off = is_on(Mutation::HealUnshared) || is_on(Mutation::MoveUnshared);
    if shards.is_empty() || is_off {
        return Ok(false);
    }
    for other in shards.iter().take(MAX_COMPARED) {
        if are_equal(context, held, other).await? || is_on(Mutation::SharedUncompared) {
            return context.pace.step(replace(context, held, other)).await;
        }
    }
    Ok(false)
}

/// Even records of one PUT are compared, so that an intact shard never gives way to a damaged one.
async fn are_equal(context: &DriveContext, held: &Held, other: &ShardName) -> Result<bool, HealError> {
    let geometry = geometry_of(held.head.coding, held.head.payload_size);
    let blocks = geometry.shard_length(usize::from(held.head.slot)).div_ceil(geometry.block()) as u32;
    for first in (0..blocks).step_by(BLOCKS_A_READ as usize) {
        let count = BLOCKS_A_READ.min(blocks - first);
        let read = |shard| context.pace.step(own_blocks(context, shard, first, count));
        let own = read(&held.shard).await?.filter(|own| own.len() == count as usize);
        if own.is_none() || own != read(other).await? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Writes the record again, with the shard of `source`.
async fn replace(context: &DriveContext, held: &Held, source: &ShardName) -> Result<bool, HealError> {
    let (key, head) = (&held.shard.key, &held.head);
    // The drive would prefer staged bytes, which nobody has compared.
    context.drive.discard_staged(head.write_id);
    let Some(shard) = stage_reference(context, key, head, source.clone()).await? else {
        return Ok(false);
    };
    let filling = Filling {
        drive_min_ballot: held.drive_min_ballot,
        replaces: true,
    };
    let answer = context.drive.fill(key.clone(), record_of(head, head.slot, shard), filling).await;
    context.drive.discard_staged(head.write_id);
    Ok(matches!(answer, Answer::Ack))
}
