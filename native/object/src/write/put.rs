//! Stores a body. A small one travels inside the record, a large one is staged first.

use crate::body::encrypted_body::EncryptedBody;
use crate::body::lease::Client;
use crate::body::memory::Hold;
use crate::body::stream::{Body, HeldBody, ResumedBody, read_small};
use crate::body::stripe::{INLINE_BYTES, geometry_of};
use crate::cache::write::write_cached;
use crate::commit::condition::Condition;
use crate::commit::encode::inline_draft;
use crate::commit::label::{Label, template};
use crate::commit::quorum::commit;
use crate::commit::rules::{Bounds, WriteRules};
use crate::error::StoreError;
use crate::metadata::Metadata;
use crate::metadata::version_id::as_new_version;
use crate::protocol::proposal::Proposal;
use crate::set::bucket_view::Versioning;
use crate::set::drive_queues::DriveTurn;
use crate::set::operation::Operation;
use crate::set::target::Target;
use crate::write::stage::{self, Staged, prepay_stripe, stage};
use crate::write::stage_copy::stage_copy;
use crate::write::stage_direct::stage_direct;
use crate::write::stage_share::try_share;
use crate::write::upload_memory::await_whole;
use bytes::{Bytes, BytesMut};
use openlake_drive::{Ballot, Coding, WriteId};
use openlake_qos::Direction;
use std::rc::Rc;

/// A client's body that was completely received and verified, and is not proposed yet.
pub(crate) struct ReceivedBody {
    write_id: WriteId,
    length: u64,
    pub label: Label,
    bytes: ReceivedBytes,
    _memory: Option<Hold>,
}

enum ReceivedBytes {
    Small(Bytes),
    Staged(Coding, Rc<Staged>),
}

/// Stores a client's body under the operation's key. Nothing is proposed before all of it was verified. Returns the version's origin.
pub(crate) async fn put_body(
    operation: &Rc<Operation>,
    write_id: WriteId,
    body: &mut dyn Body,
    rules: &WriteRules,
) -> Result<Ballot, StoreError> {
    let received = receive_object(operation, write_id, body).await?;
    received.propose(operation, rules, Ballot::ZERO).await
}

/// Receives the body of an object, and encrypts it if it has a key.
pub(crate) async fn receive_object(operation: &Rc<Operation>, write_id: WriteId, body: &mut dyn Body) -> Result<ReceivedBody, StoreError> {
    let mut encrypted;
    let key = body.data_key();
    let body = match key.clone() {
        Some(key) => {
            encrypted = EncryptedBody::new(body, key);
            &mut encrypted
        }
        None => body,
    };
    let mut received = receive_body(operation, write_id, body).await?;
    if let Some(key) = key
        && Metadata::decode(&received.label.metadata).has_opaque_etag()
    {
        received.label.etag = key.etag(received.label.etag, 0);
    }
    Ok(received)
}

/// Receives a client's body. Large ones are on the drives then.
pub(crate) async fn receive_body(operation: &Rc<Operation>, write_id: WriteId, body: &mut dyn Body) -> Result<ReceivedBody, StoreError> {
    let length = body.length();
    let coding = operation.coding(length, false);
    operation.note_storing();
    let supplied = match body.direct().filter(|_| !is_small(operation, length)) {
        Some(body) => Box::pin(stage_direct(operation, write_id, (coding, length), body)).await?,
        None => None,
    };
    let mut memory = if body.brings_memory() || supplied.is_some() {
        None
    } else {
        if let Some(pacing) = prepay_stripe(operation, length) {
            pacing.await;
        }
        let mut place = operation
            .coordinator
            .admit(Direction::Upload, needed_to_store(operation, length))
            .await?;
        body.use_lease(place.lease_to(Client::Sends));
        Some(place)
    };
    operation.deadline.restart();
    let source = body.stored();
    let bytes = if let Some(staged) = supplied {
        ReceivedBytes::Staged(coding, Rc::new(staged))
    } else if body.has_open_end() {
        Box::pin(receive_open(operation, write_id, body, memory.as_mut())).await?
    } else if is_small(operation, length) {
        let runtime = &operation.coordinator.runtime;
        ReceivedBytes::Small(match memory.as_mut().filter(|hold| hold.is_running()) {
            Some(hold) => Box::pin(await_whole(hold, runtime, length, read_small(body, length))).await??,
            None => read_small(body, length).await?,
        })
    } else {
        let copied = match &source {
            Some(source) => match Box::pin(try_share(operation, write_id, source)).await {
                Some(shared) => Some(shared),
                None => Box::pin(stage_copy(operation, write_id, coding, source)).await,
            },
            None => None,
        };
        let staged = match copied {
            Some(copied) => copied,
            None => Box::pin(stage(operation, write_id, coding, body, memory.as_mut())).await?,
        };
        ReceivedBytes::Staged(coding, Rc::new(staged))
    };
    let finish = body.finish();
    let label = Label {
        etag: finish.etag,
        etag_parts: body.etag_algorithm().parts(),
        metadata: finish.metadata,
        size: body.plain_length(),
        is_copy: source.is_some_and(|source| source.key == operation.key) && operation.terms.versioning() == Versioning::Off,
        ..Label::default()
    };
    Ok(ReceivedBody {
        write_id,
        length: body.length(),
        label,
        bytes,
        _memory: memory,
    })
}

