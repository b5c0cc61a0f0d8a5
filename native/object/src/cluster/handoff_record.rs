//! The handoff record of an erasure set (rebalancing.md, "The handoff record").
//!
//! The record `handoff/SET` of the reserved bucket has no payload and the metadata `state`: the encoded state in hex digits.

use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::error::StoreError;
use crate::metadata::{value_of, with_pairs};
use crate::read::locate::head;
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::set::routing::Routing;
use crate::write::put::put_payload;
use bytes::Bytes;
use futures_util::future::join_all;
use openlake_checksum::{hex, vec_from_hex};
use openlake_drive::{HandoffState, handoff_key};
use std::rc::Rc;

const FIELD: &str = "state";

/// A committed version of the record.
#[derive(Clone, Debug)]
pub(crate) struct StoredHandoff {
    pub state: HandoffState,
    pub etag: [u8; 16],
}

/// Reads the record by quorum, and updates the coordinator's routing. `None`: the set has entered no layout.
pub(crate) async fn read_handoff(coordinator: &Rc<Coordinator>, set: u32) -> Result<Option<StoredHandoff>, StoreError> {
    let found = match head(&record(coordinator, set)?).await {
        Err(StoreError::NoSuchKey) => return Ok(None),
        found => found?,
    };
    let Some(state) = value_of(&found.metadata, FIELD).and_then(decode) else {
        return Err(StoreError::Unavailable(format!(
            "set {set}: the handoff record has a format that this release cannot read"
        )));
    };
    coordinator.routing.borrow_mut().learn(set, &state.cursors());
    Ok(Some(StoredHandoff { state, etag: found.etag }))
}

/// Replaces `before` with `state` under the next sequence. `PreconditionFailed`: another mover wrote first.
pub(crate) async fn write_handoff(
    coordinator: &Rc<Coordinator>,
    set: u32,
    before: Option<&StoredHandoff>,
    mut state: HandoffState,
) -> Result<StoredHandoff, StoreError> {
    state.sequence = before.map_or(0, |before| before.state.sequence) + 1;
    let encoded = state.encode();
    // A record that nobody can decode would stop the set.
    if HandoffState::decode(&encoded).is_none() {
        return Err(StoreError::Invalid(format!(
            "set {set}: the handoff state of {} bytes and {} moves exceeds the limits of its format",
            encoded.len(),
            state.placements.moves.len()
        )));
    }
    let label = Label {
        etag: coordinator.new_write_id().0,
        metadata: with_pairs(&Bytes::new(), [(FIELD, hex(&encoded).as_str())]),
        ..Label::default()
    };
    let condition = before.map_or(Condition::Absent, |before| Condition::Matches {
        etag: before.etag,
        parts: 0,
    });
    let operation = record(coordinator, set)?;
    put_payload(&operation, coordinator.new_write_id(), &Bytes::new(), &label, &condition).await?;
    coordinator.routing.borrow_mut().learn(set, &state.cursors());
    Ok(StoredHandoff { state, etag: label.etag })
}

/// The routing for a pass over one set. A target's own pages do not show which families have arrived, so the records of the sources are
/// read first. If one cannot be read, the pass skips the families that came from it.
pub(crate) async fn refreshed_routing(coordinator: &Rc<Coordinator>) -> Routing {
    let layout = coordinator.slots.layout();
    let placements = &layout.placements;
    let is_source = |set: &u32| (0..placements.moves.len()).any(|index| placements.is_source(index, *set));
    let sources = layout.sets_with_keys().map(|position| layout.sets[position].id).filter(is_source);
    join_all(sources.map(|set| read_handoff(coordinator, set))).await;
    coordinator.routing.borrow().clone()
}

fn record(coordinator: &Rc<Coordinator>, set: u32) -> Result<Rc<Operation>, StoreError> {
    Operation::of_set(coordinator, handoff_key(set), None, set)
}

fn decode(text: &str) -> Option<HandoffState> {
    HandoffState::decode(&vec_from_hex(text)?)
}
