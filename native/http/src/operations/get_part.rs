//! GetObject and HeadObject with `partNumber`: one part of a multipart object. The response has the part count, so that clients can read
//! the parts in parallel. Any other object has a single part.

use crate::access::object::authorize_read;
use crate::errors::{Failure, code};
use crate::message::reply::{Content, Reply};
use crate::objects::Objects;
use crate::operations::lifecycle_headers::with_expiration;
use crate::operations::object_reply::{evaluate_conditions, object_head, wants_checksum, with_body};
use crate::request::conditions::names_etag;
use crate::request::{Request, encryption};
use crate::state::ServerState;
use bytes::Bytes;
use openlake_object::{BucketView, ByteSpan, CustomerKey, ObjectInfo, PartQuery, Purpose, Range, StoreError};
use std::time::Duration;

/// If the object is overwritten between the lookup of a part and its read, both are repeated this often, and then for this long.
const TRIES: u32 = 4;
const RETRY_FOR: Duration = Duration::from_secs(5);

/// The bytes of part `number`.
pub(crate) async fn get_part<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    bucket: BucketView,
    key: &Bytes,
    customer: Option<CustomerKey>,
    number: u16,
    purpose: Purpose,
) -> Result<Reply<O::Reader>, Failure> {
    refuse_range(request)?;
    let version = request.version()?;
    let until = state.runtime.now().after(RETRY_FOR);
    for _ in (0..).take_while(|tries| *tries < TRIES || state.runtime.now() < until) {
        let (info, span) = state.objects.part_span(bucket, key, version, part_query(request, number)).await?;
        authorize_read(request, &info.metadata, true)?;
        encryption::must_open(customer.as_ref(), bucket, key, &info)?;
        if let Some(reply) = evaluate_conditions(request, bucket, &info)? {
            return Ok(reply);
        }
        let span = span.ok_or_else(|| no_such_part(number, &info))?;
        let reply = with_expiration(state, request, &info, part_head(request, bucket, &info, span)?).await;
        let ByteSpan { first, length } = span;
        if length == 0 {
            return Ok(reply.with(Content::Bytes(Bytes::new())));
        }
        let range = Range::FromTo(first, first.saturating_add(length - 1));
        let has_if_match = names_etag(request.fields.get("if-match"));
        match state.objects.get(purpose, bucket, key, version, Some(range), has_if_match).await {
            Ok((found, _, length, mut reader)) if found.version == info.version => {
                encryption::open(customer.as_ref(), bucket, key, &found, &mut reader)?;
                return with_body(bucket, purpose, reply, reader, length).await;
            }
            Ok(_) | Err(StoreError::InvalidRange { .. }) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(Failure::plain(code::SlowDown))
}

/// The head of part `number`.
pub(crate) async fn head_part<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    bucket: BucketView,
    key: &Bytes,
    customer: Option<CustomerKey>,
    number: u16,
) -> Result<Reply<O::Reader>, Failure> {
    refuse_range(request)?;
    let (info, span) = state
        .objects
        .part_span(bucket, key, request.version()?, part_query(request, number))
        .await?;
    authorize_read(request, &info.metadata, wants_checksum(request))?;
    encryption::must_open(customer.as_ref(), bucket, key, &info)?;
    if let Some(reply) = evaluate_conditions(request, bucket, &info)? {
        return Ok(reply);
    }
    let span = span.ok_or_else(|| no_such_part(number, &info))?;
    let reply = part_head(request, bucket, &info, span)?.with(Content::HeadOnly(span.length));
    Ok(with_expiration(state, request, &info, reply).await)
}

fn part_query(request: &Request<'_>, number: u16) -> PartQuery {
    let with_checksum = wants_checksum(request);
    PartQuery { number, with_checksum }
}

fn part_head<R>(request: &Request<'_>, bucket: BucketView, info: &ObjectInfo, span: ByteSpan) -> Result<Reply<R>, Failure> {
    // Content-Range cannot express zero bytes.
    let mut reply = object_head(request, bucket, info, (span.length > 0).then_some(span))?;
    if info.parts_count() > 0 {
        reply.header("x-amz-mp-parts-count", &info.parts_count().to_string());
    }
    Ok(reply)
}

fn refuse_range(request: &Request<'_>) -> Result<(), Failure> {
    match request.fields.get("range") {
        None => Ok(()),
        Some(_) => Err(Failure::new(
            code::InvalidRequest,
            "Cannot specify both Range header and partNumber query parameter",
        )),
    }
}

fn no_such_part(number: u16, info: &ObjectInfo) -> Failure {
    let parts = info.parts_count().max(1);
    Failure::plain(code::InvalidPartNumber)
        .with_element("ActualPartCount", parts.to_string())
        .with_element("PartNumberRequested", number.to_string())
}
