//! The envelope that precedes a request or a response in the head of a frame.
//!
//! ```text
//! request       set u32, slot u8, epoch u32, generation u32 (0: any), fence (0; or 1, bucket u64, revision 16;
//!               or 2, bucket, revision, signer u64, revision 16),
//!               if 0x80 is added to the fence's first byte: placement epoch u32, seal u64,
//!               if 0x40 is added to it: cache route,
//!               deadline u32 (milliseconds from the arrival on), clock u64 (of the sender)
//! answer        generation u32 (of the drive; 0: no drive answered), clock u64
//! node request  clock u64
//! node answer   clock u64
//! ```

use super::{Cursor, DecodeError, Wire, Writer};
use crate::{Fence, Signer, SlotId};
use openlake_drive::Route;

/// Marks a fence that is followed by a route. A cluster that was never rebalanced sends none.
const ROUTED: u8 = 0x80;
/// Marks a request for the drive's cache.
const CACHED: u8 = 0x40;

/// Before a request to a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestEnvelope {
    pub slot: SlotId,
    pub epoch: u32,
    pub generation: u32,
    pub fence: Option<Fence>,
    pub route: Route,
    pub deadline_ms: u32,
    pub clock: u64,
}

/// Before a slot's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AnswerEnvelope {
    pub generation: u32,
    pub clock: u64,
}

/// Before a request to a node, and before its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeEnvelope {
    pub clock: u64,
}

/// `flags` are added to the fence's first byte.
fn write_fence(fence: Option<Fence>, flags: u8, writer: &mut Writer<'_>) {
    let Some(Fence { bucket, revision, signer }) = fence else {
        return writer.u8(flags);
    };
    writer.u8(flags | if signer.is_some() { 2 } else { 1 });
    writer.u64(bucket);
    revision.encode(writer);
    if let Some(Signer { id, revision }) = signer {
        writer.u64(id);
        revision.encode(writer);
    }
}

fn read_fence(form: u8, cursor: &mut Cursor<'_>) -> Result<Option<Fence>, DecodeError> {
    if form == 0 {
        return Ok(None);
    }
    let (bucket, revision) = (cursor.u64()?, Wire::decode(cursor)?);
    let signer = match form {
        1 => None,
        2 => Some(Signer {
            id: cursor.u64()?,
            revision: Wire::decode(cursor)?,
        }),
        value => {
            return Err(DecodeError::Unknown {
                field: "fence",
                value: value.into(),
            });
        }
    };
    Ok(Some(Fence { bucket, revision, signer }))
}

impl Wire for RequestEnvelope {
    const MIN_BYTES: usize = 26;
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.u32(self.slot.set);
        writer.u8(self.slot.slot);
        writer.u32(self.epoch);
        writer.u32(self.generation);
        let Route { epoch, seal, cache } = self.route;
        let is_routed = (epoch, seal) != (0, 0);
        let flags = if is_routed { ROUTED } else { 0 } | cache.map_or(0, |_| CACHED);
        write_fence(self.fence, flags, writer);
        if is_routed {
            writer.u32(epoch);
            writer.u64(seal);
        }
        if let Some(cache) = cache {
            cache.encode(writer);
        }
        writer.u32(self.deadline_ms);
        writer.u64(self.clock);
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<RequestEnvelope, DecodeError> {
        let slot = SlotId {
            set: cursor.u32()?,
            slot: cursor.u8()?,
        };
        let (epoch, generation, form) = (cursor.u32()?, cursor.u32()?, cursor.u8()?);
        let fence = read_fence(form & !(ROUTED | CACHED), cursor)?;
        let mut route = Route::default();
        if form & ROUTED != 0 {
            (route.epoch, route.seal) = (cursor.u32()?, cursor.u64()?);
        }
        if form & CACHED != 0 {
            route.cache = Some(Wire::decode(cursor)?);
        }
        Ok(RequestEnvelope {
            slot,
            epoch,
            generation,
            fence,
            route,
            deadline_ms: cursor.u32()?,
            clock: cursor.u64()?,
        })
    }
}

wire_struct!(AnswerEnvelope { generation, clock }, min_bytes = 12);

wire_struct!(NodeEnvelope { clock }, min_bytes = 8);

impl<A: Wire, B: Wire> Wire for (A, B) {
    const MIN_BYTES: usize = A::MIN_BYTES + B::MIN_BYTES;
    fn encode(&self, writer: &mut Writer<'_>) {
        self.0.encode(writer);
        self.1.encode(writer);
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<(A, B), DecodeError> {
        Ok((A::decode(cursor)?, B::decode(cursor)?))
    }
}
