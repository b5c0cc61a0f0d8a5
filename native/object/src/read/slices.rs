//! Asks the data slots of a short range for just its bytes (protocol.md, "Ranges"). Each answer also has the slot's state of the key.

use crate::body::stripe::{Geometry, geometry_of};
use crate::metadata::lost::loss_mark;
use crate::read::plan::Goal;
use crate::read::round::{Reading, Requests, Round, Weight};
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit, mask_of};
use crate::set::slot_order::{SlotOrder, quorum_order};
use bytes::Bytes;
use openlake_drive::{Answer, Head, KeyState, Request, ShardBytes, Slice, SliceBytes, Want, WriteId};
use smallvec::SmallVec;
use std::ops::Range;
use std::rc::Rc;

/// The slices that hold some payload bytes, in order, each with its slot.
pub(crate) type SlicePlan = SmallVec<(u8, Slice), 2>;

pub(crate) fn plan_slices(geometry: &Geometry, bytes: Range<u64>) -> SlicePlan {
    let (mut plan, mut at) = (SlicePlan::new(), bytes.start);
    while at < bytes.end {
        let (index, within) = (at / geometry.stripe(), at % geometry.stripe());
        let span = geometry.block_span(index).max(1);
        let (slot, offset) = (within / span, within % span);
        let length = geometry
            .block_length(slot as usize, index)
            .saturating_sub(offset)
            .min(bytes.end - at);
        let Some(block) = u32::try_from(index)
            .ok()
            .filter(|_| length > 0 && within < geometry.stripe_length(index))
        else {
            break;
        };
        let (offset, length) = (offset as u32, length as u32);
        plan.push((slot as u8, Slice { block, offset, length }));
        at += u64::from(length);
    }
    plan
}

/// Bytes that came with a slot's state. A small object comes as a whole block.
#[derive(Clone, Debug)]
enum Content {
    Slice(Box<SliceBytes>),
    Blocks(ShardBytes),
}

#[derive(Clone, Debug)]
struct Arrival {
    slot: u8,
    /// The slot's own head of these bytes.
    head: Head,
    content: Content,
}

/// What the slots have sent so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Slices {
    arrivals: Vec<Arrival>,
    /// Slots that have failed, were late, or have sent damaged bytes.
    pub unusable: SlotMask,
}

/// One for each slot that has answered.
type States = SmallVec<(u8, KeyState), 4>;

/// The requests of one round.
pub(crate) struct SliceReading<'round> {
    operation: &'round Rc<Operation>,
    slices: &'round mut Slices,
    wanted: &'round [(u8, Slice)],
    want: fn(Slice) -> Want,
    of_others: Want,
    states: States,
}

impl Reading for SliceReading<'_> {
    fn order(&self) -> SlotOrder {
        quorum_order(self.operation)
    }
    fn ask(&self, slot: u8, requests: &mut Requests) {
        let mut send = |want, bytes: u32| {
            let key = self.operation.key.clone();
            requests.send(slot, Request::Read { key, want }, bytes.into());
        };
        let mut own = self.wanted.iter().filter(|(other, _)| *other == slot).peekable();
        if own.peek().is_none() {
            send(self.of_others, 0);
        }
        own.for_each(|(_, slice)| send((self.want)(*slice), slice.length));
    }
    fn receive(&mut self, slot: u8, answer: Answer) -> bool {
        match answer {
            Answer::State { state, shard } => self.note_state(slot, state, shard.map(Content::Blocks)),
            Answer::Slice { state, slice } => self.note_state(slot, state, Some(Content::Slice(slice))),
            _ => return false,
        }
        true
    }
}

impl<'round> SliceReading<'round> {
    pub fn new(
        operation: &'round Rc<Operation>,
        slices: &'round mut Slices,
        wanted: &'round [(u8, Slice)],
        want: fn(Slice) -> Want,
    ) -> Self {
        SliceReading {
            operation,
            slices,
            wanted,
            want,
            of_others: Want::Heads,
            states: States::new(),
        }
    }

    /// Until `needed` slots have answered and no slice is awaited. Slots without a slice are asked for `of_others`.
    pub async fn run(mut self, needed: usize, of_others: Want) -> States {
        self.of_others = of_others;
        let (wanted, fallback) = (mask_of(self.wanted.iter().map(|(slot, _)| *slot)), self.operation.quorum.data());
        let weight = if wanted == 0 { Weight::Heads } else { Weight::Blocks(1) };
        let mut round = Round::new(self.operation, Goal::Slices { wanted, needed, fallback }, weight);
        round.finish(&mut self).await;
        // A late head does not speak against a slot's slice.
        let excused = round.plan.useful() | round.plan.unasked() | round.plan.awaited() & !wanted;
        self.slices.unusable |= self.operation.all_slots() & !excused;
        self.states
    }

    fn note_state(&mut self, slot: u8, state: KeyState, content: Option<Content>) {
        if let Some((content, head)) = content.and_then(|content| head_of(&state, content.write_id()).map(|head| (content, head))) {
            self.slices.arrivals.push(Arrival { slot, head, content });
        }
        // A slot that is asked for two blocks counts once for the quorum.
        if self.states.iter().all(|(known, _)| *known != slot) {
            self.states.push((slot, state));
        }
    }
}

