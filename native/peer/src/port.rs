//! Receiver-driven pacing at this node's network port, shared by all cores.
//!
//! ```text
//! large transfer           request_grant(node, urgency, bytes) -> fair queue ---> Grant: the bytes may be sent
//!                                                                                 |
//! receive window           bytes of all outstanding grants <-----------------------+ released when the bytes arrive
//! ```
//! Only the receiver knows all traffic in flight to it, so it decides who may send. Data that a switch would queue and then drop (incast)
//! waits here or on the drives instead. Small transfers need no grant.

mod grant_queue;

pub use grant_queue::Urgency;

use futures_channel::oneshot;
use grant_queue::GrantQueue;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_io::{Instant, ReceiveWindow, Runtime};
use openlake_qos::User;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

/// Transfers up to this size need no grant.
pub const UNSCHEDULED_BYTES: u64 = 64 << 10;
/// A grant counts against the receive window for at most this long, in which a 10 Gb/s port receives more than the initial window. Later
/// bytes are delayed by a busy drive or CPU and do not load the port.
const COUNTED_FOR: Duration = Duration::from_millis(5);

/// TCP's shortest timeout: what was lost and comes again has taken longer.
const RETRANSMISSION: Duration = Duration::from_millis(200);

/// The port of a node as its cores share it.
pub struct SharedPort {
    ledger: Mutex<Ledger>,
}

/// The state and counters of a port.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PortStatus {
    pub window_bytes: u64,
    /// Bytes of the outstanding grants.
    pub in_flight_bytes: u64,
    /// By [`Urgency`].
    pub grants: [GrantCounts; Urgency::ALL.len()],
}

/// Cumulative counts of the grants of one urgency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GrantCounts {
    pub bytes: u64,
    /// The number of grants that waited, and their total wait.
    pub waited: u64,
    pub waited_ns: u64,
}

struct Ledger {
    window: ReceiveWindow,
    /// How long a grant counts against the receive window at most.
    counted_for: Duration,
    queue: GrantQueue<Asked>,
    /// The grants that count against the receive window, in the order of issue.
    out: BTreeMap<u64, Out>,
    out_bytes: u64,
    /// The last node whose bytes were late, and when.
    late: Option<(u32, Instant)>,
    last: u64,
    now: Instant,
    counts: [GrantCounts; Urgency::ALL.len()],
}

/// The sender and priority of a transfer.
#[derive(Clone, Copy)]
struct Source {
    node: u32,
    urgency: Urgency,
    /// The sender has data queued. Otherwise the grant is speculative.
    is_sure: bool,
}

/// A grant that counts against the receive window.
struct Out {
    since: Instant,
    bytes: u64,
}

/// A waiting request from any core.
struct Asked {
    source: Source,
    since: Instant,
    granted: oneshot::Sender<Claim>,
}

/// A grant's entry in the ledger. It can cross cores and is released on drop, so a canceled request cannot leak it.
struct Claim {
    port: Arc<SharedPort>,
    number: u64,
    since: Instant,
    source: Source,
    bytes: u64,
    /// The arrival time of the bytes.
    arrived: Option<Instant>,
}

impl Drop for Claim {
    fn drop(&mut self) {
        if is_on(Mutation::LeakedGrant) && self.arrived.is_none() {
            return;
        }
        self.port.end(self);
    }
}

impl SharedPort {
    /// Creates a port with a fixed receive window, or with an adaptive one for `None`.
    pub fn new(window_bytes: Option<u64>) -> Arc<SharedPort> {
        SharedPort::counting_for(window_bytes, COUNTED_FOR)
    }

    /// Like `new`, with the time for which a grant counts against the receive window at most.
    pub(crate) fn counting_for(window_bytes: Option<u64>, counted_for: Duration) -> Arc<SharedPort> {
        let ledger = Mutex::new(Ledger {
            window: ReceiveWindow::new(window_bytes),
            counted_for,
            queue: GrantQueue::default(),
            out: BTreeMap::new(),
            out_bytes: 0,
            late: None,
            last: 0,
            now: Instant(0),
            counts: Default::default(),
        });
        Arc::new(SharedPort { ledger })
    }

    /// For status and metrics.
    pub fn status(&self) -> PortStatus {
        let ledger = self.lock();
        PortStatus {
            window_bytes: ledger.window.bytes(),
            in_flight_bytes: ledger.out_bytes,
            grants: ledger.counts,
        }
    }

