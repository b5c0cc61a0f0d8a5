//! Bounds connections: those of a client by its allowance, and those of a process by half of its limit for file descriptors.
//!
//! A request waits for a permit, and an idle connection is closed when a new one needs its place. Connections to holders have a queue of
//! their own: a transfer takes them all at once, perhaps while it has the permit of its request, and never the other way round.

use crate::call::{Call, lock};
use crate::config::Config;
use crate::error::{Error, Result};
use openlake_io::{Instant, blocking};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, OnceLock, PoisonError, Weak};
use std::time::Duration;

/// More than any process may open.
const UNLIMITED: usize = 1 << 20;
/// With two for each node, thousands of clients fit the nodes' default limit.
const MIN_CONNECTIONS: usize = 64;
/// A thread of a direct transfer needs a connection to each of its holders, up to 16. With fewer, cores would be idle.
const CONNECTIONS_PER_CPU: usize = 16;
/// Requests leave this many connections to holders: those of one transfer with 12 + 4.
const LEFT_FOR_HOLDERS: usize = 16;
/// Beyond this many, half of all connections stay idle. Otherwise a transfer with another set would have to replace most of its own.
const BUSY_HOLDERS: usize = 48;
/// A callback of a request may wait for another request. So if no permit is taken or returned for this long, one more is granted. Each
/// further one takes longer, because the cause may also be a server that hangs.
const REQUEST_STALL: Duration = Duration::from_secs(1);
/// A direct transfer gives up instead, and is relayed.
const HOLDERS_STALL: Duration = Duration::from_secs(10);

/// The connections that a client may have to a cluster with so many `nodes`. `None` is another store, which sets its own limits, and may
/// be so far away that many requests must be in flight.
pub(crate) fn allowance(config: &Config, nodes: Option<usize>) -> usize {
    let of_cluster = nodes.map(|nodes| for_cluster(nodes, config.concurrency, openlake_io::available_cores()));
    config.max_connections.or(of_cluster).unwrap_or(UNLIMITED)
}

/// By default, the concurrency is twice the CPUs, and at most 32.
fn for_cluster(nodes: usize, concurrency: usize, cpus: usize) -> usize {
    let for_cpus = cpus.min(concurrency / 2).saturating_mul(CONNECTIONS_PER_CPU);
    MIN_CONNECTIONS.max(nodes.max(concurrency).saturating_mul(2)).max(for_cpus)
}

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

/// The connections of a client, or of a process.
#[derive(Default)]
struct Budget {
    limit: AtomicUsize,
    open: AtomicUsize,
    /// By purpose.
    queues: Mutex<[Queue; 2]>,
    changed: Condvar,
    /// Oldest first.
    idle: Mutex<VecDeque<Weak<dyn Closable>>>,
}

/// Counts an open connection. Dropping it takes no lock, so a forked child can drop an inherited one.
pub(crate) struct Descriptor([Arc<Budget>; 2]);

impl Drop for Descriptor {
    fn drop(&mut self) {
        for budget in &self.0 {
            budget.open.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

/// What a permit has taken from one budget.
struct Share<'a> {
    budget: &'a Budget,
    purpose: Purpose,
    count: usize,
}

impl Share<'_> {
    fn shrink_to(&mut self, count: usize) {
        let mut queues = lock(&self.budget.queues);
        let (queue, returned) = (&mut queues[self.purpose as usize], self.count.saturating_sub(count));
        (queue.taken, self.count) = (queue.taken - returned, self.count - returned);
        if !queue.waiting.is_empty() {
            queue.moved_at = blocking::now();
        }
        if queues.iter().any(|queue| !queue.waiting.is_empty()) {
            self.budget.changed.notify_all();
        }
    }
}

impl Drop for Share<'_> {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}

pub(crate) struct Permit<'a>([Share<'a>; 2]);

impl Permit<'_> {
    /// Returns the connections beyond `count`.
    pub(crate) fn shrink_to(&mut self, count: usize) {
        self.0.iter_mut().for_each(|share| share.shrink_to(count));
    }

    pub(crate) fn count(&self) -> usize {
        self.0[0].count
    }
}

#[derive(Default)]
struct Process {
    pid: u32,
    /// The process from which this one was forked. Its locks may be in any state.
    parent: Option<&'static Process>,
    child: OnceLock<Box<Process>>,
    budget: Arc<Budget>,
}

