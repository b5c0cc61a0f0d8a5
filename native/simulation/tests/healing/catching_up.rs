//! After a restart, a drive's work follows what it missed, even if the hints for that are lost.

use super::*;
use openlake_simulation::interceptor::Action;
use std::cell::Cell;
use std::rc::Rc;

const WRITTEN: usize = 20;

/// Node 3 restarts, and misses writes whose hints never arrive. `meanwhile` happens before it starts. Returns the number of its requests for
/// digests, and of all its requests to other drives until it is fully redundant.
fn requests_after_restart(keys: usize, meanwhile: impl Fn(&mut Cluster)) -> (u64, u64) {
    let mut cluster = Cluster::new(7, (FOUR, 1), SimOptions::default(), History::default());
    cluster.set_healing(HealOptions {
        scrub_every: Duration::from_secs(100_000),
        compare_every: Duration::from_secs(100_000),
        ..usual_healing()
    });
    let interceptor = cluster.intercept();
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    cluster.end_bootstrap();
    let (first, runtime) = (store(&cluster, 0), cluster.serving(0).expect("node 0 serves").runtime);
    let creating = first.clone();
    let bucket = cluster.run_on(&runtime, LIMIT, async move { creating.catalog.create_bucket("b").await });
    let bucket = bucket.expect("in time").expect("a bucket");
    let write = |cluster: &mut Cluster, numbers: std::ops::Range<usize>| {
        let store = first.clone();
        let writing = async move {
            for number in numbers {
                put(&store, bucket, number, 100).await;
            }
        };
        cluster.run_on(&runtime, LIMIT, writing).expect("in time");
        cluster.run_for(Duration::from_secs(10));
    };
    write(&mut cluster, 0..keys);
    cluster.cut_power(3);
    interceptor.add(Action::Lose, |call| matches!(call.request, Request::Missed { .. }));
    write(&mut cluster, keys..keys + WRITTEN);
    meanwhile(&mut cluster);

    let counts = Rc::new(Cell::new((0, 0)));
    let counting = counts.clone();
    interceptor.add(Action::Pass, move |call| {
        let is_digest = matches!(call.request, Request::Digest { .. });
        if call.from == 3 {
            counting.update(|(digests, all)| (digests + u64::from(is_digest), all + 1));
        }
        false
    });
    cluster.start(3);
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    let until = cluster.now().after(LIMIT);
    while !store(&cluster, 3)
        .drives
        .heal_status()
        .values()
        .any(|status| status.state() == "whole")
    {
        assert!(cluster.now() < until, "{}", cluster.healing(3));
        cluster.run_for(Duration::from_millis(10));
    }
    let (serving, requests) = (cluster.serving(3).expect("node 3 serves"), counts.get());
    let drive = serving.drives[0].clone();
    let checking = async move {
        for number in keys..keys + WRITTEN {
            let (key, want) = (Key::new(bucket.id, Space::Object, key(number)), Want::Heads);
            let answer = drive.handle(Request::Read { key, want }).await;
            assert!(
                matches!(answer, Answer::State { state, .. } if state.committed.is_some()),
                "key {number} is missing"
            );
        }
    };
    cluster.run_on(&serving.runtime, LIMIT, checking).expect("in time");
    requests
}

#[test]
fn a_drive_that_restarts_reads_only_the_changes_of_the_others() {
    let (few, many) = (requests_after_restart(10, |_| ()), requests_after_restart(2_000, |_| ()));
    println!("requests for digests, and all: {few:?} with 10 keys, {many:?} with 2,000");
    assert_eq!((few.0, many.0), (0, 0));
    assert!(many.1 <= few.1 * 5 / 4, "{few:?}, {many:?}");
}

#[test]
fn it_compares_all_keys_once_too_many_others_have_restarted() {
    let restart = |nodes: &'static [usize]| {
        move |cluster: &mut Cluster| {
            for node in nodes {
                cluster.cut_power(*node);
                cluster.start(*node);
                cluster.run_for(Duration::from_secs(10));
            }
        }
    };
    assert_eq!(requests_after_restart(10, restart(&[1])).0, 0);
    assert!(requests_after_restart(10, restart(&[1, 2])).0 > 0);
}
