//! Lifecycle rules on simulated nodes: they run soon after they are set and soon after midnight, and continue when the node that runs
//! them crashes. An expired object never reappears.

use bytes::Bytes;
use openlake_drive::Request;
use openlake_io::SimOptions;
use openlake_object::{BucketView, Condition, Listing, PutTarget, Store};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::interceptor::Action;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::ValueBody;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

const SHAPE: Shape = Shape {
    data: 2,
    parity: 2,
    nodes: 4,
    sets: 1,
    has_minimal_quorum: false,
};
const LIMIT: Duration = Duration::from_secs(60);
const OBJECTS: usize = 120;
/// 2030-01-01, 0:00 UTC.
const MIDNIGHT_MS: u64 = 1_893_456_000_000;

/// Lines of the log.
type Lines = Rc<RefCell<Vec<String>>>;

/// A cluster whose nodes carry out rules, and a bucket with objects below `old/` and `new/`.
fn filled(seed: u64, start_wall_ms: u64, lines: &Lines) -> (Cluster, BucketView) {
    let options = SimOptions {
        start_wall_ms,
        ..SimOptions::default()
    };
    fill(Cluster::new(seed, (SHAPE, 1), options, History::default()), lines)
}

fn fill(mut cluster: Cluster, lines: &Lines) -> (Cluster, BucketView) {
    let lines = lines.clone();
    cluster.on_serving(Rc::new(move |node, _, serving| {
        let (store, lines) = (serving.store.clone(), lines.clone());
        let log = move |line| lines.borrow_mut().push(format!("node {node}: {line}"));
        serving.runtime.spawn(async move { store.lifecycle.run(&log).await });
    }));
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    cluster.end_bootstrap();
    let bucket = on(&mut cluster, 3, async |store| {
        let bucket = store.catalog.create_bucket("b").await.expect("a bucket");
        for number in 0..OBJECTS {
            let folder = ["old", "new"][number % 2];
            let target = PutTarget {
                bucket,
                key: Bytes::from(format!("{folder}/{number}")),
                condition: Condition::None,
            };
            store.put(target, &mut ValueBody::new(1, 100, 100)).await.expect("an object");
        }
        bucket
    });
    (cluster, bucket)
}

/// Does something with the store of a node.
fn on<T: 'static, F: Future<Output = T>>(cluster: &mut Cluster, node: usize, work: impl FnOnce(Store) -> F + 'static) -> T {
    let serving = cluster.serving(node).expect("the node serves");
    let runtime = serving.runtime.clone();
    let done = cluster.run_on(&runtime, LIMIT, async move { work(serving.store).await });
    done.expect("it ends in time")
}

fn set_rules(cluster: &mut Cluster, rules: &'static str) {
    on(cluster, 3, async move |store| {
        let written = store
            .catalog
            .write_bucket_settings("b", "lifecycle", Some(rules.into()), Condition::None);
        written.await.expect("the rules are stored");
    });
}

/// How many objects are below `old/` and `new/`.
fn left(cluster: &mut Cluster, node: usize, bucket: BucketView) -> [usize; 2] {
    on(cluster, node, async move |store| {
        let mut left = [0; 2];
        let page = store.list(bucket, Listing::new(b"", b"", b"", 1000)).await.expect("a list");
        for row in page.rows {
            left[usize::from(row.key.starts_with(b"new/"))] += 1;
        }
        left
    })
}

#[test]
fn another_node_continues_when_the_one_dies_that_removes_objects() {
    let mut halfway = 0;
    for seed in 0..4 {
        let lines = Lines::default();
        let (mut cluster, bucket) = filled(seed, MIDNIGHT_MS, &lines);
        set_rules(&mut cluster, "rule\nstatus Enabled\nprefix old/\ndate 1\n");
        // The node of the first drive begins within five seconds.
        for _ in 0..10_000 {
            cluster.run_for(Duration::from_millis(1 + seed));
            let status = cluster.serving(0).expect("node 0 serves").store.lifecycle.status();
            if status.values().any(|status| status.expired.objects > 0) {
                break;
            }
        }
        cluster.cut_power(0);
        let [old, new] = left(&mut cluster, 3, bucket);
        halfway += usize::from(old > 0);
        assert_eq!(new, OBJECTS / 2);
        for _ in 0..70 {
            // What failed is repeated after ten minutes.
            cluster.run_for(Duration::from_secs(10));
            if left(&mut cluster, 3, bucket)[0] == 0 {
                break;
            }
        }
        assert_eq!(left(&mut cluster, 3, bucket), [0, OBJECTS / 2], "seed {seed}: {:?}", lines.borrow());
        // It comes back with what it held, and missed the rest.
        cluster.start(0);
        assert!(cluster.wait_until_serving(LIMIT));
        cluster.cut_power(1);
        assert_eq!(left(&mut cluster, 0, bucket), [0, OBJECTS / 2], "seed {seed}");
    }
    assert!(halfway > 0, "it never died halfway");
}

