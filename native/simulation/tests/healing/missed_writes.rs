//! A drive that missed writes receives them, and reports that it is healing until then.

use super::*;

#[test]
fn a_node_that_was_down_receives_what_it_missed() {
    let quiet = HealOptions {
        compare_every: Duration::from_secs(100_000),
        ..usual_healing()
    };
    let (mut cluster, bucket) = filled(5, u64::MAX, quiet);
    let connect = |cluster: &mut Cluster, connected: bool| {
        for other in [0, 1, 2] {
            cluster.set_connected(3, other, connected);
            cluster.set_connected(other, 3, connected);
        }
    };
    connect(&mut cluster, false);
    let (store, runtime) = (store(&cluster, 0), cluster.serving(0).expect("node 0 serves").runtime);
    let written = cluster.run_on(&runtime, LIMIT * 4, async move {
        for number in 5..25 {
            put(&store, bucket, number, u64::MAX).await;
        }
    });
    assert!(written.is_some());
    connect(&mut cluster, true);
    cluster.run_for(Duration::from_secs(30));
    let serving = cluster.serving(3).expect("node 3 serves");
    let drive = serving.drives[0].clone();
    let lacking = cluster.run_on(&serving.runtime, LIMIT, async move {
        let mut lacking = Vec::new();
        for number in 0..25 {
            let key = Key {
                bucket: bucket.id,
                space: Space::Object,
                name: key(number),
            };
            let want = Want::Heads;
            let Answer::State { state, .. } = drive.handle(Request::Read { key, want }).await else {
                panic!("no state")
            };
            if state.committed.is_none() {
                lacking.push(number);
            }
        }
        lacking
    });
    assert_eq!(lacking, Some(Vec::new()));
}

/// Cuts node 3 off while node 0 writes the objects from 5 to `end`. Returns how many shards node 3 has healed so far.
fn miss_writes(cluster: &mut Cluster, bucket: BucketView, end: usize) -> u64 {
    cluster.run_for(Duration::from_secs(5));
    for other in [0, 1, 2] {
        cluster.set_connected(3, other, false);
        cluster.set_connected(other, 3, false);
    }
    cluster.run_for(Duration::from_secs(10));
    let (store, runtime) = (store(cluster, 0), cluster.serving(0).expect("node 0 serves").runtime);
    let written = cluster.run_on(&runtime, LIMIT, async move {
        for number in 5..end {
            put(&store, bucket, number, 100).await;
        }
    });
    assert!(written.is_some());
    // A write leaves its hint once its request has timed out.
    cluster.run_for(Duration::from_secs(10));
    healed_and_state(cluster).0
}

fn healed_and_state(cluster: &Cluster) -> (u64, &'static str) {
    let status = store(cluster, 3)
        .drives
        .heal_status()
        .into_values()
        .next()
        .expect("a drive has a status");
    (status.objects, status.state())
}

#[test]
fn a_drive_is_healing_while_it_works_off_its_hints() {
    // A scrub ends with a comparison.
    let quiet = HealOptions {
        scrub_every: Duration::from_secs(100_000),
        compare_every: Duration::from_secs(100_000),
        ..usual_healing()
    };
    let (mut cluster, bucket) = filled(5, 100, quiet);
    let before = miss_writes(&mut cluster, bucket, 305);
    cluster.connect_all();
    let until = cluster.now().after(Duration::from_secs(5));
    let mut seen = BTreeSet::new();
    while cluster.now() < until {
        seen.insert(healed_and_state(&cluster));
        cluster.run_for(Duration::from_micros(500));
    }
    let (healed, state) = healed_and_state(&cluster);
    assert!(healed == before + 300 && state == "whole", "{}", cluster.healing(3));
    seen.retain(|(so_far, _)| (before + 1..healed).contains(so_far));
    assert!(!seen.is_empty() && seen.iter().all(|(_, state)| *state == "healing"), "{seen:?}");
}

#[test]
fn a_drive_that_was_cut_off_is_healing_until_it_has_the_writes_whose_hints_were_lost() {
    let quiet = HealOptions {
        compare_every: Duration::from_secs(100_000),
        scrub_every: Duration::from_secs(100_000),
        compare_after_outage: HealOptions::default().compare_after_outage,
        ..usual_healing()
    };
    let (mut cluster, bucket) = filled(5, 100, quiet);
    let before = miss_writes(&mut cluster, bucket, 25);
    cluster.restart(0);
    assert!(cluster.wait_until_serving(LIMIT));
    cluster.connect_all();
    let until = cluster.now().after(LIMIT);
    while healed_and_state(&cluster).1 != "whole" {
        assert!(cluster.now() < until, "{}", cluster.healing(3));
        cluster.run_for(Duration::from_millis(10));
    }
    assert!(healed_and_state(&cluster).0 >= before + 20, "{}", cluster.healing(3));
}
