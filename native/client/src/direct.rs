//! Direct transfers: the client reads and writes shards at the nodes that hold them (docs/internals/direct.md).
//!
//! After any failure, [`with_fallback`] repeats the request without the offer. That path verifies, reconstructs and reports errors.

mod channel;
pub(crate) mod download;
mod lateness;
mod trickle;
pub(crate) mod upload;

use crate::call::{Call, lock};
use crate::config::Transport;
use crate::descriptors::{Permit, Purpose};
use crate::error::{Error, Kind, Result};
use crate::holders::Direction;
use crate::pieces::PIECE_BYTES;
use crate::session::Session;
use crate::stats::{Reason, reason};
use openlake_direct::{MAX_BYTES, MIN_BYTES, READ_GRANT_LIFETIME, ShardMap};
use openlake_io::{Instant, blocking};
use std::time::Duration;

/// Each piece costs a lookup.
const MAX_PIECE_BYTES: u64 = 8 * PIECE_BYTES;

/// After a transfer has outlasted its grant, the next would too. A client that is so slow gains nothing from direct transfers.
const SLOW_PAUSE: Duration = Duration::from_secs(300);
/// After a failure that may pass.
const FAILURE_PAUSE: Duration = Duration::from_secs(10);
/// After a failure whose cause the next transfer is likely to avoid.
const AVOIDABLE_PAUSE: Duration = Duration::from_secs(2);
/// After a response that only a proxy would cause.
const REFUSAL_PAUSE: Duration = Duration::from_secs(60);
/// Pauses double up to these. Failures that may pass have the shorter one, so that a member is used again soon after it has recovered.
const MAX_FAILURE_PAUSE: Duration = Duration::from_secs(60);
const MAX_REFUSAL_PAUSE: Duration = Duration::from_secs(300);
/// A write needs every node of its set. With more than one unreachable node in so many, most sets of 16 have one.
const NODES_PER_UNREACHABLE: usize = 32;

/// Whether a read grant that was received at this time is about to expire.
pub(crate) fn is_expiring(received: Instant) -> bool {
    blocking::now().since(received) > READ_GRANT_LIFETIME * 5 / 6
}

fn is_wanted(session: &Session) -> bool {
    matches!(session.config.transport, Transport::Auto | Transport::Direct)
}

/// Whether to offer a direct transfer whose length is not known yet.
pub(crate) fn is_offered(session: &Session, direction: Direction) -> bool {
    is_wanted(session) && !session.nodes.holders.is_paused(direction) && obstacle(session, direction).is_none()
}

/// Whether to offer a direct transfer of `bytes`.
pub(crate) fn is_offered_for(session: &Session, call: &Call<'_>, direction: Direction, bytes: u64) -> Result<bool> {
    // The failure that began a pause remains the reason.
    if !is_wanted(session) || !(MIN_BYTES..=MAX_BYTES).contains(&bytes) || session.nodes.holders.is_paused(direction) {
        return Ok(false);
    }
    while session.nodes.is_connecting() {
        call.sleep(Duration::from_millis(2))?;
    }
    Ok(obstacle(session, direction)
        .inspect(|reason| note_unavailable(session, reason))
        .is_none())
}

/// Why `bytes` went through one node. `was_offered`: their request has offered a direct transfer.
pub(crate) fn why_relayed(session: &Session, direction: Direction, bytes: u64, was_offered: bool) -> Reason {
    if !is_wanted(session) {
        reason::NOT_REQUESTED
    } else if bytes < MIN_BYTES {
        reason::SMALL_TRANSFER
    } else if !is_supported(session) {
        reason::UNSUPPORTED_SERVER
    } else if was_offered || bytes > MAX_BYTES {
        reason::NODE_RELAYED
    } else if obstacle(session, direction).is_some() {
        reason::NODES_UNREACHABLE
    } else {
        reason::DIRECT_FAILED
    }
}

/// As `why_relayed`, for a read that was requested before its length was known.
pub(crate) fn why_read_was_relayed(session: &Session, bytes: u64) -> Reason {
    why_relayed(
        session,
        Direction::Read,
        bytes,
        bytes >= MIN_BYTES && is_offered(session, Direction::Read),
    )
}

fn is_supported(session: &Session) -> bool {
    lock(&session.features).is_some_and(|(features, _)| features.direct)
}

