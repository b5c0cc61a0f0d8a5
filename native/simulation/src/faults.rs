//! The fault schedule: what breaks, when, and when it is repaired. All faults are fair: none exceeds what the protocol tolerates, so
//! whatever the checkers find is a bug.
//!
//! A node that loses its power or its process keeps its drives, so any number may fail at once: safety must hold, only
//! availability may suffer.

use crate::cluster::Cluster;
use crate::random::Random;
use openlake_object::SlowCause;
use std::time::Duration;

/// What can break.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The power goes: unflushed writes are lost or torn.
    PowerCut,
    /// The process dies: what it wrote stays.
    Kill,
    /// The process is paused and resumed later.
    Pause,
    /// Two nodes cannot reach each other, or only in one direction.
    Partition,
    /// A node is cut off from all others.
    Isolation,
    /// A wall clock is a little wrong.
    Clock,
    /// A wall clock is far ahead or behind: the node must be refused by all others, and cause no harm. One node at a time.
    FarClock,
    /// Connections break every now and then.
    Resets,
    /// All drives of a node fail, for as long as the process lives.
    Drives,
    /// A node is restarted in order.
    Restart,
    /// The drives of a node are lost and replaced by blank ones. Never more at a time than may be lost at any time.
    Wipe,
    /// A node is given to a machine with blank drives, within the same limit. The previous machine dies, is cut off for a while, or
    /// keeps running, and the other nodes get the new configuration at different times.
    Replace,
    /// A node, its link or a drive is slow for long enough to be left out. One node at a time, and nearly all the time.
    Slow,
}

const ALL: [Fault; 10] = [
    Fault::PowerCut,
    Fault::Kill,
    Fault::Pause,
    Fault::Partition,
    Fault::Isolation,
    Fault::Clock,
    Fault::FarClock,
    Fault::Resets,
    Fault::Drives,
    Fault::Restart,
];

/// The longest time until a node gets the configuration after a replacement.
const CONFIGURATION_DELAY_MS: u64 = 4_000;
/// The longest time for which a replaced machine is cut off: often until its successor's drives serve.
const REPLACED_ISOLATION_MS: u64 = 12_000;

/// How long a member is slow.
const SLOW_MS: (u64, u64) = (2_000, 15_000);

/// Which faults a run has, and how many.
#[derive(Clone, Debug)]
pub struct FaultPlan {
    /// Each kind is there or not ("swarm testing", Groce et al. 2012): rare combinations come up more often than with all of them.
    pub kinds: Vec<Fault>,
    /// Mean time between two faults.
    pub interval_ms: u64,
    /// Longest time until a fault is repaired.
    pub outage_ms: u64,
    /// The same for partitions and wrong clocks.
    pub estrangement_ms: u64,
    /// Most nodes that are down or paused at a time.
    pub nodes_unavailable: usize,
    /// How wrong a clock may be, in milliseconds. Two of them may differ by twice that: beyond 5 s drives refuse one another's ballots.
    pub clock_error_ms: i64,
    /// Most nodes whose drives were replaced and are not filled yet.
    pub nodes_blank: usize,
}

impl FaultPlan {
    /// A plan for a cluster of `nodes` nodes that can write while `writable_unavailable` of them are unavailable.
    pub fn random(random: &mut Random, nodes: usize, writable_unavailable: usize) -> FaultPlan {
        let kinds = if random.percent(10) {
            Vec::new()
        } else {
            ALL.into_iter().filter(|_| random.percent(55)).collect()
        };
        let nodes_unavailable = if random.percent(50) {
            writable_unavailable.max(1)
        } else {
            random.between(1, nodes as u64) as usize
        };
        let outage_ms = random.between(50, 4000);
        FaultPlan {
            kinds,
            interval_ms: random.between(100, 2000),
            outage_ms,
            estrangement_ms: outage_ms,
            nodes_unavailable,
            clock_error_ms: if random.percent(50) { 1_200 } else { 4_500 },
            nodes_blank: 0,
        }
    }
}

/// A scheduled repair.
#[derive(Clone, Copy, Debug)]
enum Repair {
    Restart(usize),
    Resume(usize),
    Reconnect(usize, usize),
    Clock(usize),
    FarClock(usize),
    Resets,
    Drives(usize),
    Configure(usize),
    ConnectAll,
    RemoveReplaced,
    Slow(usize),
}

