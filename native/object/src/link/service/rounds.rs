//! A leader's loop of upload rounds: runs each, records how far the remote has come, and pauses.

use crate::link::coordination::context::Link;
use crate::link::coordination::lease::Lease;
use crate::link::record::failure::{Cause, Failure};
use crate::link::upload::round::{self, Ending};
use crate::link::upload::stuck::Stuck;
use bytes::Bytes;
use openlake_peer::MAX_SKEW_MS;
use openlake_remote::Window;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

pub(super) const TICK: Duration = Duration::from_secs(1);
/// Between rounds while there is more to upload.
const BUSY_PAUSE: Duration = Duration::from_millis(50);
/// An idle link lists each erasure set once in this time, or in a tick if that is longer.
const PAUSE_PER_SET: Duration = Duration::from_millis(20);

/// A round, and a time by the wall clock.
#[derive(Clone, Copy, Default)]
struct Mark {
    round: u64,
    time_ms: u64,
}

/// The round and the time from before which the remote has all writes. `start` and `previous` are the starts of the last two rounds.
fn synced_by(ending: Ending, start: Mark, previous: Mark) -> Option<Mark> {
    match ending {
        Ending::Complete => Some(start),
        Ending::Through(cut_ms) => {
            let covers_previous = previous.time_ms + MAX_SKEW_MS < cut_ms;
            let round = if covers_previous { previous.round } else { 0 };
            Some(Mark { round, time_ms: cut_ms })
        }
        Ending::Unfinished | Ending::Incomplete | Ending::Stopped => None,
    }
}

fn pause_after(link: &Link, ending: Ending, duration: Duration) -> Duration {
    let set_count = link.coordinator().slots.layout().sets.len() as u32;
    match ending {
        Ending::Through(_) | Ending::Unfinished => BUSY_PAUSE,
        Ending::Complete if duration > TICK => BUSY_PAUSE,
        _ => TICK.max(PAUSE_PER_SET * set_count),
    }
}

/// What others should see without delay.
fn summary_of(lease: &Lease) -> impl PartialEq + use<> {
    let state = lease.state.borrow();
    let cause = state.upload_failure.as_ref().map(|failure| failure.cause);
    (state.backlog, cause, state.stuck_count)
}

pub(super) struct Rounds<'leader> {
    pub lease: &'leader Lease,
    /// As of the newest revision.
    pub link: &'leader RefCell<Rc<Link>>,
    /// Why the remote's new endpoint is not in use.
    pub relocation: &'leader RefCell<Option<Failure>>,
}

impl Rounds<'_> {
    fn link(&self) -> Rc<Link> {
        self.link.borrow().clone()
    }

    /// Never returns.
    pub async fn run(self) {
        let lease = self.lease;
        let window = Window::default();
        let mut stuck = BTreeMap::new();
        let mut previous = Mark::default();
        let mut outages = 0;
        loop {
            let link = self.link();
            let runtime = &link.coordinator().runtime;
            let began = runtime.now();
            let start = Mark {
                round: lease.round.get() + 1,
                time_ms: link.coordinator().wall_ms(),
            };
            let summary_before = summary_of(lease);
            lease.round.set(start.round);

            let ending = self.run_one(&link, &window, &mut stuck).await.unwrap_or_else(|failure| {
                lease.state.borrow_mut().upload_failure = Some(failure);
                Ending::Stopped
            });
            if let Some(synced) = synced_by(ending, start, previous) {
                self.record(synced).await;
            }
            if summary_of(lease) != summary_before {
                lease.publish();
            }
            lease.round_ended.notify();
            previous = start;
            outages = if ending == Ending::Stopped { outages + 1 } else { 0 };

            let is_flush_waiting = lease.flushed_round.get() > start.round;
            if is_flush_waiting {
                continue;
            }
            if ending == Ending::Stopped {
                self.await_remote(outages).await;
            } else {
                let pause = pause_after(&link, ending, runtime.now().since(began));
                lease.round_wanted.wait_timeout(runtime, pause).await;
            }
        }
    }

    /// A link that does not upload only checks that it has a remote.
    async fn run_one(&self, link: &Link, window: &Window, stuck: &mut BTreeMap<Bytes, Stuck>) -> Result<Ending, Failure> {
        if let Some(failure) = self.relocation.borrow().clone() {
            return Err(failure);
        }
        if link.view.mode.uploads() {
            return round::run(link, self.lease, window, stuck).await;
        }
        link.remote().await?;
        self.lease.state.borrow_mut().upload_failure = None;
        Ok(Ending::Complete)
    }

    async fn record(&self, synced: Mark) {
        let lease = self.lease;
        let known_ms = lease.state.borrow().synced_through_ms;
        lease.state.borrow_mut().synced_through_ms = synced.time_ms.max(known_ms);
        if lease.flushed_round.get() > lease.synced_round.get() {
            // The status after a flush shows its result.
            lease.save().await;
        }
        lease.synced_round.set(synced.round.max(lease.synced_round.get()));
    }

    /// Pauses after a round that has stopped, and for as long as the remote is unavailable: each round would list the growing backlog,
    /// and read objects in vain. A new flush ends the wait. `outages`: the rounds in a row that have stopped.
    async fn await_remote(&self, outages: u32) {
        let lease = self.lease;
        let is_unavailable = |failure: &Failure| failure.cause == Cause::Unavailable;
        for pauses in outages.. {
            let link = self.link();
            let is_awaited = lease.flushed_round.get() > lease.synced_round.get();
            let pause = if is_awaited { TICK } else { TICK * pauses.min(10) };
            lease.round_wanted.wait_timeout(&link.coordinator().runtime, pause).await;
            let is_wanted = || lease.flushed_round.get() > lease.round.get();
            if is_wanted() || !lease.state.borrow().upload_failure.as_ref().is_some_and(is_unavailable) {
                return;
            }
            if !link.probe().await.is_err_and(|failure| is_unavailable(&failure)) || is_wanted() {
                return;
            }
        }
    }
}
