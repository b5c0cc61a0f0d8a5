//! What one core's rounds of reads show about the queues of each set's drives (protocol.md, "Overload"). Pure.

use foldhash::HashMap;
use openlake_io::Instant;
use openlake_qos::User;
use std::collections::hash_map::Entry;
use std::time::Duration;

/// A time says nothing about later rounds once the set has been idle for this long, and for twice that time.
const MIN_VALID: Duration = Duration::from_secs(1);

/// Fewer rounds say little about the queues, which are then mostly those of other cores.
const MIN_SAMPLE: u32 = 16;

/// Heads bypass a drive's queue, so their times are kept apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ReadKind {
    Heads,
    Blocks,
}

#[derive(Default)]
pub(crate) struct ReadLoad {
    /// By set: the mean of the recent rounds, and when the last one ended.
    usual: HashMap<(u32, ReadKind), (Duration, Instant)>,
    /// By set, for the users who have rounds in flight.
    backlogs: HashMap<(u32, User), Backlog>,
}

#[derive(Default)]
struct Backlog {
    rounds: u32,
    /// How long a recent round took, how many were ahead of it, and when it ended.
    last_time: Duration,
    last_ahead: u32,
    last_ended: Instant,
}

impl ReadLoad {
    pub fn usual_time(&self, set: u32, kind: ReadKind, now: Instant) -> Duration {
        match self.usual.get(&(set, kind)) {
            Some((mean, noted)) if now.since(*noted) <= MIN_VALID.max(*mean * 2) => *mean,
            _ => Duration::ZERO,
        }
    }

    pub fn note_time(&mut self, set: u32, kind: ReadKind, time: Duration, now: Instant) {
        let mean = match self.usual_time(set, kind, now) {
            Duration::ZERO => time,
            mean => (mean * 7 + time) / 8,
        };
        self.usual.insert((set, kind), (mean, now));
    }

    /// Returns how many rounds of the user are ahead of this one.
    pub fn begin(&mut self, set: u32, user: User) -> u32 {
        let backlog = self.backlogs.entry((set, user)).or_default();
        backlog.rounds += 1;
        backlog.rounds - 1
    }

    pub fn end(&mut self, set: u32, user: User, ahead: u32, began: Instant, now: Instant) {
        let Entry::Occupied(mut entry) = self.backlogs.entry((set, user)) else {
            return;
        };
        let backlog = entry.get_mut();
        // A round that the drives answer from memory must not hide their queues.
        let (time, is_outdated) = (now.since(began), now.since(backlog.last_ended) > backlog.last_time / 4);
        if time >= backlog.last_time / 2 || is_outdated {
            (backlog.last_time, backlog.last_ahead, backlog.last_ended) = (time, ahead, now);
        }
        backlog.rounds -= 1;
        if backlog.rounds == 0 {
            entry.remove();
        }
    }

    /// Whether a further round of the user would wait for longer than `limit`. The wait grows with the rounds in flight (Little's law). A
    /// short time predicts no long one, because most of it may not be spent in a queue.
    pub fn is_overloaded(&self, set: u32, user: User, limit: Duration) -> bool {
        self.backlogs.get(&(set, user)).is_some_and(|backlog| {
            let is_long = backlog.last_time > if backlog.rounds < MIN_SAMPLE { limit * 3 / 4 } else { limit / 2 };
            is_long && backlog.last_time * (backlog.rounds + 1) > limit * (backlog.last_ahead + 1)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(20);

    #[test]
    fn a_user_is_admitted_up_to_the_rounds_that_the_drives_serve_within_the_limit() {
        let (mut load, busy) = (ReadLoad::default(), User::named("busy"));
        let ahead: Vec<u32> = (0..100).map(|_| load.begin(1, busy)).collect();
        // The drives serve two rounds a second.
        for ahead in ahead {
            let now = Instant(0).after(Duration::from_millis(500) * (ahead + 1));
            load.end(1, busy, ahead, Instant(0), now);
            let cached = load.begin(1, busy);
            load.end(1, busy, cached, now, now);
            assert_eq!(load.is_overloaded(1, busy, LIMIT), (20..60).contains(&ahead), "{ahead}");
            assert!(!load.is_overloaded(1, User::ROOT, LIMIT) && !load.is_overloaded(2, busy, LIMIT));
        }
        assert!(load.backlogs.is_empty());
    }

    #[test]
    fn the_time_of_a_past_overload_is_forgotten() {
        let (mut load, at) = (ReadLoad::default(), |seconds| Instant(0).after(Duration::from_secs(seconds)));
        load.note_time(1, ReadKind::Blocks, LIMIT, at(0));
        let usual = |kind, seconds| load.usual_time(1, kind, at(seconds)).as_secs();
        assert_eq!(
            [usual(ReadKind::Blocks, 40), usual(ReadKind::Blocks, 41), usual(ReadKind::Heads, 1)],
            [20, 0, 0]
        );
    }
}
