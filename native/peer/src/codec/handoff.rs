//! The wire format of what rebalancing tells drives and coordinators. A state and cursors travel as `bytes`, in the encoding that drives
//! store (on-disk-format.md).

use super::{Cursor, DecodeError, Wire, Writer};
use openlake_drive::{Cursors, HandoffState, HandoffStatus};

fn decode_embedded<T>(cursor: &mut Cursor<'_>, field: &'static str, decode: fn(&[u8]) -> Option<T>) -> Result<Box<T>, DecodeError> {
    let length = cursor.u32()? as usize;
    decode(cursor.take(length)?).map(Box::new).ok_or(DecodeError::Malformed { field })
}

impl Wire for Box<HandoffState> {
    const MIN_BYTES: usize = 4;
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.bytes(&HandoffState::encode(self));
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<Box<HandoffState>, DecodeError> {
        decode_embedded(cursor, "handoff state", HandoffState::decode)
    }
}

impl Wire for Box<Cursors> {
    const MIN_BYTES: usize = 4;
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.bytes(&Cursors::encode(self));
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<Box<Cursors>, DecodeError> {
        decode_embedded(cursor, "cursors", Cursors::decode)
    }
}

wire_struct!(HandoffStatus { sequence, epoch, is_purged as "purged", used_bytes, capacity_bytes }, min_bytes = 29);
