//! Lists: byte order over all sets, common prefixes, pages, what must not appear, and 503 instead of a short list.

use crate::support::body::TestBody;
use crate::support::world::{Faults, World};
use crate::support::{run, run_seeded};
use bytes::Bytes;
use openlake_object::{BucketView, Condition, ListPage, Listing, PutTarget, Store, StoreError};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

fn target(bucket: BucketView, key: &str) -> PutTarget {
    PutTarget {
        bucket,
        key: Bytes::copy_from_slice(key.as_bytes()),
        condition: Condition::None,
    }
}

async fn put(store: &Store, bucket: BucketView, key: &str) {
    store
        .put(target(bucket, key), &mut TestBody::new(key.as_bytes(), 100, [1; 16]))
        .await
        .expect("put");
}

async fn page(
    store: &Store,
    bucket: BucketView,
    prefix: &str,
    delimiter: &str,
    after: &Bytes,
    limit: usize,
) -> Result<ListPage, StoreError> {
    store
        .list(bucket, Listing::new(prefix.as_bytes(), delimiter.as_bytes(), after, limit))
        .await
}

/// All keys and prefixes, page by page.
async fn all(store: &Store, bucket: BucketView, prefix: &str, delimiter: &str, limit: usize) -> (Vec<String>, Vec<String>) {
    let (mut keys, mut prefixes, mut after) = (Vec::new(), Vec::new(), Bytes::new());
    loop {
        let page = page(store, bucket, prefix, delimiter, &after, limit).await.expect("list");
        assert!(page.rows.len() + page.prefixes.len() <= limit);
        keys.extend(page.rows.iter().map(|row| String::from_utf8_lossy(&row.key).into_owned()));
        prefixes.extend(page.prefixes.iter().map(|prefix| String::from_utf8_lossy(prefix).into_owned()));
        match page.next {
            Some(next) => after = next,
            None => return (keys, prefixes),
        }
    }
}

/// What a list must show, from a plain set of keys.
fn expected(keys: &BTreeSet<String>, prefix: &str, delimiter: &str) -> (Vec<String>, Vec<String>) {
    let (mut rows, mut prefixes) = (Vec::new(), BTreeSet::new());
    for key in keys.iter().filter(|key| key.starts_with(prefix)) {
        match key[prefix.len()..].find(delimiter).filter(|_| !delimiter.is_empty()) {
            Some(at) => drop(prefixes.insert(key[..prefix.len() + at + delimiter.len()].to_owned())),
            None => rows.push(key.clone()),
        }
    }
    (rows, prefixes.into_iter().collect())
}

async fn world(runtime: &openlake_io::Runtime, seed: u64, sets: u32) -> (Rc<World>, Store, BucketView) {
    let world = World::new(runtime, seed, sets, 2, 2);
    let store = world.store(0);
    let bucket = store.catalog.create_bucket("bucket").await.expect("create");
    (world, store, bucket)
}

#[test]
fn pages_of_any_size_together_are_the_keys_in_order() {
    for seed in 0..12 {
        run_seeded(seed, async move |runtime| {
            let (world, store, bucket) = world(&runtime, seed, 1 + seed as u32 % 4).await;
            let mut keys = BTreeSet::new();
            (0..seed as u8 % 4).for_each(|slot| world.drive(slot, |drive| drive.is_release_0_1 = true));
            for _ in 0..120 {
                let depth = 1 + world.random(3);
                let key: Vec<String> = (0..depth)
                    .map(|_| ["a", "b", "cc", "d~", "é"][world.random(5) as usize].repeat(1 + world.random(2) as usize))
                    .collect();
                let key = key.join("/");
                if world.random(6) == 0 {
                    store.delete(target(bucket, &key)).await.expect("delete");
                    keys.remove(&key);
                } else {
                    put(&store, bucket, &key).await;
                    keys.insert(key);
                }
            }
            for (prefix, delimiter) in [
                ("", ""),
                ("", "/"),
                ("a/", "/"),
                ("a", "/"),
                ("b/", ""),
                ("", "c"),
                ("zzz", "/"),
                ("", "~/"),
            ] {
                for limit in [1, 2, 7, 1000] {
                    let found = all(&store, bucket, prefix, delimiter, limit).await;
                    assert_eq!(
                        found,
                        expected(&keys, prefix, delimiter),
                        "seed {seed} prefix {prefix:?} delimiter {delimiter:?} limit {limit}"
                    );
                }
            }
        });
    }
}

