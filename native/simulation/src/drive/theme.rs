//! What a seed is about. A drive with everything switched on a little seldom gets into the corners where bugs live: there several
//! rare things must meet. So half of all seeds are about one thing, done all the time, and the rest of the load is drawn at random
//! around it (swarm testing: Groce et al., 2012).

use crate::random::Random;

/// What is done all the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Theme {
    /// A little of everything.
    Mixed,
    /// Few keys, written over and over, while the cleaner never rests.
    Churn,
    /// The same under readers whose reads take as long as the log needs to come around.
    SlowReaders,
    /// Many writers of large records: several batches are in flight whenever a checkpoint begins.
    Flood,
    /// Large shards in place, written and dropped: bulk segments fill and become empty, under many small checkpoints.
    Bulky,
    /// Keys come and go among others that stay: tombstones, collected, between records that hold segments in place.
    Graveyard,
    /// Many keys and hardly any memory: rows are let go of and read again.
    Cramped,
}

const THEMES: [(u64, Theme); 7] = [
    (36, Theme::Mixed),
    (8, Theme::Bulky),
    (8, Theme::Churn),
    (14, Theme::SlowReaders),
    (10, Theme::Flood),
    (14, Theme::Graveyard),
    (10, Theme::Cramped),
];

impl Theme {
    /// The theme of a seed.
    pub fn draw(random: &mut Random) -> Theme {
        random.weighted(&THEMES).unwrap_or(Theme::Mixed)
    }
}
