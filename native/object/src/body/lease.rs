//! Revocable leases on the memory of bodies whose clients may be slow.
//!
//! A slow client keeps the memory until another body needs it. Only time spent waiting for the client counts, so a busy server or a slow
//! drive never makes a client look slow.

use openlake_io::{Instant, Runtime};
use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::task::{Poll, Waker};
use std::time::Duration;

/// What the client does with the body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Client {
    /// An upload that is refused can be sent again.
    Sends,
    /// A download that breaks off is an error for many programs, and they pause for good reasons. So only those that took nothing for a
    /// minute have to go, and uploads go first.
    Reads,
}

/// The minimum throughput at which a client keeps its memory even while others wait.
struct Pace {
    bytes: u64,
    time: Duration,
}

impl Client {
    /// `moved`: bytes so far. Most uploads are fast from the start. One that is not gets less time, or many of them would delay all others
    /// by the usual time multiplied by their ratio to the memory budget.
    fn fair_pace(self, moved: u64) -> Pace {
        let (bytes, seconds) = match self {
            Client::Sends if moved < FIRST_BYTES => (FIRST_BYTES, 1),
            Client::Sends => (64 << 10, 3),
            Client::Reads => (1, 60),
        };
        let time = Duration::from_secs(seconds);
        Pace { bytes, time }
    }
}

/// The beginning of an upload: about what a client sends before the first byte was acknowledged.
const FIRST_BYTES: u64 = 16 << 10;

/// Clients whose speeds differ by less count as equally slow.
const SPEED_STEP: u64 = 4 << 10;

/// Others need the memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Revoked;

/// A body's claim to its memory.
pub struct MemoryLease {
    leases: Rc<MemoryLeases>,
    bytes: usize,
    client: Client,
    is_revoked: Cell<bool>,
    is_listed: Cell<bool>,
    /// Since when it waits for the client; `None` if it does not.
    waits_since: Cell<Option<Instant>>,
    /// Time and bytes since the client last kept the fair pace.
    waited: Cell<Duration>,
    moved: Cell<u64>,
    moved_in_all: Cell<u64>,
    waker: RefCell<Option<Waker>>,
}

impl MemoryLease {
    pub(crate) fn new(leases: &Rc<MemoryLeases>, bytes: usize, client: Client) -> Rc<MemoryLease> {
        Rc::new(MemoryLease {
            leases: leases.clone(),
            bytes,
            client,
            is_revoked: Cell::new(false),
            is_listed: Cell::new(false),
            waits_since: Cell::new(None),
            waited: Cell::default(),
            moved: Cell::default(),
            moved_in_all: Cell::default(),
            waker: RefCell::default(),
        })
    }

    /// Waits for the client, unless it is so slow that the lease ends.
    pub async fn while_it_lasts<T>(self: &Rc<MemoryLease>, runtime: &Runtime, client: impl Future<Output = T>) -> Result<T, Revoked> {
        let mut client = pin!(client);
        let result = poll_fn(|context| {
            if let Poll::Ready(result) = client.as_mut().poll(context) {
                return Poll::Ready(Ok(result));
            }
            if self.is_revoked.get() {
                return Poll::Ready(Err(Revoked));
            }
            if self.waits_since.get().is_none() {
                self.waits_since.set(Some(runtime.now()));
                if !self.is_listed.replace(true) {
                    self.leases.add(self);
                }
            }
            let mut waker = self.waker.borrow_mut();
            if !waker.as_ref().is_some_and(|waker| waker.will_wake(context.waker())) {
                *waker = Some(context.waker().clone());
            }
            Poll::Pending
        })
        .await;
        if let Some(since) = self.waits_since.take() {
            self.waited.update(|waited| waited + runtime.now().since(since));
        }
        result
    }

    /// Notes that the client sent or took bytes.
    pub fn note_moved(&self, bytes: usize) {
        let moved = self.moved.get() + bytes as u64;
        let pace = self.client.fair_pace(self.moved_in_all.get());
        self.moved_in_all.update(|all| all + bytes as u64);
        if moved >= pace.bytes {
            self.moved.set(0);
            self.waited.set(Duration::ZERO);
        } else {
            self.moved.set(moved);
        }
    }

    /// If the client is too slow to keep memory that others need: what to sort by. The first one has to go first. Among equally slow ones
    /// it is the one that would lose least, so that the others come to their end.
    fn slowness(&self, now: Instant) -> Option<(Client, u64, u64)> {
        let waited = self.waited.get() + now.since(self.waits_since.get()?);
        if self.is_revoked.get() || waited < self.client.fair_pace(self.moved_in_all.get()).time {
            return None;
        }
        let bytes_per_second = self.moved.get() * 1000 / waited.as_millis().max(1) as u64;
        Some((self.client, bytes_per_second / SPEED_STEP, self.moved_in_all.get()))
    }

    /// Ends the wait for the client. Returns how much memory that will free.
    fn revoke(&self) -> usize {
        self.is_revoked.set(true);
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
        self.bytes
    }
}

/// The leases of bodies that had to wait for their clients. Some may have ended.
#[derive(Default)]
pub(crate) struct MemoryLeases(RefCell<Vec<Weak<MemoryLease>>>);

impl MemoryLeases {
    fn add(&self, lease: &Rc<MemoryLease>) {
        let mut leases = self.0.borrow_mut();
        if leases.len() == leases.capacity() {
            leases.retain(|lease| lease.strong_count() > 0);
        }
        leases.push(Rc::downgrade(lease));
    }

    /// Revokes leases of slow clients, the slowest first, until `bytes` will be free.
    pub(crate) fn make_room(&self, now: Instant, bytes: usize) {
        let leases: Vec<Rc<MemoryLease>> = self.0.borrow().iter().filter_map(Weak::upgrade).collect();
        let mut slow: Vec<_> = leases.iter().filter_map(|lease| Some((lease.slowness(now)?, lease))).collect();
        slow.sort_by_key(|(slowness, _)| *slowness);
        let mut freed = 0;
        for (_, lease) in slow {
            if freed >= bytes {
                break;
            }
            freed += lease.revoke();
        }
    }
}
