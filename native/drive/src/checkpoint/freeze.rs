//! The atomic step of a checkpoint, which snapshots rows and space.

use crate::checkpoint::Checkpoints;
use crate::format::{AcceptorState, LogEnd};
use crate::index::FrozenRows;
use crate::mutation::{Mutation, is_on};
use crate::protocol::{Ballot, BucketUsage};
use crate::space::{ShardStart, SpaceImage, encode_shares};
use std::rc::Rc;

/// The drive's state as of one log batch. The rows are frozen in the index.
pub(super) struct Frozen {
    /// The log's durable end.
    pub log: LogEnd,
    pub state: AcceptorState,
    pub space: SpaceImage,
    /// Encoded reference counts by bulk segment, for the segments that `space` has a bitmap of.
    pub shares: Vec<(u32, Vec<u8>)>,
    /// Log segments retired until now.
    pub retired: Vec<u32>,
    pub keys: u64,
    /// What each bucket uses, if that was counted.
    pub usage: Option<Vec<(u64, BucketUsage)>>,
    /// The highest ballot of a record.
    pub highest: Ballot,
}

impl Checkpoints {
    /// Freezes rows and space. New marks are held back until all earlier ones are durable: in memory they apply at once, and a checkpoint
    /// must not contain what the log could still lose. An error explains why there is no checkpoint.
    pub(super) async fn freeze(self: &Rc<Checkpoints>) -> Result<(Frozen, FrozenRows), String> {
        self.marks.hold();
        let flushed = self.marks.flush().await;
        let frozen = flushed.map(|()| self.freeze_now());
        self.marks.release();
        frozen.map_err(|answer| answer.to_string())
    }
    fn freeze_now(&self) -> (Frozen, FrozenRows) {
        let mut space = self.volume.space_mut();
        self.volume
            .extents()
            .take_returned()
            .into_iter()
            .for_each(|extent| space.release(extent));
        let image = space.image(&self.volume.extents().unpublished(), self.volume.extents().take_changed());
        space.hold_released();
        let retired = space.take_retired();
        let mut index = self.index.borrow_mut();
        let rows = index.freeze();
        self.index.due.note_freeze();
        let log = self.log.borrow();
        let end = if is_on(Mutation::CheckpointAhead) {
            log.head()
        } else {
            log.durable_head()
        };
        let frozen = Frozen {
            log: *end,
            state: self.acceptor.state(),
            shares: self.shares_of(&image),
            space: image,
            retired,
            keys: index.keys(),
            usage: index
                .usage()
                .map(|usage| usage.iter().map(|(bucket, usage)| (*bucket, *usage)).collect()),
            highest: self.acceptor.highest_record(),
        };
        (frozen, rows)
    }
    /// A count changes only when a set is published or withdrawn, which also puts its segments into the next image.
    fn shares_of(&self, image: &SpaceImage) -> Vec<(u32, Vec<u8>)> {
        let registry = self.volume.extents();
        if !registry.has_shared() {
            return Vec::new();
        }
        let segments = || image.bitmaps.iter().map(|bitmap| bitmap.segment);
        let shares = registry.published_shares(segments());
        let encoded = |segment| {
            let within = shares.range(ShardStart::within(segment));
            (segment, encode_shares(within.map(|(start, rows)| (*start, *rows))))
        };
        segments().map(encoded).collect()
    }
}
