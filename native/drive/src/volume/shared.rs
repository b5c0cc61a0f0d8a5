//! Shards that are staged by reference: a record of the drive has the bytes already, and the next one will have the same extents.

use crate::protocol::WriteId;
use crate::space::ExtentSet;
use bytes::Bytes;
use openlake_io::Instant;
use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;
use std::time::Duration;

/// Its record follows within a request's deadline. Until then it keeps the shard allocated, also if the object is deleted.
const LIFETIME: Duration = Duration::from_secs(60);

/// A shard that waits for its record. Nothing is ever written to it.
#[derive(Clone)]
pub(crate) struct SharedShard {
    pub extents: Rc<ExtentSet>,
    pub checksums: Bytes,
    pub length: u64,
    pub block_shift: u8,
}

/// Such shards by write id.
#[derive(Default)]
pub(super) struct SharedShards {
    shards: RefCell<HashMap<WriteId, (Instant, SharedShard)>>,
}

impl SharedShards {
    pub fn insert(&self, write_id: WriteId, shard: SharedShard, now: Instant) {
        self.shards.borrow_mut().insert(write_id, (now, shard));
    }
    pub fn get(&self, write_id: WriteId) -> Option<SharedShard> {
        self.shards.borrow().get(&write_id).map(|(_, shard)| shard.clone())
    }
    pub fn remove(&self, write_id: WriteId) {
        self.shards.borrow_mut().remove(&write_id);
    }
    /// Forgets shards whose writer is gone.
    pub fn expire(&self, now: Instant) {
        self.shards.borrow_mut().retain(|_, (since, _)| now.since(*since) < LIFETIME);
    }
    pub fn memory_bytes(&self) -> usize {
        let bytes = |(_, shard): &(Instant, SharedShard)| size_of::<SharedShard>() + shard.checksums.len() + shard.extents.memory_bytes();
        self.shards.borrow().values().map(bytes).sum()
    }
}
