//! Gives a member of a simulated cluster to another machine, while its previous machine may go on running.

use super::{Cluster, Machine};
use crate::node::{Membership, Serving};
use crate::places::endpoint;
use openlake_peer::ClusterLayout;
use std::sync::Arc;

/// The addresses of machines differ in one byte.
const MAX_HOSTS: u32 = 250;

impl Cluster {
    /// Nodes that start from now on watch their configuration, which replacements need. Other runs keep their order of events.
    pub fn allow_replacements(&mut self) {
        (0..self.nodes()).for_each(|node| self.deliver_configuration(node));
    }
    /// Two replaced machines that both run could form a read quorum of their own (protocol.md, "Replaced machines").
    pub fn may_replace_machine(&self) -> bool {
        self.replaced.is_none() && self.hosts < MAX_HOSTS
    }
    /// Starts a node on a machine with blank drives. No other machine's configuration changes. The previous machine and the nodes in
    /// `island` are cut off from the rest, unless `island` is `None`.
    pub fn replace_machine(&mut self, node: usize, island: Option<&[usize]>) {
        self.event(&format!(
            "node {node} is given to another machine; cut off with the previous one: {island:?}"
        ));
        self.history.count("machines replaced");
        let next = Machine {
            host: self.hosts,
            incarnation: self.machines[node].incarnation + 1,
            starts: self.machines[node].starts,
            ..Machine::default()
        };
        self.hosts += 1;
        let previous = std::mem::replace(&mut self.machines[node], next);
        if let Some(island) = island {
            let inside: Vec<u32> = island.iter().map(|node| self.host(*node)).chain([previous.host]).collect();
            for outside in self.machines.iter().map(|machine| machine.host) {
                for host in inside.iter().filter(|_| !inside.contains(&outside)) {
                    self.world.block(*host, outside);
                    self.world.block(outside, *host);
                }
            }
        }
        self.replaced = Some(previous);
        self.deliver_configuration(node);
        self.start(node);
    }
    /// Gives a node's machine the newest layout, addresses and incarnations.
    pub fn deliver_configuration(&mut self, node: usize) {
        let mut layout = ClusterLayout::clone(&self.layout);
        for member in &mut layout.nodes {
            member.address = endpoint(self.host(member.id as usize) as usize);
        }
        let members = self.machines.iter().zip(0..).filter(|(machine, _)| !machine.is_removed);
        let incarnations = members.map(|(machine, id)| (id, machine.incarnation));
        let membership = Membership {
            layout: Arc::new(layout),
            incarnations: incarnations.collect(),
        };
        self.machines[node].membership.replace(Some(membership));
    }
    /// Ends all partitions, also those of the replaced machine.
    pub fn connect_all(&mut self) {
        self.event("all ways are open");
        self.world.unblock_all();
    }
    /// What serves on the replaced machine.
    pub fn replaced_serving(&self) -> Option<Serving> {
        self.replaced.as_ref()?.serving.borrow().clone()
    }
    /// Cuts the power of the replaced machine for good.
    pub fn remove_replaced_machine(&mut self) {
        let Some(host) = self.replaced.take().map(|machine| machine.host) else {
            return;
        };
        self.event("the replaced machine loses its power");
        self.world.crash_node(host);
    }
}
