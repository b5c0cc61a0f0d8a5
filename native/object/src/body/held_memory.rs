//! Memory for a body that the caller buffers instead of storing, such as a document for the control plane.

use crate::body::lease::{Client, MemoryLease};
use crate::body::memory::Hold;
use std::rc::Weak;

/// Part of the memory for bodies. Dropping it gives it back.
pub struct HeldMemory {
    _hold: Hold,
    /// On which terms the client that sends the body has it.
    pub lease: Weak<MemoryLease>,
}

impl HeldMemory {
    pub(crate) fn new(mut hold: Hold) -> HeldMemory {
        let lease = hold.lease_to(Client::Sends);
        HeldMemory { _hold: hold, lease }
    }
    pub(crate) fn without_lease(hold: Hold) -> HeldMemory {
        let lease = Weak::new();
        HeldMemory { _hold: hold, lease }
    }
}
