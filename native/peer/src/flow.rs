//! Flow control on one link: credit per session, grants for large frames, and a limit per slot.

pub mod credit;
pub mod lane;
pub mod schedule;