/// Why a shard map would be of no use.
fn obstacle(session: &Session, direction: Direction) -> Option<&'static str> {
    if !is_supported(session) {
        return Some("the server is not an OpenLake cluster that supports it");
    }
    let (unreachable, nodes) = session.nodes.count_unreachable();
    if unreachable == nodes {
        return Some("no node is reachable at its own address");
    }
    let are_too_few = match direction {
        // At most half of the shards are parity.
        Direction::Read => unreachable * 2 > nodes,
        Direction::Write => unreachable * NODES_PER_UNREACHABLE > nodes,
    };
    let is_still_unusable =
        |(holders, needed): (Vec<_>, usize)| holders.into_iter().filter(|holder| session.nodes.is_usable(*holder)).count() < needed;
    (are_too_few || session.nodes.holders.unusable_map(direction).is_some_and(is_still_unusable))
        .then_some("too few nodes are reachable at their own addresses")
}

/// Remembers a map that has too few usable holders, unless the cluster itself lacks them.
fn note_if_unusable(session: &Session, direction: Direction, map: &ShardMap, needed: usize) {
    let holders: Vec<_> = map.holders.iter().flatten().copied().collect();
    if holders.len() >= needed && (map.shards_where(|holder| session.nodes.is_usable(holder)).count_ones() as usize) < needed {
        session.nodes.holders.record_unusable_map(direction, holders, needed);
    }
}

/// Waits until a transfer may use `count` connections to holders.
fn permit<'a>(session: &'a Session, call: &Call<'_>, count: usize) -> Result<Permit<'a>> {
    let capacity = session.descriptors.capacity(Purpose::Holders);
    if count > capacity {
        let message = format!("a transfer needs {count} connections, but the limit of open files leaves {capacity}");
        return Err(Error::shortage(message));
    }
    session.descriptors.permit(call, Purpose::Holders, count)
}

/// Runs `attempt` with the offer of a direct transfer if it `is_offered`, and without it if the offer may be why that failed.
pub(crate) fn with_fallback<T>(
    session: &Session,
    direction: Direction,
    is_offered: bool,
    mut attempt: impl FnMut(bool) -> Result<T>,
) -> Result<T> {
    let is_suspect = |error: &Error| match direction {
        Direction::Write => error.kind != Kind::Cancelled && !error.is_rate_limited,
        // Only a header sets it apart from an ordinary read, and it has had its retries.
        Direction::Read => {
            error.kind == Kind::Declined || error.is_malformed() || error.kind == Kind::Other && !matches!(error.status, 0 | 416)
        }
    };
    let failure = match attempt(is_offered) {
        Err(error) if is_offered && is_suspect(&error) => error,
        result => return result,
    };
    let value = attempt(false)?;
    // Only now is it known that the ordinary request does not fail in the same way.
    if failure.kind != Kind::Declined {
        declined(session, direction, blocking::now(), failure);
    }
    Ok(value)
}

/// The size of the pieces of a read. Longer ones do not fit the slots of RDMA.
pub(crate) fn piece_bytes(session: &Session, total_bytes: u64) -> u64 {
    let share = total_bytes / session.config.concurrency as u64 / PIECE_BYTES * PIECE_BYTES;
    let has_no_rdma = session.config.transport == Transport::Direct || session.transports.distrust(&session.config).is_some();
    if share > PIECE_BYTES && has_no_rdma && is_offered(session, Direction::Read) {
        share.min(MAX_PIECE_BYTES)
    } else {
        PIECE_BYTES
    }
}

/// The node has sent or asked for the bytes themselves.
pub(crate) fn note_relayed(session: &Session) {
    note_unavailable(
        session,
        "a node relayed the bytes, as it does with encryption, byte limits, drives that are down or slow, and uploads to a cache",
    );
}

fn note_unavailable(session: &Session, reason: &str) {
    *lock(&session.nodes.holders.unavailable) = Some(reason.to_owned());
}

/// Pauses direct transfers after one has failed, and returns the error for its caller. `began`: when it got its shard map.
fn declined(session: &Session, direction: Direction, began: Instant, error: Error) -> Error {
    if error.kind == Kind::Cancelled {
        return error;
    }
    let (first, longest) = match error.kind {
        _ if error.is_avoidable() => (AVOIDABLE_PAUSE, MAX_FAILURE_PAUSE),
        _ if is_expiring(began) => (SLOW_PAUSE, SLOW_PAUSE),
        Kind::Other | Kind::NotFound => (REFUSAL_PAUSE, MAX_REFUSAL_PAUSE),
        _ => (FAILURE_PAUSE, MAX_FAILURE_PAUSE),
    };
    session.nodes.holders.pause(direction, first, longest);
    session.counters.retries.add(1);
    note_unavailable(session, &error.to_string());
    Error::new(Kind::Declined, "TransportUnavailable", error.message)
}
