//! The steps of the operator, nodes, movers, drives and clients.

use super::state::{ABSENT, Layout, Record, Set, State};
use super::{Bug, Scenario};
use crate::reachable::changed;

impl Scenario {
    pub fn steps(&self, state: &State, next: &mut Vec<State>) {
        self.publish(state, next);
        for set in self.sets_of(state.layout) {
            self.restart(state, set, next);
            self.enter(state, set, next);
            self.hand_off(state, set, next);
            self.learn(state, set, next);
            self.purge(state, set, next);
        }
        if let Some((layout, value)) = state.copy
            && self.serves(state, layout, self.placements(layout).1)
        {
            next.push(changed(state, |state| self.overwrite(state, self.placements(layout).1, value)));
        }
        for set in self.serving_sets(state).filter(|_| state.writes < self.writes) {
            next.push(changed(state, |state| {
                state.writes += 1;
                state.truth = 1 + state.writes;
                self.overwrite(state, set, state.truth);
            }));
        }
    }
    /// A new ballot preempts a copy that has prepared.
    fn overwrite(&self, state: &mut State, set: usize, value: u8) {
        state.sets[set].value = value;
        state.copy.take_if(|(layout, _)| self.placements(*layout).1 == set);
    }
    fn is_complete(&self, set: usize, record: Record) -> bool {
        record.has_passed || !self.is_source(record.layout, set)
    }
    fn publish(&self, state: &State, next: &mut Vec<State>) {
        let layout = state.layout;
        let is_done = |set: usize| {
            let record = state.sets[set].record;
            let is_awaited = self.is_source(layout, set) || layout.has_write_off() && self.bug != Bug::EndsBeforeEntering;
            !is_awaited || record.layout == layout && self.is_complete(set, record)
        };
        let is_finished = self.sets_of(layout).all(is_done);
        // The complete copies of records that `openlake write-off` demands imply this. Its check of the purge may be outdated.
        let have_entered = self.sets_of(Layout::Last).all(|set| state.sets[set].has_entered(Layout::Moving));
        let successors = [
            (Layout::First, Layout::Moving, true),
            (Layout::Moving, Layout::Moved, is_finished),
            (Layout::Moving, Layout::WrittenOff, have_entered || self.bug == Bug::WritesOffEarly),
            (Layout::Moved, Layout::Last, true),
            (Layout::WrittenOff, Layout::Last, is_finished),
        ];
        for (_, successor, _) in successors.into_iter().filter(|(from, _, is_due)| *from == layout && *is_due) {
            next.push(changed(state, |state| {
                state.layout = successor;
                if !successor.has_write_off() {
                    state.before_write_off = successor;
                } else if !layout.has_write_off() {
                    self.lose(state);
                }
            }));
        }
    }
    /// Gives the key up if its home is the lost set.
    fn lose(&self, state: &mut State) {
        let lost = state.sets[self.lost];
        if self.home(state, state.before_write_off, true) == self.lost {
            state.truth = ABSENT;
        }
        if self.bug == Bug::DropsUnprovenCopies && self.lost == 0 && !lost.stored().next().is_some_and(|record| record.has_passed) {
            self.overwrite(state, self.last[1], ABSENT);
        }
    }
    fn restart(&self, state: &State, set: usize, next: &mut Vec<State>) {
        if !state.layout.has_write_off() || state.sets[set].has_restarted {
            return;
        }
        next.push(changed(state, |state| {
            state.sets[set].has_restarted = true;
            // The limitation: the target cannot tell a copy of a lost source from a key that was handed off.
            let source = state.sets[0];
            if self.lost == 0 && self.last == [set; 2] && !source.record.has_passed {
                state.truth = state.sets[set].value;
                state.has_revived_copy = state.truth != ABSENT && state.truth != source.value;
            }
        }));
    }
    fn enter(&self, state: &State, set: usize, next: &mut Vec<State>) {
        let (layout, record) = (state.layout_of(set), state.sets[set].record);
        if record.layout == layout {
            return;
        }
        let inherits = layout.has_write_off() && !record.layout.has_write_off();
        let entered = if record.is_sealed {
            Record {
                is_sealed: false,
                ..record
            }
        } else if !layout.has_move() && !self.is_complete(set, record)
            || inherits && record.needs_purge && self.bug != Bug::InheritsBeforePurge
        {
            return;
        } else {
            Record {
                layout,
                has_passed: record.has_passed && !(layout == Layout::WrittenOff && self.bug == Bug::CursorsRestart),
                needs_purge: record.needs_purge || !record.layout.has_move() && self.is_source(layout, set),
                is_sealed: false,
            }
        };
        next.push(changed(state, |state| {
            state.is_compared &= !record.is_sealed;
            state.sets[set].commit(entered);
        }));
    }
    /// Copy, seal, compare, advance. The cursor of a source that is not the key's home just passes.
    fn hand_off(&self, state: &State, source: usize, next: &mut Vec<State>) {
        let (layout, Set { record, value, .. }) = (state.layout_of(source), state.sets[source]);
        let may_begin = self.sets_of(layout).all(|set| state.sets[set].has_entered(layout));
        if record.layout != layout || self.is_complete(source, record) || !may_begin {
            return;
        }
        let (from, target) = self.placements(layout);
        if source != from || from == target || state.is_compared {
            next.push(changed(state, |state| {
                state.sets[source].commit(Record {
                    layout,
                    has_passed: true,
                    is_sealed: false,
                    needs_purge: record.needs_purge || self.bug != Bug::HandoffNeedsNoPurge,
                });
                state.is_compared &= !record.is_sealed;
                // The target was lost between the comparison and the handoff.
                if record.is_sealed && target == self.lost && state.layout.has_write_off() {
                    state.truth = ABSENT;
                }
            }));
        } else if !record.is_sealed {
            next.push(changed(state, |state| {
                state.sets[source].commit(Record { is_sealed: true, ..record })
            }));
            if value != ABSENT && self.serves(state, layout, source) && self.serves(state, layout, target) {
                next.push(changed(state, |state| state.copy = Some((layout, value))));
            }
        } else if state.sets[source].current_drives() >= 2 && self.serves(state, layout, target) {
            next.push(changed(state, |state| {
                state.is_compared = true;
                if value != ABSENT {
                    self.overwrite(state, target, value);
                }
            }));
        }
    }
    fn learn(&self, state: &State, number: usize, next: &mut Vec<State>) {
        let set = &state.sets[number];
        let mut store = |drives: [u8; 3]| next.push(changed(state, |state| state.sets[number].store(drives)));
        if self.diverging != Some(number) {
            return (1..=set.newest).for_each(|index| store([index; 3]));
        }
        for (drive, stored) in set.drives.into_iter().enumerate() {
            (stored + 1..=set.newest).for_each(|index| store(changed(&set.drives, |drives| drives[drive] = index)));
        }
    }
    /// The row is gone once every drive has purged it. Until then, one drive can bring it back.
    fn purge(&self, state: &State, number: usize, next: &mut Vec<State>) {
        let set @ Set { record, .. } = &state.sets[number];
        if set.stored().all(|record| record.needs_purge && self.has_moved(number, record)) {
            next.push(changed(state, |state| state.sets[number].value = ABSENT));
        }
        let is_purged = set.current_drives() == 3 && (set.value == ABSENT || !self.has_moved(number, *record));
        if record.needs_purge && !record.is_sealed && (is_purged || self.bug == Bug::PurgeOfQuorum && set.current_drives() == 2) {
            let needs_purge = false;
            next.push(changed(state, |state| state.sets[number].commit(Record { needs_purge, ..*record })));
        }
    }
}