/// Records of one write id share their bytes on a drive, so they must agree on which of those are lost.
pub(super) fn head_of(state: &KeyState, write_id: WriteId) -> Option<Head> {
    let mut records = state.records.iter().filter(|record| record.write_id == write_id);
    let newest = records.next()?;
    records
        .all(|other| loss_mark(&other.metadata) == loss_mark(&newest.metadata))
        .then(|| newest.clone())
}

impl Content {
    fn write_id(&self) -> WriteId {
        match self {
            Content::Slice(slice) => slice.write_id,
            Content::Blocks(shard) => shard.write_id,
        }
    }

    /// `None`: it is about other bytes. `Some(None)`: they are damaged.
    fn verified(&self, wanted: Slice, block_bytes: u64) -> Option<Option<Bytes>> {
        match self {
            Content::Slice(slice) => (slice.slice() == wanted).then(|| slice.is_intact(block_bytes).then(|| slice.bytes.clone())),
            Content::Blocks(shard) => {
                let block = shard.blocks.get(wanted.block.checked_sub(shard.first)? as usize)?.as_ref();
                let intact = block.filter(|block| block.bytes.len() as u64 == block_bytes && block.is_intact());
                Some(intact.map(|block| block.bytes.slice(wanted.offset as usize..(wanted.offset + wanted.length) as usize)))
            }
        }
    }
}

impl Arrival {
    fn is_of(&self, head: &Head) -> bool {
        let shape = |head: &Head| (head.write_id, head.coding, head.payload_size);
        shape(&self.head) == shape(head) && self.head.slot == self.slot && loss_mark(&self.head.metadata) == loss_mark(&head.metadata)
    }
}

impl Slices {
    /// The head that a slot has sent with bytes of this write id.
    pub fn head_of(&self, write_id: WriteId) -> Option<&Head> {
        self.arrivals
            .iter()
            .map(|arrival| &arrival.head)
            .find(|head| head.write_id == write_id)
    }

    /// The whole shards of a small version.
    pub fn shards_of(&self, head: &Head) -> Vec<(u8, ShardBytes)> {
        let shard = |arrival: &Arrival| match &arrival.content {
            Content::Blocks(shard) if shard.first == 0 && !shard.blocks.is_empty() => Some((arrival.slot, shard.clone())),
            _ => None,
        };
        self.arrivals
            .iter()
            .filter(|arrival| arrival.is_of(head))
            .filter_map(shard)
            .collect()
    }

    /// Asks for the slices that have not come yet. False: a slot is of no use.
    pub async fn complete(&mut self, operation: &Rc<Operation>, missing: &[(u8, Slice)]) -> bool {
        if missing
            .iter()
            .any(|(slot, _)| self.unusable & bit(*slot) != 0 || operation.avoids(*slot))
        {
            return false;
        }
        SliceReading::new(operation, self, missing, Want::Slice).run(0, Want::Heads).await;
        missing.iter().all(|(slot, _)| self.unusable & bit(*slot) == 0)
    }

    /// Payload bytes of a version. `None`: they have to be read as blocks, without the `unusable` slots.
    pub async fn read(&mut self, operation: &Rc<Operation>, head: &Head, bytes: Range<u64>) -> Option<Vec<Bytes>> {
        let plan = plan_slices(&geometry_of(head.coding, head.payload_size), bytes);
        let mut pieces: SmallVec<Option<Bytes>, 2> = plan.iter().map(|wanted| self.piece(operation, head, *wanted)).collect();
        let lacking = plan.iter().zip(&pieces).filter(|(_, piece)| piece.is_none());
        let missing: SlicePlan = lacking.map(|(wanted, _)| *wanted).collect();
        if !missing.is_empty() && Box::pin(self.complete(operation, &missing)).await {
            for (wanted, piece) in plan.iter().zip(&mut pieces).filter(|(_, piece)| piece.is_none()) {
                *piece = self.piece(operation, head, *wanted);
            }
        }
        pieces.into_iter().collect()
    }

    fn piece(&mut self, operation: &Operation, head: &Head, (slot, wanted): (u8, Slice)) -> Option<Bytes> {
        let block_bytes = geometry_of(head.coding, head.payload_size).block_length(slot.into(), wanted.block.into());
        let mut of_slot = self.arrivals.iter().filter(|arrival| arrival.slot == slot && arrival.is_of(head));
        let verified = of_slot.find_map(|arrival| arrival.content.verified(wanted, block_bytes))?;
        if verified.is_none() {
            self.unusable |= bit(slot);
            operation.caller().count_degraded(|reads| reads.damaged_blocks += 1);
        }
        verified
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slices_of_a_range_are_its_bytes_in_order() {
        for (data, payload) in [(1, 40), (3, 47), (3, 48), (3, 100), (5, 163), (5, 3)] {
            let geometry = Geometry::new(data, 2, 4, payload);
            for (first, end) in (0..payload).flat_map(|first| (first + 1..=payload).map(move |end| (first, end))) {
                let mut at = first;
                for (slot, Slice { block, offset, length }) in plan_slices(&geometry, first..end) {
                    let index = u64::from(block);
                    assert_eq!(
                        index * geometry.stripe() + u64::from(slot) * geometry.block_span(index) + u64::from(offset),
                        at
                    );
                    assert!(length > 0 && u64::from(offset + length) <= geometry.block_length(slot.into(), index));
                    at += u64::from(length);
                }
                assert_eq!(at, end, "{data} {payload} {first}");
            }
        }
    }
}
