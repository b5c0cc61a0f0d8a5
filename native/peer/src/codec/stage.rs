//! The wire format of the part that a `stage` or `probe` request carries: blocks with their checksums.

use super::{Cursor, DecodeError, Wire, Writer};
use openlake_checksum::crc64;
use openlake_drive::{Block, Chunk, StagePart};

pub fn encode_part(writer: &mut Writer<'_>, part: &StagePart) {
    part.key.encode(writer);
    part.write_id.encode(writer);
    writer.u8(part.block_shift);
    writer.u64(part.shard_length);
    writer.u64(part.offset);
    writer.declare_checked_bulk();
    part.chunk.blocks.encode(writer);
}

/// Reads the request after its tag. Blocks are verified here, while their bytes are in the CPU cache, and the drive does not read them again.
pub fn decode_part(cursor: &mut Cursor<'_>) -> Result<StagePart, DecodeError> {
    let (key, write_id, block_shift) = (Wire::decode(cursor)?, Wire::decode(cursor)?, cursor.u8()?);
    Ok(StagePart {
        key,
        write_id,
        block_shift,
        shard_length: cursor.u64()?,
        offset: cursor.u64()?,
        chunk: verified(Wire::decode(cursor)?)?,
    })
}

fn verified(mut blocks: Vec<Block>) -> Result<Chunk, DecodeError> {
    for block in &mut blocks {
        block.verified = crc64(&block.bytes) == block.checksum;
        if !block.verified {
            return Err(DecodeError::Damaged);
        }
    }
    Ok(Chunk { blocks })
}
