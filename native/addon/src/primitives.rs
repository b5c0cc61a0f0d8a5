//! The store operations that the control plane calls. Each looks up its bucket by name.

use crate::cache::{RawCache, read_limits};
use crate::list_page::pack_page;
use crate::queue::{Failure, Found, Payload, RawDeletion};
use bytes::Bytes;
use openlake_node::Serving;
use openlake_object::{
    AskedLock, BucketQuery, BucketView, CompletePart, Condition, ENCRYPTION_REPLY_HEADERS, ExpectedChecksum, INITIATOR, LEGAL_HOLD,
    Listing, METADATA_BYTES, Metadata, ObjectInfo, PartRange, PutTarget, StoreError, VersionId, Versioning,
};

/// How a call ends.
pub type Outcome = Result<Payload, Failure>;

/// What to list; [`openlake_object::Store::list`] explains it.
pub struct ListQuery {
    pub bucket: String,
    pub listing: Listing,
}

/// An upload and its key.
pub struct UploadPlace {
    pub bucket: String,
    pub key: Bytes,
    pub upload: [u8; 16],
}

/// Joins the cluster, for all cores.
pub async fn join(serving: Serving, cluster: [u8; 16], bootstrap: bool) -> Outcome {
    serving.storage.join(cluster, bootstrap).await?;
    Ok(Payload::Nothing)
}

/// One packed page of keys.
pub async fn list_objects(serving: Serving, query: ListQuery) -> Outcome {
    let bucket = serving.storage.bucket(&query.bucket).await?;
    let page = serving.storage.list(bucket, query.listing).await?;
    Ok(Payload::Page(pack_page(&page)))
}

/// An object, or one version of it.
pub struct ObjectPlace {
    pub bucket: String,
    pub key: Bytes,
    /// `None`: the current version.
    pub version: Option<VersionId>,
}

/// An object's metadata.
pub async fn head_object(serving: Serving, place: ObjectPlace) -> Outcome {
    let bucket = serving.storage.bucket(&place.bucket).await?;
    let info = serving.storage.peek(bucket, &place.key, place.version).await?;
    Ok(Payload::Head(found_in(bucket, info)))
}

/// Adds the version ID for responses, unless the bucket is unversioned.
fn found_in(bucket: BucketView, info: ObjectInfo) -> Found {
    let version = (bucket.versioning != Versioning::Off).then(|| info.version_id.to_string());
    Found { info, version }
}

/// Deletes an object. Without a condition this succeeds too if there is none.
pub async fn delete_object(serving: Serving, bucket: String, key: Bytes, condition: Condition) -> Outcome {
    let bucket = serving.storage.bucket(&bucket).await?;
    let marker = serving.storage.delete(PutTarget { bucket, key, condition }).await?;
    Ok(Payload::Deleted(RawDeletion {
        is_marker: marker.is_some(),
        version: marker.map(|marker| marker.to_string()),
    }))
}

/// Fails if the bucket does not exist.
pub async fn head_bucket(serving: Serving, bucket: String) -> Outcome {
    let view = serving.storage.bucket(&bucket).await?;
    Ok(Payload::BucketId(view.id))
}

/// Creates a bucket; `PreconditionFailed` if it exists.
pub async fn create_bucket(serving: Serving, bucket: String) -> Outcome {
    serving.storage.create_bucket(&bucket).await?;
    Ok(Payload::Nothing)
}

/// Creates a cache bucket; `PreconditionFailed` if the name is taken.
pub async fn create_cache_bucket(serving: Serving, bucket: String, cache: RawCache) -> Outcome {
    serving.storage.create_cache_bucket(&bucket, read_limits(&cache)?).await?;
    Ok(Payload::Nothing)
}

/// Replaces the limits of a cache bucket.
pub async fn resize_cache(serving: Serving, bucket: String, cache: RawCache) -> Outcome {
    serving.storage.resize_cache(&bucket, read_limits(&cache)?).await?;
    Ok(Payload::Nothing)
}

/// Deletes a bucket; false if it is not empty.
pub async fn delete_bucket(serving: Serving, bucket: String) -> Outcome {
    Ok(Payload::Flag(serving.storage.delete_bucket(&bucket).await?))
}

/// A page of buckets.
pub async fn list_buckets(serving: Serving, query: BucketQuery) -> Outcome {
    let buckets = serving.storage.list_buckets(&query).await?;
    Ok(Payload::Buckets(
        buckets.into_iter().map(|(name, _view, created_ms)| (name, created_ms)).collect(),
    ))
}

/// The usage of one bucket, or of all.
pub async fn usage(serving: Serving, bucket: Option<String>) -> Outcome {
    let (buckets, missing_sets) = serving.storage.report(bucket.as_deref()).await?;
    Ok(Payload::Usage(buckets, missing_sets))
}

/// A setting of a bucket, or nothing where it has none of this name.
pub async fn read_bucket_settings(serving: Serving, bucket: String, name: String, is_applied: bool) -> Outcome {
    let settings = serving.storage.read_bucket_settings(&bucket, &name, is_applied).await?;
    Ok(settings.map_or(Payload::Nothing, Payload::Settings))
}

/// Replaces a setting of a bucket, or removes it if there is no text.
pub async fn write_bucket_settings(serving: Serving, bucket: String, name: String, text: Option<String>, condition: Condition) -> Outcome {
    let text = text.map(Bytes::from);
    serving.storage.write_bucket_settings(&bucket, &name, text, condition).await?;
    Ok(Payload::Nothing)
}

