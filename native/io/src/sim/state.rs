//! The state of a world, and what each event does to it.

use crate::engine::handle::{ClosedList, Handle, SimulatedHandle};
use crate::engine::{Completion, Output, Token};
use crate::sim::connection::{Connection, ListenerState};
use crate::sim::event::{Event, EventQueue};
use crate::sim::handle::{End, OpenFile, Resource};
use crate::sim::node::Node;
use crate::sim::options::SimOptions;
use crate::sim::random::{SimRandom, mix};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::rc::Rc;

/// An iteration of a node runs at most this long after its cause, or after the previous iteration.
const ITERATION_DELAY_NANOSECONDS: u64 = 2_000;

pub(crate) struct State {
    /// Nanoseconds since the start.
    pub(crate) now: u64,
    pub(crate) options: SimOptions,
    pub(crate) random: SimRandom,
    pub(crate) events: EventQueue,
    pub(crate) executed: u64,
    pub(crate) hash: u64,
    pub(crate) nodes: BTreeMap<u32, Node>,
    pub(crate) addresses: BTreeMap<IpAddr, u32>,
    /// (from, to): bytes between these nodes are lost.
    pub(crate) blocked: BTreeSet<(u32, u32)>,
    pub(crate) connections: BTreeMap<u64, Connection>,
    pub(crate) listeners: BTreeMap<u64, ListenerState>,
    pub(crate) resources: BTreeMap<u64, Resource>,
    pub(crate) last_number: u64,
    closed: ClosedList,
}

impl State {
    pub(crate) fn new(seed: u64, options: SimOptions, closed: ClosedList) -> State {
        State {
            now: 0,
            options,
            random: SimRandom::new(seed),
            events: EventQueue::default(),
            executed: 0,
            hash: seed,
            nodes: BTreeMap::new(),
            addresses: BTreeMap::new(),
            blocked: BTreeSet::new(),
            connections: BTreeMap::new(),
            listeners: BTreeMap::new(),
            resources: BTreeMap::new(),
            last_number: 0,
            closed,
        }
    }

    /// A new number for a resource, connection or listener.
    pub(crate) fn number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    pub(crate) fn schedule(&mut self, delay: u64, event: Event) {
        self.events.push(self.now + delay, event);
    }

    /// Adds a value to the running hash.
    pub(crate) fn note(&mut self, value: u64) {
        self.hash = mix(self.hash.rotate_left(5) ^ value);
    }

    pub(crate) fn new_handle(&mut self, resource: Resource) -> Handle {
        let number = self.number();
        self.resources.insert(number, resource);
        self.handle_of(number)
    }

    /// A handle for a resource without one.
    pub(crate) fn handle_of(&self, number: u64) -> Handle {
        Handle::Simulated(Rc::new(SimulatedHandle {
            resource: number,
            closed: self.closed.clone(),
        }))
    }

    /// What a handle refers to; an error if its node has ended.
    pub(crate) fn resource(&self, handle: &Handle) -> io::Result<&Resource> {
        let number = match handle {
            Handle::Simulated(handle) => handle.resource,
            Handle::System(_) => {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidInput,
                    "a real handle was used in a simulation",
                ));
            }
        };
        self.resources
            .get(&number)
            .ok_or_else(|| io::Error::other("the handle belongs to a node that ended"))
    }

    /// Closes resources whose handles were dropped since the last call.
    pub(crate) fn close_dropped(&mut self) {
        loop {
            let numbers = std::mem::take(&mut *self.closed.borrow_mut());
            if numbers.is_empty() {
                return;
            }
            for number in numbers {
                match self.resources.remove(&number) {
                    Some(Resource::File(file)) => self.close_file(&file),
                    Some(Resource::Listener(listener)) => self.close_listener(listener),
                    Some(Resource::Socket(end)) => self.close_end(end),
                    None => {}
                }
            }
        }
    }

    fn close_file(&mut self, file: &OpenFile) {
        let Some(node) = self.nodes.get_mut(&file.node).filter(|node| node.life == file.life) else {
            return;
        };
        if let Some(inode) = node.files.inodes.get_mut(&file.inode) {
            inode.opened -= 1;
            if file.holds_lock {
                inode.locked = false;
            }
        }
    }

    /// Delivers a result to a node, which sees it in its next iteration.
    pub(crate) fn complete(&mut self, number: u32, token: Token, result: io::Result<Output>) {
        if let Some(node) = self.nodes.get_mut(&number) {
            node.completions.push(Completion { token, result });
            self.schedule_iteration_soon(number);
        }
    }

    pub(crate) fn schedule_iteration_soon(&mut self, number: u32) {
        let delay = 1 + self.random.below(ITERATION_DELAY_NANOSECONDS);
        self.schedule_iteration(number, self.now + delay);
    }

    /// Schedules an iteration at `at`, unless there is an earlier one.
    pub(crate) fn schedule_iteration(&mut self, number: u32, at: u64) {
        let Some(node) = self.nodes.get_mut(&number).filter(|node| node.running) else {
            return;
        };
        if let Some(key) = node.iteration {
            if key.0 <= at {
                return;
            }
            self.events.remove(key);
        }
        node.iteration = Some(self.events.push(
            at,
            Event::Iteration {
                node: number,
                life: node.life,
            },
        ));
    }

    /// Begins an iteration of a node; false if the node has ended or is paused.
    pub(crate) fn begin_iteration(&mut self, number: u32, life: u64) -> bool {
        let Some(node) = self.nodes.get_mut(&number).filter(|node| node.running && node.life == life) else {
            return false;
        };
        node.iteration = None;
        node.iteration_missed = node.paused;
        let (is_paused, next_turn) = (node.paused, node.slow.next_turn(self.now));
        if let Some(at) = next_turn {
            self.schedule_iteration(number, at);
        }
        !is_paused && next_turn.is_none()
    }

    /// Whether bytes get from one node to another.
    pub(crate) fn is_open(&self, from: u32, to: u32) -> bool {
        !self.blocked.contains(&(from, to))
    }

    /// A random delay on the way between two nodes, in nanoseconds.
    pub(crate) fn latency(&mut self, from: u32, to: u32) -> u64 {
        let delay = self.random.within(self.options.network_delay);
        if from == to { delay / 3 } else { delay }
    }

    /// Executes an event other than an iteration.
    pub(crate) fn execute(&mut self, event: Event) {
        match event {
            Event::Iteration { .. } => {}
            Event::Disk { node, life, token } => self.finish_disk(node, life, token),
            Event::Request { connection } => self.arrive_request(connection),
            Event::Answer { connection, accepted } => self.arrive_answer(connection, accepted),
            Event::Deliver { connection, side } => self.deliver(connection, side),
            Event::Port { connection, side, piece } => self.reach_port(End { connection, side }, piece),
            Event::Reset { connection, side } => self.break_end(connection, side, io::ErrorKind::ConnectionReset),
        }
    }
}
