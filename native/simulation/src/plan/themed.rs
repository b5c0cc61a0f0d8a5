//! Plans that are biased toward a theme.

use crate::faults::{Fault, FaultPlan};
use crate::plan::Plan;
use crate::random::Random;
use crate::shape::Shape;
use crate::theme::Theme;
use crate::workload::Load;
use openlake_io::DurabilityClass;
use openlake_object::CacheLimits;
use std::time::Duration;

impl Plan {
    /// The run of a seed; `shape` overrides the seed's choice.
    pub fn from_seed(seed: u64, shape: Option<Shape>) -> Plan {
        Plan::of_theme(Theme::of_seed(seed), seed, shape)
    }
    /// The same about something given.
    pub fn of_theme(theme: Theme, seed: u64, shape: Option<Shape>) -> Plan {
        let plan = Plan::without_slow_members(theme, seed, shape);
        // The first seeds are those by which mutations are found.
        match seed > 400 && Random::new(seed ^ 0x510_3e3b).percent(25) {
            true => plan.with_slow_members(),
            false => plan,
        }
    }
    /// The load lasts longer, so that much of it comes after a member is known to be slow.
    pub fn with_slow_members(mut self) -> Plan {
        self.faults.kinds.push(Fault::Slow);
        self.load_ms += 5_000;
        self
    }
    fn without_slow_members(theme: Theme, seed: u64, shape: Option<Shape>) -> Plan {
        let theme = theme.resolved(seed);
        if theme == Theme::Cache {
            return cache(seed, shape);
        }
        if theme == Theme::Features {
            return Plan::of_features(seed, shape);
        }
        if theme.changes_pools() {
            return Plan::of_pools(theme, seed, shape);
        }
        let mut plan = Plan::mixed(seed, shape);
        apply(theme, &mut plan);
        plan
    }
}

/// Biases a plan toward the theme.
fn apply(theme: Theme, plan: &mut Plan) {
    let mut random = Random::new(plan.seed ^ 0x3e_a1);
    plan.theme = theme;
    if theme == Theme::Mixed {
        return;
    }
    plan.mix.replaces_bucket = false;
    plan.mix.changes_setting = false;
    plan.disk_error_probability = 0.0;
    match theme {
        Theme::Mixed
        | Theme::Grow
        | Theme::Shrink
        | Theme::GrowThenShrink
        | Theme::Interrupted
        | Theme::Lifetime
        | Theme::Cache
        | Theme::Features => {}
        Theme::Rivals => rivals(plan, &mut random),
        Theme::Restless => restless(plan, &mut random),
        Theme::Replacing => replacing(plan, &mut random),
        Theme::Machines => machines(plan, &mut random),
        Theme::Uploads => uploads(plan, &mut random),
        Theme::PowerCuts => power_cuts(plan, &mut random),
    }
}

fn cache(seed: u64, shape: Option<Shape>) -> Plan {
    let mut random = Random::new(seed ^ 0xca_c4e);
    let beside = [(50, Theme::Mixed), (20, Theme::Machines), (30, Theme::Lifetime)];
    let beside = random.weighted(&beside).unwrap_or(Theme::Mixed);
    let mut plan = Plan::without_slow_members(beside, seed, shape);
    plan.theme = Theme::Cache;
    // The smallest cache evicts all the time.
    plan.cache = Some(CacheLimits {
        max_bytes: if random.percent(40) { 1 << 20 } else { 64 << 20 },
        max_age_seconds: if random.percent(20) { 1 } else { 0 },
    });
    if beside == Theme::Mixed {
        plan.load_ms = 15_000;
        plan.mix.pause_ms = random.between(20, 150);
        plan.faults
            .kinds
            .extend([Fault::Isolation, Fault::Pause, Fault::Kill, Fault::Partition]);
        // A slot is closed only if its home stays silent until a write gives up.
        plan.faults.outage_ms = random.between(1_000, 6_000);
        plan.faults.estrangement_ms = plan.faults.outage_ms;
        plan.faults.interval_ms = random.between(500, 3_000);
    }
    plan
}

fn slow_links(plan: &mut Plan, random: &mut Random, most_ms: u64) {
    plan.world.network_delay = (Duration::from_micros(20), Duration::from_millis(random.between(1, most_ms)));
}

fn rivals(plan: &mut Plan, random: &mut Random) {
    plan.keys = 1;
    plan.clients_per_node = 2;
    plan.cores = random.between(2, 3) as usize;
    plan.load_ms = 8_000;
    plan.mix.load = Load::Contended;
    plan.mix.pause_ms = random.between(1, 60);
    plan.mix.abandon_percent = random.between(0, 25);
    let others = [Fault::Kill, Fault::Pause, Fault::Isolation, Fault::Clock, Fault::PowerCut];
    let mut kinds: Vec<Fault> = others.into_iter().filter(|_| random.percent(60)).collect();
    kinds.push(Fault::Partition);
    plan.faults = FaultPlan {
        kinds,
        interval_ms: random.between(50, 400),
        outage_ms: random.between(20, 1_500),
        estrangement_ms: random.between(50, 2_000),
        nodes_unavailable: if random.percent(60) {
            plan.shape.writable_unavailable().max(1)
        } else {
            plan.shape.nodes
        },
        clock_error_ms: 2_400,
        nodes_blank: 0,
    };
    slow_links(plan, random, 30);
}

