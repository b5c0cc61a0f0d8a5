//! The two phases of the protocol, prepare and accept, and what the answers of drives prove (protocol.md). Nothing here moves object bytes.

pub(crate) mod decide;
pub(crate) mod evaluate;
pub(crate) mod outcome;
pub(crate) mod prepare_guard;
pub(crate) mod proposal;
pub(crate) mod proposer;
pub(crate) mod round;
pub(crate) mod shared_write;
