//! A range of an object with 10,000 parts reads only the block of the manifest that lists its parts.

use crate::support::body::{collect, pattern};
use crate::support::run;
use crate::support::upload::{KEY, part, start};
use crate::support::world::World;
use openlake_object::{BucketView, ByteSpan, Condition, PartQuery, Range, Store};
use std::rc::Rc;

const PARTS: u16 = 10_000;
const PART: u64 = 5 << 20;
const MANIFEST_BYTES: u64 = 24 + 64 * PARTS as u64;
/// The bytes that most parts really hold: their records only claim the rest.
const HELD: usize = 40;
/// These two are stored in full. A page of the manifest ends between them.
const FULL: [u16; 2] = [6400, 6401];

struct Object {
    world: Rc<World>,
    bucket: BucketView,
    slots: u8,
    size_of: fn(u16) -> u64,
}

impl Object {
    async fn upload(world: Rc<World>, slots: u8, size_of: fn(u16) -> u64) -> Object {
        let (store, bucket, upload) = start(&world).await;
        let mut parts = Vec::new();
        for number in 1..=PARTS {
            let length = if FULL.contains(&number) { size_of(number) as usize } else { HELD };
            let bytes = pattern(number.into(), length);
            parts.push(part(&store, bucket, upload, number, &bytes).await.expect("part"));
        }
        (0..slots).for_each(|slot| world.drive(slot, |drive| drive.set_part_sizes(size_of)));
        let completed = store.complete_upload(bucket, &KEY, upload, &parts, Condition::None).await;
        assert_eq!(completed.expect("complete").size, (1..=PARTS).map(size_of).sum::<u64>());
        Object {
            world,
            bucket,
            slots,
            size_of,
        }
    }
    fn start_of(&self, number: u16) -> u64 {
        (1..number).map(self.size_of).sum()
    }
    /// The bytes of manifests that all drives sent since the last call.
    fn take_cost(&self) -> u64 {
        let of_slot = |slot| self.world.drive(slot, |drive| drive.manifest_bytes_sent.take());
        (0..self.slots).map(of_slot).sum()
    }
    /// A store that has cached no manifest.
    fn store(&self) -> Store {
        self.world.store(0)
    }
    /// Reads and checks a range. Returns its cost.
    async fn read(&self, store: &Store, first: u64, expected: &[u8]) -> u64 {
        self.take_cost();
        let range = Range::FromTo(first, first + expected.len() as u64 - 1);
        let (_, _, _, body) = store.get(self.bucket, &KEY, None, Some(range)).await.expect("get");
        assert_eq!(collect(body).await.expect("body"), expected, "{range:?}");
        self.take_cost()
    }
    /// The costs of ranges all over the object, and of finding the same parts by number.
    async fn costs(&self) -> Vec<u64> {
        let mut costs = Vec::new();
        for number in (1..PARTS).step_by(97).chain([64, 65, 9984, 9985, PARTS]) {
            let first = self.start_of(number);
            costs.push(self.read(&self.store(), first, &pattern(number.into(), HELD)).await);
            let (_, span) = self
                .store()
                .part_span(self.bucket, &KEY, None, part_query(number))
                .await
                .expect("span");
            let length = (self.size_of)(number);
            assert_eq!(span, Some(ByteSpan { first, length }), "part {number}");
            costs.push(self.take_cost());
        }
        let [before, after] = FULL.map(|number| pattern(number.into(), (self.size_of)(number) as usize));
        let across = [&before[before.len() - 9..], &after[..9]].concat();
        costs.push(self.read(&self.store(), self.start_of(FULL[1]) - 9, &across).await);
        let (_, span) = self
            .store()
            .part_span(self.bucket, &KEY, None, part_query(PARTS + 1))
            .await
            .expect("span");
        assert_eq!(span, None);
        costs.sort_unstable();
        costs
    }
}

#[test]
fn a_range_reads_one_block_of_the_manifest_or_two_at_their_border() {
    // Shards in records, and shards in blocks of 128 KiB.
    for (data, parity, block) in [(12, 4, MANIFEST_BYTES.div_ceil(12)), (2, 1, 128 << 10)] {
        run(async move |runtime| {
            let object = Object::upload(World::new(&runtime, 1, 1, data, parity), data + parity, |_| PART).await;
            let costs = object.costs().await;
            assert!(costs[0] > 0, "nothing was counted");
            assert!(
                costs[costs.len() * 3 / 4] <= block && costs[costs.len() - 1] <= 2 * block,
                "{costs:?}"
            );
            object.world.set_down(0, true);
            object.costs().await;
        });
    }
}

#[test]
fn a_core_reads_a_block_of_the_manifest_once() {
    run(async move |runtime| {
        let object = Object::upload(World::new(&runtime, 1, 1, 2, 1), 3, |_| PART).await;
        let (store, mut costs) = (object.store(), Vec::new());
        for number in [5000, 5001] {
            costs.push(object.read(&store, object.start_of(number), &pattern(number.into(), HELD)).await);
        }
        assert_eq!(costs, [128 << 10, 0]);
    });
}

#[test]
fn parts_of_any_size_are_found_without_reading_a_block_twice() {
    run(async move |runtime| {
        let size_of = |number: u16| if number < 900 { 5 << 30 } else { PART + u64::from(number) };
        let costs = Object::upload(World::new(&runtime, 2, 1, 2, 1), 3, size_of).await.costs().await;
        assert!(costs[costs.len() - 1] <= MANIFEST_BYTES, "{costs:?}");
    });
}

#[test]
fn a_stored_manifest_without_pages_stays_readable() {
    run(async move |runtime| {
        let object = Object::upload(World::new(&runtime, 3, 1, 1, 2), 3, |_| PART).await;
        runtime.sleep(std::time::Duration::from_secs(1)).await;
        (0..3).for_each(|slot| object.world.drive(slot, |drive| drive.remove_page_headers()));
        let costs = object.costs().await;
        assert!(costs[0] >= MANIFEST_BYTES, "{costs:?}");
    });
}

fn part_query(number: u16) -> PartQuery {
    PartQuery {
        number,
        with_checksum: false,
    }
}