/// Injects and repairs faults.
pub struct Faults {
    plan: FaultPlan,
    random: Random,
    next_ms: u64,
    repairs: Vec<(u64, Repair)>,
    /// Not to be touched by another fault until repaired.
    unavailable: Vec<bool>,
    far_clock_after_ms: u64,
    usual_reset_probability: f64,
    /// Nodes with blank drives, until they are filled.
    blank: Vec<usize>,
    has_slow_member: bool,
}

impl Faults {
    /// A schedule that begins now.
    pub fn new(plan: FaultPlan, mut random: Random, cluster: &Cluster, usual_reset_probability: f64) -> Faults {
        let next_ms = cluster.now_ms() + random.between(0, 2 * plan.interval_ms);
        let unavailable = vec![false; cluster.nodes()];
        Faults {
            plan,
            random,
            next_ms,
            repairs: Vec::new(),
            unavailable,
            far_clock_after_ms: 0,
            usual_reset_probability,
            blank: Vec::new(),
            has_slow_member: false,
        }
    }

    /// Lets simulated time pass until `until_ms`, with faults.
    pub fn run(&mut self, cluster: &mut Cluster, until_ms: u64) {
        loop {
            if !self.has_slow_member && self.plan.kinds.contains(&Fault::Slow) {
                self.slow_down(cluster);
            }
            let due = self.repairs.iter().map(|(at, _)| *at).min().unwrap_or(u64::MAX);
            let fault = if self.plan.kinds.is_empty() { u64::MAX } else { self.next_ms };
            let next = due.min(fault);
            if next >= until_ms {
                cluster.run_for(Duration::from_millis(until_ms.saturating_sub(cluster.now_ms())));
                return;
            }
            cluster.run_for(Duration::from_millis(next.saturating_sub(cluster.now_ms())));
            if due <= fault {
                self.repair(cluster, next);
            } else {
                self.next_ms = next + self.random.between(1, 2 * self.plan.interval_ms);
                self.break_something(cluster, next);
            }
        }
    }

    /// Repairs everything at once.
    pub fn repair_all(&mut self, cluster: &mut Cluster) {
        self.repair(cluster, u64::MAX);
    }

    fn repair(&mut self, cluster: &mut Cluster, now_ms: u64) {
        let (due, later): (Vec<_>, Vec<_>) = self.repairs.iter().partition(|(at, _)| *at <= now_ms);
        self.repairs = later;
        for (_, repair) in due {
            match repair {
                Repair::Restart(node) => {
                    self.unavailable[node] = false;
                    cluster.start(node);
                }
                Repair::Resume(node) => {
                    self.unavailable[node] = false;
                    cluster.resume(node);
                }
                Repair::Reconnect(from, to) => cluster.set_connected(from, to, true),
                Repair::Clock(node) => cluster.set_clock_offset_ms(node, 0),
                Repair::FarClock(node) => {
                    self.unavailable[node] = false;
                    cluster.set_clock_offset_ms(node, 0);
                }
                Repair::Configure(node) => cluster.deliver_configuration(node),
                Repair::Slow(node) => {
                    self.has_slow_member = false;
                    cluster.set_slow(node, None);
                }
                Repair::ConnectAll => cluster.connect_all(),
                Repair::RemoveReplaced => cluster.remove_replaced_machine(),
                Repair::Resets => cluster.set_reset_probability(self.usual_reset_probability),
                Repair::Drives(node) => {
                    self.unavailable[node] = false;
                    cluster.set_drives_failed(node, false);
                    cluster.kill(node);
                    cluster.start(node);
                }
            }
        }
    }

