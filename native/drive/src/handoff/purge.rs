//! Finds the rows of families that have moved, and has them removed (rebalancing.md, "Purging and the end of a move").
//!
//! A pass walks the rows under one state that is at least a minute old, so reads in flight end first. The first pass under new placements
//! or after a restart covers the whole drive, and later ones only the range that the cursors have crossed since.

use crate::handoff::Handoff;
use crate::mutation::{Mutation, is_on};
use crate::protocol::handoff::Position;
use crate::protocol::{Answer, Covers, HandoffState, Key, Residence, Space};
use crate::queries::Queries;
use bytes::Bytes;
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
struct Pass {
    state: Rc<HandoffState>,
    from: Position,
    to: Position,
    /// The row at which it continues.
    next: Key,
}

/// How far the purge has come in this run.
#[derive(Default)]
pub(super) struct PurgeProgress {
    waiting: VecDeque<Waiting>,
    pass: Option<Pass>,
    /// No row is left that has moved according to this state.
    done: Option<Rc<HandoffState>>,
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
    fn pass(&mut self, now: Instant) -> Option<Pass> {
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

impl Handoff {
    /// Whether no family is left that has moved according to the stored state.
    pub fn is_purged(&self) -> bool {
        let (stored, progress) = (self.stored.borrow(), self.purge.borrow());
        let Some(state) = stored.state().filter(|state| state.needs_purge) else {
            return true;
        };
        let done = progress.done.as_ref();
        done.is_some_and(|done| done.placements == state.placements && done.positions == state.positions)
    }
    /// One step of a pass, which removes up to `limit` rows. False: nothing is due.
    pub async fn purge(&self, queries: &Queries, limit: usize) -> Result<bool, Answer> {
        // What a backfilling drive lacks is unknown, so it cannot collect a tombstone.
        if self.acceptor.state().backfilling.is_some() {
            return Ok(false);
        }
        let Some(pass) = self.purge.borrow_mut().pass(self.runtime.now()) else {
            return Ok(false);
        };
        let next = self.purge_page(queries, &pass, limit).await?;
        let mut progress = self.purge.borrow_mut();
        // A state that needs no purge may have ended the pass meanwhile.
        if progress.pass.as_ref().is_some_and(|open| Rc::ptr_eq(&open.state, &pass.state)) {
            match next {
                Some(next) => progress.pass = Some(Pass { next, ..pass }),
                None => (progress.pass, progress.done) = (None, Some(pass.state)),
            }
        }
        Ok(true)
    }
    /// Returns where the pass continues; `None` at its end.
    async fn purge_page(&self, queries: &Queries, pass: &Pass, limit: usize) -> Result<Option<Key>, Answer> {
        let Key { bucket, space, name } = pass.next.clone();
        let stays = |name: &[u8]| pass.state.residence_of_name(self.set, bucket, space, name) != Residence::Moved;
        let limit = u32::try_from(limit).unwrap_or(u32::MAX);
        let (rows, covers) = match queries.scan((bucket, space), Bytes::new(), name, limit, Some(&stays)).await {
            Answer::Page { rows, covers, .. } => (rows, covers),
            failure => return Err(failure),
        };
        let keys: Vec<Key> = rows.iter().map(|row| Key::new(bucket, space, rows.share(row.name))).collect();
        let is_due = |key: &Key| self.has_moved(key) || is_on(Mutation::PurgesSealed);
        if !self.acceptor.purge(&keys, &is_due).await? {
            return Ok(Some(pass.next.clone()));
        }
        if let Covers::UpTo(last) = covers
            && pass.to.is_after(bucket, &last)
        {
            return Ok(Some(Key::new(bucket, space, [&last[..], &[0]].concat().into())));
        }
        match queries.next_space(Some((bucket, space))).await {
            Answer::Space(Some((bucket, space))) if bucket <= pass.to.bucket => {
                let first = (bucket == pass.from.bucket).then(|| pass.from.name.clone());
                Ok(Some(Key::new(bucket, space, first.unwrap_or_default())))
            }
            Answer::Space(_) => Ok(None),
            failure => Err(failure),
        }
    }
}
