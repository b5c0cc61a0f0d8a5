//! A cluster with one bucket, whose reads are verified and counted.

use bytes::Bytes;
use openlake_drive::{Answer, Head, Key, Request, Space, Want};
use openlake_io::SimOptions;
use openlake_object::{AskedEncryption, BucketView, CompletePart, Condition, HealOptions, PutTarget, Range, Store, StoreError};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::node::{Serving, usual_healing};
use openlake_simulation::shape::Shape;
use openlake_simulation::value::{ValueBody, first_wrong_byte, metadata, value_of};
use std::time::Duration;

pub const PRODUCTION: Shape = Shape::new(12, 4, 8, 1);
pub const KIB: u64 = 1 << 10;
pub const MIB: u64 = 1 << 20;
pub const LIMIT: Duration = Duration::from_secs(600);
pub const BUCKET: &str = "b";

/// A key, and the size of each of its parts, which all have the same bytes.
#[derive(Clone, Copy)]
pub struct Object {
    pub key: &'static str,
    pub part_bytes: u64,
}

/// The mean of some reads.
#[derive(Debug)]
pub struct Cost {
    pub calls: f64,
    pub device_reads: f64,
    pub drive_kib: f64,
    pub peer_kib: f64,
}

pub struct Scene {
    pub cluster: Cluster,
    pub bucket: BucketView,
}

pub fn target(bucket: BucketView, key: &str) -> PutTarget {
    let (key, condition) = (Bytes::from(key.to_owned()), Condition::None);
    PutTarget { bucket, key, condition }
}

/// The value of the object, after the bytes of the range were verified.
pub async fn read(store: &Store, bucket: BucketView, object: Object, range: Option<Range>) -> Result<u64, StoreError> {
    let (info, mut at, length, mut body) = store.get(bucket, &object.key.into(), None, range).await?;
    let (value, end) = (value_of(&info.metadata).expect("a value"), at + length);
    while let Some(bytes) = body.next().await.transpose()? {
        assert_eq!(first_wrong_byte(value, at % object.part_bytes, &bytes), None, "{range:?} at {at}");
        at += bytes.len() as u64;
    }
    assert_eq!(at, end, "{range:?}");
    Ok(value)
}

impl Scene {
    /// `equip` runs before the nodes start.
    pub fn of(shape: Shape, equip: impl FnOnce(&mut Cluster)) -> Scene {
        let mut cluster = Cluster::new(1, (shape, 1), SimOptions::default(), History::default());
        // Their reads would count too.
        cluster.set_healing(HealOptions {
            compare_every: LIMIT * 10,
            scrub_every: LIMIT * 100,
            ..usual_healing()
        });
        // Readers that are short of memory make more calls.
        cluster.set_body_bytes(32 << 20);
        equip(&mut cluster);
        cluster.start_all();
        assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
        cluster.end_bootstrap();
        cluster.run_for(Duration::from_secs(2));
        let Serving { runtime, store, .. } = cluster.serving(0).expect("node 0 serves");
        let bucket = cluster.run_on(&runtime, LIMIT, async move { store.catalog.create_bucket(BUCKET).await });
        let bucket = bucket.expect("in time").expect("a bucket");
        Scene { cluster, bucket }
    }

    pub fn on<T: 'static>(&mut self, node: usize, task: impl AsyncFnOnce(Store, BucketView) -> T + 'static) -> T {
        let (Serving { runtime, store, .. }, bucket) = (self.cluster.serving(node).expect("the node serves"), self.bucket);
        let done = self.cluster.run_on(&runtime, LIMIT, async move { task(store, bucket).await });
        done.expect("it ends in time")
    }

    pub fn put(&mut self, key: &'static str, size: u64, asked: AskedEncryption) -> Object {
        let stored = self.on(0, async move |store, bucket| {
            let target = target(bucket, key);
            let encryption = store.encryption_of_new((BUCKET, bucket), &target.key, asked).await?;
            store.put(target, &mut ValueBody::new(1, size, MIB).encrypted(encryption)).await
        });
        stored.expect("an object");
        self.cluster.run_for(Duration::from_millis(100));
        Object { key, part_bytes: size }
    }

    pub fn put_plain(&mut self, key: &'static str, size: u64) -> Object {
        self.put(key, size, AskedEncryption::ByBucket)
    }

    pub fn put_in_parts(&mut self, key: &'static str, count: u16, part_bytes: u64) -> Object {
        let stored = self.on(0, async move |store, bucket| {
            let (key, mut parts) = (Bytes::from(key), Vec::new());
            let upload = store.create_upload(bucket, &key, metadata(1)).await?;
            for number in 1..=count {
                let part = store
                    .put_part(bucket, &key, upload, number, &mut ValueBody::new(1, part_bytes, MIB))
                    .await?;
                parts.push(CompletePart { number, etag: part.etag });
            }
            store.complete_upload(bucket, &key, upload, &parts, Condition::None).await
        });
        stored.expect("an object");
        self.cluster.run_for(Duration::from_secs(1));
        Object { key, part_bytes }
    }

    pub fn servers(&self) -> Vec<(usize, Serving)> {
        let serving = |node| Some((node, self.cluster.serving(node)?));
        self.cluster.members().filter_map(serving).collect()
    }

    /// Reads through each node in turn. A missing key is a result too.
    pub fn cost(&mut self, object: Object, ranges: impl IntoIterator<Item = Option<Range>>) -> Cost {
        let (before, nodes, mut count) = (self.totals(), self.servers(), 0.0);
        for (range, (node, _)) in ranges.into_iter().zip(nodes.iter().cycle()) {
            let value = self.on(*node, async move |store, bucket| read(&store, bucket, object, range).await);
            assert_eq!(value, if object.part_bytes > 0 { Ok(1) } else { Err(StoreError::NoSuchKey) });
            count += 1.0;
        }
        let after = self.totals();
        let mean = |index: usize| (after[index] - before[index]) as f64 / count;
        Cost {
            calls: mean(0),
            device_reads: mean(1),
            drive_kib: mean(2) / KIB as f64,
            peer_kib: mean(3) / KIB as f64,
        }
    }

    pub fn totals(&self) -> [u64; 4] {
        let mut totals = [0; 4];
        for (node, serving) in self.servers() {
            totals[0] += serving.store.slot_calls().reads;
            for status in self.cluster.open_drives(node).iter().map(|drive| drive.status()) {
                (totals[1], totals[2]) = (totals[1] + status.reads, totals[2] + status.read_bytes);
            }
            let transfers = serving.mesh.transfers().into_iter();
            totals[3] += transfers.filter(|path| path.flow == "peer").map(|path| path.bytes).sum::<u64>();
        }
        totals
    }

    /// The newest record of a key on each drive that has one.
    pub fn heads(&mut self, name: &str) -> Vec<Head> {
        let (key, mut heads) = (Key::new(self.bucket.id, Space::Object, name.to_owned().into()), Vec::new());
        for (node, serving) in self.servers() {
            for drive in self.cluster.open_drives(node) {
                let request = Request::Read {
                    key: key.clone(),
                    want: Want::Heads,
                };
                if let Some(Answer::State { state, .. }) = self.cluster.run_on(&serving.runtime, LIMIT, drive.handle_own(request)) {
                    heads.extend(state.records.into_iter().next());
                }
            }
        }
        heads
    }
}
