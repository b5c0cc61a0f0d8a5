//! Packs a page of versions: a page of keys, followed by the versions. `node/engine/version-page.ts` reads it.
//!
//! ```text
//! page of keys (list_page.rs)
//! each row, 17 bytes:   flags u8 (1: the newest version, 2: a delete marker, 4: its id is `null`) | id 16 bytes
//! ```
//!
//! The next page starts after the last version of this one or, if it has none, at the marker in the page of keys.
//! The id of `null` is zeros, except in the last row: there it may be the version marker of the next page.

use crate::list_page::pack_page;
use openlake_object::{ListPage, VersionId, VersionPage, VersionRow};

const NEWEST: u8 = 1;
const MARKER: u8 = 2;
const NULL: u8 = 4;

/// Packs a page.
pub fn pack_versions(page: VersionPage) -> Vec<u8> {
    let mut versions: Vec<u8> = page.rows.iter().flat_map(pack_version).collect();
    if let Some(VersionId::Named(marker)) = page.next.as_ref().and_then(|next| next.version)
        && let Some(last_id) = versions.last_chunk_mut()
    {
        *last_id = marker.to_bytes();
    }
    let mut buffer = pack_page(&ListPage {
        rows: page.rows.into_iter().map(|version| version.row).collect(),
        prefixes: page.prefixes,
        next: page.next.map(|next| next.key),
    });
    buffer.extend_from_slice(&versions);
    buffer
}

fn pack_version(version: &VersionRow) -> [u8; 17] {
    let (null, id) = match version.version {
        VersionId::Null => (NULL, [0; 16]),
        VersionId::Named(ballot) => (0, ballot.to_bytes()),
    };
    let newest = if version.is_newest { NEWEST } else { 0 };
    let marker = if version.is_marker { MARKER } else { 0 };
    let mut packed = [newest | marker | null; 17];
    if let Some(place) = packed.last_chunk_mut() {
        *place = id;
    }
    packed
}

#[cfg(test)]
mod tests {
    use super::pack_versions;
    use openlake_object::{ListRow, VersionPage, VersionRow};

    #[test]
    fn versions_follow_their_rows_as_the_reader_expects() {
        let row = ListRow {
            key: "k".into(),
            size: 0,
            etag: [0; 16],
            etag_parts: 0,
            last_modified_ms: 0,
            checksum: None,
            storage_class: None,
            initiator: None,
        };
        let versions = [("000102030405060708090a0b0c0d0e0f", true, true), ("null", false, false)];
        let rows = versions.map(|(id, is_newest, is_marker)| VersionRow {
            row: row.clone(),
            version: id.parse().expect("an id"),
            is_newest,
            is_marker,
        });
        let page = VersionPage {
            rows: rows.into(),
            ..VersionPage::default()
        };
        let packed = pack_versions(page);
        let hex: String = packed[packed.len() - 34..].iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, "03000102030405060708090a0b0c0d0e0f0400000000000000000000000000000000");
    }
}
