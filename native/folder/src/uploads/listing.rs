//! Pages of uploads in progress.

use crate::shared::Shared;
use crate::uploads::upload::uploads;
use bytes::Bytes;
use openlake_drive::common_prefix_bytes;
use openlake_object::{ChecksumKind, ListPage, ListRow, Listing, STORAGE_CLASS, StoreError, start_of_uploads};

/// In place of an upload's id: all uploads of a key, or under a prefix.
const NO_ID: [u8; 16] = [0; 16];

/// A page of uploads, as [`openlake_object::Store::list_uploads`] gives it.
pub(crate) fn list_uploads(shared: &Shared, listing: &Listing) -> Result<ListPage, StoreError> {
    let Listing {
        prefix,
        delimiter,
        after,
        limit,
    } = listing;
    let mut uploads: Vec<_> = uploads(shared)?
        .into_iter()
        .map(|(id, upload)| (place(&upload.key, id), id, upload))
        .collect();
    uploads.sort_by(|one, other| one.0.cmp(&other.0));
    let mut page = ListPage::default();
    let Some(start) = start_of_uploads(listing) else { return Ok(page) };
    let mut last = after.clone();
    for (name, id, upload) in uploads {
        if name < start || !upload.key.starts_with(prefix) {
            continue;
        }
        let common = common_prefix_bytes(&upload.key, prefix, delimiter).map(|bytes| upload.key.slice(..bytes));
        if common.is_some() && common.as_ref() == page.prefixes.last() {
            continue;
        }
        if page.rows.len() + page.prefixes.len() == *limit {
            page.next = Some(last);
            break;
        }
        if let Some(common) = common {
            last = place(&common, NO_ID);
            page.prefixes.push(common);
            continue;
        }
        last = name;
        page.rows.push(ListRow {
            key: upload.key,
            size: 0,
            etag: id,
            etag_parts: 0,
            last_modified_ms: upload.begun_ms,
            checksum: ChecksumKind::of(&upload.metadata.encode()),
            storage_class: upload.metadata.get(STORAGE_CLASS).map(str::to_owned),
            initiator: None,
        });
    }
    Ok(page)
}

fn place(key: &[u8], id: [u8; 16]) -> Bytes {
    [key, b"\0", &id].concat().into()
}
