//! The state that all links and sessions of one core share, and the admission check for requests.

use crate::cluster::fence::{CoreFences, Passage};
use crate::cluster::skew::Skew;
use crate::codec::{NodeEnvelope, RequestEnvelope};
use crate::data_path::PathCounts;
use crate::flow::credit::credit_bytes;
use crate::handshake::{Credentials, Versions};
use crate::local::{Address, LocalDrive, register, unregister};
use crate::rdma::budget::Budget;
use crate::rdma::remote_memory::RemoteMemory;
use crate::tls::PeerTls;
use crate::{Clock, ClusterLayout, Incarnations, MAX_SKEW_MS, NodeAnswer, NodeRequest, PeerEvent, Port, SlotId};
use foldhash::HashMap;
use openlake_drive::{Answer, Ballot, Request};
use openlake_fabric::Regions;
use openlake_io::{Instant, Notify, Runtime};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;

/// The maximum number of recorded rejections. An unauthenticated peer can claim any number of ids.
const MAX_REFUSALS: usize = 64;

type TouchedListener = Rc<dyn Fn(&str, u64, Ballot)>;
type LatencySource = Box<dyn Fn() -> Vec<u64>>;
type EventListener = Rc<dyn Fn(&PeerEvent)>;

/// This node on this core.
pub struct CoreState {
    pub runtime: Runtime,
    pub cluster: [u8; 16],
    pub node: u32,
    pub boot: u32,
    /// The source address of outbound connections, if the node listens on a specific address. It lets firewalls and administrators
    /// distinguish nodes on the same host or network.
    pub source: Option<IpAddr>,
    /// By node ID, including this node.
    pub storage_addresses: RefCell<BTreeMap<u32, IpAddr>>,
    pub clock: Arc<Clock>,
    pub fences: CoreFences,
    pub versions: Versions,
    /// Bytes of bulk that this core takes in over its connections, for all peers together.
    pub budget_bytes: u64,
    /// For the blocks that this core has read to write them into the memory of clients.
    pub deliveries: Rc<Budget>,
    pub paths: PathCounts,
    pub port: Port,
    /// Access to the memory of clients, if RDMA is available.
    pub regions: Option<Rc<dyn Regions>>,
    /// `None` disables RDMA between nodes.
    pub remote_memory: Option<RemoteMemory>,
    /// Open sessions, which share it.
    pub sessions: Cell<usize>,
    pub secrets: RefCell<Vec<Vec<u8>>>,
    pub tls: RefCell<Option<PeerTls>>,
    pub layout: RefCell<Arc<ClusterLayout>>,
    /// In an `Rc`, because cloning a `LocalDrive` writes to a reference count that all cores share.
    pub drives: RefCell<HashMap<SlotId, Rc<LocalDrive>>>,
    pub skew: RefCell<Skew>,
    pub closed: Cell<bool>,
    /// The reason for the last rejection of each claimed node id.
    pub refusals: RefCell<BTreeMap<u32, String>>,
    /// The reason for the last rejection of a peer that claimed no id.
    pub anonymous_refusal: RefCell<String>,
    /// The boot numbers of the nodes that currently respond at their addresses.
    pub linked_boots: RefCell<HashMap<u32, u32>>,
    /// The revision of the incarnations that this core has applied to its links, and when to enforce it on sessions.
    pub applied_revision: Cell<u64>,
    pub enforce_at: Cell<Option<Instant>>,
    /// When this core last heard from a machine that it now knows to be replaced, by node.
    pub replaced_heard: RefCell<BTreeMap<u32, Instant>>,
    pub touched: RefCell<Vec<TouchedListener>>,
    pub latency: RefCell<Option<LatencySource>>,
    pub jobs: RefCell<Option<crate::JobHandler>>,
    pub health: RefCell<Option<crate::JobHandler>>,
    pub events: RefCell<Vec<EventListener>>,
    /// The reads that this core has asked of its node's drives, and those that it has given up.
    pub local_reads: Cell<u64>,
    pub cancellations: Arc<openlake_drive::Cancellations>,
    /// Some peer's session began.
    pub arrived: Notify,
}

