//! Lifecycle rules: what is due goes, held against a simple model, and what was changed or protected meanwhile stays.

mod model;

use crate::support::body::TestBody;
use crate::support::run_for;
use crate::support::world::{Faults, World};
use bytes::Bytes;
use futures_util::future::join;
use openlake_drive::{Kind, Space};
use openlake_object::{
    BucketView, Condition, Expired, LEGAL_HOLD, Listing, Metadata, PartRange, PutTarget, Store, StoreError, VersionId, VersionMarker,
    VersionRow, Versioning,
};
use std::rc::Rc;
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3600);
const DAY: Duration = Duration::from_secs(24 * 3600);
const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);

struct Shop {
    world: Rc<World>,
    store: Store,
    bucket: BucketView,
}

/// A bucket with these rules.
async fn shop(world: &Rc<World>, versioning: Versioning, rules: &str) -> Shop {
    let store = world.store(0);
    store.catalog.create_bucket("bucket").await.expect("create");
    if versioning != Versioning::Off {
        store.catalog.set_versioning("bucket", versioning).await.expect("versioning");
    }
    let mut shop = Shop {
        world: world.clone(),
        bucket: store.bucket("bucket").await.expect("bucket"),
        store,
    };
    shop.set_rules(Some(rules)).await;
    shop
}

impl Shop {
    async fn set_rules(&mut self, rules: Option<&str>) {
        let text = rules.map(|rules| Bytes::copy_from_slice(rules.as_bytes()));
        let written = self
            .store
            .catalog
            .write_bucket_settings("bucket", "lifecycle", text, Condition::None)
            .await;
        written.expect("rules");
        self.bucket = self.store.bucket("bucket").await.expect("bucket");
    }
    async fn put(&self, key: &str, bytes: &[u8]) -> VersionId {
        let target = PutTarget {
            bucket: self.bucket,
            key: Bytes::copy_from_slice(key.as_bytes()),
            condition: Condition::None,
        };
        let info = self.store.put(target, &mut TestBody::new(bytes, 5000, [1; 16])).await;
        info.expect("put").version_id
    }
    async fn delete(&self, key: &str) {
        let target = PutTarget {
            bucket: self.bucket,
            key: Bytes::copy_from_slice(key.as_bytes()),
            condition: Condition::None,
        };
        self.store.delete(target).await.expect("delete");
    }
    async fn change(&self, key: &str, version: Option<VersionId>, change: &dyn Fn(&mut Metadata)) -> Result<(), StoreError> {
        let key = Bytes::copy_from_slice(key.as_bytes());
        let change = |metadata: &mut Metadata| {
            change(metadata);
            Ok(())
        };
        self.store.change_metadata(self.bucket, &key, version, &change).await.map(drop)
    }
    async fn expire(&self) -> Expired {
        self.store.lifecycle.expire("bucket").await.expect("a pass")
    }
    async fn keys(&self) -> Vec<String> {
        let page = self.store.list(self.bucket, Listing::new(b"", b"", b"", 1000)).await.expect("list");
        page.rows.iter().map(|row| String::from_utf8_lossy(&row.key).into_owned()).collect()
    }
    async fn versions(&self) -> Vec<VersionRow> {
        let (nothing, version) = (Bytes::new(), None);
        let start = VersionMarker {
            key: Bytes::new(),
            version,
        };
        let page = self.store.list_versions(self.bucket, (&nothing, b""), &start, 1000).await;
        page.expect("list").rows
    }
}

const TWO_DAYS: &str = "rule\nid a\nstatus Enabled\nprefix old/\ndays 2\n";

#[test]
fn objects_go_at_the_midnight_after_their_days_and_others_stay() {
    run_for(1, YEAR, async move |runtime| {
        let shop = shop(&World::new(&runtime, 1, 3, 2, 1), Versioning::Off, TWO_DAYS).await;
        runtime.sleep(HOUR).await;
        for key in ["new/a", "old/a", "old/b", "olds"] {
            shop.put(key, b"bytes").await;
        }
        // Midnight after two days is three days after the first one.
        runtime.sleep(DAY * 3 - HOUR - HOUR / 60).await;
        assert_eq!(shop.expire().await, Expired::default());
        shop.put("old/b", b"again").await;
        runtime.sleep(HOUR).await;
        let objects = 1;
        assert_eq!(
            shop.expire().await,
            Expired {
                objects,
                ..Expired::default()
            }
        );
        assert_eq!(shop.keys().await, ["new/a", "old/b", "olds"]);
        shop.world.set_down(1, true);
        assert_eq!(shop.keys().await, ["new/a", "old/b", "olds"]);
    });
}

