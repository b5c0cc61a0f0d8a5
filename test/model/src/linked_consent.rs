//! A separate model of consent in a linked bucket: objects grow old and vanish at the remote, while an administrator changes the link's
//! mode, guard, expiration and endpoint, applies its manifest again, and ends holds.
//!
//! Each step asks the product's table what to do, and `History` keeps apart from that what the administrator has agreed to.
//! **No last copy of a guarded object is dropped without consent that was given for this mode.** That is a forced import or a
//! confirmed expiration, however few objects are affected. An import is one step here: `linked_trust` covers its progress.

use crate::link_decision::compare::{Comparison, Ours, Theirs, compare};
use crate::link_decision::table::{Action, Case, Contents, Guard, Origin, Purpose, is_confirmed_after_change};
use crate::reachable::{changed, reachable};

const KEYS: usize = 3;

/// A mutation, with the rule that it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    /// An import takes a single loss for intended.
    FollowsSingleLoss,
    /// An expiration stays confirmed when the mode or the endpoint changes.
    InheritsExpiration,
    /// An expiration without a recorded mode counts as confirmed.
    TrustsStoredExpiration,
    /// Any request that names an expiration confirms it.
    ManifestConfirms,
    /// Any forced import confirms it.
    ForceConfirms,
    /// The guard `All` follows expirations.
    AllIsLenient,
    /// A forced change of the endpoint guards no copies.
    TrustsNewEndpoint,
    /// Copies from a former endpoint stay guarded for ever.
    GuardsVerifiedCopies,
    /// A repair does not tell the table that the remote is empty.
    RepairIgnoresEmptyRemote,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Mode {
    Backup,
    ReadOnly,
    WriteBack,
}

/// What a request or a manifest names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Options {
    mode: Mode,
    guard: Guard,
    has_expiration: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct LocalCopy {
    is_uploaded: bool,
    is_from_former_endpoint: bool,
}

/// What has happened, whatever the link has recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct History {
    /// The mode for which the administrator has declared or confirmed the expiration at this endpoint.
    consented_mode: Option<Mode>,
    /// No comparison has found the key since the endpoint changed.
    is_unverified: [bool; KEYS],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct State {
    options: Options,
    is_confirmed: bool,
    local: [Option<LocalCopy>; KEYS],
    is_at_remote: [bool; KEYS],
    /// The remote has a further object, so it is not empty.
    has_other: bool,
    /// The objects have reached the age of the expiration.
    is_old: bool,
    history: History,
    violation: Option<&'static str>,
}

/// Explores every history, and returns the number of states.
pub fn explore(bug: Bug) -> Result<usize, &'static str> {
    let steps = |state: &Option<State>, next: &mut Vec<Option<State>>| match state {
        None => next.extend(first_states(bug).into_iter().map(Some)),
        Some(state) => next.extend(successors(bug, state).into_iter().map(Some)),
    };
    reachable(None, steps, |state| state.and_then(|state| state.violation)).map(|states| states.len())
}

/// Backups, caches and restores, linked by this release or by an older one.
fn first_states(bug: Bug) -> Vec<State> {
    let links = [
        (Mode::Backup, Guard::Uploads, [true; KEYS]),
        (Mode::ReadOnly, Guard::Uploads, [false; KEYS]),
        (Mode::ReadOnly, Guard::All, [false; KEYS]),
        (Mode::WriteBack, Guard::Uploads, [true, false, false]),
        (Mode::WriteBack, Guard::InheritedAll, [true, false, false]),
    ];
    let mut states = Vec::new();
    for (mode, guard, are_uploaded) in links {
        for (has_expiration, is_recorded) in [(false, false), (true, false), (true, true)] {
            let copy = |is_uploaded| LocalCopy {
                is_uploaded,
                is_from_former_endpoint: false,
            };
            states.push(State {
                options: Options {
                    mode,
                    guard,
                    has_expiration,
                },
                is_confirmed: is_recorded || bug == Bug::TrustsStoredExpiration,
                local: are_uploaded.map(|is_uploaded| Some(copy(is_uploaded))),
                is_at_remote: [true; KEYS],
                has_other: true,
                is_old: false,
                history: History {
                    consented_mode: is_recorded.then_some(mode),
                    is_unverified: [false; KEYS],
                },
                violation: None,
            });
        }
    }
    states
}

fn successors(bug: Bug, state: &State) -> Vec<State> {
    let mut next = Vec::new();
    let mut step = |change: &dyn Fn(&mut State)| next.push(changed(state, change));
    step(&|state| state.is_old = true);
    step(&|state| state.has_other = !state.has_other);
    (0..KEYS).for_each(|key| step(&|state| state.is_at_remote[key] = false));

    let known = state.options;
    let (mode, has_expiration) = (Mode::WriteBack, !known.has_expiration);
    for options in [known, Options { mode, ..known }, Options { has_expiration, ..known }] {
        step(&|state| state.link(bug, options, false));
    }
    step(&|state| state.link(bug, known, true));
    if known.mode != Mode::Backup {
        for guard in [Guard::Uploads, Guard::All] {
            step(&|state| state.link(bug, Options { guard, ..known }, false));
        }
        for is_forced in [false, true] {
            step(&|state| state.import(bug, is_forced));
        }
        (0..KEYS).for_each(|key| step(&|state| state.evict(bug, key)));
    }
    if known.mode != Mode::ReadOnly {
        step(&|state| state.repair(bug));
    }
    next
}

impl State {
    fn contents(&self) -> Contents {
        match self.has_other || self.is_at_remote.contains(&true) {
            true => Contents::Objects,
            false => Contents::Empty,
        }
    }

