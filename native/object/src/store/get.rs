//! GET and HEAD of an object, single-part or multipart. One version is chosen, and all bytes come from it.

use crate::admission::{Intent, operation_on};
use crate::body::byte_span::ByteSpan;
use crate::body::encryption::Opening;
use crate::body::memory::Hold;
use crate::body::stripe::{INLINE_BYTES, geometry_of};
use crate::error::StoreError;
use crate::metadata::link_mark::{is_fetched, is_stub};
use crate::metadata::version_id::VersionId;
use crate::multipart::manifest_pages::{parts_around, parts_of_range};
use crate::multipart::part::part_key;
use crate::multipart::part_checksum::with_checksum_of;
use crate::multipart::part_reader::PartReader;
use crate::read::find::find;
use crate::read::locate::{self, Need};
use crate::read::payload_reader::PayloadReader;
use crate::read::restarts::Restarts;
use crate::read::stripe_reader::MIN_READER_BYTES;
use crate::read::version::{Located, ReadError, Version};
use crate::set::bucket_view::BucketView;
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::store::direct_read::offer_range;
use crate::store::first_round::{first_need, note_found};
use crate::store::object_body::{ObjectBody, Source};
use crate::store::read_request::{Purpose, Range, clip};
use crate::write::put::needed_to_store;
use openlake_drive::{Head, Key};
use openlake_encryption::encrypted_length;
use openlake_qos::Direction;
use std::rc::Rc;

/// Blocks of each shard that come with a head that is read for its list of parts.
const MANIFEST_BLOCKS: u32 = 2;

/// A version's head, the range that is read of it as first byte and length, and its bytes.
pub(crate) type Opened = (Head, u64, u64, ObjectBody);

/// Head and body of a live object. The body of a stub is empty.
pub(crate) async fn get(
    coordinator: &Rc<Coordinator>,
    (key, version): (Key, Option<VersionId>),
    bucket: BucketView,
    range: Option<Range>,
    purpose: Purpose,
) -> Result<Opened, StoreError> {
    let mut restarts = Restarts::default();
    while restarts.begin_attempt(coordinator) {
        let operation = operation_on(coordinator, key.clone(), bucket.terms(), Intent::Read).await?;
        operation.admit_read()?;
        let (need, brought) = first_need(&operation, range, purpose, !restarts.is_first_attempt()).as_memory_allows(&operation);
        let found = find(&operation, version, need).await;
        note_found(&operation, range, found.as_ref().ok().map(|(_, located)| &located.head));
        let (operation, located) = found?;
        let head = located.head.clone();
        restarts.note_chosen(head.ballot);
        let (first, length) = clip(range, head.size)?;
        match open_range(&operation, (located, brought), ByteSpan { first, length }, purpose).await {
            Ok(body) => return Ok((head, first, length, body)),
            Err(ReadError::Vanished) if operation.target().is_absent() => return Err(StoreError::NoSuchKey),
            Err(ReadError::Vanished) => {}
            Err(ReadError::Failed(error)) => return Err(operation.target().read_error(error)),
        }
    }
    if bucket.properties().evicts {
        return Err(StoreError::NoSuchKey);
    }
    Err(StoreError::Unavailable(
        "read: the object was overwritten each time it was opened, or lacks a part".to_owned(),
    ))
}