#[test]
fn the_slowest_clock_counts_and_too_few_clocks_remove_nothing() {
    run_for(1, YEAR, async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        let shop = shop(&world, Versioning::Off, TWO_DAYS).await;
        shop.put("old/a", b"bytes").await;
        runtime.sleep(DAY * 3 + HOUR).await;
        world.set_behind(2, HOUR * 2);
        assert_eq!(shop.expire().await, Expired::default());
        world.set_behind(2, Duration::ZERO);
        world.deafen(&[2, 3]);
        let refused = shop.store.lifecycle.expire("bucket").await;
        assert!(matches!(refused, Err(StoreError::Unavailable(_))), "{refused:?}");
        assert_eq!(shop.keys().await, ["old/a"]);
        world.deafen(&[]);
        assert_eq!(shop.expire().await.objects, 1);
    });
}

#[test]
fn what_is_written_while_rules_are_carried_out_stays() {
    for seed in 1..=60 {
        run_for(seed, YEAR, async move |runtime| {
            let world = World::new(&runtime, seed, 1, 2, 2);
            let versioning = [Versioning::Off, Versioning::Enabled][seed as usize % 2];
            let shop = shop(&world, versioning, TWO_DAYS).await;
            shop.put("old/a", b"old").await;
            runtime.sleep(DAY * 4).await;
            let delay_us = 3000;
            world.faults.set(Faults {
                delay_us,
                ..Faults::default()
            });
            let write = async {
                runtime.sleep(Duration::from_micros(world.random(30_000))).await;
                shop.put("old/a", b"newer").await;
            };
            join(shop.expire(), write).await;
            let (key, nothing) = (Bytes::from_static(b"old/a"), None);
            let found = shop.store.head(shop.bucket, &key, nothing).await;
            assert_eq!(found.map(|info| info.size), Ok(5), "seed {seed}");
        });
    }
}

#[test]
fn an_object_that_is_deleted_during_a_pass_stays_deleted() {
    run_for(1, YEAR, async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 1);
        let shop = shop(&world, Versioning::Enabled, "rule\nstatus Enabled\nprefix \nlone-markers true\n").await;
        // Removing these markers keeps the pass on its first page, which `z` is beyond.
        for number in 0..1100 {
            shop.delete(&format!("marker-{number}")).await;
        }
        shop.put("z", b"bytes").await;
        world.faults.set(Faults {
            delay_us: 3000,
            ..Faults::default()
        });
        let delete = async {
            while shop.versions().await.first().is_some_and(|first| first.row.key == "marker-0") {}
            shop.delete("z").await;
        };
        join(shop.expire(), delete).await;
        let left: Vec<bool> = shop.versions().await.iter().map(|row| row.is_marker).collect();
        assert_eq!(left, [true, false]);
    });
}

/// Objects of one set that are removed at the same time.
const AT_ONCE: usize = 16;

#[test]
fn no_removal_begins_after_its_rule_was_removed() {
    let mut stopped = 0;
    for seed in 1..=20 {
        stopped += run_for(seed, YEAR, async move |runtime| {
            let world = World::new(&runtime, seed, 1, 2, 1);
            let versioning = [Versioning::Off, Versioning::Enabled][seed as usize % 2];
            let shop = shop(&world, versioning, TWO_DAYS).await;
            for number in 0..100 {
                shop.put(&format!("old/{number}"), b"old").await;
            }
            runtime.sleep(DAY * 4).await;
            let delay_us = 2000;
            world.faults.set(Faults {
                delay_us,
                ..Faults::default()
            });
            // Another node changes the rules.
            let other = world.store(1);
            let change = async {
                runtime.sleep(Duration::from_micros(world.random(30_000))).await;
                let written = other
                    .catalog
                    .write_bucket_settings("bucket", "lifecycle", None, Condition::None)
                    .await;
                written.expect("rules");
                shop.keys().await.len()
            };
            let (expired, then) = join(shop.store.lifecycle.expire("bucket"), change).await;
            let left = shop.keys().await.len();
            assert!(left + AT_ONCE >= then, "seed {seed}: {then} objects, then {left}: {expired:?}");
            usize::from(left > 0)
        });
    }
    assert!(stopped > 5, "only {stopped} passes were stopped");
}

