//! Versions on real drives: changing them copies no large object, and works while the drives are full.

mod sharing;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use openlake_io::SimOptions;
use openlake_object::{
    BucketView, Condition, HealOptions, Metadata, PutTarget, Store, StoreError, VersionId, VersionMarker, VersionRow, Versioning,
};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::node::usual_healing;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::{ValueBody, content};
use std::time::Duration;

const SHAPE: Shape = Shape {
    data: 2,
    parity: 2,
    nodes: 4,
    sets: 1,
    has_minimal_quorum: false,
};
const LIMIT: Duration = Duration::from_secs(1200);
/// The smallest drive there is, and so the smallest reserve.
const CAPACITY_BYTES: u64 = 64 << 20;
/// Requests in flight, as in DeleteObjects.
const AT_ONCE: usize = 32;

/// A client of node 0 and its versioned bucket. The content of an object follows from the number in its key.
#[derive(Clone)]
struct Client {
    store: Store,
    bucket: BucketView,
}

fn key(number: u64) -> Bytes {
    Bytes::from(format!("key-{number}"))
}

impl Client {
    fn target(&self, number: u64) -> PutTarget {
        PutTarget {
            bucket: self.bucket,
            key: key(number),
            condition: Condition::None,
        }
    }
    async fn put(&self, number: u64, length: u64) -> Result<VersionId, StoreError> {
        let mut body = ValueBody::new(number, length, 1 << 18);
        self.store.put(self.target(number), &mut body).await.map(|info| info.version_id)
    }
    /// Returns the id of the delete marker.
    async fn delete(&self, number: u64) -> Result<VersionId, StoreError> {
        let marker = self.store.delete(self.target(number)).await?;
        Ok(marker.expect("a versioned bucket"))
    }
    async fn remove(&self, key: &Bytes, version: VersionId) {
        let removed = self.store.delete_version(self.bucket, key, version, false).await;
        assert!(matches!(removed, Ok(Some(_))), "{key:?} {version}: {removed:?}");
    }
    async fn tag(&self, number: u64, version: Option<VersionId>, tags: &[(&str, &str)]) {
        let change = |metadata: &mut Metadata| {
            metadata.set_tags(tags.iter().copied());
            Ok(())
        };
        let changed = self.store.change_metadata(self.bucket, &key(number), version, &change).await;
        changed.unwrap_or_else(|error| panic!("tags of {number}: {error:?}"));
    }
    async fn must_read(&self, number: u64, version: Option<VersionId>, length: u64) {
        let (_, _, _, mut body) = self.store.get(self.bucket, &key(number), version, None).await.expect("an object");
        let mut read = Vec::new();
        while let Some(piece) = body.next().await {
            read.extend_from_slice(&piece.expect("a piece"));
        }
        assert!(read == content(number, 0, length as usize), "object {number}");
    }
    /// Stores objects until the drives are full. Returns how many fit.
    async fn fill(&self, length: u64) -> u64 {
        let mut stored = 0;
        loop {
            match self.put(stored, length).await {
                Ok(_) => stored += 1,
                Err(StoreError::Full) => return stored,
                Err(error) => panic!("object {stored}: {error:?}"),
            }
        }
    }
    /// Removes all versions by their ids: first the noncurrent ones, as lifecycle rules do.
    async fn empty(&self) {
        let (nothing, mut rows) = (Bytes::new(), Vec::<VersionRow>::new());
        let mut next = Some(VersionMarker::default());
        while let Some(after) = next {
            let page = self
                .store
                .list_versions(self.bucket, (&nothing, b""), &after, 1000)
                .await
                .expect("a page");
            rows.extend(page.rows);
            next = page.next;
        }
        for is_newest in [false, true] {
            let rows = stream::iter(rows.iter().filter(|row| row.is_newest == is_newest));
            rows.for_each_concurrent(AT_ONCE, |row| self.remove(&row.row.key, row.version))
                .await;
        }
    }
}

fn start() -> (Cluster, Client) {
    start_with(usual_healing())
}

fn start_with(healing: HealOptions) -> (Cluster, Client) {
    let mut cluster = Cluster::new(3, (SHAPE, 1), SimOptions::default(), History::default());
    cluster.set_capacity_bytes(CAPACITY_BYTES);
    cluster.set_healing(healing);
    cluster.allow_replacements();
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    cluster.end_bootstrap();
    cluster.run_for(Duration::from_secs(5));
    let serving = cluster.serving(0).expect("node 0 serves");
    let store = serving.store;
    let client = cluster.run_on(&serving.runtime, LIMIT, async move {
        store.catalog.create_bucket("b").await.expect("a bucket");
        store.catalog.set_versioning("b", Versioning::Enabled).await.expect("versioning");
        let bucket = store.bucket("b").await.expect("a bucket");
        Client { store, bucket }
    });
    (cluster, client.expect("in time"))
}

