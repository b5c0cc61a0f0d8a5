//! Watches the bytes of a read arrive, and ends it if the client's link is too slow (docs/internals/direct.md, "A slow client").

use super::lateness::{Backlog, COMPLETE};
use crate::call::lock;
use crate::error::{Error, Result};
use crate::holders::Holders;
use openlake_direct::Holder;
use openlake_io::blocking::STREAM_TICK;
use openlake_io::{Instant, blocking};
use std::cell::RefCell;
use std::ops::Range;
use std::time::Duration;

/// A holder closes a connection that has not taken its response within 10 s.
const MAX_ROUND: Duration = Duration::from_secs(8);
/// A shorter time says too little about the rest of a round.
const MIN_OBSERVED: Duration = Duration::from_secs(1);

pub(super) struct Trickle<'a> {
    holders: &'a Holders,
    /// When the stripe must have arrived for its round to end in time. `None`: the wait is for the heads, and so for the drives.
    due: Option<Instant>,
}

impl<'a> Trickle<'a> {
    pub(super) fn of_heads(holders: &'a Holders) -> Trickle<'a> {
        Trickle { holders, due: None }
    }

    pub(super) fn of_stripe(holders: &'a Holders, answered_at: Instant, round: &Range<u64>, stripe: u64) -> Trickle<'a> {
        let share = (stripe + 1 - round.start) as f64 / (round.end - round.start) as f64;
        let due = Some(answered_at.after(MAX_ROUND.mul_f64(share).max(MIN_OBSERVED)));
        Trickle { holders, due }
    }

    /// Watches one wait for `holder`. `others` samples the backlogs of the round's other holders.
    pub(super) fn watch(&self, holder: Holder, others: impl Fn() -> Vec<(Holder, Backlog)>) -> impl Fn(Duration) -> Result<()> {
        let last = RefCell::new((blocking::now(), Vec::new()));
        move |silence| {
            let (now, (sampled_at, before)) = (blocking::now(), &mut *last.borrow_mut());
            if now.since(*sampled_at) < STREAM_TICK / 2 {
                return Ok(());
            }
            let after = others();
            let mut link = lock(&self.holders.own_link);
            // The first bytes of a response show only that its drive has answered.
            let grows =
                |(before, after): &(&(Holder, Backlog), &(Holder, Backlog))| (1..after.1).contains(&before.1) && after.1 != COMPLETE;
            for (_, (other, _)) in before.iter().zip(&after).filter(grows) {
                link.note_arrival(now, other.node);
            }
            if self.due.is_some() && !before.is_empty() && silence.is_zero() {
                link.note_arrival(now, holder.node);
            }
            (*sampled_at, *before) = (now, after);
            if self.due.is_some_and(|due| due < now) && link.is_limit(now, holder.node) && !link.has_given_up(now) {
                link.give_up(now);
            }
            if link.has_given_up(now) { Err(Error::slow_link()) } else { Ok(()) }
        }
    }
}