impl CoreState {
    /// The current inputs of a handshake.
    pub fn credentials(&self) -> Credentials {
        let layout = self.layout.borrow();
        Credentials {
            cluster: self.cluster,
            node: self.node,
            boot: self.boot,
            epoch: layout.epoch,
            layout_hash: layout.hash,
            versions: self.versions,
            secrets: self.secrets.borrow().clone(),
            tls: self.tls.borrow().clone(),
            nodes: layout.nodes.clone(),
            incarnations: self.fences.node.incarnations.clone(),
        }
    }

    /// Which machine holds each member, as far as this node knows.
    pub fn incarnations(&self) -> &Incarnations {
        &self.fences.node.incarnations
    }

    /// The node at an address, where the layout has just one there.
    pub fn node_at(&self, address: IpAddr) -> Option<u32> {
        let (layout, storage) = (self.layout.borrow(), self.storage_addresses.borrow());
        let mut there = layout
            .nodes
            .iter()
            .filter(|node| node.address.ip() == address || storage.get(&node.id) == Some(&address));
        there.next().filter(|_| there.next().is_none()).map(|node| node.id)
    }

    /// One session's share of the budget for bulk in flight. All peers in the layout count from the start, so that early peers are not
    /// granted credit that later ones need.
    pub fn credit_bytes(&self) -> u64 {
        let peers = self.layout.borrow().nodes.len().saturating_sub(1);
        credit_bytes(self.budget_bytes, self.sessions.get().max(peers))
    }

    /// The clock as other nodes get to see it: at least the wall clock's time, so that a wrong wall clock is noticed, and at most
    /// half the allowed skew above it, so that one ballot learned from a wrong clock does not make all of this node's requests refused.
    pub fn clock_for_peers(&self) -> u64 {
        let wall_ms = self.runtime.wall_ms();
        self.clock.current().clamp(wall_ms << 16, (wall_ms + MAX_SKEW_MS / 2) << 16)
    }

    pub fn node_envelope(&self) -> NodeEnvelope {
        let clock = self.clock_for_peers();
        NodeEnvelope { clock }
    }

    /// Learns a peer's clock.
    pub fn merge_clock(&self, node: u32, time: u64) {
        let (wall_ms, now) = (self.runtime.wall_ms(), self.runtime.now());
        let mut skew = self.skew.borrow_mut();
        skew.note(node, time >> 16, now);
        if let Some(cluster_ms) = skew.cluster_time(wall_ms, now) {
            self.clock.learn_cluster_time(cluster_ms, now);
        }
        self.clock.merge(time, self.clock.sound_wall_ms(wall_ms, now));
    }

    /// Admits a local or remote request: returns the drive, or the rejection to send. The caller holds a write's passage until it responds.
    pub fn admit(&self, envelope: &RequestEnvelope, request: &Request) -> Result<(Rc<LocalDrive>, Option<Passage>), Box<Answer>> {
        self.admit_as(envelope, matches!(request, Request::Accept { .. }))
    }

    /// The same for any request. Only an accept gets a passage.
    pub fn admit_as(&self, envelope: &RequestEnvelope, is_accept: bool) -> Result<(Rc<LocalDrive>, Option<Passage>), Box<Answer>> {
        // This node's own clock is corrected too if it is far ahead of the majority. A small skew is tolerated.
        let now_ms = self.clock.sound_wall_ms(self.runtime.wall_ms(), self.runtime.now());
        if envelope.clock >> 16 > now_ms + MAX_SKEW_MS {
            return Err(Box::new(Answer::Clock { now_ms }));
        }
        if !self.layout.borrow().serves_epoch(envelope.epoch) {
            let epoch = self.layout.borrow().epoch;
            let reason = format!("node {} serves epoch {epoch}, not {}", self.node, envelope.epoch);
            return Err(Box::new(Answer::Wrong(reason)));
        }
        let passage = match envelope.fence {
            Some(fence) if is_accept => match self.fences.pass(fence) {
                Some(passage) => Some(passage),
                None => return Err(Box::new(Answer::Behind)),
            },
            Some(fence) if !self.fences.admits(fence) => return Err(Box::new(Answer::Behind)),
            _ => None,
        };
        let drive = self.drives.borrow().get(&envelope.slot).cloned();
        drive.map(|drive| (drive, passage)).ok_or_else(|| {
            let mut slots: Vec<String> = self.drives.borrow().keys().map(SlotId::to_string).collect();
            slots.sort();
            let reason = format!(
                "node {} does not serve {}; it serves {}",
                self.node,
                envelope.slot,
                slots.join(", ")
            );
            Box::new(Answer::Wrong(reason))
        })
    }

