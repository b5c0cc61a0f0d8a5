//! What CopyObject and UploadPartCopy have in common: the source's bytes become the body of a write, and the reply is XML.

use crate::access::object::authorize_source;
use crate::body::copied_body::{CopiedBody, CopiedBytes};
use crate::body::crc_etag::CrcEtag;
use crate::body::expected_digests::CHECKSUM_PREFIX;
use crate::errors::{Failure, code, no_effect};
use crate::message::encoding::base64;
use crate::message::reply::{Content, Reply};
use crate::objects::Objects;
use crate::operations::object_reply::{describe_write, modified_seconds, version_in};
use crate::request::Request;
use crate::request::conditions;
use crate::request::conditions::names_etag;
use crate::request::copy_source::{self, CopySource};
use crate::request::encryption;
use crate::state::ServerState;
use bytes::Bytes;
use openlake_checksum::Algorithm;
use openlake_io::http_date::iso_date;
use openlake_object::{CustomerKey, DataKey, EtagAlgorithm, Metadata, ObjectInfo, Purpose, Range, StoreError};

/// The maximum restarts of a copy whose source is overwritten during the copy.
pub(crate) const RESTARTS: u32 = 8;

/// A source that was opened.
pub(crate) struct Source {
    pub info: ObjectInfo,
    /// How many bytes are copied.
    pub length: u64,
    /// The version ID for the reply, or `None` if the bucket was never versioned.
    version: Option<String>,
}

/// Opens the source, if the request's conditions hold for it. At most `limit` bytes can be copied at once.
pub(crate) async fn open_source<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    source: &CopySource,
    range: Option<Range>,
    limit: u64,
) -> Result<(Source, O::Reader), Failure> {
    let about_source = |error: StoreError| naming(source, error.into());
    let bucket = request.as_seen(state.objects.bucket(&source.bucket).await.map_err(about_source)?);
    let beyond = |size: u64| {
        Failure::argument(
            copy_source::RANGE,
            size.to_string(),
            format!("Range specified is not valid for source object of size: {size}"),
        )
    };
    let customer = encryption::customer_key_of_source(&request.fields)?;
    // Opening a cached source pins and counts it, and opening a stub fetches it.
    if (bucket.cache.is_some() || bucket.imports())
        && let Ok(info) = state.objects.peek(bucket, &source.key, source.version).await
    {
        authorize_source(state, request, source, &info.metadata).await?;
        encryption::must_open(customer.as_ref(), bucket, &source.key, &info)?;
    }
    let has_if_match = names_etag(request.fields.get("x-amz-copy-source-if-match"));
    let opening = state
        .objects
        .get(Purpose::Copy, bucket, &source.key, source.version, range, has_if_match);
    let (info, _, length, mut reader) = match opening.await {
        Err(StoreError::InvalidRange { size }) => return Err(beyond(size)),
        Err(StoreError::IsDeleteMarker(_)) => {
            let message = "The source of a copy request may not specifically refer to a delete marker by version id.";
            return Err(Failure::new(code::InvalidRequest, message));
        }
        opened => opened.map_err(about_source)?,
    };
    authorize_source(state, request, source, &info.metadata).await?;
    encryption::open(customer.as_ref(), bucket, &source.key, &info, &mut reader)?;
    copy_source::evaluate(&request.fields, &info)?;
    if let Some(Range::FromTo(first, last)) = range
        && last - first + 1 != length
    {
        return Err(beyond(info.size));
    }
    if length > limit {
        return Err(Failure::new(
            code::InvalidRequest,
            format!("The specified copy source is larger than the maximum allowable size for a copy source: {limit}"),
        ));
    }
    let version = version_in(bucket, info.version_id);
    Ok((Source { info, length, version }, reader))
}

/// After a write of `body` that ended with `error`: whether the copy can begin again, since its source holds another object by now.
/// Otherwise why it failed.
pub(crate) async fn may_restart<O: Objects>(
    state: &ServerState<O>,
    source: &CopySource,
    read: &Source,
    body: CopiedBody<O::Reader>,
    error: StoreError,
) -> Result<(), Failure> {
    let Some(failure) = body.source_failure else {
        return Err(error.into());
    };
    let Ok(bucket) = state.objects.bucket(&source.bucket).await else {
        return Err(failure.into());
    };
    match state.objects.peek(bucket, &source.key, source.version).await {
        Ok(now) if now.version != read.info.version => Ok(()),
        _ if bucket.cache.is_some() => Err(naming(source, Failure::from(failure).or_cache_miss(bucket))),
        _ => Err(failure.into()),
    }
}

