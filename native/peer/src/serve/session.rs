//! What a session has under way: bounds the memory that a peer can take.

use super::granting::Granting;
use crate::Destination;
use crate::codec::frame::FrameKind;
use crate::flow::credit::Grants;
use crate::handshake::Peer;
use crate::home::Home;
use crate::notify::Notify;
use crate::rdma::exposed_regions::ExposedRegions;
use crate::transport::outgoing::Outgoing;
use crate::transport::stream::Stream;
use openlake_fabric::RemoteRegion;
use openlake_io::Instant;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::{Rc, Weak};

pub struct Session {
    pub peer: Peer,
    pub stream: Stream,
    pub outgoing: Outgoing,
    pub grants: Grants,
    pub granting: Granting,
    /// Where the answers to requests go that come next.
    pub offered: RefCell<BTreeMap<u64, Offered>>,
    /// Bytes on their way into the memory of clients.
    pub delivering: Cell<u64>,
    /// Windows of ours, for the bulk of requests.
    pub exposed: Rc<ExposedRegions>,
    pub home: Rc<Home>,
    /// Requests under way: how many, and their bytes.
    pub running: Cell<(usize, usize)>,
    /// The same in the order in which they came, each with the time until which it is counted.
    pub places: RefCell<VecDeque<(Instant, Weak<Place>)>>,
    /// When bytes last came; every link sends at least a ping a second.
    pub heard: Rc<Cell<u64>>,
    /// Whether it waits for room instead of reading.
    pub waiting: Cell<bool>,
    /// Woken when a request ends or bytes leave.
    pub room: Rc<Notify>,
}

/// Who waits for an answer.
pub struct Asker {
    /// The number of the request.
    pub id: u64,
    /// Where the answer's bulk may go.
    pub region: Option<RemoteRegion>,
    /// Where its blocks are to be delivered.
    pub awaited: Option<Rc<Awaited>>,
}

/// Where the bulk of an answer may go.
pub enum Offered {
    Region(RemoteRegion),
    Destination(Destination),
}

/// A delivery that was asked for, and has not begun.
pub struct Awaited {
    pub destination: Destination,
    /// It was decided by now whether it takes place.
    pub is_decided: Cell<bool>,
}

/// A request under way, counted while it lives.
pub struct Running {
    session: Rc<Session>,
    bytes: usize,
    bulk_bytes: usize,
}

/// Where a request is counted until it is answered, but not for long: a drive that hangs must not use up what its peer may have under way to
/// all drives of the node. It refuses what comes later itself, which bounds the memory of what is stuck in it.
pub type Place = Cell<Option<Running>>;

impl Session {
    pub(super) fn let_go_of_overdue(&self, now: Instant) {
        loop {
            // Dropped when nothing of the session is borrowed.
            let _running = {
                let mut places = self.places.borrow_mut();
                let Some((due, place)) = places.front() else { return };
                let place = place.upgrade();
                if place.is_some() && *due > now {
                    return;
                }
                places.pop_front();
                place.and_then(|place| place.take())
            };
        }
    }

    pub(super) fn running(self: Rc<Self>, bytes: usize, bulk_bytes: usize) -> Running {
        let (count, sum) = self.running.get();
        self.running.set((count + 1, sum + bytes));
        Running {
            session: self,
            bytes,
            bulk_bytes,
        }
    }

    /// A request with so much bulk ended: its room is the peer's again.
    fn give_credit(&self, bulk_bytes: usize) {
        if bulk_bytes == 0 {
            return;
        }
        if let Some(credit) = self.grants.finish(bulk_bytes, self.home.credit_bytes()) {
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
