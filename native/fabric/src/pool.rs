//! A pool of registered memory regions. On most NICs, registering memory takes as long as filling it.
//!
//! A region is reused only after its writer has reported completion. Any other region is quarantined until no write can still be in flight,
//! and then deregistered. Deregistering it sooner would break the connection of a late writer, and over TCP not stop a write that has begun.

use crate::local_region::{LocalRegion, LocalRegions, PeerEndpoints};
use crate::region::{RemoteRegion, TRANSFER_TIMEOUT};
use bytes::Bytes;
use openlake_io::Instant;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::{Rc, Weak};
use std::time::Duration;

/// Sizes are powers of two from here on.
const MIN_BYTES: usize = 64 << 10;

/// Longer than any write can last, including connection setup, timeouts and delayed packets.
const LATEST: Duration = TRANSFER_TIMEOUT.saturating_add(Duration::from_secs(10));

type Abandoned = (Instant, usize, Box<dyn LocalRegion>);

/// The idle regions of one endpoint, by size. Some may still have readers.
struct Idle {
    endpoint: Weak<dyn LocalRegions>,
    by_size: BTreeMap<usize, VecDeque<Box<dyn LocalRegion>>>,
}

/// Why the pool has no region.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoRegion {
    Full,
    /// No endpoint is open, or the registration failed.
    Unregistered,
}

/// The region pool of one core.
pub struct RegionPool {
    source: Rc<dyn PeerEndpoints>,
    limit_bytes: usize,
    /// The total size of all regions, including those in use.
    bytes: Cell<usize>,
    idle: RefCell<Vec<Idle>>,
    /// The quarantined regions, which a peer may still write into.
    abandoned: RefCell<VecDeque<Abandoned>>,
}

impl RegionPool {
    pub fn new(source: Rc<dyn PeerEndpoints>, limit_bytes: usize) -> Rc<RegionPool> {
        Rc::new(RegionPool {
            source,
            limit_bytes,
            bytes: Cell::new(0),
            idle: RefCell::default(),
            abandoned: RefCell::default(),
        })
    }

    /// The memory that a region for `length` bytes takes.
    pub fn size_for(length: usize) -> usize {
        length.max(MIN_BYTES).checked_next_power_of_two().unwrap_or(usize::MAX)
    }

    /// A region of at least `length` bytes, into which the node `peer` is to write.
    pub fn take(self: &Rc<Self>, peer: u32, length: usize) -> Result<PooledRegion, NoRegion> {
        let endpoint = self.source.clone().endpoint_for(peer);
        self.withdraw_abandoned();
        self.withdraw_closed();
        let (endpoint, size) = (endpoint.ok_or(NoRegion::Unregistered)?, RegionPool::size_for(length));
        let path = RegionPath {
            pool: self.clone(),
            peer,
            endpoint: Rc::downgrade(&endpoint),
        };
        let region = self.idle_one(&path.endpoint, size);
        let region = region.map_or_else(|| self.open(&*endpoint, size), Ok)?;
        Ok(PooledRegion {
            remote: region.remote().clone(),
            region: Some(region),
            size,
            path,
        })
    }

    fn idle_one(&self, endpoint: &Weak<dyn LocalRegions>, size: usize) -> Option<Box<dyn LocalRegion>> {
        let mut idle = self.idle.borrow_mut();
        let idle = idle.iter_mut().find(|idle| idle.endpoint.ptr_eq(endpoint))?;
        let regions = idle.by_size.get_mut(&size)?;
        for _ in 0..regions.len() {
            let mut region = regions.pop_front()?;
            if region.is_free() {
                return Some(region);
            }
            regions.push_back(region);
        }
        None
    }

    fn open(&self, endpoint: &dyn LocalRegions, size: usize) -> Result<Box<dyn LocalRegion>, NoRegion> {
        while size > self.limit_bytes - self.bytes.get() {
            self.withdraw_one_idle().ok_or(NoRegion::Full)?;
        }
        let region = endpoint.open(size).map_err(|_| NoRegion::Unregistered)?;
        self.bytes.set(self.bytes.get() + size);
        Ok(region)
    }

