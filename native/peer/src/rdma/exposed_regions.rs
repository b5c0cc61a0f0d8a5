//! The memory regions that a peer may write into. Each receives the bulk of one frame.
//!
//! A region belongs to the connection and not to the caller, so that it returns to the pool when its frame arrives, even if nobody waits
//! for that any more. Only a region whose frame never arrives is quarantined.

use crate::Grant;
use crate::data_path::DataPath;
use crate::rdma::budget::Permit;
use bytes::Bytes;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_fabric::{PooledRegion, RegionPath};
use openlake_io::Instant;
use std::cell::RefCell;
use std::collections::BTreeMap;

/// The frames with bulk that are expected on one connection, by request id.
#[derive(Default)]
pub struct ExposedRegions(RefCell<BTreeMap<u64, Expected>>);

/// A frame that has not arrived yet.
pub struct Expected {
    since: Instant,
    until: Instant,
    /// Or why there is none.
    region: Result<PooledRegion, DataPath>,
    /// The peer's grant at this node's port.
    grant: Option<Grant>,
    permit: Option<Permit>,
}

/// What is left of an expected frame when it has arrived.
pub struct Arrival {
    /// The region that the peer did not use, or why there is none.
    pub unused: Result<UnusedRegion, DataPath>,
    pub permit: Option<Permit>,
}

/// A region that has returned to the pool without a write.
pub struct UnusedRegion {
    path: RegionPath,
    length: u64,
}

impl UnusedRegion {
    /// Its path, if a peer with RDMA would have written this much bulk there. Such a peer could not connect.
    pub fn path_if_fitting(self, bulk_bytes: usize) -> Option<RegionPath> {
        (1..=self.length).contains(&(bulk_bytes as u64)).then_some(self.path)
    }
}

impl ExposedRegions {
    /// Expects a frame between two times.
    pub fn expect(&self, request: u64, region: Result<PooledRegion, DataPath>, since: Instant, until: Instant) {
        let expected = Expected {
            since,
            until,
            region,
            grant: None,
            permit: None,
        };
        // Dropped when nothing is borrowed.
        let _replaced = self.0.borrow_mut().insert(request, expected);
    }

    /// Adds a region to a frame that is expected without one. Returns false if it is not expected any more.
    pub fn attach(&self, request: u64, region: PooledRegion, grant: Grant, permit: Permit) -> bool {
        let mut all = self.0.borrow_mut();
        let Some(expected) = all.get_mut(&request) else {
            region.give_back();
            return false;
        };
        (expected.region, expected.grant, expected.permit) = (Ok(region), Some(grant), Some(permit));
        true
    }

    /// Returns the bulk after the peer has reported its write.
    pub fn finish(&self, request: u64, length: usize) -> Option<Bytes> {
        let (region, grant) = self.take_region(request)?;
        if let Some(grant) = grant {
            grant.arrived();
        }
        region.finish(length)
    }

    /// The peer could not write all of it.
    pub fn lose(&self, request: u64) {
        match self.take_region(request) {
            Some((region, _)) if is_on(Mutation::RegionKept) => region.give_back(),
            Some((region, _)) => region.lose(),
            None => {}
        }
    }

    fn take_region(&self, request: u64) -> Option<(PooledRegion, Option<Grant>)> {
        let mut all = self.0.borrow_mut();
        let expected = all.get_mut(&request)?;
        let region = std::mem::replace(&mut expected.region, Err(DataPath::TransferFailed));
        Some((region.ok()?, expected.grant.take()))
    }

    /// The frame has arrived, so its region returns to the pool if it was not used.
    pub fn arrive(&self, request: u64) -> Option<Arrival> {
        let Expected { region, permit, .. } = self.0.borrow_mut().remove(&request)?;
        let unused = region.map(|region| {
            let (path, length) = (region.path().clone(), region.remote().length);
            region.give_back();
            UnusedRegion { path, length }
        });
        Some(Arrival { unused, permit })
    }

    /// Gives up on the frames whose time has passed.
    pub fn expire(&self, now: Instant) {
        // Dropped when nothing is borrowed.
        let _expired: Vec<_> = self.0.borrow_mut().extract_if(.., |_, expected| expected.until < now).collect();
    }

    /// The bytes of the regions that were exposed before `time` for requests that are `abandoned`.
    pub fn bytes_before(&self, time: Instant, abandoned: impl Fn(u64) -> bool) -> u64 {
        let all = self.0.borrow();
        let old = all.iter().take_while(|(_, expected)| expected.since < time);
        old.filter(|(request, _)| abandoned(**request))
            .filter_map(|(_, expected)| Some(expected.region.as_ref().ok()?.remote().length))
            .sum()
    }
}
