//! Multipart uploads.

use crate::admission::{Intent, prepare_blind_write};
use crate::body::stream::Body;
use crate::bucket::quota_ledger::Amount;
use crate::commit::condition::Condition;
use crate::error::Pending;
use crate::list::page::{ListPage, Listing};
use crate::metadata::Metadata;
use crate::metadata::info::ObjectInfo;
use crate::metadata::version_id::VersionId;
use crate::multipart::evictable::with_check;
use crate::multipart::finished::ExpectedChecksum;
use crate::multipart::list_uploads;
use crate::multipart::part::{CompletePart, PartList, PartRange};
use crate::multipart::upload::{UploadInfo, new_upload_id};
use crate::set::bucket_view::BucketView;
use crate::set::redirect::{across_layouts, following};
use crate::store::{PutTarget, Store, check_key, info_of_label, object_key};
use bytes::Bytes;

impl Store {
    /// Creates an upload and returns its id. `metadata` is for the completed object.
    pub fn create_upload<'a>(&'a self, bucket: BucketView, key: &'a Bytes, metadata: Metadata) -> Pending<'a, [u8; 16]> {
        Box::pin(async move {
            check_key(key)?;
            // An open upload counts as an object, because its Complete is never refused.
            let _admission = self.quotas.admit(bucket, Amount::of_object(0)).await?;
            let mut upload = new_upload_id(&self.coordinator);
            if bucket.properties().evicts {
                upload = with_check(upload, bucket.id, key);
            }
            prepare_blind_write(&self.coordinator, &object_key(bucket, key), bucket.terms()).await;
            following(async || {
                self.upload(bucket, key, upload, Intent::Write)
                    .await?
                    .create(metadata.clone())
                    .await
            })
            .await?;
            Ok(upload)
        })
    }
    /// Stores a part. If several are sent with one number, the last one counts.
    pub fn put_part<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        upload: [u8; 16],
        number: u16,
        body: &'a mut dyn Body,
    ) -> Pending<'a, ObjectInfo> {
        Box::pin(async move {
            self.coordinator.note_client();
            let size = body.length();
            let _admission = self.quotas.admit(bucket, Amount::of_part(size)).await?;
            let id = self.upload(bucket, key, upload, Intent::Write).await?;
            let (origin, label) = id.put_part(number, body).await?;
            Ok(info_of_label(
                &label,
                size,
                origin,
                VersionId::Null,
                id.destination.target.outcome(),
            ))
        })
    }
    /// An upload without its parts. It may have been completed. In a cache bucket, this evicts an upload whose home does not answer.
    pub fn head_upload<'a>(&'a self, bucket: BucketView, key: &'a Bytes, upload: [u8; 16]) -> Pending<'a, UploadInfo> {
        Box::pin(following(async move || {
            self.upload(bucket, key, upload, Intent::Write).await?.info_of_upload().await
        }))
    }
    /// The same without any effect on a cache: for a decision about a request, which may yet be refused.
    pub fn peek_upload<'a>(&'a self, bucket: BucketView, key: &'a Bytes, upload: [u8; 16]) -> Pending<'a, UploadInfo> {
        Box::pin(following(async move || {
            self.upload(bucket, key, upload, Intent::Read).await?.peek().await
        }))
    }
    /// Parts of an open upload, by number.
    pub fn list_parts<'a>(&'a self, bucket: BucketView, key: &'a Bytes, upload: [u8; 16], range: PartRange) -> Pending<'a, PartList> {
        Box::pin(following(async move || {
            self.upload(bucket, key, upload, Intent::Read).await?.list_parts(range).await
        }))
    }
    /// A page of a bucket's open uploads. A row has the upload's id as ETag, and the time when it began. `after` (exclusive) and the page's
    /// `next` are a key or common prefix, a zero byte, and 16 bytes: an upload's id, or zeros for all of them.
    pub fn list_uploads(&self, bucket: BucketView, listing: Listing) -> Pending<'_, ListPage> {
        Box::pin(async move {
            let coordinator = &self.coordinator;
            across_layouts(coordinator, async || {
                list_uploads::list_uploads(coordinator, bucket, &listing).await
            })
            .await
        })
    }
    /// Completes an upload. Repeating it gives the same answer.
    pub fn complete_upload<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        upload: [u8; 16],
        parts: &'a [CompletePart],
        condition: Condition,
    ) -> Pending<'a, ObjectInfo> {
        let key = key.clone();
        self.complete_upload_expecting(PutTarget { bucket, key, condition }, upload, parts, None, &[])
    }
    /// The same if the whole object has the checksum `expected`. Otherwise `Body` with BadDigest. `lock`:
    /// what [`Store::lock_of_new`] returns for a version without a lock of its own.
    pub fn complete_upload_expecting<'a>(
        &'a self,
        target: PutTarget,
        upload: [u8; 16],
        parts: &'a [CompletePart],
        expected: Option<ExpectedChecksum<'a>>,
        lock: &'a [(String, String)],
    ) -> Pending<'a, ObjectInfo> {
        Box::pin(following(async move || {
            let id = self.upload(target.bucket, &target.key, upload, Intent::Write).await?;
            id.complete(parts, &target.condition, expected, lock).await
        }))
    }
    /// Aborts an upload. If a Complete comes at the same time, one of them wins.
    pub fn abort_upload<'a>(&'a self, bucket: BucketView, key: &'a Bytes, upload: [u8; 16]) -> Pending<'a, ()> {
        Box::pin(following(async move || {
            self.upload(bucket, key, upload, Intent::Write).await?.abort().await
        }))
    }
}
