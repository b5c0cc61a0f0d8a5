//! Locked versions are never lost: whatever calls come, in whatever order, each is refused or allowed as in a simple model, and all that
//! the model still has can be read, with the lock that it should have.

use crate::support::body::{TestBody, collect, pattern};
use crate::support::run;
use crate::support::world::{Faults, World};
use bytes::Bytes;
use openlake_io::Runtime;
use openlake_object::{
    AskedLock, BucketView, CompletePart, Condition, LEGAL_HOLD, LOCK_MODE, LockChange, Metadata, PutTarget, RETAIN_UNTIL, Removed,
    Retention, RetentionMode, Store, StoreError, VersionId, Versioning,
};
use std::rc::Rc;
use std::time::Duration;

const BUCKET: &str = "backups";
const KEYS: [&str; 2] = ["a", "b"];
const DAY_MS: u64 = 24 * 3600 * 1000;
/// A call takes less. No lock ends while one is evaluated.
const CALL_MS: u64 = 10_000;

/// A version in the model; no bytes: a delete marker.
#[derive(Clone, Debug)]
struct Version {
    id: VersionId,
    bytes: Option<Vec<u8>>,
    tag: String,
    lock: AskedLock,
}

impl Version {
    fn is_protected(&self, now_ms: u64, bypasses_governance: bool) -> bool {
        let binds =
            |retention: Retention| retention.until_ms > now_ms && !(retention.mode == RetentionMode::Governance && bypasses_governance);
        self.lock.legal_hold == Some(true) || self.lock.retention.is_some_and(binds)
    }
}

struct Vault {
    runtime: Runtime,
    world: Rc<World>,
    store: Store,
    bucket: BucketView,
    /// Of each key, newest first.
    versions: [Vec<Version>; KEYS.len()],
    /// Mode and days.
    default: Option<(RetentionMode, u64)>,
    randomness: u64,
    refused: usize,
}

impl Vault {
    async fn new(runtime: &Runtime, seed: u64) -> Vault {
        let world = World::new(runtime, seed, 2, 2, 2);
        let store = world.store(0);
        store.catalog.create_bucket(BUCKET).await.expect("create");
        store.catalog.set_versioning(BUCKET, Versioning::Enabled).await.expect("versioning");
        store
            .catalog
            .write_object_lock(BUCKET, Bytes::from_static(b"enabled\n"))
            .await
            .expect("lock");
        Vault {
            bucket: store.bucket(BUCKET).await.expect("bucket"),
            runtime: runtime.clone(),
            world,
            store,
            versions: Default::default(),
            default: None,
            randomness: seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1,
            refused: 0,
        }
    }
    fn random(&mut self, below: u64) -> u64 {
        self.randomness ^= self.randomness << 13;
        self.randomness ^= self.randomness >> 7;
        self.randomness ^= self.randomness << 17;
        self.randomness % below
    }
    fn random_mode(&mut self) -> RetentionMode {
        [RetentionMode::Governance, RetentionMode::Compliance][self.random(2) as usize]
    }
    fn random_retention(&mut self) -> Retention {
        let until_ms = self.runtime.wall_ms() + CALL_MS + self.random(120_000);
        Retention {
            mode: self.random_mode(),
            until_ms,
        }
    }
    /// Waits until no lock is about to end.
    async fn time(&self) -> u64 {
        loop {
            let now_ms = self.runtime.wall_ms();
            let all = self.versions.iter().flatten();
            let mut ends = all.filter_map(|version| version.lock.retention).map(|retention| retention.until_ms);
            match ends.find(|end| (now_ms..=now_ms + CALL_MS).contains(end)) {
                Some(end) => self.runtime.sleep(Duration::from_millis(end - now_ms + 1)).await,
                None => return now_ms,
            }
        }
    }
    fn target(&self, key: usize) -> PutTarget {
        PutTarget {
            bucket: self.bucket,
            key: Bytes::from_static(KEYS[key].as_bytes()),
            condition: Condition::None,
        }
    }
    fn random_lock(&mut self) -> AskedLock {
        AskedLock {
            retention: (self.random(3) == 0).then(|| self.random_retention()),
            legal_hold: [None, None, Some(false), Some(true)][self.random(4) as usize],
        }
    }
    /// What the model expects a new version to have.
    fn lock_of_new(&self, asked: AskedLock, info: &Metadata) -> AskedLock {
        let found = read_lock(info);
        let Some((mode, days)) = self.default.filter(|_| asked.retention.is_none()) else {
            assert_eq!(found, asked);
            return asked;
        };
        let retention = found.retention.expect("the bucket's default retention");
        let exact = self.runtime.wall_ms() + days * DAY_MS;
        assert!(retention.mode == mode && (exact - CALL_MS..=exact).contains(&retention.until_ms));
        assert_eq!(found.legal_hold, asked.legal_hold);
        found
    }

