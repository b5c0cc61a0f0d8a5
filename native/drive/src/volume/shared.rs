//! Shards that are staged by reference: a record of the drive has the bytes already, and the next one will have the same extents.

use crate::format::Superblock;
use crate::protocol::WriteId;
use crate::space::ExtentSet;
use crate::volume::Volume;
use bytes::Bytes;
use openlake_io::Instant;
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::rc::Rc;
use std::time::Duration;

/// Its record follows within a request's deadline. Until then it keeps the shard allocated, also if the object is deleted.
const LIFETIME: Duration = Duration::from_secs(60);

/// A shard that waits for its record. Nothing is ever written to it.
#[derive(Clone)]
pub(crate) struct SharedShard {
    pub extents: Rc<ExtentSet>,
    pub checksums: Bytes,
    pub length: u64,
    pub block_shift: u8,
}

/// Such shards by write id, and whether the superblock allows them.
#[derive(Default)]
pub(super) struct SharedShards {
    shards: RefCell<HashMap<WriteId, (Instant, SharedShard)>>,
    is_enabled: Cell<bool>,
    is_enabling: Cell<bool>,
}

impl SharedShards {
    pub fn remove(&self, write_id: WriteId) {
        self.shards.borrow_mut().remove(&write_id);
    }
    /// Forgets shards whose writer is gone.
    pub fn expire(&self, now: Instant) {
        self.shards.borrow_mut().retain(|_, (since, _)| now.since(*since) < LIFETIME);
    }
    pub fn memory_bytes(&self) -> usize {
        let bytes = |(_, shard): &(Instant, SharedShard)| size_of::<SharedShard>() + shard.checksums.len() + shard.extents.memory_bytes();
        self.shards.borrow().values().map(bytes).sum()
    }
}

impl Volume {
    /// Stages a shard by reference, after [`Volume::enable_sharing`].
    pub fn stage_shared(&self, write_id: WriteId, shard: SharedShard) {
        self.shared.shards.borrow_mut().insert(write_id, (self.runtime.now(), shard));
    }
    /// A shard that was staged by reference.
    pub fn shared(&self, write_id: WriteId) -> Option<SharedShard> {
        self.shared.shards.borrow().get(&write_id).map(|(_, shard)| shard.clone())
    }
    /// Sets the feature in the superblock, durably, so that programs without reference counts refuse the drive. Returns whether it is set.
    pub async fn enable_sharing(self: &Rc<Volume>) -> bool {
        let shared = &self.shared;
        if !shared.is_enabled.get() && !shared.is_enabling.replace(true) {
            let volume = self.clone();
            // A task of its own: the caller may go away, and two writers at once could tear both copies.
            self.runtime.spawn(async move {
                match volume.write_feature().await {
                    Ok(()) => volume.shared.is_enabled.set(true),
                    Err(_) => volume.health.counters.errors.add(1),
                }
                volume.shared.is_enabling.set(false);
                volume.changed.notify();
            });
        }
        self.changed
            .until(|| (!shared.is_enabling.get()).then(|| shared.is_enabled.get()))
            .await
    }
    async fn write_feature(&self) -> Result<(), String> {
        let location = self.io.location();
        let found = location.superblock().await?;
        if found.superblock.shares_shards && found.is_everywhere {
            return Ok(());
        }
        let written = Superblock {
            sequence: found.superblock.sequence + 1,
            shares_shards: true,
            ..found.superblock
        };
        location.write_superblock(&written).await.map_err(|error| {
            self.io.note_failed_flush();
            error.to_string()
        })
    }
}
