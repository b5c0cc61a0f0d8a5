//! Opens the body of an object: for a response, for a client's memory region, or for a copy.

use crate::error::{Pending, StoreError};
use crate::metadata::info::ObjectInfo;
use crate::metadata::link_mark::is_stub;
use crate::metadata::version_id::VersionId;
use crate::set::bucket_view::BucketView;
use crate::set::redirect::following;
use crate::store::get::{self, Opened};
use crate::store::object_body::ObjectBody;
use crate::store::read_request::{Purpose, Range};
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
        self.get_for(Purpose::Reply, bucket, key, version, range)
    }
    /// The same for any purpose.
    pub fn get_for<'a>(
        &'a self,
        purpose: Purpose,
        bucket: BucketView,
        key: &'a Bytes,
        version: Option<VersionId>,
        range: Option<Range>,
    ) -> Pending<'a, (ObjectInfo, u64, u64, ObjectBody)> {
        Box::pin(async move {
            self.coordinator.note_client();
            let began = self.coordinator.runtime.now();
            let (head, first, length, body) = self.open(bucket, (key, version), (range, purpose)).await?;
            if is_stub(&head) {
                return Err(StoreError::Unavailable(
                    "read: only a remote has the object's data, and the bucket is not linked".to_owned(),
                ));
            }
            self.coordinator.note_served(began);
            Ok((ObjectInfo::of(&head), first, length, body))
        })
    }
    /// The record and its stored bytes. A stub has none.
    pub(crate) async fn open(
        &self,
        bucket: BucketView,
        (key, version): (&Bytes, Option<VersionId>),
        (range, purpose): (Option<Range>, Purpose),
    ) -> Result<Opened, StoreError> {
        following(async || get::get(&self.coordinator, (object_key(bucket, key), version), bucket, range, purpose).await).await
    }
}
