//! Sets required features in the superblock, so that programs that lack them refuse the drive.

use crate::format::{Feature, Superblock};
use crate::protocol::Answer;
use crate::volume::Volume;
use std::rc::Rc;

impl Volume {
    /// Sets a feature, durably.
    pub async fn enable(self: &Rc<Volume>, feature: Feature) -> Result<(), Answer> {
        let is_set = || self.features.get().has(feature);
        // Two concurrent writers could tear both copies.
        let is_decided = || (is_set() || !self.is_writing_feature.get()).then_some(());
        self.changed.until(is_decided).await;
        if !is_set() {
            self.is_writing_feature.set(true);
            let volume = self.clone();
            // A separate task, because the caller may be canceled.
            self.runtime.spawn(async move {
                match volume.write_feature(feature).await {
                    Ok(()) => volume.features.set(volume.features.get().with(feature)),
                    Err(_) => volume.health.counters.errors.add(1),
                }
                volume.is_writing_feature.set(false);
                volume.changed.notify();
            });
            self.changed.until(is_decided).await;
        }
        if !is_set() {
            return Err(Answer::Failed("the superblock cannot be written".to_owned()));
        }
        Ok(())
    }
    async fn write_feature(&self, feature: Feature) -> Result<(), String> {
        let location = self.io.location();
        let found = location.superblock().await?;
        if found.superblock.features.has(feature) && found.is_everywhere {
            return Ok(());
        }
        let written = Superblock {
            sequence: found.superblock.sequence + 1,
            features: found.superblock.features.with(feature),
            ..found.superblock
        };
        location.write_superblock(&written).await.map_err(|error| {
            self.io.note_failed_flush();
            error.to_string()
        })
    }
}