    /// An endpoint pins its memory until the last of its regions is gone.
    fn withdraw_closed(&self) {
        for closed in self.idle.borrow_mut().extract_if(.., |idle| idle.endpoint.strong_count() == 0) {
            let bytes: usize = closed.by_size.iter().map(|(size, regions)| size * regions.len()).sum();
            self.bytes.set(self.bytes.get() - bytes);
        }
    }

    fn withdraw_abandoned(&self) {
        let old = self.source.now().before(LATEST);
        let mut abandoned = self.abandoned.borrow_mut();
        while let Some((_, size, _)) = abandoned.pop_front_if(|(since, ..)| *since < old) {
            self.bytes.set(self.bytes.get() - size);
        }
    }

    /// Frees memory for a region of another size. The others stay registered.
    fn withdraw_one_idle(&self) -> Option<()> {
        let mut idle = self.idle.borrow_mut();
        idle.iter_mut()
            .flat_map(|idle| idle.by_size.iter_mut().rev())
            .find_map(|(size, regions)| {
                let free = regions.iter_mut().position(|region| region.is_free())?;
                self.bytes.set(self.bytes.get() - size);
                regions.remove(free).map(drop)
            })
    }
}

/// The peer and the endpoint of a region.
#[derive(Clone)]
pub struct RegionPath {
    pool: Rc<RegionPool>,
    peer: u32,
    endpoint: Weak<dyn LocalRegions>,
}

impl RegionPath {
    /// The peer has RDMA, but could not connect to the endpoint or write through it.
    pub fn note_failure(&self) {
        self.report(false);
    }

    fn report(&self, has_reached: bool) {
        if let Some(endpoint) = self.endpoint.upgrade() {
            self.pool.source.clone().heard(self.peer, &endpoint, has_reached);
        }
    }
}

/// A region in use. If it is dropped without being finished or given back, it is never reused.
pub struct PooledRegion {
    path: RegionPath,
    remote: RemoteRegion,
    region: Option<Box<dyn LocalRegion>>,
    size: usize,
}

impl PooledRegion {
    /// The descriptor to send to a peer.
    pub fn remote(&self) -> &RemoteRegion {
        &self.remote
    }

    pub fn path(&self) -> &RegionPath {
        &self.path
    }

    /// The first `length` bytes, after the writer has reported completion. Returns `None` if the region is shorter.
    pub fn finish(mut self, length: usize) -> Option<Bytes> {
        let region = self.region.take_if(|_| length <= self.size)?;
        let bytes = region.bytes(length);
        self.path.report(true);
        self.keep(region);
        Some(bytes)
    }

    /// Returns a region that was not and will not be written to.
    pub fn give_back(mut self) {
        if let Some(region) = self.region.take() {
            self.keep(region);
        }
    }

    /// The writer could not fill it in time.
    pub fn lose(self) {
        self.path.note_failure();
    }

    fn keep(&self, region: Box<dyn LocalRegion>) {
        let (mut idle, endpoint) = (self.path.pool.idle.borrow_mut(), &self.path.endpoint);
        let index = idle.iter().position(|idle| idle.endpoint.ptr_eq(endpoint)).unwrap_or_else(|| {
            let (endpoint, by_size) = (endpoint.clone(), BTreeMap::new());
            idle.push(Idle { endpoint, by_size });
            idle.len() - 1
        });
        idle[index].by_size.entry(self.size).or_default().push_back(region);
    }
}

impl Drop for PooledRegion {
    fn drop(&mut self) {
        if let Some(region) = self.region.take() {
            let pool = &self.path.pool;
            pool.abandoned.borrow_mut().push_back((pool.source.now(), self.size, region));
        }
    }
}

#[cfg(test)]
mod tests;
