//! Settings of buckets: one value for all nodes at any time, applied when a write returns, gone with the bucket.

use crate::support::linear::{Entry, Event, is_linearizable};
use crate::support::world::{Faults, World};
use crate::support::{run, run_seeded};
use bytes::Bytes;
use futures_util::future::{Either, join_all, select};
use openlake_object::{Condition, Store, StoreError};
use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::time::Duration;

const NAME: &str = "tagging";

async fn write(store: &Store, text: &str) -> Result<(), StoreError> {
    let text = Bytes::from(text.to_owned());
    store
        .catalog
        .write_bucket_settings("photos", NAME, Some(text), Condition::None)
        .await
}

async fn read(store: &Store) -> Result<Option<String>, StoreError> {
    let found = store.catalog.read_bucket_settings("photos", NAME).await?;
    Ok(found.map(|settings| settings.text))
}

#[test]
fn what_one_node_wrote_every_node_reads_at_once() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 3, 2, 2);
        let stores: Vec<Store> = (0..4).map(|node| world.store(node)).collect();
        assert_eq!(write(&stores[0], "a").await, Err(StoreError::NoSuchBucket));
        stores[0].catalog.create_bucket("photos").await.expect("create");
        for (round, writer) in stores.iter().enumerate() {
            let text = format!("round {round}");
            write(writer, &text).await.expect("write");
            for reader in &stores {
                assert_eq!(read(reader).await, Ok(Some(text.clone())));
            }
        }
        assert_eq!(stores[1].catalog.read_bucket_settings("photos", "cors").await, Ok(None));
        let removed = stores[2].catalog.write_bucket_settings("photos", NAME, None, Condition::None);
        removed.await.expect("remove");
        for reader in &stores {
            assert_eq!(read(reader).await, Ok(None));
        }
    });
}

/// A node that missed the change uses the old setting until it contacts another node, or asks.
#[test]
fn the_cache_of_a_node_changes_with_the_setting() {
    run(async move |runtime| {
        let world = World::new(&runtime, 8, 1, 2, 2);
        let (one, two, deaf) = (world.store(0), world.store(1), world.store(3));
        let bucket = one.catalog.create_bucket("photos").await.expect("create");
        let cached = async |store: &Store, current| {
            let text = store.cached_bucket_settings("photos", NAME, current).await.expect("recall");
            text.map(|text| text.to_string())
        };
        for store in [&one, &two, &deaf] {
            assert_eq!(cached(store, false).await, None);
        }
        let asked = world.calls.get();
        assert_eq!(cached(&two, false).await, None);
        assert_eq!(world.calls.get(), asked, "what is remembered costs nothing");
        world.deafen(&[3]);
        for text in ["first", "second"] {
            write(&one, text).await.expect("write");
            assert_eq!(cached(&two, false).await.as_deref(), Some(text));
            assert_ne!(cached(&deaf, false).await.as_deref(), Some(text));
            if text == "first" {
                let found = deaf.head(bucket, &Bytes::from_static(b"key"), None).await;
                assert_eq!(found.map(drop), Err(StoreError::NoSuchKey));
                assert_eq!(cached(&deaf, false).await.as_deref(), Some(text), "after any request");
            } else {
                assert_eq!(cached(&deaf, true).await.as_deref(), Some(text), "when it asks");
            }
        }
    });
}

#[test]
fn settings_belong_to_the_bucket_and_not_to_its_name() {
    run(async move |runtime| {
        let world = World::new(&runtime, 2, 2, 2, 1);
        let (one, two) = (world.store(0), world.store(1));
        one.catalog.create_bucket("photos").await.expect("create");
        write(&two, "old").await.expect("write");
        assert_eq!(one.catalog.delete_bucket("photos").await, Ok(true), "settings do not fill a bucket");
        assert_eq!(read(&two).await, Err(StoreError::NoSuchBucket));
        assert_eq!(write(&two, "late").await, Err(StoreError::NoSuchBucket));
        one.catalog.create_bucket("photos").await.expect("create again");
        assert_eq!(read(&two).await, Ok(None));
        write(&two, "new").await.expect("write");
        assert_eq!(world.live_keys("setting/"), 2);
        one.reconciler.sweep_deleted_buckets(Duration::ZERO).await.expect("sweep");
        runtime.sleep(Duration::from_secs(1)).await;
        assert_eq!(world.live_keys("setting/"), 1, "nothing is left of the deleted bucket");
        assert_eq!(read(&one).await, Ok(Some("new".to_owned())));
    });
}

