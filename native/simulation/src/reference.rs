//! The reference cluster: a large installation with the default settings, under the load of a training job. Shows which paths its bytes
//! take, and what they cost.
//!
//! Every core has its own sessions, region pool and RDMA endpoints, with the product's budgets. The bytes and the number of
//! coordinators are scaled down. CPU time is not simulated, so the figures are counts, never speeds.

mod client;
mod drive;
mod figures;
mod load;
mod node;
mod size;
mod slow_member;
mod traffic;

use crate::certificates::shared_certificate;
use crate::places::{address, layout};
use crate::shape::Shape;
use client::Site;
use drive::Observer;
pub use figures::Figures;
use load::Load;
use node::{CLUSTER, Core, NodePlan};
use openlake_fabric::{SimHost, SimMemory};
use openlake_io::{Runtime, SimOptions, SimPort, SimWorld};
use openlake_object::MemoryShares;
pub use size::Reference;
use size::{DATA, LIMIT, PARITY, PAUSE};
use slow_member::run_with_slow_member;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use traffic::Traffic;

/// The default of `io.memory`.
const MEMORY_BYTES: u64 = 8 << 30;
/// 100 Gb/s for TCP, without losses.
const PORT: SimPort = SimPort {
    bytes_per_second: 12_500_000_000,
    buffer_bytes: u64::MAX,
};

impl Reference {
    /// Starts the cluster, and runs the load.
    ///
    /// # Panics
    /// If the cluster does not start, or a step does not end.
    pub fn run(self) -> Figures {
        let options = SimOptions {
            network_delay: (Duration::from_micros(10), Duration::from_micros(50)),
            port: Some(PORT),
            sector_bytes: 4096,
            ..SimOptions::default()
        };
        let (world, memory) = (SimWorld::new(self.seed, options), SimMemory::default());
        let site = self.start(&world, &memory);
        let job = site.job.clone();
        let load = Rc::new(world.run(&job, Load::store(self, site.clone()), LIMIT));
        let idle_get = world.run(&job, load.clone().read_probe(0), LIMIT);
        let messages_per_mib = world.run(&job, load.clone().count_messages(), LIMIT);

        let before = Traffic::so_far(&world, &site);
        let (holder_share, busy_get) = world.run(&job, load.clone().mix(), LIMIT);
        let (traffic, connections) = (Traffic::so_far(&world, &site).since(&before), load.most_connections());

        // Idle nodes only ping each other, which would take most of the run's CPU time.
        let nodes = 0..self.nodes as u32;
        nodes.clone().for_each(|node| world.pause_node(node));
        world.run_for(PAUSE);
        nodes.for_each(|node| world.resume_node(node));
        world.run_for(Duration::from_millis(1));
        let open_after_pause = load.most_connections().open;
        world.run(&job, load.clone().scan(), LIMIT);
        let endpoints = site
            .cores
            .iter()
            .step_by(self.coordinators)
            .map(|core| core.host.endpoints())
            .collect();
        let setups_after_pause = load.most_connections().setups - connections.setups;
        let with_slow_member = self.slow.map(|cause| run_with_slow_member(&world, &site, &load, cause));

        Figures {
            reference: self,
            requests: site.requests.get(),
            problems: [site.problems.take(), memory.problems()].concat(),
            traffic,
            holder_share,
            endpoints,
            endpoint_limit_bytes: self.memory().rdma_endpoints,
            connections: connections.open,
            open_after_pause,
            setups_after_pause,
            messages_per_mib,
            idle_get,
            busy_get,
            with_slow_member,
        }
    }

    /// A smaller node has as much memory for each core.
    fn memory(self) -> MemoryShares {
        let budget = MEMORY_BYTES * self.cores as u64 / Reference::FULL.cores as u64;
        MemoryShares::of(budget, 0, self.drives, self.cores, self.nics.into())
    }

    fn start(self, world: &SimWorld, memory: &SimMemory) -> Rc<Site> {
        let slots = usize::from(DATA + PARITY);
        let mut layout = layout(Shape::new(DATA, PARITY, self.nodes, self.nodes * self.drives / slots));
        // Every node is to hold data shards.
        for (turn, set) in layout.sets.iter_mut().enumerate() {
            set.slots.rotate_left(turn % slots);
        }
        let (layout, observer) = (Arc::new(layout), Rc::new(Observer::default()));
        let tls = self.has_tls.then(shared_certificate);
        let started: Rc<RefCell<Vec<Vec<Core>>>> = Rc::default();
        for node in 0..self.nodes {
            let runtime = world.start_node(node as u32, address(node));
            let plan = NodePlan {
                node: node as u32,
                cores: self.cores,
                coordinators: self.coordinators,
                layout: layout.clone(),
                shares: self.memory(),
                tls: tls.clone(),
                memory: memory.clone(),
                host: SimHost::new(node as u16, (self.nics, self.cores), self.memory().rdma_endpoints),
                observer: observer.clone(),
            };
            plan.mount(world);
            let (started, own) = (started.clone(), runtime.clone());
            runtime.spawn(async move {
                let cores = plan.start(&own).await;
                started.borrow_mut().push(cores);
            });
        }
        assert!(
            world.run_until(|| started.borrow().len() == self.nodes, LIMIT),
            "not all nodes connect"
        );
        let mut cores: Vec<Core> = started.take().into_iter().flatten().collect();
        cores.sort_by_key(|core| core.node);
        // Nodes that race for the cluster's record back off, and each simulated second costs a ping on every peer connection.
        let joined = Rc::new(Cell::new(0));
        let mut first_cores = cores.iter().step_by(self.coordinators);
        for count in [1, self.nodes] {
            for core in first_cores.by_ref().take(count) {
                let (store, joined) = (core.store.clone(), joined.clone());
                core.runtime.spawn(async move {
                    store.join(CLUSTER, true).await.expect("the node joins");
                    joined.update(|nodes| nodes + 1);
                });
            }
            assert!(world.run_until(|| joined.get() == count, LIMIT), "not all nodes join");
        }
        let job: Runtime = world.start_node(self.nodes as u32, address(self.nodes));
        let store = cores[0].store.clone();
        let bucket = world.run(&cores[0].runtime, async move { store.catalog.create_bucket("job").await }, LIMIT);
        Rc::new(Site::new(
            job,
            cores,
            bucket.expect("the bucket is created"),
            (memory.clone(), observer),
        ))
    }
}
