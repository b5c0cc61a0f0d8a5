//! The classes by which bodies wait for memory.

use openlake_qos::User;

/// The kind of a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum BodyKind {
    /// A response that has begun, and has waited in vain for as long as a new request would.
    Overdue,
    /// Any body of up to 64 KiB.
    Small,
    Download,
    Upload,
}

/// The bodies that wait in one FIFO.
pub(crate) type Flow = (User, BodyKind);
