//! A GET whose first bytes were sent cannot be answered with a 503 any more. It outlasts a stall of its whole set, late grants and slow
//! drives, and ends if its bytes cannot be had.

use bytes::Bytes;
use openlake_fabric::{LocalRegions, Regions, SimMemory};
use openlake_io::SimOptions;
use openlake_object::{BucketView, ClientCredit, ClientRegion, CompletePart, Condition, Metadata, Purpose, PutTarget, StoreError};
use openlake_simulation::client::region::fill;
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::interceptor::Interceptor;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::{ValueBody, content};
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
const NODES: usize = 8;
const PART_BYTES: usize = 6 << 20;
/// The second part of the multipart object, and as many more bytes of the other one.
const REST_BYTES: usize = 3 << 20;

#[derive(Clone, Copy, Debug)]
enum Stall {
    /// Six of the 16 slots.
    ThreeNodes,
    /// The coordinator too.
    AllNodes,
    AllDrives,
    /// Each grant takes longer than the deadline.
    LateGrants,
    /// Each read takes longer than a call may, while all nodes stay connected.
    SlowReads,
    /// Six drives answer at once that they cannot read.
    FailedDrives,
}

struct Stored {
    cluster: Cluster,
    interceptor: Rc<Interceptor>,
    memory: SimMemory,
    bucket: BucketView,
    expected: Bytes,
    /// How long the last GET went on after its stall began.
    lasted: Duration,
}

impl Stored {
    /// 12 + 4 on eight nodes with RDMA between them, and the same bytes as `single` and as `parts`.
    fn new() -> Stored {
        let options = SimOptions {
            sector_bytes: 4096,
            ..SimOptions::default()
        };
        let mut cluster = Cluster::new(1, (Shape::new(12, 4, NODES, 1), 1), options, History::default());
        let (interceptor, memory) = (cluster.intercept(), SimMemory::default());
        cluster.share_memory(&memory);
        cluster.set_healing(Default::default());
        cluster.start_all();
        assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
        let serving = cluster.serving(0).expect("node 0 serves");
        let store = serving.store;
        let bucket = cluster.run_on(&serving.runtime, LIMIT, async move {
            let bucket = store.catalog.create_bucket("b").await.expect("a bucket");
            let (key, condition) = (Bytes::from("single"), Condition::None);
            let mut body = ValueBody::new(0, (PART_BYTES + REST_BYTES) as u64, 1 << 18);
            store.put(PutTarget { bucket, key, condition }, &mut body).await.expect("an object");
            let (key, mut parts) = (Bytes::from("parts"), Vec::new());
            let id = store.create_upload(bucket, &key, Metadata::default()).await.expect("an upload");
            for (number, length) in [(1, PART_BYTES), (2, REST_BYTES)] {
                let mut body = ValueBody::new(0, length as u64, 1 << 18);
                let etag = store.put_part(bucket, &key, id, number, &mut body).await.expect("a part").etag;
                parts.push(CompletePart { number, etag });
            }
            let completed = store.complete_upload(bucket, &key, id, &parts, Condition::None).await;
            completed.map(|_| bucket).expect("an object")
        });
        Stored {
            cluster,
            interceptor,
            memory,
            lasted: Duration::ZERO,
            bucket: bucket.expect("the objects are stored"),
            expected: content(0, 0, PART_BYTES + REST_BYTES).into(),
        }
    }

    fn set_stalled(&mut self, stall: Stall, is_stalled: bool) {
        let nodes = match stall {
            Stall::ThreeNodes | Stall::FailedDrives => 1..4,
            Stall::AllNodes | Stall::AllDrives => 0..NODES,
            Stall::LateGrants => return self.interceptor.set_grant_delay(is_stalled.then_some(Duration::from_secs(4))),
            Stall::SlowReads => return self.cluster.set_read_delay(Duration::from_secs(is_stalled.into())),
        };
        for node in nodes {
            match stall {
                Stall::AllDrives => (0..2).for_each(|drive| self.cluster.set_drive_hangs(node, drive, is_stalled)),
                Stall::FailedDrives => self.cluster.set_drives_failed(node, is_stalled),
                _ if is_stalled => self.cluster.pause(node),
                _ => self.cluster.resume(node),
            }
        }
    }

    /// Reads an object through a stall that begins after the bytes of the first part.
    fn get(&mut self, key: &'static str, stall: Stall, duration: Duration) -> Result<(), StoreError> {
        let serving = self.cluster.serving(0).expect("node 0 serves");
        let (position, outcome) = (Rc::new(Cell::new(0)), Rc::new(RefCell::new(None)));
        let (taken, ended, bucket, expected) = (position.clone(), outcome.clone(), self.bucket, self.expected.clone());
        let runtime = serving.runtime.clone();
        let read = async move {
            let (_, _, _, mut body) = serving.store.get(bucket, &key.into(), None, None).await?;
            while let Some(bytes) = body.next().await.transpose()? {
                let start = if key == "parts" { taken.get() % PART_BYTES } else { taken.get() };
                assert!(expected[start..].starts_with(&bytes), "{key}: wrong bytes at {}", taken.get());
                taken.set(taken.get() + bytes.len());
                if taken.get() == PART_BYTES {
                    serving.runtime.sleep(Duration::from_micros(20)).await;
                }
            }
            assert_eq!(taken.get(), expected.len());
            Ok(())
        };
        runtime.spawn(async move { drop(ended.replace(Some(read.await))) });
        while position.get() < PART_BYTES && outcome.borrow().is_none() {
            self.cluster.run_for(Duration::from_micros(10));
        }
        assert_eq!(position.get(), PART_BYTES, "{:?}", outcome.borrow());
        self.await_through(stall, duration, &outcome)
    }