#[test]
fn a_page_ends_with_a_continuation_only_if_more_follows() {
    run(async move |runtime| {
        let (_, store, bucket) = world(&runtime, 1, 2).await;
        for key in ["a", "b", "c"] {
            put(&store, bucket, key).await;
        }
        assert_eq!(page(&store, bucket, "", "", &Bytes::new(), 3).await.expect("list").next, None);
        assert_eq!(
            page(&store, bucket, "", "", &Bytes::new(), 2).await.expect("list").next,
            Some(Bytes::from_static(b"b"))
        );
        assert_eq!(page(&store, bucket, "", "", &Bytes::new(), 0).await.expect("list").rows, vec![]);
    });
}

#[test]
fn too_few_drives_are_an_error_never_a_short_list() {
    run(async move |runtime| {
        let (world, store, bucket) = world(&runtime, 2, 2).await;
        put(&store, bucket, "key").await;
        runtime.sleep(Duration::from_millis(20)).await;
        for slot in 0..4 {
            world.set_down(slot, true);
            if slot < 2 {
                assert_eq!(all(&store, bucket, "", "", 10).await.0, ["key"], "{slot}");
            }
        }
        let result = page(&store, bucket, "", "", &Bytes::new(), 10).await;
        assert!(matches!(result, Err(StoreError::Unavailable(_))), "{result:?}");
    });
}

#[test]
fn keys_left_open_by_crashed_writers_and_lost_marks_are_settled() {
    run(async move |runtime| {
        let (world, store, bucket) = world(&runtime, 3, 2).await;
        world.faults.set(Faults {
            lose_mark: 1000,
            ..Faults::default()
        });
        let mut keys = BTreeSet::new();
        for n in 0..60 {
            let key = format!("key-{n:02}");
            world.set_down((n % 4) as u8, true);
            put(&store, bucket, &key).await;
            world.set_down((n % 4) as u8, false);
            keys.insert(key);
        }
        world.faults.set(Faults::default());
        let before = world.calls.get();
        assert_eq!(all(&store, bucket, "", "", 1000).await.0, keys.iter().cloned().collect::<Vec<_>>());
        let first = world.calls.get() - before;
        runtime.sleep(Duration::from_millis(50)).await;
        let before = world.calls.get();
        assert_eq!(all(&store, bucket, "", "", 1000).await.0.len(), 60);
        assert!(world.calls.get() - before <= first, "the second list has less to do");
    });
}

#[test]
fn a_blank_drives_list_does_not_count() {
    run(async move |runtime| {
        let (world, store, bucket) = world(&runtime, 4, 1).await;
        put(&store, bucket, "key").await;
        runtime.sleep(Duration::from_millis(20)).await;
        let min_ballot = world.drive(0, |drive| drive.highest_min_ballot());
        for slot in [0, 1] {
            world.drive(slot, |drive| drive.replace_by_blank(min_ballot));
        }
        assert_eq!(all(&store, bucket, "", "", 10).await.0, ["key"]);
    });
}

#[test]
fn an_undecidable_key_hides_no_keys_before_it() {
    run(async move |runtime| {
        let (world, store, bucket) = world(&runtime, 5, 8).await;
        let names: Vec<String> = (0..40).map(|n| format!("key-{n:02}")).collect();
        for name in &names {
            put(&store, bucket, name).await;
        }
        runtime.sleep(Duration::from_millis(50)).await;
        // Of one key in the middle two drives hold a newer version; a third does not take it, and the last cannot be asked.
        let open = &names[20];
        world.refuse_objects(&[2, 3]);
        let failed = store.put(target(bucket, open), &mut TestBody::new(b"newer", 5, [9; 16])).await;
        assert!(failed.is_err(), "{failed:?}");
        world.set_down(3, true);
        let mut shown = Vec::new();
        let mut after = Bytes::new();
        let error = loop {
            match store.list(bucket, Listing::new(b"", b"", &after, 7)).await {
                Ok(page) => {
                    shown.extend(page.rows.iter().map(|row| String::from_utf8_lossy(&row.key).into_owned()));
                    after = page.next.expect("it goes on");
                }
                Err(error) => break error,
            }
        };
        assert!(matches!(error, StoreError::Unavailable(_)), "{error:?}");
        assert_eq!(shown, names[..20]);
    });
}

#[test]
fn a_short_page_behind_many_deleted_keys_takes_few_rounds() {
    run(async move |runtime| {
        let (world, store, bucket) = world(&runtime, 6, 1).await;
        for n in 0..600 {
            let key = format!("key-{n:03}");
            put(&store, bucket, &key).await;
            store.delete(target(bucket, &key)).await.expect("delete");
        }
        put(&store, bucket, "last").await;
        runtime.sleep(Duration::from_millis(50)).await;
        let before = world.calls.get();
        let found = page(&store, bucket, "", "", &Bytes::new(), 1).await.expect("list");
        assert_eq!(found.rows.len(), 1);
        let calls = world.calls.get() - before;
        assert!(calls <= 20, "{calls} requests");
    });
}