/// Both lists are key, value, key, value, ...
#[napi_derive::napi(object)]
pub struct RawTagChange {
    pub tags: Vec<String>,
    /// If given, the change fails with PreconditionFailed unless the object has exactly these.
    pub expected: Option<Vec<String>>,
}

/// Replaces the tags of an object.
pub async fn replace_tags(serving: Serving, place: ObjectPlace, RawTagChange { tags, expected }: RawTagChange) -> Outcome {
    let bucket = serving.storage.bucket(&place.bucket).await?;
    let change = |metadata: &mut Metadata| {
        let current = metadata.tags().flat_map(|(key, value)| [key, value]);
        if expected.as_ref().is_some_and(|expected| !current.eq(expected)) {
            return Err(StoreError::PreconditionFailed);
        }
        metadata.set_tags(tags.as_chunks::<2>().0.iter().map(|pair| (pair[0].as_str(), pair[1].as_str())));
        Ok(())
    };
    let info = serving.storage.change_metadata(bucket, &place.key, place.version, &change).await?;
    Ok(Payload::Head(found_in(bucket, info)))
}

/// An object's metadata and parts.
pub async fn object_parts(serving: Serving, place: ObjectPlace, range: PartRange) -> Outcome {
    let bucket = serving.storage.bucket(&place.bucket).await?;
    let (info, parts, count) = serving.storage.object_parts(bucket, &place.key, place.version, range).await?;
    Ok(Payload::ObjectParts(found_in(bucket, info), parts, count))
}

/// Creates a multipart upload with the metadata in `headers`. `checksum`: the requested algorithm and type, as further metadata.
pub async fn create_upload(
    serving: Serving,
    name: String,
    key: Bytes,
    headers: Vec<(String, String)>,
    checksum: Vec<(String, String)>,
) -> Outcome {
    let bucket = serving.storage.bucket(&name).await?;
    let refuse = |(code, message)| Failure::new(code, message);
    let mut metadata = openlake_http::read_attributes(&headers).map_err(refuse)?;
    let encryption = openlake_http::read_encryption(&headers).map_err(refuse)?;
    let asked = openlake_http::read_lock(&headers).map_err(refuse)?;
    if asked != AskedLock::default() {
        let mut lock = serving.storage.lock_of_new(&name, bucket, asked).await?;
        // The bucket's default retention counts from when the upload is completed.
        lock.retain(|(name, _)| asked.retention.is_some() || name == LEGAL_HOLD);
        metadata.pairs.extend(lock);
    }
    metadata.pairs.extend(checksum);
    let initiator = headers.iter().find(|(name, _)| name == INITIATOR);
    // The upload's record has no room for it in addition to metadata of the maximum size.
    let has_room = |(name, value): &&(String, String)| metadata.encode().len() + name.len() + value.len() <= METADATA_BYTES;
    let initiator = initiator.filter(has_room).cloned();
    metadata.pairs.extend(initiator);
    let new_encryption = serving.storage.encryption_of_new((&name, bucket), &key, encryption).await?;
    metadata.pairs.extend(new_encryption.into_iter().flat_map(|new| new.pairs));
    let header = |name: &str| Some((name.to_owned(), metadata.get(name)?.to_owned()));
    let encryption = ENCRYPTION_REPLY_HEADERS.into_iter().filter_map(header).collect();
    let upload = serving.storage.create_upload(bucket, &key, metadata).await?;
    Ok(Payload::Upload(upload, encryption))
}

/// One packed page of unfinished uploads.
pub async fn list_uploads(serving: Serving, query: ListQuery) -> Outcome {
    let bucket = serving.storage.bucket(&query.bucket).await?;
    let page = serving.storage.list_uploads(bucket, query.listing).await?;
    Ok(Payload::Page(pack_page(&page)))
}

/// Parts of an open upload.
pub async fn list_parts(serving: Serving, place: UploadPlace, range: PartRange) -> Outcome {
    let bucket = serving.storage.bucket(&place.bucket).await?;
    Ok(Payload::Parts(
        serving.storage.list_parts(bucket, &place.key, place.upload, range).await?,
    ))
}

/// The preconditions of CompleteMultipartUpload: on the existing object, and the checksum (header name, value) of the new one.
pub struct CompleteTerms {
    pub condition: Condition,
    pub checksum: Option<(String, String)>,
}

/// Completes a multipart upload.
pub async fn complete_upload(serving: Serving, place: UploadPlace, parts: Vec<CompletePart>, terms: CompleteTerms) -> Outcome {
    let target = PutTarget {
        bucket: serving.storage.bucket(&place.bucket).await?,
        key: place.key,
        condition: terms.condition,
    };
    let lock = serving.storage.lock_of_new(&place.bucket, target.bucket, AskedLock::default());
    let lock = lock.await?;
    let expected = terms.checksum.as_ref().map(|(name, value)| ExpectedChecksum { name, value });
    let info = serving
        .storage
        .complete_upload_expecting(target, place.upload, &parts, expected, &lock)
        .await?;
    // As in S3, the response omits the version ID `null`.
    let version = (info.version_id != VersionId::Null).then(|| info.version_id.to_string());
    Ok(Payload::Head(Found { info, version }))
}

/// Aborts an upload.
pub async fn abort_upload(serving: Serving, place: UploadPlace) -> Outcome {
    let bucket = serving.storage.bucket(&place.bucket).await?;
    serving.storage.abort_upload(bucket, &place.key, place.upload).await?;
    Ok(Payload::Nothing)
}
