//! Which requests the handoff state admits (rebalancing.md, "What a drive admits").

use crate::handoff::{Handoff, Knowledge, unknown};
use crate::mutation::{Mutation, is_on};
use crate::protocol::handoff::is_handoff_key;
use crate::protocol::{Answer, Ballot, Covers, HandoffState, Key, Request, Residence, Route, Shows, Space, StagePart};
use crate::queries::Queries;
use crate::queries::page::Omits;
use bytes::Bytes;
use std::cell::RefCell;

/// After this many scans that a new state has overtaken, the coordinator is told to resend.
const MAX_SCANS: usize = 8;

/// The range of a `Scan` or a `List`.
pub(crate) struct PageRequest {
    pub space: (u64, Space),
    pub prefix: Bytes,
    /// Of a `List`: its delimiter, and what it shows.
    pub listing: Option<(Bytes, Shows)>,
    pub from: Bytes,
    pub limit: u32,
}

impl PageRequest {
    /// `None` for all requests but `Scan` and `List`.
    pub fn of(request: Request) -> Option<PageRequest> {
        let listing = match &request {
            Request::List { delimiter, shows, .. } => Some((delimiter.clone(), *shows)),
            _ => None,
        };
        match request {
            Request::Scan {
                bucket,
                space,
                prefix,
                from,
                limit,
            }
            | Request::List {
                bucket,
                space,
                prefix,
                from,
                limit,
                ..
            } => Some(PageRequest {
                space: (bucket, space),
                prefix,
                listing,
                from,
                limit,
            }),
            _ => None,
        }
    }
}

/// The result of [`Handoff::moved_names`] as the filter of a page.
pub(crate) fn omitting(moved: &Option<impl Fn(&[u8]) -> bool>) -> Omits<'_> {
    moved.as_ref().map(|moved| moved as _)
}

/// Whether the set may hold, or be asked for, a family that is not its own.
fn filters(state: &HandoffState) -> bool {
    state.needs_purge || !state.placements.moves.is_empty()
}

