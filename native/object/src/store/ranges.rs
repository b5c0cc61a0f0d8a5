//! Reads the short ranges of one object in a batch together.

use crate::admission::{Intent, operation_on};
use crate::body::byte_span::ByteSpan;
use crate::body::encryption::is_encrypted;
use crate::metadata::info::ObjectInfo;
use crate::metadata::link_mark::is_stub;
use crate::metadata::lost::loss_mark;
use crate::multipart::manifest_pages::parts_of_range;
use crate::multipart::part::part_key;
use crate::read::find::find;
use crate::read::locate::Need;
use crate::read::range_batch::{Payload, RangeBatch};
use crate::read::version::Located;
use crate::set::bucket_view::BucketView;
use crate::set::operation::Operation;
use crate::store::object_body::{ObjectBody, Source};
use crate::store::read_request::{Range, clip};
use crate::store::small_objects::SmallObject;
use crate::store::{Store, check_key, object_key};
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use std::rc::Rc;

/// What [`Store::get_ranges`] reads at once: of one range, and of all. The answer of a single drive can have all of them.
pub const MAX_BATCHED_RANGE_BYTES: u64 = 256 << 10;
pub const MAX_RANGE_BATCH_BYTES: u64 = 4 << 20;

impl Store {
    /// What [`Store::get`] returns for each range of the newest version, if that is unencrypted and in a healthy state, and memory is
    /// spare. `None` says nothing about the range, and the result may end early.
    pub fn get_ranges<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        ranges: &'a [Range],
    ) -> LocalBoxFuture<'a, Vec<Option<SmallObject>>> {
        Box::pin(async move {
            let coordinator = &self.coordinator;
            if !bucket.properties().has_commit_marks || check_key(key).is_err() {
                return Vec::new();
            }
            coordinator.note_client();
            let began = coordinator.runtime.now();
            let found = self.read_ranges(bucket, key, ranges).await;
            found.inspect(|_| coordinator.note_served(began)).unwrap_or_default()
        })
    }

    async fn read_ranges(&self, bucket: BucketView, key: &Bytes, ranges: &[Range]) -> Option<Vec<Option<SmallObject>>> {
        let budget = &self.coordinator.body_budget;
        let operation = operation_on(&self.coordinator, object_key(bucket, key), bucket.terms(), Intent::Read);
        let operation = operation.await.ok().filter(|operation| operation.admit_read().is_ok())?;
        let (operation, located) = find(&operation, None, Need::Range(ByteSpan::whole(0))).await.ok()?;
        let head = located.head.clone();
        if is_encrypted(&head.metadata) || is_stub(&head) || loss_mark(&head.metadata).is_some() {
            return None;
        }
        let spans: Vec<Option<ByteSpan>> = ranges.iter().map(|range| short_span(*range, head.size)).collect();
        let readable: Vec<ByteSpan> = spans.iter().flatten().copied().collect();
        let bytes = Some(readable.iter().map(|span| span.length).sum::<u64>()).filter(|bytes| *bytes <= MAX_RANGE_BATCH_BYTES)?;
        let manifest_bytes = if head.coding.manifest { head.payload_size } else { 0 };
        let room = budget.take((bytes + manifest_bytes) as usize)?;
        let mut read = batch_of(&operation, located, &readable).await?.read(&operation).await.into_iter();
        drop(room);
        let info = ObjectInfo::of(&head);
        let object = |span: Option<ByteSpan>| {
            let (length, pieces) = (span?.length as usize, read.next()??);
            let place = budget
                .take(length)
                .filter(|_| pieces.iter().map(Bytes::len).sum::<usize>() == length)?;
            Some(SmallObject {
                info: info.clone(),
                pieces,
                reader: ObjectBody::new(Source::Empty, None, place),
            })
        };
        Some(spans.into_iter().map(object).collect())
    }
}

fn short_span(range: Range, size: u64) -> Option<ByteSpan> {
    let (first, length) = clip(Some(range), size).ok()?;
    (1..=MAX_BATCHED_RANGE_BYTES)
        .contains(&length)
        .then_some(ByteSpan { first, length })
}

async fn batch_of(operation: &Rc<Operation>, located: Located, spans: &[ByteSpan]) -> Option<RangeBatch> {
    let (mut batch, head) = (RangeBatch::default(), &located.head);
    if !head.coding.manifest {
        let payload = batch.add_payload(Payload {
            key: operation.key.clone(),
            write_id: head.write_id,
            coding: head.coding,
            size: head.payload_size,
        });
        spans.iter().for_each(|span| batch.add_range([(payload, *span)]));
        return Some(batch);
    }
    let first = spans.iter().map(|span| span.first).min()?;
    let length = spans.iter().map(|span| span.first + span.length).max()? - first;
    let excerpt = parts_of_range(operation, located, ByteSpan { first, length }).await.ok()?;
    // The bytes of the object that each part has, and the number of its payload once a range needs it.
    let mut end = excerpt.start;
    let bounds = excerpt.parts.iter().map(|part| {
        end += part.size;
        (end - part.size..end, None)
    });
    let mut parts: Vec<(std::ops::Range<u64>, Option<usize>)> = bounds.collect();
    for span in spans {
        let (end, mut of_parts) = (span.first + span.length, Vec::new());
        let skipped = parts.partition_point(|(bytes, _)| bytes.end <= span.first);
        let overlapping = parts.iter_mut().zip(&excerpt.parts).skip(skipped);
        for ((bytes, payload), part) in overlapping.take_while(|((bytes, _), _)| bytes.start < end) {
            let payload = *payload.get_or_insert_with(|| {
                let object = &operation.key;
                batch.add_payload(Payload {
                    key: part_key(object.bucket, object.placement_name(), excerpt.upload, part.number, part.write_id),
                    write_id: part.write_id,
                    coding: operation.coding(part.size, false),
                    size: part.size,
                })
            });
            let from = span.first.max(bytes.start);
            let (first, length) = (from - bytes.start, end.min(bytes.end) - from);
            of_parts.push((payload, ByteSpan { first, length }));
        }
        batch.add_range(of_parts);
    }
    Some(batch)
}