    async fn put(&mut self, key: usize) {
        let asked = self.random_lock();
        let size = [0, 10, 300_000][self.random(3) as usize];
        let bytes = pattern(self.randomness, size);
        let pairs = self.store.lock_of_new(BUCKET, self.bucket, asked).await.expect("lock of new");
        let mut body = TestBody::new(&bytes, 70_000, openlake_checksum::md5::digest(&bytes));
        body.metadata = Metadata { pairs };
        let info = self.store.put(self.target(key), &mut body).await.expect("put");
        self.push(key, asked, info.version_id, bytes, &info.metadata);
    }
    async fn put_multipart(&mut self, key: usize) {
        let (asked, target) = (self.random_lock(), self.target(key));
        let pairs = match asked {
            // An upload that brings nothing is locked when it is completed.
            AskedLock {
                retention: None,
                legal_hold: None,
            } => Vec::new(),
            asked => self.store.lock_of_new(BUCKET, self.bucket, asked).await.expect("lock of new"),
        };
        let upload = self
            .store
            .create_upload(self.bucket, &target.key, Metadata { pairs })
            .await
            .expect("upload");
        let bytes = pattern(self.randomness, 1000);
        let etag = openlake_checksum::md5::digest(&bytes);
        let mut body = TestBody::new(&bytes, 1000, etag);
        self.store
            .put_part(self.bucket, &target.key, upload, 1, &mut body)
            .await
            .expect("part");
        let lock = self
            .store
            .lock_of_new(BUCKET, self.bucket, AskedLock::default())
            .await
            .expect("default");
        let parts = [CompletePart { number: 1, etag }];
        let done = self.store.complete_upload_expecting(target, upload, &parts, None, &lock).await;
        let info = done.expect("complete");
        self.push(key, asked, info.version_id, bytes, &info.metadata);
    }
    fn push(&mut self, key: usize, asked: AskedLock, id: VersionId, bytes: Vec<u8>, metadata: &Metadata) {
        let lock = self.lock_of_new(asked, metadata);
        let (bytes, tag) = (Some(bytes), String::new());
        self.versions[key].insert(0, Version { id, bytes, tag, lock });
    }
    async fn delete(&mut self, key: usize) {
        let id = self.store.delete(self.target(key)).await.expect("delete").expect("a marker");
        let (tag, lock) = (String::new(), AskedLock::default());
        self.versions[key].insert(
            0,
            Version {
                id,
                bytes: None,
                tag,
                lock,
            },
        );
    }

