//! Versioned buckets, compared with a simple model: what is written, deleted and removed is listed and read as it should be.

use crate::support::body::{TestBody, collect, pattern};
use crate::support::run;
use crate::support::world::{Faults, World};
use bytes::Bytes;
use openlake_drive::Space;
use openlake_object::{
    BucketView, CompletePart, Condition, Metadata, PutTarget, Removed, Store, StoreError, VersionId, VersionMarker, VersionRow, Versioning,
};
use std::rc::Rc;
use std::time::Duration;

/// A version in the model; no bytes: a delete marker.
#[derive(Clone, Debug)]
struct Kept {
    id: VersionId,
    bytes: Option<Vec<u8>>,
    tag: String,
}

/// What one key holds, newest first.
#[derive(Clone, Debug, Default)]
struct Object {
    versions: Vec<Kept>,
}

impl Object {
    fn write(&mut self, versioning: Versioning, kept: Kept) {
        if versioning != Versioning::Enabled {
            self.versions.retain(|version| version.id != VersionId::Null);
        }
        if versioning != Versioning::Off || kept.bytes.is_some() {
            self.versions.insert(0, kept);
        }
    }
}

struct Shop {
    store: Store,
    bucket: BucketView,
    objects: Vec<(Bytes, Object)>,
    randomness: u64,
}

const KEYS: [&str; 4] = ["a", "a/b", "a/c", "b"];

impl Shop {
    fn random(&mut self, below: usize) -> usize {
        self.randomness ^= self.randomness << 13;
        self.randomness ^= self.randomness >> 7;
        self.randomness ^= self.randomness << 17;
        (self.randomness % below as u64) as usize
    }
    async fn set_versioning(&mut self, versioning: Versioning) {
        self.store.catalog.set_versioning("bucket", versioning).await.expect("versioning");
        self.bucket = self.store.bucket("bucket").await.expect("bucket");
        assert_eq!(self.bucket.versioning, versioning);
    }
    fn target(&self, key: usize) -> PutTarget {
        PutTarget {
            bucket: self.bucket,
            key: self.objects[key].0.clone(),
            condition: Condition::None,
        }
    }
    async fn put(&mut self, key: usize, bytes: Vec<u8>) {
        let etag = openlake_checksum::md5::digest(&bytes);
        let info = self
            .store
            .put(self.target(key), &mut TestBody::new(&bytes, 70_000, etag))
            .await
            .expect("put");
        let (id, bytes, tag) = (info.version_id, Some(bytes), String::new());
        assert_eq!(id == VersionId::Null, self.bucket.versioning != Versioning::Enabled);
        self.objects[key].1.write(self.bucket.versioning, Kept { id, bytes, tag });
    }
    async fn put_multipart(&mut self, key: usize) {
        let (bucket, name) = (self.bucket, self.objects[key].0.clone());
        let upload = self.store.create_upload(bucket, &name, Metadata::default()).await.expect("upload");
        let parts = [pattern(self.randomness, 5 << 20), pattern(self.randomness + 1, 10)];
        let mut named = Vec::new();
        for (number, bytes) in (1..).zip(&parts) {
            let etag = openlake_checksum::md5::digest(bytes);
            let mut body = TestBody::new(bytes, 200_000, etag);
            self.store.put_part(bucket, &name, upload, number, &mut body).await.expect("part");
            named.push(CompletePart { number, etag });
        }
        let info = self
            .store
            .complete_upload(bucket, &name, upload, &named, Condition::None)
            .await
            .expect("complete");
        let (id, bytes, tag) = (info.version_id, Some(parts.concat()), String::new());
        self.objects[key].1.write(bucket.versioning, Kept { id, bytes, tag });
    }
    async fn delete(&mut self, key: usize) {
        let marker = self.store.delete(self.target(key)).await.expect("delete");
        assert_eq!(marker.is_some(), self.bucket.versioning != Versioning::Off);
        let (id, tag) = (marker.unwrap_or(VersionId::Null), String::new());
        self.objects[key].1.write(self.bucket.versioning, Kept { id, bytes: None, tag });
    }
    async fn remove(&mut self, key: usize, place: usize) {
        let kept = self.objects[key].1.versions.remove(place);
        let name = &self.objects[key].0;
        let removed = self.store.delete_version(self.bucket, name, kept.id, false).await;
        let was_marker = kept.bytes.is_none();
        assert_eq!(removed, Ok(Some(Removed { was_marker })));
        assert_eq!(self.store.delete_version(self.bucket, name, kept.id, false).await, Ok(None));
    }
    async fn tag(&mut self, key: usize, place: usize) {
        let text = self.randomness.to_string();
        let (name, object) = &mut self.objects[key];
        let kept = &mut object.versions[place];
        let version = (place > 0).then_some(kept.id);
        let change = |metadata: &mut Metadata| {
            metadata.set_tags([("tag", text.as_str())]);
            Ok(())
        };
        let changed = self.store.change_metadata(self.bucket, name, version, &change).await;
        match kept.bytes {
            Some(_) => {
                assert_eq!(changed.expect("tagged").version_id, kept.id);
                kept.tag = text;
            }
            None if version.is_some() => assert!(matches!(changed, Err(StoreError::IsDeleteMarker(_))), "{changed:?}"),
            None => assert!(matches!(changed, Err(StoreError::Deleted(_))), "{changed:?}"),
        }
    }
    async fn step(&mut self) {
        let key = self.random(KEYS.len());
        let versions = self.objects[key].1.versions.len();
        match self.random(12) {
            0..=2 => {
                let size = [0, 10, 5000, 300_000][self.random(4)];
                self.put(key, pattern(self.randomness, size)).await;
            }
            3 => self.put_multipart(key).await,
            4..=5 => self.delete(key).await,
            6..=8 if versions > 0 => {
                let place = self.random(versions);
                self.remove(key, place).await;
            }
            9..=10 if versions > 0 => {
                let place = self.random(versions);
                self.tag(key, place).await;
            }
            11 if self.bucket.versioning != Versioning::Off => {
                let versioning = [Versioning::Enabled, Versioning::Suspended][self.random(2)];
                self.set_versioning(versioning).await;
            }
            _ => {}
        }
    }

