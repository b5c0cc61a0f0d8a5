//! Packs a page of a listing into one buffer: 1,000 separate objects would cost the JavaScript thread too much. `node/engine/list-page.ts`
//! reads it.
//!
//! ```text
//! row count u32 | prefix count u32 | next offset u32 | next length u32 (0xffffffff: there is no next page)
//! each row, 45 bytes:   key offset u32 | key length u16 | etag parts u16 | size u64 | last modified ms u64 | etag 16 bytes |
//!                       checksum u8 (0: none, else its index in `Algorithm::ALL`, from 1) | checksum is composite u8 |
//!                       storage class length u8 (0: STANDARD); it follows the key |
//!                       initiator length u16 (0: none); it follows the storage class
//! each prefix, 8 bytes: offset u32 | length u32
//! bytes of all names; offsets count from here
//! ```

use openlake_checksum::Algorithm;
use openlake_object::ListPage;

/// In place of the length of the next page's start: there is no next page.
const NO_NEXT: u32 = u32::MAX;

fn place_of(algorithm: Algorithm) -> u8 {
    Algorithm::ALL
        .iter()
        .position(|known| *known == algorithm)
        .map_or(0, |place| place as u8 + 1)
}

/// Packs a page. With names of at most 1,024 bytes and pages of 1,000 entries, offsets are far below 4 GiB.
pub fn pack_page(page: &ListPage) -> Vec<u8> {
    let mut names: Vec<u8> = Vec::new();
    let mut place = |name: &[u8]| {
        let offset = names.len() as u32;
        names.extend_from_slice(name);
        offset
    };
    let mut buffer = Vec::with_capacity(16 + 45 * page.rows.len() + 8 * page.prefixes.len());
    buffer.extend_from_slice(&(page.rows.len() as u32).to_le_bytes());
    buffer.extend_from_slice(&(page.prefixes.len() as u32).to_le_bytes());
    let next = page.next.as_deref();
    buffer.extend_from_slice(&place(next.unwrap_or_default()).to_le_bytes());
    buffer.extend_from_slice(&next.map_or(NO_NEXT, |name| name.len() as u32).to_le_bytes());
    for row in &page.rows {
        buffer.extend_from_slice(&place(&row.key).to_le_bytes());
        buffer.extend_from_slice(&(row.key.len() as u16).to_le_bytes());
        buffer.extend_from_slice(&row.etag_parts.to_le_bytes());
        buffer.extend_from_slice(&row.size.to_le_bytes());
        buffer.extend_from_slice(&row.last_modified_ms.to_le_bytes());
        buffer.extend_from_slice(&row.etag);
        buffer.extend_from_slice(
            &row.checksum
                .map_or([0, 0], |kind| [place_of(kind.algorithm), kind.composite.into()]),
        );
        let class = row.storage_class.as_deref().unwrap_or_default();
        place(class.as_bytes());
        buffer.push(class.len() as u8);
        let initiator = row.initiator.as_deref().unwrap_or_default();
        place(initiator.as_bytes());
        buffer.extend_from_slice(&(initiator.len() as u16).to_le_bytes());
    }
    for prefix in &page.prefixes {
        buffer.extend_from_slice(&place(prefix).to_le_bytes());
        buffer.extend_from_slice(&(prefix.len() as u32).to_le_bytes());
    }
    buffer.extend_from_slice(&names);
    buffer
}

#[cfg(test)]
mod tests {
    use super::pack_page;
    use openlake_checksum::Algorithm;
    use openlake_object::{ChecksumKind, ListPage, ListRow};

    #[test]
    fn a_page_packs_to_the_bytes_that_the_reader_expects() {
        let row = ListRow {
            key: "a/é".into(),
            size: 5,
            etag: [7; 16],
            etag_parts: 3,
            last_modified_ms: 1_700_000_000_000,
            checksum: Some(ChecksumKind {
                algorithm: Algorithm::Crc32c,
                composite: true,
            }),
            storage_class: Some("SNOW".to_owned()),
            initiator: None,
        };
        let page = ListPage {
            rows: vec![row],
            prefixes: vec!["b/".into()],
            next: Some("b/".into()),
        };
        let hex: String = pack_page(&page).iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(
            hex,
            "01000000010000000000000002000000\
             02000000040003000500000000000000\
             0068e5cf8b010000070707070707070707070707070707070201040000\
             0a00000002000000\
             622f612fc3a9534e4f57622f"
        );
    }
}
