//! Pages of a bucket's open uploads, in order of key and upload id, with common prefixes as for objects.
//!
//! Records of ended uploads remain among them until they are swept. A page that would skip very many of them ends early.

use crate::body::checksum_kind::ChecksumKind;
use crate::error::StoreError;
use crate::list::page::{ListPage, ListRow, Listing, Walk, common_prefix, walk};
use crate::list::set_cursor::after;
use crate::metadata::link_mark::is_fetched;
use crate::metadata::{INITIATOR, STORAGE_CLASS, value_of};
use crate::multipart::part::upload_name;
use crate::multipart::record::{Upload, UploadState};
use crate::set::bucket_view::BucketView;
use crate::set::coordinator::Coordinator;
use bytes::{BufMut, Bytes, BytesMut};
use openlake_drive::{Head, Shows, Space, behind_prefix};
use std::rc::Rc;

/// No upload is older when its record is written.
const LONGEST_MS: u64 = 366 * 24 * 3600 * 1000;
/// In place of an upload's id: all uploads of a key, or under a prefix. No upload has this id.
const NO_ID: [u8; 16] = [0; 16];

/// The page behind [`crate::Store::list_uploads`]. `listing.after` is the `next` of the page before.
pub(crate) async fn list_uploads(coordinator: &Rc<Coordinator>, bucket: BucketView, listing: &Listing) -> Result<ListPage, StoreError> {
    let rows = Walk {
        space: Space::Upload,
        start: start_of(listing),
        wanted: Some(&|head| is_in_progress(head) && !is_fetched(head)),
        shows: Shows::Objects,
    };
    let page = walk(coordinator, bucket, listing, &rows).await?;
    let next = page.next.map(|name| match page.prefixes.last() {
        Some(prefix) if *prefix == name => place(prefix, NO_ID),
        _ => name,
    });
    let row = |(name, head): (Bytes, Head)| {
        let (key, upload) = split(&name)?;
        Some(ListRow {
            key,
            size: 0,
            etag: upload,
            etag_parts: 0,
            last_modified_ms: begun_ms(upload, &head),
            checksum: ChecksumKind::of(&head.metadata),
            storage_class: value_of(&head.metadata, STORAGE_CLASS).map(str::to_owned),
            initiator: value_of(&head.metadata, INITIATOR).map(str::to_owned),
        })
    };
    Ok(ListPage {
        rows: page.rows.into_iter().filter_map(row).collect(),
        prefixes: page.prefixes,
        next,
    })
}

/// Where a page ends: after an upload, or, without its id, after all of a key or prefix.
fn place(key: &[u8], upload: [u8; 16]) -> Bytes {
    upload_name(key, upload).freeze()
}

/// Key and upload id of a record's name, or of a page's end.
fn split(name: &Bytes) -> Option<(Bytes, [u8; 16])> {
    let at = name.len().checked_sub(Space::Upload.suffix_bytes())?;
    let upload = name.get(at + 1..)?;
    Some((name.slice(..at), upload.try_into().ok()?))
}

/// Where the page starts; `None` if nothing can follow.
pub fn start_of(listing: &Listing) -> Option<Bytes> {
    let Some((key, upload)) = split(&listing.after) else {
        return Some(listing.prefix.clone());
    };
    if upload != NO_ID {
        return Some(after(&listing.after));
    }
    if common_prefix(&key, &listing.prefix, &listing.delimiter).is_some_and(|prefix| prefix == key) {
        return behind_prefix(&key);
    }
    let mut behind = BytesMut::from(&key[..]);
    behind.put_u8(1);
    Some(behind.freeze())
}

/// Whether the record is that of an upload which was neither completed nor aborted.
pub(crate) fn is_in_progress(head: &Head) -> bool {
    let state = Upload::of_head(head).map(|upload| upload.state);
    matches!(
        state,
        Ok(UploadState::Open | UploadState::Completing { .. } | UploadState::Aborting { .. })
    )
}

/// When the upload began, from its id: the record is rewritten when a part is replaced, and by a Complete or Abort. For the fully random
/// ids of older releases, the record's time is used.
pub(crate) fn begun_ms(upload: [u8; 16], head: &Head) -> u64 {
    let by_id = upload.iter().take(6).fold(0, |time, byte| time << 8 | u64::from(*byte));
    let written = head.origin.time_ms();
    if (written.saturating_sub(LONGEST_MS)..=written).contains(&by_id) {
        by_id
    } else {
        written
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_continues_after_an_upload_a_key_or_a_prefix() {
        let start = |after: Bytes| start_of(&Listing::new(b"", b"/", &after, 1));
        assert_eq!(start(Bytes::new()).as_deref(), Some(&b""[..]));
        let upload = place(b"a", [7; 16]);
        assert_eq!(start(upload.clone()), Some(after(&upload)));
        let all_of_a = start(place(b"a", NO_ID)).expect("a start");
        assert!(place(b"a", [255; 16]) < all_of_a && all_of_a < place(b"a!", [1; 16]));
        assert_eq!(start(place(b"a/", NO_ID)).as_deref(), Some(&b"a0"[..]));
    }
}