/// A failure of the source. Without these elements, the reply would name the target.
fn naming(source: &CopySource, failure: Failure) -> Failure {
    failure
        .with_element("BucketName", source.bucket.clone())
        .with_element("Key", String::from_utf8_lossy(&source.key).into_owned())
}

/// The end of a copy that began again too often.
pub(crate) fn overwritten_too_often() -> Failure {
    let text = format!("The source of the copy was overwritten {RESTARTS} times while it was copied");
    Failure::new(code::ServiceUnavailable, no_effect(&text))
}

/// The attributes of the object or part that a copy writes.
#[derive(Default)]
pub(crate) struct CopyTarget {
    pub metadata: Metadata,
    pub checksum: Option<Algorithm>,
    pub etag_algorithm: EtagAlgorithm,
    /// Encrypts an object.
    pub data_key: Option<DataKey>,
    /// Comes with a part.
    pub customer_key: Option<CustomerKey>,
}

/// The source's bytes as the body of `target`.
pub(crate) fn body<O: Objects>(state: &ServerState<O>, source: &Source, reader: O::Reader, target: CopyTarget) -> CopiedBody<O::Reader> {
    let (info, length) = (&source.info, source.length);
    let has_crc_etag = CrcEtag::is_etag_of(info);
    let is_plain = (info.etag_parts == 0 || has_crc_etag) && length == info.size;
    let digest = (is_plain && !info.metadata.has_opaque_etag() && !info.has_remote_etag()).then_some(info.etag);
    let md5 = digest.filter(|_| !has_crc_etag);
    let known_checksums = || {
        let md5 = md5.map(|md5| (Algorithm::Md5.header_name().to_owned(), base64(&md5)));
        info.metadata.pairs.iter().cloned().chain(md5).collect()
    };
    let bytes = CopiedBytes {
        length,
        etag_algorithm: target.etag_algorithm,
        etag: digest.filter(|_| info.etag_parts == target.etag_algorithm.parts()),
        checksum: target.checksum,
        known_checksums: if is_plain { known_checksums() } else { Vec::new() },
        metadata: target.metadata,
        data_key: target.data_key,
        customer_key: target.customer_key,
        digester: &state.digester,
    };
    CopiedBody::new(reader, bytes)
}

/// The algorithm of a stored checksum.
pub(crate) fn algorithm_of(metadata: &Metadata) -> Option<Algorithm> {
    metadata.pairs.iter().find_map(|(name, _)| Algorithm::from_header(name))
}

/// The reply to a copy: time, ETag and checksum of what was stored, and both versions.
pub(crate) fn result<R>(element: &str, request: &Request<'_>, source: &Source, stored: &ObjectInfo) -> Reply<R> {
    let mut xml = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<{element} xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><LastModified>{}</LastModified><ETag>&quot;{}&quot;</ETag>",
        iso_date(modified_seconds(stored)),
        conditions::etag(stored),
    );
    for (name, value) in &stored.metadata.pairs {
        if let Some(algorithm) = Algorithm::from_header(name).filter(|_| name.starts_with(CHECKSUM_PREFIX)) {
            let algorithm = algorithm.name();
            xml.push_str(&format!(
                "<Checksum{algorithm}>{value}</Checksum{algorithm}><ChecksumType>FULL_OBJECT</ChecksumType>"
            ));
        }
    }
    xml.push_str(&format!("</{element}>"));
    let mut reply = Reply::new(200);
    (reply.object_bytes, reply.source_bytes) = (Some(stored.size), Some(source.info.size));
    reply.header("content-type", "application/xml");
    if let Some(version) = &source.version {
        reply.header("x-amz-copy-source-version-id", version);
    }
    encryption::add_headers_of_new(&mut reply, &stored.metadata, &request.fields);
    describe_write(&mut reply, stored);
    reply.with(Content::Bytes(Bytes::from(xml)))
}