#[test]
fn objects_go_soon_after_midnight() {
    let lines = Lines::default();
    let before_ms = 120_000;
    let (mut cluster, bucket) = filled(1, MIDNIGHT_MS - before_ms, &lines);
    set_rules(&mut cluster, "rule\nstatus Enabled\nprefix old/\ndays 0\n");
    cluster.run_for(Duration::from_millis(before_ms - cluster.now_ms() - 1000));
    assert_eq!(left(&mut cluster, 3, bucket), [OBJECTS / 2, OBJECTS / 2], "{:?}", lines.borrow());
    cluster.run_for(Duration::from_secs(40));
    assert_eq!(left(&mut cluster, 3, bucket), [0, OBJECTS / 2], "{:?}", lines.borrow());
    let last = lines.borrow().last().cloned().expect("a line");
    assert!(last.starts_with("node 0: lifecycle: set 0, 1 buckets in "), "{last}");
    assert!(
        last.ends_with("removed 60 objects, 0 noncurrent versions, 0 delete markers, 0 uploads"),
        "{last}"
    );
}

#[test]
fn a_pass_that_finds_no_write_quorum_runs_as_soon_as_there_is_one() {
    // Only node 0 loses its quorum. The others reach node 0 or node 1, so none of them takes over the set.
    let set_connected = |cluster: &mut Cluster, connected| {
        for other in [2, 3] {
            cluster.set_connected(0, other, connected);
            cluster.set_connected(other, 0, connected);
        }
    };
    let lines = Lines::default();
    let before_ms = 120_000;
    let (mut cluster, bucket) = filled(1, MIDNIGHT_MS - before_ms, &lines);
    set_rules(&mut cluster, "rule\nstatus Enabled\nprefix old/\ndays 0\n");
    cluster.run_for(Duration::from_millis(before_ms - cluster.now_ms() - 30_000));
    set_connected(&mut cluster, false);
    cluster.run_for(Duration::from_secs(90));
    // Node 0 still has a read quorum, so it can read the rules.
    assert_eq!(left(&mut cluster, 0, bucket), [OBJECTS / 2, OBJECTS / 2], "{:?}", lines.borrow());
    set_connected(&mut cluster, true);
    // Far less than the ten minutes after which the rules are read again in any case.
    cluster.run_for(Duration::from_secs(60));
    assert_eq!(left(&mut cluster, 3, bucket), [0, OBJECTS / 2], "{:?}", lines.borrow());
}

#[test]
fn unreadable_rules_of_one_bucket_are_reported_and_stop_no_other_bucket() {
    let (lines, mut cluster) = (
        Lines::default(),
        Cluster::new(1, (SHAPE, 1), SimOptions::default(), History::default()),
    );
    let interceptor = cluster.intercept();
    let (mut cluster, bucket) = fill(cluster, &lines);
    let other = on(&mut cluster, 3, async |store| {
        store.catalog.create_bucket("a").await.expect("a bucket")
    });
    let id = format!("{:016x}/lifecycle", other.id);
    let unreadable = interceptor.add(
        Action::Lose,
        move |call| matches!(call.request, Request::Read { key, .. } if key.name.ends_with(id.as_bytes())),
    );
    set_rules(&mut cluster, "rule\nstatus Enabled\nprefix old/\ndate 1\n");
    cluster.run_for(LIMIT);
    assert_eq!(left(&mut cluster, 3, bucket), [0, OBJECTS / 2]);
    let reason = |cluster: &Cluster| {
        let statuses = cluster.serving(0).expect("node 0 serves").store.lifecycle.status();
        statuses.into_values().map(|status| status.reason).collect::<String>()
    };
    assert!(reason(&cluster).starts_with("bucket a: its rules cannot be read"), "{lines:?}");
    unreadable.end();
    cluster.run_for(LIMIT);
    assert_eq!(reason(&cluster), "");
}