#[test]
fn conditions_refer_to_the_applied_setting() {
    run(async move |runtime| {
        let world = World::new(&runtime, 3, 1, 2, 2);
        let store = world.store(0);
        store.catalog.create_bucket("photos").await.expect("create");
        let text = |text: &'static str| Some(Bytes::from_static(text.as_bytes()));
        let write_if = |text, condition| store.catalog.write_bucket_settings("photos", NAME, text, condition);
        assert_eq!(write_if(text("a"), Condition::Exists).await, Err(StoreError::PreconditionFailed));
        write_if(text("a"), Condition::Absent).await.expect("absent");
        assert_eq!(write_if(text("b"), Condition::Absent).await, Err(StoreError::PreconditionFailed));
        let first = store
            .catalog
            .read_bucket_settings("photos", NAME)
            .await
            .expect("read")
            .expect("there");
        let unchanged = Condition::Matches {
            etag: first.etag,
            parts: 0,
        };
        write_if(text("b"), unchanged.clone()).await.expect("unchanged");
        assert_eq!(write_if(text("c"), unchanged.clone()).await, Err(StoreError::PreconditionFailed));
        assert_eq!(write_if(None, unchanged).await, Err(StoreError::PreconditionFailed));
        assert_eq!(read(&store).await, Ok(Some("b".to_owned())));
        write_if(None, Condition::Exists).await.expect("remove");
        write_if(text("d"), Condition::Absent).await.expect("absent again");
    });
}

#[test]
fn what_is_too_large_or_misnamed_is_refused_before_anything_is_asked() {
    run(async move |runtime| {
        let world = World::new(&runtime, 4, 1, 2, 1);
        let store = world.store(0);
        store.catalog.create_bucket("photos").await.expect("create");
        let largest = "x".repeat(1 << 20);
        write(&store, &largest).await.expect("the largest");
        assert_eq!(read(&world.store(2)).await, Ok(Some(largest.clone())));
        let before = world.calls.get();
        let refused = write(&store, &(largest + "x")).await;
        assert!(
            matches!(&refused, Err(StoreError::Invalid(text)) if text.contains("1048577") && text.contains("1048576")),
            "{refused:?}"
        );
        for name in ["", "a/b", "Tagging", "..", &"x".repeat(65)] {
            let refused = store.catalog.write_bucket_settings("photos", name, None, Condition::None).await;
            assert!(matches!(refused, Err(StoreError::Invalid(_))), "{name}: {refused:?}");
        }
        assert_eq!(world.calls.get(), before);
    });
}

/// Once anybody has read a setting, no request gets through that was made by a node that may not know it.
#[test]
fn a_setting_that_was_read_is_applied_though_its_writer_died() {
    run(async move |runtime| {
        let mut halfway = 0;
        for cut_ms in 0..80 {
            let world = World::new(&runtime, 5, 1, 2, 2);
            (0..4).for_each(|slot| world.slow_down(slot, Duration::from_millis(2)));
            let (one, two) = (world.store(0), world.store(1));
            one.catalog.create_bucket("photos").await.expect("create");
            write(&one, "old").await.expect("write");
            let removes = cut_ms % 2 == 1;
            let before = two.bucket("photos").await.expect("view");
            {
                let text = (!removes).then(|| Bytes::from_static(b"new"));
                let work = pin!(one.catalog.write_bucket_settings("photos", NAME, text, Condition::None));
                let crash = pin!(runtime.sleep(Duration::from_millis(cut_ms)));
                let _ = select(work, crash).await;
            }
            let seen = read(&two).await.expect("read");
            if seen != Some("old".to_owned()) {
                assert_eq!(seen.is_none(), removes);
                assert!(
                    world.admitting(before) < 2,
                    "after {cut_ms} ms: {} nodes admit requests made before",
                    world.admitting(before)
                );
                halfway += u32::from(world.admitting(before) == 0);
            }
        }
        assert!(halfway > 5, "{halfway}");
    });
}

#[test]
fn a_setting_survives_a_deletion_that_is_taken_back() {
    run(async move |runtime| {
        let mut survived = 0;
        for cut_ms in 0..60 {
            let world = World::new(&runtime, 6, 1, 2, 1);
            (0..3).for_each(|slot| world.slow_down(slot, Duration::from_millis(2)));
            let (one, two) = (world.store(0), world.store(1));
            one.catalog.create_bucket("photos").await.expect("create");
            write(&one, "kept").await.expect("write");
            {
                let (delete, crash) = (
                    pin!(one.catalog.delete_bucket("photos")),
                    pin!(runtime.sleep(Duration::from_millis(cut_ms))),
                );
                let _ = select(delete, crash).await;
            }
            runtime.sleep(world.deadline.get() * 4).await;
            // Whoever meets the abandoned deletion first takes it back, after a wait.
            let _ = two.bucket("photos").await;
            two.reconciler.sweep_deleted_buckets(Duration::ZERO).await.expect("sweep");
            match read(&two).await {
                Ok(text) => {
                    assert_eq!(text, Some("kept".to_owned()), "cut after {cut_ms} ms");
                    survived += 1;
                }
                result => assert_eq!(result, Err(StoreError::NoSuchBucket)),
            }
        }
        assert!((5..60).contains(&survived), "{survived}");
    });
}

