//! Writes a version that is stored under one key under another one of its erasure set, or again under the same, with other metadata.

use crate::body::stored::StoredBytes;
use crate::body::stripe::{INLINE_BYTES, geometry_of};
use crate::commit::label::Label;
use crate::commit::rules::{Bounds, WriteRules};
use crate::error::StoreError;
use crate::metadata::lost::{loss_mark, with_mark_of};
use crate::metadata::version_id::VersionId;
use crate::protocol::proposal::Proposal;
use crate::read::loss::find_loss;
use crate::read::stripe_reader::read_payload;
use crate::read::version::{Located, ReadError, Version};
use crate::set::noncurrent_key::noncurrent_key;
use crate::set::operation::Operation;
use crate::write::copied_body::CopiedBody;
use crate::write::put::{ReceivedBody, propose_tombstone, put_body, put_payload_under};
use crate::write::stage::Staged;
use crate::write::stage_share::{may_share, stage_share};
use bytes::Bytes;
use openlake_drive::{Ballot, Head, Key, Kind, Space, WriteId};
use std::rc::Rc;

/// Whether its shards are inside its records.
pub(crate) fn is_inline(head: &Head) -> bool {
    geometry_of(head.coding, head.payload_size).shard_length(0) <= INLINE_BYTES as u64
}

/// Whether it is a large single-part object.
pub(crate) fn is_bulk(head: &Head) -> bool {
    head.kind == Kind::Data && !is_inline(head) && !head.coding.manifest
}

/// Writes a version stored under the key of `from` under that of `to`, with other metadata. Large shards are shared, small ones are read
/// and written; full drives take both. Bytes that it needs and that are unrecoverable are marked as lost. `Vanished`: it was overwritten
/// meanwhile.
pub(crate) async fn copy_version(
    from: &Rc<Operation>,
    located: Located,
    to: &Rc<Operation>,
    write_id: WriteId,
    metadata: Bytes,
    rules: &WriteRules,
) -> Result<Ballot, ReadError> {
    let head = located.head.clone();
    if head.kind == Kind::Tombstone {
        let draft = Proposal::tombstone(to, write_id, false).with_metadata(metadata);
        return propose_tombstone(to, draft, rules).await.map_err(ReadError::Failed);
    }
    let error = match take_payload(from, located, to, write_id, true).await {
        Ok(payload) => return store_copy(&head, payload, to, write_id, metadata, rules).await,
        Err(error @ ReadError::Failed(StoreError::Unavailable(_))) => error,
        Err(error) => return Err(error),
    };
    let marked = Box::pin(find_loss(from, &head)).await.ok_or(error)?;
    Box::pin(copy_marked(from, marked, to, write_id, metadata, rules)).await
}

/// The same for a version as [`find_loss`] returns it.
pub(crate) async fn copy_marked(
    from: &Rc<Operation>,
    marked: Located,
    to: &Rc<Operation>,
    write_id: WriteId,
    metadata: Bytes,
    rules: &WriteRules,
) -> Result<Ballot, ReadError> {
    let head = marked.head.clone();
    // Drives refuse to stage under a write id that a failed attempt has just unstaged.
    let write_id = if is_inline(&head) {
        write_id
    } else {
        to.coordinator.new_write_id()
    };
    from.deadline.restart();
    to.deadline.restart();
    let payload = take_payload(from, marked, to, write_id, false).await?;
    store_copy(&head, payload, to, write_id, metadata, rules).await
}

/// Sends a marked record's key to the healers of its set, which list it as unrecoverable.
pub(crate) fn report_if_lost(operation: &Operation, head: &Head) {
    for slot in operation.slots().filter(|_| loss_mark(&head.metadata).is_some()) {
        operation.coordinator.hints.note(operation.slot_id(slot), &operation.key);
    }
}

/// The bytes of a copy.
enum Payload {
    Shared(Staged),
    InMemory(Bytes),
    Streamed(Box<CopiedBody>),
}

/// `is_as_stored`: the drives hold the version as `located` describes it, so its shards can be shared.
async fn take_payload(
    from: &Rc<Operation>,
    located: Located,
    to: &Rc<Operation>,
    write_id: WriteId,
    is_as_stored: bool,
) -> Result<Payload, ReadError> {
    let source = StoredBytes {
        set: from.set().id,
        key: from.key.clone(),
        head: located.head.clone(),
    };
    Ok(if is_as_stored && !is_inline(&source.head) && may_share(to, &source) {
        Payload::Shared(stage_share(to, write_id, &source).await?)
    } else if is_bulk(&source.head) {
        // Until all nodes are upgraded, each drive copies its shard.
        Payload::Streamed(Box::new(CopiedBody::open(from, located).await?))
    } else {
        Payload::InMemory(read_payload(Version::for_copy(from, located)).await?)
    })
}

async fn store_copy(
    head: &Head,
    payload: Payload,
    to: &Rc<Operation>,
    write_id: WriteId,
    metadata: Bytes,
    rules: &WriteRules,
) -> Result<Ballot, ReadError> {
    // Full drives accept what is staged under an upload's key.
    let upload = Key {
        space: Space::Upload,
        ..noncurrent_key(&to.key, VersionId::Null)
    };
    let label = Label {
        etag: head.etag,
        etag_parts: head.etag_parts,
        metadata: with_mark_of(&metadata, head),
        size: Some(head.size),
        manifest_of: head.coding.manifest.then_some(upload),
        is_copy: true,
    };
    let stored = match payload {
        Payload::Shared(staged) => {
            let body = ReceivedBody::of_staged(write_id, head.coding, head.payload_size, label, staged);
            body.propose(to, rules, Ballot::ZERO).await
        }
        Payload::InMemory(payload) => put_payload_under(to, write_id, &payload, &label, rules, Bounds::default()).await,
        Payload::Streamed(mut body) => {
            body.finish.metadata = label.metadata;
            let stored = put_body(to, write_id, &mut *body, rules).await;
            stored.map_err(|error| body.failure.take().unwrap_or(error))
        }
    };
    report_if_lost(to, head);
    stored.map_err(ReadError::Failed)
}
