//! The wire format of requests to a slot.
//!
//! ```text
//!  1 read        key, want u8: 0 heads | 1 blocks: first u32, count u32 | 2 base (cache buckets)
//!                    | 3 slice | 4 guessed slice: block u32, offset u32, length u32
//!  2 blocks      key, write id 16, first u32, count u32
//!  4 unstage     write id 16
//!  5 prepare     key, ballot 16
//!  6 accept      key, record
//!  7 mark committed  key, ballot 16
//!  8 scan        bucket u64, space u8, prefix bytes, from bytes, limit u32
//!  9 drop        key, ballot 16
//! 10 barrier     min ballot 16
//! 11 next space  option (bucket u64, space u8)
//! 12 heal scan   bucket u64, space u8, from bytes, limit u32, barrier 16
//! 13 digest      bucket u64, space u8, from bytes, to option bytes
//! 14 missed      keys list key, lost u8
//! 15 slot ownership  step u8: 0 ask | 1 announce: round 16 | 2 take: round 16, owner | 3 filled: slot u8, generation u32
//!                    | 4 witness: owner, watermark, option (drive 16, watermark)
//! 16 list          bucket u64, space u8, prefix bytes, delimiter bytes, from bytes, limit u32
//! 17 stage copy    key, write id 16, source key, source write id 16, first u32, count u32
//! 18 usage         from u64, limit u32
//! 20 stage share   key, write id 16, source key, source write id 16
//! 21 stage         key, write id 16, block shift u8, shard length u64, offset u64, list block
//! 22 inline shards list (key, write id 16)
//! 23 handoff       option bytes (handoff state)
//! 24 cache lookup  bucket u64, names list bytes
//! 25 cache usage   buckets list u64
//! 26 open intake   expected shard
//! 27 close intake  write id 16
//! 28 read many     bucket u64, names list bytes
//! 29 probe         as stage
//! 30 load
//! 31 slices        list (key, write id 16, list (block u32, offset u32, length u32)); from version 8
//! 55 list versions as list
//! 56 list pending  as list, link u64
//! ```

use super::list::{LIST, LIST_PENDING, LIST_VERSIONS, SCAN, decode_range, encode_range};
use super::record::{decode_space, decode_spot, encode_spot};
use super::stage::{decode_part, encode_part};
use super::{Cursor, DecodeError, Wire, Writer, cache};
use openlake_drive::{Request, ShardName, Step};

wire_enum!(Step { 0 => Ask {}, 1 => Announce { round }, 2 => Take { round, owner }, 3 => Filled { slot, generation }, 4 => Witness { owner, watermark, witnessed } }, field = "step");

