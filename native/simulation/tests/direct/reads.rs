//! A read grant returns the bytes of its range and version, or nothing.

use super::{KEY, LIMIT, SHAPE, SIZE_BYTES, Scene, holder, payload};
use openlake_checksum::crc64;
use openlake_direct::{Decoder, ShardMap, choose_shards};
use openlake_object::{Bearer, Condition, Purpose, PutTarget, Range, ShardRefusal, Versioning};
use openlake_simulation::operator::{Operator, PASS, Step};
use openlake_simulation::random::Random;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::ValueBody;
use std::time::Duration;

const WHOLE: (u64, u64) = (0, SIZE_BYTES);
const CUT: (u64, u64) = (1000, 1 << 20);

impl Scene {
    fn with_object(seed: u64, shape: Shape) -> Scene {
        let mut scene = Scene::new(seed, shape);
        scene.put(1);
        scene.cluster.run_for(Duration::from_secs(1));
        scene
    }

    fn put(&mut self, value: u64) {
        self.on(1, async move |store, bucket| {
            let (key, condition) = (KEY.clone(), Condition::None);
            let mut body = ValueBody::new(value, SIZE_BYTES, 1 << 18);
            store.put(PutTarget { bucket, key, condition }, &mut body).await.expect("an object");
        });
    }

    fn map(&mut self, node: usize, (first, length): (u64, u64)) -> Option<ShardMap> {
        self.on(node, async move |store, bucket| {
            let range = Some(Range::FromTo(first, first + length - 1));
            let (.., body) = store.get_for(Purpose::Direct, bucket, &KEY, None, range).await.expect("the object");
            body.shard_maps(Bearer::default())?.pop()
        })
    }

    /// Reads as the client library does, from another choice of shards for each stripe.
    fn read(&mut self, map: &ShardMap) -> Result<Vec<u8>, ShardRefusal> {
        let (mut bytes, mut decoder) = (Vec::new(), Decoder::default());
        for index in map.span.stripes() {
            let shards = choose_shards(&map.span, &(index..index + 1), map.shards_where(|_| true), index).expect("enough shards");
            let mut stripe = vec![0; map.span.stripe_length(index) as usize];
            let checksum = decoder.stripe((&map.span, index), shards, &mut stripe, |shard, target| {
                let block = self.read_blocks(map, shard as u8, index..index + 1)?.remove(0);
                target.copy_from_slice(&block.bytes);
                Ok(block.checksum)
            })?;
            assert_eq!(checksum, crc64(&stripe));
            bytes.append(&mut stripe);
        }
        Ok(bytes)
    }
}

fn is_denied<T>(result: Result<T, ShardRefusal>) -> bool {
    matches!(result, Err(ShardRefusal::Denied(_)))
}

#[test]
fn any_range_arrives_from_any_choice_of_shards() {
    for (seed, shape) in [(1, SHAPE), (2, Shape::one_set(3, 2))] {
        let mut scene = Scene::with_object(seed, shape);
        for (first, length) in [WHOLE, CUT, (131_072, 1 << 20), (SIZE_BYTES - (1 << 20), 1 << 20)] {
            let map = scene.map(2, (first, length)).expect("a map");
            assert!(
                scene.read(&map) == Ok(payload()[first as usize..][..length as usize].to_vec()),
                "{first}, {length}"
            );
        }
    }
}

#[test]
fn a_map_leaves_out_a_node_that_is_down() {
    let mut scene = Scene::with_object(3, SHAPE);
    let down = holder(&scene.map(0, WHOLE).expect("a map"), 0);
    scene.cluster.kill(down);
    scene.cluster.run_for(Duration::from_secs(10));
    let map = scene.map((down + 1) % 4, WHOLE).expect("a map");
    assert_eq!(map.holders[0], None);
    assert!(scene.read(&map) == Ok(payload()));
    // Parity would reveal the bytes before the range.
    assert_eq!(scene.map((down + 1) % 4, CUT), None);
}

