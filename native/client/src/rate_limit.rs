//! How a client waits for a rate limit of the cluster (docs/operating/python.md, "Rate limits").
//!
//! A node refuses excess requests, which are simply repeated. It also paces bodies, which then look like a node that hangs: they stand
//! still, often before a response could say why. So a request that has stalled asks its node on another connection.

use crate::call::Throttling;
use crate::cluster::description_request;
use crate::connection::Wait;
use crate::error::{Error, Result};
use crate::request::Request;
use openlake_io::{Instant, blocking};
use std::cell::Cell;
use std::time::Duration;

const FIRST_BACKOFF: Duration = Duration::from_millis(50);
/// A node's token bucket holds 2 s, so longer pauses would leave part of the limit unused.
const MAX_BACKOFF: Duration = Duration::from_secs(2);

/// A response names a limit even if that has not delayed it, so a shorter exchange counts as unaffected.
const NOTICEABLE_DELAY: Duration = Duration::from_secs(1);

/// What `limit`, which the response has named, did to an exchange that took `elapsed` and ended with `error`.
pub(crate) fn throttling(limit: String, elapsed: Duration, error: Option<&Error>) -> Option<Throttling> {
    let refusal = error.filter(|error| error.is_rate_limited).map(|error| error.message.clone());
    (refusal.is_some() || elapsed >= NOTICEABLE_DELAY).then_some(Throttling { limit, refusal })
}

/// The longest pause after so many refusals of one request.
pub(crate) fn backoff(refusals: u32) -> Duration {
    MAX_BACKOFF.min(FIRST_BACKOFF * (1 << refusals.min(10)))
}

/// Sends a request to the node that has the stalled one. `None`: it did not answer. Otherwise, whether the response named a limit.
pub(crate) type Inquire<'a> = &'a dyn Fn(Wait<'_>, &Request<'_>) -> Option<bool>;

/// What one attempt knows about the pacing of its body.
pub(crate) struct Pacing<'a> {
    request: &'a Request<'a>,
    inquire: Inquire<'a>,
    /// How long a node's answer shows that it is alive. `None`: the client does not wait for limits.
    trusted_for: Option<Duration>,
    /// Whether the request's own response names a limit. `None`: it has not begun.
    names_limit: Cell<Option<bool>>,
    confirmed_at: Cell<Option<Instant>>,
}

impl<'a> Pacing<'a> {
    pub(crate) fn new(request: &'a Request<'a>, inquire: Inquire<'a>, trusted_for: Option<Duration>) -> Pacing<'a> {
        Pacing {
            request,
            inquire,
            trusted_for,
            names_limit: Cell::new(None),
            confirmed_at: Cell::new(None),
        }
    }

    pub(crate) fn note_response(&self, names_limit: bool) {
        self.names_limit.set(Some(names_limit));
    }

    /// Whether a limit explains the silence of a node that is alive. `wait` is for the inquiry.
    pub(crate) fn excuses_silence(&self, wait: Wait<'_>) -> Result<bool> {
        let is_recent = |at: Instant| self.trusted_for.is_some_and(|time| blocking::now().since(at) < time);
        if self.confirmed_at.get().is_some_and(is_recent) {
            return Ok(true);
        }
        if !self.ask(wait) {
            return Ok(false);
        }
        self.confirmed_at.set(Some(blocking::now()));
        match self.trusted_for {
            Some(_) => Ok(true),
            None => Err(Error::rate_limited("a rate limit delays the transfer")),
        }
    }

    fn ask(&self, wait: Wait<'_>) -> bool {
        if let Some(names_limit) = self.names_limit.get() {
            return names_limit && (self.inquire)(wait, &description_request()).is_some();
        }
        self.request.without_effect().and_then(|twin| (self.inquire)(wait, &twin)) == Some(true)
    }
}
