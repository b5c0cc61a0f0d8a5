//! The engine for epoll and kqueue. A socket operation is attempted immediately, and again when the kernel reports readiness. File
//! operations run on a thread pool. It works everywhere, including macOS and containers that forbid io_uring.

pub(crate) mod descriptors;
pub(crate) mod pool;
pub(crate) mod transfer;

use crate::engine::time::Instant;
use crate::engine::{Completion, Engine, EngineKind, Operation, Platform, Token, WakeUp, cancelled};
use crate::system::System;
use descriptors::Descriptors;
use mio::{Events, Poll, Waker};
use pool::{Job, Pool};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use transfer::{Step, Transfer};

/// The token of events that only wake the engine. For others it is the descriptor's number.
const WOKEN: mio::Token = mio::Token(usize::MAX);

/// How many events are taken from the kernel at once.
const EVENTS: usize = 1024;

pub(crate) struct PollEngine {
    poll: Poll,
    waker: Arc<Waker>,
    events: Events,
    system: System,
    descriptors: Descriptors,
    /// Socket operations that wait until their descriptor is ready, by token.
    transfers: Vec<Option<Transfer>>,
    pool: Pool,
    /// Completed operations that were not returned yet.
    finished: Vec<Completion>,
}

impl PollEngine {
    pub(crate) fn new() -> io::Result<PollEngine> {
        let poll = Poll::new()?;
        let waker = Arc::new(Waker::new(poll.registry(), WOKEN)?);
        Ok(PollEngine {
            pool: Pool::new(waker.clone()),
            descriptors: Descriptors::new(poll.registry().try_clone()?),
            poll,
            waker,
            events: Events::with_capacity(EVENTS),
            system: System::new(true),
            transfers: Vec::new(),
            finished: Vec::new(),
        })
    }

    /// Continues a transfer as far as it can without blocking.
    fn advance(&mut self, token: Token, mut transfer: Transfer) {
        let result = match transfer.step() {
            Step::Ended(result) => result,
            Step::Blocked => match self.descriptors.wait_for(transfer.raw(), transfer.direction(), token) {
                Ok(()) => {
                    while self.transfers.len() <= token {
                        self.transfers.push(None);
                    }
                    self.transfers[token] = Some(transfer);
                    return;
                }
                Err(error) => Err(error),
            },
        };
        self.finished.push(Completion { token, result });
    }

    fn poll_descriptors(&mut self, timeout: Option<Duration>) {
        match self.poll.poll(&mut self.events, timeout) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::Interrupted => return,
            Err(error) => panic!("waiting for events of the kernel failed: {error}"),
        }
        let woken: Vec<_> = self.events.iter().flat_map(|event| self.descriptors.ready(event)).collect();
        for token in woken {
            if let Some(transfer) = self.transfers[token].take() {
                self.advance(token, transfer);
            }
        }
    }
}

impl Engine for PollEngine {
    fn kind(&self) -> EngineKind {
        EngineKind::Poll
    }

    fn submit(&mut self, token: Token, operation: Operation) {
        match Job::new(token, operation) {
            Ok(job) => self.pool.submit(job),
            Err(operation) => match Transfer::new(operation) {
                Ok(transfer) => self.advance(token, transfer),
                Err(error) => self.finished.push(Completion { token, result: Err(error) }),
            },
        }
    }

    /// File operations can't be cancelled. They complete as usual.
    fn cancel(&mut self, token: Token) {
        if let Some(transfer) = self.transfers.get_mut(token).and_then(Option::take) {
            self.descriptors.forget(transfer.raw(), transfer.direction());
            self.finished.push(Completion {
                token,
                result: Err(cancelled()),
            });
        }
    }

    fn wait(&mut self, until: Option<Instant>, completions: &mut Vec<Completion>) {
        self.pool.collect(&mut self.finished);
        let timeout = if self.finished.is_empty() {
            until.map(|until| until.since(self.system.now()))
        } else {
            Some(Duration::ZERO)
        };
        self.poll_descriptors(timeout);
        self.pool.collect(&mut self.finished);
        completions.append(&mut self.finished);
    }

    fn wake_handle(&self) -> Arc<dyn WakeUp> {
        Arc::new(PollWaker(self.waker.clone()))
    }

    fn platform(&mut self) -> &mut dyn Platform {
        &mut self.system
    }
}

struct PollWaker(Arc<Waker>);

impl WakeUp for PollWaker {
    fn wake_up(&self) {
        // This fails only if the poll itself is broken, and the sleeping side reports that.
        let _ = self.0.wake();
    }
}