fn on<T: 'static>(cluster: &mut Cluster, client: &Client, work: impl AsyncFnOnce(Client) -> T + 'static) -> T {
    let (runtime, client) = (cluster.serving(0).expect("node 0 serves").runtime, client.clone());
    let done = cluster.run_on(&runtime, LIMIT, async move { work(client).await });
    done.expect("it ends in time")
}

/// Bytes that all drives have written, once marks and healing have caught up.
fn written_bytes(cluster: &mut Cluster) -> u64 {
    cluster.run_for(Duration::from_secs(10));
    let drives = (0..SHAPE.nodes).flat_map(|node| cluster.open_drives(node));
    drives.map(|drive| drive.status().written_bytes).sum()
}

#[test]
fn tags_markers_undeletes_and_overwrites_do_not_copy_a_large_object() {
    const LENGTH: u64 = 16 << 20;
    let (mut cluster, client) = start();
    let before = written_bytes(&mut cluster);
    let version = on(&mut cluster, &client, async |client| {
        client.put(1, LENGTH).await.expect("an object")
    });
    let stored = written_bytes(&mut cluster);
    assert!(stored - before >= 2 * LENGTH);
    on(&mut cluster, &client, async move |client| {
        client.tag(1, None, &[("a", "b")]).await;
        let marker = client.delete(1).await.expect("a marker");
        client.tag(1, Some(version), &[]).await;
        client.remove(&key(1), marker).await;
        let newer = client.put(1, 10).await.expect("an overwrite");
        client.remove(&key(1), newer).await;
    });
    let changed = written_bytes(&mut cluster) - stored;
    println!("{} bytes for the object, {changed} for six changes", stored - before);
    assert!(changed < LENGTH / 8, "{changed} bytes were written");
    (1..SHAPE.nodes).for_each(|node| cluster.cut_power(node));
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT));
    written_bytes(&mut cluster);
    on(&mut cluster, &client, async |client| client.must_read(1, None, LENGTH).await);
}

#[test]
fn a_slot_that_lacks_the_shard_gets_it_when_the_write_quorum_needs_it() {
    const LENGTH: u64 = 1 << 20;
    let (mut cluster, client) = start();
    cluster.cut_power(3);
    let version = on(&mut cluster, &client, async |client| {
        client.put(1, LENGTH).await.expect("an object")
    });
    cluster.start(3);
    assert!(cluster.wait_until_serving(LIMIT));
    cluster.cut_power(1);
    on(&mut cluster, &client, async |client| client.delete(1).await.expect("a marker"));
    cluster.cut_power(2);
    on(&mut cluster, &client, async move |client| {
        client.must_read(1, Some(version), LENGTH).await
    });
}

/// Fills the drives with objects of one length, then deletes all of them with a node down.
fn get_out_of_full_drives(length: u64, least_objects: u64, undeleted: u64) {
    let (mut cluster, client) = start();
    let stored = on(&mut cluster, &client, async move |client| client.fill(length).await);
    assert!(stored >= least_objects, "{stored} objects fit");
    cluster.cut_power(2);
    on(&mut cluster, &client, async move |client| {
        let client = &client;
        let delete = async |number| {
            client
                .delete(number)
                .await
                .unwrap_or_else(|error| panic!("{number} of {stored}: {error:?}"))
        };
        for number in 0..undeleted {
            client.tag(number, None, &[("a", "b")]).await;
            client.remove(&key(number), delete(number).await).await;
            client.tag(number, None, &[]).await;
            client.must_read(number, None, length).await;
        }
        let deletes = stream::iter(0..stored).map(delete).buffer_unordered(AT_ONCE);
        deletes.count().await;
        client.empty().await;
    });
    cluster.run_for(Duration::from_secs(10));
    let again = on(&mut cluster, &client, async move |client| client.fill(length.max(1 << 20)).await);
    println!("{stored} objects of {length} bytes, then {again}");
    assert!(again * length.max(1 << 20) >= stored * length / 2, "{again} objects fit afterwards");
}

#[test]
fn large_objects_are_tagged_deleted_and_undeleted_on_full_drives() {
    get_out_of_full_drives(4 << 20, 8, 8);
}

#[test]
fn thousands_of_small_objects_are_deleted_on_full_drives() {
    get_out_of_full_drives(12_000, 2_000, 50);
}
