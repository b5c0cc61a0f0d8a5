//! The state of the model, the layouts, and how a coordinator finds a key's home.

use super::{Budget, Change, Scenario};
use std::ops::RangeInclusive;

pub const SETS: usize = 3;
pub const OBJECT: usize = 0;
pub const PART: usize = 1;
pub const KEYS: [usize; 2] = [OBJECT, PART];

/// A key's newest version. The number stands for its origin.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Value {
    Absent,
    Tombstone(u8),
    Data(u8),
}

impl Value {
    /// What a client sees, as one bit of a set of such values.
    pub fn visible(self) -> u8 {
        match self {
            Value::Absent | Value::Tombstone(_) => 1,
            Value::Data(origin) => 2 << origin,
        }
    }
}

/// One version of a set's handoff record.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Record {
    pub epoch: u8,
    /// Bit i: the cursor of the move to placement i has passed the family.
    pub passed: u8,
    pub is_sealed: bool,
    pub needs_purge: bool,
}

/// The state of a replacement drive that has not read the handoff record yet.
pub const UNKNOWN: u8 = u8::MAX;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Set {
    pub values: [Value; 2],
    /// An interrupted write, which a later request may commit.
    pub in_doubt: Option<Value>,
    /// All committed versions of the handoff record, by sequence number. Number 0 stands for no record.
    pub records: [Record; 10],
    pub sequence: u8,
    /// The sequence number that each drive has stored. Sorted, because drives are interchangeable.
    pub drives: [u8; 3],
}

impl Set {
    pub fn record(&self) -> Record {
        self.records[usize::from(self.sequence)]
    }
    pub fn history(&self) -> &[Record] {
        &self.records[..=usize::from(self.sequence)]
    }
    pub fn commit(&mut self, record: Record) {
        self.sequence += 1;
        self.records[usize::from(self.sequence)] = record;
    }
    pub fn store(&mut self, drive: usize, sequence: u8) {
        self.drives[drive] = sequence;
        self.drives.sort_unstable();
    }
}

/// A mover's assignment.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Task {
    pub epoch: u8,
    pub source: u8,
    pub placement: u8,
    /// The source is the family's home. Otherwise the cursor passes without a copy.
    pub carries: bool,
}

/// A mover that has sealed the family.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Handoff {
    pub task: Task,
    pub sequence: u8,
    pub compared_keys: u8,
}

/// A copy of one key outside a seal.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Copying {
    pub task: Task,
    pub key: u8,
    pub is_prepared: bool,
    pub read: Option<Value>,
}

/// What a coordinator knows: its layout, and `Record::passed` of each set.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct View {
    pub epoch: u8,
    pub passed: [u8; SETS],
}

/// A set's page of a listing.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Page {
    /// The set was the object's home when the page was requested.
    pub was_home: bool,
    pub row: Value,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Listing {
    pub view: View,
    pub pages: [Option<Page>; SETS],
    /// The values that the object has had since the listing began.
    pub allowed: u8,
}

/// A sweep that found no object in a set, and is about to delete the part.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Sweep {
    pub epoch: u8,
    pub set: u8,
    pub is_right: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct State {
    pub truth: [Value; 2],
    pub last_origin: u8,
    /// The newest layout. Coordinators may have any earlier one.
    pub epoch: u8,
    pub sets: [Set; SETS],
    pub handoffs: [Option<Handoff>; 2],
    pub copying: Option<Copying>,
    pub listing: Option<Listing>,
    pub sweep: Option<Sweep>,
    pub budget: Budget,
}

impl State {
    pub fn first(budget: Budget) -> State {
        let truth = [Value::Data(0); 2];
        let mut sets = [Set {
            values: [Value::Absent; 2],
            in_doubt: None,
            records: [Record::default(); 10],
            sequence: 0,
            drives: [0; 3],
        }; SETS];
        sets[0].values = truth;
        State {
            truth,
            last_origin: 0,
            epoch: 0,
            sets,
            handoffs: [None; 2],
            copying: None,
            listing: None,
            sweep: None,
            budget,
        }
    }
    /// A copy of the state, changed.
    pub fn with(mut self, change: impl FnOnce(&mut State)) -> State {
        change(&mut self);
        self
    }
    /// The view of a coordinator that has just read all handoff records.
    pub fn current_view(&self) -> View {
        View {
            epoch: self.epoch,
            passed: self.sets.map(|set| set.record().passed),
        }
    }
}

impl Scenario {
    /// The set that a placement chooses for the family.
    pub fn set_of(&self, placement: usize) -> usize {
        match self.change {
            Change::Return => placement % 2,
            Change::Move | Change::Interrupted => placement,
        }
    }
    /// The first and last placement of each epoch's layout.
    pub fn layouts(&self) -> &'static [(usize, usize)] {
        match self.change {
            Change::Move => &[(0, 0), (0, 1), (1, 1)],
            Change::Return => &[(0, 0), (0, 1), (1, 1), (1, 2), (2, 2)],
            Change::Interrupted => &[(0, 0), (0, 1), (0, 2), (2, 2)],
        }
    }
    pub fn placements(&self, epoch: u8) -> RangeInclusive<usize> {
        let (first, last) = self.layouts()[usize::from(epoch)];
        first..=last
    }
    /// The sets that have a weight in a layout.
    pub fn sets_of(&self, epoch: u8) -> impl Iterator<Item = usize> {
        self.placements(epoch).map(move |placement| self.set_of(placement))
    }
    /// rebalancing.md, "Routing".
    pub fn home(&self, view: View) -> usize {
        let placements = self.placements(view.epoch);
        let first = self.set_of(*placements.start());
        placements
            .skip(1)
            .fold(first, |home, placement| match view.passed[home] >> placement & 1 {
                1 => self.set_of(placement),
                _ => home,
            })
    }
    /// Every view that a coordinator may have. It ignores records of layouts that it does not know yet.
    pub fn views(&self, state: &State) -> Vec<View> {
        let mut all = Vec::new();
        for epoch in 0..=state.epoch {
            let first = all.len();
            all.push(View { epoch, passed: [0; SETS] });
            for (number, set) in state.sets.iter().enumerate() {
                let earlier = first..all.len();
                let changes = set.history().windows(2).filter(|pair| pair[0].passed != pair[1].passed);
                for record in changes.map(|pair| pair[1]).filter(|record| record.epoch <= epoch) {
                    for at in earlier.clone() {
                        let mut view = all[at];
                        view.passed[number] = record.passed;
                        all.push(view);
                    }
                }
            }
        }
        all
    }
    /// Every epoch and set with which a coordinator may address the family.
    pub fn routes(&self, state: &State) -> Vec<(u8, usize)> {
        let mut routes: Vec<_> = self.views(state).into_iter().map(|view| (view.epoch, self.home(view))).collect();
        routes.sort_unstable();
        routes.dedup();
        routes
    }
}
