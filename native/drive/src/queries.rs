//! Read-only requests: one key with its blocks, key ranges, and digests.

pub mod copy;
mod deleted_walk;
pub mod digest;
pub mod page;
pub mod part_reads;
pub mod read;
pub mod scan;
pub mod slice;
pub mod spaces;
pub mod usage;

use crate::acceptor::Acceptor;
use crate::device::io::DriveIo;
use crate::index::OpenIndex;
use crate::queries::part_reads::PartReads;
use crate::shards::read::ShardReader;
use crate::volume::{DeviceParts, Volume};
use std::rc::Rc;

/// Answers from the index and the acceptor's state.
pub(crate) struct Queries {
    io: Rc<DriveIo>,
    volume: Rc<Volume>,
    index: Rc<OpenIndex>,
    reader: Rc<ShardReader>,
    acceptor: Rc<Acceptor>,
    pub part_reads: PartReads,
}

impl Queries {
    /// Over these parts.
    pub fn new(device: DeviceParts, index: &Rc<OpenIndex>, reader: &Rc<ShardReader>, acceptor: &Rc<Acceptor>) -> Queries {
        Queries {
            io: device.io.clone(),
            volume: device.volume.clone(),
            index: index.clone(),
            reader: reader.clone(),
            acceptor: acceptor.clone(),
            part_reads: PartReads::default(),
        }
    }
}
