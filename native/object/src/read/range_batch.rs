//! Reads many short ranges of one version with one request to each data slot, which reads each block once (protocol.md, "Ranges").
//!
//! It returns only the ranges whose slices come intact from their own slots. The others are left to single reads, which reconstruct them.

use crate::body::byte_span::ByteSpan;
use crate::body::stripe::{Geometry, geometry_of};
use crate::metadata::lost::loss_mark;
use crate::read::plan::Goal;
use crate::read::round::{Reading, Requests, Round, Weight};
use crate::read::slices::{head_of, plan_slices};
use crate::set::operation::Operation;
use crate::set::slot_mask::mask_of;
use crate::set::slot_order::SlotOrder;
use bytes::Bytes;
use openlake_drive::{Answer, BlockSlices, Coding, Key, KeyState, Request, ShardSlices, Slice, WriteId};
use std::rc::Rc;

/// An object of one piece, or a part.
pub(crate) struct Payload {
    pub key: Key,
    pub write_id: WriteId,
    pub coding: Coding,
    pub size: u64,
}

/// Bytes of a block. In their order, those of one request, one shard and one block are neighbors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Piece {
    slot: u8,
    payload: usize,
    block: u32,
    offset: u32,
    end: u32,
}

/// The ranges that were added, and their payloads.
#[derive(Default)]
pub(crate) struct RangeBatch {
    payloads: Vec<Payload>,
    /// The pieces of each range, in the order of its bytes. `None`: it cannot be read as slices.
    ranges: Vec<Option<Vec<Piece>>>,
}

/// The round: the pieces without overlaps, in their order, each with its bytes once they have come.
struct Merged<'round> {
    payloads: &'round [Payload],
    pieces: Vec<(Piece, Option<Bytes>)>,
}

impl Payload {
    fn geometry(&self) -> Geometry {
        geometry_of(self.coding, self.size)
    }

    /// Whether a slot's own head vouches for its bytes. Whether a mark of lost bytes is committed, only a quorum knows.
    fn is_held_by(&self, slot: u8, state: &KeyState) -> bool {
        head_of(state, self.write_id).is_some_and(|head| {
            (head.coding, head.payload_size, head.slot) == (self.coding, self.size, slot) && loss_mark(&head.metadata).is_none()
        })
    }
}

impl Piece {
    fn slice(self) -> Slice {
        Slice {
            block: self.block,
            offset: self.offset,
            length: self.end - self.offset,
        }
    }
    fn shares_block_with(self, other: Piece) -> bool {
        (self.slot, self.payload, self.block) == (other.slot, other.payload, other.block)
    }
}

impl RangeBatch {
    /// Returns its number.
    pub fn add_payload(&mut self, payload: Payload) -> usize {
        self.payloads.push(payload);
        self.payloads.len() - 1
    }

    /// Adds a range that consists of these spans of payloads.
    pub fn add_range(&mut self, spans: impl IntoIterator<Item = (usize, ByteSpan)>) {
        let pieces_of = |(payload, ByteSpan { first, length }): (usize, ByteSpan)| {
            let known = self.payloads.get(payload).filter(|known| !known.coding.replicated)?;
            let slices = plan_slices(&known.geometry(), first..first + length).into_iter();
            Some(slices.map(move |(slot, Slice { block, offset, length })| Piece {
                slot,
                payload,
                block,
                offset,
                end: offset + length,
            }))
        };
        let pieces: Option<Vec<_>> = spans.into_iter().map(pieces_of).collect();
        self.ranges.push(pieces.map(|pieces| pieces.into_iter().flatten().collect()));
    }

    /// The bytes of each range, in the order in which they were added.
    pub async fn read(self, operation: &Rc<Operation>) -> Vec<Option<Vec<Bytes>>> {
        let avoided = mask_of(operation.slots().filter(|slot| operation.avoids(*slot)));
        let usable = self.ranges.iter().flatten();
        let usable = usable.filter(|pieces| mask_of(pieces.iter().map(|piece| piece.slot)) & avoided == 0);
        let mut merged = Merged {
            payloads: &self.payloads,
            pieces: merge(usable.flatten().copied().collect()),
        };
        let wanted = mask_of(merged.pieces.iter().map(|(piece, _)| piece.slot));
        let (needed, fallback) = (0, operation.quorum.data());
        let blocks = merged.pieces.chunk_by(|(one, _), (other, _)| one.shares_block_with(*other)).count();
        let weight = Weight::Blocks(blocks as u64 / u64::from(wanted.count_ones().max(1)));
        Round::new(operation, Goal::Slices { wanted, needed, fallback }, weight)
            .finish(&mut merged)
            .await;
        let bytes_of = |pieces: &Option<Vec<Piece>>| pieces.as_ref()?.iter().map(|piece| merged.bytes_of(*piece)).collect();
        self.ranges.iter().map(bytes_of).collect()
    }
}

