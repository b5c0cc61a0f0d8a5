//! The world as tests use it: start and end nodes, and let time pass.

use crate::engine::handle::ClosedList;
use crate::engine::time::Instant;
use crate::runtime::executor::Runtime;
use crate::sim::engine::SimEngine;
use crate::sim::event::Event;
use crate::sim::file_system::FileSystem;
use crate::sim::handle::End;
use crate::sim::node::Node;
use crate::sim::options::SimOptions;
use crate::sim::random::{SimRandom, mix};
use crate::sim::shared::{Shared, WokenList};
use crate::sim::state::State;
use std::cell::RefCell;
use std::future::Future;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

/// A simulated world. Clones are handles to the same one. Everything happens in [`SimWorld::step`], on one thread. All nodes end with the
/// last handle; a task that owns one keeps its world in memory.
#[derive(Clone)]
pub struct SimWorld {
    pub(super) shared: Rc<Shared>,
    _owner: Rc<Owner>,
}

/// Shuts the runtimes down when the last handle is dropped. Otherwise world and runtimes would keep each other alive.
struct Owner(Rc<Shared>);

impl Drop for Owner {
    fn drop(&mut self) {
        let runtimes = self.0.runtimes.take();
        runtimes.values().for_each(Runtime::shutdown);
    }
}

impl SimWorld {
    /// A world without nodes. The same seed, options and calls lead to the same events.
    pub fn new(seed: u64, options: SimOptions) -> SimWorld {
        let shared = Rc::new(Shared {
            state: RefCell::new(State::new(seed, options, ClosedList::default())),
            woken: WokenList::default(),
            runtimes: RefCell::default(),
        });
        SimWorld {
            _owner: Rc::new(Owner(shared.clone())),
            shared,
        }
    }

    /// Starts a process on a node, which finds the files of earlier ones. Panics if one runs.
    pub fn start_node(&self, node: u32, address: IpAddr) -> Runtime {
        let mut state = self.shared.enter();
        let (sector_bytes, capacity) = (state.options.sector_bytes, state.options.disk_capacity_bytes);
        let seed = state.random.next();
        let entry = state
            .nodes
            .entry(node)
            .or_insert_with(|| Node::new(address, FileSystem::new(sector_bytes), capacity));
        assert!(!entry.running, "node {node} runs already");
        entry.life += 1;
        entry.running = true;
        entry.powered = true;
        entry.paused = false;
        entry.random = SimRandom::new(seed);
        let life = entry.life;
        let earlier = std::mem::replace(&mut entry.address, address);
        state.addresses.remove(&earlier);
        let other = state.addresses.insert(address, node);
        assert!(
            other.is_none_or(|other| other == node),
            "the address {address} of node {node} belongs to node {other:?}"
        );
        state.note(mix(u64::from(node)) ^ life);
        drop(state);
        let runtime = Runtime::over(Box::new(SimEngine {
            shared: self.shared.clone(),
            node,
            life,
        }));
        self.shared.runtimes.borrow_mut().insert(node, runtime.clone());
        runtime
    }

    /// The runtime of a running node.
    pub fn runtime(&self, node: u32) -> Option<Runtime> {
        self.shared.runtimes.borrow().get(&node).cloned()
    }

    /// Whether a process runs on the node (paused or not).
    pub fn is_running(&self, node: u32) -> bool {
        self.shared.enter().nodes.get(&node).is_some_and(|node| node.running)
    }

    /// Cuts a node's power. Its peers are not notified. Each sector with unfinished or unflushed writes is old or new, and folders keep
    /// some of their unflushed changes, in their order. Does nothing if the node does not run.
    pub fn crash_node(&self, node: u32) {
        self.end_node(node, |state| {
            state.crash_disk(node);
            for connection in state.connections.values_mut() {
                for end in connection.ends.iter_mut().filter(|end| end.node == Some(node)) {
                    end.alive = false;
                    end.open = false;
                }
            }
            if let Some(node) = state.nodes.get_mut(&node) {
                node.powered = false;
            }
        });
    }

    /// Kills a node's process. Its peers see its connections close, and completed writes stay. Does nothing if the node does not run.
    pub fn stop_node(&self, node: u32) {
        self.end_node(node, |state| {
            state.abandon_disk(node);
            let owned = |end: &crate::sim::connection::EndState| end.node == Some(node) && end.alive;
            let ends: Vec<End> = state
                .connections
                .iter()
                .flat_map(|(number, connection)| {
                    (0..2)
                        .filter(|side| owned(&connection.ends[*side]))
                        .map(|side| End { connection: *number, side })
                })
                .collect();
            for end in ends {
                state.close_end(end);
            }
        });
    }

