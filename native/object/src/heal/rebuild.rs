//! Reconstructs the drive's shard of an object. A large one is staged some stripes at a time, so that little of it is in memory.

use crate::body::stripe::geometry_of;
use crate::heal::context::DriveContext;
use crate::heal::error::HealError;
use crate::read::span_workers::WantedSpan;
use crate::read::version::{Located, Version};
use crate::set::operation::Operation;
use crate::set::slot_mask::bit;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openlake_drive::{Answer, Chunk, Head, Key, Request, Shard, StagePart};
use std::ops::Range;
use std::rc::Rc;

/// Bytes read from each source and written to the drive at a time, if there is memory for them: enough that the cost of a request hardly
/// matters.
const SPAN_BYTES: u64 = 512 << 10;
/// Spans of one shard in flight in addition to one for each core: one that waits for its sources, and one that waits for the drive.
const WAITING_SPANS: usize = 2;

/// An inline shard. Blocks that `located` does not bring are read.
pub(super) async fn rebuild_inline(context: &DriveContext, operation: &Rc<Operation>, located: Located) -> Result<Shard, HealError> {
    operation.deadline.restart();
    let mut version = Version::new(operation, located);
    version.unhurried = true;
    let blocks = version.blocks(0, bit(context.slot.slot)).await?;
    Ok(Shard::Inline(blocks.into_iter().next().map(|(_, bytes)| bytes).unwrap_or_default()))
}

/// Stages a large shard. When this returns, also with an error, no request is in flight, so the staged bytes may be dropped.
pub(super) async fn rebuild_staged(context: &DriveContext, key: &Key, located: &Located) -> Result<Shard, HealError> {
    // The writer that left this slot out has unstaged what it sent there.
    context.drive.allow_staging(located.head.write_id);
    for_each_span(context, &located.head, |span| stage_span(context, key, located, span)).await?;
    let length = geometry_of(located.head.coding, located.head.payload_size).shard_length(usize::from(context.slot.slot));
    Ok(Shard::Staged { length })
}

/// Runs `work` on all stripes of a version, several spans at a time, until it fails.
pub(super) async fn for_each_span<E, Work>(context: &DriveContext, head: &Head, work: impl Fn(Range<u64>) -> Work) -> Result<(), E>
where
    Work: Future<Output = Result<(), E>>,
{
    let (geometry, work) = (geometry_of(head.coding, head.payload_size), &work);
    let (stripes, most_spans) = (geometry.stripes(), context.healing.span_workers.count() + WAITING_SPANS);
    let (mut next, mut failure) = (0, None);
    let mut running = FuturesUnordered::new();
    loop {
        while failure.is_none() && next < stripes && running.len() < context.pace.scaled(most_spans) {
            let mut count = (SPAN_BYTES / geometry.block()).clamp(1, stripes - next);
            let hold = loop {
                let hold = context.coordinator.body_budget.take((count * geometry.stripe()) as usize);
                if hold.is_some() || count == 1 {
                    break hold;
                }
                count /= 2;
            };
            if hold.is_none() && !running.is_empty() {
                break;
            }
            let span = next..next + count;
            next += count;
            running.push(async move {
                let _hold = hold;
                context.pace.resumed().await;
                context.pace.step(work(span)).await
            });
        }
        match running.next().await {
            Some(Ok(())) => {}
            Some(Err(error)) => failure = failure.or(Some(error)),
            None => break,
        }
    }
    failure.map_or(Ok(()), Err)
}

/// The drive's blocks of some stripes.
pub(super) async fn rebuild_span(context: &DriveContext, key: &Key, located: &Located, stripes: Range<u64>) -> Result<Chunk, HealError> {
    let span = WantedSpan {
        slot: context.slot,
        key: key.clone(),
        head: located.head.clone(),
        holders: located.holders,
        stripes,
    };
    Ok(context.healing.span_workers.reconstruct(&context.coordinator, span).await?)
}

/// Stages the blocks of some stripes.
async fn stage_span(context: &DriveContext, key: &Key, located: &Located, stripes: Range<u64>) -> Result<(), HealError> {
    let head = &located.head;
    let geometry = geometry_of(head.coding, head.payload_size);
    let offset = stripes.start * geometry.block();
    let chunk = rebuild_span(context, key, located, stripes).await?;
    if chunk.is_empty() {
        return Ok(());
    }
    let stage = Request::Stage(StagePart {
        key: key.clone(),
        write_id: head.write_id,
        block_shift: head.coding.block_shift,
        shard_length: geometry.shard_length(usize::from(context.slot.slot)),
        offset,
        chunk,
    });
    context.pace.note_own(1);
    match context.drive.handle(stage).await {
        Answer::Staged { .. } => Ok(()),
        answer => Err(answer.into()),
    }
}
