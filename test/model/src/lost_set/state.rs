//! The state of the model, what drives admit, how coordinators route, and the invariants.

use super::{Bug, Scenario};

pub const SETS: usize = 3;
/// The value of a key without a row. Other values number the puts and deletes.
pub const ABSENT: u8 = 0;

/// In the order of their epochs. A history has either `Moved` or `WrittenOff`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum Layout {
    #[default]
    First,
    Moving,
    Moved,
    /// Without the lost set, and with the move.
    WrittenOff,
    /// Without both.
    Last,
}

impl Layout {
    pub fn has_move(self) -> bool {
        matches!(self, Layout::Moving | Layout::WrittenOff)
    }
    pub fn has_write_off(self) -> bool {
        self >= Layout::WrittenOff
    }
}

/// One version of a set's handoff record.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Record {
    pub layout: Layout,
    pub has_passed: bool,
    pub is_sealed: bool,
    pub needs_purge: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Set {
    pub value: u8,
    pub record: Record,
    /// The committed states that some drive has yet to store, after the one that the last drive has.
    pub history: [Record; 11],
    pub newest: u8,
    /// Each drive's index in `history`. Sorted, because drives are interchangeable.
    pub drives: [u8; 3],
    /// Its nodes have restarted with the write-off.
    pub has_restarted: bool,
}

impl Set {
    pub fn commit(&mut self, record: Record) {
        self.newest += 1;
        (self.record, self.history[usize::from(self.newest)]) = (record, record);
    }
    /// Forgets the states that no drive can have any more, so that histories with the same future are equal.
    pub fn store(&mut self, mut drives: [u8; 3]) {
        drives.sort_unstable();
        let (oldest, kept) = (drives[0], self.history.len() - usize::from(drives[0]));
        self.history.rotate_left(oldest.into());
        self.history[kept..].fill(Record::default());
        (self.drives, self.newest) = (drives.map(|index| index - oldest), self.newest - oldest);
    }
    pub fn stored(&self) -> impl Iterator<Item = Record> {
        self.drives.into_iter().map(|index| self.history[usize::from(index)])
    }
    pub fn current_drives(&self) -> usize {
        self.drives.iter().filter(|index| **index == self.newest).count()
    }
    pub fn has_entered(&self, layout: Layout) -> bool {
        self.stored().filter(|record| record.layout >= layout).count() >= 2
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct State {
    pub truth: u8,
    pub writes: u8,
    /// The newest layout, and the newest without the write-off.
    pub layout: Layout,
    pub before_write_off: Layout,
    pub sets: [Set; SETS],
    /// A copy that has prepared in the target and read the source, with its mover's layout.
    pub copy: Option<(Layout, u8)>,
    /// The target has the sealed value.
    pub is_compared: bool,
    pub has_revived_copy: bool,
}

impl State {
    pub fn first() -> State {
        let mut state = State::default();
        (state.truth, state.sets[0].value) = (1, 1);
        state
    }
    /// The layout of a set's nodes.
    pub fn layout_of(&self, set: usize) -> Layout {
        match self.sets[set].has_restarted {
            true => self.layout,
            false => self.before_write_off,
        }
    }
}

impl Scenario {
    /// The key's set in the first and the last placement.
    pub fn placements(&self, layout: Layout) -> (usize, usize) {
        let last = self.last[usize::from(layout.has_write_off())];
        match layout {
            Layout::First => (0, 0),
            Layout::WrittenOff if self.lost == 0 && self.bug == Bug::ForgetsLostSource => (2, last),
            Layout::Moving | Layout::WrittenOff => (0, last),
            Layout::Moved | Layout::Last => (last, last),
        }
    }
    pub fn is_source(&self, layout: Layout, set: usize) -> bool {
        layout.has_move() && self.sources[usize::from(layout.has_write_off())].contains(&set)
    }
    pub fn sets_of(&self, layout: Layout) -> impl Iterator<Item = usize> {
        (0..SETS).filter(move |set| *set != self.lost || !layout.has_write_off())
    }
    /// rebalancing.md, "What a drive admits".
    pub fn has_moved(&self, set: usize, record: Record) -> bool {
        let (from, to) = self.placements(record.layout);
        (record.layout.has_move() || record.needs_purge) && set != to && (set != from || record.has_passed)
    }
    /// Whether W drives of a set serve the key to a coordinator with this layout.
    pub fn serves(&self, state: &State, layout: Layout, number: usize) -> bool {
        let set = &state.sets[number];
        let is_lost = number == self.lost && state.layout.has_write_off();
        let is_reached = set.has_restarted == layout.has_write_off() || self.bug == Bug::ServesBothLayouts;
        let admits = |record: &Record| record.layout <= layout && !record.is_sealed && !self.has_moved(number, *record);
        !is_lost && is_reached && set.stored().filter(admits).count() >= 2
    }
    /// The key's home for a coordinator that knows the committed cursors, or none.
    pub fn home(&self, state: &State, layout: Layout, knows_cursors: bool) -> usize {
        let (from, to) = self.placements(layout);
        let is_written_off = from == self.lost && layout.has_write_off() && self.bug != Bug::AwaitsLostCursor;
        match is_written_off || knows_cursors && state.sets[from].record.has_passed {
            true => to,
            false => from,
        }
    }
    /// The sets in which some coordinator, however stale, can read and write the key.
    pub fn serving_sets(&self, state: &State) -> impl Iterator<Item = usize> {
        let earlier = [Layout::First, Layout::Moving, Layout::Moved].map(|layout| layout.min(state.before_write_off));
        let during = match state.before_write_off {
            Layout::Moved => state.layout,
            _ => state.layout.min(Layout::WrittenOff),
        };
        let layouts = earlier.into_iter().chain([during, state.layout]);
        let routes = layouts.flat_map(move |layout| [false, true].map(|knows| (layout, self.home(state, layout, knows))));
        let served = routes.filter(|(layout, set)| self.serves(state, *layout, *set));
        let found = served.fold(0, |found, (_, set)| found | 1 << set);
        (0..SETS).filter(move |set| found >> set & 1 == 1)
    }
    pub fn violation(&self, state: &State) -> Option<&'static str> {
        if self.serving_sets(state).any(|set| state.sets[set].value != state.truth) {
            return Some("a read returns the wrong value");
        }
        let has_entered = |set: usize| state.sets[set].stored().all(|record| record.layout == state.layout);
        let home = self.home(state, state.layout, true);
        let is_settled = self.sets_of(state.layout).all(has_entered);
        (is_settled && home == self.lost && state.layout.has_write_off()).then_some("the key has no home")
    }
    /// The key is served in the last layout, and purged everywhere else.
    pub fn is_finished(&self, state: &State) -> bool {
        let is_clean = |number: usize| {
            let Set { record, value, .. } = state.sets[number];
            record.layout == Layout::Last && !record.needs_purge && (number == self.last[1] || value == ABSENT)
        };
        self.sets_of(Layout::Last).all(is_clean) && self.serves(state, Layout::Last, self.last[1])
    }
}
