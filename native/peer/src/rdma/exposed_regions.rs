//! The memory regions that a peer may write into. Each receives the bulk of one frame.

use crate::Grant;
use bytes::Bytes;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_fabric::PooledRegion;
use openlake_io::Instant;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

/// How a region was used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Ending {
    /// Nothing yet: the peer did not use it so far.
    #[default]
    Open,
    Filled(usize),
    /// The peer could not write all of it.
    Lost,
}

/// The regions that are exposed on one connection, by request id.
#[derive(Default)]
pub struct ExposedRegions(RefCell<BTreeMap<u64, Exposed>>);

struct Exposed {
    region: PooledRegion,
    /// The peer's grant at this node's port.
    grant: Option<Grant>,
    since: Instant,
    ending: Rc<Cell<Ending>>,
}

impl ExposedRegions {
    /// Records a region that is announced to the peer. `grant` is the peer's grant for the write.
    pub fn insert(&self, request: u64, region: PooledRegion, grant: Option<Grant>, now: Instant) -> Rc<Cell<Ending>> {
        let ending = Rc::new(Cell::default());
        let exposed = Exposed {
            region,
            grant,
            since: now,
            ending: ending.clone(),
        };
        self.0.borrow_mut().insert(request, exposed);
        ending
    }

    /// Like `insert`, for as long as the caller awaits the response.
    pub fn expose(self: &Rc<Self>, request: u64, region: PooledRegion, now: Instant) -> Exposure {
        Exposure {
            ending: self.insert(request, region, None, now),
            exposed: self.clone(),
            request,
        }
    }

    /// Returns the bulk after the peer has reported its write.
    pub fn finish(&self, request: u64, length: usize) -> Option<Bytes> {
        let exposed = self.take(request)?;
        exposed.ending.set(Ending::Filled(length));
        if let Some(grant) = exposed.grant {
            grant.arrived();
        }
        exposed.region.finish(length)
    }

    /// The peer could not write all of it.
    pub fn lose(&self, request: u64) {
        if let Some(exposed) = self.take(request) {
            exposed.ending.set(Ending::Lost);
            if is_on(Mutation::RegionKept) {
                return exposed.region.give_back();
            }
            exposed.region.lose();
        }
    }

    /// Returns an unused region to the pool.
    pub fn give_back(&self, request: u64) {
        if let Some(exposed) = self.take(request) {
            exposed.region.give_back();
        }
    }

    /// Withdraws the regions that were exposed before `time`.
    pub fn withdraw_before(&self, time: Instant) {
        let mut exposed = self.0.borrow_mut();
        let old: Vec<Exposed> = exposed
            .extract_if(.., |_, exposed| exposed.since < time)
            .map(|(_, exposed)| exposed)
            .collect();
        // Dropped when nothing is borrowed.
        drop(exposed);
        drop(old);
    }

    /// Bytes that the peer may write.
    pub fn bytes(&self) -> u64 {
        self.0.borrow().values().map(|exposed| exposed.region.remote().length).sum()
    }

    fn take(&self, request: u64) -> Option<Exposed> {
        self.0.borrow_mut().remove(&request)
    }
}

/// A region for a response. It is withdrawn on drop, unless the response has arrived.
pub struct Exposure {
    exposed: Rc<ExposedRegions>,
    request: u64,
    ending: Rc<Cell<Ending>>,
}

impl Exposure {
    pub fn ending(&self) -> Ending {
        self.ending.get()
    }
}

impl Drop for Exposure {
    fn drop(&mut self) {
        drop(self.exposed.take(self.request));
    }
}