/// Opens a range of a version that was found. `brought`: the memory of the blocks that came with it.
pub(crate) async fn open_range(
    operation: &Rc<Operation>,
    (mut located, mut brought): (Located, Option<Hold>),
    span: ByteSpan,
    purpose: Purpose,
) -> Result<ObjectBody, ReadError> {
    let length = span.length;
    let (coordinator, head, to_region) = (&operation.coordinator, located.head.clone(), purpose == Purpose::Region);
    if length == 0 || is_stub(&head) {
        return Ok(ObjectBody::empty());
    }
    // Before any memory is asked for, as a key management service may take long.
    let opening = Opening::of(&coordinator.keys, &operation.key, &head.metadata).await;
    let opening = opening.map_err(ReadError::Failed)?;
    let (direction, needed_to_copy) = match purpose {
        Purpose::Reply | Purpose::Region | Purpose::Direct => (Direction::Download, 0),
        Purpose::Copy => (Direction::Upload, needed_to_store(operation, encrypted_length(length))),
    };
    let needed = needed_bytes(&head, length) + needed_to_copy;
    let mut place = match coordinator.body_budget.try_admit(direction, needed as usize) {
        Some(place) => place,
        None => {
            // A request that waits for memory must hold none that others wait for.
            located.release_bytes();
            brought = None;
            let place = coordinator.admit(direction, needed).await.map_err(ReadError::Failed)?;
            operation.deadline.restart();
            place
        }
    };
    let offers = match (purpose, &opening) {
        (Purpose::Direct, None) => Box::pin(offer_range(operation, &located, span)).await,
        _ => Ok(None),
    };
    if let Some(offers) = offers.transpose() {
        offers.map(ObjectBody::of_offers)
    } else if head.coding.manifest {
        drop(brought);
        let parts = Box::pin(open_parts(operation, located, opening.clone(), span, to_region)).await;
        parts.map(|reader| {
            // Of the manifest, only the parts of the range stay in memory.
            let unused = (head.payload_size as usize).saturating_sub(reader.list_bytes());
            place.shrink_to(place.bytes().saturating_sub(unused));
            ObjectBody::new(Source::Parts(Box::new(reader)), opening, place)
        })
    } else {
        let with_key = opening.clone().map(|opening| (opening, None));
        let reader = PayloadReader::open(Version::new(operation, located), with_key, span, brought, to_region).await;
        reader.map(|reader| ObjectBody::new(Source::Payload(reader), opening, place))
    }
}

/// The part that a GET or HEAD asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartQuery {
    pub number: u16,
    /// Whether to report the part's checksum instead of the object's.
    pub with_checksum: bool,
}

/// The head of an object, and the range of a part. `None`: it has no such part.
pub(crate) async fn part_span(
    newest: &Rc<Operation>,
    version: Option<VersionId>,
    PartQuery { number, with_checksum }: PartQuery,
) -> Result<(Head, Option<ByteSpan>), StoreError> {
    let mut restarts = Restarts::default();
    while restarts.begin_attempt(&newest.coordinator) {
        let (first, count) = (0, MANIFEST_BLOCKS);
        let (operation, located) = find(newest, version, Need::Data { first, count }).await?;
        let mut head = located.head.clone();
        restarts.note_chosen(head.ballot);
        if !head.coding.manifest || is_fetched(&head) {
            return Ok((head.clone(), (number == 1).then_some(ByteSpan::whole(head.size))));
        }
        let excerpt = match parts_around(&operation, located, number).await {
            Ok(excerpt) => excerpt,
            Err(ReadError::Vanished) => continue,
            Err(ReadError::Failed(error)) => return Err(error),
        };
        if let Some(part) = excerpt.parts.iter().find(|part| with_checksum && part.number == number) {
            let object = &operation.key;
            let key = part_key(object.bucket, object.placement_name(), excerpt.upload, part.number, part.write_id);
            head.metadata = match locate::head(&operation.sibling(key)?).await {
                Ok(part) => with_checksum_of(&head.metadata, &part.metadata),
                // The object was overwritten, and its parts were removed.
                Err(StoreError::NoSuchKey) => continue,
                Err(error) => return Err(error),
            };
        }
        return Ok((head, excerpt.span(number)));
    }
    Err(StoreError::Unavailable(
        "read: the object was overwritten each time its parts were read".to_owned(),
    ))
}

/// Memory that a reader needs to make progress.
fn needed_bytes(head: &Head, length: u64) -> u64 {
    if head.coding.manifest {
        // A manifest without page headers is read entirely.
        return head.payload_size + length.min(MIN_READER_BYTES);
    }
    let is_inline = geometry_of(head.coding, head.payload_size).shard_length(0) <= INLINE_BYTES as u64;
    if is_inline { length } else { length.min(MIN_READER_BYTES) }
}

/// Finds and opens the parts that hold the range.
async fn open_parts(
    operation: &Rc<Operation>,
    located: Located,
    opening: Option<Rc<Opening>>,
    range: ByteSpan,
    to_region: bool,
) -> Result<PartReader, ReadError> {
    let excerpt = parts_of_range(operation, located, range).await?;
    PartReader::open(operation, (excerpt, opening), range, to_region).await
}
