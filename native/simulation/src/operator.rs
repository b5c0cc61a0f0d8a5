//! The operator of a simulated cluster: publishes layouts by a script, as rebalancing.md allows ("Operator and nodes").

use crate::cluster::Cluster;
use crate::random::Random;
use crate::shape::Shape;
use openlake_object::{RebalanceOptions, RebalanceStatus};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// Time between two passes.
pub const PASS: Duration = Duration::from_millis(50);

/// One step of a script. Pools are numbered in the order of their creation.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Step {
    /// A pool joins with weight 0.
    Join(Shape),
    /// Once all its drives serve, a pool gets a weight. This may interrupt other moves.
    Grow {
        pool: usize,
        weight: u32,
    },
    /// The layout must have no move.
    Decommission {
        pool: usize,
    },
    /// Once all sources are complete, the moves are removed.
    EndMoves,
    /// Waits until all sets with a weight have entered the layout and purged.
    AwaitPurge,
    Remove {
        pool: usize,
    },
    Configure(RebalanceOptions),
    Wait {
        ms: u64,
    },
}

/// What happens to the pools in a run.
#[derive(Clone, Debug)]
pub struct Script {
    /// A pool that the cluster has from its start, and the weight of its sets.
    pub second_pool: Option<(Shape, u32)>,
    pub steps: Vec<Step>,
    /// The longest time until a node gets a layout.
    pub delivery_ms: u64,
}

/// Carries out steps in order.
pub struct Operator {
    steps: VecDeque<Step>,
    delivery_ms: u64,
    random: Random,
    /// When each node gets the newest layout.
    deliveries: Vec<(u64, usize)>,
    last_step_ms: u64,
    /// The report with the highest sequence of each set.
    reports: BTreeMap<u32, RebalanceStatus>,
}

impl Operator {
    pub fn new(delivery_ms: u64, random: Random) -> Operator {
        Operator {
            steps: VecDeque::new(),
            delivery_ms,
            random,
            deliveries: Vec::new(),
            last_step_ms: 0,
            reports: BTreeMap::new(),
        }
    }
    /// Appends steps to its script.
    pub fn order(&mut self, steps: &[Step]) {
        self.steps.extend(steps);
    }
    pub fn next_step(&self) -> Option<Step> {
        self.steps.front().copied()
    }
    /// Whether all steps are done and all nodes have been given the newest layout.
    pub fn is_done(&self) -> bool {
        self.steps.is_empty() && self.deliveries.is_empty()
    }
    /// Gives all nodes the newest layout now.
    pub fn deliver_all(&mut self, cluster: &mut Cluster) {
        self.deliveries.drain(..).for_each(|(_, node)| cluster.deliver_configuration(node));
    }

    /// Reads the reports, and takes the next step if they allow it.
    pub fn pass(&mut self, cluster: &mut Cluster) {
        let now_ms = cluster.now_ms();
        for (_, node) in self.deliveries.extract_if(.., |(at_ms, _)| *at_ms <= now_ms) {
            cluster.deliver_configuration(node);
        }
        for (_, status) in cluster.rebalance_statuses() {
            if self.reports.get(&status.set).is_none_or(|known| known.sequence <= status.sequence) {
                self.reports.insert(status.set, status);
            }
        }
        let Some(step) = self.next_step().filter(|step| self.may_take(cluster, *step)) else {
            return;
        };
        let epoch = cluster.layout().epoch;
        match step {
            Step::Join(shape) => cluster.join_pool(shape),
            Step::Grow { pool, weight } => {
                cluster.end_joining();
                cluster.begin_move(pool, weight);
            }
            Step::Decommission { pool } => cluster.begin_move(pool, 0),
            Step::EndMoves => {
                self.count_moved(cluster);
                cluster.end_moves();
            }
            Step::Remove { pool } => cluster.remove_pool(pool),
            Step::Configure(options) => cluster.set_rebalance(options),
            Step::AwaitPurge | Step::Wait { .. } => {}
        }
        self.steps.pop_front();
        self.last_step_ms = now_ms;
        if cluster.layout().epoch != epoch {
            for node in cluster.members() {
                self.deliveries.push((now_ms + self.random.between(1, self.delivery_ms), node));
            }
        }
    }

    fn may_take(&self, cluster: &Cluster, step: Step) -> bool {
        let layout = cluster.layout();
        let placements = &layout.placements;
        let report = |set: u32| self.reports.get(&set).filter(|report| report.placement_epoch == placements.epoch);
        let mut serving = cluster.members().filter_map(|node| cluster.serving(node));
        let is_applied = serving.all(|serving| serving.mesh.layout().epoch == layout.epoch);
        match step {
            Step::Configure(_) => true,
            Step::Wait { ms } => cluster.now_ms() >= self.last_step_ms + ms,
            _ if !is_applied => false,
            Step::Join(_) | Step::Decommission { .. } | Step::Remove { .. } => true,
            Step::Grow { .. } => cluster.members().all(|node| !cluster.is_joining(node) || cluster.is_filled(node)),
            Step::EndMoves => layout.sets.iter().all(|set| {
                let is_source = (0..placements.moves.len()).any(|index| placements.is_source(index, set.id));
                !is_source || layout.is_written_off(set.id) || report(set.id).is_some_and(|report| report.is_complete)
            }),
            Step::AwaitPurge => {
                let mut weighted = layout.sets.iter().filter(|set| set.weight > 0);
                weighted.all(|set| report(set.id).is_some_and(|report| !report.needs_purge))
            }
        }
    }

    /// Shows in the totals of a run that moves did happen.
    fn count_moved(&self, cluster: &Cluster) {
        let (history, epoch) = (cluster.history(), cluster.layout().placements.epoch);
        for report in self.reports.values().filter(|report| report.placement_epoch == epoch) {
            history.count_many("keys moved", report.moved_keys as usize);
        }
        for (_, status) in cluster.rebalance_statuses() {
            history.count_many("seals", status.seals as usize);
            history.count_many("seals lifted", status.lifted_seals as usize);
        }
    }
}