#[test]
fn a_version_that_was_locked_in_time_stays() {
    for seed in 1..=40 {
        run_for(seed, YEAR, async move |runtime| {
            let world = World::new(&runtime, seed, 1, 2, 1);
            let rules = "rule\nstatus Enabled\nprefix \nnoncurrent-days 1\n";
            let shop = shop(&world, Versioning::Enabled, rules).await;
            let first = shop.put("key", b"first").await;
            shop.put("key", b"second").await;
            runtime.sleep(DAY * 3).await;
            let delay_us = 3000;
            world.faults.set(Faults {
                delay_us,
                ..Faults::default()
            });
            let lock = async {
                runtime.sleep(Duration::from_micros(world.random(30_000))).await;
                let hold = |metadata: &mut Metadata| metadata.pairs.push((LEGAL_HOLD.to_owned(), "ON".to_owned()));
                shop.change("key", Some(first), &hold).await
            };
            let (expired, locked) = join(shop.expire(), lock).await;
            runtime.sleep(DAY).await;
            shop.expire().await;
            let is_there = shop.versions().await.iter().any(|row| row.version == first);
            assert_eq!(is_there, locked.is_ok(), "seed {seed}: {expired:?} {locked:?}");
        });
    }
}

#[test]
fn incomplete_uploads_are_aborted() {
    run_for(1, YEAR, async move |runtime| {
        let shop = shop(
            &World::new(&runtime, 1, 2, 2, 1),
            Versioning::Off,
            "rule\nstatus Enabled\nprefix a\nupload-days 1\n",
        )
        .await;
        let begin = async |key: &'static [u8]| {
            let key = Bytes::from_static(key);
            let id = shop
                .store
                .create_upload(shop.bucket, &key, Metadata::default())
                .await
                .expect("upload");
            let mut body = TestBody::new(b"part", 5, [1; 16]);
            shop.store.put_part(shop.bucket, &key, id, 1, &mut body).await.expect("part");
            (key, id)
        };
        let (old, other) = (begin(b"a/old").await, begin(b"b").await);
        runtime.sleep(DAY).await;
        let young = begin(b"a/young").await;
        assert_eq!(shop.expire().await, Expired::default());
        runtime.sleep(DAY).await;
        let uploads = 1;
        assert_eq!(
            shop.expire().await,
            Expired {
                uploads,
                ..Expired::default()
            }
        );
        for ((key, id), is_open) in [(old, false), (other, true), (young, true)] {
            let parts = shop.store.list_parts(shop.bucket, &key, id, PartRange::ALL).await;
            assert_eq!(parts.is_ok(), is_open, "{key:?}");
        }
    });
}

#[test]
fn keys_that_cannot_be_removed_or_resolved_do_not_keep_later_ones_from_expiring() {
    run_for(1, YEAR, async move |runtime| {
        let shop = shop(&World::new(&runtime, 1, 1, 2, 2), Versioning::Off, TWO_DAYS).await;
        for number in 0..250 {
            shop.put(&format!("old/bad/{number}"), b"bytes").await;
        }
        shop.put("old/good", b"bytes").await;
        runtime.sleep(DAY * 4).await;
        shop.world.leave_in_doubt(|key, _| key.name.starts_with(b"old/bad/"));
        let expired = shop.expire().await;
        assert_eq!((expired.objects, expired.failed), (1, 250));
        assert_eq!(shop.world.live_keys("old/good"), 1, "only the drive that is down has it");
    });
}

#[test]
fn a_version_that_cannot_be_resolved_does_not_keep_others_from_expiring() {
    run_for(1, YEAR, async move |runtime| {
        let rules = "rule\nid a\nstatus Enabled\nnoncurrent-days 1\n";
        let shop = shop(&World::new(&runtime, 1, 1, 2, 2), Versioning::Enabled, rules).await;
        for key in ["a", "a", "b", "b", "c", "c"] {
            shop.put(key, b"bytes").await;
        }
        // Preserving the current version of `b` fails, and leaves a record that precedes its older version.
        shop.world
            .leave_in_doubt(|key, record| key.space == Space::Version && key.name.starts_with(b"b") && record.kind == Kind::Data);
        let (bucket, key, condition) = (shop.bucket, Bytes::from("b"), Condition::None);
        shop.store
            .delete(PutTarget { bucket, key, condition })
            .await
            .expect_err("no quorum");
        runtime.sleep(DAY * 4).await;
        let expired = shop.expire().await;
        assert_eq!((expired.versions, expired.failed), (3, 1));
    });
}
