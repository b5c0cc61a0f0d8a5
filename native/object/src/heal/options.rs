//! Intervals of healing, and its share of a drive's time.

use std::time::Duration;

/// As long as drives retain an overwritten single-part object.
pub(crate) const PARTS_GRACE: Duration = Duration::from_secs(60);
/// The default of [`HealOptions::busy_share`].
pub(crate) const BUSY_SHARE: u32 = 30;

/// How often healing looks for work, and how much of a drive's time it may take.
#[derive(Clone, Debug)]
pub struct HealOptions {
    /// Pause between looks for work.
    pub pause: Duration,
    /// Time between two comparisons of a drive with the others. A restart does not change their schedule.
    pub compare_every: Duration,
    /// A drive that was cut off from its set for longer catches up at once. After a shorter outage it counts as redundant.
    pub compare_after_outage: Duration,
    /// Time between two reads of everything that a drive holds, to find damaged blocks.
    pub scrub_every: Duration,
    /// Time between two looks for tombstones to collect.
    pub collect_every: Duration,
    /// Age at which a tombstone may be collected: longer than any request lives.
    pub grace: Duration,
    /// How long the parts of a replaced or deleted object stay for readers, unless a drive lacks space. Ongoing reads extend it.
    pub parts_grace: Duration,
    /// Percent of the time that healing may work while clients use the drive. A backfill exceeds it if their latency allows.
    pub busy_share: u32,
}

impl Default for HealOptions {
    fn default() -> HealOptions {
        HealOptions {
            pause: Duration::from_millis(500),
            compare_every: Duration::from_secs(6 * 3600),
            compare_after_outage: Duration::from_secs(3),
            scrub_every: Duration::from_secs(7 * 24 * 3600),
            collect_every: Duration::from_secs(3600),
            grace: Duration::from_secs(3600),
            parts_grace: PARTS_GRACE,
            busy_share: BUSY_SHARE,
        }
    }
}
