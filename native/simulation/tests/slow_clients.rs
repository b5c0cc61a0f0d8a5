//! Many concurrent slow clients: their bodies stay within the memory budget. Requests without memory are refused before anything is
//! sent, and the others complete.

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, join_all};
use openlake_io::{Runtime, SimOptions, buffer_memory};
use openlake_object::{Body, BodyError, BucketView, Condition, Finish, ObjectInfo, PutTarget, Store, StoreError};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::node::BODY_BYTES;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::{ValueBody, content};
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(600);
const CLIENTS: u64 = 60;
const SIZE_BYTES: u64 = 1_500_000;

/// A body of which a part comes, and the rest once the client goes on.
struct SlowBody {
    body: ValueBody,
    pieces: u32,
    goes_on: Rc<Cell<bool>>,
    runtime: Runtime,
}

impl Body for SlowBody {
    fn length(&self) -> u64 {
        self.body.length()
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        async move {
            self.pieces += 1;
            while self.pieces > 5 && !self.goes_on.get() {
                self.runtime.sleep(Duration::from_millis(10)).await;
            }
            self.body.next().await
        }
        .boxed_local()
    }
    fn finish(&mut self) -> Finish {
        self.body.finish()
    }
}

async fn put(store: &Store, bucket: BucketView, number: u64, body: &mut dyn Body) -> Result<ObjectInfo, StoreError> {
    let key = Bytes::from(format!("key-{number}"));
    let condition = Condition::None;
    store.put(PutTarget { bucket, key, condition }, body).await
}

fn in_use() -> i64 {
    buffer_memory().in_use
}

/// How many were let in; all others must have been told to come again.
fn let_in<T>(results: &[Result<T, StoreError>]) -> usize {
    let refused = results.iter().filter(|result| matches!(result, Err(StoreError::Busy))).count();
    let let_in = results.iter().filter(|result| result.is_ok()).count();
    assert_eq!(let_in + refused, results.len());
    assert!(let_in > 0 && refused > 0, "{let_in} let in, {refused} refused");
    let_in
}

#[test]
fn bodies_of_slow_clients_stay_within_the_budget() {
    let history = History::default();
    let shape = Shape {
        data: 2,
        parity: 2,
        nodes: 4,
        sets: 1,
        has_minimal_quorum: false,
    };
    let mut cluster = Cluster::new(3, (shape, 1), SimOptions::default(), history.clone());
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    cluster.end_bootstrap();
    let serving = cluster.serving(0).expect("node 0 serves");
    let (store, runtime) = (serving.store, serving.runtime.clone());
    let ended = cluster.run_on(&serving.runtime, LIMIT, async move {
        let bucket = store.catalog.create_bucket("b").await.expect("a bucket");
        let key = Bytes::from_static(b"key-0");
        put(&store, bucket, 0, &mut ValueBody::new(0, SIZE_BYTES, 1 << 18))
            .await
            .expect("an object");
        runtime.sleep(Duration::from_secs(10)).await;

        let before = in_use();
        let mut readers = join_all((0..CLIENTS).map(|_| store.get(bucket, &key, None, None))).await;
        let_in(&readers);
        let held = in_use() - before;
        assert!(held <= BODY_BYTES as i64, "{held} bytes for readers");
        for (_, _, _, body) in readers.iter_mut().flatten() {
            let mut read = Vec::new();
            while let Some(piece) = body.next().await {
                read.extend_from_slice(&piece.expect("a piece"));
            }
            assert!(read == content(0, 0, SIZE_BYTES as usize));
        }
        drop(readers);

        let (before, goes_on) = (in_use(), Rc::new(Cell::new(false)));
        let mut bodies: Vec<SlowBody> = (1..=CLIENTS)
            .map(|number| SlowBody {
                body: ValueBody::new(number, SIZE_BYTES, 100_000),
                pieces: 0,
                goes_on: goes_on.clone(),
                runtime: runtime.clone(),
            })
            .collect();
        let writers = join_all((1..).zip(&mut bodies).map(|(number, body)| put(&store, bucket, number, body)));
        let look = async {
            runtime.sleep(Duration::from_secs(60)).await;
            let held = in_use() - before;
            goes_on.set(true);
            held
        };
        let (written, held) = futures_util::future::join(writers, look).await;
        let_in(&written);
        assert!(held <= BODY_BYTES as i64, "{held} bytes for writers");
    });
    assert_eq!(ended, Some(()));
    assert_eq!(history.problems(), Vec::<String>::new());
}

#[test]
fn a_paused_download_resumes_while_uploads_keep_all_their_memory() {
    let mut cluster = Cluster::new(3, (Shape::new(2, 2, 4, 1), 1), SimOptions::default(), History::default());
    cluster.set_body_bytes(8 << 20);
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    let serving = cluster.serving(0).expect("node 0 serves");
    let store = serving.store;
    let read = cluster.run_on(&serving.runtime, LIMIT, async move {
        let bucket = store.catalog.create_bucket("b").await?;
        put(&store, bucket, 0, &mut ValueBody::new(0, SIZE_BYTES, 1 << 18)).await?;
        let (_, _, _, mut body) = store.get(bucket, &Bytes::from_static(b"key-0"), None, None).await?;
        assert!(body.rest(0));
        let mut uploads = Vec::new();
        while let Ok(memory) = store.hold_memory(256 << 10).await {
            uploads.push(memory);
        }
        let mut read = Vec::new();
        while let Some(piece) = body.next().await {
            read.extend_from_slice(&piece?);
        }
        Ok::<_, StoreError>(read == content(0, 0, SIZE_BYTES as usize))
    });
    assert_eq!(read, Some(Ok(true)));
}