    fn lock(&self) -> MutexGuard<'_, Ledger> {
        // The book is complete at every moment at which a panic is possible.
        self.ledger.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }

    /// Issues a grant if the queue is empty and the receive window has room.
    fn take(self: &Arc<Self>, now: Instant, source: Source, bytes: u64) -> Option<Claim> {
        let mut ledger = self.lock();
        ledger.move_to(now);
        (ledger.queue.is_empty() && ledger.has_room_for(bytes)).then(|| ledger.give(self, source, bytes))
    }

    fn ask(self: &Arc<Self>, user: User, bytes: u64, asked: Asked) {
        self.change(|ledger| {
            ledger.move_to(asked.since);
            ledger.queue.enter((user, asked.source.node), asked.source.urgency, bytes, asked);
        });
    }

    fn end(self: &Arc<Self>, claim: &Claim) {
        self.change(|ledger| {
            if let Some(out) = ledger.out.remove(&claim.number) {
                ledger.out_bytes -= out.bytes;
            }
            if let Some(at) = claim.arrived {
                ledger.move_to(at);
                let in_demand = !ledger.queue.is_empty();
                ledger.window.arrived(claim.bytes, at, in_demand);
                if claim.source.is_sure && at.since(claim.since) >= RETRANSMISSION {
                    ledger.note_late(claim.source.node, at);
                }
            }
        });
    }

    /// Updates the ledger, then issues grants in queue order while the receive window has room.
    fn change(self: &Arc<Self>, change: impl FnOnce(&mut Ledger)) {
        let mut granted = Vec::new();
        let mut ledger = self.lock();
        change(&mut ledger);
        while let Some((bytes, first)) = ledger.queue.first() {
            let is_there = !first.granted.is_canceled();
            if is_there && !ledger.has_room_for(bytes) {
                break;
            }
            if let Some(waiter) = ledger.queue.take_first(is_there)
                && is_there
            {
                let waited_ns = ledger.now.since(waiter.since).as_nanos() as u64;
                let counts = &mut ledger.counts[waiter.source.urgency as usize];
                counts.waited += 1;
                counts.waited_ns += waited_ns;
                granted.push((waiter.granted, ledger.give(self, waiter.source, bytes)));
            }
        }
        drop(ledger);
        // Outside the lock, because a claim whose waiter is gone is released immediately.
        for (waiter, claim) in granted {
            let _ = waiter.send(claim);
        }
    }
}

impl Ledger {
    /// Advances the time and expires old grants.
    fn move_to(&mut self, now: Instant) {
        self.now = self.now.max(now);
        while let Some(oldest) = self.out.first_entry()
            && oldest.get().since.after(self.counted_for) <= self.now
        {
            self.out_bytes -= oldest.remove().bytes;
        }
    }

    /// A single node may have a drive that hangs. If bytes of several come late, the network has lost them once.
    fn note_late(&mut self, node: u32, now: Instant) {
        let before = self.late.replace((node, now));
        if before.is_some_and(|(other, at)| other != node && now.since(at) < RETRANSMISSION) {
            self.window.lost(now);
        }
    }

    /// A single grant always fits, however large it is.
    fn has_room_for(&self, bytes: u64) -> bool {
        self.out_bytes == 0 || self.out_bytes.saturating_add(bytes) <= self.window.bytes()
    }

    fn give(&mut self, port: &Arc<SharedPort>, source: Source, bytes: u64) -> Claim {
        self.last += 1;
        let since = self.now;
        self.out.insert(self.last, Out { since, bytes });
        self.out_bytes += bytes;
        self.counts[source.urgency as usize].bytes += bytes;
        Claim {
            port: port.clone(),
            number: self.last,
            since,
            source,
            bytes,
            arrived: None,
        }
    }
}

/// The port of this node on one core. A cheap handle.
#[derive(Clone)]
pub struct Port {
    runtime: Runtime,
    shared: Arc<SharedPort>,
}

/// Permission to send bytes to this node. It is released on drop, when the bytes have arrived or the request is canceled.
pub struct Grant {
    claim: Claim,
    runtime: Runtime,
}

impl Grant {
    /// The bytes are here. This also teaches how fast the port is.
    pub fn arrived(mut self) {
        self.claim.arrived = Some(self.runtime.now());
    }
}

impl Port {
    /// Creates one core's handle to the port.
    pub fn new(runtime: &Runtime, shared: Arc<SharedPort>) -> Port {
        Port {
            runtime: runtime.clone(),
            shared,
        }
    }

    /// Waits until `node` may send `bytes` to this node. Bytes that are needed together must use one grant: waiting for a second grant
    /// while holding the first can deadlock.
    pub async fn request_grant(&self, node: u32, urgency: Urgency, bytes: u64) -> Grant {
        self.request_grant_for(User::NODE, node, urgency, bytes).await
    }

    /// The same for the bytes of a user's request.
    pub async fn request_grant_for(&self, user: User, node: u32, urgency: Urgency, bytes: u64) -> Grant {
        let source = Source {
            node,
            urgency,
            is_sure: true,
        };
        if let Some(grant) = self.take(source, bytes) {
            return grant;
        }
        let (granted, claim) = oneshot::channel();
        let since = self.runtime.now();
        self.shared.ask(user, bytes, Asked { source, since, granted });
        let runtime = self.runtime.clone();
        Grant {
            claim: self.wait(claim).await,
            runtime,
        }
    }

    /// Issues a speculative grant to `node` if the queue is empty and the receive window has room.
    pub fn grant_ahead(&self, node: u32, urgency: Urgency, bytes: u64) -> Option<Grant> {
        let source = Source {
            node,
            urgency,
            is_sure: false,
        };
        self.take(source, bytes)
    }

    fn take(&self, source: Source, bytes: u64) -> Option<Grant> {
        let claim = self.shared.take(self.runtime.now(), source, bytes)?;
        let runtime = self.runtime.clone();
        Some(Grant { claim, runtime })
    }

    async fn wait(&self, mut claim: oneshot::Receiver<Claim>) -> Claim {
        let mut timeout = COUNTED_FOR;
        loop {
            match self.runtime.timeout(timeout, &mut claim).await {
                Ok(Ok(claim)) => return claim,
                // Only `change` consumes the sender.
                Ok(Err(_)) => std::future::pending().await,
                // If all outstanding grants are stalled, only waiters advance the time. Recent waiters poll often enough for all.
                Err(_) => {
                    self.shared.change(|ledger| ledger.move_to(self.runtime.now()));
                    timeout = (2 * timeout).min(16 * COUNTED_FOR);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
