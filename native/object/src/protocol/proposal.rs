//! A version on its way to the slots: one record for all, and for each slot the form in which its bytes travel.

use crate::body::stripe::{INLINE_BYTES, geometry_of, shards_needed_of};
use crate::metadata::version_id::first_proposed;
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit};
use bytes::Bytes;
use openlake_drive::{Ballot, Head, KeyState, Kind, Record, Shard, WriteId};
use std::rc::Rc;

/// What is proposed. Slots whose form is `None` are left out.
#[derive(Clone, Debug)]
pub(crate) struct Proposal {
    template: Record,
    /// Shared by all attempts of a write.
    shards: Rc<[Option<Shard>]>,
}

impl Proposal {
    /// `template`'s ballots, slot and shard are filled in later.
    pub fn new(template: Record, shards: impl Into<Rc<[Option<Shard>]>>) -> Proposal {
        let shards = shards.into();
        Proposal { template, shards }
    }
    /// A tombstone, as a write of its own.
    pub fn tombstone(operation: &Operation, write_id: WriteId, unconditional: bool) -> Proposal {
        let template = Record {
            ballot: Ballot::ZERO,
            write_id,
            origin: Ballot::ZERO,
            base: None,
            kind: Kind::Tombstone,
            unconditional,
            size: 0,
            etag: [0; 16],
            etag_parts: 0,
            metadata: Bytes::new(),
            coding: operation.coding(0, false),
            slot: 0,
            payload_size: 0,
            shard: Shard::None,
        };
        Proposal::new(template, vec![Some(Shard::None); operation.quorum.slots()])
    }
    /// The same with other metadata.
    pub fn with_metadata(mut self, metadata: Bytes) -> Proposal {
        self.template.metadata = metadata;
        self
    }
    /// The same as a consequence of what its key held, so that no concurrent write counts as overwritten by it.
    pub fn into_conditional(mut self) -> Proposal {
        self.template.unconditional = false;
        self
    }
    /// A version found, to be re-proposed as its own coordinator wrote it.
    pub fn of_head(head: &Head, shards: Vec<Option<Shard>>) -> Proposal {
        Proposal::new(record_of(head, 0, Shard::None), shards)
    }
    pub fn ballot(&self) -> Ballot {
        self.template.ballot
    }
    /// When its version was first proposed.
    pub fn version(&self) -> Ballot {
        first_proposed(&self.template.metadata, self.template.origin)
    }
    pub fn write_id(&self) -> WriteId {
        self.template.write_id
    }
    /// Whether a version has the same effect: an object with this ETag, or a deletion.
    pub fn writes_same_as(&self, head: &Head) -> bool {
        (self.template.kind, self.template.etag, self.template.etag_parts) == (head.kind, head.etag, head.etag_parts)
    }
    /// Whether a prepare came before it.
    pub fn is_prepared(&self) -> bool {
        self.template.base.is_some()
    }
    /// How many shards it takes to read it.
    pub fn needed(&self) -> usize {
        shards_needed_of(self.template.kind, self.template.payload_size, self.template.coding)
    }
    /// For the writer's own proposal at `ballot`.
    pub fn proposed_at(&self, ballot: Ballot, base: Option<Ballot>) -> Proposal {
        self.reproposed_at(ballot, ballot, base)
    }
    /// For a proposal at `ballot` of a version that was first proposed at `origin`.
    pub fn reproposed_at(&self, ballot: Ballot, origin: Ballot, base: Option<Ballot>) -> Proposal {
        let template = Record {
            ballot,
            origin,
            base,
            ..self.template.clone()
        };
        Proposal {
            template,
            shards: self.shards.clone(),
        }
    }
    /// Where a drive already holds bytes of this write id, they are not staged there any more: it reuses what it holds.
    pub fn reusing(mut self, answers: &[(u8, KeyState)]) -> Proposal {
        for (slot, state) in answers {
            if state.records.iter().any(|record| record.write_id == self.template.write_id)
                && let Some(Some(shard @ Shard::Staged { .. })) = Rc::make_mut(&mut self.shards).get_mut(usize::from(*slot))
            {
                *shard = Shard::Held;
            }
        }
        self
    }
    /// Whether its records bring all their bytes.
    pub fn is_inline(&self) -> bool {
        !self
            .shards
            .iter()
            .flatten()
            .any(|shard| matches!(shard, Shard::Staged { .. } | Shard::Held))
    }
    /// Slots that it goes to.
    pub fn targets(&self) -> SlotMask {
        (0u8..)
            .zip(self.shards.iter())
            .filter(|(_, shard)| shard.is_some())
            .fold(0, |mask, (slot, _)| mask | bit(slot))
    }
    /// The record for `slot`. `flipped`: the slot did not know the form tried before, so "staged" becomes "held" and the other way round.
    /// That happens if the acceptance of an earlier ballot was lost.
    pub fn record(&self, slot: u8, flipped: bool) -> Option<Record> {
        let shard = self.shards.get(usize::from(slot))?.clone()?;
        let length = geometry_of(self.template.coding, self.template.payload_size).shard_length(usize::from(slot));
        let shard = match shard {
            Shard::Staged { .. } if flipped => Shard::Held,
            Shard::Held if flipped && length > INLINE_BYTES as u64 => Shard::Staged { length },
            other => other,
        };
        Some(Record {
            slot,
            shard,
            ..self.template.clone()
        })
    }
}

/// The record of a version for one slot.
pub(crate) fn record_of(head: &Head, slot: u8, shard: Shard) -> Record {
    Record {
        ballot: head.ballot,
        write_id: head.write_id,
        origin: head.origin,
        base: head.base,
        kind: head.kind,
        unconditional: head.unconditional,
        size: head.size,
        etag: head.etag,
        etag_parts: head.etag_parts,
        metadata: head.metadata.clone(),
        coding: head.coding,
        slot,
        payload_size: head.payload_size,
        shard,
    }
}
