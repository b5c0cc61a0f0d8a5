//! The theme `Features` on enough seeds for every feature to meet every event.

use openlake_simulation::features::{Event, Feature};
use openlake_simulation::plan::Plan;
use openlake_simulation::simulation::{Report, run};
use openlake_simulation::theme::Theme;
use std::collections::BTreeSet;

const EVENTS: [&str; 6] = ["outage", "backfill", "replacement", "growth", "move", "write-off"];
/// The count that shows that a cache bucket was in use.
const CACHE_COUNT: &str = "cache hits";

/// The count that shows that a run has used a feature, and not only drawn it.
fn count_of(feature: Feature) -> &'static str {
    match feature {
        Feature::Undeletes => "undeletes",
        Feature::SelfCopies => "copies that share shards",
        Feature::Tags => "versions tagged",
        Feature::Locks => "versions locked",
        Feature::Encryption => "versions encrypted",
        Feature::Uploads => "uploads left open",
        Feature::Quota => "quotas enforced",
        Feature::NearlyFull => "pools nearly filled",
        Feature::Damage => "keys damaged",
        Feature::Backup => "backups compared",
        Feature::WriteBack => "linked keys evicted",
        Feature::ReadOnly => "read-only requests checked",
    }
}

fn name_of(event: Event) -> &'static str {
    match event {
        Event::Outage => "outage",
        Event::Backfill => "backfill",
        Event::Replacement => "replacement",
        Event::Growth(_) => "growth",
        Event::Move(_) => "move",
        Event::WriteOff => "write-off",
    }
}

/// The count of each feature of a plan, with each of its events.
fn pairs_of(plan: &Plan) -> Vec<(&'static str, &'static str)> {
    let scenario = plan.scenario.as_ref().expect("a scenario");
    let counts = scenario.features.iter().map(|feature| count_of(*feature));
    let counts = counts.chain(plan.cache.map(|_| CACHE_COUNT));
    let with_events = |count| scenario.events.iter().map(move |event| (count, name_of(*event)));
    counts.flat_map(with_events).collect()
}

fn hold(plan: &Plan) -> Report {
    let report = run(plan, false);
    assert!(
        report.problems.is_empty(),
        "{}\nreplay: npm run simulate -- --theme Features --seed {} --seeds 1 --verbose",
        report.problems.join("\n"),
        plan.seed
    );
    report
}

/// Runs the first 40 seeds, and of the following ones those that draw a pair which has not met yet.
#[test]
fn every_feature_meets_every_event_and_all_invariants_hold() {
    let counts = Feature::ALL.into_iter().map(|(_, feature)| count_of(feature)).chain([CACHE_COUNT]);
    let mut unmet: BTreeSet<_> = counts.flat_map(|count| EVENTS.map(|event| (count, event))).collect();
    for seed in 1..=400 {
        let plan = Plan::of_theme(Theme::Features, seed, None);
        let pairs = pairs_of(&plan);
        if seed <= 40 || pairs.iter().any(|pair| unmet.contains(pair)) {
            let report = hold(&plan);
            let is_used = |name: &str| report.counts.get(name).is_some_and(|count| *count > 0);
            unmet.retain(|pair| !(pairs.contains(pair) && is_used(pair.0)));
            println!("seed {seed}: {} pairs have not met", unmet.len());
        }
    }
    assert!(unmet.is_empty(), "never together: {unmet:?}");
}
