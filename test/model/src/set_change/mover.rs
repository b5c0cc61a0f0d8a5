//! The steps of the operator and of movers: layouts, copies, seals and handoffs.

use super::state::{Copying, Handoff, KEYS, OBJECT, Record, SETS, State, Task, Value};
use super::{Bug, Scenario};

impl Scenario {
    /// Whether every source has finished the move to `placement`.
    fn is_complete(&self, state: &State, placement: usize) -> bool {
        let mut sources = (*self.placements(state.epoch).start()..placement).map(|earlier| self.set_of(earlier));
        sources.all(|source| state.sets[source].record().passed >> placement & 1 == 1)
    }
    pub fn is_finished(&self, state: &State) -> bool {
        let home = self.home(state.current_view());
        usize::from(state.epoch) + 1 == self.layouts().len()
            && self.may_write(state, (state.epoch, home))
            && (0..SETS).all(|set| set == home || state.sets[set].values == [Value::Absent; 2])
    }
    /// The operator publishes the next layout, and sets enter the newest one.
    pub fn layout_steps(&self, state: &State, next: &mut Vec<State>) {
        let placements = self.placements(state.epoch);
        if let Some((first, _)) = self.layouts().get(usize::from(state.epoch) + 1)
            && (first == placements.start() || placements.clone().skip(1).all(|placement| self.is_complete(state, placement)))
        {
            next.push(state.with(|state| state.epoch += 1));
        }
        let target = self.set_of(*placements.end());
        for (number, set) in state.sets.iter().enumerate() {
            let record = set.record();
            let is_member = set.sequence > 0 || self.sets_of(state.epoch).any(|member| member == number);
            if record.epoch == state.epoch || !is_member {
                continue;
            }
            let has_moves = placements.clone().count() > 1;
            let entered = if has_moves && number == target && record.needs_purge && self.bug != Bug::ReturnBeforePurge {
                // It purges under the layout that ended the previous move.
                let epoch = state.epoch - 1;
                (record.epoch < epoch).then_some(Record { epoch, ..record })
            } else {
                Some(Record {
                    epoch: state.epoch,
                    is_sealed: false,
                    needs_purge: record.needs_purge || has_moves && number != target,
                    ..record
                })
            };
            next.extend(entered.map(|record| state.with(|state| state.sets[number].commit(record))));
        }
    }
    /// What movers may begin now: the newest incomplete move, once two drives of every set have entered the layout.
    fn tasks(&self, state: &State) -> Vec<Task> {
        let epoch = state.epoch;
        let has_entered = |set: usize| {
            self.responding(&state.sets[set], epoch)
                .filter(|record| record.epoch == epoch)
                .count()
                >= 2
        };
        let (first, last) = self.placements(epoch).into_inner();
        let running = (first + 1..=last).rev().find(|placement| !self.is_complete(state, *placement));
        let Some(placement) = running.filter(|_| self.bug == Bug::BeginsEarly || self.sets_of(epoch).all(has_entered)) else {
            return Vec::new();
        };
        let has_work = |source: &usize| {
            let record = state.sets[*source].record();
            record.epoch == epoch && record.passed >> placement & 1 == 0
        };
        let sources = (first..placement).map(|earlier| self.set_of(earlier)).filter(has_work);
        sources
            .map(|source| Task {
                epoch,
                source: source as u8,
                placement: placement as u8,
                carries: self.home(state.current_view()) == source || self.bug == Bug::MovesForeignCopies,
            })
            .collect()
    }
    pub fn mover_steps(&self, state: &State, next: &mut Vec<State>) {
        for task in self.tasks(state) {
            self.seal(state, task, next);
            if task.carries && state.budget.copies > 0 && state.copying.is_none() {
                next.extend(KEYS.map(|key| {
                    state.with(|state| {
                        state.budget.copies -= 1;
                        state.copying = Some(Copying {
                            task,
                            key: key as u8,
                            is_prepared: false,
                            read: None,
                        });
                    })
                }));
            }
        }
        if let Some(copy) = state.copying {
            self.copy(state, copy, next);
        }
        for (mover, handoff) in state.handoffs.into_iter().enumerate() {
            if let Some(handoff) = handoff {
                self.hand_off(state, mover, handoff, next);
            }
        }
    }
    fn seal(&self, state: &State, task: Task, next: &mut Vec<State>) {
        let source = usize::from(task.source);
        let record = state.sets[source].record();
        let toggled = Record {
            is_sealed: !record.is_sealed,
            ..record
        };
        if record.is_sealed && state.budget.takeovers > 0 {
            next.push(state.with(|state| {
                state.budget.takeovers -= 1;
                state.sets[source].commit(toggled);
            }));
        }
        if let Some(mover) = state.handoffs.iter().position(Option::is_none).filter(|_| !record.is_sealed) {
            next.push(state.with(|state| {
                state.sets[source].commit(toggled);
                state.handoffs[mover] = Some(Handoff {
                    task,
                    sequence: state.sets[source].sequence,
                    compared_keys: 0,
                });
            }));
        }
    }
    /// Prepare in the target, read the source, accept in the target. Any time may pass between them.
    fn copy(&self, state: &State, copy: Copying, next: &mut Vec<State>) {
        let (source, target) = (usize::from(copy.task.source), self.set_of(copy.task.placement.into()));
        let key = usize::from(copy.key);
        let reads_first = self.bug == Bug::ReadBeforePrepare;
        if copy.read.is_none() && copy.is_prepared != reads_first {
            if self.may_read(state, (copy.task.epoch, source)) {
                let read = Some(state.sets[source].values[key]);
                next.push(state.with(|state| state.copying = Some(Copying { read, ..copy })));
            }
        } else if self.may_write(state, (copy.task.epoch, target)) {
            next.push(state.with(|state| match copy.read.filter(|_| copy.is_prepared) {
                None => state.copying = Some(Copying { is_prepared: true, ..copy }),
                Some(Value::Absent) => state.copying = None,
                Some(value) => self.overwrite(state, target, key, value),
            }));
        }
    }
    /// Under the seal: makes the target equal key by key, then advances the cursor.
    fn hand_off(&self, state: &State, mover: usize, handoff: Handoff, next: &mut Vec<State>) {
        let Handoff { task, sequence, .. } = handoff;
        let (source, target) = (usize::from(task.source), self.set_of(task.placement.into()));
        let (set, key) = (&state.sets[source], usize::from(handoff.compared_keys));
        if key == KEYS.len() {
            next.push(state.with(|state| {
                state.handoffs[mover] = None;
                if set.sequence == sequence || self.bug == Bug::HandoffWithoutCondition {
                    state.sets[source].commit(Record {
                        passed: set.record().passed | 1 << task.placement,
                        is_sealed: false,
                        ..set.record()
                    });
                }
            }));
            return;
        }
        let sealed = set.drives.iter().filter(|stored| **stored == sequence).count();
        if sealed < if self.bug == Bug::SealOfOneDrive { 1 } else { 2 } {
            if set.sequence > sequence {
                next.push(state.with(|state| state.handoffs[mover] = None));
            }
            return;
        }
        // Depending on the drives that respond, the mover commits a write in doubt or never sees it.
        if let Some(value) = set.in_doubt.filter(|_| key == OBJECT) {
            next.push(state.with(|state| self.write(state, source, OBJECT, value)));
        }
        let is_skipped = match set.values[key] {
            Value::Absent => true,
            Value::Tombstone(_) if self.bug == Bug::TombstonesStay => true,
            value => !task.carries || value == state.sets[target].values[key] || key != OBJECT && self.bug == Bug::RelativesStay,
        };
        if is_skipped || self.may_write(state, (task.epoch, target)) {
            next.push(state.with(|state| {
                if !is_skipped {
                    self.overwrite(state, target, key, set.values[key]);
                }
                state.handoffs[mover] = Some(Handoff {
                    compared_keys: handoff.compared_keys + 1,
                    ..handoff
                });
            }));
        }
    }
}
