//! The promise of a cache bucket: some order of the operations explains their results, with evictions wherever they are needed.

use super::{INITIAL, Kind, Operation, Outcome, Stage};

/// Judges complete histories only. Every other history has a completion that adds only misses and unknown writes.
pub(super) fn holds(kinds: &[Kind], operations: &[Operation]) -> bool {
    let ended = |(kind, operation): (&Kind, &Operation)| match operation.stage {
        Stage::Done(outcome) => Some((*kind, outcome, operation.after)),
        _ => None,
    };
    let history: Option<Vec<_>> = kinds.iter().zip(operations).map(ended).collect();
    history.is_none_or(|history| can_continue(&history, 0, Some(INITIAL)))
}

/// Whether the operations that are not `placed` can follow, if the key holds `value`.
fn can_continue(history: &[(Kind, Outcome, u8)], placed: u8, value: Option<u8>) -> bool {
    let open = || (0..history.len()).filter(|number| placed & 1 << number == 0);
    // A miss says nothing, and an unknown write may never take effect.
    let binding = || open().filter(|number| !matches!(history[*number].1, Outcome::Miss | Outcome::Unknown));
    binding().next().is_none()
        || open().any(|number| {
            let (kind, outcome, after) = history[number];
            let next = match (kind, outcome) {
                _ if binding().any(|other| after & 1 << other != 0) => return false,
                (_, Outcome::Miss) => return false,
                (_, Outcome::Hit(found)) if value != Some(found) => return false,
                (_, Outcome::Hit(_)) => value,
                (Kind::Swap, Outcome::PreconditionFailed) => value.filter(|value| *value != INITIAL),
                (_, Outcome::PreconditionFailed) if value.is_none() => return false,
                (_, Outcome::PreconditionFailed) => value,
                (Kind::Swap, _) if value != Some(INITIAL) => return false,
                _ => Some(number as u8),
            };
            can_continue(history, placed | 1 << number, next)
        })
}
