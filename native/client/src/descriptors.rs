//! Keeps the connections of all clients of a process within half of its limit for file descriptors.
//!
//! A request waits for a permit, and an idle connection is closed when a new one needs its place. Connections to holders have permits of
//! their own: a transfer takes them all at once while it has that of its request, and never the other way round.

use crate::call::{Call, lock};
use crate::error::{Error, Result};
use openlake_io::{Instant, blocking};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, OnceLock, PoisonError, Weak};
use std::time::Duration;

/// More would not be faster, and they count against `limits.max_connections` of the nodes.
const MAX_HOLDER_CONNECTIONS: usize = 1024;
/// A callback of a request may wait for another request. So if no permit is taken or returned for this long, one more is granted. Each
/// further one takes longer, because the cause may also be a server that hangs.
const REQUEST_STALL: Duration = Duration::from_secs(1);
/// A direct transfer gives up instead, and is relayed.
const HOLDERS_STALL: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
pub(crate) enum Purpose {
    Request,
    /// Also probes, which may hang and must not delay requests.
    Holders,
}

#[derive(Default)]
struct Queue {
    taken: usize,
    /// Tickets in order of arrival, so that narrow transfers cannot starve a wide one.
    waiting: VecDeque<u64>,
    tickets: u64,
    moved_at: Instant,
}

/// An idle connection, unless it was closed to make room.
pub(crate) struct Parked<T>(Arc<Mutex<Option<T>>>);

impl<T> Parked<T> {
    pub(crate) fn take(&self) -> Option<T> {
        lock(&self.0).take()
    }
}

trait Closable: Send + Sync {
    fn close(&self);
}

impl<T: Send> Closable for Mutex<Option<T>> {
    fn close(&self) {
        lock(self).take();
    }
}

#[derive(Default)]
pub(crate) struct Descriptors {
    pid: u32,
    /// That of the process from which this one was forked. Its locks may be in any state.
    parent: Option<&'static Descriptors>,
    child: OnceLock<Box<Descriptors>>,
    budget: AtomicUsize,
    open: AtomicUsize,
    queues: [(Mutex<Queue>, Condvar); 2],
    /// Oldest first.
    idle: Mutex<VecDeque<Weak<dyn Closable>>>,
}

/// Counts an open connection. Dropping it takes no lock, so a forked child can drop an inherited one.
pub(crate) struct Descriptor(&'static Descriptors);

impl Drop for Descriptor {
    fn drop(&mut self) {
        self.0.open.fetch_sub(1, Ordering::Relaxed);
    }
}

pub(crate) struct Permit {
    queue: &'static (Mutex<Queue>, Condvar),
    count: usize,
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut queue = lock(&self.queue.0);
        queue.taken -= self.count;
        if !queue.waiting.is_empty() {
            queue.moved_at = blocking::now();
            self.queue.1.notify_all();
        }
    }
}

impl Descriptors {
    pub(crate) fn of_process() -> &'static Descriptors {
        static FIRST: OnceLock<Box<Descriptors>> = OnceLock::new();
        let (pid, mut link, mut parent) = (std::process::id(), &FIRST, None);
        loop {
            let found: &'static Descriptors = link.get_or_init(|| {
                Box::new(Descriptors {
                    pid,
                    parent,
                    ..Descriptors::default()
                })
            });
            if found.pid == pid && found.child.get().is_none() {
                found.read_budget();
                return found;
            }
            (link, parent) = (&found.child, Some(found));
        }
    }

    /// A program may change its limit at any time.
    fn read_budget(&self) -> usize {
        let limit = blocking::open_files_limit().min(1 << 20) as usize;
        let ancestors = std::iter::successors(self.parent, |parent| parent.parent);
        let inherited: usize = ancestors.map(|parent| parent.open.load(Ordering::Relaxed)).sum();
        let budget = (limit / 2).saturating_sub(inherited).max(limit / 8).max(2);
        self.budget.store(budget, Ordering::Relaxed);
        budget
    }

    /// The most connections that may be in use for a purpose.
    pub(crate) fn capacity(&self, purpose: Purpose) -> usize {
        let budget = self.budget.load(Ordering::Relaxed);
        let for_holders = (budget * 3 / 4).min(MAX_HOLDER_CONNECTIONS);
        match purpose {
            Purpose::Request => budget - for_holders,
            Purpose::Holders => for_holders,
        }
    }

    /// Waits until `count` more connections may be in use.
    pub(crate) fn permit(&'static self, call: &Call<'_>, purpose: Purpose, count: usize) -> Result<Permit> {
        let pair = &self.queues[purpose as usize];
        let mut queue = lock(&pair.0);
        if !queue.waiting.is_empty() || !self.fits(&queue, purpose, count) {
            if queue.waiting.is_empty() {
                queue.moved_at = blocking::now();
            }
            queue.tickets += 1;
            let ticket = queue.tickets;
            queue.waiting.push_back(ticket);
            let outcome = loop {
                if queue.waiting[0] == ticket && self.fits(&queue, purpose, count) {
                    break Ok(());
                }
                let (stall, excess) = (
                    blocking::now().since(queue.moved_at),
                    queue.taken.saturating_sub(self.capacity(purpose)),
                );
                match purpose {
                    Purpose::Request if stall >= REQUEST_STALL * (1 + excess as u32) => break Ok(()),
                    Purpose::Holders if stall >= HOLDERS_STALL => break Err(Error::shortage("all connections for shards are in use")),
                    _ => drop(pair.1.wait_timeout(queue, blocking::TICK).unwrap_or_else(PoisonError::into_inner)),
                }
                // Without the lock, because it may run the caller's code.
                let checked = call.check();
                queue = lock(&pair.0);
                if checked.is_err() {
                    break checked;
                }
            };
            queue.waiting.retain(|other| *other != ticket);
            pair.1.notify_all();
            outcome?;
            queue.moved_at = blocking::now();
        }
        queue.taken += count;
        Ok(Permit { queue: pair, count })
    }

    fn fits(&self, queue: &Queue, purpose: Purpose, count: usize) -> bool {
        queue.taken == 0 || queue.taken + count <= self.capacity(purpose)
    }

    /// Makes room for a new connection.
    pub(crate) fn open(&'static self) -> Descriptor {
        self.open.fetch_add(1, Ordering::Relaxed);
        self.close_idle(self.read_budget());
        Descriptor(self)
    }

    /// Closes idle connections of any client while more than `kept` are open.
    pub(crate) fn close_idle(&self, kept: usize) {
        let mut idle = lock(&self.idle);
        while self.open.load(Ordering::Relaxed) > kept
            && let Some(oldest) = idle.pop_front()
        {
            oldest.upgrade().inspect(|connection| connection.close());
        }
    }

    pub(crate) fn park<T: Send + 'static>(&self, connection: T) -> Parked<T> {
        let parked = Arc::new(Mutex::new(Some(connection)));
        let mut idle = lock(&self.idle);
        if idle.len() > 2 * self.open.load(Ordering::Relaxed) + 16 {
            idle.retain(|entry| entry.strong_count() > 0);
        }
        idle.push_back(Arc::<Mutex<Option<T>>>::downgrade(&parked));
        Parked(parked)
    }
}
