//! A read quorum can decode a small object.

use super::scene::{BUCKET, KIB, LIMIT, MIB, Object, PRODUCTION, Scene, read, target};
use bytes::Bytes;
use openlake_drive::Request;
use openlake_object::{AskedEncryption, Range, Versioning};
use openlake_simulation::operator::{Operator, PASS, Step};
use openlake_simulation::random::Random;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::{ValueBody, content};
use std::time::Duration;

/// The data and parity shards, on which all drives must agree.
fn coding(scene: &mut Scene, key: &str) -> (u8, u8) {
    let heads = scene.heads(key);
    assert!(heads.iter().all(|head| head.coding == heads[0].coding), "{key}: {heads:?}");
    (heads[0].coding.data, heads[0].coding.parity)
}

/// Stores an object without the mark of the narrow coding in its write id, as 0.5.0 did. With 2 + 2, both codings have the same shards.
fn put_unmarked(scene: &mut Scene, key: &'static str) -> Object {
    scene.cluster.intercept().set_rewrite(Some(|request| {
        if let Request::Accept { record, .. } = request {
            record.write_id.0[15] ^= 1;
        }
    }));
    let object = scene.put_plain(key, 4 * KIB);
    scene.cluster.intercept().set_rewrite(None);
    object
}

#[test]
fn a_node_with_two_slots_asks_one_other_node_for_a_small_object() {
    let mut scene = Scene::of(PRODUCTION, |_| ());
    let small = scene.put_plain("small", 4 * KIB);
    scene.cost(small, vec![None; 100]);
    let frames = |scene: &Scene| -> u64 {
        let links = scene.servers().into_iter().flat_map(|(_, serving)| serving.mesh.peers());
        links.map(|link| link.frames).sum()
    };
    let before = frames(&scene);
    scene.cost(small, vec![None; 400]);
    let sent = frames(&scene) - before;
    assert!(sent < 500, "{sent} frames for 400 reads");
}

#[test]
fn a_small_object_or_a_missing_key_costs_a_read_quorum() {
    let mut scene = Scene::of(PRODUCTION, |cluster| cluster.encrypt());
    let missing = Object {
        key: "missing",
        part_bytes: 0,
    };
    let objects = [
        missing,
        scene.put_plain("replicated", 1727),
        scene.put_plain("smallest", 1728),
        scene.put_plain("largest", 8 * KIB),
        scene.put("encrypted", 8 * KIB, AskedEncryption::Cluster),
    ];
    for object in objects {
        for range in [
            None,
            Some(Range::FromTo(0, 8 * KIB - 1)),
            Some(Range::FromTo(100, 199)),
            Some(Range::Last(9)),
        ] {
            let cost = scene.cost(object, vec![range; 100]);
            assert!(cost.calls <= 3.2, "{} {range:?}: {cost:?}", object.key);
        }
    }
    assert!(
        scene
            .servers()
            .iter()
            .all(|(_, serving)| serving.store.degraded_reads().reconstructed_blocks == 0)
    );
    assert!(scene.heads("replicated")[0].coding.replicated);
    assert_eq!(
        ["smallest", "largest", "encrypted"].map(|key| coding(&mut scene, key)),
        [(3, 13); 3]
    );

    let wide = scene.put_plain("wide", 8 * KIB + 1);
    assert_eq!(coding(&mut scene, "wide"), (12, 4));
    for range in [None, Some(Range::FromTo(0, 8 * KIB))] {
        scene.cost(wide, vec![range; 100]);
        assert!(scene.cost(wide, vec![range; 100]).calls <= 12.2, "{range:?}");
    }
}

#[test]
fn larger_objects_take_one_round_once_they_are_the_rule() {
    let mut scene = Scene::of(PRODUCTION, |_| ());
    let (object, delay) = (scene.put_plain("key", 100 * KIB), Duration::from_millis(10));
    scene.cluster.set_network_delay(delay);
    scene.cost(object, vec![None; 100]);
    let began = scene.cluster.now();
    scene.cost(object, [None]);
    assert!(scene.cluster.now().since(began) < delay * 3);
}

#[test]
fn a_small_object_is_healed_and_outlives_as_many_drives_as_any_other() {
    let mut scene = Scene::of(PRODUCTION, |_| ());
    let object = scene.put_plain("key", 4 * KIB);
    scene.cluster.wipe(1);
    scene.cluster.start(1);
    while !scene.cluster.is_filled(1) {
        scene.cluster.run_for(Duration::from_secs(1));
    }
    assert_eq!((scene.heads("key").len(), coding(&mut scene, "key")), (16, (3, 13)));
    scene.cluster.kill(0);
    scene.cluster.kill(2);
    scene.cost(object, vec![None; 60]);
}

