//! Nodes, sets, links and faults, driven by a seed.

mod link;

use super::acceptor::Acceptor;
use super::describe::{describe_answer, describe_request};
use link::NodeSlots;
use openlake_drive::{Answer, Ballot, Key, Record, Request, Space};
use openlake_io::{Instant, Runtime};
use openlake_object::{BucketView, LocalSlot, NodeState, Store, StoreOptions, TouchedListener};
use openlake_peer::{Clock, ClusterLayout, Fence, Fences, NodeAddress, Port, SetLayout, SlotId, SlotPlace};
use std::cell::{Cell, RefCell};
use std::collections::{HashMap, HashSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// What links do to messages, in thousandths and microseconds.
#[derive(Clone, Copy, Debug, Default)]
pub struct Faults {
    pub lose_request: u64,
    pub lose_answer: u64,
    pub lose_mark: u64,
    /// Most delay of a message, each way.
    pub delay_us: u64,
    /// A message in a thousand so delayed that its sender has given up.
    pub very_late: u64,
}

struct Node {
    clock: Arc<Clock>,
    state: Arc<NodeState>,
    fences: Arc<Fences>,
    listeners: RefCell<Vec<TouchedListener>>,
}

/// The cluster: one slot of each set on each node of the set's group.
pub struct World {
    pub runtime: Runtime,
    layout: Arc<ClusterLayout>,
    drives: HashMap<SlotId, RefCell<Acceptor>>,
    nodes: Vec<Node>,
    pub faults: Cell<Faults>,
    down: RefCell<HashSet<SlotId>>,
    deaf: RefCell<Vec<u32>>,
    slow: RefCell<HashMap<u8, Duration>>,
    answer_delay: RefCell<HashMap<u32, Duration>>,
    /// If it is not zero, each drive serves one call after another, and takes this long for each.
    pub service_time: Cell<Duration>,
    busy_until: RefCell<HashMap<SlotId, Instant>>,
    behind: RefCell<HashMap<u32, Duration>>,
    randomness: Cell<u64>,
    pub calls: Cell<u64>,
    pub calls_by_slot: RefCell<HashMap<SlotId, u64>>,
    /// After this many calls, these slots are down.
    outage: RefCell<(u64, Vec<u8>)>,
    boots: Cell<u32>,
    pub deadline: Cell<Duration>,
    pub body_bytes: Cell<usize>,
    /// Whether links say at once that a slot is down; otherwise only asking shows it.
    pub links_report_down: Cell<bool>,
    /// The oldest version of the protocol that a node speaks.
    pub oldest_version: Cell<u8>,
    /// The port where answers arrive, if they are paced.
    pub port: RefCell<Option<Port>>,
    /// What drives were asked and said, if somebody wants to know.
    pub log: RefCell<Option<Vec<String>>>,
}

impl World {
    pub fn new(runtime: &Runtime, seed: u64, sets: u32, data: u8, parity: u8) -> Rc<World> {
        World::in_groups(runtime, seed, sets, data, parity, 1)
    }
    /// The sets take turns among groups of nodes.
    pub fn in_groups(runtime: &Runtime, seed: u64, sets: u32, data: u8, parity: u8, groups: u32) -> Rc<World> {
        let slots = data + parity;
        let node_ids = 0..groups * u32::from(slots);
        let set = |id: u32| SetLayout {
            id,
            data,
            parity,
            write_quorum: None,
            weight: 100,
            slots: (0..slots)
                .map(|slot| SlotPlace {
                    node: id % groups * u32::from(slots) + u32::from(slot),
                    drive: id / groups,
                })
                .collect(),
        };
        let address = "127.0.0.1:1".parse().expect("address");
        let nodes = node_ids.clone().map(|id| NodeAddress { id, address }).collect();
        let layout = ClusterLayout {
            epoch: 1,
            hash: [0; 16],
            write_offs: Vec::new(),
            sets: (0..sets).map(set).collect(),
            placements: Default::default(),
            nodes,
        };
        let ids = (0..sets).flat_map(|set| (0..slots).map(move |slot| SlotId { set, slot }));
        let node = || {
            let fences = Arc::new(Fences::default());
            fences.set_loaded();
            let clock: Arc<Clock> = Arc::default();
            Node {
                state: NodeState::new(clock.clone(), fences.clone()),
                clock,
                fences,
                listeners: RefCell::default(),
            }
        };
        Rc::new(World {
            runtime: runtime.clone(),
            layout: Arc::new(layout),
            drives: ids.map(|id| (id, RefCell::default())).collect(),
            nodes: node_ids.map(|_| node()).collect(),
            faults: Cell::default(),
            down: RefCell::default(),
            deaf: RefCell::default(),
            slow: RefCell::default(),
            answer_delay: RefCell::default(),
            service_time: Cell::default(),
            busy_until: RefCell::default(),
            behind: RefCell::default(),
            randomness: Cell::new(seed.wrapping_mul(0x2545_f491_4f6c_dd1d) | 1),
            calls: Cell::new(0),
            calls_by_slot: RefCell::default(),
            outage: RefCell::new((u64::MAX, Vec::new())),
            boots: Cell::new(1),
            deadline: Cell::new(Duration::from_secs(2)),
            body_bytes: Cell::new(64 << 20),
            links_report_down: Cell::new(false),
            oldest_version: Cell::new(u8::MAX),
            port: RefCell::default(),
            log: RefCell::default(),
        })
    }
    /// A coordinator on a node; every call is a new boot of it as far as ballots are concerned.
    pub fn store(self: &Rc<Self>, node: u32) -> Store {
        self.boots.set(self.boots.get() + 1);
        let options = StoreOptions {
            node,
            boot: self.boots.get(),
            deadline: self.deadline.get(),
            body_bytes: self.body_bytes.get(),
            state: self.nodes[node as usize].state.clone(),
            slots: self.slots_of(node),
            drives: Vec::new(),
        };
        Store::over(&self.runtime, Rc::new(NodeSlots { world: self.clone(), node }), options)
    }
    pub fn states(&self) -> impl Iterator<Item = &NodeState> {
        self.nodes.iter().map(|node| &*node.state)
    }
    /// Puts a node's clock ahead of the wall.
    pub fn advance_clock(&self, node: u32, ahead_ms: u64) {
        let wall_ms = self.runtime.wall_ms();
        self.nodes[node as usize].clock.merge((wall_ms + ahead_ms) << 16, wall_ms);
    }
    fn slots_of(&self, node: u32) -> Vec<LocalSlot> {
        let mut slots: Vec<LocalSlot> = Vec::new();
        for set in &self.layout.sets {
            let Some(index) = set.slots.iter().position(|place| place.node == node) else {
                continue;
            };
            let slot = SlotId {
                set: set.id,
                slot: index as u8,
            };
            slots.push(LocalSlot {
                slot,
                drive: [slot.slot + 1; 16],
                generation: 1,
            });
        }
        slots
    }
    pub fn random(&self, below: u64) -> u64 {
        let mut state = self.randomness.get();
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        self.randomness.set(state);
        (state >> 16) % below.max(1)
    }
    fn happens(&self, in_thousand: u64) -> bool {
        in_thousand > 0 && self.random(1000) < in_thousand
    }
    pub fn set_down(&self, slot: u8, down: bool) {
        for set in &self.layout.sets {
            let id = SlotId { set: set.id, slot };
            if down {
                self.down.borrow_mut().insert(id)
            } else {
                self.down.borrow_mut().remove(&id)
            };
        }
    }
    /// After this many more calls these slots, of all sets, are down.
    pub fn set_down_after(&self, calls: u64, slots: &[u8]) {
        self.outage.replace((self.calls.get() + calls, slots.to_vec()));
    }
    /// All slots are up, and stay so.
    pub fn end_outage(&self) {
        self.outage.replace((u64::MAX, Vec::new()));
        self.down.borrow_mut().clear();
    }
    /// From now on the slot, of all sets, takes this long for whatever it is asked.
    pub fn slow_down(&self, slot: u8, by: Duration) {
        self.slow.borrow_mut().insert(slot, by);
    }
    /// From now on answers reach this node so late; what it asks for happens at once.
    pub fn delay_answers(&self, node: u32, by: Duration) {
        self.answer_delay.borrow_mut().insert(node, by);
    }
    /// From now on this node's clock is behind by `by`.
    pub fn set_behind(&self, node: u32, by: Duration) {
        self.behind.borrow_mut().insert(node, by);
    }
    /// These nodes give no answers for themselves; all others do. Their drives are not meant.
    pub fn deafen(&self, nodes: &[u32]) {
        self.deaf.replace(nodes.to_vec());
    }
    /// These slots, of all sets, fail to publish objects; no others do.
    pub fn refuse_objects(&self, slots: &[u8]) {
        for (id, drive) in &self.drives {
            drive.borrow_mut().refuses_objects = slots.contains(&id.slot);
        }
    }
    /// In a set of 2 + 2, these records reach only two drives from now on. Their writes fail, and their keys cannot be resolved.
    pub fn leave_in_doubt(&self, records: fn(&Key, &Record) -> bool) {
        self.drive(2, |drive| drive.refuses = Some(records));
        self.set_down(3, true);
    }
    pub fn drive<T>(&self, slot: u8, look: impl FnOnce(&mut Acceptor) -> T) -> T {
        look(&mut self.drives[&SlotId { set: 0, slot }].borrow_mut())
    }
    pub fn drive_of<T>(&self, set: u32, slot: u8, look: impl FnOnce(&mut Acceptor) -> T) -> T {
        look(&mut self.drives[&SlotId { set, slot }].borrow_mut())
    }
    /// How many nodes would still serve a request made under this view.
    pub fn admitting(&self, view: BucketView) -> usize {
        let (bucket, revision) = (view.id, view.revision);
        let admits = |node: &&Node| {
            node.fences.admits(Fence {
                bucket,
                revision,
                signer: None,
            })
        };
        self.nodes.iter().filter(admits).count()
    }
    /// How many keys that begin so have a value on any drive.
    pub fn live_keys(&self, prefix: &str) -> usize {
        self.live_names(Space::Object, prefix)
    }
    /// Number of names in a space that any drive holds data of.
    pub fn live_names(&self, space: Space, prefix: &str) -> usize {
        let names = self.drives.values().flat_map(|drive| drive.borrow().live_names(space));
        names
            .filter(|name| name.starts_with(prefix.as_bytes()))
            .collect::<HashSet<_>>()
            .len()
    }
    /// Newest ballot and mark of each slot of set 0.
    pub fn newest(&self, key: &Key) -> Vec<Option<(Ballot, bool)>> {
        let slots = self.layout.sets[0].slots.len() as u8;
        (0..slots).map(|slot| self.drive(slot, |drive| drive.newest(key))).collect()
    }
    fn is_down(&self, slot: SlotId) -> bool {
        self.down.borrow().contains(&slot)
    }
    fn delay(&self) -> Duration {
        let faults = self.faults.get();
        let late = if self.happens(faults.very_late) {
            self.deadline.get() * 3 / 2
        } else {
            Duration::ZERO
        };
        Duration::from_micros(self.random(faults.delay_us + 1)) + late
    }
    fn handle(&self, slot: SlotId, fence: Option<Fence>, request: Request) -> Answer {
        let node = self.layout.sets[slot.set as usize].slots[usize::from(slot.slot)].node;
        if fence.is_some_and(|fence| !self.nodes[node as usize].fences.admits(fence)) {
            return Answer::Behind;
        }
        let asked = self.log.borrow().is_some().then(|| describe_request(&request));
        let answer = self.drives[&slot].borrow_mut().handle(request);
        if let Some(asked) = asked {
            self.note(|| format!("  slot {}: {asked} -> {}", slot.slot, describe_answer(&answer)));
        }
        answer
    }
    /// Adds a line to the log.
    pub fn note(&self, line: impl FnOnce() -> String) {
        if let Some(log) = self.log.borrow_mut().as_mut() {
            log.push(line());
        }
    }
}
