//! Registers each slot's drive in a record of the reserved bucket: `slot/SET/SLOT`, without payload, with the metadata `drive` (32 hex
//! digits), `generation` and, unless it is 0, the `incarnation` of the machine that registered it.

use crate::bucket::copies::read::read_head;
use crate::bucket::copies::write::update_copies;
use crate::bucket::reserved::at_home;
use crate::cluster::node_state::NodeState;
use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::error::StoreError;
use crate::metadata::Metadata;
use crate::set::coordinator::Coordinator;
use crate::write::put::put_payload;
use bytes::Bytes;
use openlake_checksum::{from_hex, hex};
use openlake_peer::{ClusterLayout, SlotId};
use std::rc::Rc;

/// A slot of this node, with the drive that fills it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalSlot {
    pub slot: SlotId,
    /// The drive's identity.
    pub drive: [u8; 16],
    pub generation: u32,
}

/// The content of a slot's record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SlotRecord {
    pub drive: [u8; 16],
    pub generation: u32,
    pub incarnation: u32,
}

impl SlotRecord {
    /// Whether it names this drive.
    pub fn is(&self, local: &LocalSlot) -> bool {
        self.drive == local.drive && self.generation == local.generation
    }
    /// Whether it excludes another drive of this generation. A joining pool formats a wiped drive as the first of its slot again, which
    /// loses nothing while the set is empty. `layout` must be taken after the record was read: a read under a layout without the move
    /// proves that no key has moved yet.
    pub fn excludes(&self, local: &LocalSlot, layout: &ClusterLayout) -> bool {
        self.generation > local.generation || self.generation == local.generation && layout.has_keys(local.slot.set)
    }
}

pub(crate) async fn register(coordinator: &Rc<Coordinator>, state: &NodeState, local: &LocalSlot) -> Result<(), StoreError> {
    let (set, slot) = (local.slot.set, local.slot.slot);
    state.set_join_status(format!("registering set {set} slot {slot}"));
    // A blank drive is registered by its healer, after its adoption.
    if local.generation == 0 {
        return Ok(());
    }
    match replace_registration(coordinator, local).await {
        Ok(Some(found)) if found.generation == local.generation => Err(StoreError::Invalid(taken(local, &found))),
        // Also for a drive that was replaced while it was unavailable. Its healer takes it out of service, and the node serves with the
        // others.
        Ok(_) => Ok(()),
        Err(error) => match slot_record(coordinator, local.slot).await {
            // The drive's set has adopted it, and its healer registers it when the record can be written again.
            Ok(Some(found)) if error.is_outage() && found.generation < local.generation => Ok(()),
            _ => Err(error),
        },
    }
}

/// For people: the slot belongs to another drive.
pub(crate) fn taken(local: &LocalSlot, found: &SlotRecord) -> String {
    format!(
        "{} is registered for drive {} generation {}, this node has drive {} generation {} there",
        local.slot,
        hex(&found.drive),
        found.generation,
        hex(&local.drive),
        local.generation,
    )
}

/// The registration of a slot, by a quorum read.
pub(crate) async fn slot_record(coordinator: &Rc<Coordinator>, slot: SlotId) -> Result<Option<SlotRecord>, StoreError> {
    match read_head(coordinator, &record_name(slot)).await {
        Ok(head) => decode_record(&head.metadata).map(Some),
        Err(StoreError::NoSuchKey) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Registers this drive for its slot, unless the registered one excludes it. Returns that one.
pub(crate) async fn replace_registration(coordinator: &Rc<Coordinator>, local: &LocalSlot) -> Result<Option<SlotRecord>, StoreError> {
    let condition = match read_head(coordinator, &record_name(local.slot)).await {
        Ok(head) => {
            let found = decode_record(&head.metadata)?;
            if found.is(local) {
                return Ok(None);
            }
            if found.excludes(local, &coordinator.slots.layout()) {
                return Ok(Some(found));
            }
            Condition::Matches {
                etag: head.etag,
                parts: head.etag_parts,
            }
        }
        Err(StoreError::NoSuchKey) => Condition::Absent,
        Err(error) => return Err(error),
    };
    let mut pairs = vec![("drive", hex(&local.drive)), ("generation", local.generation.to_string())];
    let incarnation = coordinator.slots.incarnation();
    if incarnation > 0 {
        pairs.push(("incarnation", incarnation.to_string()));
    }
    write_record(coordinator, &record_name(local.slot), &pairs, &condition).await?;
    Ok(None)
}

fn record_name(slot: SlotId) -> String {
    format!("slot/{}/{}", slot.set, slot.slot)
}

fn decode_record(metadata: &Bytes) -> Result<SlotRecord, StoreError> {
    let metadata = Metadata::decode(metadata);
    let text = metadata.get("drive").unwrap_or_default();
    let generation = metadata.get("generation").and_then(|text| text.parse().ok());
    let incarnation = metadata.get("incarnation").and_then(|text| text.parse().ok()).unwrap_or(0);
    match (from_hex(text), generation) {
        (Some(drive), Some(generation)) => Ok(SlotRecord {
            drive,
            generation,
            incarnation,
        }),
        _ => Err(StoreError::Invalid(format!(
            "a slot's record names drive `{text}`: expected 32 hex digits and a generation"
        ))),
    }
}

pub(crate) async fn write_record(
    coordinator: &Rc<Coordinator>,
    name: &str,
    pairs: &[(&str, String)],
    condition: &Condition,
) -> Result<(), StoreError> {
    let metadata = Metadata {
        pairs: pairs.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect(),
    };
    let label = Label {
        etag: coordinator.new_write_id().0,
        metadata: metadata.encode(),
        ..Label::default()
    };
    at_home(coordinator, name, async |operation| {
        put_payload(operation, coordinator.new_write_id(), &Bytes::new(), &label, condition).await
    })
    .await?;
    // The sets of the copies may not have started yet. What they miss is repaired later.
    let _ = update_copies(coordinator, name).await;
    Ok(())
}
