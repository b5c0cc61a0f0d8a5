//! Adds and removes pools of a simulated cluster, and publishes the layouts that move keys between them.

use super::{Cluster, Machine};
use crate::places::{endpoint, layout};
use crate::shape::Shape;
use openlake_drive::{Move, Placement, Placements};
use openlake_object::{RebalanceOptions, RebalanceStatus};
use openlake_peer::{ClusterLayout, WriteOff};
use std::fmt::Write;
use std::ops::Range;
use std::sync::Arc;

/// Nodes with their erasure sets.
#[derive(Clone, Debug)]
pub struct Pool {
    pub nodes: Range<usize>,
    pub sets: Range<u32>,
}

impl Pool {
    pub(super) fn first(shape: Shape) -> Pool {
        Pool {
            nodes: 0..shape.nodes,
            sets: 0..shape.sets as u32,
        }
    }
}

fn placement_of(layout: &ClusterLayout) -> Placement {
    let weighted = layout.sets.iter().filter(|set| set.weight > 0);
    Placement(weighted.map(|set| (set.id, set.weight)).collect())
}

impl Cluster {
    /// The newest layout. Nodes may not have received it yet.
    pub fn layout(&self) -> &ClusterLayout {
        &self.layout
    }
    /// All pools that it ever had, oldest first.
    pub fn pools(&self) -> &[Pool] {
        &self.pools
    }
    /// The nodes that were not removed.
    pub fn members(&self) -> impl Iterator<Item = usize> + '_ {
        (0..self.nodes()).filter(|node| !self.machines[*node].is_removed)
    }
    pub fn first_member(&self) -> usize {
        self.members().next().unwrap_or(0)
    }
    pub fn is_joining(&self, node: usize) -> bool {
        self.machines[node].is_joining
    }

    /// Before any node has started: the cluster is bootstrapped with one more pool.
    pub fn add_initial_pool(&mut self, shape: Shape, weight: u32) {
        self.layout = Arc::new(self.with_pool(shape, weight));
    }
    /// Publishes a layout with a new pool of weight 0, and starts its nodes.
    pub fn join_pool(&mut self, shape: Shape) {
        let first = self.nodes();
        let next = self.with_pool(shape, 0);
        self.publish(next, &format!("a pool of {shape:?} joins"));
        for node in first..self.nodes() {
            self.machines[node].is_joining = true;
            self.deliver_configuration(node);
            self.start(node);
        }
    }
    /// From now on blank drives of new pools are replacements too.
    pub fn end_joining(&mut self) {
        self.machines.iter_mut().for_each(|machine| machine.is_joining = false);
    }
    /// Publishes a move that gives each set of a pool this weight.
    pub fn begin_move(&mut self, pool: usize, weight: u32) {
        let mut next = ClusterLayout::clone(&self.layout);
        let (epoch, from) = (next.epoch + 1, placement_of(&next));
        for set in next.sets.iter_mut().filter(|set| self.pools[pool].sets.contains(&set.id)) {
            set.weight = weight;
        }
        next.placements.moves.push(Move { epoch, from });
        (next.placements.epoch, next.placements.last) = (epoch, placement_of(&next));
        self.history.count(if weight == 0 { "pools decommissioned" } else { "pools added" });
        self.publish(next, &format!("a move gives pool {pool} weight {weight}"));
    }
    /// Publishes the layout without its moves.
    pub fn end_moves(&mut self) {
        let mut next = ClusterLayout::clone(&self.layout);
        next.placements = Placements {
            epoch: next.epoch + 1,
            moves: Vec::new(),
            last: placement_of(&next),
        };
        self.publish(next, "the moves are removed");
    }
    /// Publishes the layout without a pool, stops its nodes and wipes their drives.
    pub fn remove_pool(&mut self, pool: usize) {
        let Pool { nodes, sets } = self.pools[pool].clone();
        for node in nodes.clone() {
            self.wipe(node);
            self.machines[node].is_removed = true;
        }
        let mut next = ClusterLayout::clone(&self.layout);
        next.sets.retain(|set| !sets.contains(&set.id));
        next.nodes.retain(|node| !nodes.contains(&(node.id as usize)));
        self.publish(next, &format!("pool {pool} is removed"));
    }
    /// Kills the nodes of a set for good, and restarts the others with a layout that writes it off. No other set may use those nodes.
    pub fn write_off(&mut self, lost: u32) {
        self.history.count("sets written off");
        let mut next = ClusterLayout::clone(&self.layout);
        let epoch = next.epoch + 2;
        self.members().collect::<Vec<_>>().into_iter().for_each(|node| self.kill(node));
        for set in next.sets.iter_mut().filter(|set| set.id == lost) {
            set.weight = 0;
            for place in &set.slots {
                self.machines[place.node as usize].is_removed = true;
            }
        }
        next.write_offs.push(WriteOff { epoch, sets: vec![lost] });
        if next.placements.epoch != 0 {
            (next.placements.epoch, next.placements.last) = (epoch, placement_of(&next));
        }
        next.epoch = epoch - 1;
        self.publish(next, &format!("set {lost} is written off"));
        self.allow_replacements();
        self.start_all();
    }

    /// Applies to all nodes at once.
    pub fn set_rebalance(&mut self, options: RebalanceOptions) {
        self.event(&format!("{options:?}"));
        self.rebalance.set(options);
        for serving in self.members().filter_map(|node| self.serving(node)) {
            serving.store.drives.set_rebalance(options);
        }
    }
    /// What the nodes that serve report, each with its node.
    pub fn rebalance_statuses(&self) -> Vec<(usize, RebalanceStatus)> {
        let mut statuses = Vec::new();
        for node in self.members() {
            let own = self.serving(node).map(|serving| serving.store.drives.rebalance_status());
            statuses.extend(own.into_iter().flatten().map(|status| (node, status)));
        }
        statuses
    }
    /// The layout, the status of each mover and the state of each drive, to explain a failure.
    pub fn describe_rebalancing(&self) -> String {
        let mut text = format!(
            "at {} ms, layout {}: {:?}",
            self.now_ms(),
            self.layout.epoch,
            self.layout.placements
        );
        let _ = write!(text, "\n  not serving: {:?}", self.joining());
        for (node, status) in self.rebalance_statuses() {
            let _ = write!(text, "\n  mover on node {node}: {status:?}");
        }
        for node in self.members() {
            let epoch = self.serving(node).map(|serving| serving.mesh.layout().epoch);
            for drive in self.open_drives(node) {
                let (status, progress) = (drive.status(), drive.heal_progress());
                let handoff = match drive.handoff() {
                    _ if drive.is_handoff_unknown() => "unknown".to_owned(),
                    None => "none".to_owned(),
                    Some(state) => format!("{:?}, seal {:?}, needs purge {}", state.cursors(), state.seal, state.needs_purge),
                };
                let _ = write!(
                    text,
                    "\n  node {node} (layout {epoch:?}) set {} slot {}: {:?}, {} keys, {} of {} bytes, \
                     blank {}, backfilling {}, handoff {handoff}",
                    status.identity.set,
                    status.identity.slot,
                    status.state,
                    status.keys,
                    status.used_bytes,
                    status.capacity_bytes,
                    progress.blank,
                    progress.backfilling.is_some(),
                );
            }
        }
        text
    }

    /// Adds the machines of a pool, and returns the layout with it.
    fn with_pool(&mut self, shape: Shape, weight: u32) -> ClusterLayout {
        let (first_node, first_set) = (self.nodes(), self.pools.last().map_or(0, |pool| pool.sets.end));
        let (mut next, added) = (ClusterLayout::clone(&self.layout), layout(shape));
        for mut set in added.sets {
            (set.id, set.weight) = (first_set + set.id, weight);
            set.slots.iter_mut().for_each(|place| place.node += first_node as u32);
            next.sets.push(set);
        }
        for mut node in added.nodes {
            (node.id, node.address) = (first_node as u32 + node.id, endpoint(self.hosts as usize));
            next.nodes.push(node);
            self.machines.push(Machine {
                host: self.hosts,
                ..Machine::default()
            });
            self.hosts += 1;
        }
        self.pools.push(Pool {
            nodes: first_node..self.nodes(),
            sets: first_set..first_set + shape.sets as u32,
        });
        next
    }
    /// A node gets it by `deliver_configuration`.
    fn publish(&mut self, mut next: ClusterLayout, what: &str) {
        next.epoch += 1;
        next.hash = u128::from(next.epoch).to_be_bytes();
        self.event(&format!("layout {}: {what}", next.epoch));
        self.layout = Arc::new(next);
    }
}
