//! Writes, listings and a sweep of orphaned parts, by coordinators with any stale view, and the invariants.

use super::drives::Residence;
use super::state::{KEYS, Listing, OBJECT, PART, Page, SETS, State, Sweep, Value, View};
use super::{Bug, Scenario};

impl Scenario {
    /// What is wrong with a read that is possible now, or with a finished listing.
    pub fn violation(&self, state: &State) -> Option<&'static str> {
        for (_, set) in self.routes(state).into_iter().filter(|route| self.may_read(state, *route)) {
            let differs = |key: usize| state.sets[set].values[key].visible() != state.truth[key].visible();
            if differs(OBJECT) {
                return Some("a read returns the wrong object");
            }
            if differs(PART) {
                return Some("a read returns the wrong part");
            }
        }
        let listing = state.listing.filter(|listing| self.missing_pages(listing).next().is_none())?;
        let rows = listing.pages.iter().flatten().fold(0, |rows, page| rows | page.row.visible());
        let absent = Value::Absent.visible();
        let shown = if rows == absent { absent } else { rows & !absent };
        (shown & !listing.allowed != 0).then_some("a listing is wrong")
    }
    /// A client's write takes effect.
    pub fn write(&self, state: &mut State, set: usize, key: usize, value: Value) {
        self.overwrite(state, set, key, value);
        state.truth[key] = value;
        if let Some(listing) = &mut state.listing {
            listing.allowed |= state.truth[OBJECT].visible();
        }
    }
    pub fn client_steps(&self, state: &State, next: &mut Vec<State>) {
        for (_, set) in self.routes(state).into_iter().filter(|route| self.may_write(state, *route)) {
            self.writes(state, set, next);
        }
        match state.listing {
            Some(listing) => self.list(state, listing, next),
            None if state.budget.lists > 0 => next.extend(self.views(state).into_iter().map(|view| {
                state.with(|state| {
                    state.budget.lists -= 1;
                    state.listing = Some(Listing {
                        view,
                        pages: [None; SETS],
                        allowed: state.truth[OBJECT].visible(),
                    });
                })
            })),
            None => {}
        }
        match state.sweep {
            Some(sweep) => self.delete_orphan(state, sweep, next),
            None if state.budget.sweeps > 0 => self.find_orphan(state, next),
            None => {}
        }
    }
    fn writes(&self, state: &State, set: usize, next: &mut Vec<State>) {
        let origin = state.last_origin + 1;
        if let Some(value) = state.sets[set].in_doubt {
            next.push(state.with(|state| self.write(state, set, OBJECT, value)));
        }
        if state.budget.interrupted_writes > 0 {
            next.push(state.with(|state| {
                state.budget.interrupted_writes -= 1;
                state.last_origin = origin;
                state.sets[set].in_doubt = Some(Value::Data(origin));
            }));
        }
        for key in KEYS.into_iter().filter(|_| state.budget.writes > 0) {
            next.extend([Value::Data(origin), Value::Tombstone(origin)].map(|value| {
                state.with(|state| {
                    state.budget.writes -= 1;
                    state.last_origin = origin;
                    self.write(state, set, key, value);
                })
            }));
        }
    }
    /// For each read quorum that returns pages: the cursors that it reports, and the object's row. Drives omit keys that have moved.
    fn scans(&self, state: &State, epoch: u8, set: usize) -> Vec<(u8, Value)> {
        let responding = self.responding(&state.sets[set], epoch);
        let drives: Vec<_> = responding
            .filter(|record| self.residence(set, *record) != Residence::Sealed)
            .collect();
        let pairs = (0..drives.len()).flat_map(|second| (0..second).map(move |first| [first, second]));
        pairs
            .map(|pair| {
                let is_omitted = pair.iter().any(|drive| self.residence(set, drives[*drive]) == Residence::Moved);
                let row = if is_omitted {
                    Value::Absent
                } else {
                    state.sets[set].values[OBJECT]
                };
                (drives[pair[0]].passed | drives[pair[1]].passed, row)
            })
            .collect()
    }
    /// Sets without a page, and one that has become the home since its page was requested.
    fn missing_pages(&self, listing: &Listing) -> impl Iterator<Item = usize> {
        let home = self.home(listing.view);
        self.sets_of(listing.view.epoch)
            .filter(move |set| listing.pages[*set].is_none_or(|page| *set == home && !page.was_home && self.bug != Bug::ListKeepsPage))
    }
    fn list(&self, state: &State, listing: Listing, next: &mut Vec<State>) {
        if self.missing_pages(&listing).next().is_none() {
            next.push(state.with(|state| state.listing = None));
        }
        for set in self.missing_pages(&listing) {
            let was_home = self.home(listing.view) == set;
            for (passed, row) in self.scans(state, listing.view.epoch, set) {
                let mut listing = listing;
                let is_shown = was_home || self.bug == Bug::ListUnfiltered;
                let row = if is_shown { row } else { Value::Absent };
                listing.view.passed[set] |= passed;
                listing.pages[set] = Some(Page { was_home, row });
                next.push(state.with(|state| state.listing = Some(listing)));
            }
        }
    }
    fn find_orphan(&self, state: &State, next: &mut Vec<State>) {
        let is_absent = |value: Value| !matches!(value, Value::Data(_));
        for view @ View { epoch, .. } in self.views(state) {
            let is_swept = |set: &usize| *set == self.home(view) || self.bug == Bug::SweepUnfiltered;
            for set in self.sets_of(epoch).filter(is_swept) {
                if self.scans(state, epoch, set).into_iter().any(|(_, row)| is_absent(row)) {
                    next.push(state.with(|state| {
                        state.budget.sweeps -= 1;
                        state.sweep = Some(Sweep {
                            epoch,
                            set: set as u8,
                            is_right: is_absent(state.truth[OBJECT]),
                        });
                    }));
                }
            }
        }
    }
    fn delete_orphan(&self, state: &State, sweep: Sweep, next: &mut Vec<State>) {
        let (epoch, set) = match self.bug {
            Bug::SweepFollows => (state.epoch, self.home(state.current_view())),
            _ => (sweep.epoch, usize::from(sweep.set)),
        };
        if self.may_write(state, (epoch, set)) {
            next.push(state.with(|state| {
                state.sweep = None;
                state.last_origin += 1;
                let tombstone = Value::Tombstone(state.last_origin);
                match sweep.is_right {
                    true => self.write(state, set, PART, tombstone),
                    false => self.overwrite(state, set, PART, tombstone),
                }
            }));
        }
    }
}
