//! The record of a cache bucket: creation, new limits, the settings that it refuses, and its report.

use crate::support::run;
use crate::support::world::World;
use bytes::Bytes;
use openlake_object::{CacheLimits, Condition, EtagAlgorithm, StoreError, Versioning};

const SMALL: CacheLimits = CacheLimits {
    max_bytes: 1 << 20,
    max_age_seconds: 60,
};
const LARGE: CacheLimits = CacheLimits {
    max_bytes: 1 << 40,
    max_age_seconds: 0,
};

fn assert_refused(outcome: Result<(), StoreError>, words: &str) {
    let is_refusal =
        matches!(&outcome, Err(StoreError::Body(error)) if error.code == "InvalidBucketState" && error.message.contains(words));
    assert!(is_refusal, "{words}: {outcome:?}");
}

#[test]
fn every_node_follows_the_limits_and_no_bucket_changes_its_kind() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        let (store, other) = (world.store(0), world.store(1));
        let created = store.catalog.create_cache_bucket("kv", SMALL).await.expect("create");
        assert_eq!(other.catalog.bucket_name(created.id).as_deref(), Some("kv"));
        assert_eq!(other.bucket("kv").await.expect("bucket").cache, Some(SMALL));
        assert_eq!(other.etag_of_new("kv", false).await, Ok(EtagAlgorithm::Crc64));
        store.catalog.resize_cache("kv", LARGE).await.expect("resize");
        assert_eq!(other.bucket("kv").await.expect("bucket").cache, Some(LARGE));
        let policy = store
            .catalog
            .write_bucket_settings("kv", "policy", Some(Bytes::from("text")), Condition::None);
        policy.await.expect("policy");
        let view = other.bucket("kv").await.expect("bucket");
        assert_eq!((view.id, view.cache), (created.id, Some(LARGE)));

        store.catalog.create_bucket("durable").await.expect("create");
        assert_eq!(store.catalog.create_bucket("kv").await, Err(StoreError::PreconditionFailed));
        assert_eq!(
            store.catalog.create_cache_bucket("durable", SMALL).await,
            Err(StoreError::PreconditionFailed)
        );
        assert_refused(store.catalog.resize_cache("durable", SMALL).await, "is durable");
        assert_eq!(other.bucket("durable").await.expect("bucket").cache, None);
        assert_eq!(store.catalog.resize_cache("none", SMALL).await, Err(StoreError::NoSuchBucket));
    });
}

#[test]
fn every_node_can_name_a_cache_that_reuses_the_name_of_a_deleted_bucket() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        let (store, other) = (world.store(0), world.store(1));
        store.catalog.create_bucket("kv").await.expect("create");
        assert_eq!(store.catalog.delete_bucket("kv").await, Ok(true));
        let created = store.catalog.create_cache_bucket("kv", SMALL).await.expect("create");
        assert_eq!(other.catalog.bucket_name(created.id).as_deref(), Some("kv"));
    });
}

#[test]
fn features_of_durable_buckets_are_refused_by_name() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        let store = world.store(0);
        store.catalog.create_cache_bucket("kv", SMALL).await.expect("create");
        for versioning in [Versioning::Enabled, Versioning::Suspended] {
            assert_refused(store.catalog.set_versioning("kv", versioning).await, "versioning");
        }
        assert_refused(
            store.catalog.write_object_lock("kv", Bytes::from("enabled\n")).await,
            "cannot have Object Lock",
        );
        for (setting, feature) in [("quota", "quota"), ("lifecycle", "lifecycle"), ("etag", "ETag")] {
            let write = |text| store.catalog.write_bucket_settings("kv", setting, text, Condition::None);
            assert_refused(write(Some(Bytes::from("text"))).await, feature);
            assert_eq!(store.catalog.read_bucket_settings("kv", setting).await, Ok(None));
            assert_eq!(write(None).await, Ok(()), "a removal of {setting}");
        }
    });
}

#[test]
fn a_report_has_the_limits_and_counts_the_drives_that_are_missing() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        let store = world.store(0);
        store.catalog.create_bucket("durable").await.expect("create");
        store.catalog.create_cache_bucket("kv", SMALL).await.expect("create");
        for unavailable in [0, 1] {
            world.set_down(3, unavailable == 1);
            let (reports, _) = store.catalog.report_buckets().await.expect("report");
            let caches = reports
                .iter()
                .map(|report| report.cache.map(|cache| (cache.limits, cache.unavailable_drives)));
            assert_eq!(caches.collect::<Vec<_>>(), [None, Some((SMALL, unavailable))]);
        }
    });
}
