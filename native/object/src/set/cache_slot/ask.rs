//! Requests to the home of a cached key.
//!
//! A home that is closed or does not answer responds like an empty one, so reads, lists and staging need no cases of their own. Writes
//! must know the difference, and use [`call_cache_home`].

use crate::set::cache_slot::home::{Admission, CacheHome, READ_TIMEOUT};
use crate::set::silence::{Silence, describe};
use crate::set::slot_call::Caller;
use futures_util::future::{Either, select};
use openlake_drive::{Answer, Ballot, Covers, KeyState, Request, ScanRows};
use openlake_peer::CallError;
use std::pin::pin;
use std::time::Duration;

/// How often a call checks whether the link to its home has failed.
const LINK_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// How long a write waits for a link to its home. A link's backoff between connection attempts is at most as long.
const LINK_TIMEOUT: Duration = Duration::from_secs(2);

/// Waits briefly if the link to an open home is down, because a write that cannot be sent evicts everything in the slot.
pub(crate) async fn wait_for_link(caller: Caller<'_>, home: &CacheHome) {
    let (coordinator, slot) = (caller.coordinator, caller.slot_id(0));
    let until = coordinator.after(LINK_TIMEOUT);
    let is_open = || home.admission.get() == Admission::Open && !coordinator.cache_records.has_ended(slot, home.generation);
    while !coordinator.slots.is_reachable(slot) && is_open() && coordinator.runtime.now() < until {
        coordinator.runtime.sleep(LINK_CHECK_INTERVAL).await;
    }
}

/// Asks the home, even if it was silent before. Ends early if the link to its node fails.
pub(crate) async fn call_cache_home(caller: Caller<'_>, request: &Request, timeout: Duration) -> Result<Answer, CallError> {
    let (coordinator, timeout) = (caller.coordinator, timeout.min(caller.deadline.remaining()));
    let until = coordinator.after(timeout);
    let mut call = pin!(caller.ask(0, request));
    let error = loop {
        let alarm = pin!(coordinator.runtime.sleep_until(until.min(coordinator.after(LINK_CHECK_INTERVAL))));
        match select(call.as_mut(), alarm).await {
            Either::Left((result, _)) => return result,
            Either::Right(_) if coordinator.runtime.now() >= until => break CallError::Timeout,
            Either::Right(_) if !coordinator.slots.is_reachable(caller.slot_id(0)) => break CallError::Lost,
            Either::Right(_) => {}
        }
    };
    caller.note_failure(0, request, Silence::Other(describe(&error, timeout)));
    Err(error)
}

/// Asks the home, which responds like an empty one if it does not answer.
pub(in crate::set) async fn ask_cache_home(caller: Caller<'_>, home: &CacheHome, request: &Request) -> Result<Answer, CallError> {
    if home.is_absent() {
        return answer_of_empty(request);
    }
    let timeout = match request {
        // The home declines a body of which it misses a part.
        Request::Stage(_) => caller.deadline.remaining(),
        // The response may have begun, and giving up would break its connection.
        Request::Blocks { .. } => caller.coordinator.deadline,
        _ => READ_TIMEOUT.min(caller.coordinator.deadline / 4),
    };
    let result = call_cache_home(caller, request, timeout).await;
    // A list starts over in the new layout.
    let is_out_of_date = || {
        caller.router.is_walk(request)
            && caller.coordinator.slots.layout().placements.epoch != caller.router.destination.layout().placements.epoch
    };
    match &result {
        Ok(answer) if !answer.is_no_answer() || *answer == Answer::Gone => result,
        Ok(Answer::Redirect(_)) if is_out_of_date() => result,
        _ if caller.terms.have_expired() => result,
        _ => {
            home.is_silent.set(true);
            answer_of_empty(request)
        }
    }
}

/// The response of a home that holds nothing and keeps nothing.
pub(in crate::set) fn answer_of_empty(request: &Request) -> Result<Answer, CallError> {
    Ok(match request {
        Request::Read { .. } => Answer::State {
            state: KeyState::default(),
            shard: None,
        },
        Request::Blocks { .. } => Answer::Gone,
        Request::Scan { .. } | Request::List { .. } => Answer::Page {
            rows: ScanRows::default(),
            covers: Covers::End,
            backfilling: false,
        },
        Request::Stage(_) => Answer::Staged { min_ballot: Ballot::ZERO },
        Request::CacheLookup { names, .. } => Answer::Found(vec![0; names.len().div_ceil(8)].into()),
        _ => return Err(CallError::Unreachable("the home of the cached key does not answer".to_owned())),
    })
}
