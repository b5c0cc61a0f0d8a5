//! What a record of the log does once it is durable.

use crate::protocol::{Ballot, Key};
use crate::versions::entry::Entry;
use std::rc::Rc;

/// By the part of the drive that appended the record.
pub(crate) enum Effect {
    /// A version may be reported.
    Accepted(Rc<Entry>),
    /// An intact copy of a version whose bytes were damaged or had to move may be read instead of it.
    Repaired(Repair),
    /// The mark is in the log; what it dropped can be freed.
    Marked(Mark),
    /// This tombstone was collected.
    Dropped(Rc<Entry>),
    /// The cleaner's copy of a version may be read instead of the original.
    Moved(Move),
    /// The cleaner's copy of a mark counts instead of the original.
    MarkMoved(Move),
    /// The same for the trace of a collected tombstone.
    TraceMoved(TraceMove),
    /// Promises up to this clock need no write.
    Bound(u64),
}

/// A sound copy on its way, and the version that it replaces; held, so that its row stays in memory.
pub(crate) struct Repair {
    pub entry: Rc<Entry>,
    pub replaced: Rc<Entry>,
    /// The copy carries the commit flag.
    pub committed: bool,
}

/// A commit mark that is known but not in the log yet, and what it dropped.
pub(crate) struct Mark {
    /// The committed version. Held, so that its row stays in memory until the mark's place is noted there.
    pub entry: Rc<Entry>,
    pub min_ballot: Ballot,
    /// Held until then, so that their space stays theirs.
    #[expect(dead_code, reason = "held, not read")]
    pub dropped: Vec<Rc<Entry>>,
}

/// A copy on its way.
pub(crate) struct Move {
    /// The version that was copied, or that the copied mark is about. Held, so that its row stays in memory.
    pub entry: Rc<Entry>,
    /// The copy of a version carries the commit flag.
    pub committed: bool,
}

/// A copy of the trace of a collected tombstone on its way; its row stays in memory.
pub(crate) struct TraceMove {
    pub key: Key,
}
