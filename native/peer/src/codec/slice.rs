//! The wire format of what a read wants, and of a slice of a block.

use super::{Cursor, DecodeError, Wire, Writer};
use openlake_drive::{BlockSlices, ShardSlices, Slice, SliceBytes, Want};

wire_struct!(Slice { block, offset, length }, min_bytes = 12);
wire_struct!(ShardSlices { key, write_id, slices }, min_bytes = 20);

impl Wire for Want {
    const MIN_BYTES: usize = 1;
    fn encode(&self, writer: &mut Writer<'_>) {
        match *self {
            Want::Heads => writer.u8(0),
            Want::Blocks { first, count } => {
                writer.u8(1);
                writer.u32(first);
                writer.u32(count);
            }
            Want::Base => writer.u8(2),
            Want::Slice(slice) => {
                writer.u8(3);
                slice.encode(writer);
            }
            Want::GuessedSlice(slice) => {
                writer.u8(4);
                slice.encode(writer);
            }
        }
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<Want, DecodeError> {
        Ok(match cursor.u8()? {
            0 => Want::Heads,
            1 => Want::Blocks {
                first: cursor.u32()?,
                count: cursor.u32()?,
            },
            2 => Want::Base,
            3 => Want::Slice(Wire::decode(cursor)?),
            4 => Want::GuessedSlice(Wire::decode(cursor)?),
            value => {
                return Err(DecodeError::Unknown {
                    field: "want",
                    value: value.into(),
                });
            }
        })
    }
}

impl Wire for SliceBytes {
    const MIN_BYTES: usize = 52;
    fn encode(&self, writer: &mut Writer<'_>) {
        self.write_id.encode(writer);
        writer.u32(self.block);
        writer.u32(self.offset);
        writer.u64(self.checksum);
        writer.u64(self.checksum_before);
        writer.u64(self.checksum_after);
        writer.bulk(&self.bytes);
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<SliceBytes, DecodeError> {
        Ok(SliceBytes {
            write_id: Wire::decode(cursor)?,
            block: cursor.u32()?,
            offset: cursor.u32()?,
            checksum: cursor.u64()?,
            checksum_before: cursor.u64()?,
            checksum_after: cursor.u64()?,
            bytes: cursor.bulk()?,
        })
    }
}

impl Wire for BlockSlices {
    const MIN_BYTES: usize = 16;
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.u64(self.checksum);
        self.gap_checksums.encode(writer);
        writer.bulk(&self.bytes);
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<BlockSlices, DecodeError> {
        Ok(BlockSlices {
            checksum: cursor.u64()?,
            gap_checksums: Wire::decode(cursor)?,
            bytes: cursor.bulk()?,
        })
    }
}
