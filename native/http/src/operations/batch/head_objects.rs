//! HeadObjects (`POST /BUCKET?exists`): one bit for each key.

use crate::access::admit::admit_batch;
use crate::errors::{Failure, code};
use crate::load::meter::Meter;
use crate::message::reply::{Content, Reply};
use crate::objects::Objects;
use crate::operations::batch::cache_lookup::look_up;
use crate::operations::batch::entry::{Pass, Shared};
use crate::request::Request;
use crate::request::key_list::ListFormat;
use crate::state::ServerState;
use crate::transport::input::Input;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use openlake_object::Presence;
use std::pin::pin;

const FORMAT: ListFormat = ListFormat {
    max_entries: 16_384,
    max_bytes: 4 << 20,
    has_parameters: false,
};
/// Asks for a second bitmap, which makes the body longer.
const UNREACHABLE_HEADER: &str = "x-openlake-report-unreachable";
/// Lookups in flight. They read no object data, so they need no memory for bodies.
const CONCURRENCY: usize = 64;

/// Fails with the error of the first key that is neither found nor known to be missing.
pub(crate) async fn head_objects<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    input: &mut Input,
) -> Result<Reply<O::Reader>, Failure> {
    let (shared, body) = Shared::receive(state, request, input, &FORMAT).await?;
    // The request fails with the first key that is denied.
    admit_batch(state, request, FORMAT.entries(&body)?.take(1).flatten(), input).await?;
    if shared.is_cache
        && let Some(found) = look_up(state, request, &shared, FORMAT.entries(&body)?).await?
    {
        input.meter.charge_keys(found.len().saturating_sub(1) as u64);
        let mut bitmaps = bitmap_of(&found, Presence::Found);
        if request.fields.get(UNREACHABLE_HEADER) == Some("1") && found.contains(&Presence::Unreachable) {
            bitmaps.extend(bitmap_of(&found, Presence::Unreachable));
        }
        return Ok(reply_with(bitmaps));
    }
    // Parsed twice: a list of short keys takes many times its size once parsed.
    for (index, entry) in FORMAT.entries(&body)?.enumerate() {
        entry?;
        if (index + 1).is_multiple_of(1024) {
            state.runtime.bulk_turn().await;
        }
    }
    // One denied key fails the request, which then must not have pinned the others.
    let first_pass = if shared.is_cache { Pass::Check } else { Pass::LookUp };
    let found = each_key(state, request, &shared, &body, (first_pass, Some(&input.meter))).await;
    if found.as_ref().is_err_and(|failure| failure.code == code::AccessDenied) {
        input.meter.refund_keys_to_bucket();
    }
    let mut bitmap = found?;
    if shared.is_cache {
        bitmap = each_key(state, request, &shared, &body, (Pass::LookUp, None)).await?;
    }
    Ok(reply_with(bitmap))
}

fn bitmap_of(found: &[Presence], wanted: Presence) -> Vec<u8> {
    let byte = |keys: &[Presence]| keys.iter().rev().fold(0, |byte, key| byte << 1 | u8::from(*key == wanted));
    found.chunks(8).map(byte).collect()
}

/// The bitmap, by one HeadObject for each key. The meter is charged for each key but the first, once it was allowed.
async fn each_key<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    shared: &Shared,
    body: &Bytes,
    (pass, meter): (Pass, Option<&Meter>),
) -> Result<Vec<u8>, Failure> {
    let lookups = FORMAT.entries(body)?.flatten();
    let lookups = lookups.map(|entry| async move { shared.exists(state, request, &entry, pass).await });
    let mut results = pin!(stream::iter(lookups).buffered(CONCURRENCY).enumerate());
    let mut bitmap = Vec::new();
    while let Some((index, exists)) = results.next().await {
        bitmap.resize(index / 8 + 1, 0);
        bitmap[index / 8] |= u8::from(exists?) << (index % 8);
        meter.filter(|_| index > 0).inspect(|meter| meter.charge_keys(1));
        if (index + 1).is_multiple_of(CONCURRENCY) {
            state.runtime.yield_bulk().await;
        }
    }
    Ok(bitmap)
}

fn reply_with<R>(bitmap: Vec<u8>) -> Reply<R> {
    let mut reply = Reply::new(200);
    reply.header("content-type", "application/octet-stream");
    reply.with(Content::Bytes(bitmap.into()))
}