/// Joins the pieces that overlap or touch.
fn merge(mut pieces: Vec<Piece>) -> Vec<(Piece, Option<Bytes>)> {
    pieces.sort_unstable();
    pieces.dedup_by(|later, earlier| {
        let touches = later.shares_block_with(*earlier) && later.offset <= earlier.end;
        if touches {
            earlier.end = earlier.end.max(later.end);
        }
        touches
    });
    pieces.into_iter().map(|piece| (piece, None)).collect()
}

impl Merged<'_> {
    fn of_slot(&self, slot: u8) -> std::ops::Range<usize> {
        let before = |slot: u16| self.pieces.partition_point(|(piece, _)| u16::from(piece.slot) < slot);
        before(slot.into())..before(u16::from(slot) + 1)
    }

    fn bytes_of(&self, wanted: Piece) -> Option<Bytes> {
        let after = self
            .pieces
            .partition_point(|(piece, _)| *piece <= Piece { end: u32::MAX, ..wanted });
        let (piece, bytes) = self.pieces.get(after.checked_sub(1)?)?;
        let bytes = bytes
            .as_ref()
            .filter(|_| piece.shares_block_with(wanted) && wanted.end <= piece.end)?;
        Some(bytes.slice((wanted.offset - piece.offset) as usize..(wanted.end - piece.offset) as usize))
    }
}

/// Gives the pieces of one block their bytes, if those are intact.
fn fill(pieces: &mut [(Piece, Option<Bytes>)], payload: &Payload, mut cut: BlockSlices) {
    let slices: Vec<Slice> = pieces.iter().map(|(piece, _)| piece.slice()).collect();
    let Piece { slot, block, .. } = pieces[0].0;
    if cut.is_intact(&slices, payload.geometry().block_length(slot.into(), block.into())) {
        for (piece, bytes) in pieces {
            *bytes = Some(cut.bytes.split_to(piece.slice().length as usize));
        }
    }
}

impl Reading for Merged<'_> {
    /// No slot can take the place of another.
    fn order(&self) -> SlotOrder {
        SlotOrder::new()
    }

    fn ask(&self, slot: u8, requests: &mut Requests) {
        let pieces = &self.pieces[self.of_slot(slot)];
        let shard = |pieces: &[(Piece, Option<Bytes>)]| {
            let Payload { key, write_id, .. } = &self.payloads[pieces[0].0.payload];
            ShardSlices {
                key: key.clone(),
                write_id: *write_id,
                slices: pieces.iter().map(|(piece, _)| piece.slice()).collect(),
            }
        };
        let shards = pieces
            .chunk_by(|(one, _), (other, _)| one.payload == other.payload)
            .map(shard)
            .collect();
        let bytes = pieces.iter().map(|(piece, _)| u64::from(piece.slice().length)).sum();
        requests.send(slot, Request::Slices { shards }, bytes);
    }

    fn receive(&mut self, slot: u8, answer: Answer) -> bool {
        let (Answer::Slices(shards), own) = (answer, self.of_slot(slot)) else {
            return false;
        };
        let by_shard = self.pieces[own].chunk_by_mut(|(one, _), (other, _)| one.payload == other.payload);
        for (pieces, shard) in by_shard.zip(shards) {
            let payload = &self.payloads[pieces[0].0.payload];
            let Some((_, blocks)) = shard.filter(|(state, _)| payload.is_held_by(slot, state)) else {
                continue;
            };
            let by_block = pieces.chunk_by_mut(|(one, _), (other, _)| one.block == other.block);
            for (pieces, cut) in by_block.zip(blocks).filter_map(|(pieces, cut)| Some((pieces, cut?))) {
                fill(pieces, payload, cut);
            }
        }
        true
    }
}
