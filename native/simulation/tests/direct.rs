//! Clients that transfer shards themselves: what a grant allows, and what a client that breaks the rules can cause.

mod reads;
mod writes;

use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use openlake_direct::ShardMap;
use openlake_drive::Block;
use openlake_io::SimOptions;
use openlake_object::{Bearer, BucketView, GrantedShard, ShardRefusal, ShardRequest, Store};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::node::Serving;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::content;
use std::ops::Range;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);
const SHAPE: Shape = Shape::one_set(2, 2);
/// Ends with a stripe whose second block is empty.
const SIZE_BYTES: u64 = (2 << 20) + 1;
static KEY: Bytes = Bytes::from_static(b"key");

struct Scene {
    cluster: Cluster,
    bucket: BucketView,
}

impl Scene {
    fn new(seed: u64, shape: Shape) -> Scene {
        let mut cluster = Cluster::new(seed, (shape, 1), SimOptions::default(), History::default());
        cluster.allow_replacements();
        cluster.start_all();
        assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
        cluster.end_bootstrap();
        cluster.run_for(Duration::from_secs(5));
        let Serving { runtime, store, .. } = cluster.serving(0).expect("node 0 serves");
        let bucket = cluster.run_on(&runtime, LIMIT, async move { store.catalog.create_bucket("b").await });
        let bucket = bucket.expect("in time").expect("a bucket");
        Scene { cluster, bucket }
    }

    fn on<T: 'static>(&mut self, node: usize, task: impl AsyncFnOnce(Store, BucketView) -> T + 'static) -> T {
        let (Serving { runtime, store, .. }, bucket) = (self.cluster.serving(node).expect("the node serves"), self.bucket);
        let ended = self.cluster.run_on(&runtime, LIMIT, async move { task(store, bucket).await });
        ended.expect("the request ends")
    }

    /// Passes a request to a node, as its S3 port does.
    fn ask<T: 'static>(
        &mut self,
        node: usize,
        (grant, is_write): (&str, bool),
        (shard, stripes): (u8, Range<u64>),
        serve: impl for<'a> FnOnce(&'a GrantedShard) -> LocalBoxFuture<'a, Result<T, ShardRefusal>> + 'static,
    ) -> Result<T, ShardRefusal> {
        let grant = grant.to_owned();
        self.on(node, async move |store, _| {
            let request = ShardRequest {
                grant: &grant,
                is_write,
                shard,
                stripes,
                connection: Bearer::default(),
            };
            serve(&store.granted_shard(request)?).await
        })
    }

    fn read_blocks(&mut self, map: &ShardMap, shard: u8, stripes: Range<u64>) -> Result<Vec<Block>, ShardRefusal> {
        self.ask(holder(map, shard), (&map.grant, false), (shard, stripes), |granted| granted.read())
    }

    /// The object as a coordinator relays it.
    fn relayed(&mut self, node: usize) -> Vec<u8> {
        self.on(node, async |store, _| {
            let bucket = store.bucket("b").await.expect("the bucket");
            let (.., mut body) = store.get(bucket, &KEY, None, None).await.expect("the object");
            let mut bytes = Vec::new();
            while let Some(piece) = body.next().await {
                bytes.extend_from_slice(&piece.expect("a piece"));
            }
            bytes
        })
    }
}

fn holder(map: &ShardMap, shard: u8) -> usize {
    map.holders[usize::from(shard)].expect("the holder is available").node as usize
}

fn payload() -> Vec<u8> {
    content(1, 0, SIZE_BYTES as usize)
}
