//! Memory of this process that others may write into.

use crate::library::FabricError;
use crate::region::RemoteRegion;
use bytes::Bytes;
use openlake_io::Instant;

/// What others may do with a window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    Write,
    ReadAndWrite,
}

/// Offers memory to others.
pub trait LocalRegions {
    /// A window of `length` bytes, until it is dropped. An error says why there is none now.
    fn open(&self, length: usize) -> Result<Box<dyn LocalRegion>, FabricError>;
    /// Whether others could fill a window in time. If not, another network card may do better.
    fn heard(&self, region: &dyn LocalRegion, in_time: bool);
    /// The time of whatever clock.
    fn now(&self) -> Instant;
}

/// Memory that others may write into until this is dropped. Nothing is written after that, however late it arrives.
pub trait LocalRegion {
    /// What others have to know.
    fn remote(&self) -> &RemoteRegion;
    /// The first `length` bytes, which stay as they are. Only for a window that nobody writes into any more.
    fn bytes(&self, length: usize) -> Bytes;
    /// Whether all of those bytes were dropped, so that others may write here again.
    fn is_free(&mut self) -> bool;
    /// Whether others are still to come here. If not, it serves no more.
    fn is_wanted(&self) -> bool {
        true
    }
}
