//! RDMA beside connections with TLS: what crosses the fabric is encrypted and authenticated.

use crate::ca::{Ca, ready};
use crate::cluster::{Identity, SECOND, stage};
use crate::rdma::{blocks, exchange, paths, restart_with, with_memory};
use crate::simulated::World;
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use openlake_fabric::{FabricError, Opening, Region, Regions, RemoteRegion, SimMemory};
use openlake_peer::{CallError, RemoteMemory};
use std::cell::{Cell, RefCell};
use std::rc::Rc;

#[derive(Clone, Copy, Debug, Default)]
enum Fault {
    #[default]
    None,
    Damage,
    /// The previous write is repeated in place of this one.
    Replay,
}

/// Records and alters the writes of all nodes.
#[derive(Default)]
struct Wiretap {
    written: RefCell<Vec<Bytes>>,
    next_fault: Cell<Fault>,
}

struct Tapped<T: ?Sized>(Rc<Wiretap>, Rc<T>);

impl Regions for Tapped<dyn Regions> {
    fn open<'a>(&'a self, region: &'a RemoteRegion) -> Opening<'a> {
        Box::pin(async move { Ok(Rc::new(Tapped(self.0.clone(), self.1.open(region).await?)) as Rc<dyn Region>) })
    }
}

impl Region for Tapped<dyn Region> {
    fn write(&self, offset: u64, bytes: Bytes) -> LocalBoxFuture<'static, Result<(), FabricError>> {
        let mut written = self.0.written.borrow_mut();
        let altered = match self.0.next_fault.take() {
            Fault::None => bytes.clone(),
            Fault::Damage => [&[!bytes[0]], &bytes[1..]].concat().into(),
            Fault::Replay => written.last().cloned().expect("an earlier write"),
        };
        written.push(bytes);
        self.1.write(offset, altered)
    }

    fn read(&self, offset: u64, length: usize) -> LocalBoxFuture<'static, Result<Bytes, FabricError>> {
        self.1.read(offset, length)
    }
}

/// Two nodes with TLS.
fn tapped_world() -> (World, Rc<Wiretap>) {
    let (memory, tap, tls) = (
        SimMemory::default(),
        Rc::<Wiretap>::default(),
        Ca::new().certify(&["10.0.0.1", "10.0.0.2"]),
    );
    let mut world = World::with_memory(1, 2, Some(tls.clone()), &memory);
    for id in [1, 2] {
        restart_with(&mut world, id, |runtime| {
            let regions = memory.of_node(runtime);
            let others = Rc::new(Tapped::<dyn Regions>(tap.clone(), regions.clone()));
            let memory = RemoteMemory::new(runtime, others, regions, 16 << 20);
            let tls = ready(&tls);
            Identity {
                tls,
                ..with_memory(memory)
            }
        });
    }
    (world, tap)
}

/// The test data are runs of one byte.
fn has_plaintext(bytes: &Bytes) -> bool {
    bytes.as_chunks::<16>().0.iter().any(|run| run.iter().all(|byte| *byte == run[0]))
}

#[test]
fn regions_hold_only_ciphertext_that_never_repeats() {
    let (world, tap) = tapped_world();
    (0..3).for_each(|_| exchange(&world, 7));
    let written = tap.written.borrow();
    let bytes = written.iter().map(|bytes| bytes.len() as u64).sum();
    assert_eq!(paths(&world), [("rdma_encrypted", "", bytes)]);
    assert!(!written.iter().any(has_plaintext));
    let starts: std::collections::BTreeSet<&[u8]> = written.iter().map(|bytes| &bytes[..16]).collect();
    assert_eq!(starts.len(), 6);
}

#[test]
fn a_damaged_or_replayed_region_ends_the_connection_and_reaches_nobody() {
    for fault in [Fault::Damage, Fault::Replay] {
        for request in [blocks(), stage(Bytes::from(vec![7; 300_000]))] {
            let (world, tap) = tapped_world();
            // The same request, so that a replay has the right length, plaintext and checksums.
            assert!(world.ask(2, request.clone(), SECOND).is_ok());
            let stages = || {
                world.nodes[1]
                    .seen
                    .borrow()
                    .iter()
                    .filter(|seen| matches!(seen, openlake_drive::Request::Stage(_)))
                    .count()
            };
            let staged = stages();
            tap.next_fault.set(fault);
            assert_eq!(world.ask(2, request, SECOND), Err(CallError::Lost), "{fault:?}");
            assert_eq!(stages(), staged);
            world.until(|world| world.nodes[0].is_linked(2));
            exchange(&world, 1);
        }
    }
}

#[test]
fn after_a_damaged_request_the_next_one_goes_by_tls() {
    let (world, tap) = tapped_world();
    let request = stage(Bytes::from(vec![7; 300_000]));
    tap.next_fault.set(Fault::Damage);
    assert_eq!(world.ask(2, request.clone(), SECOND), Err(CallError::Lost));
    world.until(|world| world.nodes[0].is_linked(2));
    tap.next_fault.set(Fault::Damage);
    assert!(world.ask(2, request, SECOND).is_ok());
    assert!(paths(&world).contains(&("tcp", "transfer_failed", 300_000)));
}
