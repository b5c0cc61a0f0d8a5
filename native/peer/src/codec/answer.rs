//! The wire format of a slot's responses.
//!
//! ```text
//!  1 state         state, option shard
//!  2 blocks        shard
//!  3 staged        min ballot 16
//!  4 promise       state
//!  5 ack
//!  6 refuse        min ballot 16, committed option ballot, backfilling option ballot
//!  7 page          rows list (name bytes, state), covers: u8 0 end | 1 up to: name bytes, backfilling u8
//!  8 nothing
//!  9 not staged
//! 10 resolve first
//! 11 gone
//! 12 clock         now u64, milliseconds since 1970
//! 13 full
//! 14 failed        text
//! 15 wrong         text
//! 16 behind
//! 17 done          highest 16, backfilling u8, keys u64
//! 18 space         option (bucket u64, space u8)
//! 19 digest        digest u64, keys u64
//! 20 set view      generation u32, backfilling u8, serves u8, round 16, owners list owner
//! 21 usage         list (bucket u64, 8 numbers u64, in the order of a drive's manifest), has more u8, is whole u8
//! 22 inline shards list option block
//! 23 handoff       sequence u64, epoch u32, purged u8, used bytes u64, capacity bytes u64
//! 24 redirect      bytes (cursors)
//! 25 sealed
//! 26 routed page   bytes (cursors), the fields of a page
//! 27 found         bytes (a bit for each name)
//! 28 cache usage   generation u64, list cache usage
//! 29 supplied      shard digests
//! 30 states        list option (state, option shard)
//! 31 witnessed     the fields of a set view, watermark, confirmed by u64
//! 32 slice         state, write id 16, block u32, offset u32, the stored checksum of the block u64,
//!                  those of its bytes before and after the slice 2 u64, bytes bulk
//! 33 load          work u64, time of a probe u64 in microseconds
//! 34 slices        list option (state, list option (the stored checksum of the block u64, list of those of its gaps u64, bytes bulk))
//! 40 declined
//! ```

use super::record::{decode_spot, encode_spot};
use super::{Cursor, DecodeError, Wire, Writer};
use openlake_drive::{Answer, BucketUsage, Covers, ScanRows, SetView};

/// A blank drive has no tag of its own: it responds with `failed` and this text.
const BLANK: &str = "the drive is blank and waits for its adoption";

fn encode_page(writer: &mut Writer<'_>, rows: &ScanRows, covers: &Covers, backfilling: bool) {
    rows.encode(writer);
    covers.encode(writer);
    writer.u8(u8::from(backfilling));
}

fn decode_page(cursor: &mut Cursor<'_>) -> Result<Answer, DecodeError> {
    Ok(Answer::Page {
        rows: Wire::decode(cursor)?,
        covers: Wire::decode(cursor)?,
        backfilling: cursor.flag("backfilling")?,
    })
}

impl Wire for ScanRows {
    const MIN_BYTES: usize = 4;
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.u32(self.len() as u32);
        writer.raw(self.bytes());
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<ScanRows, DecodeError> {
        let count = cursor.u32()? as usize;
        cursor.take_by("row of a scan", |head| ScanRows::take(count, head))
    }
}

