//! No GET of a key fails while 1 to 36 clients overwrite it, and each returns one whole version. 12 + 4 on eight nodes.

use bytes::Bytes;
use futures_util::future::join_all;
use openlake_io::SimOptions;
use openlake_object::{BucketView, CompletePart, Condition, Metadata, PutTarget, Range, Store, StoreError, Versioning};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::{ValueBody, content};
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(600);
const NODES: usize = 8;
const READERS: usize = 2;
/// The readers go on until this many writes have succeeded.
const WRITES: usize = 40;
static KEY: Bytes = Bytes::from_static(b"hot");

#[derive(Clone, Copy, Debug)]
struct Load {
    size: u64,
    /// Of each reader, at least.
    gets: usize,
    is_multipart: bool,
    is_versioned: bool,
    /// Then every version is in doubt for a moment.
    lacks_a_node: bool,
    /// Then the answers of one round are many writes apart.
    has_late_grants: bool,
}

const LARGE: Load = Load {
    size: 1 << 20,
    gets: 40,
    is_multipart: false,
    is_versioned: false,
    lacks_a_node: false,
    has_late_grants: false,
};
/// Drives drop its shards as soon as it is overwritten, and a reader needs twelve of them.
const INLINE: Load = Load { size: 60_000, ..LARGE };

async fn write(store: &Store, bucket: BucketView, load: Load, writer: usize) -> Result<(), StoreError> {
    // The size tells a reader whose bytes to expect.
    let mut body = ValueBody::new(writer as u64, load.size + writer as u64, 1 << 18);
    let (key, condition) = (KEY.clone(), Condition::None);
    if !load.is_multipart {
        return store.put(PutTarget { bucket, key, condition }, &mut body).await.map(drop);
    }
    let upload = store.create_upload(bucket, &key, Metadata::default()).await?;
    let etag = store.put_part(bucket, &key, upload, 1, &mut body).await?.etag;
    let parts = [CompletePart { number: 1, etag }];
    store.complete_upload(bucket, &key, upload, &parts, condition).await.map(drop)
}

async fn read(store: &Store, bucket: BucketView, load: Load, range: Option<Range>) -> Result<(), StoreError> {
    let (info, first, length, mut body) = store.get(bucket, &KEY, None, range).await?;
    let mut bytes = Vec::new();
    while let Some(piece) = body.next().await {
        bytes.extend_from_slice(&piece?);
    }
    assert!(
        bytes == content(info.size - load.size, first, length as usize),
        "{load:?}: wrong bytes"
    );
    Ok(())
}

/// The errors of GETs.
fn overwrite_and_read(load: Load, writers: usize) -> Vec<String> {
    let options = SimOptions {
        sector_bytes: 4096,
        network_delay: (Duration::from_micros(50), Duration::from_millis(2)),
        ..SimOptions::default()
    };
    let mut cluster = Cluster::new(writers as u64, (Shape::new(12, 4, NODES, 1), 1), options, History::default());
    cluster.set_body_bytes(64 << 20);
    cluster.set_capacity_bytes(1 << 30);
    if load.has_late_grants {
        cluster.intercept().set_grant_delay(Some(Duration::from_millis(100)));
    }
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    let reading = cluster.serving(0).expect("node 0 serves");
    let store = reading.store.clone();
    let bucket = cluster.run_on(&reading.runtime, LIMIT, async move {
        store.catalog.create_bucket("b").await?;
        if load.is_versioned {
            store.catalog.set_versioning("b", Versioning::Enabled).await?;
        }
        let bucket = store.bucket("b").await?;
        write(&store, bucket, load, 0).await.map(|()| bucket)
    });
    let bucket = bucket.expect("in time").expect("a first version");
    if load.lacks_a_node {
        cluster.kill(NODES - 1);
    }
    let written = Rc::new(Cell::new(0));
    for writer in 0..writers {
        let serving = cluster.serving((writer + 1) % (NODES - 1)).expect("the node serves");
        let (store, written) = (serving.store, written.clone());
        serving.runtime.spawn(async move {
            loop {
                let is_written = write(&store, bucket, load, writer).await.is_ok();
                written.update(|written| written + usize::from(is_written));
            }
        });
    }
    let ranges = [None, Some(Range::FromTo(1000, 2999)), None, Some(Range::Last(500))];
    let store = reading.store;
    let errors = cluster.run_on(&reading.runtime, LIMIT, async move {
        let readers = (0..READERS).map(async |_| {
            let (mut gets, mut errors) = (0, Vec::new());
            while gets < load.gets || written.get() < WRITES {
                let range = ranges[gets % ranges.len()];
                let error = read(&store, bucket, load, range).await.err();
                errors.extend(error.map(|error| format!("{writers} writers, {range:?}: {error}")));
                gets += 1;
            }
            errors
        });
        join_all(readers).await.concat()
    });
    errors.expect("the readers and the writers advance")
}

fn assert_no_get_fails(load: Load, writers: &[usize]) {
    let errors: Vec<String> = writers.iter().flat_map(|writers| overwrite_and_read(load, *writers)).collect();
    assert!(
        errors.is_empty(),
        "{load:?}: {} GETs failed, first {:?}",
        errors.len(),
        errors.first()
    );
}

#[test]
fn of_a_large_object() {
    assert_no_get_fails(LARGE, &[1, 8, 36]);
}

#[test]
fn of_a_large_object_with_late_grants() {
    let mut load = LARGE;
    (load.has_late_grants, load.gets) = (true, 5);
    assert_no_get_fails(load, &[2]);
}

#[test]
fn of_an_inline_object() {
    assert_no_get_fails(INLINE, &[1, 8, 36]);
}

#[test]
fn of_an_inline_object_while_a_node_is_down() {
    let lacks_a_node = true;
    assert_no_get_fails(Load { lacks_a_node, ..INLINE }, &[1, 8, 36]);
}

#[test]
fn of_a_small_object() {
    assert_no_get_fails(Load { size: 4096, ..LARGE }, &[1, 8, 36]);
}

#[test]
fn of_a_multipart_object() {
    let is_multipart = true;
    assert_no_get_fails(Load { is_multipart, ..INLINE }, &[1, 8, 36]);
}

#[test]
fn of_a_versioned_object() {
    let is_versioned = true;
    assert_no_get_fails(Load { is_versioned, ..INLINE }, &[1, 8, 36]);
}
