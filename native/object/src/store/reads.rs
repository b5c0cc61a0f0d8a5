//! Opens the body of an object: for a response, for a client's memory region, or for a copy.

use crate::error::{Pending, StoreError};
use crate::metadata::info::ObjectInfo;
use crate::metadata::version_id::VersionId;
use crate::set::bucket_view::BucketView;
use crate::set::redirect::following;
use crate::store::get::{self, Purpose, Range};
use crate::store::object_body::ObjectBody;
use crate::store::{Store, object_key};
use bytes::Bytes;

impl Store {
    /// Reads an object, or a range of it: the version named, or the newest one. Also returns the range as (first, length).
    pub fn get<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        version: Option<VersionId>,
        range: Option<Range>,
    ) -> Pending<'a, (ObjectInfo, u64, u64, ObjectBody)> {
        Box::pin(self.read(bucket, (key, version), range, Purpose::Reply))
    }
    /// The same for a body that is read with [`ObjectBody::next_into`]. If the version is overwritten, even its first read may fail.
    pub fn get_to_region<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        version: Option<VersionId>,
        range: Option<Range>,
    ) -> Pending<'a, (ObjectInfo, u64, u64, ObjectBody)> {
        Box::pin(self.read(bucket, (key, version), range, Purpose::Region))
    }
    /// The same for a body that is stored again at once. Its [`crate::Body::brings_memory`] must be true.
    pub fn get_to_copy<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        version: Option<VersionId>,
        range: Option<Range>,
    ) -> Pending<'a, (ObjectInfo, u64, u64, ObjectBody)> {
        Box::pin(self.read(bucket, (key, version), range, Purpose::Copy))
    }
    async fn read(
        &self,
        bucket: BucketView,
        (key, version): (&Bytes, Option<VersionId>),
        range: Option<Range>,
        purpose: Purpose,
    ) -> Result<(ObjectInfo, u64, u64, ObjectBody), StoreError> {
        self.coordinator.note_client();
        let began = self.coordinator.runtime.now();
        let (head, first, length, body) = following(async || {
            let object = (object_key(bucket, key), version);
            get::get(&self.coordinator, object, bucket, range, purpose).await
        })
        .await?;
        self.coordinator.note_served(began);
        Ok((ObjectInfo::of(&head), first, length, body))
    }
}
