//! Staging by reference, and the feature in the superblock that it needs.

use crate::format::Superblock;
use crate::protocol::WriteId;
use crate::volume::Volume;
use crate::volume::shared::SharedShard;
use std::rc::Rc;

impl Volume {
    /// Stages a shard by reference, after [`Volume::enable_sharing`].
    pub fn stage_shared(&self, write_id: WriteId, shard: SharedShard) {
        self.shared.insert(write_id, shard, self.runtime.now());
    }
    /// A shard that was staged by reference.
    pub fn shared(&self, write_id: WriteId) -> Option<SharedShard> {
        self.shared.get(write_id)
    }
    /// Sets the feature in the superblock, durably, so that programs without reference counts refuse the drive. Returns whether it is set.
    pub async fn enable_sharing(self: &Rc<Volume>) -> bool {
        let shared = &self.shared;
        if !shared.is_enabled.get() && !shared.is_enabling.replace(true) {
            let volume = self.clone();
            // A separate task: the caller may be canceled, and two concurrent writers could tear both copies.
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
