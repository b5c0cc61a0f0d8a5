//! Windows that serve again and again: with most network cards, registering memory takes as long as filling it.
//!
//! A window serves again only when its writer has said that it is done. Any other is kept until nothing can be on its way there any more, and then
//! withdrawn. Withdrawing it at once would not do: providers remember registrations, so a late write could still get through to its memory.

use crate::local_region::{LocalRegion, LocalRegions};
use crate::region::RemoteRegion;
use bytes::Bytes;
use openlake_io::Instant;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::Duration;

/// Sizes are powers of two from here on.
const LEAST_BYTES: usize = 64 << 10;

/// Longer than any writer goes on, with connecting, silence and stragglers.
const LATEST: Duration = Duration::from_secs(30);

/// So many idle windows of a size are looked at. Of most, the bytes are with a client that takes its time.
const LOOKED_AT: usize = 8;

type Abandoned = (Instant, usize, Box<dyn LocalRegion>);

/// The windows of one core.
pub struct RegionPool {
    source: Rc<dyn LocalRegions>,
    limit_bytes: usize,
    /// Of all windows, those in use too.
    bytes: Cell<usize>,
    /// By size. The bytes of some may still be read.
    idle: RefCell<BTreeMap<usize, VecDeque<Box<dyn LocalRegion>>>>,
    /// Those that somebody may still write into, with their sizes, and since when nobody waits for that.
    abandoned: RefCell<VecDeque<Abandoned>>,
}

impl RegionPool {
    pub fn new(source: Rc<dyn LocalRegions>, limit_bytes: usize) -> Rc<RegionPool> {
        Rc::new(RegionPool {
            source,
            limit_bytes,
            bytes: Cell::new(0),
            idle: RefCell::default(),
            abandoned: RefCell::default(),
        })
    }

    /// A window of at least `length` bytes; `None`: there is no room for it, or no way to it.
    pub fn take(self: &Rc<Self>, length: usize) -> Option<PooledRegion> {
        self.withdraw_abandoned();
        let size = length.max(LEAST_BYTES).checked_next_power_of_two()?;
        let region = self.idle_one(size).or_else(|| self.open(size))?;
        Some(PooledRegion {
            remote: region.remote().clone(),
            region: Some(region),
            size,
            pool: self.clone(),
        })
    }

    fn idle_one(&self, size: usize) -> Option<Box<dyn LocalRegion>> {
        let mut idle = self.idle.borrow_mut();
        let regions = idle.get_mut(&size)?;
        for _ in 0..regions.len().min(LOOKED_AT) {
            let mut region = regions.pop_front()?;
            if !region.is_wanted() {
                self.bytes.set(self.bytes.get() - size);
            } else if region.is_free() {
                return Some(region);
            } else {
                regions.push_back(region);
            }
        }
        None
    }

    fn open(&self, size: usize) -> Option<Box<dyn LocalRegion>> {
        if self.bytes.get() + size > self.limit_bytes {
            self.withdraw_idle();
        }
        if self.bytes.get() + size > self.limit_bytes {
            return None;
        }
        let region = self.source.open(size).ok()?;
        self.bytes.set(self.bytes.get() + size);
        Some(region)
    }

    fn withdraw_abandoned(&self) {
        let old = self.source.now().before(LATEST);
        let mut abandoned = self.abandoned.borrow_mut();
        while let Some((_, size, _)) = abandoned.pop_front_if(|(since, ..)| *since < old) {
            self.bytes.set(self.bytes.get() - size);
        }
    }

    /// Makes room for windows of other sizes.
    fn withdraw_idle(&self) {
        for (size, regions) in self.idle.borrow_mut().iter_mut() {
            let before = regions.len();
            regions.retain_mut(|region| !region.is_free());
            self.bytes.set(self.bytes.get() - (before - regions.len()) * size);
        }
    }
}

/// A window in use. After it was dropped, it serves for nothing else.
pub struct PooledRegion {
    pool: Rc<RegionPool>,
    remote: RemoteRegion,
    region: Option<Box<dyn LocalRegion>>,
    size: usize,
}

impl PooledRegion {
    /// What others have to know.
    pub fn remote(&self) -> &RemoteRegion {
        &self.remote
    }

    /// Its first `length` bytes, of which the writer says that they are there; `None`: it is not as long.
    pub fn finish(mut self, length: usize) -> Option<Bytes> {
        let region = self.region.take_if(|_| length <= self.size)?;
        let bytes = region.bytes(length);
        self.pool.source.heard(&*region, true);
        self.keep(region);
        Some(bytes)
    }

    /// Nobody wrote into it, or will.
    pub fn give_back(mut self) {
        if let Some(region) = self.region.take() {
            self.keep(region);
        }
    }

    /// The writer could not fill it in time.
    pub fn lose(self) {
        if let Some(region) = &self.region {
            self.pool.source.heard(&**region, false);
        }
    }

    fn keep(&self, region: Box<dyn LocalRegion>) {
        self.pool.idle.borrow_mut().entry(self.size).or_default().push_back(region);
    }
}

impl Drop for PooledRegion {
    fn drop(&mut self) {
        if let Some(region) = self.region.take() {
            let since = self.pool.source.now();
            self.pool.abandoned.borrow_mut().push_back((since, self.size, region));
        }
    }
}

#[cfg(test)]
mod tests;