#[test]
fn a_page_ends_after_many_deleted_keys_and_the_next_one_continues_there() {
    run(async move |runtime| {
        let (_world, store, bucket) = world(&runtime, 7, 1).await;
        put(&store, bucket, "a").await;
        for n in 0..21_000 {
            store.delete(target(bucket, &format!("gone/{n:05}/"))).await.expect("delete");
        }
        put(&store, bucket, "last").await;
        for delimiter in ["", "/"] {
            let first = page(&store, bucket, "", delimiter, &Bytes::new(), 10).await.expect("list");
            assert_eq!(first.rows.len(), 1, "{delimiter}");
            let next = first.next.expect("there is more");
            assert!(next.starts_with(b"gone/"), "{next:?}");
            let second = page(&store, bucket, "", delimiter, &next, 10).await.expect("list");
            let keys: Vec<&Bytes> = second.rows.iter().map(|row| &row.key).collect();
            assert_eq!((keys, second.next), (vec![&Bytes::from_static(b"last")], None), "{delimiter}");
        }
        // Here each deleted key has the name of a folder. A page that ended at one would skip what is in the folder.
        let folders = page(&store, bucket, "gone/", "/", &Bytes::new(), 10).await.expect("list");
        assert_eq!((folders.rows.len(), folders.next), (0, None));
    });
}

#[test]
fn a_folder_costs_as_little_as_a_key() {
    run(async move |runtime| {
        let (world, store, bucket) = world(&runtime, 5, 1).await;
        for folder in 0..20 {
            for n in 0..100 {
                put(&store, bucket, &format!("{folder:02}/{n:02}")).await;
            }
        }
        // Commit marks are on their way for a while.
        runtime.sleep(Duration::from_secs(1)).await;
        let before = world.calls.get();
        let found = page(&store, bucket, "", "/", &Bytes::new(), 100).await.expect("list");
        assert_eq!(found.prefixes.len(), 20);
        let calls = world.calls.get() - before;
        assert!(calls <= 6, "{calls} requests for 20 folders of 100 keys");
    });
}

#[test]
fn a_folder_whose_first_keys_are_in_doubt_is_shown_if_anything_is_in_it() {
    for delimiter in ["", "/"] {
        run(async move |runtime| {
            let (world, store, bucket) = world(&runtime, 5, 1).await;
            for name in ["a/1", "a/2", "a/3", "b/1", "c/1"] {
                put(&store, bucket, name).await;
            }
            runtime.sleep(Duration::from_secs(1)).await;
            // Slot 3 misses the deletions, and shows what is gone; then it is one of those that answer.
            world.set_down(3, true);
            for name in ["a/1", "a/2", "b/1"] {
                store.delete(target(bucket, name)).await.expect("delete");
            }
            runtime.sleep(Duration::from_secs(1)).await;
            world.set_down(3, false);
            for down in 0..3 {
                runtime.sleep(Duration::from_secs(5)).await;
                world.set_down(down, true);
                let found = page(&store, bucket, "", delimiter, &Bytes::new(), 100).await.expect("list");
                world.set_down(down, false);
                let keys: Vec<&[u8]> = found
                    .rows
                    .iter()
                    .map(|row| &row.key[..])
                    .chain(found.prefixes.iter().map(|name| &name[..]))
                    .collect();
                let expected: [&[u8]; 2] = if delimiter.is_empty() { [b"a/3", b"c/1"] } else { [b"a/", b"c/"] };
                assert_eq!(keys, expected, "{delimiter:?} without slot {down}");
            }
        });
    }
}

#[test]
fn a_page_never_ends_before_a_key_that_it_shows() {
    run(async move |runtime| {
        let (world, store, bucket) = world(&runtime, 7, 1).await;
        put(&store, bucket, "x1").await;
        // So many that the page is about to end where it comes to a key that one drive missed.
        for n in 0..12_700 {
            store.delete(target(bucket, &format!("x2/{n:05}"))).await.expect("delete");
        }
        world.set_down(0, true);
        put(&store, bucket, "x9").await;
        world.set_down(0, false);
        runtime.sleep(Duration::from_secs(5)).await;
        let found = all(&store, bucket, "", "", 10).await;
        assert_eq!(found.0, ["x1", "x9"]);
    });
}
