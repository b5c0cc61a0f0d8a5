//! The features of buckets and the events of a cluster that the theme `Features` combines. Bugs live where they meet.

use crate::shape::Shape;

/// What the archive uses, beyond versions and delete markers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    /// Delete markers are removed again, which leaves two records with one shard.
    Undeletes,
    /// Objects are copied onto themselves, which adds a version with the same shard.
    SelfCopies,
    /// Tags of current and noncurrent versions change.
    Tags,
    /// Legal holds, and retention in compliance mode.
    Locks,
    Encryption,
    /// Multipart objects and open uploads.
    Uploads,
    /// A quota that the archive has almost or entirely used up.
    Quota,
    /// The first pool is so full that a second copy of its data does not fit.
    NearlyFull,
    /// One version or part is damaged on all drives.
    Damage,
    /// The archive is linked in the mode `Backup`, with deletes.
    Backup,
    /// A second bucket is linked in the mode `WriteBack`.
    WriteBack,
    /// A third bucket is linked in the mode `ReadOnly`.
    ReadOnly,
}

impl Feature {
    /// Each with the percentage of seeds that use it.
    pub const ALL: [(u64, Feature); 12] = [
        (60, Feature::Undeletes),
        (60, Feature::SelfCopies),
        (50, Feature::Tags),
        (50, Feature::Locks),
        (50, Feature::Encryption),
        (50, Feature::Uploads),
        (30, Feature::Quota),
        (20, Feature::NearlyFull),
        (30, Feature::Damage),
        (35, Feature::Backup),
        (35, Feature::WriteBack),
        (35, Feature::ReadOnly),
    ];

    pub fn is_link(self) -> bool {
        matches!(self, Feature::Backup | Feature::WriteBack | Feature::ReadOnly)
    }
}

/// What makes the cluster copy or drop stored data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// A node misses writes, and is repaired key by key.
    Outage,
    /// A node's drives are replaced by blank ones.
    Backfill,
    /// A member is given to another machine.
    Replacement,
    /// A pool is added.
    Growth(Shape),
    /// A pool is added, and the oldest one is decommissioned.
    Move(Shape),
    /// One of several pools is lost.
    WriteOff,
}

/// The features of a run, and its events in order.
#[derive(Clone, Debug)]
pub struct Scenario {
    pub features: Vec<Feature>,
    pub events: Vec<Event>,
}

impl Scenario {
    pub fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }
}
