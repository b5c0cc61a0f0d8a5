//! Timeouts of connections. Every wait of a connection has a deadline, and almost none is reached. So a wait only stores its deadline and
//! waker, and all connections of a core are checked together a few times a second. A timeout is noticed at most one such period late.
//!
//! The timers also know which connections are idle, and so which one can make room for another.

use openlake_io::{Elapsed, Instant, Runtime};
use std::cell::{Cell, RefCell};
use std::future::Future;
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::task::{Poll, Waker};
use std::time::Duration;

/// The number of eviction candidates that one scan caches, so that the next new connections need no scan.
const IDLE_CANDIDATES: usize = 64;
const MIN_RESERVED_PLACES: u64 = 8;

/// The timer of one connection.
pub(crate) struct Timer {
    deadline: Cell<Instant>,
    expired: Cell<bool>,
    /// Since when the connection waits for its next request. That wait may be ended early.
    idle_since: Cell<Option<Instant>>,
    /// The connection's place among those that may be open.
    place: RefCell<Option<Place>>,
    /// The access key or role of its last request, as a number.
    pub owner: Cell<u64>,
    /// Timeout for each piece of a body, received or sent (`limits.body_timeout_ms`).
    pub body_timeout: Cell<Duration>,
    waker: RefCell<Option<Waker>>,
}

const NEVER: Instant = Instant(u64::MAX);

/// One of the places for connections; free again when it is dropped.
struct Place(Rc<Cell<u64>>);

impl Place {
    fn take(taken: &Rc<Cell<u64>>) -> Place {
        taken.update(|taken| taken + 1);
        Place(taken.clone())
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.0.update(|taken| taken - 1);
    }
}

impl Timer {
    /// The result of `future`, or `Elapsed` if `deadline` passes first. Only one wait at a time.
    pub(crate) async fn limit<T>(&self, deadline: Instant, future: impl Future<Output = T>) -> Result<T, Elapsed> {
        let mut future = pin!(future);
        self.expired.set(false);
        self.deadline.set(deadline);
        let result = std::future::poll_fn(|context| {
            if let Poll::Ready(result) = future.as_mut().poll(context) {
                return Poll::Ready(Ok(result));
            }
            if self.expired.get() {
                return Poll::Ready(Err(Elapsed));
            }
            let mut waker = self.waker.borrow_mut();
            if !waker.as_ref().is_some_and(|waker| waker.will_wake(context.waker())) {
                *waker = Some(context.waker().clone());
            }
            Poll::Pending
        })
        .await;
        self.deadline.set(NEVER);
        result
    }

    /// Like [`Timer::limit`], for the wait for the next request, which began at `since`. [`Timers::end_idle`] may end it early.
    pub(crate) async fn limit_idle<T>(&self, since: Instant, deadline: Instant, future: impl Future<Output = T>) -> Result<T, Elapsed> {
        self.idle_since.set(Some(since));
        let result = self.limit(deadline, future).await;
        self.idle_since.set(None);
        result
    }

    /// Whether the connection counts toward the limit of connections.
    pub(crate) fn has_place(&self) -> bool {
        self.place.borrow().is_some()
    }

    fn expire(&self) {
        self.expired.set(true);
        if let Some(waker) = self.waker.borrow_mut().take() {
            waker.wake();
        }
    }
}

/// The timers of many connections.
#[derive(Default)]
pub(crate) struct Timers {
    all: RefCell<Vec<Weak<Timer>>>,
    /// How many connections have a place.
    places: Rc<Cell<u64>>,
    /// The connections that were idle at the last scan, and since when. The longest idle one is last.
    idle: RefCell<Vec<(Instant, Weak<Timer>)>>,
}

