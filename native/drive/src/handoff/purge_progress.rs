//! Schedules the passes of the purge.
//!
//! A pass walks the rows under one state that is at least a minute old, so reads in flight end first. The first pass under new placements
//! or after a restart covers the whole drive, and later ones only the range that the cursors have crossed since.

use crate::mutation::{Mutation, is_on};
use crate::protocol::handoff::Position;
use crate::protocol::{HandoffState, Key, Space};
use openlake_io::Instant;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

pub(super) const PURGE_DELAY: Duration = Duration::from_secs(60);
/// Of the states within such a part of the delay only the last gets a pass, which bounds both memory and the number of passes.
const PASSES_PER_DELAY: u32 = 6;

/// A stored state that no pass has begun with.
struct Waiting {
    state: Rc<HandoffState>,
    due: Instant,
    /// Until then a later state takes its place.
    replaceable_until: Instant,
}

#[derive(Clone)]
pub(super) struct Pass {
    pub state: Rc<HandoffState>,
    pub from: Position,
    pub to: Position,
    /// The row at which it continues.
    pub next: Key,
}

/// How far the purge has come in this run.
#[derive(Default)]
pub(super) struct PurgeProgress {
    waiting: VecDeque<Waiting>,
    pub pass: Option<Pass>,
    /// No row is left that has moved according to this state.
    pub done: Option<Rc<HandoffState>>,
}

impl PurgeProgress {
    /// A state was stored; `None` if it is unknown or absent.
    pub fn note_state(&mut self, state: Option<&Rc<HandoffState>>, now: Instant, delay: Duration) {
        let Some(state) = state.filter(|state| state.needs_purge) else {
            *self = PurgeProgress::default();
            return;
        };
        let (mut state, mut due) = (state.clone(), now.after(delay));
        if is_on(Mutation::PurgesSealed)
            && let Some(seal) = state.seal.clone()
        {
            Rc::make_mut(&mut state).positions[usize::from(seal.index)] = seal.end;
            (due, self.waiting) = (now, VecDeque::new());
        }
        let replaced = self.waiting.pop_back_if(|last| last.due > now && now < last.replaceable_until);
        self.waiting.push_back(Waiting {
            state,
            due,
            replaceable_until: replaced.map_or(now.after(delay / PASSES_PER_DELAY), |replaced| replaced.replaceable_until),
        });
        self.skip_superseded(now);
    }
    /// Keeps only the newest of the states that are due.
    fn skip_superseded(&mut self, now: Instant) {
        while self.waiting.get(1).is_some_and(|next| next.due <= now) {
            self.waiting.pop_front();
        }
    }
    /// The pass in progress, or a new one if a state is due.
    pub fn pass(&mut self, now: Instant) -> Option<Pass> {
        if self.pass.is_none() {
            self.skip_superseded(now);
            let state = self.waiting.pop_front_if(|first| first.due <= now)?.state;
            let (from, to) = match self.done.as_ref().filter(|done| done.placements == state.placements) {
                Some(done) => {
                    let crossed = done.positions.iter().zip(&state.positions).filter(|(from, to)| from < to);
                    let from = crossed.clone().map(|(from, _)| from).min()?;
                    (from.clone(), crossed.map(|(_, to)| to).max()?.clone())
                }
                None => (Position::START, Position::END),
            };
            let next = Key::new(from.bucket, Space::Object, from.name.clone());
            self.pass = Some(Pass { state, from, to, next });
        }
        self.pass.clone()
    }
}