fn restless(plan: &mut Plan, random: &mut Random) {
    plan.keys = 1;
    plan.clients_per_node = 1;
    plan.load_ms = 30_000;
    plan.mix.load = Load::Conditional;
    plan.mix.pause_ms = random.between(1, 300);
    plan.faults = FaultPlan {
        kinds: vec![Fault::Kill, Fault::PowerCut, Fault::Partition, Fault::Clock],
        interval_ms: random.between(100, 600),
        outage_ms: random.between(5, 60),
        estrangement_ms: 1_000,
        nodes_unavailable: 1,
        clock_error_ms: 2_400,
        nodes_blank: 0,
    };
    slow_links(plan, random, 50);
}

fn replacing(plan: &mut Plan, random: &mut Random) {
    plan.keys = random.between(1, 2) as usize;
    plan.load_ms = 25_000;
    plan.mix.load = if random.percent(75) { Load::Contended } else { Load::Mixed };
    plan.mix.pause_ms = random.between(1, 40);
    plan.mix.bulk_bytes = 100_000;
    let others = [Fault::Kill, Fault::Pause, Fault::Partition, Fault::Clock, Fault::Isolation];
    let mut kinds: Vec<Fault> = others.into_iter().filter(|_| random.percent(60)).collect();
    if plan.shape.losable() > 0 {
        kinds.extend([Fault::Wipe, Fault::Wipe]);
    }
    plan.faults = FaultPlan {
        kinds,
        interval_ms: random.between(60, 500),
        outage_ms: random.between(5, 400),
        estrangement_ms: random.between(50, 1_500),
        nodes_unavailable: plan.shape.nodes,
        clock_error_ms: 2_400,
        nodes_blank: plan.shape.losable(),
    };
    slow_links(plan, random, 60);
    if random.percent(60) {
        plan.world.disk_stall_probability = 0.01;
        plan.world.disk_stall = Duration::from_millis(random.between(50, 1_500));
    }
}

fn machines(plan: &mut Plan, random: &mut Random) {
    replacing(plan, random);
    plan.load_ms = 40_000;
    plan.mix.pause_ms *= 4;
    if let Some(wipe) = plan.faults.kinds.iter_mut().find(|kind| **kind == Fault::Wipe) {
        *wipe = Fault::Replace;
        plan.faults.kinds.extend([Fault::Replace; 3]);
    }
}

fn uploads(plan: &mut Plan, random: &mut Random) {
    plan.keys = 1;
    plan.clients_per_node = 2;
    plan.load_ms = 12_000;
    plan.mix.load = Load::Uploads;
    plan.mix.pause_ms = random.between(1, 80);
    plan.mix.bulk_bytes = 60_000;
    plan.mix.abandon_percent = random.between(5, 30);
    let others = [Fault::Kill, Fault::Pause, Fault::Isolation, Fault::Clock];
    let mut kinds: Vec<Fault> = others.into_iter().filter(|_| random.percent(60)).collect();
    kinds.push(Fault::Partition);
    plan.faults = FaultPlan {
        kinds,
        interval_ms: random.between(60, 500),
        outage_ms: random.between(20, 1_500),
        estrangement_ms: random.between(50, 2_500),
        nodes_unavailable: plan.shape.writable_unavailable().max(1),
        clock_error_ms: 2_400,
        nodes_blank: 0,
    };
    slow_links(plan, random, 30);
}

fn power_cuts(plan: &mut Plan, random: &mut Random) {
    plan.keys = random.between(1, 3) as usize;
    plan.load_ms = 6_000;
    plan.mix.load = if random.percent(50) { Load::Bulky } else { Load::Contended };
    plan.mix.pause_ms = random.between(1, 30);
    plan.mix.bulk_bytes = random.between(100_000, 400_000);
    plan.faults = FaultPlan {
        kinds: vec![Fault::PowerCut],
        interval_ms: random.between(20, 200),
        outage_ms: random.between(20, 400),
        estrangement_ms: 1_000,
        nodes_unavailable: plan.shape.nodes,
        clock_error_ms: 1_200,
        nodes_blank: 0,
    };
    plan.world.flush_delay = (Duration::from_micros(20), Duration::from_micros(random.between(500, 20_000)));
    plan.world.durability_class = if random.percent(70) {
        DurabilityClass::ForceUnitAccess
    } else {
        DurabilityClass::Flush
    };
}