    fn break_something(&mut self, cluster: &mut Cluster, now_ms: u64) {
        // A pool may have been added.
        self.unavailable.resize(cluster.nodes(), false);
        let Some(&fault) = self.random.pick(&self.plan.kinds) else { return };
        let node = self.random.below(cluster.nodes() as u64) as usize;
        let other = (node + self.random.between(1, cluster.nodes() as u64 - 1) as usize) % cluster.nodes();
        let longest_ms = match fault {
            Fault::Partition | Fault::Clock => self.plan.estrangement_ms,
            _ => self.plan.outage_ms,
        };
        let repaired_ms = now_ms + self.random.between(1, longest_ms);
        match fault {
            _ if !cluster.members().any(|member| member == node) => {}
            Fault::Wipe | Fault::Replace if self.may_not_wipe(cluster, node) => {}
            Fault::Replace if self.unavailable[node] || !cluster.may_replace_machine() => {}
            Fault::Replace => self.replace(cluster, (node, other), now_ms),
            Fault::PowerCut | Fault::Kill | Fault::Pause | Fault::Drives | Fault::Wipe => {
                if self.unavailable[node]
                    || self.unavailable.iter().filter(|unavailable| **unavailable).count() >= self.plan.nodes_unavailable
                {
                    return;
                }
                self.unavailable[node] = true;
                let repair = match fault {
                    Fault::PowerCut => {
                        cluster.cut_power(node);
                        Repair::Restart(node)
                    }
                    Fault::Wipe => {
                        self.blank.push(node);
                        cluster.wipe(node);
                        Repair::Restart(node)
                    }
                    Fault::Kill => {
                        cluster.kill(node);
                        Repair::Restart(node)
                    }
                    Fault::Drives => {
                        cluster.set_drives_failed(node, true);
                        Repair::Drives(node)
                    }
                    _ => {
                        cluster.pause(node);
                        Repair::Resume(node)
                    }
                };
                self.repairs.push((repaired_ms, repair));
            }
            Fault::Partition => {
                self.disconnect(cluster, node, other, repaired_ms);
                if self.random.percent(50) {
                    self.disconnect(cluster, other, node, repaired_ms);
                }
            }
            Fault::Isolation => {
                for other in (0..cluster.nodes()).filter(|other| *other != node) {
                    self.disconnect(cluster, node, other, repaired_ms);
                    self.disconnect(cluster, other, node, repaired_ms);
                }
            }
            Fault::Clock => {
                let limit_ms = self.plan.clock_error_ms;
                let offset = self.random.below(2 * limit_ms as u64) as i64 - limit_ms;
                cluster.set_clock_offset_ms(node, offset);
                self.repairs.push((repaired_ms, Repair::Clock(node)));
            }
            // With two clocks it is impossible to determine which one is wrong.
            Fault::FarClock if now_ms < self.far_clock_after_ms || self.unavailable[node] || cluster.nodes() < 3 => {}
            Fault::FarClock => {
                // Others keep its last clock reading until they get a new one.
                self.far_clock_after_ms = repaired_ms + 3_000;
                self.unavailable[node] = true;
                let offset = 3_600_000;
                cluster.set_clock_offset_ms(node, if self.random.percent(50) { offset } else { -offset });
                self.repairs.push((repaired_ms, Repair::FarClock(node)));
            }
            Fault::Slow => {}
            Fault::Restart if self.unavailable[node] => {}
            Fault::Restart => cluster.restart(node),
            Fault::Resets => {
                cluster.set_reset_probability(0.02);
                self.repairs.push((repaired_ms, Repair::Resets));
            }
        }
    }

    fn slow_down(&mut self, cluster: &mut Cluster) {
        let node = self.random.below(cluster.nodes() as u64) as usize;
        cluster.set_slow(node, self.random.pick(&SlowCause::ALL).copied());
        self.has_slow_member = true;
        let repaired_ms = cluster.now_ms() + self.random.between(SLOW_MS.0, SLOW_MS.1);
        self.repairs.push((repaired_ms, Repair::Slow(node)));
    }

    fn replace(&mut self, cluster: &mut Cluster, (node, other): (usize, usize), now_ms: u64) {
        self.blank.push(node);
        let companion = [other];
        let island = match self.random.below(4) {
            0 => None,
            1 => Some(&companion[..]),
            _ => Some(&companion[..0]),
        };
        cluster.replace_machine(node, island);
        for node in 0..cluster.nodes() {
            let at_ms = now_ms + self.random.between(1, CONFIGURATION_DELAY_MS);
            self.repairs.push((at_ms, Repair::Configure(node)));
        }
        let connected_ms = now_ms + self.random.between(1, REPLACED_ISOLATION_MS);
        let removed_ms = match self.random.percent(25) {
            true => now_ms,
            false => connected_ms + self.random.between(1, CONFIGURATION_DELAY_MS),
        };
        self.repairs.push((connected_ms, Repair::ConnectAll));
        self.repairs.push((removed_ms, Repair::RemoveReplaced));
    }

    /// Data that no node may lose is not removed.
    fn may_not_wipe(&mut self, cluster: &Cluster, node: usize) -> bool {
        self.blank.retain(|blank| !cluster.is_filled(*blank));
        // A joining node would format a blank drive instead of having it adopted.
        cluster.is_joining(node) || self.blank.contains(&node) || self.blank.len() >= self.plan.nodes_blank
    }

    fn disconnect(&mut self, cluster: &mut Cluster, from: usize, to: usize, repaired_ms: u64) {
        cluster.set_connected(from, to, false);
        self.repairs.push((repaired_ms, Repair::Reconnect(from, to)));
    }
}
