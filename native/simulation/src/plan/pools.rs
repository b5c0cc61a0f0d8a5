//! Plans in which pools are added and decommissioned. Pools are small, because a run has up to three.

use crate::faults::{Fault, FaultPlan};
use crate::operator::{Script, Step};
use crate::plan::Plan;
use crate::random::Random;
use crate::shape::Shape;
use crate::theme::Theme;
use crate::workload::Load;
use openlake_object::RebalanceOptions;

/// The first three may lose a node's drives at any time.
const SHAPES: [(u64, Shape); 6] = [
    (35, Shape::new(1, 2, 3, 1)),
    (25, Shape::new(2, 2, 4, 1)),
    (8, Shape::new(1, 2, 3, 2)),
    (20, Shape::new(2, 1, 3, 1)),
    (6, Shape::new(1, 1, 2, 1)),
    (6, Shape::new(2, 2, 2, 1)),
];
const LOSABLE_SHAPES: usize = 3;

const LOADS: [(u64, Load); 4] = [
    (45, Load::Mixed),
    (25, Load::Contended),
    (10, Load::Conditional),
    (20, Load::Uploads),
];

impl Plan {
    /// `first` overrides the shape of the first pool.
    pub(super) fn of_pools(theme: Theme, seed: u64, first: Option<Shape>) -> Plan {
        let mut random = Random::new(seed ^ 0x0900_15ed);
        let replaces = random.percent(45);
        let choices = if replaces { &SHAPES[..LOSABLE_SHAPES] } else { &SHAPES[..] };
        let mut shapes = [(); 3].map(|()| random.weighted(choices).unwrap_or(SHAPES[0].1));
        shapes[0] = first.unwrap_or(shapes[0]);
        let mut plan = Plan::mixed(seed, Some(shapes[0]));
        plan.theme = theme;
        plan.keys = random.between(3, 9) as usize;
        (plan.clients_per_node, plan.cores) = (1, random.between(1, 2) as usize);
        plan.load_ms = random.between(6_000, 14_000);
        plan.mix.load = random.weighted(&LOADS).unwrap_or(Load::Mixed);
        plan.mix.pause_ms = random.between(60, 400);
        plan.mix.bulk_bytes = random.between(30_000, 200_000);
        plan.mix.replaces_bucket &= random.percent(50);
        plan.disk_error_probability = 0.0;
        plan.faults = FaultPlan {
            // A mover waits while a target lacks a slot, so it needs gaps between faults.
            interval_ms: random.between(300, 2_000),
            outage_ms: random.between(50, 2_500),
            nodes_unavailable: random.between(1, 3) as usize,
            ..FaultPlan::random(&mut random, shapes[0].nodes, 1)
        };
        if replaces && shapes[0].losable() > 0 {
            plan.faults.nodes_blank = 1;
            plan.faults.kinds.extend([Fault::Wipe, Fault::Replace, Fault::Replace]);
        }
        plan.script = Some(script(theme, shapes, &mut random));
        plan
    }
}

fn script(theme: Theme, [_, second, third]: [Shape; 3], random: &mut Random) -> Script {
    let mut steps = Vec::new();
    let grow = |pool: usize, random: &mut Random| Step::Grow {
        pool,
        weight: random.between(1, 3) as u32,
    };
    let wait = |random: &mut Random| Step::Wait {
        ms: random.between(0, 2_500),
    };
    let configure = |paused: bool, rate_bytes_per_second: Option<u64>| {
        Step::Configure(RebalanceOptions {
            paused,
            rate_bytes_per_second,
        })
    };
    // A low rate leaves clients time to change keys between their copy and their seal.
    let rate = random.percent(40).then(|| random.between(50_000, 500_000));
    steps.push(configure(false, rate));
    let starts_with_two = matches!(theme, Theme::Shrink | Theme::Interrupted);
    let pool = random.below(2) as usize;
    match theme {
        Theme::Shrink => steps.extend([wait(random), Step::Decommission { pool }]),
        Theme::Interrupted => steps.extend([
            Step::Join(third),
            wait(random),
            Step::Decommission { pool },
            wait(random),
            grow(2, random),
        ]),
        Theme::GrowThenShrink => {
            steps.extend([Step::Join(second), grow(1, random), Step::EndMoves]);
            // Otherwise the movers of the targets have to wait for their own purge.
            if random.percent(40) {
                steps.push(Step::AwaitPurge);
            }
            steps.push(Step::Decommission {
                pool: usize::from(random.percent(75)),
            });
        }
        _ if random.percent(30) => steps.extend([
            Step::Join(second),
            Step::Join(third),
            grow(1, random),
            wait(random),
            grow(2, random),
        ]),
        _ => steps.extend([Step::Join(second), grow(1, random)]),
    }
    if random.percent(15) {
        steps.extend([wait(random), configure(true, rate), wait(random), configure(false, rate)]);
    }
    steps.push(Step::EndMoves);
    Script {
        second_pool: starts_with_two.then_some((second, 1)),
        steps,
        delivery_ms: if random.percent(25) { 2_000 } else { 200 },
    }
}
