//! The members that the cluster takes for slow, from the verdicts of their probers (slow-members.md). One table for each node.

use openlake_io::Instant;
use openlake_peer::{ReadMostly, SlotId, SlotPlace};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A verdict that its prober does not repeat ends after this time.
pub(crate) const VERDICT_LEASE: Duration = Duration::from_secs(20);

/// What makes a member slow. Of causes that equally many probers give, the first counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SlowCause {
    Drive,
    /// Its threads get too little CPU time.
    Node,
    Link,
}

impl SlowCause {
    pub const ALL: [SlowCause; 3] = [SlowCause::Drive, SlowCause::Node, SlowCause::Link];

    /// The cause with the most votes.
    pub(crate) fn by_majority(votes: impl Fn(SlowCause) -> usize) -> SlowCause {
        let causes = SlowCause::ALL.into_iter().rev();
        causes.max_by_key(|cause| votes(*cause)).unwrap_or(SlowCause::Drive)
    }
}

/// What a prober has measured of a slow slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlowEvidence {
    pub cause: SlowCause,
    /// The time of its last late probe, and that of other drives at the same moment.
    pub probe_us: u64,
    pub usual_us: u64,
}

/// A slow drive, or a node that is slow as a whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlowMember {
    /// The slot that was probed.
    pub slot: SlotId,
    pub place: SlotPlace,
    pub evidence: SlowEvidence,
    pub witnesses: Vec<u32>,
    pub since: Instant,
    until: Instant,
}

impl SlowMember {
    pub fn is_whole_node(&self) -> bool {
        self.evidence.cause != SlowCause::Drive
    }
    pub(crate) fn covers(&self, place: SlotPlace) -> bool {
        self.place == place || self.is_whole_node() && self.place.node == place.node
    }
}

#[derive(Clone, Copy, Debug)]
struct Verdict {
    place: SlotPlace,
    evidence: SlowEvidence,
    until: Instant,
}

#[derive(Debug, Default)]
struct Table {
    /// By slot and prober.
    verdicts: BTreeMap<SlotId, BTreeMap<u32, Verdict>>,
    agreed: BTreeMap<SlotId, SlowMember>,
}

#[derive(Debug, Default)]
pub(crate) struct SlowMembers {
    table: ReadMostly<Table>,
    /// When the last agreement ends, or 0. Requests look no further while there is none.
    until_ns: AtomicU64,
}

impl SlowMembers {
    /// Records a verdict. `None`: the prober withdraws it.
    pub fn note(&self, (slot, place): (SlotId, SlotPlace), prober: u32, evidence: Option<SlowEvidence>, now: Instant) {
        self.table.update(|table| {
            let (verdicts, until) = (table.verdicts.entry(slot).or_default(), now.after(VERDICT_LEASE));
            verdicts.retain(|other, verdict| *other != prober && verdict.until > now && verdict.place == place);
            verdicts.extend(evidence.map(|evidence| (prober, Verdict { place, evidence, until })));
            table.agreed.retain(|_, member| member.until > now);
            let since = table.agreed.remove(&slot).map_or(now, |member| member.since);
            table.agreed.extend(agreement(slot, verdicts, since).map(|member| (slot, member)));
            let last = table.agreed.values().map(|member| member.until.0).max();
            self.until_ns.store(last.unwrap_or(0), Ordering::Release);
            true
        });
    }

    pub fn may_have_any(&self) -> bool {
        self.until_ns.load(Ordering::Acquire) != 0
    }

    /// Looks at the table only while an agreement lasts.
    pub fn with_current<T: Default>(&self, now: Instant, look: impl FnOnce(&mut dyn Iterator<Item = &SlowMember>) -> T) -> T {
        if self.until_ns.load(Ordering::Acquire) <= now.0 {
            return T::default();
        }
        look(&mut self.table.read().agreed.values().filter(|member| member.until > now))
    }

    /// A slow node is listed once, and without its drives.
    pub fn list(&self, now: Instant) -> Vec<SlowMember> {
        let mut members: Vec<SlowMember> = self.with_current(now, |members| members.cloned().collect());
        members.sort_by_key(|member| (member.place.node, !member.is_whole_node(), member.since));
        members.dedup_by(|later, earlier| earlier.covers(later.place));
        members
    }
}

/// One prober may be the slow party itself, so it takes two. A drive's own node probes it only where there are no two others.
fn agreement(slot: SlotId, verdicts: &BTreeMap<u32, Verdict>, since: Instant) -> Option<SlowMember> {
    let mut newest_first: Vec<&Verdict> = verdicts.values().collect();
    newest_first.sort_by_key(|verdict| std::cmp::Reverse(verdict.until));
    let place = newest_first.first()?.place;
    let needed = if verdicts.contains_key(&place.node) { 1 } else { 2 };
    let cause = SlowCause::by_majority(|cause| verdicts.values().filter(|verdict| verdict.evidence.cause == cause).count());
    Some(SlowMember {
        slot,
        place,
        evidence: newest_first.iter().find(|verdict| verdict.evidence.cause == cause)?.evidence,
        witnesses: verdicts.keys().copied().collect(),
        since,
        until: newest_first.get(needed - 1)?.until,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant(seconds * 1_000_000_000)
    }

    fn note(members: &SlowMembers, drive: u8, prober: u32, cause: Option<SlowCause>, seconds: u64) {
        let place = SlotPlace {
            node: 7,
            drive: drive.into(),
        };
        let (probe_us, usual_us) = (90_000, 1_000);
        let evidence = cause.map(|cause| SlowEvidence { cause, probe_us, usual_us });
        members.note((SlotId { set: 0, slot: drive }, place), prober, evidence, at(seconds));
    }

    #[test]
    fn a_member_is_slow_while_two_probers_say_so() {
        let members = SlowMembers::default();
        note(&members, 0, 1, Some(SlowCause::Drive), 1);
        assert_eq!(members.list(at(2)), []);
        note(&members, 0, 2, Some(SlowCause::Drive), 10);
        assert_eq!(members.list(at(20))[0].witnesses, [1, 2]);
        assert_eq!(members.list(at(21)), [], "the first verdict was not repeated");
        note(&members, 0, 1, Some(SlowCause::Drive), 22);
        assert_eq!(members.list(at(22))[0].since, at(22));
        note(&members, 0, 2, None, 23);
        assert!(!members.may_have_any());
    }

    #[test]
    fn a_slow_node_stands_for_its_drives() {
        let members = SlowMembers::default();
        for (drive, cause) in [(0, SlowCause::Drive), (1, SlowCause::Link), (2, SlowCause::Link)] {
            (1..=2).for_each(|prober| note(&members, drive, prober, Some(cause), 1));
        }
        let listed = members.list(at(2));
        assert_eq!(Vec::from_iter(listed.iter().map(|member| member.evidence.cause)), [SlowCause::Link]);
    }
}