    fn end_node(&self, number: u32, end: impl FnOnce(&mut State)) {
        let Some(runtime) = self.shared.runtimes.borrow_mut().remove(&number) else {
            return;
        };
        let mut state = self.shared.enter();
        state.note(mix(u64::from(number)).rotate_left(7));
        let listeners: Vec<u64> = state
            .listeners
            .iter()
            .filter(|(_, listener)| listener.node == number)
            .map(|(number, _)| *number)
            .collect();
        for listener in listeners {
            state.listeners.remove(&listener);
        }
        // Tokens of an earlier process would mean other operations in the next one.
        for connection in state.connections.values_mut() {
            for end in connection.ends.iter_mut().filter(|end| end.node == Some(number)) {
                (end.connect, end.receive, end.send) = (None, None, None);
            }
        }
        end(&mut state);
        let mut remains = None;
        if let Some(node) = state.nodes.get_mut(&number) {
            node.running = false;
            // From here on, nothing that the ending tasks do has an effect.
            node.life += 1;
            remains = Some((std::mem::take(&mut node.pending), std::mem::take(&mut node.completions)));
            if let Some(key) = node.iteration.take() {
                state.events.remove(key);
            }
        }
        drop(state);
        drop(remains);
        runtime.shutdown();
    }

    /// Executes the next event; false if there is none.
    pub fn step(&self) -> bool {
        let woken = std::mem::take(&mut *self.shared.woken.lock().unwrap_or_else(|poisoned| poisoned.into_inner()));
        let mut state = self.shared.enter();
        for (node, life) in woken {
            if state.nodes.get(&node).is_some_and(|node| node.life == life) {
                state.schedule_iteration_soon(node);
            }
        }
        let Some((key, event)) = state.events.pop() else { return false };
        state.now = state.now.max(key.0);
        state.executed += 1;
        let now = state.now;
        state.note(now ^ event.fingerprint());
        let Event::Iteration { node, life } = event else {
            state.execute(event);
            return true;
        };
        let runs = state.begin_iteration(node, life);
        drop(state);
        if runs {
            self.iterate(node);
        }
        true
    }

    fn iterate(&self, node: u32) {
        let Some(runtime) = self.runtime(node) else { return };
        let is_busy = runtime.executor.iterate_once();
        let next_timer = runtime.executor.next_timer();
        // A task may have ended its own node in this iteration.
        let mut state = self.shared.enter();
        if is_busy {
            state.schedule_iteration_soon(node);
        } else if let Some(Instant(deadline)) = next_timer {
            let at = deadline.max(state.now + 1);
            state.schedule_iteration(node, at);
        }
    }

    /// Executes events until `condition` holds; false if the time is over or no event is left.
    pub fn run_until(&self, mut condition: impl FnMut() -> bool, max_simulated_time: Duration) -> bool {
        let end = self.now().after(max_simulated_time);
        while !condition() {
            let next = self.shared.enter().events.next_at();
            let woken = !self.shared.woken.lock().unwrap_or_else(|poisoned| poisoned.into_inner()).is_empty();
            if (!woken && next.is_none_or(|at| at > end.0)) || !self.step() {
                return false;
            }
        }
        true
    }

    /// Executes events for this much simulated time.
    pub fn run_for(&self, simulated_time: Duration) {
        let end = self.now().after(simulated_time);
        self.run_until(|| false, simulated_time);
        let mut state = self.shared.enter();
        state.now = state.now.max(end.0);
    }

    /// Runs a future on a node. Panics if it takes longer than `max_simulated_time`.
    pub fn run<T: 'static>(&self, runtime: &Runtime, future: impl Future<Output = T> + 'static, max_simulated_time: Duration) -> T {
        let result = Rc::new(RefCell::new(None));
        let target = result.clone();
        runtime.spawn(async move {
            let value = future.await;
            *target.borrow_mut() = Some(value);
        });
        let is_done = self.run_until(|| result.borrow().is_some(), max_simulated_time);
        assert!(is_done, "the future was not done within {max_simulated_time:?} of simulated time");
        result.take().expect("checked above")
    }

    /// Simulated time since the start.
    pub fn now(&self) -> Instant {
        Instant(self.shared.enter().now)
    }

    /// 64 random bits from the world's seed.
    pub fn random(&self) -> u64 {
        self.shared.enter().random.next()
    }

    /// A hash of all events so far. Equal runs have equal hashes.
    pub fn event_hash(&self) -> u64 {
        self.shared.enter().hash
    }

    /// Writes that the devices of a node completed. A test can cut the power at any of them.
    pub fn writes_completed(&self, node: u32) -> u64 {
        self.shared.enter().nodes.get(&node).map_or(0, |node| node.writes_completed)
    }

    /// How many events were executed.
    pub fn events(&self) -> u64 {
        self.shared.enter().executed
    }
}