/// A body of unknown length: reads as much as a small one can have, and stages it if there is more.
async fn receive_open(
    operation: &Rc<Operation>,
    write_id: WriteId,
    body: &mut dyn Body,
    memory: Option<&mut Hold>,
) -> Result<ReceivedBytes, StoreError> {
    let mut beginning = BytesMut::new();
    while is_small(operation, beginning.len() as u64) {
        match body.next().await.map_err(StoreError::Body)? {
            Some(bytes) => beginning.extend_from_slice(&bytes),
            None => return Ok(ReceivedBytes::Small(beginning.freeze())),
        }
    }
    let coding = operation.coding(body.length(), false);
    let mut body = ResumedBody {
        beginning: Some(beginning.freeze()),
        rest: body,
    };
    let staged = stage(operation, write_id, coding, &mut body, memory).await?;
    Ok(ReceivedBytes::Staged(coding, Rc::new(staged)))
}

impl ReceivedBody {
    /// A payload of this coding and length that the drives have staged.
    pub fn of_staged(write_id: WriteId, coding: Coding, length: u64, label: Label, staged: Staged) -> ReceivedBody {
        ReceivedBody {
            write_id,
            length,
            label,
            bytes: ReceivedBytes::Staged(coding, Rc::new(staged)),
            _memory: None,
        }
    }
    /// Nothing will be proposed.
    pub fn discard(&self, operation: &Operation) {
        if let ReceivedBytes::Staged(_, staged) = &self.bytes {
            staged.discard(operation);
        }
    }
    /// Releases its memory.
    pub fn into_label(self) -> Label {
        self.label
    }
    /// Whether it can be proposed in another set than the one that received it.
    pub fn is_in_memory(&self) -> bool {
        matches!(self.bytes, ReceivedBytes::Small(_))
    }
    /// Makes it a version, and returns its origin, which is above `min_ballot`.
    pub async fn propose(&self, operation: &Rc<Operation>, rules: &WriteRules, min_ballot: Ballot) -> Result<Ballot, StoreError> {
        operation.deadline.restart();
        let (write_id, label) = (self.write_id, &self.label);
        let bounds = Bounds { min_ballot, shared: None };
        match &self.bytes {
            ReceivedBytes::Small(payload) => {
                let turn = operation.caller().await_turn_of_small_write().await;
                let origin = put_payload_under(operation, write_id, payload, label, rules, bounds).await;
                turn.into_iter().filter(|_| origin.is_ok()).for_each(DriveTurn::end);
                origin
            }
            ReceivedBytes::Staged(coding, staged) => {
                let template = template(operation, write_id, *coding, self.length, label, &rules.condition);
                let draft = Proposal::new(template, staged.shards.clone());
                Box::pin(propose_staged(operation, draft, rules, staged, bounds)).await
            }
        }
    }
}

/// Whether a body travels inside its records.
fn is_small(operation: &Operation, length: u64) -> bool {
    length <= (operation.quorum.data() * INLINE_BYTES) as u64
}

/// Memory that it takes to store a body: for a small one and its parity, or for a stripe of a large one.
pub(crate) fn needed_to_store(operation: &Operation, length: u64) -> u64 {
    if is_small(operation, length) {
        2 * length
    } else {
        stage::needed_bytes(operation)
    }
}

/// Stores bytes in memory: small objects, and records of the system.
pub(crate) async fn put_payload(
    operation: &Rc<Operation>,
    write_id: WriteId,
    payload: &Bytes,
    label: &Label,
    condition: &Condition,
) -> Result<Ballot, StoreError> {
    put_payload_under(operation, write_id, payload, label, &WriteRules::new(condition), Bounds::default()).await
}