impl Handoff {
    /// The answer to a request that must not run now. [`Handoff::page`] and [`Handoff::collect`] do their own checks.
    pub fn why_refused(&self, route: Route, request: &Request) -> Option<Answer> {
        match request {
            Request::Read { key, .. } => self.why_unreadable(route, key),
            Request::Prepare { key, .. } | Request::Accept { key, .. } => self.why_unavailable(route, key, false),
            Request::Stage(StagePart { key, .. }) | Request::StageCopy { key, .. } | Request::StageShare { key, .. } => {
                self.why_unavailable(route, key, true)
            }
            Request::OpenIntake(shard) => self.why_unavailable(route, &shard.key, true),
            Request::NextSpace { .. } => self.why_unsealed(route),
            Request::HealScan { .. } | Request::Digest { .. } => self.is_unknown().then(unknown),
            _ => None,
        }
    }
    /// The answer to a `Read` that must not be served.
    pub fn why_unreadable(&self, route: Route, key: &Key) -> Option<Answer> {
        self.why_unavailable(route, key, is_on(Mutation::SealAdmitsReads))
    }
    /// The answer to a request about a key that must not be served.
    pub fn why_unavailable(&self, route: Route, key: &Key, passes_seal: bool) -> Option<Answer> {
        self.why_undecided(route, key).or_else(|| match self.residence(&self.current, key) {
            Residence::Moved => Some(self.redirect()),
            Residence::Sealed if route.seal == 0 && !passes_seal => Some(Answer::Sealed),
            _ => None,
        })
    }
    /// Collects a tombstone, unless the mover has to find it: otherwise a copy of an earlier version would stay in the target.
    pub async fn collect(&self, route: Route, key: Key, ballot: Ballot) -> Answer {
        if let Some(answer) = self.why_undecided(route, &key) {
            return answer;
        }
        match self.residence(&self.current, &key) {
            Residence::Stays => {}
            Residence::Leaves if is_on(Mutation::SourceCollects) => {}
            Residence::Leaves | Residence::Sealed => return self.acceptor.refuse(&key).await,
            Residence::Moved => return Answer::Ack,
        }
        let _write = self.writes.begin();
        self.acceptor.drop_key(key, ballot).await
    }
    /// The answer to a request about a key, if its route or the drive's state rules it out whatever the key's residence.
    pub fn why_undecided(&self, route: Route, key: &Key) -> Option<Answer> {
        if is_handoff_key(key) {
            return None;
        }
        // After a crash, the stored state would purge a returning family that the current one has admitted.
        let is_early = || !self.is_stored.get() && self.residence(&self.stored, key) == Residence::Moved && !self.has_moved(key);
        self.why_misrouted(route).or_else(|| is_early().then_some(Answer::Sealed))
    }
    /// Whether the key's family has left the set.
    pub fn has_moved(&self, key: &Key) -> bool {
        self.residence(&self.current, key) == Residence::Moved
    }
    /// Whether the set is the target of an unfinished move.
    pub fn is_gaining_keys(&self) -> bool {
        self.state()
            .is_some_and(|state| (0..state.placements.moves.len()).any(|index| state.placements.is_target(index, self.set)))
    }
    /// Selects the names of a space that have moved by the current state; `None` if there can be none.
    pub fn moved_names(&self, (bucket, space): (u64, Space)) -> Option<impl Fn(&[u8]) -> bool + use<>> {
        let (state, set) = (self.state().filter(|state| filters(state))?, self.set);
        Some(move |name: &[u8]| state.residence_of_name(set, bucket, space, name) == Residence::Moved)
    }
    /// A page without the families that have moved, all of it read under one state.
    pub async fn page(&self, queries: &Queries, route: Route, request: PageRequest) -> Answer {
        let PageRequest { space, limit, .. } = request;
        for _ in 0..MAX_SCANS {
            if let Some(answer) = self.why_misrouted(route) {
                return answer;
            }
            let (state, moved) = (self.state(), self.moved_names(space));
            let omits = omitting(&moved);
            let (prefix, from) = (request.prefix.clone(), request.from.clone());
            let page = match request.listing.clone() {
                Some(listing) => queries.list(space, (prefix, listing), from, limit, omits).await,
                None => queries.scan(space, prefix, from, limit, omits).await,
            };
            if self.is_unknown() || self.current.borrow().sequence() != state.as_ref().map_or(0, |state| state.sequence) {
                continue;
            }
            let (Some(state), Answer::Page { covers, .. }) = (state.filter(|state| !state.placements.moves.is_empty()), &page) else {
                return page;
            };
            if route.seal == 0 && overlaps_seal(&state, &request, covers) && !is_on(Mutation::SealAdmitsReads) {
                return Answer::Sealed;
            }
            return self.routed(page);
        }
        Answer::Sealed
    }
    /// Adds the cursors to a page that was read under the current state, if that has moves.
    pub fn routed(&self, page: Answer) -> Answer {
        match self.state().filter(|state| !state.placements.moves.is_empty()) {
            Some(state) => Answer::RoutedPage {
                cursors: Box::new(state.cursors()),
                page: Box::new(page),
            },
            None => page,
        }
    }
    /// The answer to a mover's request, unless its seal is the state. That must be stored, so that every earlier write is visible.
    pub fn why_unsealed(&self, route: Route) -> Option<Answer> {
        if route.seal == 0 || (self.is_stored.get() && self.current.borrow().sequence() == route.seal) {
            return None;
        }
        Some(if self.is_unknown() { unknown() } else { self.redirect() })
    }
    /// The answer to a request whose route or the drive's state rules it out, whatever its keys.
    pub fn why_misrouted(&self, route: Route) -> Option<Answer> {
        if self.is_unknown() {
            return Some(unknown());
        }
        if route.epoch < self.current.borrow().epoch() && !is_on(Mutation::AnyEpoch) {
            return Some(self.redirect());
        }
        self.why_unsealed(route)
    }
    fn residence(&self, knowledge: &RefCell<Knowledge>, key: &Key) -> Residence {
        let knowledge = knowledge.borrow();
        let state = knowledge.state().filter(|state| filters(state));
        state.map_or(Residence::Stays, |state| state.residence(self.set, key))
    }
    fn redirect(&self) -> Answer {
        Answer::Redirect(Box::new(self.state().map(|state| state.cursors()).unwrap_or_default()))
    }
}

/// Whether a page claims anything about a name in the sealed range, including that it is absent.
fn overlaps_seal(state: &HandoffState, request: &PageRequest, covers: &Covers) -> bool {
    let Some(seal) = &state.seal else { return false };
    let Some(cursor) = state.positions.get(usize::from(seal.index)) else {
        return false;
    };
    let ((bucket, _), prefix) = (request.space, &request.prefix);
    let reaches_cursor = match covers {
        Covers::UpTo(name) => !cursor.is_after(bucket, name),
        Covers::End => !cursor.is_after(bucket, prefix) || (cursor.bucket == bucket && cursor.name.starts_with(prefix)),
    };
    reaches_cursor && seal.end.is_after(bucket, prefix.max(&request.from))
}
