//! Bounds the connections of a process: by the sum of its clients' allowances, and by half of its limit for file descriptors.
//!
//! A request waits for a permit, and an idle connection is closed when a new one needs its place. Connections to holders have a queue of
//! their own: a transfer takes them all at once, perhaps while it has the permit of its request, and never the other way round.

use crate::call::{Call, lock};
use crate::error::{Error, Result};
use openlake_io::{Instant, blocking};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, OnceLock, PoisonError, Weak};
use std::time::Duration;

/// More than any process may open.
pub(crate) const UNLIMITED: usize = 1 << 20;
/// Requests leave this many connections to holders: those of one transfer with 12 + 4.
const LEFT_FOR_HOLDERS: usize = 16;
/// Beyond this many, half of all connections stay idle. Otherwise a transfer with another set would have to replace most of its own.
const BUSY_HOLDERS: usize = 48;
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
    allowances: AtomicUsize,
    open: AtomicUsize,
    /// By purpose.
    queues: Mutex<[Queue; 2]>,
    changed: Condvar,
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

/// The connections that one client adds to the budget of its process.
pub(crate) struct Allowance {
    descriptors: &'static Descriptors,
    count: AtomicUsize,
}

impl Allowance {
    pub(crate) fn set(&self, count: usize) {
        let count = count.min(UNLIMITED);
        self.descriptors.allowances.fetch_add(count, Ordering::Relaxed);
        self.descriptors
            .allowances
            .fetch_sub(self.count.swap(count, Ordering::Relaxed), Ordering::Relaxed);
        self.descriptors.read_budget();
    }
}

impl Drop for Allowance {
    fn drop(&mut self) {
        self.set(0);
    }
}

pub(crate) struct Permit {
    descriptors: &'static Descriptors,
    purpose: Purpose,
    count: usize,
}

impl Permit {
    /// Returns the connections beyond `count`.
    pub(crate) fn shrink_to(&mut self, count: usize) {
        let mut queues = lock(&self.descriptors.queues);
        let (queue, returned) = (&mut queues[self.purpose as usize], self.count.saturating_sub(count));
        (queue.taken, self.count) = (queue.taken - returned, self.count - returned);
        if !queue.waiting.is_empty() {
            queue.moved_at = blocking::now();
        }
        if queues.iter().any(|queue| !queue.waiting.is_empty()) {
            self.descriptors.changed.notify_all();
        }
    }

    pub(crate) fn count(&self) -> usize {
        self.count
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.shrink_to(0);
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
                return found;
            }
            (link, parent) = (&found.child, Some(found));
        }
    }

    /// For a new client, which does not know its server yet.
    pub(crate) fn allowance(&'static self) -> Allowance {
        let allowance = Allowance {
            descriptors: self,
            count: AtomicUsize::new(0),
        };
        allowance.set(UNLIMITED);
        allowance
    }

    /// What the limit of open files leaves. A program may change that at any time.
    fn open_files(&self) -> usize {
        let limit = blocking::open_files_limit().min(UNLIMITED as u64) as usize;
        let ancestors = std::iter::successors(self.parent, |parent| parent.parent);
        let inherited: usize = ancestors.map(|parent| parent.open.load(Ordering::Relaxed)).sum();
        (limit / 2).saturating_sub(inherited).max(limit / 8)
    }

    fn read_budget(&self) -> usize {
        let budget = self.open_files().min(self.allowances.load(Ordering::Relaxed)).max(2);
        self.budget.store(budget, Ordering::Relaxed);
        budget
    }

    /// The most connections that may be in use for a purpose.
    pub(crate) fn capacity(&self, purpose: Purpose) -> usize {
        let budget = self.budget.load(Ordering::Relaxed);
        match purpose {
            Purpose::Request => budget - LEFT_FOR_HOLDERS.min(budget * 3 / 4),
            Purpose::Holders => (budget * 3 / 4).min(BUSY_HOLDERS.max(budget / 2)),
        }
    }

    /// Waits until `count` more connections may be in use.
    pub(crate) fn permit(&'static self, call: &Call<'_>, purpose: Purpose, count: usize) -> Result<Permit> {
        let (mut queues, own) = (lock(&self.queues), purpose as usize);
        if !queues[own].waiting.is_empty() || !self.fits(&queues, purpose, count) {
            if queues[own].waiting.is_empty() {
                queues[own].moved_at = blocking::now();
            }
            queues[own].tickets += 1;
            let ticket = queues[own].tickets;
            queues[own].waiting.push_back(ticket);
            let outcome = loop {
                if queues[own].waiting[0] == ticket && self.fits(&queues, purpose, count) {
                    break Ok(());
                }
                let (stall, excess) = (
                    blocking::now().since(queues[own].moved_at),
                    queues[own].taken.saturating_sub(self.capacity(purpose)),
                );
                match purpose {
                    Purpose::Request if stall >= REQUEST_STALL * (1 + excess as u32) => break Ok(()),
                    Purpose::Holders if stall >= HOLDERS_STALL => break Err(Error::shortage("all connections for shards are in use")),
                    _ => drop(
                        self.changed
                            .wait_timeout(queues, blocking::TICK)
                            .unwrap_or_else(PoisonError::into_inner),
                    ),
                }
                // Without the lock, because it may run the caller's code.
                let checked = call.check();
                queues = lock(&self.queues);
                if checked.is_err() {
                    break checked;
                }
            };
            queues[own].waiting.retain(|other| *other != ticket);
            self.changed.notify_all();
            outcome?;
            queues[own].moved_at = blocking::now();
        }
        queues[own].taken += count;
        Ok(Permit {
            descriptors: self,
            purpose,
            count,
        })
    }

    /// The first of each purpose always fits, so that neither can wait for the other for ever.
    fn fits(&self, queues: &[Queue; 2], purpose: Purpose, count: usize) -> bool {
        let (own, all) = (queues[purpose as usize].taken, queues[0].taken + queues[1].taken);
        own == 0 || own + count <= self.capacity(purpose) && all + count <= self.budget.load(Ordering::Relaxed)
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
