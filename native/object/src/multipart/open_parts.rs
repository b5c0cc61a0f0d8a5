//! Counts the bytes of a bucket's open uploads. Drives include the parts of deleted objects until those are removed.

use crate::error::StoreError;
use crate::list::page::Listing;
use crate::multipart::list_uploads::list_uploads;
use crate::multipart::upload::UploadId;
use crate::set::bucket_view::BucketView;
use crate::set::coordinator::Coordinator;
use crate::set::destination::Destination;
use crate::set::redirect::following;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_drive::{Key, Space};
use std::rc::Rc;

/// A write waits for the count, so counting stops beyond this many pages of upload records, or this many open uploads.
const MAX_PAGES: usize = 3;
const MAX_UPLOADS: usize = 1000;
/// Uploads whose parts are listed at once.
const AT_ONCE: usize = 16;

/// The sum of their parts, the newest copy of each. `None`: there are too many uploads, or drives do not answer.
pub(crate) async fn open_part_bytes(coordinator: &Rc<Coordinator>, bucket: BucketView) -> Option<u64> {
    let (mut after, mut open) = (Some(Bytes::new()), Vec::new());
    for _ in 0..MAX_PAGES {
        let Some(start) = after.as_ref().filter(|_| open.len() < MAX_UPLOADS) else {
            break;
        };
        let listing = Listing::new(b"", b"", start, MAX_UPLOADS);
        let page = list_uploads(coordinator, bucket, &listing).await.ok()?;
        open.extend(page.rows);
        after = page.next;
    }
    if after.is_some() {
        return None;
    }
    let listings = stream::iter(&open).map(|row| async move {
        let object = Key::new(bucket.id, Space::Object, row.key.clone());
        let parts = following(async || {
            let upload = UploadId {
                coordinator,
                destination: Destination::home_of(coordinator, &object)?,
                bucket: bucket.id,
                terms: None,
                object: &row.key,
                upload: row.etag,
                versioning: bucket.versioning,
            };
            upload.parts().await
        })
        .await?;
        let numbers = parts.chunk_by(|(one, _), (other, _)| one.number == other.number);
        let newest = numbers.filter_map(|copies| copies.iter().max_by_key(|(part, _)| part.origin));
        Ok::<u64, StoreError>(newest.map(|(part, _)| part.size).sum())
    });
    let sizes: Vec<u64> = listings.buffer_unordered(AT_ONCE).try_collect().await.ok()?;
    Some(sizes.into_iter().sum())
}
