//! Which operation waits for which descriptor: at most one reader and one writer.
//!
//! Events are edge-triggered, and registering a descriptor again reports its current state. Descriptors stay registered when their
//! operation is complete, as the same socket will soon wait again. The kernel forgets them when they are closed; if the number is then
//! reused, it is found to be unregistered.

use crate::engine::Token;
use mio::event::Event;
use mio::unix::SourceFd;
use mio::{Interest, Registry};
use std::io;
use std::os::fd::RawFd;

/// What an operation waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    Readable,
    Writable,
}

#[derive(Clone, Default)]
struct Waiting {
    reader: Option<Token>,
    writer: Option<Token>,
}

pub(crate) struct Descriptors {
    registry: Registry,
    /// Indexed by descriptor.
    waiting: Vec<Waiting>,
}

impl Descriptors {
    pub(crate) fn new(registry: Registry) -> Descriptors {
        Descriptors {
            registry,
            waiting: Vec::new(),
        }
    }

    /// Registers a waiting operation. `AlreadyExists` if another one waits in the same direction.
    pub(crate) fn wait_for(&mut self, raw: RawFd, direction: Direction, token: Token) -> io::Result<()> {
        let index = raw as usize;
        if self.waiting.len() <= index {
            self.waiting.resize(index + 1, Waiting::default());
        }
        let slot = match direction {
            Direction::Readable => &mut self.waiting[index].reader,
            Direction::Writable => &mut self.waiting[index].writer,
        };
        if slot.is_some() {
            let text = format!("descriptor {raw} already has an operation that waits until it is {direction:?}");
            return Err(io::Error::new(io::ErrorKind::AlreadyExists, text));
        }
        *slot = Some(token);
        self.arm(raw)
    }

    /// The operation does not wait any more. The descriptor stays registered, and events without an operation are ignored.
    pub(crate) fn forget(&mut self, raw: RawFd, direction: Direction) {
        let waiting = &mut self.waiting[raw as usize];
        match direction {
            Direction::Readable => waiting.reader = None,
            Direction::Writable => waiting.writer = None,
        }
    }

    /// The operations that an event is for. An event without one can be ignored, because an operation always tries before it waits.
    pub(crate) fn ready(&mut self, event: &Event) -> impl Iterator<Item = Token> + use<> {
        let mut woken = Waiting::default();
        if let Some(waiting) = self.waiting.get_mut(event.token().0) {
            if event.is_readable() || event.is_read_closed() || event.is_error() {
                woken.reader = waiting.reader.take();
            }
            if event.is_writable() || event.is_write_closed() || event.is_error() {
                woken.writer = waiting.writer.take();
            }
        }
        woken.reader.into_iter().chain(woken.writer)
    }

    fn arm(&self, raw: RawFd) -> io::Result<()> {
        let (mut source, name) = (SourceFd(&raw), mio::Token(raw as usize));
        // Only the directions that are waited for. A socket can nearly always be written to, and would report that each time.
        let interest = match &self.waiting[raw as usize] {
            Waiting { writer: None, .. } => Interest::READABLE,
            Waiting { reader: None, .. } => Interest::WRITABLE,
            _ => Interest::READABLE | Interest::WRITABLE,
        };
        match self.registry.reregister(&mut source, name, interest) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => self.registry.register(&mut source, name, interest),
            result => result,
        }
    }
}