#[test]
fn settings_that_are_written_meanwhile_do_not_keep_a_bucket_from_being_deleted() {
    for seed in 0..60 {
        run_seeded(seed, async move |runtime| {
            let world = World::new(&runtime, seed, 1, 2, 2);
            world.faults.set(Faults {
                delay_us: 2000,
                ..Faults::default()
            });
            let (one, two) = (world.store(0), world.store(1));
            one.catalog.create_bucket("photos").await.expect("create");
            let writes = async {
                for number in 0..5 {
                    match write(&two, &number.to_string()).await {
                        // Unknown: some drives took it before the bucket went.
                        Ok(()) | Err(StoreError::NoSuchBucket | StoreError::Unknown(_)) => {}
                        result => panic!("seed {seed}: {result:?}"),
                    }
                }
            };
            let deletion = async {
                runtime.sleep(Duration::from_millis(seed)).await;
                assert_eq!(one.catalog.delete_bucket("photos").await, Ok(true), "seed {seed}");
            };
            futures_util::future::join(writes, deletion).await;
            one.catalog.create_bucket("photos").await.expect("create again");
            assert_eq!(read(&two).await, Ok(None), "seed {seed}");
        });
    }
}

/// Random histories of writers, removers and readers with loss, delay and crashes.
#[test]
fn histories_of_a_setting_are_linearizable() {
    let seeds = std::env::var("OPENLAKE_SEED").ok().and_then(|seed| seed.parse().ok());
    for seed in seeds.map_or(0..150, |seed| seed..seed + 1) {
        run_seeded(seed, async move |runtime| {
            let world = World::new(&runtime, seed, 1, 2, 2);
            world.store(0).catalog.create_bucket("photos").await.expect("create");
            world.faults.set(Faults {
                lose_request: 20,
                lose_answer: 20,
                lose_mark: 300,
                delay_us: 1500,
                very_late: 5,
            });
            let (time, values) = (Cell::new(0u64), Cell::new(0u32));
            let tick = || {
                time.set(time.get() + 1);
                time.get()
            };
            let history: RefCell<Vec<Entry>> = RefCell::default();
            let client = async |node: u32| {
                for _ in 0..5 {
                    let (start, store) = (tick(), world.store(node));
                    values.set(values.get() + 1);
                    let id = values.get();
                    let text = |id: u32| Some(Bytes::from(id.to_string()));
                    let done = |result: Result<(), StoreError>| match result {
                        Ok(()) => Some(Some(true)),
                        Err(StoreError::PreconditionFailed) => Some(Some(false)),
                        Err(StoreError::Unknown(_)) => Some(None),
                        Err(_) => None,
                    };
                    let operate = async |text, condition| done(store.catalog.write_bucket_settings("photos", NAME, text, condition).await);
                    let kind = world.random(8);
                    let work = async {
                        match kind {
                            0..3 => operate(text(id), Condition::None).await.map(|done| Event::Put { id, done }),
                            3 => operate(None, Condition::None).await.map(|done| Event::Delete { done }),
                            4 => operate(text(id), Condition::Absent)
                                .await
                                .map(|done| Event::PutIfAbsent { id, done }),
                            _ => read(&store).await.ok().map(|text| Event::Get {
                                saw: text.map(|text| text.parse().expect("a number")),
                            }),
                        }
                    };
                    let crash_ms = if world.random(8) == 0 { world.random(20) } else { 3_600_000 };
                    let (work, crash) = (pin!(work), pin!(runtime.sleep(Duration::from_millis(crash_ms))));
                    let event = match select(work, crash).await {
                        Either::Left((event, _)) => event,
                        // It may still take effect.
                        Either::Right(_) => match kind {
                            0..3 => Some(Event::Put { id, done: None }),
                            3 => Some(Event::Delete { done: None }),
                            4 => Some(Event::PutIfAbsent { id, done: None }),
                            _ => None,
                        },
                    };
                    let Some(event) = event else { continue };
                    let is_open = matches!(
                        event,
                        Event::Put { done: None, .. } | Event::Delete { done: None } | Event::PutIfAbsent { done: None, .. }
                    );
                    let end = if is_open { u64::MAX } else { tick() };
                    history.borrow_mut().push(Entry { start, end, event });
                }
            };
            join_all((0..3).map(client)).await;
            let history = history.into_inner();
            assert!(is_linearizable(&history), "OPENLAKE_SEED={seed}: {history:#?}");
        });
    }
}
