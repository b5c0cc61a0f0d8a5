//! Responses that ended before the end of their body: their causes, counters and log record.

use crate::metrics::slow::SlowRequest;
use std::fmt;

/// Why a response was not sent completely.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AbortCause {
    ClientClosed,
    ClientSlow,
    Overwritten,
    Unavailable,
    Memory,
    Internal,
}

impl AbortCause {
    const ALL: [AbortCause; 6] = [
        AbortCause::ClientClosed,
        AbortCause::ClientSlow,
        AbortCause::Overwritten,
        AbortCause::Unavailable,
        AbortCause::Memory,
        AbortCause::Internal,
    ];

    /// In metrics and logs.
    pub fn name(self) -> &'static str {
        match self {
            AbortCause::ClientClosed => "client_closed",
            AbortCause::ClientSlow => "client_slow",
            AbortCause::Overwritten => "overwritten",
            AbortCause::Unavailable => "unavailable",
            AbortCause::Memory => "memory",
            AbortCause::Internal => "internal",
        }
    }
    pub fn is_of_client(self) -> bool {
        matches!(self, AbortCause::ClientClosed | AbortCause::ClientSlow)
    }
}

/// Cumulative counts, by cause.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AbortCounters([u64; AbortCause::ALL.len()]);

impl AbortCounters {
    pub(crate) fn add(&mut self, cause: AbortCause) {
        self.0[cause as usize] += 1;
    }
    /// Adds the counts of another core.
    pub fn merge(&mut self, other: AbortCounters) {
        self.0.iter_mut().zip(other.0).for_each(|(sum, count)| *sum += count);
    }
    pub fn rows(self) -> impl Iterator<Item = (&'static str, u64)> {
        AbortCause::ALL.into_iter().map(AbortCause::name).zip(self.0)
    }
}

/// The log record of an aborted response.
#[derive(Clone, Debug)]
pub struct AbortedResponse {
    pub request: SlowRequest,
    pub cause: AbortCause,
    pub reason: String,
}

impl fmt::Display for AbortedResponse {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "aborted response: cause={} ", self.cause.name())?;
        self.request.write_fields(formatter)?;
        write!(formatter, " reason={:?}", self.reason)
    }
}