impl Wire for Request {
    const MIN_BYTES: usize = 1;
    fn encode(&self, writer: &mut Writer<'_>) {
        match self {
            Request::Read { key, want } => {
                writer.u8(1);
                key.encode(writer);
                want.encode(writer);
            }
            Request::Blocks {
                key,
                write_id,
                first,
                count,
            } => {
                writer.u8(2);
                key.encode(writer);
                write_id.encode(writer);
                writer.u32(*first);
                writer.u32(*count);
            }
            Request::Stage(part) => {
                writer.u8(21);
                encode_part(writer, part);
            }
            Request::StageCopy {
                key,
                write_id,
                source,
                source_write_id,
                first,
                count,
            } => {
                writer.u8(17);
                key.encode(writer);
                write_id.encode(writer);
                source.encode(writer);
                source_write_id.encode(writer);
                writer.u32(*first);
                writer.u32(*count);
            }
            Request::StageShare {
                key,
                write_id,
                source,
                source_write_id,
            } => {
                writer.u8(20);
                key.encode(writer);
                write_id.encode(writer);
                source.encode(writer);
                source_write_id.encode(writer);
            }
            Request::OpenIntake(shard) => {
                writer.u8(26);
                shard.encode(writer);
            }
            Request::CloseIntake { write_id } => {
                writer.u8(27);
                write_id.encode(writer);
            }
            Request::Unstage { write_id } => {
                writer.u8(4);
                write_id.encode(writer);
            }
            Request::Prepare { key, ballot } => {
                writer.u8(5);
                key.encode(writer);
                ballot.encode(writer);
            }
            Request::Accept { key, record } => {
                writer.u8(6);
                key.encode(writer);
                record.encode(writer);
            }
            Request::MarkCommitted { key, ballot } => {
                writer.u8(7);
                key.encode(writer);
                ballot.encode(writer);
            }
            Request::Drop { key, ballot } => {
                writer.u8(9);
                key.encode(writer);
                ballot.encode(writer);
            }
            Request::Scan {
                bucket,
                space,
                prefix,
                from,
                limit,
            } => encode_range(writer, (*bucket, *space), [prefix, from], *limit, None),
            Request::List {
                bucket,
                space,
                prefix,
                delimiter,
                from,
                limit,
                shows,
            } => encode_range(writer, (*bucket, *space), [prefix, from], *limit, Some((delimiter, *shows))),
            Request::Barrier { min_ballot } => {
                writer.u8(10);
                min_ballot.encode(writer);
            }
            Request::NextSpace { after } => {
                writer.u8(11);
                encode_spot(writer, *after);
            }
            Request::HealScan {
                bucket,
                space,
                from,
                limit,
                barrier,
            } => {
                writer.u8(12);
                writer.u64(*bucket);
                writer.u8(*space as u8);
                writer.bytes(from);
                writer.u32(*limit);
                barrier.encode(writer);
            }
            Request::Digest { bucket, space, from, to } => {
                writer.u8(13);
                writer.u64(*bucket);
                writer.u8(*space as u8);
                writer.bytes(from);
                writer.u8(u8::from(to.is_some()));
                if let Some(to) = to {
                    writer.bytes(to);
                }
            }
            Request::Missed { keys, lost } => {
                writer.u8(14);
                keys.encode(writer);
                writer.u8(u8::from(*lost));
            }
            Request::InlineShards { names } => {
                writer.u8(22);
                names.encode(writer);
            }
            Request::Handoff { state } => {
                writer.u8(23);
                state.encode(writer);
            }
            Request::Usage { from, limit } => {
                writer.u8(18);
                writer.u64(*from);
                writer.u32(*limit);
            }
            Request::SlotOwnership { step } => {
                writer.u8(15);
                step.encode(writer);
            }
            Request::Probe(part) => {
                writer.u8(29);
                encode_part(writer, part);
            }
            Request::Load => writer.u8(30),
            Request::Slices { shards } => {
                writer.u8(31);
                shards.encode(writer);
            }
            Request::CacheLookup { bucket, names } => cache::encode_names(writer, 24, *bucket, names),
            Request::ReadMany { bucket, names } => cache::encode_names(writer, 28, *bucket, names),
            Request::CacheUsage { buckets } => cache::encode_usage(writer, buckets),
        }
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<Request, DecodeError> {
        Ok(match cursor.u8()? {
            1 => Request::Read {
                key: Wire::decode(cursor)?,
                want: Wire::decode(cursor)?,
            },
            2 => Request::Blocks {
                key: Wire::decode(cursor)?,
                write_id: Wire::decode(cursor)?,
                first: cursor.u32()?,
                count: cursor.u32()?,
            },
            21 => Request::Stage(decode_part(cursor)?),
            29 => Request::Probe(decode_part(cursor)?),
            30 => Request::Load,
            31 => Request::Slices {
                shards: Wire::decode(cursor)?,
            },
            4 => Request::Unstage {
                write_id: Wire::decode(cursor)?,
            },
            5 => Request::Prepare {
                key: Wire::decode(cursor)?,
                ballot: Wire::decode(cursor)?,
            },
            6 => Request::Accept {
                key: Wire::decode(cursor)?,
                record: Wire::decode(cursor)?,
            },
            7 => Request::MarkCommitted {
                key: Wire::decode(cursor)?,
                ballot: Wire::decode(cursor)?,
            },
            tag @ (SCAN | LIST | LIST_VERSIONS | LIST_PENDING) => decode_range(cursor, tag)?,
            9 => Request::Drop {
                key: Wire::decode(cursor)?,
                ballot: Wire::decode(cursor)?,
            },
            10 => Request::Barrier {
                min_ballot: Wire::decode(cursor)?,
            },
            11 => Request::NextSpace {
                after: decode_spot(cursor)?,
            },
            12 => Request::HealScan {
                bucket: cursor.u64()?,
                space: decode_space(cursor)?,
                from: cursor.bytes()?,
                limit: cursor.u32()?,
                barrier: Wire::decode(cursor)?,
            },
            13 => Request::Digest {
                bucket: cursor.u64()?,
                space: decode_space(cursor)?,
                from: cursor.bytes()?,
                to: if cursor.flag("to")? { Some(cursor.bytes()?) } else { None },
            },
            14 => Request::Missed {
                keys: Wire::decode(cursor)?,
                lost: cursor.flag("lost")?,
            },
            15 => Request::SlotOwnership {
                step: Wire::decode(cursor)?,
            },
            17 => Request::StageCopy {
                key: Wire::decode(cursor)?,
                write_id: Wire::decode(cursor)?,
                source: Wire::decode(cursor)?,
                source_write_id: Wire::decode(cursor)?,
                first: cursor.u32()?,
                count: cursor.u32()?,
            },
            20 => Request::StageShare {
                key: Wire::decode(cursor)?,
                write_id: Wire::decode(cursor)?,
                source: Wire::decode(cursor)?,
                source_write_id: Wire::decode(cursor)?,
            },
            22 => Request::InlineShards {
                names: Vec::<ShardName>::decode(cursor)?,
            },
            23 => Request::Handoff {
                state: Wire::decode(cursor)?,
            },
            24 => cache::decode_names(cursor).map(|(bucket, names)| Request::CacheLookup { bucket, names })?,
            28 => cache::decode_names(cursor).map(|(bucket, names)| Request::ReadMany { bucket, names })?,
            25 => cache::decode_usage(cursor)?,
            26 => Request::OpenIntake(Box::new(Wire::decode(cursor)?)),
            27 => Request::CloseIntake {
                write_id: Wire::decode(cursor)?,
            },
            18 => Request::Usage {
                from: cursor.u64()?,
                limit: cursor.u32()?,
            },
            value => {
                return Err(DecodeError::Unknown {
                    field: "request",
                    value: value.into(),
                });
            }
        })
    }
}
