//! What drives admit, and the steps of drives: they learn the handoff state, are replaced, collect tombstones and purge.

use super::state::{KEYS, OBJECT, Record, SETS, Set, State, UNKNOWN, Value};
use super::{Bug, Scenario};

/// Where the family is, as far as one drive knows (rebalancing.md, "What a drive admits").
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Residence {
    Stays,
    Leaves,
    Sealed,
    Moved,
}

impl Scenario {
    pub fn residence(&self, set: usize, record: Record) -> Residence {
        let placements = self.placements(record.epoch);
        let last = *placements.end();
        if *placements.start() == last && !record.needs_purge {
            return Residence::Stays;
        }
        let Some(arrival) = placements.into_iter().find(|placement| self.set_of(*placement) == set) else {
            return Residence::Moved;
        };
        if record.passed >> (arrival + 1) != 0 {
            Residence::Moved
        } else if arrival == last {
            Residence::Stays
        } else if record.is_sealed {
            Residence::Sealed
        } else {
            Residence::Leaves
        }
    }
    /// The states of the drives that respond to a coordinator of `epoch`.
    pub fn responding(&self, set: &Set, epoch: u8) -> impl Iterator<Item = Record> {
        let known = set.drives.into_iter().filter(|sequence| *sequence != UNKNOWN);
        known
            .map(move |sequence| set.records[usize::from(sequence)])
            .filter(move |record| record.epoch <= epoch || self.bug == Bug::AnyEpoch)
    }
    fn has_quorum(&self, state: &State, (epoch, set): (u8, usize), admits: impl Fn(Residence) -> bool) -> bool {
        let drives = self.responding(&state.sets[set], epoch);
        drives.filter(|record| admits(self.residence(set, *record))).count() >= 2
    }
    pub fn may_write(&self, state: &State, route: (u8, usize)) -> bool {
        self.has_quorum(state, route, |residence| matches!(residence, Residence::Stays | Residence::Leaves))
    }
    pub fn may_read(&self, state: &State, route: (u8, usize)) -> bool {
        match self.bug {
            Bug::SealAdmitsReads => self.has_quorum(state, route, |residence| residence != Residence::Moved),
            _ => self.may_write(state, route),
        }
    }
    pub fn drive_steps(&self, state: &State, next: &mut Vec<State>) {
        for set in 0..SETS {
            self.learn(state, set, next);
            self.collect(state, set, next);
            self.purge(state, set, next);
        }
    }
    fn learn(&self, state: &State, number: usize, next: &mut Vec<State>) {
        let set = &state.sets[number];
        if !self.drives_diverge {
            let newer = set.drives[0] + 1..=set.sequence;
            return next.extend(newer.map(|sequence| state.with(|state| state.sets[number].drives = [sequence; 3])));
        }
        for (drive, stored) in set.drives.into_iter().enumerate() {
            let lowest = match stored {
                UNKNOWN if self.bug == Bug::BlankTrustsMessage => 1,
                UNKNOWN => set.sequence,
                stored => stored + 1,
            };
            next.extend((lowest..=set.sequence).map(|sequence| state.with(|state| state.sets[number].store(drive, sequence))));
            if state.budget.blank_drives > 0 && set.sequence > 0 {
                next.push(state.with(|state| {
                    state.budget.blank_drives -= 1;
                    state.sets[number].store(drive, if self.bug == Bug::BlankServes { 0 } else { UNKNOWN });
                }));
            }
        }
    }
    /// A tombstone is invisible once a read quorum has dropped it.
    fn collect(&self, state: &State, set: usize, next: &mut Vec<State>) {
        let drops = |residence| residence == Residence::Stays || residence == Residence::Leaves && self.bug == Bug::SourceCollects;
        if state.budget.collections == 0 || !self.has_quorum(state, (state.epoch, set), drops) {
            return;
        }
        for key in KEYS
            .into_iter()
            .filter(|key| matches!(state.sets[set].values[*key], Value::Tombstone(_)))
        {
            next.push(state.with(|state| {
                state.budget.collections -= 1;
                self.overwrite(state, set, key, Value::Absent);
            }));
        }
    }
    /// The rows are gone once every drive has purged them. Until then, one drive can bring them back.
    fn purge(&self, state: &State, number: usize, next: &mut Vec<State>) {
        let set = &state.sets[number];
        let purges = |record: &Record| match self.residence(number, *record) {
            Residence::Sealed => self.bug == Bug::PurgesSealed,
            residence => residence == Residence::Moved,
        };
        if self.responding(set, state.epoch).filter(purges).count() < set.drives.len() {
            return;
        }
        let record = set.record();
        let is_last = self.placements(record.epoch).count() == 1 && set.drives == [set.sequence; 3];
        next.push(state.with(|state| {
            let set = &mut state.sets[number];
            (set.values, set.in_doubt) = ([Value::Absent; 2], None);
            if is_last {
                set.commit(Record {
                    needs_purge: false,
                    ..record
                });
            }
        }));
    }
    /// Commits a version at a new ballot, which preempts a copy that has prepared the key, and any write in doubt.
    pub fn overwrite(&self, state: &mut State, set: usize, key: usize, value: Value) {
        state.sets[set].values[key] = value;
        if key == OBJECT {
            state.sets[set].in_doubt = None;
        }
        let target = |placement: u8| self.set_of(placement.into());
        state
            .copying
            .take_if(|copy| copy.is_prepared && target(copy.task.placement) == set && usize::from(copy.key) == key);
    }
}
