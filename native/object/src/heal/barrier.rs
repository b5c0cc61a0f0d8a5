//! Raises the minimum ballots of the other drives before a backfill reads them (protocol.md, "Blank drives"), and collects their states.

use crate::heal::context::DriveContext;
use crate::heal::error::HealError;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Answer, Ballot, Request};

/// What the other drives of a set answered.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Answered {
    pub slots: usize,
    /// The highest ballot that any of them knows.
    pub highest: Ballot,
    pub backfilling: usize,
    /// Keys of the fullest drive, about.
    pub keys: u64,
}

/// Raises the other drives' minimum ballots to `min_ballot`. Zero only queries them.
pub(super) async fn raise_barrier(context: &DriveContext, min_ballot: Ballot) -> Result<Answered, HealError> {
    let operation = context.set_operation()?;
    let min_ballot = barrier_of(min_ballot);
    let calls = context
        .others(operation.quorum)
        .map(|slot| operation.call(slot, Request::Barrier { min_ballot }));
    let mut answered = Answered::default();
    let mut behind = 0;
    for result in futures_util::future::join_all(calls).await {
        match result {
            Ok(Answer::Done {
                highest,
                backfilling,
                keys,
            }) => {
                answered.slots += 1;
                answered.highest = answered.highest.max(highest);
                answered.backfilling += usize::from(backfilling);
                answered.keys = answered.keys.max(keys);
            }
            Ok(Answer::Clock { .. }) => behind += 1,
            _ => {}
        }
    }
    let needed = operation.quorum.read();
    if answered.slots < needed || answered.slots == 0 {
        let all = operation.quorum.slots() - 1;
        let clocks = match behind {
            0 => String::new(),
            _ => format!("; the clocks of {behind} are far behind this node's"),
        };
        return Err(format!(
            "{} of {all} other slots of set {} answered the barrier, {needed} needed{clocks}",
            answered.slots, context.slot.set
        )
        .into());
    }
    Ok(answered)
}
/// The minimum ballot that the other drives must have when a drive is backfilled from them.
pub(super) fn barrier_of(min_ballot: Ballot) -> Ballot {
    let without = is_on(Mutation::HealWithoutBarrier) || is_on(Mutation::BlankWithoutMinBallot);
    if without { Ballot::ZERO } else { min_ballot }
}
