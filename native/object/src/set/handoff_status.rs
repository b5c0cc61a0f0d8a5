//! Asks the drives of a set for their handoff status.

use crate::set::operation::Operation;
use futures_channel::oneshot;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openlake_drive::{Answer, HandoffState, HandoffStatus, Request};
use std::rc::Rc;

/// Sends `Handoff` to all slots, and returns the statuses that `counts` accepts. Once it has `enough`, it waits only briefly for more.
pub(crate) async fn ask_drives(
    set: &Rc<Operation>,
    state: Option<&HandoffState>,
    enough: usize,
    counts: impl Fn(&HandoffStatus) -> bool,
) -> Vec<(u8, HandoffStatus)> {
    let runtime = &set.coordinator.runtime;
    let mut pending = FuturesUnordered::new();
    for slot in set.slots() {
        let state = state.map(|state| Box::new(state.clone()));
        let (call, (sender, receiver)) = (set.call(slot, Request::Handoff { state }), oneshot::channel());
        // A slow drive still gets the state after the caller has gone on.
        runtime.spawn(async move {
            let _ = sender.send((slot, call.await));
        });
        pending.push(receiver);
    }
    let mut statuses = Vec::new();
    loop {
        let reply = match statuses.len() < enough {
            true => pending.next().await,
            false => runtime.timeout(set.hedge_delay(), pending.next()).await.ok().flatten(),
        };
        match reply {
            Some(Ok((slot, Ok(Answer::Handoff(status))))) if counts(&status) => statuses.push((slot, status)),
            Some(_) => {}
            None => return statuses,
        }
    }
}

/// How many drives of the set have entered a placement epoch, up to about a write quorum.
pub(crate) async fn count_entered(set: &Rc<Operation>, epoch: u32) -> usize {
    ask_drives(set, None, set.quorum.write(), |status| status.epoch >= epoch)
        .await
        .len()
}
