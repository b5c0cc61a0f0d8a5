//! Which regions are reused, and which are not.

use super::*;
use crate::error::FabricError;
use crate::wire::Wire;

const PEER: u32 = 1;

/// Regions whose bytes a test can hold indefinitely.
#[derive(Default)]
struct Source {
    held: Rc<Cell<bool>>,
    /// The number of regions opened so far, and of those still open.
    opened: Cell<u64>,
    open: Rc<Cell<u64>>,
    seconds: Cell<u64>,
    /// The endpoint for other peers.
    other: RefCell<Option<Rc<Source>>>,
}

struct Fake {
    held: Rc<Cell<bool>>,
    open: Rc<Cell<u64>>,
    remote: RemoteRegion,
}

impl LocalRegions for Source {
    fn open(&self, length: usize) -> Result<Box<dyn LocalRegion>, FabricError> {
        self.opened.set(self.opened.get() + 1);
        self.open.set(self.open.get() + 1);
        Ok(Box::new(Fake {
            held: self.held.clone(),
            open: self.open.clone(),
            remote: RemoteRegion {
                wire: Wire::Shm,
                endpoint: Vec::new(),
                address: 0,
                length: length as u64,
                key: self.opened.get(),
            },
        }))
    }
}

impl PeerEndpoints for Source {
    fn endpoint_for(self: Rc<Self>, peer: u32) -> Option<Rc<dyn LocalRegions>> {
        let other = self.other.borrow().clone().filter(|_| peer != PEER);
        Some(other.unwrap_or(self))
    }
    fn now(&self) -> Instant {
        Instant(0).after(Duration::from_secs(1000 + self.seconds.get()))
    }
}

impl LocalRegion for Fake {
    fn remote(&self) -> &RemoteRegion {
        &self.remote
    }
    fn bytes(&self, length: usize) -> Bytes {
        Bytes::from(vec![1; length])
    }
    fn is_free(&mut self) -> bool {
        !self.held.get()
    }
}

impl Drop for Fake {
    fn drop(&mut self) {
        self.open.set(self.open.get() - 1);
    }
}

fn pool(limit_bytes: usize) -> (Rc<Source>, Rc<RegionPool>) {
    let source = Rc::new(Source::default());
    (source.clone(), RegionPool::new(source, limit_bytes))
}

fn key(region: &PooledRegion) -> u64 {
    region.remote().key
}

#[test]
fn a_region_is_reused_when_its_writer_is_done_and_it_has_no_readers() {
    let (source, pool) = pool(1 << 20);
    let region = pool.take(PEER, 100_000).expect("a window");
    assert_eq!((key(&region), region.remote().length), (1, 128 << 10));
    assert_eq!(region.finish(100_000).map(|bytes| bytes.len()), Some(100_000));
    let again = pool.take(PEER, 120_000).expect("a window");
    assert_eq!(key(&again), 1);
    again.finish(1);
    source.held.set(true);
    assert_eq!(
        pool.take(PEER, 100_000).as_ref().map(key),
        Ok(2),
        "the first one is still being read"
    );
}

#[test]
fn a_region_that_may_still_be_written_to_never_serves_again() {
    let (source, pool) = pool(1 << 20);
    drop(pool.take(PEER, 1));
    pool.take(PEER, 1).expect("a window").lose();
    assert_eq!(pool.take(PEER, 1).expect("a window").finish(1 << 20), None, "more than it holds");
    assert_eq!((source.opened.get(), source.open.get()), (3, 3), "something may still arrive there");
    source.seconds.set(31);
    pool.take(PEER, 1).expect("a window").give_back();
    assert_eq!(
        (source.opened.get(), source.open.get(), pool.bytes.get()),
        (4, 1, 64 << 10),
        "nobody wrote there"
    );
}

#[test]
fn idle_regions_make_room_for_others_up_to_the_limit() {
    let (source, pool) = pool(256 << 10);
    let regions: Vec<PooledRegion> = (0..4).filter_map(|_| pool.take(PEER, 1).ok()).collect();
    assert_eq!(regions.len(), 4);
    assert_eq!(pool.take(PEER, 1).err(), Some(NoRegion::Full));
    regions.into_iter().for_each(PooledRegion::give_back);
    let large = pool.take(PEER, 200_000).expect("the idle ones went");
    assert_eq!((source.open.get(), pool.bytes.get()), (1, 256 << 10));
    drop(large);
    assert!(pool.take(PEER, usize::MAX).is_err());
}

#[test]
fn a_region_serves_only_its_endpoint_and_goes_with_it() {
    let (source, pool) = pool(1 << 20);
    source.other.replace(Some(Rc::default()));
    let at_other = source.other.borrow().as_ref().expect("it was just set").open.clone();
    for (peer, length) in [(PEER + 1, 1), (PEER + 1, 200_000), (PEER, 1)] {
        pool.take(peer, length).expect("a region").give_back();
    }
    assert_eq!((source.open.get(), at_other.get()), (1, 2));
    source.other.take();
    pool.take(PEER, 1).expect("a region").give_back();
    assert_eq!((at_other.get(), pool.bytes.get()), (0, 64 << 10));
}
