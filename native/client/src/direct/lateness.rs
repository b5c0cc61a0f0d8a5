//! Finds the holder that holds up a round of a read, or a part of an upload (docs/internals/direct.md, "Slow holders").
//!
//! Only the time in which the other holders wait for the client counts against a holder. While the client's own link or CPU is the limit,
//! or all holders are equally slow, the others are either still sending or waited for just as long. A full link can starve single
//! connections, so the time in which it is the limit does not count either.

use crate::call::lock;
use crate::error::{Error, Result};
use crate::holders::Holders;
use openlake_direct::Holder;
use openlake_io::blocking::STREAM_TICK;
use openlake_io::{Instant, blocking};
use std::cell::RefCell;
use std::time::Duration;

/// A holder is late when its delay exceeds a grace period plus this multiple of the rest of the time.
const FACTOR: u32 = 4;
/// A report only makes the cluster probe the drive, so it needs far less evidence than giving up.
const REPORT_GRACE: Duration = Duration::from_millis(20);
/// In a longer interval between two samples, this process has not run.
const MAX_INTERVAL: Duration = Duration::from_millis(200);

/// What another holder has delivered that the client has not read: 0 if nothing, and `COMPLETE` if it owes nothing more.
pub(super) type Backlog = usize;
pub(super) const COMPLETE: Backlog = usize::MAX;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Activity {
    Receiving,
    Sending,
}

struct Delay {
    holder: Holder,
    /// The client waited for this holder, and most others for the client.
    alone: Duration,
    /// It was sending to this holder, and the others had not had their turn yet. The client's link may be the cause.
    unproven: Duration,
}

struct Delays(Vec<Delay>);

impl Delays {
    fn new(holders: impl Iterator<Item = Holder>) -> Delays {
        let (alone, unproven) = (Duration::ZERO, Duration::ZERO);
        Delays(holders.map(|holder| Delay { holder, alone, unproven }).collect())
    }

    /// The client has waited for `holder` between two samples of the others' backlogs.
    fn add(&mut self, holder: Holder, activity: Activity, interval: Duration, (before, after): (&[Backlog], &[Backlog])) {
        let Some(delay) = self.0.iter_mut().find(|delay| delay.holder == holder) else {
            return;
        };
        let idle = before
            .iter()
            .zip(after)
            .filter(|(before, after)| **before > 0 && before == after)
            .count();
        if idle > 0 && idle * 2 >= after.len() {
            delay.alone += interval.min(MAX_INTERVAL);
        } else if activity == Activity::Sending {
            delay.unproven += interval.min(MAX_INTERVAL);
        }
    }

    /// The drives of a slow node take turns in delaying a transfer, so they count together, unless they are most of it.
    fn of(&self, holder: Holder) -> (Duration, Duration) {
        let is_minority = self.0.iter().filter(|delay| delay.holder.node == holder.node).count() * 2 < self.0.len();
        let counts = |delay: &&Delay| delay.holder == holder || is_minority && delay.holder.node == holder.node;
        let own = || self.0.iter().filter(counts);
        (own().map(|delay| delay.alone).sum(), own().map(|delay| delay.unproven).sum())
    }

    fn is_late(&self, holder: Holder, elapsed: Duration, grace: Duration) -> bool {
        let (alone, unproven) = self.of(holder);
        alone > grace + elapsed.saturating_sub(alone + unproven) * FACTOR
    }

    fn suspect(&self, elapsed: Duration) -> Option<Holder> {
        let slowest = self.0.iter().max_by_key(|delay| delay.alone + delay.unproven)?.holder;
        let (alone, unproven) = self.of(slowest);
        let delay = alone + unproven;
        (self.0.len() > 1 && delay > REPORT_GRACE + elapsed.saturating_sub(delay) * FACTOR).then_some(slowest)
    }
}

/// Dropping it reports a holder that was late.
pub(super) struct Lateness<'a> {
    holders: &'a Holders,
    began: Instant,
    /// `None`: the transfer needs every holder on any path, so giving up gains nothing.
    grace: Option<Duration>,
    delays: RefCell<Delays>,
}

impl<'a> Lateness<'a> {
    pub(super) fn new(holders: &'a Holders, involved: impl Iterator<Item = Holder>, grace: Option<Duration>) -> Lateness<'a> {
        Lateness {
            holders,
            began: blocking::now(),
            grace,
            delays: RefCell::new(Delays::new(involved)),
        }
    }

    /// Watches one wait for `holder`, during which the client reads from no other. `others` samples their backlogs.
    pub(super) fn watch(&self, holder: Holder, activity: Activity, others: impl Fn() -> Vec<Backlog>) -> impl Fn(Duration) -> Result<()> {
        let last = RefCell::new((blocking::now(), Vec::new()));
        move |_| {
            let (now, (sampled_at, before)) = (blocking::now(), &mut *last.borrow_mut());
            // A timeout of the kernel can end a little early.
            if now.since(*sampled_at) < STREAM_TICK / 2 {
                return Ok(());
            }
            let (after, mut delays) = (others(), self.delays.borrow_mut());
            if !lock(&self.holders.own_link).is_limit(now, holder.node) {
                delays.add(holder, activity, now.since(*sampled_at), (before, &after));
            }
            (*sampled_at, *before) = (now, after);
            match self.grace {
                Some(grace) if delays.is_late(holder, now.since(self.began), grace) => Err(Error::late()),
                _ => Ok(()),
            }
        }
    }
}

impl Drop for Lateness<'_> {
    fn drop(&mut self) {
        if let Some(holder) = self.delays.get_mut().suspect(blocking::now().since(self.began)) {
            self.holders.record_late(holder);
        }
    }
}

#[cfg(test)]
mod tests;
