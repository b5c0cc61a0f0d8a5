//! The two forms of a `stage` request: blocks with their checksums, or, for older nodes, plain bytes under the frame's checksum.

use super::frame::STAGED_BLOCKS_SINCE;
use super::{Cursor, DecodeError, Wire, Writer};
use openlake_checksum::crc64;
use openlake_drive::{Block, Chunk, StagePart};

/// Appends the request: its tag, the fields that both forms have, and the chunk.
pub fn encode_stage(writer: &mut Writer<'_>, part: &StagePart) {
    let has_blocks = writer.version() >= STAGED_BLOCKS_SINCE;
    writer.u8(if has_blocks { 21 } else { 3 });
    encode_part(writer, part, has_blocks);
}

pub fn encode_part(writer: &mut Writer<'_>, part: &StagePart, has_blocks: bool) {
    part.key.encode(writer);
    part.write_id.encode(writer);
    writer.u8(part.block_shift);
    writer.u64(part.shard_length);
    writer.u64(part.offset);
    if !has_blocks {
        return writer.joined_bulk(part.chunk.blocks.iter().map(|block| &block.bytes));
    }
    writer.declare_checked_bulk();
    part.chunk.blocks.encode(writer);
}

/// Reads the request after its tag. Blocks are verified here, while their bytes are in the CPU cache, and the drive does not read them again.
pub fn decode_part(cursor: &mut Cursor<'_>, has_blocks: bool) -> Result<StagePart, DecodeError> {
    let (key, write_id, block_shift) = (Wire::decode(cursor)?, Wire::decode(cursor)?, cursor.u8()?);
    Ok(StagePart {
        key,
        write_id,
        block_shift,
        shard_length: cursor.u64()?,
        offset: cursor.u64()?,
        chunk: if has_blocks {
            verified(Wire::decode(cursor)?)?
        } else {
            Chunk::new(&cursor.bulk()?, block_shift)
        },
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
