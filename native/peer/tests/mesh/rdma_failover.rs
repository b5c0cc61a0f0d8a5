//! Node 1 has three NICs, and its peers can connect to only some of them.

use crate::cluster::{Identity, SECOND, slot, stage};
use crate::rdma::{blocks, restart_with, with_memory};
use crate::simulated::World;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::ready;
use openlake_fabric::{FabricError, Failover, LocalRegion, LocalRegions, Opening, Regions, RemoteRegion, SimMemory, SimRegions};
use openlake_peer::RemoteMemory;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};

const POOL_BYTES: u64 = 16 << 20;

#[derive(Default)]
struct Nics {
    /// The NIC of each region, by its key.
    regions: RefCell<BTreeMap<u64, usize>>,
    /// Every endpoint that was opened.
    endpoints: RefCell<Vec<(usize, Weak<Endpoint>)>>,
}

struct Endpoint {
    nic: usize,
    nics: Rc<Nics>,
    memory: Rc<SimRegions>,
}

impl LocalRegions for Endpoint {
    fn open(&self, length: usize) -> Result<Box<dyn LocalRegion>, FabricError> {
        let region = LocalRegions::open(&*self.memory, length)?;
        self.nics.regions.borrow_mut().insert(region.remote().key, self.nic);
        let remote = RemoteRegion {
            endpoint: format!("nic {}", self.nic).into_bytes(),
            ..region.remote().clone()
        };
        Ok(Box::new(NamedRegion { region, remote }))
    }
}

/// As with real NICs, each endpoint has a name of its own.
struct NamedRegion {
    region: Box<dyn LocalRegion>,
    remote: RemoteRegion,
}

impl LocalRegion for NamedRegion {
    fn remote(&self) -> &RemoteRegion {
        &self.remote
    }
    fn bytes(&self, length: usize) -> Bytes {
        self.region.bytes(length)
    }
    fn is_free(&mut self) -> bool {
        self.region.is_free()
    }
}

/// A peer's access to the regions of node 1.
struct Writer {
    reaches: &'static [usize],
    nics: Rc<Nics>,
    memory: Rc<SimRegions>,
}

impl Regions for Writer {
    fn open<'a>(&'a self, region: &'a RemoteRegion) -> Opening<'a> {
        match self.nics.regions.borrow().get(&region.key) {
            Some(nic) if !self.reaches.contains(nic) => Box::pin(ready(Err(FabricError("cannot resolve the address".to_owned())))),
            _ => Regions::open(&*self.memory, region),
        }
    }
}

struct Rails {
    world: World,
    memory: SimMemory,
    nics: Rc<Nics>,
}

impl Rails {
    /// `peers`: the NICs that nodes 2 and up reach. `None`: that node has no RDMA.
    fn new(peers: &[Option<&'static [usize]>]) -> Rails {
        let (memory, nics) = (SimMemory::default(), Rc::<Nics>::default());
        let mut world = World::with_memory(1, 1 + peers.len() as u32, None, &memory);
        for (id, reaches) in (2..).zip(peers) {
            restart_with(&mut world, id, |runtime| {
                let Some(reaches) = *reaches else { return Identity::node(id) };
                let (own, nics) = (memory.of_node(runtime), nics.clone());
                let memory = own.clone();
                let writer = Rc::new(Writer { reaches, nics, memory });
                with_memory(RemoteMemory::new(runtime, writer, own, POOL_BYTES))
            });
        }
        restart_with(&mut world, 1, |runtime| {
            let (others, nics) = (memory.of_node(runtime), nics.clone());
            let memory = others.clone();
            let own = Failover::start(runtime, 3, 2, move |nic| {
                let (nics, memory) = (nics.clone(), memory.clone());
                let endpoint = Rc::new(Endpoint { nic, nics, memory });
                endpoint.nics.endpoints.borrow_mut().push((nic, Rc::downgrade(&endpoint)));
                ready(Some(endpoint as Rc<dyn LocalRegions>)).boxed_local()
            });
            with_memory(RemoteMemory::new(runtime, others, own, POOL_BYTES))
        });
        Rails { world, memory, nics }
    }

    /// Repeats a transfer for half a minute, and returns whether it then uses RDMA.
    fn ends_by_rdma(&self, transfer: impl Fn(&World)) -> bool {
        for _ in 0..60 {
            transfer(&self.world);
            self.world.world.run_for(SECOND / 2);
        }
        let before = self.memory.counts().bytes;
        transfer(&self.world);
        assert_eq!(self.memory.problems(), Vec::<String>::new());
        self.memory.counts().bytes > before
    }

    /// The NIC of each endpoint so far, and whether it is still open.
    fn endpoints(&self) -> Vec<(usize, bool)> {
        let endpoints = self.nics.endpoints.borrow();
        endpoints
            .iter()
            .map(|(nic, endpoint)| (*nic, endpoint.strong_count() > 0))
            .collect()
    }
}

fn read_from(world: &World, id: u32) {
    world.ask(id, blocks(), SECOND).expect("a response");
}

fn upload_from_second(world: &World) {
    let mesh = world.nodes[1].mesh.clone();
    let call = async move { mesh.call(slot(0), None, stage(Bytes::from(vec![1; 300_000])), SECOND).await };
    world.world.run(&world.runtimes[1], call, 2 * SECOND).expect("a response");
}

#[test]
fn a_core_leaves_a_nic_to_which_its_peer_cannot_connect() {
    let transfers: [fn(&World); 2] = [|world| read_from(world, 2), upload_from_second];
    for transfer in transfers {
        let rails = Rails::new(&[Some(&[1, 2])]);
        assert!(rails.ends_by_rdma(transfer));
        assert_eq!(rails.endpoints(), [(0, false), (1, true)]);
        let on_first = rails.nics.regions.borrow().values().filter(|nic| **nic == 0).count();
        assert_eq!(on_first, 1, "a region that nobody wrote to is used again");
    }
}

#[test]
fn a_peer_without_rdma_causes_no_failover() {
    let rails = Rails::new(&[None]);
    assert!(!rails.ends_by_rdma(|world| read_from(world, 2)));
    assert_eq!(rails.endpoints(), [(0, true)]);
}

#[test]
fn a_peer_that_reaches_only_another_nic_gets_that_one_and_the_others_keep_theirs() {
    let rails = Rails::new(&[Some(&[0, 1, 2]), Some(&[1])]);
    assert!(rails.ends_by_rdma(|world| read_from(world, 2)));
    assert!(rails.ends_by_rdma(|world| read_from(world, 3)));
    assert_eq!(rails.endpoints(), [(0, true), (1, true)]);
}

#[test]
fn a_peer_that_reaches_no_nic_takes_none_from_the_others() {
    let rails = Rails::new(&[Some(&[0, 1, 2]), Some(&[])]);
    for _ in 0..3 {
        assert!(rails.ends_by_rdma(|world| [2, 3].into_iter().for_each(|id| read_from(world, id))));
    }
    assert_eq!(rails.endpoints(), [(0, true), (1, false), (2, false)]);
}
