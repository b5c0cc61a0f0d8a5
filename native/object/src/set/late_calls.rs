//! Notices slots whose calls are often late, which is the reason to probe them (slow-members.md). It decides nothing else. Pure.

use foldhash::HashMap;
use openlake_io::Instant;
use openlake_peer::SlotId;
use std::time::Duration;

/// A call is late after this multiple of the median of its kind.
const LATE_FACTOR: u32 = 4;
const MIN_LATE: Duration = Duration::from_millis(10);
/// A call that a hedge has overtaken never gets as old as that.
const MIN_ABANDONED: Duration = Duration::from_millis(2);
/// One call that is twice as late, and takes so long, is reason enough, because a client that moves large objects makes few.
const VERY_LATE: Duration = Duration::from_millis(100);
/// A late call adds two to a score, and another one subtracts one.
const SUSPECT_SCORE: u8 = 8;
const MAX_SCORE: u8 = 32;
/// A pause of a node makes many calls late at once, but does not keep a score high for so long.
const SUSTAINED: Duration = Duration::from_millis(300);
const REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// Calls of one kind take about equally long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallKind {
    SmallRead,
    BulkRead,
    SmallWrite,
    BulkWrite,
}

/// A call that was answered, timed out, or was abandoned.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EndedCall {
    pub slot: SlotId,
    /// The number of slots of its set.
    pub slots: usize,
    pub kind: CallKind,
    pub duration: Duration,
    pub is_answered: bool,
}

#[derive(Clone, Copy, Default)]
struct Score {
    value: u8,
    /// When it becomes a suspicion if it stays high.
    due: Instant,
    /// How long the slot took for its last answer, and when that came.
    last: Option<(Duration, Instant)>,
}

/// The calls of one kind to one set.
#[derive(Default)]
struct Series {
    /// Follows the median by steps of a sixteenth.
    median: Duration,
    scores: Vec<Score>,
}

/// One core's calls.
#[derive(Default)]
pub(crate) struct LateCalls(HashMap<u32, [Series; 4]>);

impl LateCalls {
    /// Returns whether to report the slot.
    pub fn note(&mut self, call: EndedCall, now: Instant) -> bool {
        let of_set = self.0.entry(call.slot.set).or_default();
        let least = if call.is_answered { MIN_LATE } else { MIN_ABANDONED };
        // Calls of every kind share a drive with its bulk reads.
        let is_queueing = |kind: CallKind| of_set[kind as usize].are_others_queueing(call.slot.slot, now);
        let is_late = call.duration > least.max(of_set[call.kind as usize].median * LATE_FACTOR)
            && !is_queueing(call.kind)
            && !is_queueing(CallKind::BulkRead);
        let series = &mut of_set[call.kind as usize];
        if call.is_answered {
            series.follow(call.duration);
        } else if !is_late {
            return false;
        }
        series.scores.resize(call.slots.max(series.scores.len()), Score::default());
        let Some(score) = series.scores.get_mut(usize::from(call.slot.slot)) else {
            return false;
        };
        score.last = call.is_answered.then_some((call.duration, now)).or(score.last);
        if !is_late {
            score.value = score.value.saturating_sub(1);
            return false;
        }
        let is_very_late = call.duration >= VERY_LATE.max(series.median * 2 * LATE_FACTOR);
        if score.value < SUSPECT_SCORE {
            score.due = score.due.max(if is_very_late { now } else { now.after(SUSTAINED) });
        }
        score.value = MAX_SCORE.min(score.value + if is_very_late { SUSPECT_SCORE } else { 2 });
        if score.value < SUSPECT_SCORE || now < score.due {
            return false;
        }
        score.due = now.after(REPORT_INTERVAL);
        // If many slots are late, the cause is the load, or this node.
        let suspects = series.scores.iter().filter(|score| score.value >= SUSPECT_SCORE).count();
        suspects <= 1.max(call.slots / 4)
    }
}

impl Series {
    /// Whether most other slots take long too. They would be idle beside a slow member, and probes would add to their queues.
    fn are_others_queueing(&self, slot: u8, now: Instant) -> bool {
        let others = (0..).zip(&self.scores).filter(|(other, _)| *other != slot);
        let times = others.filter_map(|(_, score)| score.last);
        let is_queueing = |(time, at): (Duration, Instant)| time >= VERY_LATE && now.since(at) <= REPORT_INTERVAL + time;
        times.map(|last| if is_queueing(last) { 1 } else { -1 }).sum::<i32>() > 0
    }

    fn follow(&mut self, duration: Duration) {
        let step = self.median / 16 + Duration::from_nanos(100);
        self.median = match self.median {
            Duration::ZERO => duration,
            median if duration > median => median + step,
            median => median.saturating_sub(step).max(duration),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// The slots reported in 10 s, in which each is called every 10 ms. `None`: abandoned after 20 ms.
    fn reported(duration_ms: impl Fn(u8, u64) -> Option<u64>) -> Vec<u8> {
        let (mut calls, mut reported) = (LateCalls::default(), BTreeSet::new());
        for (at_ms, slot) in (0..10_000).step_by(10).flat_map(|at_ms| (0..16).map(move |slot| (at_ms, slot))) {
            let duration_ms = duration_ms(slot, at_ms);
            let call = EndedCall {
                slot: SlotId { set: 3, slot },
                slots: 16,
                kind: CallKind::SmallRead,
                duration: Duration::from_millis(duration_ms.unwrap_or(20)),
                is_answered: duration_ms.is_some(),
            };
            reported.extend(calls.note(call, Instant(at_ms * 1_000_000)).then_some(slot));
        }
        reported.into_iter().collect()
    }

    #[test]
    fn a_slot_is_reported_although_hedges_overtake_its_calls() {
        assert_eq!(reported(|slot, at_ms| (slot != 5 || at_ms % 190 == 0).then_some(1)), [5]);
    }

    #[test]
    fn a_longer_queue_among_saturated_drives_reports_nothing() {
        assert_eq!(reported(|slot, _| Some(if slot == 5 { 5_000 } else { 200 })), [0; 0]);
        assert_eq!(reported(|slot, _| Some(if slot == 5 { 5_000 } else { 20 })), [5]);
    }

    #[test]
    fn a_pause_or_the_slowness_of_all_reports_nothing() {
        assert_eq!(
            reported(|slot, at_ms| Some(if slot == 5 && at_ms % 1000 < 80 { 50 } else { 1 })),
            [0; 0]
        );
        let all_from_half_time = |duration_ms| reported(|_, at_ms| Some(if at_ms < 5_000 { 1 } else { duration_ms }));
        assert_eq!(all_from_half_time(50), [0; 0]);
        assert_eq!(all_from_half_time(500).len(), 4, "only the first very late calls");
    }
}