    fn guard(&self, bug: Bug) -> Guard {
        match self.options.guard {
            Guard::All if bug == Bug::AllIsLenient => Guard::InheritedAll,
            guard => guard,
        }
    }

    fn case(&self, bug: Bug, copy: LocalCopy) -> Case {
        Case {
            origin: match (copy.is_uploaded, copy.is_from_former_endpoint) {
                (true, _) => Origin::Uploaded,
                (false, true) => Origin::FormerEndpoint,
                (false, false) => Origin::Fetched,
            },
            has_data: true,
            uploads: self.options.mode != Mode::ReadOnly,
            imports: self.options.mode != Mode::Backup,
            guard: self.guard(bug),
            contents: self.contents(),
        }
    }

    fn comparison(&self, key: usize) -> Comparison {
        let ours = Ours {
            given_etag: Some(Theirs::default().etag),
            own_etag: Some(Theirs::default().etag),
            has_data: true,
            is_due_to_expire: self.has_expired(),
            is_expiration_confirmed: self.is_confirmed,
            ..Ours::default()
        };
        compare(&ours, self.is_at_remote[key].then(Theirs::default).as_ref())
    }

    fn has_expired(&self) -> bool {
        self.is_old && self.options.has_expiration
    }

    fn copies(&self) -> Vec<(usize, LocalCopy)> {
        (0..KEYS).filter_map(|key| Some((key, self.local[key]?))).collect()
    }

    /// By the manual, not by the table.
    fn is_guarded(&self, key: usize) -> bool {
        let guards_fetched = self.options.guard != Guard::Uploads || self.contents() == Contents::Empty;
        self.local[key].is_some_and(|copy| copy.is_uploaded || guards_fetched || self.history.is_unverified[key])
    }

    /// Whether the administrator has agreed that the guarded objects which the remote lacks are dropped without force.
    fn has_consent(&self) -> bool {
        let follows_expirations = self.options.guard != Guard::All && self.contents() != Contents::Empty;
        follows_expirations && self.has_expired() && self.history.consented_mode == Some(self.options.mode)
    }

    /// `moves`: it is forced, and accepts another endpoint.
    fn link(&mut self, bug: Bug, wanted: Options, moves: bool) {
        let known = std::mem::replace(&mut self.options, wanted);
        let keeps_both = known.mode == wanted.mode && !moves;
        let was_confirmed = (known.has_expiration && bug != Bug::ManifestConfirms).then_some(self.is_confirmed);
        self.is_confirmed = is_confirmed_after_change(was_confirmed, keeps_both || bug == Bug::InheritsExpiration);
        if !known.has_expiration {
            self.history.consented_mode = Some(wanted.mode);
        } else if moves {
            self.history.consented_mode = None;
        }
        if moves {
            self.history.is_unverified = [true; KEYS];
            for copy in self.local.iter_mut().flatten() {
                copy.is_from_former_endpoint = bug != Bug::TrustsNewEndpoint;
            }
        }
    }

    fn import(&mut self, bug: Bug, is_forced: bool) {
        let before = *self;
        let mut lost = Vec::new();
        for (key, copy) in before.copies() {
            match before.case(bug, copy).action(Purpose::Import, before.comparison(key)) {
                Action::Adopt => self.note_verified(bug, key),
                Action::Follow => self.drop_copy(key, !before.is_guarded(key) || before.has_consent()),
                _ => lost.push((key, copy)),
            }
        }
        if lost.iter().any(|(key, _)| !before.is_guarded(*key)) {
            self.violation = Some("a verified copy does not follow the remote");
        }
        if !is_forced && !(bug == Bug::FollowsSingleLoss && lost.len() == 1) {
            return;
        }
        for (key, copy) in lost {
            self.drop_copy(key, is_forced);
            let confirms = before.case(bug, copy).confirms_expiration(before.comparison(key));
            self.is_confirmed |= is_forced && (confirms || bug == Bug::ForceConfirms);
            if is_forced && before.has_expired() {
                self.history.consented_mode = Some(self.options.mode);
            }
        }
    }

    fn note_verified(&mut self, bug: Bug, key: usize) {
        self.history.is_unverified[key] = false;
        if let Some(copy) = self.local[key].as_mut().filter(|_| bug != Bug::GuardsVerifiedCopies) {
            copy.is_from_former_endpoint = false;
        }
    }

    fn evict(&mut self, bug: Bug, key: usize) {
        let Some(copy) = self.local[key] else { return };
        if self.case(bug, copy).action(Purpose::Evict, self.comparison(key)) != Action::Refuse {
            self.drop_copy(key, self.is_at_remote[key] || !self.is_guarded(key) || self.has_consent());
        }
    }

    fn drop_copy(&mut self, key: usize, is_allowed: bool) {
        self.local[key] = None;
        if !is_allowed {
            self.violation = Some("a last copy was dropped without consent");
        }
    }

    fn repair(&mut self, bug: Bug) {
        let before = *self;
        let is_excused = before.has_expired() && before.options.mode == Mode::Backup;
        let needs_all = before.contents() == Contents::Empty && !is_excused;
        for (key, copy) in before.copies() {
            let mut case = before.case(bug, copy);
            if bug == Bug::RepairIgnoresEmptyRemote {
                case.contents = Contents::Objects;
            }
            match case.action(Purpose::Repair, before.comparison(key)) {
                Action::Adopt => self.note_verified(bug, key),
                Action::Upload => {
                    self.is_at_remote[key] = true;
                    self.local[key] = Some(LocalCopy { is_uploaded: true, ..copy });
                }
                _ if needs_all => self.violation = Some("the repair of an empty remote has left out a copy"),
                _ => {}
            }
        }
    }
}