    /// A drive's address in the register.
    pub fn address(&self, slot: SlotId) -> Address {
        (self.cluster, self.node, slot)
    }

    /// Adds a drive, or replaces the slot's previous one.
    pub fn put_drive(&self, drive: LocalDrive) {
        self.remove_drive(drive.slot);
        if let Some(server) = &drive.drive {
            register(self.address(drive.slot), server);
        }
        self.drives.borrow_mut().insert(drive.slot, Rc::new(drive));
    }

    /// Removes a slot's drive. Further requests for the slot get `Wrong`.
    pub fn remove_drive(&self, slot: SlotId) {
        let removed = self.drives.borrow_mut().remove(&slot);
        if let Some(server) = removed.and_then(|drive| drive.drive.clone()) {
            unregister(&self.address(slot), &server);
        }
    }

    /// Whether a slot is served here.
    pub fn has_drive(&self, slot: SlotId) -> bool {
        self.drives.borrow().contains_key(&slot)
    }

    /// Answers a request to this node.
    pub fn answer(&self, request: &NodeRequest) -> NodeAnswer {
        match request {
            NodeRequest::Touched { bucket, revision, name } => {
                // First the fence, then the listeners: from the answer on, no request under an older revision is served.
                self.fences.node.learn(*bucket, *revision);
                let listeners = self.touched.borrow().clone();
                listeners.iter().for_each(|listener| listener(name, *bucket, *revision));
                // A write that was admitted earlier may not be durable yet, so a listing would miss it.
                if self.fences.node.is_passed_by_older(*bucket, *revision) {
                    return NodeAnswer::Passing;
                }
                NodeAnswer::Done
            }
            // Only sessions expose memory regions. A local call needs none.
            NodeRequest::Region { .. } => NodeAnswer::Region(None),
            NodeRequest::Latency => NodeAnswer::Latency(self.latency.borrow().as_ref().map_or_else(Vec::new, |source| source())),
            NodeRequest::Layout { reload_for } => {
                let placement_epoch = self.layout.borrow().placements.epoch;
                // Under an earlier layout, a reload could not find the records.
                if placement_epoch >= *reload_for {
                    self.fences.node.request_reload(*reload_for);
                }
                NodeAnswer::Layout {
                    placement_epoch,
                    reloaded_for: self.fences.node.reloaded_for(),
                }
            }
            // Only sessions take jobs. A node carries out its own without a call.
            NodeRequest::Job(_) | NodeRequest::Health(_) => NodeAnswer::Job(bytes::Bytes::new()),
            NodeRequest::Ping => NodeAnswer::Pong {
                wall_ms: self.runtime.wall_ms(),
                loaded: self.fences.node.is_loaded(),
            },
        }
    }

    /// Notifies the event listeners.
    pub fn emit(&self, event: &PeerEvent) {
        let listeners = self.events.borrow().clone();
        listeners.iter().for_each(|listener| listener(event));
    }

    /// Records and logs a rejection. A repeated reason is logged once.
    pub fn refused(&self, node: Option<u32>, reason: String) {
        // A port probe.
        if reason.is_empty() {
            return;
        }
        if node.is_none() && self.anonymous_refusal.replace(reason.clone()) == reason {
            return;
        }
        if let Some(node) = node {
            let mut refusals = self.refusals.borrow_mut();
            if refusals.get(&node) == Some(&reason) {
                return;
            }
            if refusals.len() < MAX_REFUSALS || refusals.contains_key(&node) {
                refusals.insert(node, reason.clone());
            }
        }
        self.emit(&PeerEvent::Refused { node, reason });
    }
}