#[test]
fn a_batch_asks_each_set_once() {
    const SETS: usize = 4;
    let mut scene = Scene::of(Shape::new(12, 4, 8, SETS), |_| ());
    scene.on(0, async |store, bucket| {
        for value in 0..200 {
            let mut body = ValueBody::new(value, 4 * KIB, MIB);
            store
                .put(target(bucket, &format!("key-{value}")), &mut body)
                .await
                .expect("an object");
        }
    });
    scene.cluster.run_for(Duration::from_millis(100));
    let calls = scene.on(0, async |store, bucket| {
        let keys: Vec<Bytes> = (0..200).map(|key| format!("key-{key}").into()).collect();
        let before = store.slot_calls().reads;
        for (value, object) in (0..).zip(store.get_small(bucket, &keys).await) {
            assert!(object.expect("an object").pieces.concat() == content(value, 0, 4096));
        }
        store.slot_calls().reads - before
    });
    assert_eq!(calls, 3 * SETS as u64);
}

#[test]
fn a_batch_gets_the_further_shards_of_objects_that_need_them() {
    let mut scene = Scene::of(PRODUCTION, |_| ());
    let sizes = [scene.put_plain("narrow", 4 * KIB), scene.put_plain("wide", 12 * KIB)].map(|object| object.part_bytes);
    let (found, calls) = scene.on(0, async |store, bucket| {
        let before = store.slot_calls().reads;
        let found = store.get_small(bucket, &["narrow".into(), "wide".into()]).await.into_iter();
        let found: Vec<_> = found.map(|object| object.map(|object| object.pieces.concat())).collect();
        (found, store.slot_calls().reads - before)
    });
    assert!(
        found == sizes.map(|size| Some(content(1, 0, size as usize))) && calls == 12,
        "{calls} calls"
    );
}

#[test]
fn an_object_keeps_its_kind_of_coding_in_a_move_and_as_a_noncurrent_version() {
    let mut scene = Scene::of(Shape::one_set(2, 2), |cluster| {
        cluster.intercept();
        cluster.allow_replacements();
    });
    let (old, new) = (put_unmarked(&mut scene, "old"), scene.put_plain("new", 4 * KIB));
    let mut operator = Operator::new(200, Random::new(7));
    let mut take = |scene: &mut Scene, steps: &[Step]| {
        let until = scene.cluster.now().after(LIMIT);
        operator.order(steps);
        while !operator.is_done() {
            assert!(scene.cluster.now() < until, "{}", scene.cluster.describe_rebalancing());
            operator.pass(&mut scene.cluster);
            scene.cluster.run_for(PASS);
        }
    };

    take(&mut scene, &[Step::Join(PRODUCTION), Step::Grow { pool: 1, weight: 100_000 }]);
    take(&mut scene, &[Step::EndMoves, Step::AwaitPurge]);
    assert_eq!(["old", "new"].map(|key| coding(&mut scene, key)), [(12, 4), (3, 13)]);
    scene.cost(old, vec![None; 20]);
    scene.cost(new, vec![None; 20]);

    let narrower = [Step::Join(Shape::one_set(4, 2)), Step::Decommission { pool: 0 }, Step::EndMoves];
    take(&mut scene, &narrower);
    take(&mut scene, &[Step::Grow { pool: 2, weight: 1 }, Step::EndMoves]);
    take(&mut scene, &[Step::Decommission { pool: 1 }, Step::EndMoves, Step::AwaitPurge]);
    assert_eq!(["old", "new"].map(|key| coding(&mut scene, key)), [(4, 2), (2, 4)]);

    let versioned = scene.on(0, async |store, _| store.catalog.set_versioning(BUCKET, Versioning::Enabled).await);
    versioned.expect("versioning");
    for object in [old, new] {
        let value = scene.on(0, async move |store, _| {
            let bucket = store.bucket(BUCKET).await?;
            let marker = store.delete(target(bucket, object.key)).await?;
            store
                .delete_version(bucket, &object.key.into(), marker.expect("a delete marker"), false)
                .await?;
            read(&store, bucket, object, None).await
        });
        assert_eq!(value, Ok(1));
    }
}
