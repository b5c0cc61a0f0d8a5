//! Scrubbing: reads a drive's data to find damaged blocks before a client does. The drive itself records the affected keys.
//!
//! A scrub runs in slices, so that the healer's other work never waits for its end. The drive stores the schedule and the position.

use crate::heal::context::DriveContext;
use crate::heal::error::HealError;
use crate::heal::healer::Healer;
use crate::heal::merge::SeenShards;
use crate::list::set_cursor::after;
use bytes::Bytes;
use openlake_drive::{Answer, Key, Kind, Request, ScanRow, ScrubProgress, Space};
use openlake_io::Instant;

/// Blocks of a large shard read at once.
const BLOCKS_A_READ: u32 = 8;
/// The length of a slice, in pauses of the healer: ten seconds.
const SLICE_PAUSES: u32 = 20;
/// The least time between two writes of the progress, in the same unit: a minute. A restart repeats about that much.
const STORE_PAUSES: u32 = 120;

/// The schedule and the position of a drive's scrub.
pub(super) struct Scrub {
    /// `None` until it is read from the drive.
    progress: Option<ScrubProgress>,
    /// What the drive has stored of it, and since when.
    stored: (Option<ScrubProgress>, Instant),
    seen: SeenShards,
}

impl Scrub {
    pub fn new(now: Instant) -> Scrub {
        Scrub {
            progress: None,
            stored: (None, now),
            seen: SeenShards::default(),
        }
    }

    /// Runs a slice, if one is due. Returns whether it was the last one of a scrub.
    pub async fn run(&mut self, healer: &Healer) -> Result<bool, HealError> {
        let context = &healer.context;
        if self.progress.is_none() {
            self.stored.0 = context.drive.scrub_progress().await?;
        }
        let unscheduled = ScrubProgress {
            due_ms: u64::MAX,
            next: None,
        };
        let known = self.progress.as_ref().or(self.stored.0.as_ref());
        let mut progress = known.cloned().unwrap_or(unscheduled);
        let is_due = progress.next.is_some() || progress.due_ms <= context.coordinator.wall_ms();
        if is_due {
            progress.next = scrub_slice(healer, &mut self.seen, progress.next).await?;
            if progress.next.is_none() {
                progress.due_ms = u64::MAX;
                self.seen = SeenShards::default();
            }
        }
        // This also limits a time that was computed while the clock was far ahead.
        let every_ms = u64::try_from(context.options.scrub_every.as_millis()).unwrap_or(u64::MAX);
        progress.due_ms = progress.due_ms.min(context.coordinator.wall_ms().saturating_add(every_ms));
        context.report(|status| status.scrub_due_ms = progress.due_ms);
        self.store(context, &progress).await;
        let is_complete = is_due && progress.next.is_none();
        self.progress = Some(progress);
        Ok(is_complete)
    }

    /// A full drive may refuse the write. The scrub continues, and the write is retried later.
    async fn store(&mut self, context: &DriveContext, progress: &ScrubProgress) {
        let now = context.coordinator.runtime.now();
        if self.stored.0.as_ref() == Some(progress) || now.since(self.stored.1) < context.options.pause * STORE_PAUSES {
            return;
        }
        let is_stored = context.drive.store_scrub_progress(progress).await.is_ok();
        self.stored = (is_stored.then(|| progress.clone()), now);
    }
}

/// Scrubs from a key on, or from the start. Returns the key to continue at; `None`: the scrub is complete.
async fn scrub_slice(healer: &Healer, seen: &mut SeenShards, from: Option<Key>) -> Result<Option<Key>, HealError> {
    let until = healer.context.coordinator.after(healer.context.options.pause * SLICE_PAUSES);
    let mut spot = match from {
        Some(key) => Some(((key.bucket, key.space), key.name)),
        None => healer.context.space_after(None).await?.map(|space| (space, Bytes::new())),
    };
    while let Some((space, start)) = spot {
        let (rows, to) = healer.context.pace.step(healer.context.page(space, &start)).await?;
        for row in &rows {
            scrub_row(&healer.context, space, row).await;
            // Of any two duplicates, one is noncurrent.
            if space.1 == Space::Version && row.state.records.iter().any(|head| !head.inline) {
                let key = Key::new(space.0, space.1, row.name.clone());
                let _ = Box::pin(seen.merge_version(&healer.context, &key)).await;
            }
            if healer.context.coordinator.runtime.now() >= until {
                return Ok(Some(Key::new(space.0, space.1, after(&row.name))));
            }
        }
        healer.heal_waiting().await;
        spot = match to {
            Some(name) => Some((space, after(&name))),
            None => healer.context.space_after(Some(space)).await?.map(|space| (space, Bytes::new())),
        };
    }
    Ok(None)
}

/// Reads the newest shard of a row.
pub(super) async fn scrub_row(context: &DriveContext, (bucket, space): (u64, Space), row: &ScanRow) {
    let Some(head) = row.state.records.first() else { return };
    if head.kind == Kind::Tombstone || head.payload_size == 0 {
        return;
    }
    let (mut first, mut damaged, mut bytes) = (0, 0, 0);
    loop {
        let request = Request::Blocks {
            key: Key::new(bucket, space, row.name.clone()),
            write_id: head.write_id,
            first,
            count: BLOCKS_A_READ,
        };
        context.pace.note_own(1);
        let Answer::Blocks(shard) = context.pace.step(context.drive.handle_own(request)).await else {
            break;
        };
        damaged += shard.blocks.iter().filter(|block| block.is_none()).count() as u64;
        bytes += shard.blocks.iter().flatten().map(|block| block.bytes.len() as u64).sum::<u64>();
        if head.inline || (shard.blocks.len() as u32) < BLOCKS_A_READ {
            break;
        }
        first += BLOCKS_A_READ;
    }
    context.report(|status| {
        status.scrub_objects += 1;
        status.scrub_bytes += bytes;
        status.scrub_damaged += damaged;
    });
}