    /// Reads an object into a client's memory through a stall that begins once the version is chosen. The client's credit is less than a
    /// block, so the coordinator relays all of them.
    fn get_into_region(&mut self, key: &'static str, stall: Stall, duration: Duration) -> Result<(), StoreError> {
        let serving = self.cluster.serving(0).expect("node 0 serves");
        let (runtime, store, bucket) = (serving.runtime.clone(), serving.store, self.bucket);
        let open = async move { store.get_for(Purpose::Region, bucket, &key.into(), None, None).await };
        let (_, _, length, body) = self.cluster.run_on(&runtime, LIMIT, open).expect("in time")?;
        let (regions, expected, outcome) = (self.memory.of_node(&runtime), self.expected.clone(), Rc::new(RefCell::new(None)));
        let read = async move {
            let own = LocalRegions::open(&*regions, length as usize).expect("simulated memory");
            let region = Regions::open(&*regions, own.remote()).await.expect("a simulated region");
            let client = ClientRegion::new(&runtime, own.remote().clone(), region, ClientCredit::new(100_000), || true);
            fill(&client, body).await?;
            let (bytes, second) = (own.bytes(length as usize), if key == "parts" { 0 } else { PART_BYTES });
            assert!(bytes[..PART_BYTES] == expected[..PART_BYTES] && bytes[PART_BYTES..] == expected[second..][..REST_BYTES]);
            Ok(())
        };
        let ended = outcome.clone();
        serving.runtime.spawn(async move { drop(ended.replace(Some(read.await))) });
        self.await_through(stall, duration, &outcome)
    }

    fn await_through<T>(&mut self, stall: Stall, duration: Duration, outcome: &RefCell<Option<T>>) -> T {
        let began = self.cluster.now();
        self.set_stalled(stall, true);
        while outcome.borrow().is_none() && self.cluster.now().since(began) < duration {
            self.cluster.run_for(Duration::from_millis(100));
        }
        self.lasted = self.cluster.now().since(began);
        self.set_stalled(stall, false);
        self.cluster.run_for(Duration::from_secs(5));
        outcome.take().expect("the GET has ended")
    }
}

#[test]
fn a_get_that_has_begun_outlasts_a_stall_of_its_set() {
    let (mut stored, mut broken) = (Stored::new(), Vec::new());
    // After three seconds, a drive reports itself as hung, which is an answer.
    for (stall, longest) in [(Stall::ThreeNodes, 7), (Stall::AllNodes, 7), (Stall::AllDrives, 2)] {
        for (key, seconds) in [("single", 1), ("single", longest), ("parts", longest)] {
            if let Err(error) = stored.get(key, stall, Duration::from_secs(seconds)) {
                broken.push(format!("{key}, {stall:?} for {seconds} s: {error}"));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn a_get_ends_if_its_set_stays_unavailable() {
    let mut stored = Stored::new();
    for key in ["single", "parts"] {
        let outcome = stored.get(key, Stall::ThreeNodes, Duration::from_secs(15));
        assert!(matches!(outcome, Err(StoreError::Unavailable(_))), "{key}: {outcome:?}");
    }
}

#[test]
fn a_get_that_has_begun_outlasts_late_grants_and_slow_drives() {
    let (mut stored, mut broken) = (Stored::new(), Vec::new());
    // Late grants last longer than any retries, and slow reads longer than those for a set that is down.
    for (stall, seconds) in [(Stall::LateGrants, 45), (Stall::SlowReads, 15)] {
        for key in ["single", "parts"] {
            let outcome = stored.get(key, stall, Duration::from_secs(seconds));
            broken.extend(outcome.err().map(|error| format!("{key}, {stall:?}: {error}")));
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn a_delivery_to_a_region_outlasts_late_grants_and_a_stall() {
    let (mut stored, mut broken) = (Stored::new(), Vec::new());
    for stall in [Stall::LateGrants, Stall::ThreeNodes] {
        for key in ["single", "parts"] {
            let outcome = stored.get_into_region(key, stall, Duration::from_secs(7));
            broken.extend(outcome.err().map(|error| format!("{key}, {stall:?}: {error}")));
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn a_get_ends_at_once_if_the_drives_answer_that_they_cannot_read() {
    for key in ["single", "parts"] {
        let mut stored = Stored::new();
        let outcome = stored.get(key, Stall::FailedDrives, LIMIT);
        assert!(matches!(outcome, Err(StoreError::Unavailable(_))), "{key}: {outcome:?}");
        assert!(stored.lasted < Duration::from_secs(1), "{key}: {:?}", stored.lasted);
    }
}
