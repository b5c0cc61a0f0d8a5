//! The I/O engine of the node's cores: io_uring, or epoll where it is not available.
//!
//! One core may get a ring and the next one none: each ring counts against the limit of open files, and before Linux 5.12 also against that
//! of locked memory. Such a core falls back to epoll.

use openlake_io::{EngineKind, Runtime};
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The engine that was chosen for the node, and the cores that could not have it.
pub struct IoEngine {
    kind: EngineKind,
    reason: String,
    /// The configuration names the engine, so there is no fallback.
    is_configured: bool,
    refused: Mutex<Refused>,
}

/// Cores that run on epoll, as their ring was refused.
#[derive(Default)]
struct Refused {
    cores: usize,
    /// The error of the first one.
    reason: String,
}

impl IoEngine {
    /// The engine for a configured `auto`, `uring` or `poll`.
    pub fn new(wanted: &str) -> Result<IoEngine, String> {
        let (kind, reason) = match wanted {
            "uring" => (EngineKind::Uring, "configured".to_owned()),
            "poll" => (EngineKind::Poll, "configured".to_owned()),
            "auto" => Runtime::probe(),
            other => return Err(format!("engine = \"{other}\": expected auto, uring or poll")),
        };
        Ok(IoEngine {
            kind,
            reason,
            is_configured: wanted != "auto",
            refused: Mutex::default(),
        })
    }

    /// Starts the runtime of a core.
    pub(crate) fn start(&self, core: usize) -> Result<Runtime, String> {
        self.start_by(core, Runtime::new)
    }

    fn start_by<T>(&self, core: usize, start: impl Fn(EngineKind) -> io::Result<T>) -> Result<T, String> {
        let mut kind = self.kind;
        let mut started = start(kind);
        if let Err(error) = &started
            && kind == EngineKind::Uring
            && !self.is_configured
        {
            self.note(error);
            kind = EngineKind::Poll;
            started = start(kind);
        }
        started.map_err(|error| format!("cannot start the {kind:?} engine of core {core}: {error}"))
    }

    fn note(&self, error: &io::Error) {
        let mut refused = self.refused();
        if refused.cores == 0 {
            refused.reason = error.to_string();
        }
        refused.cores += 1;
    }

    /// The name of the engine that runs on most of `cores`.
    pub(crate) fn name(&self, cores: usize) -> String {
        let kind = if self.refused().cores * 2 > cores {
            EngineKind::Poll
        } else {
            self.kind
        };
        format!("{kind:?}").to_lowercase()
    }

    /// Why it is that engine, and how many of `cores` have the other one.
    pub(crate) fn reason(&self, cores: usize) -> String {
        let refused = self.refused();
        match refused.cores {
            0 => self.reason.clone(),
            count => format!(
                "{}, but {count} of {cores} cores run on epoll, as theirs was refused: {}",
                self.reason, refused.reason
            ),
        }
    }

    fn refused(&self) -> MutexGuard<'_, Refused> {
        self.refused.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choice(is_configured: bool) -> IoEngine {
        IoEngine {
            kind: EngineKind::Uring,
            reason: "io_uring works here".to_owned(),
            is_configured,
            refused: Mutex::default(),
        }
    }

    /// Refuses rings.
    fn start(kind: EngineKind) -> io::Result<EngineKind> {
        match kind {
            EngineKind::Uring => Err(io::Error::other("no more of them")),
            kind => Ok(kind),
        }
    }

    #[test]
    fn a_core_without_a_ring_runs_on_epoll_and_the_reason_says_so() {
        let choice = choice(false);
        assert_eq!(choice.start_by(0, Ok), Ok(EngineKind::Uring));
        assert_eq!(
            (choice.name(2), choice.reason(2)),
            ("uring".to_owned(), "io_uring works here".to_owned())
        );
        assert_eq!(choice.start_by(1, start), Ok(EngineKind::Poll));
        assert_eq!(choice.name(2), "uring");
        let reason = "io_uring works here, but 1 of 2 cores run on epoll, as theirs was refused: no more of them";
        assert_eq!(choice.reason(2), reason);
        assert_eq!(choice.start_by(2, start), Ok(EngineKind::Poll));
        assert_eq!(choice.name(3), "poll");
    }

    #[test]
    fn a_configured_engine_is_never_replaced() {
        let error = choice(true).start_by(1, start).expect_err("it was asked for by name");
        assert_eq!(error, "cannot start the Uring engine of core 1: no more of them");
    }
}
