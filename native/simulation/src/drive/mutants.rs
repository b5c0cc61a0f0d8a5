//! The mutations of a drive that its simulation must detect, each with the theme whose seeds detect it best, so that the test needs only
//! the first few seeds of that theme.

use super::plan::DrivePlan;
use super::simulation::run;
use super::theme::Theme;
use openlake_drive::mutation::Mutation;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// All of them.
pub const MUTANTS: [(Mutation, Theme); 20] = [
    (Mutation::EarlyDiscard, Theme::Churn),
    (Mutation::VolatilePromise, Theme::Cramped),
    (Mutation::PublishBeforeFlush, Theme::Bulky),
    (Mutation::EarlyAcknowledge, Theme::Flood),
    (Mutation::AcknowledgeOutOfOrder, Theme::Flood),
    (Mutation::BlindFilter, Theme::Cramped),
    (Mutation::EvictDirty, Theme::Cramped),
    (Mutation::FreezeWithoutCopy, Theme::Flood),
    (Mutation::CheckpointAhead, Theme::Flood),
    (Mutation::EarlyRoot, Theme::Flood),
    (Mutation::LazyRoot, Theme::Flood),
    (Mutation::EarlyReuse, Theme::Mixed),
    (Mutation::StaleGeneration, Theme::Cramped),
    (Mutation::LeaseIgnored, Theme::SlowReaders),
    (Mutation::MoveOverNewer, Theme::Flood),
    (Mutation::TombstoneNotMoved, Theme::Graveyard),
    (Mutation::TombstoneDroppedEarly, Theme::Graveyard),
    (Mutation::EarlyRelease, Theme::Bulky),
    (Mutation::BackwardMerge, Theme::Flood),
    (Mutation::HeldFromStage, Theme::Bulky),
];

/// What the run of a seed finds wrong, if anything. A drive that trips over a bug's traces has found it, too.
pub fn problem(seed: u64, mutation: Option<Mutation>) -> Option<String> {
    let plan = DrivePlan {
        mutation,
        ..DrivePlan::from_seed(seed)
    };
    let ended = catch_unwind(AssertUnwindSafe(|| run(&plan, false).problems.into_iter().next()));
    ended.unwrap_or_else(|_| Some("panic".to_owned()))
}

/// The seeds from 1 to `last` that are about a theme.
pub fn seeds_of(theme: Theme, last: u64) -> impl Iterator<Item = u64> {
    (1..=last).filter(move |seed| DrivePlan::from_seed(*seed).theme == theme)
}
