//! All steps that can follow a state.

use crate::config::{Config, Kind};
use crate::record::{Ballot, INITIAL, bit, descending};
use crate::state::{Answer, Phase, Reply, State};
use std::fmt::Write;

/// Steps out of a state; texts only when a trace is to be printed.
pub struct Steps {
    pub next: Vec<(String, State)>,
    named: bool,
    here: State,
}

impl Steps {
    /// No steps yet.
    pub fn new(named: bool, here: &State) -> Steps {
        Steps {
            next: Vec::new(),
            named,
            here: here.clone(),
        }
    }
    fn add(&mut self, mut state: State, text: impl FnOnce() -> String) {
        state.drives.sort_unstable();
        if state != self.here {
            self.next.push((if self.named { text() } else { String::new() }, state));
        }
    }
}

fn shown(ballot: Ballot) -> String {
    format!("{}.{}", ballot >> 3, ballot & 7)
}

impl Config {
    /// The first state, in its normal form.
    pub fn start(&self) -> State {
        let mut state = self.first_state();
        state.drives.sort_unstable();
        state
    }

    /// All states that one step leads to.
    pub fn steps(&self, state: &State, named: bool) -> Vec<(String, State)> {
        let mut steps = Steps::new(named, state);
        for operation in 0..self.operations.len() {
            match state.operations[operation].phase {
                Phase::Idle if self.may_begin(state, operation) => {
                    for begun in self.begin(state, operation) {
                        let ballot = begun.operations[operation].ballot;
                        steps.add(begun, || {
                            format!(
                                "operation {operation} {:?} begins, ballot {}",
                                self.operations[operation],
                                shown(ballot)
                            )
                        });
                    }
                }
                Phase::Idle | Phase::Done | Phase::Crashed => {}
                Phase::Fill => self.fills(state, operation, &mut steps),
                _ => {
                    self.handlings(state, operation, &mut steps);
                    self.decisions(state, operation, &mut steps);
                }
            }
        }
        self.late_proposals(state, &mut steps);
        self.marks_and_drops(state, &mut steps);
        self.faults(state, &mut steps);
        steps.next
    }

    fn may_begin(&self, state: &State, operation: usize) -> bool {
        let blank = state.drives.iter().any(|drive| drive.backfilling != 0);
        match self.operations[operation] {
            Kind::Heal if !self.bugs.heal_early() && !blank => return false,
            Kind::Retry if state.operations[0].proposed == 0 || state.operations[0].phase == Phase::Done => return false,
            _ => {}
        }
        let earlier = self.order.iter().filter(|(_, second)| *second == operation);
        earlier
            .into_iter()
            .all(|(first, _)| matches!(state.operations[*first].phase, Phase::Done | Phase::Crashed))
    }

    fn fills(&self, state: &State, operation: usize, steps: &mut Steps) {
        let ballot = state.operations[operation].fill;
        for drive in state.distinct_drives().filter(|drive| state.drives[*drive].backfilling > 0) {
            let mut next = state.clone();
            self.fill(&mut next, drive, ballot);
            self.finish(&mut next, operation, crate::state::Outcome::None, 0);
            steps.add(next, || {
                format!("operation {operation} fills {} into blank drive {drive}", shown(ballot))
            });
        }
    }

    fn handlings(&self, state: &State, operation: usize, steps: &mut Steps) {
        let mine = state.operations[operation];
        for drive in state.distinct_drives() {
            let held = state.drives[drive];
            let mut next = state.clone();
            if held.answers[operation].reply == Reply::None && self.handle(&mut next, operation, drive) {
                let reply = next.drives[drive].answers[operation].reply;
                let phase = mine.phase;
                steps.add(next, || {
                    format!(
                        "drive {drive} handles operation {operation} {phase:?} {} -> {reply:?}",
                        shown(mine.ballot)
                    )
                });
            }
            let overtaken = mine.phase == Phase::Accept && held.marks >> mine.ballot > 1;
            if self.bugs.dup_refusal() && overtaken && held.answers[operation].reply == Reply::Ack {
                let mut next = state.clone();
                next.drives[drive].answers[operation] = Answer {
                    reply: Reply::Refuse,
                    min_ballot: held.min_ballot,
                    ..Answer::default()
                };
                steps.add(next, || {
                    format!("drive {drive} refuses a duplicate of operation {operation}'s proposal that it had accepted")
                });
            }
        }
    }

    fn decisions(&self, state: &State, operation: usize, steps: &mut Steps) {
        let answered = (0..self.drives).filter(|drive| state.drives[*drive].answers[operation].reply != Reply::None);
        for subset in state.distinct_subsets(answered, self.drives).into_iter().skip(1) {
            if let Some(next) = self.decide(state, operation, subset) {
                let after = next.operations[operation];
                steps.add(next, || {
                    let mut text = format!("operation {operation} decides on {subset:04b}: {:?}", after.phase);
                    let end = if after.phase == Phase::Done {
                        format!(" {:?} {}", after.outcome, shown(after.result))
                    } else {
                        format!(" {} for {:?}", shown(after.ballot), after.goal)
                    };
                    let _ = write!(text, "{end}");
                    text
                });
            }
        }
    }

    /// Proposals in flight from any coordinator: handled late, or twice.
    fn late_proposals(&self, state: &State, steps: &mut Steps) {
        for record in &state.records {
            let ballot = record.ballot;
            if ballot == INITIAL {
                continue;
            }
            for drive in state.distinct_drives() {
                let held = state.drives[drive];
                let awaited = |operation: usize| {
                    let other = state.operations[operation];
                    other.phase == Phase::Accept && other.ballot == ballot && held.answers[operation].reply == Reply::None
                };
                if held.records & bit(ballot) != 0 || (0..self.operations.len()).any(awaited) {
                    continue;
                }
                let mut next = state.clone();
                if self.accept(&mut next, drive, ballot).reply == Reply::Ack {
                    steps.add(next, || format!("drive {drive} handles a late proposal of {}", shown(ballot)));
                }
            }
        }
    }

    fn marks_and_drops(&self, state: &State, steps: &mut Steps) {
        for drive in state.distinct_drives() {
            for ballot in descending(if self.commit_marks { state.committed } else { 0 }) {
                if self.may_mark(state, drive, ballot) {
                    let mut next = state.clone();
                    self.mark(&mut next, drive, ballot);
                    steps.add(next, || format!("drive {drive} learns that {} is committed", shown(ballot)));
                }
            }
            for ballot in descending(state.dropped) {
                let mut next = state.clone();
                if self.drop_tombstone(&mut next, drive, ballot) {
                    steps.add(next, || format!("drive {drive} drops tombstone {}", shown(ballot)));
                }
            }
        }
    }

    fn faults(&self, state: &State, steps: &mut Steps) {
        for drive in state.distinct_drives() {
            if state.restarts > 0 {
                let mut next = state.clone();
                next.restarts -= 1;
                self.restart(&mut next, drive);
                steps.add(next, || format!("drive {drive} crashes and recovers"));
            }
            if state.blanks > 0 {
                let mut next = state.clone();
                next.blanks -= 1;
                self.replace_by_blank(&mut next, drive);
                steps.add(next, || format!("drive {drive} is replaced by a blank one"));
            }
        }
    }
}
