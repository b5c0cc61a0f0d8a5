//! Reads the fetched parts of a large stub, and makes an object of them once they are complete and correct.

use crate::admission::Intent;
use crate::body::byte_span::ByteSpan;
use crate::body::encryption::Opening;
use crate::body::memory::Hold;
use crate::commit::condition::Condition;
use crate::link::coordination::context::Link;
use crate::link::coordination::job::Task;
use crate::link::inspection::checksum::{Check, checked_span, has_checked_parts};
use crate::link::record::failure::Failure;
use crate::metadata::link_mark::is_stub;
use crate::multipart::list_uploads::is_in_progress;
use crate::multipart::manifest::{Excerpt, ManifestPart};
use crate::multipart::part::{CompletePart, PartRange};
use crate::multipart::part_reader::PartReader;
use crate::multipart::upload::UploadId;
use crate::read::locate::{Need, locate};
use crate::read::stripe_reader::MIN_READER_BYTES;
use crate::store::object_body::{ObjectBody, Source};
use crate::store::object_key;
use bytes::Bytes;
use openlake_drive::{Ballot, Head, WriteId};
use openlake_qos::Direction;
use openlake_remote::Parts;
use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};

/// Some of the parts that are stored for a stub.
#[derive(Default)]
pub(crate) struct CachedParts {
    pub write_ids: BTreeMap<u16, WriteId>,
    /// Of their upload.
    pub metadata: Bytes,
}

/// Those with these numbers.
pub(crate) async fn cached_parts(link: &Link, key: &Bytes, stub: Ballot, numbers: RangeInclusive<u16>) -> Result<CachedParts, Failure> {
    let id = link.upload_of(key, stub).await?;
    let upload = locate(&id.record()?, Need::Head).await?;
    let Some(upload) = upload.filter(|upload| is_in_progress(&upload.head)) else {
        return Ok(CachedParts::default());
    };
    Ok(CachedParts {
        write_ids: newest_parts(&id, numbers).await?,
        metadata: upload.head.metadata,
    })
}

/// Two nodes may have fetched one part.
pub(crate) async fn newest_parts(id: &UploadId<'_>, numbers: RangeInclusive<u16>) -> Result<BTreeMap<u16, WriteId>, Failure> {
    let (after, limit) = (numbers.start().saturating_sub(1), numbers.len());
    let mut stored = id.parts_in(PartRange { after, limit }).await?;
    stored.retain(|(part, _)| numbers.contains(&part.number));
    stored.sort_unstable_by_key(|(part, _)| part.origin);
    Ok(stored.iter().map(|(part, head)| (part.number, head.write_id)).collect())
}

/// Opens a range within fetched parts, which are consecutive. `metadata`: that of their upload.
pub(crate) async fn open_parts(
    link: &Link,
    (key, stub): (&Bytes, &Head),
    (stored, metadata): (&[(u16, WriteId)], &Bytes),
    range: Range<u64>,
    place: Hold,
) -> Result<ObjectBody, Failure> {
    let cut = Parts::of(stub.size).ok_or_else(Failure::superseded)?;
    let part = |&(number, write_id): &(u16, WriteId)| ManifestPart {
        number,
        size: cut.span(number).end - cut.span(number).start,
        write_id,
        etag: [0; 16],
        origin: Ballot::ZERO,
    };
    let excerpt = Excerpt {
        upload: stub.origin.to_bytes(),
        start: cut.span(cut.number_at(range.start)).start,
        parts: stored.iter().map(part).collect(),
    };
    let opening = Opening::of(&link.coordinator().keys, &object_key(link.bucket, key), metadata).await?;
    let operation = link.store().operation(link.bucket, key, Intent::Read).await?;
    let (first, length) = (range.start, range.end - range.start);
    let reader = PartReader::open(&operation, (excerpt, opening.clone()), ByteSpan { first, length }, false).await?;
    Ok(ObjectBody::new(Source::Parts(Box::new(reader)), opening, place))
}

/// Reads all parts for the object's checksum, if one is known. They are dropped if it differs.
async fn check_parts(link: &Link, key: &Bytes, stub: &Head, id: &UploadId<'_>, stored: &[(u16, WriteId)]) -> Result<(), Failure> {
    if has_checked_parts(stub) {
        return Ok(());
    }
    let Some(mut check) = Check::of_span(link, key, stub, 0).await? else {
        return Ok(());
    };
    let metadata = link.open_upload(key, stub, id).await?;
    let place = link.coordinator().admit(Direction::Download, MIN_READER_BYTES).await?;
    let mut body = open_parts(link, (key, stub), (stored, &metadata), 0..stub.size, place).await?;
    while let Some(bytes) = body.next().await.transpose()? {
        link.coordinator().runtime.bulk_turn().await;
        check.update(&bytes);
    }
    let checked = check.finish();
    if checked.is_err() {
        id.abort().await?;
    }
    checked
}

/// After a response has found wrong bytes at an offset: forgets all that was fetched or learned of the stub, and then finds out whether
/// the damage lasts, so that the status names it.
pub(crate) async fn distrust(link: &Link, key: &Bytes, stub: &Head, offset: u64) -> Result<(), Failure> {
    link.put_stub_again(key, stub).await?;
    // There may be none.
    let _ = link.upload_of(key, stub.origin).await?.abort().await;
    let head = link.current(key).await?.filter(is_stub).ok_or_else(Failure::superseded)?;
    let first = checked_span(&head, offset).start;
    link.run_joined(key, Task::Checksum { head, first, end: first }).await.map(drop)
}

/// Replaces the stub with this origin by its upload, if that has all parts.
pub(crate) async fn complete_fetch(link: &Link, key: &Bytes, origin: Ballot) -> Result<(), Failure> {
    let Some(stub) = link.current(key).await?.filter(|head| head.origin == origin) else {
        return Ok(());
    };
    let id = link.upload_of(key, origin).await?;
    let mut stored = id.parts().await?;
    stored.sort_unstable_by_key(|(part, _)| (part.number, std::cmp::Reverse(part.origin)));
    stored.dedup_by_key(|(part, _)| part.number);
    if Parts::of(stub.size).is_none_or(|parts| stored.len() != usize::from(parts.count())) {
        return Ok(());
    }
    let written: Vec<_> = stored.iter().map(|(part, head)| (part.number, head.write_id)).collect();
    Box::pin(check_parts(link, key, &stub, &id, &written)).await?;
    let named = stored.iter().map(|(part, _)| (part.number, part.etag));
    let named: Vec<_> = named.map(|(number, etag)| CompletePart { number, etag }).collect();
    id.complete(&named, &Condition::Version(origin), None, &[]).await?;
    Ok(())
}
