//! The options with which the nodes of a simulated cluster start.

use super::Cluster;
use crate::certificates::shared_certificate;
use crate::interceptor::Interceptor;
use openlake_fabric::SimMemory;
use openlake_object::HealOptions;
use openlake_peer::ClusterLayout;
use std::rc::Rc;
use std::sync::Arc;

impl Cluster {
    /// From now on blank drives are refused, as once the cluster was bootstrapped.
    pub fn end_bootstrap(&mut self) {
        self.bootstrap = false;
    }
    /// Nodes that start from now on have this layout.
    pub fn set_layout(&mut self, layout: ClusterLayout) {
        self.layout = Arc::new(layout);
    }
    /// Drives that are formatted from now on have this capacity.
    pub fn set_capacity_bytes(&mut self, capacity_bytes: u64) {
        self.capacity_bytes = capacity_bytes;
    }
    /// From now on nodes start with a certificate, and take no links without TLS.
    pub fn encrypt(&mut self) {
        self.tls = Some(shared_certificate());
    }
    /// From now on nodes start with RDMA between them.
    pub fn share_memory(&mut self, memory: &SimMemory) {
        self.memory = Some(memory.clone());
    }
    /// Nodes that start from now on send their requests through the result.
    pub fn intercept(&mut self) -> Rc<Interceptor> {
        self.interceptor.get_or_insert_default().clone()
    }
    /// Nodes that start from now on run links to the remote.
    pub fn declare_remote(&mut self) {
        self.is_remote_declared = true;
    }
    /// How nodes that start from now on heal.
    pub fn set_healing(&mut self, healing: HealOptions) {
        self.healing = healing;
    }
    /// Each coordinator's memory for bodies, in nodes that start from now on.
    pub fn set_body_bytes(&mut self, body_bytes: usize) {
        self.body_bytes = body_bytes;
    }
}