/// The same under further rules.
pub(crate) async fn put_payload_under(
    operation: &Rc<Operation>,
    write_id: WriteId,
    payload: &Bytes,
    label: &Label,
    rules: &WriteRules,
    bounds: Bounds,
) -> Result<Ballot, StoreError> {
    let length = payload.len() as u64;
    let coding = operation.coding(length, label.manifest_of.is_some());
    if geometry_of(coding, length).shard_length(0) <= INLINE_BYTES as u64 {
        let draft = inline_draft(operation, write_id, payload, label, &rules.condition)?;
        return propose(operation, draft, rules, bounds).await;
    }
    // Drives prioritize by the key when they allocate space.
    let place = match &label.manifest_of {
        Some(record) => operation.sibling(record.clone())?,
        None => operation.clone(),
    };
    let staged = Box::pin(stage(&place, write_id, coding, &mut HeldBody::new(payload.clone()), None)).await?;
    let template = template(operation, write_id, coding, length, label, &rules.condition);
    let draft = Proposal::new(template, staged.shards.clone());
    Box::pin(propose_staged(operation, draft, rules, &Rc::new(staged), bounds)).await
}

async fn propose_staged(
    operation: &Rc<Operation>,
    draft: Proposal,
    rules: &WriteRules,
    staged: &Rc<Staged>,
    mut bounds: Bounds,
) -> Result<Ballot, StoreError> {
    let is_shared = bounds.shared.is_some();
    bounds.min_ballot = bounds.min_ballot.max(staged.min_ballot);
    let result = propose(operation, draft, rules, bounds).await;
    match &result {
        // The bytes are not needed any more.
        Err(error) if !matches!(error, StoreError::Unknown(_)) => staged.discard(operation),
        Ok(_) if operation.was_refused() && !is_shared => {
            staged.discard_left_out(operation);
            discard_leftovers(operation, staged);
        }
        _ => staged.discard_left_out(operation),
    }
    result
}

/// Frees staged bytes on slots that refused the record. Waits until no proposal of this write can be on its way any more. Slots that
/// accepted it keep the bytes.
fn discard_leftovers(operation: &Rc<Operation>, staged: &Rc<Staged>) {
    let (operation, staged) = (operation.clone(), staged.clone());
    let runtime = operation.coordinator.runtime.clone();
    runtime.spawn(async move {
        operation.coordinator.runtime.sleep(operation.coordinator.deadline * 2).await;
        staged.discard(&operation);
    });
}

/// Proposes a tombstone.
pub(crate) async fn put_tombstone(operation: &Rc<Operation>, condition: &Condition) -> Result<Ballot, StoreError> {
    put_tombstone_as(operation, operation.coordinator.new_write_id(), &WriteRules::new(condition)).await
}

/// The same under a write id of the caller's. Where versions are kept, it is a delete marker.
pub(crate) async fn put_tombstone_as(operation: &Rc<Operation>, write_id: WriteId, rules: &WriteRules) -> Result<Ballot, StoreError> {
    put_tombstone_with(operation, write_id, rules, Bytes::new()).await
}

/// The same with further metadata.
pub(crate) async fn put_tombstone_with(
    operation: &Rc<Operation>,
    write_id: WriteId,
    rules: &WriteRules,
    metadata: Bytes,
) -> Result<Ballot, StoreError> {
    let draft = Proposal::tombstone(operation, write_id, rules.condition == Condition::None);
    let draft = match operation.terms.versioning() {
        Versioning::Off if metadata.is_empty() => draft,
        Versioning::Off => draft.with_metadata(metadata),
        versioning => draft.with_metadata(as_new_version(&metadata, versioning == Versioning::Suspended)),
    };
    propose_tombstone(operation, draft, rules).await
}

/// The same for any draft.
pub(crate) async fn propose_tombstone(operation: &Rc<Operation>, draft: Proposal, rules: &WriteRules) -> Result<Ballot, StoreError> {
    propose(operation, draft, rules, Bounds::default()).await
}

async fn propose(operation: &Rc<Operation>, draft: Proposal, rules: &WriteRules, bounds: Bounds) -> Result<Ballot, StoreError> {
    match operation.target() {
        Target::Quorum => commit(operation, draft, rules, bounds).await,
        Target::CacheSlot(home) => Box::pin(write_cached(operation, home, &draft, rules, bounds.min_ballot)).await,
    }
}