impl Timers {
    /// A timer for a new connection. It is removed when the connection drops it.
    pub(crate) fn add(&self) -> Rc<Timer> {
        let timer = Rc::new(Timer {
            deadline: Cell::new(NEVER),
            expired: Cell::new(false),
            idle_since: Cell::new(None),
            place: RefCell::new(None),
            owner: Cell::default(),
            body_timeout: Cell::default(),
            waker: RefCell::new(None),
        });
        self.all.borrow_mut().push(Rc::downgrade(&timer));
        timer
    }
    /// Gives a connection one of `limit` places, unless it has one. If all are taken, the connection that has been idle longest loses its own
    /// and is closed. False: all others are busy.
    pub(crate) fn give_place(&self, timer: &Timer, limit: u64, now: Instant) -> bool {
        if timer.has_place() {
            return true;
        }
        while self.places.get() >= limit {
            if !self.end_longest_idle(now) {
                return false;
            }
        }
        timer.place.replace(Some(Place::take(&self.places)));
        true
    }
    /// Gives a connection a place beyond `limit`, unless its owner has many. So the busy connections of one access key lock no other key out.
    pub(crate) fn give_reserved_place(&self, timer: &Timer, limit: u64) -> bool {
        let reserve = (limit / 8).max(MIN_RESERVED_PLACES);
        let all = self.all.borrow();
        let is_owned = |other: &Rc<Timer>| other.has_place() && other.owner == timer.owner;
        let owned = || all.iter().filter_map(Weak::upgrade).filter(is_owned).count() as u64;
        let is_given = self.places.get() < limit + reserve && 2 * owned() < reserve.min(limit);
        if is_given {
            timer.place.replace(Some(Place::take(&self.places)));
        }
        is_given
    }
    /// Closes the connection that has been idle longest; false if none is idle.
    pub(crate) fn end_longest_idle(&self, now: Instant) -> bool {
        loop {
            if self.idle.borrow().is_empty() {
                self.look_for_idle(now);
            }
            let Some((since, timer)) = self.idle.borrow_mut().pop() else {
                return false;
            };
            // It may have been in use since.
            if let Some(timer) = timer.upgrade().filter(|timer| timer.idle_since.get() == Some(since))
                && timer.place.take().is_some()
            {
                timer.expire();
                return true;
            }
        }
    }
    fn look_for_idle(&self, now: Instant) {
        let all = self.all.borrow();
        let idle_since = |timer: &Weak<Timer>| {
            let timer = timer.upgrade().filter(|timer| timer.place.borrow().is_some())?;
            timer.idle_since.get().filter(|since| *since <= now)
        };
        let mut idle: Vec<_> = all.iter().filter_map(|timer| Some((idle_since(timer)?, timer))).collect();
        idle.sort_by_key(|(since, _)| *since);
        let longest = idle.into_iter().take(IDLE_CANDIDATES).rev();
        *self.idle.borrow_mut() = longest.map(|(since, timer)| (since, timer.clone())).collect();
    }
    /// Adds a timer that is in another collection too, of connections without a place. If there are more than `limit`, the oldest one's wait
    /// ends.
    pub(crate) fn join(&self, timer: &Rc<Timer>, limit: usize) {
        let mut all = self.all.borrow_mut();
        all.retain(|timer| timer.upgrade().is_some_and(|timer| timer.place.borrow().is_none()));
        all.push(Rc::downgrade(timer));
        if all.len() > limit
            && let Some(timer) = all.remove(0).upgrade()
        {
            timer.expire();
        }
    }
    /// Ends all waits for a next request that began at `began` or before.
    pub(crate) fn end_idle(&self, began: Instant) {
        self.visit(|timer| {
            if timer.idle_since.get().is_some_and(|since| since <= began) {
                timer.expire();
            }
        });
    }
    /// Ends all waits whose deadline has passed, every `period`, as long as `going` is true.
    pub(crate) async fn sweep(&self, runtime: &Runtime, period: Duration, going: impl Fn() -> bool) {
        while going() {
            runtime.sleep(period).await;
            let now = runtime.now();
            self.visit(|timer| {
                if timer.deadline.get() <= now {
                    timer.expire();
                }
            });
        }
    }

    fn visit(&self, act: impl Fn(&Timer)) {
        self.all.borrow_mut().retain(|timer| match timer.upgrade() {
            Some(timer) => {
                act(&timer);
                true
            }
            None => false,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A connection that is idle since that second.
    fn idle(timers: &Timers, second: u64, limit: u64) -> Rc<Timer> {
        let timer = timers.add();
        assert!(timers.give_place(&timer, limit, Instant(second)));
        timer.idle_since.set(Some(Instant(second)));
        timer
    }

    #[test]
    fn the_connection_that_has_been_idle_longest_makes_room() {
        let (timers, limit) = (Timers::default(), 200);
        let mut connections: Vec<Rc<Timer>> = (0..limit).map(|second| idle(&timers, second, limit)).collect();
        // One is used again, another one is busy.
        connections[0].idle_since.set(Some(Instant(limit)));
        connections[1].idle_since.set(None);
        connections.extend((1..limit).map(|second| idle(&timers, 1000 + second, limit)));
        let closed = |timer: &Rc<Timer>| timer.expired.get();
        assert!(!closed(&connections[1]) && connections[2..200].iter().all(closed));
        assert!(closed(&connections[0]) && !connections[200..].iter().any(closed));
        assert_eq!(timers.places.get(), limit);
        drop(connections);
        assert_eq!(timers.places.get(), 0);
    }

    #[test]
    fn the_busy_connections_of_one_owner_leave_room_for_others() {
        let (timers, limit) = (Timers::default(), 80);
        let connect = |owner: u64| {
            let timer = timers.add();
            timer.owner.set(owner);
            (timers.give_place(&timer, limit, Instant(0)) || timers.give_reserved_place(&timer, limit)).then_some(timer)
        };
        let admitted: Vec<Vec<_>> = (1..=4).map(|owner| (0..100).filter_map(|_| connect(owner)).collect()).collect();
        assert_eq!(admitted.iter().map(Vec::len).collect::<Vec<_>>(), [80, 5, 5, 0]);
    }

    #[test]
    fn a_connection_is_refused_only_where_all_others_are_busy() {
        let timers = Timers::default();
        let busy = idle(&timers, 1, 1);
        busy.idle_since.set(None);
        let other = timers.add();
        assert!(!timers.give_place(&other, 1, Instant(9)));
        // Its head began to arrive, and has until second 10.
        busy.idle_since.set(Some(Instant(10)));
        assert!(!timers.give_place(&other, 1, Instant(9)));
        assert!(timers.give_place(&other, 1, Instant(10)) && busy.expired.get());
        assert!(timers.give_place(&other, 1, Instant(10)), "it has its place already");
    }
}