impl Process {
    fn current() -> &'static Process {
        static FIRST: OnceLock<Box<Process>> = OnceLock::new();
        let (pid, mut link, mut parent) = (std::process::id(), &FIRST, None);
        loop {
            let found: &'static Process = link.get_or_init(|| {
                Box::new(Process {
                    pid,
                    parent,
                    ..Process::default()
                })
            });
            if found.pid == pid && found.child.get().is_none() {
                return found;
            }
            (link, parent) = (&found.child, Some(found));
        }
    }

    /// A program may change its limit of open files at any time.
    fn read_limit(&self) {
        let limit = blocking::open_files_limit().min(UNLIMITED as u64) as usize;
        let ancestors = std::iter::successors(self.parent, |parent| parent.parent);
        let inherited: usize = ancestors.map(|parent| parent.budget.open.load(Ordering::Relaxed)).sum();
        self.budget.set_limit((limit / 2).saturating_sub(inherited).max(limit / 8));
    }
}

/// The two budgets that a client's connections count against.
pub(crate) struct Descriptors {
    own: Arc<Budget>,
    process: &'static Process,
}

impl Descriptors {
    pub(crate) fn new(allowance: usize) -> Descriptors {
        let descriptors = Descriptors {
            own: Arc::default(),
            process: Process::current(),
        };
        descriptors.set_allowance(allowance);
        descriptors
    }

    pub(crate) fn set_allowance(&self, allowance: usize) {
        self.own.set_limit(allowance);
        self.process.read_limit();
    }

    /// The client's is first, so that a request which waits for it holds nothing that other clients need.
    fn budgets(&self) -> [&Arc<Budget>; 2] {
        [&self.own, &self.process.budget]
    }

    /// The most connections that may be in use for a purpose.
    pub(crate) fn capacity(&self, purpose: Purpose) -> usize {
        self.own.capacity(purpose).min(self.process.budget.capacity(purpose))
    }

    /// Waits until `count` more connections may be in use.
    pub(crate) fn permit(&self, call: &Call<'_>, purpose: Purpose, count: usize) -> Result<Permit<'_>> {
        let [own, process] = self.budgets();
        Ok(Permit([own.take(call, purpose, count)?, process.take(call, purpose, count)?]))
    }

    /// Makes room for a new connection.
    pub(crate) fn open(&self) -> Descriptor {
        self.process.read_limit();
        Descriptor(self.budgets().map(|budget| {
            budget.open.fetch_add(1, Ordering::Relaxed);
            budget.close_idle(budget.limit.load(Ordering::Relaxed));
            Arc::clone(budget)
        }))
    }

    /// Closes the idle connections of all clients.
    pub(crate) fn close_idle(&self) {
        self.process.budget.close_idle(0);
    }

    pub(crate) fn park<T: Send + 'static>(&self, connection: T) -> Parked<T> {
        let parked = Arc::new(Mutex::new(Some(connection)));
        for budget in self.budgets() {
            let mut idle = lock(&budget.idle);
            if idle.len() > 2 * budget.open.load(Ordering::Relaxed) + 16 {
                idle.retain(|entry| entry.strong_count() > 0);
            }
            idle.push_back(Arc::<Mutex<Option<T>>>::downgrade(&parked));
        }
        Parked(parked)
    }
}

impl Budget {
    fn set_limit(&self, limit: usize) {
        self.limit.store(limit.clamp(2, UNLIMITED), Ordering::Relaxed);
    }

    fn capacity(&self, purpose: Purpose) -> usize {
        let budget = self.limit.load(Ordering::Relaxed);
        match purpose {
            Purpose::Request => budget - LEFT_FOR_HOLDERS.min(budget * 3 / 4),
            Purpose::Holders => (budget * 3 / 4).min(BUSY_HOLDERS.max(budget / 2)),
        }
    }

    fn take(&self, call: &Call<'_>, purpose: Purpose, count: usize) -> Result<Share<'_>> {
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
        Ok(Share {
            budget: self,
            purpose,
            count,
        })
    }

    /// The first of each purpose always fits, so that neither can wait for the other for ever.
    fn fits(&self, queues: &[Queue; 2], purpose: Purpose, count: usize) -> bool {
        let (own, all) = (queues[purpose as usize].taken, queues[0].taken + queues[1].taken);
        own == 0 || own + count <= self.capacity(purpose) && all + count <= self.limit.load(Ordering::Relaxed)
    }

    /// Closes idle connections while more than `kept` are open.
    fn close_idle(&self, kept: usize) {
        let mut idle = lock(&self.idle);
        while self.open.load(Ordering::Relaxed) > kept
            && let Some(oldest) = idle.pop_front()
        {
            oldest.upgrade().inspect(|connection| connection.close());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_grow_with_the_nodes_and_with_the_cpus_that_the_concurrency_can_use() {
        let cases = [(8, 8, 2), (8, 32, 2), (8, 32, 16), (8, 32, 192), (8, 4, 192), (256, 32, 16)];
        let allowances = cases.map(|(nodes, concurrency, cpus)| for_cluster(nodes, concurrency, cpus));
        assert_eq!(allowances, [64, 64, 256, 256, 64, 512]);
    }
}