    async fn bytes_of(&self, key: &Bytes, version: Option<VersionId>) -> Result<(Vec<u8>, VersionId, String), StoreError> {
        let (info, _, _, body) = self.store.get(self.bucket, key, version, None).await?;
        let tag = info.metadata.tags().next().map(|(_, tag)| tag.to_owned()).unwrap_or_default();
        Ok((collect(body).await?, info.version_id, tag))
    }
    async fn check(&self) {
        for (key, object) in &self.objects {
            let newest = self.bytes_of(key, None).await;
            match object.versions.first() {
                None => assert_eq!(newest, Err(StoreError::NoSuchKey)),
                Some(Kept { bytes: None, id, .. }) => match newest {
                    Err(StoreError::Deleted(marker)) => assert_eq!(marker.version, id.to_string()),
                    other => panic!("{key:?}: {other:?} instead of marker {id}"),
                },
                Some(Kept {
                    bytes: Some(bytes),
                    id,
                    tag,
                }) => assert!(newest == Ok((bytes.clone(), *id, tag.clone())), "{key:?} {id}"),
            }
            for kept in &object.versions {
                let found = self.bytes_of(key, Some(kept.id)).await;
                match &kept.bytes {
                    Some(bytes) => assert!(
                        found == Ok((bytes.clone(), kept.id, kept.tag.clone())),
                        "{key:?} {}: {:?}",
                        kept.id,
                        found.err()
                    ),
                    None => assert!(matches!(found, Err(StoreError::IsDeleteMarker(_)))),
                }
            }
        }
        for limit in [1, 2, 1000] {
            let rows = self.listed(limit).await;
            let expected = self.objects.iter().flat_map(|(key, object)| {
                let rows = object.versions.iter().enumerate();
                rows.map(move |(place, kept)| (key.clone(), kept.id, place == 0, kept.bytes.as_ref().map_or(0, Vec::len) as u64))
            });
            let found = rows
                .iter()
                .map(|row| (row.row.key.clone(), row.version, row.is_newest, row.row.size));
            assert_eq!(found.collect::<Vec<_>>(), expected.collect::<Vec<_>>(), "pages of {limit}");
        }
    }
    async fn listed(&self, limit: usize) -> Vec<VersionRow> {
        let (prefix, mut rows) = (Bytes::new(), Vec::new());
        let mut after = VersionMarker::default();
        loop {
            let page = self
                .store
                .list_versions(self.bucket, (&prefix, b""), &after, limit)
                .await
                .expect("list");
            assert!(page.rows.len() <= limit);
            rows.extend(page.rows);
            match page.next {
                Some(next) => after = next,
                None => return rows,
            }
        }
    }
}

async fn shop(world: &Rc<World>, seed: u64) -> Shop {
    let store = world.store(0);
    let bucket = store.catalog.create_bucket("bucket").await.expect("create");
    Shop {
        store,
        bucket,
        objects: KEYS.map(|key| (Bytes::from_static(key.as_bytes()), Object::default())).to_vec(),
        randomness: seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1,
    }
}

