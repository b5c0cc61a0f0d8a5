//! Decides from rounds of probes whether a slot is slow, why, and when it has recovered. Pure.

use crate::set::slow_members::{SlowCause, SlowEvidence};
use openlake_io::Instant;
use std::time::Duration;

/// A probe is late if it takes this multiple of the usual time, and this much longer. It is prompt within half of either.
const LATE_FACTOR: u32 = 4;
const LATE_MARGIN: Duration = Duration::from_millis(10);
/// A slot is slow after so many late probes over so long a time. One pause of a node makes only one probe late.
const MIN_LATE_PROBES: u32 = 3;
const MIN_SLOW_FOR: Duration = Duration::from_millis(2_500);
/// For each probe that is not late, a slow slot has at least so many that are; and the reverse for one that has recovered.
const MAJORITY: u32 = 4;
const RECOVERY: Duration = Duration::from_secs(30);
/// For a slot that was slow recently.
const RECOVERY_AFTER_RELAPSE: Duration = Duration::from_secs(90);
/// A slot that answers no probe for so long is down, not slow.
const MAX_SILENCE: Duration = Duration::from_secs(20);
const QUEUEING: Duration = Duration::from_millis(100);
/// Less work than this, in bytes per second, explains no delay.
const MIN_BUSY_WORK: u64 = 32 << 20;

/// What a node and one of its drives were doing just after a probe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Load {
    /// In bytes per second, with a fixed amount for each request.
    pub node_work: u64,
    pub drive_work: u64,
    /// The share of the time for which a thread was due to run, and did not.
    pub starved_percent: u8,
    /// How long the drive itself needs for a probe.
    pub drive_probe_us: u64,
}

/// A probe of the suspect, and those of other drives at the same moment.
#[derive(Clone, Debug, Default)]
pub(super) struct Round {
    /// What each drive wrote, and read again.
    pub bytes: u64,
    pub probe: Duration,
    pub others: Vec<Duration>,
    /// `None`: its node did not report in time.
    pub load: Option<Load>,
    pub other_loads: Vec<Load>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Finding {
    Prompt,
    /// Between the thresholds, or late under more load than the others have.
    Unclear,
    Late(SlowEvidence),
}

/// Whether a probe is prompt whatever those of other drives take.
pub(super) fn is_surely_prompt(probe: Duration) -> bool {
    probe <= LATE_MARGIN / 2
}

fn median<T: Ord + Copy>(values: impl Iterator<Item = T>) -> Option<T> {
    let mut values: Vec<T> = values.collect();
    values.sort_unstable();
    values.get(values.len() / 2).copied()
}

impl Round {
    fn usual(&self) -> Option<Duration> {
        median(self.others.iter().copied())
    }

    /// Whether the loads are needed.
    pub fn seems_late(&self) -> bool {
        self.usual()
            .is_some_and(|usual| self.probe > (usual * LATE_FACTOR).max(usual + LATE_MARGIN))
    }

    pub fn finding(&self) -> Finding {
        let usual = self.usual().unwrap_or_default();
        if self.probe <= (usual * (LATE_FACTOR / 2)).max(usual + LATE_MARGIN / 2) {
            return Finding::Prompt;
        }
        let is_busy = self.is_busier(|load| load.node_work) || self.is_busier(|load| load.drive_work) || self.is_saturated();
        if !self.seems_late() || is_busy {
            return Finding::Unclear;
        }
        Finding::Late(SlowEvidence {
            cause: self.cause(),
            probe_us: self.probe.as_micros() as u64,
            usual_us: usual.as_micros() as u64,
        })
    }

    fn is_busier(&self, work: fn(&Load) -> u64) -> bool {
        let usual = median(self.other_loads.iter().map(work)).unwrap_or(0);
        self.load.is_some_and(|load| work(&load) > MIN_BUSY_WORK.max(2 * usual))
    }

