//! Direct transfers: the client reads and writes shards at the nodes that hold them (docs/internals/direct.md).
//!
//! Every failure is an error of the kind `Declined`, after which the caller repeats the request without the offer. That path verifies,
//! reconstructs and reports errors.

mod channel;
pub(crate) mod download;
pub(crate) mod upload;

use crate::call::lock;
use crate::config::Transport;
use crate::error::{Error, Kind};
use crate::pieces::PIECE_BYTES;
use crate::session::Session;
use openlake_direct::{MAX_BYTES, MIN_BYTES, READ_GRANT_LIFETIME};
use openlake_io::{Instant, blocking};
use std::time::Duration;

/// Each piece costs a lookup, and each part a record and a flush on every drive.
const MAX_PIECE_BYTES: u64 = 8 * PIECE_BYTES;

/// After a transfer has outlasted its grant, the next would too. A client that is so slow gains nothing from direct transfers.
const SLOW_PAUSE: Duration = Duration::from_secs(300);

/// Whether a read grant that was received at this time is about to expire.
pub(crate) fn is_expiring(received: Instant) -> bool {
    blocking::now().since(received) > READ_GRANT_LIFETIME * 5 / 6
}

/// Whether to offer a direct transfer of `bytes`, or of a length that is not known yet.
pub(crate) fn is_offered(session: &Session, bytes: Option<u64>) -> bool {
    let is_wanted = matches!(session.config.transport, Transport::Auto | Transport::Direct);
    if !is_wanted || bytes.is_some_and(|bytes| !(MIN_BYTES..=MAX_BYTES).contains(&bytes)) {
        return false;
    }
    let reason = if !lock(&session.features).is_some_and(|(features, _)| features.direct) {
        "the server is not an OpenLake cluster that supports it"
    } else if !session.nodes.is_any_up() {
        "no node is reachable at its own address"
    } else if session.nodes.holders.is_paused() {
        "a recent transfer was too slow to end before its grant expired"
    } else {
        return true;
    };
    if bytes.is_some() {
        note_unavailable(session, reason);
    }
    false
}

/// The size of the pieces or parts of a transfer. Longer ones do not fit the slots of RDMA and of GPUs.
pub(crate) fn piece_bytes(session: &Session, total_bytes: u64, is_on_host: bool) -> u64 {
    let share = total_bytes / session.config.concurrency as u64 / PIECE_BYTES * PIECE_BYTES;
    let may_be_longer = share > PIECE_BYTES && is_on_host && session.config.transport == Transport::Direct;
    if may_be_longer && is_offered(session, None) {
        share.min(MAX_PIECE_BYTES)
    } else {
        PIECE_BYTES
    }
}

/// The node has sent or asked for the bytes themselves.
pub(crate) fn note_relayed(session: &Session) {
    note_unavailable(
        session,
        "a node relayed the bytes, as it does with encryption, drives that are down, and uploads to a cache",
    );
}

fn note_unavailable(session: &Session, reason: &str) {
    *lock(&session.nodes.holders.unavailable) = Some(reason.to_owned());
}

/// The error for the caller of a transfer that has failed. `began`: when it got its shard map.
fn declined(session: &Session, began: Instant, error: Error) -> Error {
    if error.kind == Kind::Cancelled {
        return error;
    }
    if is_expiring(began) {
        session.nodes.holders.pause(SLOW_PAUSE);
    }
    session.counters.retries.add(1);
    note_unavailable(session, &error.to_string());
    Error::new(Kind::Declined, "TransportUnavailable", error.message)
}
