//! What the answers of drives prove about a key (protocol.md, "Evaluating responses"). Pure.
//!
//! The newest version comes first. If it is committed or in doubt, nothing older may be looked at; only if it is provably not committed,
//! the next one follows. Equal answers alone prove nothing, and a version is never skipped because it cannot be decoded.

use crate::metadata::version_id::has_version_id;
use crate::set::quorum::Quorum;
use crate::set::slot_mask::{SlotMask, bit, count};
use openlake_drive::state_codec::HeadView;
use openlake_drive::{Ballot, Head, KeyState, Kind, RowView, Shows};
use std::borrow::Borrow;

/// A version, and which slots have it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    pub head: Head,
    /// Slots that accepted it at this ballot.
    pub accepted: SlotMask,
    /// Slots that hold its bytes, whatever the ballot.
    pub holders: SlotMask,
    /// Some drive has a commit mark for it.
    pub marked: bool,
}

/// What a key holds, as far as the answers prove it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Finding {
    /// No version was ever committed.
    Absent,
    /// Too few drives answered, or too many are being backfilled: there may be something newer than what they show.
    TooFew,
    Committed(Found),
    /// It may be committed already, or may still be by anyone's help.
    InDoubt(Found),
}

impl Finding {
    /// The version found, if any.
    pub fn found(&self) -> Option<&Found> {
        match self {
            Finding::Committed(found) | Finding::InDoubt(found) => Some(found),
            Finding::Absent | Finding::TooFew => None,
        }
    }
}

/// Evaluates the answers of different slots, each given as (slot, key state).
pub fn evaluate<State: Borrow<KeyState>>(quorum: Quorum, answers: &[(u8, State)]) -> Finding {
    let silent = quorum.slots().saturating_sub(answers.len());
    // Whether the silent and backfilling drives could have committed a version above `ballot` that no answer shows.
    let may_hide_newer = |ballot: Ballot| {
        let forgetful = answers
            .iter()
            .filter(|(_, state)| state.borrow().backfilling.is_some_and(|backfilling| backfilling > ballot))
            .count();
        silent + forgetful >= quorum.write()
    };
    let mut below: Option<Ballot> = None;
    while let Some(ballot) = next_ballot(answers, below) {
        below = Some(ballot);
        let mut head: Option<&Head> = None;
        let mut accepted = 0;
        let mut unknown = silent;
        let mut marked = false;
        for (slot, state) in answers {
            let state = state.borrow();
            match state.records.iter().find(|record| record.ballot == ballot) {
                Some(record) => {
                    accepted |= bit(*slot);
                    head = Some(record);
                    marked |= state.committed == Some(ballot);
                }
                None => unknown += usize::from(state.backfilling.is_some_and(|backfilling| backfilling >= ballot)),
            }
        }
        let Some(head) = head else { continue };
        if may_hide_newer(ballot) {
            return Finding::TooFew;
        }
        if marked || count(accepted) >= quorum.write() {
            return Finding::Committed(found(answers, head, accepted, marked));
        }
        if count(accepted) + unknown >= quorum.write() {
            return Finding::InDoubt(found(answers, head, accepted, marked));
        }
    }
    if may_hide_newer(Ballot::ZERO) {
        Finding::TooFew
    } else {
        Finding::Absent
    }
}

/// The same for the usual key of a list, without copying anything: each answer shows at most one version, and one drive has a commit mark
/// for the newest. Returns its place in `answers`, its row and its head; `None` if only [`evaluate`] can decide.
pub fn newest_known<'page>(quorum: Quorum, answers: &[(u8, Option<RowView<'page>>)]) -> Option<(usize, RowView<'page>, HeadView<'page>)> {
    if quorum.slots().saturating_sub(answers.len()) >= quorum.write() {
        return None;
    }
    let mut newest: Option<(Ballot, usize, RowView<'page>, HeadView<'page>)> = None;
    let mut marked = false;
    for (number, (_, row)) in answers.iter().enumerate() {
        let Some(row) = row else { continue };
        if row.state.backfilling.is_some() || row.state.count() > 1 {
            return None;
        }
        let Some(head) = row.state.newest() else { continue };
        let ballot = head.ballot();
        let before = newest.map_or(Ballot::ZERO, |(ballot, ..)| ballot);
        if newest.is_none() || ballot >= before {
            marked = (marked && ballot == before) || row.state.committed == Some(ballot);
            newest = Some((ballot, number, *row, head));
        }
    }
    let (_, number, row, head) = newest.filter(|_| marked)?;
    Some((number, row, head))
}

/// What a list shows of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shown {
    /// It was never there, or is deleted.
    Nothing,
    /// The newest version of the answer at this place.
    Object(usize),
    InDoubt,
}

/// Whether a list shows a version. Drives may return more.
pub fn is_shown_by(shows: Shows, kind: Kind, origin: Ballot, metadata: &[u8]) -> bool {
    match shows {
        Shows::Markers => kind == Kind::Data || has_version_id(metadata),
        _ => shows.admits(kind, origin, metadata),
    }
}

/// Evaluates a key from the list pages of M drives. `None` there is ambiguous: the drive has nothing, or knows that the key is deleted, or
/// returned another key of the same common prefix.
pub fn evaluate_shown(quorum: Quorum, answers: &[(u8, Option<RowView<'_>>)], shows: Shows) -> Shown {
    let reported = || answers.iter().filter_map(|(_, row)| row.as_ref());
    if quorum.slots().saturating_sub(answers.len()) >= quorum.write() || reported().any(|row| row.state.backfilling.is_some()) {
        return Shown::InDoubt;
    }
    // A committed object or marker is on one of M drives, unless that one knows a newer committed version.
    let is_shown = |head: &HeadView<'_>| is_shown_by(shows, head.kind(), head.origin(), head.metadata());
    if !reported().any(|row| row.state.heads().any(|head| is_shown(&head))) {
        return Shown::Nothing;
    }
    let newest = newest_known(quorum, answers).filter(|(.., head)| is_shown(head));
    match newest {
        Some((place, ..)) if answers.iter().all(|(_, row)| row.is_some()) => Shown::Object(place),
        _ => Shown::InDoubt,
    }
}

/// The newest ballot in the answers below `below`.
fn next_ballot<State: Borrow<KeyState>>(answers: &[(u8, State)], below: Option<Ballot>) -> Option<Ballot> {
    let ballots = answers
        .iter()
        .flat_map(|(_, state)| state.borrow().records.iter().map(|record| record.ballot));
    ballots.filter(|ballot| below.is_none_or(|below| *ballot < below)).max()
}

fn found<State: Borrow<KeyState>>(answers: &[(u8, State)], head: &Head, accepted: SlotMask, marked: bool) -> Found {
    // Shards decode together only if write id, coding and length agree, and each slot's own shard counts. The origin must agree too: the
    // attempts of one write share their bytes, and if too few drives took the first attempt, its writer counts it as dead. The shards of
    // the second one must not bring it back.
    let same = |slot: u8, other: &Head| {
        (other.write_id, other.origin) == (head.write_id, head.origin)
            && other.coding == head.coding
            && other.payload_size == head.payload_size
            && other.slot == slot
    };
    let mut holders = 0;
    for (slot, state) in answers {
        if state.borrow().records.iter().any(|record| same(*slot, record)) {
            holders |= bit(*slot);
        }
    }
    Found {
        head: head.clone(),
        accepted,
        holders,
        marked,
    }
}

#[cfg(test)]
mod tests;