impl Wire for Covers {
    const MIN_BYTES: usize = 1;
    fn encode(&self, writer: &mut Writer<'_>) {
        match self {
            Covers::End => writer.u8(0),
            Covers::UpTo(name) => {
                writer.u8(1);
                writer.bytes(name);
            }
        }
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<Covers, DecodeError> {
        Ok(if cursor.flag("covers")? {
            Covers::UpTo(cursor.bytes()?)
        } else {
            Covers::End
        })
    }
}

impl Wire for (u64, BucketUsage) {
    const MIN_BYTES: usize = 8 + BucketUsage::FIELDS * 8;
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.u64(self.0);
        self.1.to_array().iter().for_each(|field| writer.u64(*field));
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<(u64, BucketUsage), DecodeError> {
        let bucket = cursor.u64()?;
        let mut fields = [0; BucketUsage::FIELDS];
        for field in &mut fields {
            *field = cursor.u64()?;
        }
        Ok((bucket, BucketUsage::from_array(fields)))
    }
}

impl Wire for Answer {
    const MIN_BYTES: usize = 1;
    fn encode(&self, writer: &mut Writer<'_>) {
        match self {
            Answer::State { state, shard } => {
                writer.u8(1);
                state.encode(writer);
                shard.encode(writer);
            }
            Answer::Slice { state, slice } => {
                writer.u8(32);
                state.encode(writer);
                slice.as_ref().encode(writer);
            }
            Answer::Blocks(shard) => {
                writer.u8(2);
                shard.encode(writer);
            }
            Answer::Staged { min_ballot } => {
                writer.u8(3);
                min_ballot.encode(writer);
            }
            Answer::Promise(state) => {
                writer.u8(4);
                state.encode(writer);
            }
            Answer::Ack => writer.u8(5),
            Answer::Refuse {
                min_ballot,
                committed,
                backfilling,
            } => {
                writer.u8(6);
                min_ballot.encode(writer);
                committed.encode(writer);
                backfilling.encode(writer);
            }
            Answer::Page { rows, covers, backfilling } => {
                writer.u8(7);
                encode_page(writer, rows, covers, *backfilling);
            }
            Answer::Nothing => writer.u8(8),
            Answer::NotStaged => writer.u8(9),
            Answer::ResolveFirst => writer.u8(10),
            Answer::Gone => writer.u8(11),
            Answer::Clock { now_ms } => {
                writer.u8(12);
                writer.u64(*now_ms);
            }
            Answer::Full => writer.u8(13),
            Answer::Failed(text) => {
                writer.u8(14);
                writer.bytes(text.as_bytes());
            }
            Answer::Wrong(text) => {
                writer.u8(15);
                writer.bytes(text.as_bytes());
            }
            Answer::Behind => writer.u8(16),
            Answer::Done {
                highest,
                backfilling,
                keys,
            } => {
                writer.u8(17);
                highest.encode(writer);
                writer.u8(u8::from(*backfilling));
                writer.u64(*keys);
            }
            Answer::Space(spot) => {
                writer.u8(18);
                encode_spot(writer, *spot);
            }
            Answer::Digest { digest, keys } => {
                writer.u8(19);
                writer.u64(*digest);
                writer.u64(*keys);
            }
            Answer::SetView(set_view) => {
                writer.u8(if set_view.witness.is_some() { 31 } else { 20 });
                set_view.encode(writer);
                set_view.witness.inspect(|witness| witness.encode(writer));
            }
            Answer::Usage {
                buckets,
                has_more,
                is_complete,
            } => {
                writer.u8(21);
                buckets.encode(writer);
                writer.u8(u8::from(*has_more));
                writer.u8(u8::from(*is_complete));
            }
            Answer::InlineShards(blocks) => {
                writer.u8(22);
                blocks.encode(writer);
            }
            Answer::Handoff(status) => {
                writer.u8(23);
                status.encode(writer);
            }
            Answer::Redirect(cursors) => {
                writer.u8(24);
                Wire::encode(cursors, writer);
            }
            Answer::Sealed => writer.u8(25),
            Answer::RoutedPage { cursors, page } => match &**page {
                Answer::Page { rows, covers, backfilling } => {
                    writer.u8(26);
                    Wire::encode(cursors, writer);
                    encode_page(writer, rows, covers, *backfilling);
                }
                // Cursors qualify only rows.
                other => other.encode(writer),
            },
            Answer::Found(bits) => {
                writer.u8(27);
                writer.bytes(bits);
            }
            Answer::CacheUsage { generation, buckets } => {
                writer.u8(28);
                writer.u64(*generation);
                buckets.encode(writer);
            }
            Answer::Slices(shards) => {
                writer.u8(34);
                shards.encode(writer);
            }
            Answer::States(states) => {
                writer.u8(30);
                states.encode(writer);
            }
            Answer::Supplied(digests) => {
                writer.u8(29);
                digests.encode(writer);
            }
            Answer::Load { work_bytes, probe_us } => {
                writer.u8(33);
                writer.u64(*work_bytes);
                writer.u64(*probe_us);
            }
            Answer::Declined => writer.u8(40),
            Answer::Blank => Answer::Failed(BLANK.to_owned()).encode(writer),
        }
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<Answer, DecodeError> {
        Ok(match cursor.u8()? {
            1 => Answer::State {
                state: Wire::decode(cursor)?,
                shard: Wire::decode(cursor)?,
            },
            2 => Answer::Blocks(Wire::decode(cursor)?),
            3 => Answer::Staged {
                min_ballot: Wire::decode(cursor)?,
            },
            4 => Answer::Promise(Wire::decode(cursor)?),
            5 => Answer::Ack,
            6 => Answer::Refuse {
                min_ballot: Wire::decode(cursor)?,
                committed: Wire::decode(cursor)?,
                backfilling: Wire::decode(cursor)?,
            },
            7 => decode_page(cursor)?,
            8 => Answer::Nothing,
            9 => Answer::NotStaged,
            10 => Answer::ResolveFirst,
            11 => Answer::Gone,
            12 => Answer::Clock { now_ms: cursor.u64()? },
            13 => Answer::Full,
            14 => match cursor.text()? {
                text if text == BLANK => Answer::Blank,
                text => Answer::Failed(text),
            },
            15 => Answer::Wrong(cursor.text()?),
            16 => Answer::Behind,
            17 => Answer::Done {
                highest: Wire::decode(cursor)?,
                backfilling: cursor.flag("backfilling")?,
                keys: cursor.u64()?,
            },
            18 => Answer::Space(decode_spot(cursor)?),
            19 => Answer::Digest {
                digest: cursor.u64()?,
                keys: cursor.u64()?,
            },
            20 => Answer::SetView(Wire::decode(cursor)?),
            31 => {
                let (view, witness) = Wire::decode(cursor)?;
                Answer::SetView(SetView {
                    witness: Some(witness),
                    ..view
                })
            }
            21 => Answer::Usage {
                buckets: Wire::decode(cursor)?,
                has_more: cursor.flag("has more")?,
                is_complete: cursor.flag("is whole")?,
            },
            22 => Answer::InlineShards(Wire::decode(cursor)?),
            23 => Answer::Handoff(Wire::decode(cursor)?),
            24 => Answer::Redirect(Wire::decode(cursor)?),
            25 => Answer::Sealed,
            26 => Answer::RoutedPage {
                cursors: Wire::decode(cursor)?,
                page: Box::new(decode_page(cursor)?),
            },
            27 => Answer::Found(cursor.bytes()?),
            28 => Answer::CacheUsage {
                generation: cursor.u64()?,
                buckets: Wire::decode(cursor)?,
            },
            29 => Answer::Supplied(Box::new(Wire::decode(cursor)?)),
            34 => Answer::Slices(Wire::decode(cursor)?),
            30 => Answer::States(Wire::decode(cursor)?),
            32 => Answer::Slice {
                state: Wire::decode(cursor)?,
                slice: Box::new(Wire::decode(cursor)?),
            },
            33 => Answer::Load {
                work_bytes: cursor.u64()?,
                probe_us: cursor.u64()?,
            },
            40 => Answer::Declined,
            value => {
                return Err(DecodeError::Unknown {
                    field: "answer",
                    value: value.into(),
                });
            }
        })
    }
}