#[test]
fn a_grant_covers_nothing_but_its_range_at_the_holders() {
    let mut scene = Scene::with_object(4, SHAPE);
    let map = scene.map(0, CUT).expect("a map");
    let first = scene.read_blocks(&map, 0, 0..1).expect("the first block");
    assert!(first[0].bytes == payload()[1000..131_072]);
    let last = map.span.stripes().end - 1;
    for (shard, stripes) in [
        (2, 0..1),
        (3, last..last + 1),
        (1, last..last + 1),
        (0, last + 1..last + 2),
        (0, 1..1),
        (0, 0..u64::MAX),
    ] {
        assert!(
            is_denied(scene.read_blocks(&map, shard, stripes.clone())),
            "shard {shard}, {stripes:?}"
        );
    }
    let at_another_node = scene.ask(holder(&map, 1), (&map.grant, false), (0, 0..1), |granted| granted.read());
    assert!(matches!(at_another_node, Err(ShardRefusal::Unavailable(_))));
    let write = scene.ask(holder(&map, 0), (&map.grant, true), (0, 1..2), |granted| {
        granted.write(vec![0; 131_072].into())
    });
    assert!(is_denied(write));
    for position in 0..map.grant.len() {
        let mut altered = map.clone();
        let other = if map.grant[position..].starts_with('a') { "b" } else { "a" };
        altered.grant.replace_range(position..=position, other);
        assert!(is_denied(scene.read_blocks(&altered, 0, 1..2)), "position {position}");
    }
}

#[test]
fn a_grant_keeps_its_version_until_it_expires() {
    let mut scene = Scene::with_object(5, SHAPE);
    let map = scene.map(0, WHOLE).expect("a map");
    scene.put(2);
    assert!(scene.read(&map) == Ok(payload()));
    scene.on(2, async |store, bucket| {
        let (key, condition) = (KEY.clone(), Condition::None);
        store.delete(PutTarget { bucket, key, condition }).await.expect("deleted");
    });
    assert!(scene.read(&map) == Ok(payload()));
    scene.cluster.run_for(Duration::from_secs(30));
    assert_eq!(scene.read(&map), Err(ShardRefusal::Denied("The grant has expired.")));
}

#[test]
fn a_change_of_the_bucket_revokes_its_grants() {
    let mut scene = Scene::with_object(6, SHAPE);
    let map = scene.map(0, WHOLE).expect("a map");
    scene.on(3, async |store, _| {
        store.catalog.set_versioning("b", Versioning::Enabled).await.expect("versioning")
    });
    for shard in 0..4 {
        assert!(is_denied(scene.read_blocks(&map, shard, 0..1)));
    }
}

#[test]
fn a_corrupt_block_does_not_leave_its_holder() {
    let mut scene = Scene::with_object(7, SHAPE);
    let map = scene.map(0, WHOLE).expect("a map");
    let slot = openlake_peer::SlotId { set: 0, slot: 0 };
    assert_eq!(scene.cluster.corrupt_occurrences(holder(&map, 0), slot, &payload()[..64]), 1);
    assert!(matches!(scene.read_blocks(&map, 0, 0..4), Err(ShardRefusal::Unavailable(_))));
    assert!(scene.relayed(0) == payload());
}

#[test]
fn a_grant_returns_no_other_bytes_while_its_drive_is_replaced_or_its_key_moves() {
    let mut scene = Scene::with_object(8, SHAPE);
    let map = scene.map(0, WHOLE).expect("a map");
    scene.cluster.wipe(holder(&map, 0));
    scene.cluster.start(holder(&map, 0));
    assert!(scene.cluster.wait_until_serving(LIMIT));
    let mut operator = Operator::new(200, Random::new(8));
    operator.order(&[
        Step::Join(SHAPE),
        Step::Grow { pool: 1, weight: 100_000 },
        Step::EndMoves,
        Step::AwaitPurge,
    ]);
    let began = scene.cluster.now();
    while !operator.is_done() {
        assert!(scene.cluster.now().since(began) < LIMIT, "{:?}", operator.next_step());
        operator.pass(&mut scene.cluster);
        scene.cluster.run_for(PASS);
        if scene.cluster.serving(holder(&map, 0)).is_some() {
            let blocks = scene.read_blocks(&map, 0, 0..1).unwrap_or_default();
            assert!(blocks.iter().all(|block| block.bytes == payload()[..131_072]));
        }
    }
    assert!(scene.read(&map).is_err());
    let moved = scene.map(0, WHOLE).expect("a map");
    assert!(holder(&moved, 0) >= 4 && scene.read(&moved) == Ok(payload()));
}
