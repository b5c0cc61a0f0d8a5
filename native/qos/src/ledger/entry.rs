//! What the ledger knows about memory that was taken.

use crate::user::User;

/// Bodies up to this size do not wait behind larger ones, and part of the memory is kept for them.
pub(super) const SMALL_BYTES: usize = 64 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Direction {
    Download,
    Upload,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Class {
    Small,
    Large(Direction),
}

/// The bodies that wait in one FIFO.
pub(super) type Flow = (User, Class);

pub(super) fn flow_of(user: User, direction: Direction, bytes: usize) -> Flow {
    (
        user,
        if bytes <= SMALL_BYTES {
            Class::Small
        } else {
            Class::Large(direction)
        },
    )
}

/// Memory that was taken from a ledger, to which it must be returned.
#[derive(Debug, Default)]
pub struct Entry {
    pub(super) bytes: usize,
    pub(super) usage: Usage,
    /// The part of it that is from the readers' reserve.
    pub(super) borrowed: usize,
    /// What it needs again before its body can go on.
    pub(super) given_back: usize,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Usage {
    /// Spare memory, or the need of a small body.
    #[default]
    Other,
    Running(Flow),
    /// Between two turns. What it keeps does not count for its flow, or a flow of suspended bodies alone could be beyond its share.
    Suspended(Flow),
    /// An upload that waits for its client within its turn, with its number among the stalls. All of its need counts for its flow.
    Stalled(Flow, u64),
    Span(User),
    SpanAhead(User),
}

impl Entry {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn given_back(&self) -> usize {
        self.given_back
    }

    /// Whether it is the need of a large body within its turn.
    pub fn is_running(&self) -> bool {
        matches!(self.usage, Usage::Running(_))
    }

    pub fn is_suspended(&self) -> bool {
        self.given_back > 0 || matches!(self.usage, Usage::Suspended(_))
    }
}
