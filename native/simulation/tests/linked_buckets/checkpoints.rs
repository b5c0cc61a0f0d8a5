//! Clients that never rest: the remote always has a checkpoint that loads, and a flush ends and covers all earlier writes.

use super::scene::{BUCKET, BULK_BYTES, NODES, Scene, seconds};
use openlake_object::{LinkOperation, Mode, StoreError};
use openlake_simulation::linked::client::{LinkClient, settings};
use openlake_simulation::random::Random;
use openlake_simulation::remote::{Fate, Objects};
use openlake_simulation::shape::Shape;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

const FILES: [&str; 4] = ["shard-0", "shard-1", "shard-2", ".metadata"];
const STEPS: u64 = 14;

/// The newest `.metadata` must have its shards. Returns its step.
fn loadable_step(objects: &Objects) -> Result<Option<u64>, String> {
    let last = objects.iter().filter(|(key, _)| key.ends_with(".metadata"));
    let Some(step) = last.filter_map(|(_, object)| object.value()).max() else {
        return Ok(None);
    };
    match FILES.iter().find(|file| !objects.contains_key(&format!("b/step-{step}/{file}"))) {
        Some(file) => Err(format!("the newest checkpoint, {step}, lacks {file}")),
        None => Ok(Some(step)),
    }
}

async fn insist<T>(client: &LinkClient, request: impl AsyncFn() -> Result<T, StoreError>) {
    while let Err(error) = request().await {
        assert!(
            matches!(error, StoreError::Unavailable(_) | StoreError::Unknown(_) | StoreError::Busy),
            "{error:?}"
        );
        client.sleep(Duration::from_millis(100)).await;
    }
}

/// Saves each step, and then deletes the previous one in any order, without a flush.
async fn rotate(client: &LinkClient, shard_bytes: u64, mut random: Random) {
    for step in 1..=STEPS {
        for file in FILES {
            let size = if file == ".metadata" { 100 } else { shard_bytes };
            insist(client, async || client.put(&format!("step-{step}/{file}"), step, size).await).await;
        }
        for file in random.choose(FILES.len(), FILES.len()) {
            insist(client, async || client.delete(&format!("step-{}/{}", step - 1, FILES[file])).await).await;
            client.sleep(Duration::from_millis(random.below(60))).await;
        }
        let most_ms = if random.percent(40) { 4_000 } else { 50 };
        client.sleep(Duration::from_millis(random.below(most_ms))).await;
    }
}

/// Returns how many checkpoints were the newest at the remote.
fn rotate_under_faults(seed: u64, plan_keys: usize) -> usize {
    let mut random = Random::new(seed);
    let mut scene = Scene::of(seed, Shape::new(2, 2, NODES, 2), |cluster| {
        cluster.on_serving(Rc::new(move |_, _, serving| serving.links[0].set_plan_keys(plan_keys)));
    });
    // Listings take long enough for the job to move on.
    scene.cluster.set_network_delay(Duration::from_millis(seed % 3 * 4 + 1));
    let mode = if seed.is_multiple_of(2) { Mode::Backup } else { Mode::WriteBack };
    scene.link(settings(BUCKET, mode));
    let seen = Rc::new(RefCell::new(BTreeSet::new()));
    let steps = seen.clone();
    scene.remote.on_change(move |_, objects| match loadable_step(objects)? {
        None if !steps.borrow().is_empty() => Err(format!("seed {seed}: no checkpoint is left")),
        step => {
            steps.borrow_mut().extend(step);
            Ok(())
        }
    });
    scene.remote.make_unreliable(seed % 4 * 4, random.split());
    let (leader, is_done) = (scene.leader(), Rc::new(Cell::new(false)));
    let (shard_bytes, job, done) = (
        if seed.is_multiple_of(3) { BULK_BYTES } else { 1000 },
        random.split(),
        is_done.clone(),
    );
    scene.spawn((leader + 1) % NODES, async move |client| {
        rotate(&client, shard_bytes, job).await;
        done.set(true);
    });
    scene.cluster.run_for(Duration::from_millis(random.between(2_000, 10_000)));
    if random.percent(50) {
        scene.cluster.cut_power(leader);
        scene.start_all();
    }
    scene.await_that("the job", |_| is_done.get());
    scene.remote.repair();
    scene.flush_and_compare();
    assert_eq!(loadable_step(&scene.remote.objects()), Ok(Some(STEPS)), "seed {seed}");
    assert_eq!(scene.remote.objects().len(), FILES.len(), "seed {seed}");
    seen.borrow().len()
}

#[test]
fn a_job_that_rotates_checkpoints_always_leaves_one_that_loads() {
    let arrived: usize = (1..=12).map(|seed| rotate_under_faults(seed, 1000)).sum();
    assert!(arrived > 3 * 12, "only {arrived} checkpoints have reached the remote");
}

#[test]
fn it_does_so_too_with_more_pending_keys_than_a_plan_holds() {
    for seed in 1..=6 {
        rotate_under_faults(seed, 5);
    }
}

#[test]
fn flushes_end_and_cover_earlier_writes_while_keys_are_overwritten_and_deleted() {
    const HOT: [(&str, u64); 3] = [("hot/inline", 100), ("hot/bulk", BULK_BYTES), ("hot/.metadata", 100)];
    let mut scene = Scene::unlinked();
    scene.link(settings(BUCKET, Mode::WriteBack));
    // Each key changes several times during one request.
    scene.remote.set_rule(|_| Fate::SlowBody(Duration::from_millis(200)));
    let (written, deleted) = (Rc::new(Cell::new(0)), Rc::new(Cell::new(0)));
    let (value, number) = (written.clone(), deleted.clone());
    scene.spawn(1, async move |client| {
        loop {
            for (key, size) in HOT {
                client.put(key, value.get() + 1, size).await.expect("a write");
            }
            value.set(value.get() + 1);
            client.sleep(Duration::from_millis(60)).await;
        }
    });
    scene.spawn(2, async move |client| {
        loop {
            let key = format!("hot/temporary-{}", number.get());
            client.put(&key, number.get(), 100).await.expect("a write");
            client.sleep(Duration::from_millis(40)).await;
            client.delete(&key).await.expect("a delete");
            number.set(number.get() + 1);
        }
    });
    for _ in 0..3 {
        scene.cluster.run_for(seconds(1));
        let (written, deleted) = (written.get(), deleted.get());
        scene.operate(LinkOperation::Flush);
        for (key, _) in HOT {
            let value = scene.remote.value(&format!("b/{key}"));
            assert!(value >= Some(written), "{key} is {value:?}, expected at least {written}");
        }
        let left = (0..deleted).find(|number| scene.remote.value(&format!("b/hot/temporary-{number}")).is_some());
        assert_eq!(left, None);
    }
}
