//! A page of a list, with common prefixes.

use crate::list::walk::Walk;
use crate::shared::Shared;
use bytes::Bytes;
use openlake_drive::{behind_prefix, common_prefix_bytes};
use openlake_io::uptime;
use openlake_object::{ChecksumKind, ListPage, ListRow, Listing, ObjectInfo, STORAGE_CLASS, StoreError};

/// The first key that may be on the page; `None` if nothing can follow.
fn start_of(listing: &Listing) -> Option<Vec<u8>> {
    let after = &listing.after[..];
    if after.is_empty() {
        return Some(Vec::new());
    }
    if common_prefix(listing, after) == Some(after) {
        return behind_prefix(after).map(Vec::from);
    }
    Some([after, b"\0"].concat())
}

fn common_prefix<'key>(listing: &Listing, key: &'key [u8]) -> Option<&'key [u8]> {
    common_prefix_bytes(key, &listing.prefix, &listing.delimiter).map(|bytes| &key[..bytes])
}

/// A page of keys.
pub(crate) fn list(shared: &Shared, listing: &Listing) -> Result<ListPage, StoreError> {
    let mut page = ListPage::default();
    let Some(start) = start_of(listing).filter(|_| listing.limit > 0) else {
        return Ok(page);
    };
    let position = |after: &Bytes| (listing.prefix.clone(), listing.delimiter.to_vec(), after.clone());
    let began = shared.lists.take(&position(&listing.after)).unwrap_or_else(uptime);
    let mut walk = Walk::begin(shared, &listing.prefix, &start, began)?;
    let mut last = None;
    while let Some(key) = walk.next(|key| common_prefix(listing, key).is_some())? {
        if page.rows.len() + page.prefixes.len() == listing.limit {
            page.next = last;
            if let Some(next) = &page.next {
                shared.lists.insert(position(next), began);
            }
            break;
        }
        if let Some(prefix) = common_prefix(listing, &key) {
            let prefix = Bytes::copy_from_slice(prefix);
            last = Some(prefix.clone());
            let behind = behind_prefix(&prefix);
            page.prefixes.push(prefix);
            match behind {
                Some(behind) => walk.skip_to(&behind),
                None => break,
            }
        } else if let Some(info) = walk.describe(&key)? {
            let key = Bytes::from(key);
            last = Some(key.clone());
            page.rows.push(row(key, &info));
        }
    }
    Ok(page)
}

fn row(key: Bytes, info: &ObjectInfo) -> ListRow {
    ListRow {
        key,
        size: info.size,
        etag: info.etag,
        etag_parts: info.etag_parts,
        last_modified_ms: info.last_modified_ms,
        checksum: ChecksumKind::of(&info.metadata.encode()),
        storage_class: info.metadata.get(STORAGE_CLASS).map(str::to_owned),
        initiator: None,
    }
}
