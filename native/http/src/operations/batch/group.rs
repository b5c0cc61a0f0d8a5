//! Consecutive entries of a batch that are read together: small objects, or short ranges. Each is authorized as it is on its own.

use crate::access::authorize::authorize;
use crate::access::object::authorize_read;
use crate::objects::Objects;
use crate::operations::batch::entry::{Opened, Shared};
use crate::request::Request;
use crate::request::key_list::Entry;
use crate::request::route::Operation;
use crate::state::ServerState;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use openlake_object::{BucketView, MAX_BATCHED_RANGE_BYTES, MAX_RANGE_BATCH_BYTES, Range, SMALL_OBJECTS_AT_ONCE, SmallObject};
use std::collections::BTreeMap;

/// The objects whose ranges are read at a time.
const OBJECTS_AT_ONCE: usize = 32;

/// How many of the first entries may form a group.
pub(super) fn group_length<'e>(shared: &Shared, entries: impl Iterator<Item = &'e Entry>) -> usize {
    let mut entries = entries.take_while(|entry| entry.version.is_none()).peekable();
    if shared.is_cache || shared.customer.is_some() {
        return 0;
    }
    if entries.peek().is_some_and(|entry| entry.range.is_none()) {
        return entries
            .take(SMALL_OBJECTS_AT_ONCE)
            .take_while(|entry| entry.range.is_none())
            .count();
    }
    let mut bytes = 0;
    let lengths = entries.map_while(|entry| most_bytes(entry.range?).filter(|length| *length <= MAX_BATCHED_RANGE_BYTES));
    let fitting = lengths.take_while(|length| {
        bytes += length;
        bytes <= MAX_RANGE_BATCH_BYTES
    });
    fitting.count()
}

/// `None`: only the object's size tells.
fn most_bytes(range: Range) -> Option<u64> {
    match range {
        Range::FromTo(first, last) => last.checked_sub(first)?.checked_add(1),
        Range::Last(length) => Some(length),
        Range::From(_) => None,
    }
}

/// What [`Shared::get`] returns for each entry of a group. `None`: it needs a read of its own. The result may end early.
pub(super) async fn read_group<O: Objects>(
    state: &ServerState<O>,
    batch: &Request<'_>,
    shared: &Shared,
    entries: &[Entry],
) -> Vec<Option<Opened<O::Reader>>> {
    match entries.first().and_then(|entry| entry.range) {
        None => read_small_objects(state, batch, shared, entries).await,
        Some(_) => read_ranges(state, batch, shared, entries).await,
    }
}

async fn read_small_objects<O: Objects>(
    state: &ServerState<O>,
    batch: &Request<'_>,
    shared: &Shared,
    entries: &[Entry],
) -> Vec<Option<Opened<O::Reader>>> {
    let (mut requests, mut keys) = (Vec::with_capacity(entries.len()), Vec::with_capacity(entries.len()));
    let mut bucket = None;
    for entry in entries {
        let request = batch.for_entry("GET", Operation::GetObject { part: None }, entry);
        if authorize(state, &request, shared.client).await.is_err() {
            break;
        }
        // The first key has the oldest access mark, so the drives refuse the read if the policies change during this loop.
        if bucket.is_none() {
            let Ok((first, _)) = request.object(&state.objects).await else {
                break;
            };
            bucket = Some(first);
        }
        requests.push(request);
        keys.push(entry.key.clone());
    }
    let Some(bucket) = bucket else { return Vec::new() };
    let objects = state.objects.get_small(bucket, &keys).await;
    let open = |(object, request): (Option<SmallObject<O::Reader>>, &Request<'_>)| {
        let object = object.filter(|object| authorize_read(request, &object.info.metadata, true).is_ok())?;
        Some(opened(object, bucket, 200))
    };
    objects.into_iter().zip(&requests).map(open).collect()
}

async fn read_ranges<O: Objects>(
    state: &ServerState<O>,
    batch: &Request<'_>,
    shared: &Shared,
    entries: &[Entry],
) -> Vec<Option<Opened<O::Reader>>> {
    let mut by_key: BTreeMap<&Bytes, Vec<usize>> = BTreeMap::new();
    for (index, entry) in entries.iter().enumerate() {
        by_key.entry(&entry.key).or_default().push(index);
    }
    let read = async |indexes: Vec<usize>| {
        let request = batch.for_entry("GET", Operation::GetObject { part: None }, &entries[indexes[0]]);
        authorize(state, &request, shared.client).await.ok()?;
        let (bucket, key) = request.object(&state.objects).await.ok()?;
        let ranges: Vec<Range> = indexes.iter().filter_map(|index| entries[*index].range).collect();
        let objects = state.objects.get_ranges(bucket, &key, &ranges).await;
        // All are of one version.
        authorize_read(&request, &objects.iter().flatten().next()?.info.metadata, true).ok()?;
        let found = objects.into_iter().map(move |object| Some(opened(object?, bucket, 206)));
        Some(indexes.into_iter().zip(found))
    };
    // A single range comes with its head, in one round instead of two.
    let several = by_key.into_values().filter(|indexes| indexes.len() > 1);
    let reads: Vec<_> = stream::iter(several).map(read).buffer_unordered(OBJECTS_AT_ONCE).collect().await;
    let mut found: Vec<_> = entries.iter().map(|_| None).collect();
    for (index, opened) in reads.into_iter().flatten().flatten() {
        found[index] = opened;
    }
    found
}

fn opened<R>(object: SmallObject<R>, bucket: BucketView, status: u16) -> Opened<R> {
    Opened {
        status,
        length: object.pieces.iter().map(|piece| piece.len() as u64).sum(),
        info: object.info,
        bucket,
        buffered: Some(object.pieces),
        is_mapped: false,
        reader: object.reader,
    }
}
