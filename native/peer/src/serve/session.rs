//! The state of a session, and the accounting of its requests in flight, which bounds the memory that a peer can use.

use super::granting::Granting;
use crate::codec::frame::FrameKind;
use crate::core_state::CoreState;
use crate::flow::credit::Grants;
use crate::handshake::Peer;
use crate::local::Reply;
use crate::rdma::budget::Permit;
use crate::rdma::delivery::{LeaseGrant, Placement};
use crate::rdma::exposed_regions::ExposedRegions;
use crate::transport::outgoing::Outgoing;
use crate::transport::stream::Stream;
use futures_channel::oneshot;
use openlake_drive::Cancellations;
use openlake_fabric::RemoteRegion;
use openlake_io::{Instant, Notify};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::sync::Arc;

pub struct Session {
    pub peer: Peer,
    pub stream: Stream,
    pub outgoing: Outgoing,
    pub grants: Grants,
    pub granting: Granting,
    /// The response destinations of requests that have not arrived yet.
    pub offered: RefCell<BTreeMap<u64, Offered>>,
    /// The direct deliveries that were not canceled, by request id. One that waits for its blocks or for a lease has a sender.
    pub deliveries: RefCell<BTreeMap<u64, Option<oneshot::Sender<LeaseGrant>>>>,
    pub cancellations: Arc<Cancellations>,
    /// The local regions that are exposed for the bulk of requests.
    pub exposed: Rc<ExposedRegions>,
    pub shared: Rc<CoreState>,
    /// The number and the bytes of the requests in flight.
    pub running: Cell<(usize, usize)>,
    /// The requests in flight in arrival order, each with the time until which it is counted. `None`: it has ended.
    pub places: RefCell<VecDeque<(Instant, Option<Running>)>>,
    /// The number of the first of `places`.
    pub first_place: Cell<u64>,
    /// The time of the last received bytes. Every link sends at least one ping per second.
    pub heard: Rc<Cell<u64>>,
    /// Whether reading is paused by backpressure.
    pub waiting: Cell<bool>,
    /// Woken when a request ends or bytes leave.
    pub room: Rc<Notify>,
}

/// The target of a response.
pub struct Asker {
    /// The number of the request.
    pub id: u64,
    /// The peer's region for the response's bulk.
    pub region: Option<RemoteRegion>,
    /// For a direct delivery of its blocks.
    pub delivery: Option<oneshot::Sender<Reply>>,
}

/// The destination of a response's bulk.
pub enum Offered {
    Region(RemoteRegion),
    Placement(Placement),
}

/// Counts a request as in flight until it is dropped.
pub struct Running {
    session: Rc<Session>,
    bytes: usize,
    bulk_bytes: usize,
    /// For the region that holds its bulk.
    _permit: Option<Permit>,
}

/// Counts a request until its response, for a limited time: a hung drive must not exhaust the peer's limit for all drives of the node. That
/// drive rejects further requests itself, which bounds the memory held by stuck ones.
pub struct Place {
    session: Rc<Session>,
    number: u64,
}

impl Drop for Place {
    fn drop(&mut self) {
        let Some(index) = self.number.checked_sub(self.session.first_place.get()) else {
            return;
        };
        let running = self
            .session
            .places
            .borrow_mut()
            .get_mut(index as usize)
            .and_then(|(_, running)| running.take());
        drop(running);
    }
}

impl Session {
    /// Counts a request until `due`, or until the result is dropped.
    pub(super) fn count_until(self: &Rc<Self>, due: Instant, running: Running) -> Place {
        let mut places = self.places.borrow_mut();
        let number = self.first_place.get() + places.len() as u64;
        places.push_back((due, Some(running)));
        Place {
            session: self.clone(),
            number,
        }
    }

    pub(super) fn let_go_of_overdue(&self, now: Instant) {
        loop {
            // Dropped when nothing of the session is borrowed.
            let _running = {
                let mut places = self.places.borrow_mut();
                if places.front().is_none_or(|(due, running)| running.is_some() && *due > now) {
                    return;
                }
                self.first_place.set(self.first_place.get() + 1);
                places.pop_front()
            };
        }
    }

    pub(super) fn running(self: Rc<Self>, bytes: usize, bulk_bytes: usize, permit: Option<Permit>) -> Running {
        let (count, sum) = self.running.get();
        self.running.set((count + 1, sum + bytes));
        Running {
            session: self,
            bytes,
            bulk_bytes,
            _permit: permit,
        }
    }

    /// Returns the credit of a finished request to the peer.
    fn give_credit(&self, bulk_bytes: usize) {
        if bulk_bytes == 0 {
            return;
        }
        if let Some(credit) = self.grants.finish(bulk_bytes, self.shared.credit_bytes()) {
            // A few bytes always fit in a frame.
            let _ = self.outgoing.push(FrameKind::Credit, 0, &credit);
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let (count, sum) = self.session.running.get();
        self.session.running.set((count - 1, sum - self.bytes));
        self.session.room.notify();
        self.session.give_credit(self.bulk_bytes);
    }
}