#[test]
fn versions_are_preserved_listed_and_removed_as_in_a_simple_model() {
    for seed in 1..=12 {
        println!("seed {seed}");
        run(async move |runtime| {
            let (data, parity) = [(1, 1), (2, 1), (2, 2)][seed as usize % 3];
            let world = World::new(&runtime, seed, 2, data, parity);
            if seed % 2 == 0 {
                world.faults.set(Faults {
                    lose_mark: 300,
                    delay_us: 3000,
                    ..Faults::default()
                });
            }
            let mut shop = shop(&world, seed).await;
            for _ in 0..8 {
                shop.step().await;
            }
            shop.check().await;
            shop.set_versioning(Versioning::Enabled).await;
            for _ in 0..8 {
                for _ in 0..5 {
                    shop.step().await;
                }
                shop.check().await;
            }
        });
    }
}

#[test]
fn suspended_buckets_hold_one_null_version() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 1);
        let mut shop = shop(&world, 5).await;
        shop.put(0, vec![1; 300_000]).await;
        shop.set_versioning(Versioning::Enabled).await;
        shop.put(0, vec![2]).await;
        shop.set_versioning(Versioning::Suspended).await;
        shop.put(0, vec![3]).await;
        runtime.sleep(Duration::from_secs(1)).await;
        shop.check().await;
        // The bytes of the first one are not kept for nothing.
        assert_eq!(world.live_names(Space::Version, ""), 1);
    });
}

#[test]
fn lists_of_versions_support_prefixes_and_continue_where_a_page_ended() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 2, 2, 1);
        let mut shop = shop(&world, 5).await;
        shop.set_versioning(Versioning::Enabled).await;
        for key in [0, 1, 2, 3, 0, 1] {
            shop.put(key, vec![key as u8]).await;
        }
        let prefix = Bytes::new();
        let mut after = VersionMarker::default();
        let mut reported = Vec::new();
        loop {
            let page = shop
                .store
                .list_versions(shop.bucket, (&prefix, b"/"), &after, 1)
                .await
                .expect("list");
            reported.extend(page.rows.iter().map(|row| String::from_utf8_lossy(&row.row.key).into_owned()));
            reported.extend(page.prefixes.iter().map(|prefix| String::from_utf8_lossy(prefix).into_owned()));
            match page.next {
                Some(next) => after = next,
                None => break,
            }
        }
        assert_eq!(reported, ["a", "a", "a/", "b"]);
        runtime.sleep(Duration::from_millis(1)).await;
    });
}

#[test]
fn removing_each_page_of_versions_before_the_next_removes_them_all() {
    run(async move |runtime| {
        for limit in 1..=5 {
            let world = World::new(&runtime, 1, 2, 2, 1);
            let mut shop = shop(&world, 5).await;
            for versioning in [Versioning::Off, Versioning::Enabled, Versioning::Suspended, Versioning::Enabled] {
                shop.set_versioning(versioning).await;
                for key in [0, 0, 1] {
                    shop.put(key, vec![key as u8]).await;
                }
            }
            let (prefix, mut removed) = (Bytes::new(), 0);
            let mut after = VersionMarker::default();
            loop {
                let page = shop
                    .store
                    .list_versions(shop.bucket, (&prefix, b""), &after, limit)
                    .await
                    .expect("list");
                for row in &page.rows {
                    let gone = shop.store.delete_version(shop.bucket, &row.row.key, row.version, false).await;
                    removed += usize::from(gone.expect("delete").is_some());
                }
                match page.next {
                    Some(next) => after = next,
                    None => break,
                }
            }
            assert_eq!(removed, 8, "{limit} at once");
            assert_eq!(shop.store.catalog.delete_bucket("bucket").await, Ok(true));
        }
    });
}

#[test]
fn a_version_is_read_to_its_end_though_it_is_overwritten() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 2, 2, 1);
        let mut shop = shop(&world, 5).await;
        shop.set_versioning(Versioning::Enabled).await;
        let bytes = pattern(1, 8 << 20);
        shop.put(0, bytes.clone()).await;
        let name = shop.objects[0].0.clone();
        let (.., mut body) = shop.store.get(shop.bucket, &name, None, None).await.expect("get");
        let mut read = body.next().await.expect("more").expect("bytes").to_vec();
        for round in 0..3 {
            shop.put(0, vec![round]).await;
            // Longer than drives keep for readers what was overwritten.
            runtime.sleep(Duration::from_secs(600)).await;
        }
        while let Some(piece) = body.next().await {
            read.extend_from_slice(&piece.expect("the rest"));
        }
        assert!(read == bytes);
    });
}
