//! The page that overwrites the first batch of a freed log segment: what follows it is neither part of the log nor damage.
//!
//! ```text
//!  offset bytes field
//!       0     4 magic "OLFR"
//!       4     4 segment            its own number
//!       8     8 generation         of the log segment that was given back
//!      16     8 crc                CRC-64/NVME of all before, seeded with the salt
//!      24       zeros to 4,096
//! ```

use crate::format::batch::PAGE_BYTES;
use crate::format::fields::{FieldReader, FieldWriter};
use openlake_checksum::crc64_seeded;

const MAGIC: [u8; 4] = *b"OLFR";
const CHECKED_BYTES: usize = 16;

/// Marks a segment as freed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FreedPage {
    pub segment: u32,
    pub generation: u64,
}

impl FreedPage {
    /// The page's bytes.
    pub fn encode(&self, salt: u64) -> [u8; PAGE_BYTES] {
        let mut page = [0; PAGE_BYTES];
        FieldWriter::new(&mut page).put(&MAGIC).u32(self.segment).u64(self.generation);
        let crc = crc64_seeded(salt, &page[..CHECKED_BYTES]);
        page[CHECKED_BYTES..CHECKED_BYTES + 8].copy_from_slice(&crc.to_le_bytes());
        page
    }
    /// Reads a page; `None` when it is anything else.
    pub fn decode(page: &[u8], salt: u64) -> Option<FreedPage> {
        let mut fields = FieldReader::new(page);
        if fields.array()? != MAGIC {
            return None;
        }
        let (segment, generation, crc) = (fields.u32()?, fields.u64()?, fields.u64()?);
        (crc64_seeded(salt, page.get(..CHECKED_BYTES)?) == crc).then_some(FreedPage { segment, generation })
    }
}
