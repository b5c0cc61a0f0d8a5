//! The wire format of node requests and responses.
//!
//! ```text
//! request  1 touched  bucket u64, revision 16, name text
//!          2 ping
//!          3 region   bytes u32
//!          4 latency
//!          5 layout   reload for u32
//!          6 job      bytes
//!          7 region   bytes u32, set u32, slot u8
//!          8 health   bytes; the answer is that of a job
//! answer   1 done
//!          3 passing
//!          2 pong     wall clock u64 in milliseconds since 1970, loaded u8
//!          4 region   option region
//!          5 latency  buckets u8, for each the number of requests u64
//!          6 layout   placement epoch u32, reloaded for u32
//!          7 job      bytes
//! ```

use super::{Cursor, DecodeError, Wire, Writer};
use crate::{NodeAnswer, NodeRequest, SlotId};

wire_struct!(SlotId { set, slot }, min_bytes = 5);

impl Wire for NodeRequest {
    const MIN_BYTES: usize = 1;
    fn encode(&self, writer: &mut Writer<'_>) {
        match self {
            NodeRequest::Touched { bucket, revision, name } => {
                writer.u8(1);
                writer.u64(*bucket);
                revision.encode(writer);
                writer.bytes(name.as_bytes());
            }
            NodeRequest::Ping => writer.u8(2),
            NodeRequest::Region { bytes, slot: Some(slot) } => {
                writer.u8(7);
                writer.u32(*bytes);
                slot.encode(writer);
            }
            NodeRequest::Region { bytes, slot: None } => {
                writer.u8(3);
                writer.u32(*bytes);
            }
            NodeRequest::Latency => writer.u8(4),
            NodeRequest::Layout { reload_for } => {
                writer.u8(5);
                writer.u32(*reload_for);
            }
            NodeRequest::Job(job) => {
                writer.u8(6);
                writer.bytes(job);
            }
            NodeRequest::Health(message) => {
                writer.u8(8);
                writer.bytes(message);
            }
        }
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<NodeRequest, DecodeError> {
        Ok(match cursor.u8()? {
            1 => NodeRequest::Touched {
                bucket: cursor.u64()?,
                revision: Wire::decode(cursor)?,
                name: cursor.text()?,
            },
            2 => NodeRequest::Ping,
            3 => NodeRequest::Region {
                bytes: cursor.u32()?,
                slot: None,
            },
            4 => NodeRequest::Latency,
            5 => NodeRequest::Layout { reload_for: cursor.u32()? },
            6 => NodeRequest::Job(cursor.bytes()?),
            8 => NodeRequest::Health(cursor.bytes()?),
            7 => NodeRequest::Region {
                bytes: cursor.u32()?,
                slot: Some(Wire::decode(cursor)?),
            },
            value => {
                return Err(DecodeError::Unknown {
                    field: "node request",
                    value: value.into(),
                });
            }
        })
    }
}

impl Wire for NodeAnswer {
    const MIN_BYTES: usize = 1;
    fn encode(&self, writer: &mut Writer<'_>) {
        match self {
            NodeAnswer::Done => writer.u8(1),
            NodeAnswer::Passing => writer.u8(3),
            NodeAnswer::Pong { wall_ms, loaded } => {
                writer.u8(2);
                writer.u64(*wall_ms);
                writer.u8(u8::from(*loaded));
            }
            NodeAnswer::Region(region) => {
                writer.u8(4);
                region.encode(writer);
            }
            NodeAnswer::Latency(counts) => {
                let buckets = u8::try_from(counts.len()).unwrap_or(u8::MAX);
                writer.u8(5);
                writer.u8(buckets);
                counts.iter().take(usize::from(buckets)).for_each(|count| writer.u64(*count));
            }
            NodeAnswer::Layout {
                placement_epoch,
                reloaded_for,
            } => {
                writer.u8(6);
                writer.u32(*placement_epoch);
                writer.u32(*reloaded_for);
            }
            NodeAnswer::Job(outcome) => {
                writer.u8(7);
                writer.bytes(outcome);
            }
        }
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<NodeAnswer, DecodeError> {
        Ok(match cursor.u8()? {
            1 => NodeAnswer::Done,
            3 => NodeAnswer::Passing,
            2 => NodeAnswer::Pong {
                wall_ms: cursor.u64()?,
                loaded: cursor.flag("loaded")?,
            },
            4 => NodeAnswer::Region(Wire::decode(cursor)?),
            5 => {
                let buckets = cursor.u8()?;
                NodeAnswer::Latency((0..buckets).map(|_| cursor.u64()).collect::<Result<_, _>>()?)
            }
            6 => NodeAnswer::Layout {
                placement_epoch: cursor.u32()?,
                reloaded_for: cursor.u32()?,
            },
            7 => NodeAnswer::Job(cursor.bytes()?),
            value => {
                return Err(DecodeError::Unknown {
                    field: "node answer",
                    value: value.into(),
                });
            }
        })
    }
}
