//! GetObject and HeadObject.

use crate::access::object::{authorize_read, needs_screening, screen_read};
use crate::errors::Failure;
use crate::message::reply::{Content, Reply};
use crate::objects::{ObjectReader, Objects};
use crate::operations::get_part::{get_part, head_part};
use crate::operations::lifecycle_headers::with_expiration;
use crate::operations::object_reply::{
    evaluate_conditions, modified_seconds, object_head, wants_checksum, with_body, with_length_only, with_maps,
};
use crate::request::Request;
use crate::request::conditions::{self, Outcome};
use crate::request::encryption;
use crate::request::range;
use crate::state::ServerState;
use crate::transport::stream::Client;
use bytes::Bytes;
use openlake_object::{BucketView, ByteSpan, ObjectInfo, Purpose, Range, StoreError};

/// GetObject: the object or one range of it, under the conditions of RFC 9110.
pub(crate) fn get_object<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    part: Option<u16>,
    client: Client,
) -> impl Future<Output = Result<Reply<O::Reader>, Failure>> {
    let purpose = if part.is_none() { request.read_purpose() } else { Purpose::Reply };
    get_object_by(state, request, part, (purpose, client))
}

/// GetObject, with the body opened for this purpose.
pub(crate) async fn get_object_by<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    part: Option<u16>,
    (purpose, client): (Purpose, Client),
) -> Result<Reply<O::Reader>, Failure> {
    let customer = encryption::key_to_read(&request.fields)?;
    let (bucket, key) = request.object(&state.objects).await?;
    if needs_screening(request, bucket, customer.as_ref()) {
        Box::pin(screen_read(state, request, customer.as_ref(), true)).await?;
    }
    if let Some(number) = part {
        return get_part(state, request, bucket, &key, customer, number, purpose).await;
    }
    let mut range = asked_range(request);
    let mut answer = fetch(state, request, bucket, &key, range, purpose).await?;
    if range.is_some() && !conditions::range_counts(&request.fields, &conditions::etag(&answer.0), modified_seconds(&answer.0)) {
        range = None;
        // It holds memory for bodies, which the next read may wait for.
        drop(answer);
        answer = fetch(state, request, bucket, &key, range, purpose).await?;
    }
    let (info, first, length, mut reader) = answer;
    authorize_read(request, &info.metadata, true)?;
    encryption::open(customer.as_ref(), bucket, &key, &info, &mut reader)?;
    if let Some(reply) = evaluate_conditions(request, bucket, &info)? {
        return Ok(reply);
    }
    let range = range.filter(|_| !range::is_end_of_nothing(range, info.size));
    let reply = object_head(request, bucket, &info, range.map(|_| ByteSpan { first, length }))?;
    let reply = with_expiration(state, request, &info, reply).await;
    if length > request.max_length()? {
        return Ok(with_length_only(reply, length));
    }
    match reader.shard_maps(request.bearer(client)) {
        Some(maps) => Ok(with_maps(reply, &maps, length)),
        None => with_body(bucket, purpose, reply, reader, length).await,
    }
}

/// HeadObject: what GetObject would answer, without the body.
pub(crate) async fn head_object<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    part: Option<u16>,
) -> Result<Reply<O::Reader>, Failure> {
    let customer = encryption::key_to_read(&request.fields)?;
    let (bucket, key) = request.object(&state.objects).await?;
    if needs_screening(request, bucket, customer.as_ref()) {
        Box::pin(screen_read(state, request, customer.as_ref(), wants_checksum(request))).await?;
    }
    if let Some(number) = part {
        return head_part(state, request, bucket, &key, customer, number).await;
    }
    let info = state.objects.head(bucket, &key, request.version()?).await?;
    authorize_read(request, &info.metadata, wants_checksum(request))?;
    encryption::must_open(customer.as_ref(), bucket, &key, &info)?;
    if let Some(reply) = evaluate_conditions(request, bucket, &info)? {
        return Ok(reply);
    }
    let counts = conditions::range_counts(&request.fields, &conditions::etag(&info), modified_seconds(&info));
    let range = match asked_range(request).filter(|_| counts) {
        None => None,
        range if range::is_end_of_nothing(range, info.size) => None,
        Some(range) => Some(range::resolve(range, info.size).ok_or(StoreError::InvalidRange { size: info.size })?),
    };
    let range = range.map(|(first, length)| ByteSpan { first, length });
    let length = range.map_or(info.size, |range| range.length);
    let reply = object_head(request, bucket, &info, range)?.with(Content::HeadOnly(length));
    Ok(with_expiration(state, request, &info, reply).await)
}

/// Reads from the store. If the object has no such range, conditions still come first (RFC 9110 section 13.2.2).
pub(crate) async fn fetch<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    bucket: BucketView,
    key: &Bytes,
    range: Option<Range>,
    purpose: Purpose,
) -> Result<(ObjectInfo, u64, u64, O::Reader), Failure> {
    let version = request.version()?;
    let has_if_match = conditions::names_etag(request.fields.get("if-match"));
    match state.objects.get(purpose, bucket, key, version, range, has_if_match).await {
        Err(StoreError::InvalidRange { size }) => {
            let info = state.objects.peek(bucket, key, version).await?;
            authorize_read(request, &info.metadata, true)?;
            let etag = conditions::etag(&info);
            let modified = modified_seconds(&info);
            match conditions::evaluate(&request.fields, &etag, modified) {
                Outcome::Serve if !range::is_end_of_nothing(range, size) && conditions::range_counts(&request.fields, &etag, modified) => {
                    let failure = Failure::from(StoreError::InvalidRange { size });
                    Err(failure.with_element("RangeRequested", request.fields.get("range").unwrap_or_default().to_owned()))
                }
                _ => Ok(state.objects.get(Purpose::Reply, bucket, key, version, None, has_if_match).await?),
            }
        }
        other => Ok(other?),
    }
}

fn asked_range(request: &Request<'_>) -> Option<Range> {
    request.fields.get("range").and_then(range::parse)
}