    async fn remove(&mut self, key: usize, place: usize) {
        let (now_ms, bypasses) = (self.time().await, self.random(2) == 0);
        let version = self.versions[key][place].clone();
        let removed = self
            .store
            .delete_version(self.bucket, &self.target(key).key, version.id, bypasses)
            .await;
        if version.is_protected(now_ms, bypasses) {
            assert_eq!(removed, Err(StoreError::Locked), "{version:?}");
            self.refused += 1;
            return;
        }
        let was_marker = version.bytes.is_none();
        assert_eq!(removed, Ok(Some(Removed { was_marker })), "{:?}", version.lock);
        self.versions[key].remove(place);
    }
    async fn change_lock(&mut self, key: usize, place: usize) {
        let now_ms = self.time().await;
        let bypasses_governance = self.random(2) == 0;
        let to = (self.random(4) > 0).then(|| self.random_retention());
        let change = match self.random(3) {
            0 => LockChange::LegalHold(self.random(2) == 0),
            _ => LockChange::Retention { to, bypasses_governance },
        };
        let name = self.target(key).key;
        let version = &mut self.versions[key][place];
        let named = (place > 0).then_some(version.id);
        let changed = self.store.change_lock(self.bucket, &name, named, change).await;
        if version.bytes.is_none() {
            assert!(
                matches!(changed, Err(StoreError::IsDeleteMarker(_) | StoreError::Deleted(_))),
                "{changed:?}"
            );
            return;
        }
        let now = version.lock.retention.filter(|now| now.until_ms > now_ms);
        let may = match (change, now) {
            (LockChange::LegalHold(_), _) | (_, None) => true,
            (_, Some(now)) => {
                let extends = to.is_some_and(|to| to.mode == now.mode && to.until_ms >= now.until_ms);
                extends || now.mode == RetentionMode::Governance && bypasses_governance
            }
        };
        if !may {
            assert_eq!(changed, Err(StoreError::Locked));
            self.refused += 1;
            return;
        }
        match change {
            LockChange::LegalHold(is_on) => version.lock.legal_hold = Some(is_on),
            LockChange::Retention { to, .. } => version.lock.retention = to,
        }
        assert_eq!(read_lock(&changed.expect("changed").metadata), version.lock);
    }
    async fn tag(&mut self, key: usize, place: usize) {
        let (tag, name) = (self.randomness.to_string(), self.target(key).key);
        let version = &mut self.versions[key][place];
        let change = |metadata: &mut Metadata| {
            metadata.set_tags([("tag", tag.as_str())]);
            Ok(())
        };
        let changed = self.store.change_metadata(self.bucket, &name, Some(version.id), &change).await;
        assert_eq!(changed.is_ok(), version.bytes.is_some());
        if version.bytes.is_some() {
            version.tag = tag;
        }
    }
    /// What would take more than one version with it.
    async fn sweep_all(&mut self) {
        match self.random(5) {
            0 => {
                let suspended = self.store.catalog.set_versioning(BUCKET, Versioning::Suspended).await;
                assert!(matches!(suspended, Err(StoreError::Body(error)) if error.code == "InvalidBucketState"));
            }
            1 if self.versions.iter().any(|versions| !versions.is_empty()) => {
                assert_eq!(self.store.catalog.delete_bucket(BUCKET).await, Ok(false));
            }
            2 => {
                self.runtime.sleep(Duration::from_secs(60)).await;
                self.store
                    .reconciler
                    .sweep_uploads(self.bucket, Duration::from_secs(1))
                    .await
                    .expect("sweep");
            }
            3 => {
                let (mode, days) = (self.random_mode(), 1 + self.random(3));
                self.default = (self.random(3) > 0).then_some((mode, days));
                let line = self.default.map(|(mode, days)| format!("default {} {days} days\n", mode.name()));
                let text = format!("enabled\n{}", line.unwrap_or_default());
                self.store.catalog.write_object_lock(BUCKET, text.into()).await.expect("default");
            }
            _ => {
                // One node is lost, or comes back.
                let slot = self.random(4) as u8;
                (0..4).for_each(|other| self.world.set_down(other, other == slot && slot > 0));
            }
        }
        self.bucket = self.store.bucket(BUCKET).await.expect("bucket");
    }

