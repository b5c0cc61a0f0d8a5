//! Makes sure that no node can read the copies of an earlier placement epoch, which a change does not update (protocol.md, "Copies of
//! records"). A set that has entered a later epoch redirects such a reader.

use crate::error::StoreError;
use crate::set::coordinator::Coordinator;
use crate::set::handoff_status::count_entered;
use crate::set::operation::Operation;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openlake_drive::{Placement, Placements, handoff_key};
use std::rc::Rc;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Whether some record's earlier copies may all be in sets that have not entered the epoch. A reader needs all copies, and a record has two
/// wherever there are three sets.
fn are_readable(placements: &Placements, has_entered: impl Fn(u32) -> bool) -> bool {
    let has_readable = |placement: &Placement| {
        let behind = placement.0.iter().filter(|(set, _)| !has_entered(*set)).count();
        match placement.0.len() {
            0 | 1 => false,
            2 => behind > 0,
            _ => behind > 1,
        }
    };
    match placements.moves.as_slice() {
        [] => has_readable(&placements.last),
        moves => moves.iter().any(|earlier| has_readable(&earlier.from)),
    }
}

/// Fails while earlier copies may be readable.
pub(crate) async fn check_earlier_unreadable(coordinator: &Rc<Coordinator>) -> Result<(), StoreError> {
    let layout = coordinator.slots.layout();
    let epoch = layout.placements.epoch;
    // All nodes restart for a write-off.
    let written_off_epoch = layout.write_offs.last().map_or(0, |write_off| write_off.epoch);
    if epoch <= coordinator.entered_epoch.get().max(written_off_epoch) {
        return Ok(());
    }
    let if_entered = async |position: usize| {
        let set = layout.sets[position].id;
        let operation = Operation::in_set(coordinator, handoff_key(set), None, layout.clone(), position).ok()?;
        (count_entered(&operation, epoch).await >= operation.quorum.write()).then_some(set)
    };
    let (mut answers, mut entered) = (layout.sets_with_keys().map(if_entered).collect::<FuturesUnordered<_>>(), Vec::new());
    while are_readable(&layout.placements, |set| entered.contains(&set) || layout.is_written_off(set)) {
        let Some(answer) = answers.next().await else {
            let text = format!("a move is beginning or ending, and too few erasure sets have entered placement epoch {epoch} so far");
            return Err(StoreError::Unavailable(text));
        };
        entered.extend(answer);
    }
    coordinator.entered_epoch.update(|known| known.max(epoch));
    Ok(())
}

/// The same, but waits for up to a deadline.
pub(crate) async fn await_earlier_unreadable(coordinator: &Rc<Coordinator>) -> Result<(), StoreError> {
    let until = coordinator.after(coordinator.deadline);
    loop {
        match check_earlier_unreadable(coordinator).await {
            Err(_) if coordinator.runtime.now() < until => coordinator.runtime.sleep(POLL_INTERVAL).await,
            result => return result,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use openlake_drive::Move;

    #[test]
    fn one_set_may_be_behind_only_if_each_record_had_two_copies_or_none() {
        let placement = |sets: u32| Placement((0..sets).map(|set| (set, 1)).collect());
        for (earlier_sets, expected) in [(1, [false, false, false]), (2, [false, true, true]), (3, [false, false, true])] {
            let from = placement(earlier_sets);
            let growth = Placements {
                epoch: 5,
                moves: vec![Move { epoch: 5, from }],
                last: placement(earlier_sets + 1),
            };
            let end = Placements {
                epoch: 6,
                moves: Vec::new(),
                last: placement(earlier_sets),
            };
            for placements in [growth, end] {
                assert_eq!([0, 1, 2].map(|behind| are_readable(&placements, |set| set >= behind)), expected);
            }
        }
    }
}
