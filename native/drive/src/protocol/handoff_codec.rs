//! The [handoff state](rebalancing.md#the-handoff-record) of a set, as stored in its record `handoff/SET` and in each drive's internal
//! record `handoff`, and as sent between nodes. Numbers are big-endian. A state has at most 4 moves and 7,680 bytes.
//!
//! ```text
//! state       format 1 (= 1), sequence 8, placement epoch 4, flags 1 (1: needs purge, 2: sealed),
//!             moved keys 8, moved bytes 8, planned bytes 8,
//!             moves 1, for each its epoch 4, the placement before it and its cursor as a position,
//!             the last placement; if sealed, the index of the move 1 and the end of the seal as a position
//! placement   runs 2, for each: first set id 4, sets 4, weight 4. A run has consecutive ids of equal weight, and ids ascend
//! position    bucket 8, name length 2, name of at most 1,025 bytes without a zero byte
//! cursors     sequence 8, placement epoch 4, epoch of the first move 4, count 1, positions. Only sent, never stored
//! ```

use crate::protocol::handoff::{Cursors, HandoffState, MAX_MOVES, POSITION_LIMIT_BYTES, Position, Seal};
use crate::protocol::placement::{Move, Placement, Placements};
use bytes::{Buf, BufMut, Bytes};

const FORMAT: u8 = 1;
const NEEDS_PURGE: u8 = 1;
const SEALED: u8 = 2;
/// In hex, a state fits into the metadata of a record.
const STATE_LIMIT_BYTES: usize = 7680;
/// Bounds the memory that a run of twelve bytes can claim.
const MAX_SETS: usize = 1 << 16;

impl HandoffState {
    pub fn encode(&self) -> Bytes {
        let mut out = vec![FORMAT];
        out.put_u64(self.sequence);
        out.put_u32(self.placements.epoch);
        out.put_u8(if self.needs_purge { NEEDS_PURGE } else { 0 } | if self.seal.is_some() { SEALED } else { 0 });
        for counter in [self.moved_keys, self.moved_bytes, self.planned_bytes] {
            out.put_u64(counter);
        }
        out.put_u8(self.placements.moves.len() as u8);
        for (index, step) in self.placements.moves.iter().enumerate() {
            out.put_u32(step.epoch);
            put_placement(&mut out, &step.from);
            put_position(&mut out, self.positions.get(index).unwrap_or(&Position::START));
        }
        put_placement(&mut out, &self.placements.last);
        if let Some(seal) = &self.seal {
            out.put_u8(seal.index);
            put_position(&mut out, &seal.end);
        }
        out.into()
    }
    /// `None` unless the bytes are exactly one valid state.
    pub fn decode(mut bytes: &[u8]) -> Option<HandoffState> {
        let rest = &mut bytes;
        if rest.len() > STATE_LIMIT_BYTES || rest.try_get_u8().ok()? != FORMAT {
            return None;
        }
        let (sequence, epoch) = (rest.try_get_u64().ok()?, rest.try_get_u32().ok()?);
        let flags = rest.try_get_u8().ok().filter(|flags| flags & !(NEEDS_PURGE | SEALED) == 0)?;
        let (moved_keys, moved_bytes, planned_bytes) = (rest.try_get_u64().ok()?, rest.try_get_u64().ok()?, rest.try_get_u64().ok()?);
        let (mut moves, mut positions) = (Vec::new(), Vec::new());
        for _ in 0..take_move_count(rest)? {
            let (epoch, from) = (rest.try_get_u32().ok()?, take_placement(rest)?);
            moves.push(Move { epoch, from });
            positions.push(take_position(rest)?);
        }
        let last = take_placement(rest)?;
        let mut seal = None;
        if flags & SEALED != 0 {
            let index = rest.try_get_u8().ok().filter(|index| usize::from(*index) < moves.len())?;
            let end = take_position(rest)?;
            seal = Some(Seal { index, end });
        }
        rest.is_empty().then_some(HandoffState {
            sequence,
            placements: Placements { epoch, moves, last },
            positions,
            seal,
            needs_purge: flags & NEEDS_PURGE != 0,
            moved_keys,
            moved_bytes,
            planned_bytes,
        })
    }
}

impl Cursors {
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        out.put_u64(self.sequence);
        out.put_u32(self.epoch);
        out.put_u32(self.series);
        out.put_u8(self.positions.len() as u8);
        self.positions.iter().for_each(|position| put_position(&mut out, position));
        out.into()
    }
    /// `None` unless the bytes are exactly one valid value.
    pub fn decode(mut bytes: &[u8]) -> Option<Cursors> {
        let rest = &mut bytes;
        let cursors = Cursors {
            sequence: rest.try_get_u64().ok()?,
            epoch: rest.try_get_u32().ok()?,
            series: rest.try_get_u32().ok()?,
            positions: (0..take_move_count(rest)?).map(|_| take_position(rest)).collect::<Option<_>>()?,
        };
        rest.is_empty().then_some(cursors)
    }
}

fn take_move_count(rest: &mut &[u8]) -> Option<u8> {
    rest.try_get_u8().ok().filter(|count| usize::from(*count) <= MAX_MOVES)
}

fn put_placement(out: &mut Vec<u8>, placement: &Placement) {
    let continues = |left: &(u32, u32), right: &(u32, u32)| left.0.checked_add(1) == Some(right.0) && left.1 == right.1;
    let runs = placement.0.chunk_by(continues);
    out.put_u16(runs.clone().count() as u16);
    for run in runs {
        let (first, weight) = run.first().copied().unwrap_or_default();
        for field in [first, run.len() as u32, weight] {
            out.put_u32(field);
        }
    }
}

fn take_placement(rest: &mut &[u8]) -> Option<Placement> {
    let mut sets: Vec<(u32, u32)> = Vec::new();
    for _ in 0..rest.try_get_u16().ok()? {
        let (first, count, weight) = (rest.try_get_u32().ok()?, rest.try_get_u32().ok()?, rest.try_get_u32().ok()?);
        let last = first.checked_add(count.checked_sub(1)?)?;
        if weight == 0 || sets.len() + count as usize > MAX_SETS || sets.last().is_some_and(|(id, _)| *id >= first) {
            return None;
        }
        sets.extend((first..=last).map(|id| (id, weight)));
    }
    Some(Placement(sets))
}

fn put_position(out: &mut Vec<u8>, position: &Position) {
    out.put_u64(position.bucket);
    out.put_u16(position.name.len() as u16);
    out.put_slice(&position.name);
}

fn take_position(rest: &mut &[u8]) -> Option<Position> {
    let (bucket, length) = (rest.try_get_u64().ok()?, rest.try_get_u16().ok()?);
    let name = rest.split_off(..usize::from(length))?;
    (name.len() <= POSITION_LIMIT_BYTES && !name.contains(&0)).then(|| Position {
        bucket,
        name: Bytes::copy_from_slice(name),
    })
}