    async fn step(&mut self) {
        let key = self.random(KEYS.len() as u64) as usize;
        let versions = self.versions[key].len() as u64;
        match self.random(14) {
            0..=2 => self.put(key).await,
            3 => self.put_multipart(key).await,
            4 => self.delete(key).await,
            5 | 6 => self.sweep_all().await,
            _ if versions == 0 => {}
            step => {
                let place = self.random(versions) as usize;
                match step {
                    7..=9 => self.remove(key, place).await,
                    10..=12 => self.change_lock(key, place).await,
                    _ => self.tag(key, place).await,
                }
            }
        }
    }
    async fn check(&self) {
        for (key, versions) in self.versions.iter().enumerate() {
            for version in versions.iter().filter(|version| version.bytes.is_some()) {
                let key = self.target(key).key;
                let read = self.store.get(self.bucket, &key, Some(version.id), None).await;
                let (info, _, _, body) = read.unwrap_or_else(|error| panic!("{key:?} {}: {error:?}", version.id));
                assert_eq!(read_lock(&info.metadata), version.lock);
                assert_eq!(info.metadata.tags().next().map_or("", |(_, tag)| tag), version.tag);
                assert!(collect(body).await.ok() == version.bytes, "{key:?} {}", version.id);
            }
        }
    }
}

fn read_lock(metadata: &Metadata) -> AskedLock {
    let mode = metadata.get(LOCK_MODE).map(|mode| RetentionMode::from_name(mode).expect("mode"));
    AskedLock {
        retention: mode.map(|mode| Retention::new(mode, metadata.get(RETAIN_UNTIL).expect("date")).expect("a date")),
        legal_hold: metadata.get(LEGAL_HOLD).map(|hold| hold == "ON"),
    }
}

#[test]
fn no_sequence_of_calls_loses_a_protected_version() {
    let mut refused = 0;
    for seed in 1..=12 {
        println!("seed {seed}");
        refused += run(async move |runtime| {
            let mut vault = Vault::new(&runtime, seed).await;
            if seed % 2 == 0 {
                let faults = Faults {
                    lose_mark: 300,
                    delay_us: 3000,
                    ..Faults::default()
                };
                vault.world.faults.set(faults);
            }
            for _ in 0..12 {
                for _ in 0..6 {
                    vault.step().await;
                }
                vault.check().await;
            }
            vault.refused
        });
    }
    assert!(refused > 50, "only {refused} calls were refused");
}

#[test]
fn what_a_bucket_without_the_setting_is_asked_to_lock_is_refused() {
    run(async |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 1);
        let store = world.store(0);
        store.catalog.create_bucket(BUCKET).await.expect("create");
        let code = |error: StoreError| match error {
            StoreError::Body(error) => error.code,
            other => panic!("{other:?}"),
        };
        let text = Bytes::from_static(b"enabled\n");
        let early = store.catalog.write_object_lock(BUCKET, text.clone()).await;
        assert_eq!(early.map_err(code), Err("InvalidBucketState"));
        let held = AskedLock {
            legal_hold: Some(true),
            retention: None,
        };
        for versioning in [Versioning::Off, Versioning::Enabled, Versioning::Suspended] {
            store.catalog.set_versioning(BUCKET, versioning).await.expect("versioning");
            let bucket = store.bucket(BUCKET).await.expect("bucket");
            assert_eq!(store.lock_of_new(BUCKET, bucket, held).await.map_err(code), Err("InvalidRequest"));
            assert_eq!(store.lock_of_new(BUCKET, bucket, AskedLock::default()).await, Ok(Vec::new()));
        }
        store.catalog.set_versioning(BUCKET, Versioning::Enabled).await.expect("versioning");
        store.catalog.write_object_lock(BUCKET, text).await.expect("lock");
        let bucket = store.bucket(BUCKET).await.expect("bucket");
        let over = Retention {
            mode: RetentionMode::Governance,
            until_ms: runtime.wall_ms(),
        };
        let over = AskedLock {
            retention: Some(over),
            legal_hold: None,
        };
        assert_eq!(store.lock_of_new(BUCKET, bucket, over).await.map_err(code), Err("InvalidArgument"));
        assert_eq!(store.lock_of_new(BUCKET, bucket, held).await.map(|pairs| pairs.len()), Ok(1));
    });
}
