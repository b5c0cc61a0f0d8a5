//! Plans that combine features with events. Each feature is there or not, as faults are.

use crate::faults::FaultPlan;
use crate::features::{Event, Feature, Scenario};
use crate::plan::Plan;
use crate::random::Random;
use crate::shape::Shape;
use crate::theme::Theme;
use crate::workload::Load;
use openlake_object::CacheLimits;

/// A pool is one set, so that it can be written off, and may lose a node's drives at any time.
const SHAPES: [(u64, Shape); 3] = [(35, Shape::one_set(1, 2)), (55, Shape::one_set(2, 2)), (10, Shape::one_set(4, 2))];

impl Plan {
    /// `first` overrides the shape of the first pool.
    pub(super) fn of_features(seed: u64, first: Option<Shape>) -> Plan {
        let mut random = Random::new(seed ^ 0xfea7_04e5);
        let drawn = shape(&mut random);
        let first = first.unwrap_or(drawn);
        // Links have a stream of their own, so that seeds keep their events.
        let mut for_links = Random::new(seed ^ 0x11_4ced);
        let features = Feature::ALL.into_iter().filter(|(percent, feature)| match feature.is_link() {
            true => for_links.percent(*percent),
            false => random.percent(*percent),
        });
        let features: Vec<Feature> = features.map(|(_, feature)| feature).collect();
        let events = events(first, features.contains(&Feature::NearlyFull), &mut random);
        let mut plan = Plan::mixed(seed, Some(first));
        plan.theme = Theme::Features;
        plan.keys = random.between(2, 4) as usize;
        (plan.clients_per_node, plan.cores) = (1, random.between(1, 2) as usize);
        plan.load_ms = random.between(2_000, 5_000);
        // Clients would try to complete uploads that were lost.
        plan.mix.load = if events.contains(&Event::WriteOff) {
            Load::Contended
        } else {
            Load::Mixed
        };
        plan.mix.pause_ms = random.between(300, 1_000);
        plan.mix.bulk_bytes = 100_000;
        plan.mix.replaces_bucket = false;
        plan.disk_error_probability = 0.0;
        plan.faults = FaultPlan {
            interval_ms: random.between(500, 2_500),
            outage_ms: random.between(50, 2_000),
            nodes_unavailable: random.between(1, 2) as usize,
            ..FaultPlan::random(&mut random, first.nodes, 1)
        };
        plan.cache = random.percent(30).then(|| CacheLimits {
            max_bytes: if random.percent(40) { 1 << 20 } else { 64 << 20 },
            max_age_seconds: 0,
        });
        plan.scenario = Some(Scenario { features, events });
        plan
    }
}

fn shape(random: &mut Random) -> Shape {
    random.weighted(&SHAPES).unwrap_or(SHAPES[0].1)
}

fn events(first: Shape, is_nearly_full: bool, random: &mut Random) -> Vec<Event> {
    let (mut events, mut pools) = (Vec::new(), 1);
    let count = random.between(1, 3) as usize;
    while events.len() < count {
        // What fills a pool is only known to fit into an equal one.
        let added = if is_nearly_full || random.percent(50) {
            first
        } else {
            shape(random)
        };
        let loses_drives = u64::from(first.losable() > 0);
        let may_write_off = u64::from(pools > 1 && first.sets == 1);
        let choices = [
            (20, Event::Outage),
            (20 * loses_drives, Event::Backfill),
            (10 * loses_drives, Event::Replacement),
            (20, Event::Growth(added)),
            (30, Event::Move(added)),
            (100 * may_write_off, Event::WriteOff),
        ];
        let event = random.weighted(&choices).unwrap_or(Event::Outage);
        match event {
            Event::Growth(_) => pools += 1,
            Event::WriteOff => pools -= 1,
            _ => {}
        }
        events.push(event);
    }
    events
}