    /// Whether the probe has waited in a drive that works at least half as fast as the others have shown that they can.
    fn is_saturated(&self) -> bool {
        let least_work = self.other_loads.iter().map(|load| load.drive_work).min().unwrap_or(0);
        let work = self.load.map_or(0, |load| load.drive_work.saturating_sub(least_work));
        let usual_us = median(self.other_loads.iter().map(|load| load.drive_probe_us)).unwrap_or(0);
        self.cause() == SlowCause::Drive && work.saturating_mul(usual_us) / 1_000_000 > self.bytes
    }

    /// Whether the others have such queues that a larger probe would only lengthen them.
    pub fn are_others_queueing(&self) -> bool {
        self.usual().is_some_and(|usual| usual >= QUEUEING)
    }

    fn cause(&self) -> SlowCause {
        match self.load {
            // A starved thread is also late to see its drive's completions.
            Some(load) if load.starved_percent >= 50 => SlowCause::Node,
            Some(load) if Duration::from_micros(load.drive_probe_us) * 2 >= self.probe => SlowCause::Drive,
            _ => SlowCause::Link,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Judgement {
    Suspected,
    Slow(SlowEvidence),
    /// It never was slow, has recovered, or is down.
    Closed,
}

/// The findings since a time.
#[derive(Clone, Copy, Debug)]
struct Tally {
    since: Instant,
    prompt: u32,
    unclear: u32,
    late: u32,
}

impl Tally {
    fn from(since: Instant) -> Tally {
        Tally {
            since,
            prompt: 0,
            unclear: 0,
            late: 0,
        }
    }
}

/// One prober's findings about one slot.
pub(super) struct Case {
    recovery: Duration,
    is_slow: bool,
    tally: Tally,
    last_finding_at: Instant,
    last_evidence: Option<SlowEvidence>,
    /// By cause. Older findings count less.
    votes: [usize; SlowCause::ALL.len()],
}

impl Case {
    pub fn open(now: Instant, is_relapse: bool) -> Case {
        Case {
            recovery: if is_relapse { RECOVERY_AFTER_RELAPSE } else { RECOVERY },
            is_slow: false,
            tally: Tally::from(now),
            last_finding_at: now,
            last_evidence: None,
            votes: Default::default(),
        }
    }

    /// `None`: the slot did not answer the probe.
    pub fn note(&mut self, finding: Option<Finding>, now: Instant) -> Judgement {
        let Some(finding) = finding else {
            let is_down = now.since(self.last_finding_at) >= MAX_SILENCE;
            return if is_down { Judgement::Closed } else { self.standing() };
        };
        self.count(finding, now);
        let Tally {
            since,
            prompt,
            unclear,
            late,
        } = self.tally;
        if !self.is_slow {
            if (prompt + unclear) * MAJORITY > late {
                return Judgement::Closed;
            }
            if late >= MIN_LATE_PROBES && now.since(since) >= MIN_SLOW_FOR {
                (self.is_slow, self.tally) = (true, Tally::from(now));
            }
        } else if late * MAJORITY > prompt + unclear {
            self.tally = Tally::from(now);
        } else if now.since(since) >= self.recovery {
            if prompt >= unclear + late {
                return Judgement::Closed;
            }
            self.tally = Tally::from(now);
        }
        self.standing()
    }

    fn count(&mut self, finding: Finding, now: Instant) {
        self.last_finding_at = now;
        match finding {
            Finding::Prompt => self.tally.prompt += 1,
            Finding::Unclear => self.tally.unclear += 1,
            Finding::Late(evidence) => {
                self.tally.late += 1;
                self.votes = self.votes.map(|votes| votes * 7 / 8);
                self.votes[evidence.cause as usize] += 64;
                self.last_evidence = Some(evidence);
            }
        }
    }

    fn standing(&self) -> Judgement {
        let cause = SlowCause::by_majority(|cause| self.votes[cause as usize]);
        match self.last_evidence.filter(|_| self.is_slow) {
            Some(evidence) => Judgement::Slow(SlowEvidence { cause, ..evidence }),
            None => Judgement::Suspected,
        }
    }
}

#[cfg(test)]
mod tests;
