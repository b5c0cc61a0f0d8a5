//! Changes of the archive's keys by the features of a run. A change may fail; what it has acknowledged must stay.

use super::late_puts::InDoubt;
use super::{Archive, Contents, NAME, Version, at_some_node, patiently};
use crate::cluster::Cluster;
use crate::features::{Feature, Scenario};
use crate::history::History;
use crate::node::Serving;
use crate::random::Random;
use crate::value::{ValueBody, metadata, value_of};
use crate::workload::{AtWork, Shift};
use bytes::Bytes;
use openlake_object::{
    AskedEncryption, CompletePart, Condition, ENCRYPTION, LockChange, Metadata, Purpose, PutTarget, Retention, RetentionMode, StoreError,
    VersionId,
};
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

/// From this size on, shards are not inline in any shape, and so can be shared.
pub(super) const LARGE_BYTES: u64 = 300_000;
const YEAR_MS: u64 = 365 * 24 * 3_600_000;
/// Leaves room in nearly full drives.
const NEW_KEYS_PER_EVENT: usize = 2;

#[derive(Clone, Copy, Debug)]
pub(super) enum Change {
    Put { size: u64 },
    PutInParts { size: u64 },
    OpenUpload { size: u64 },
    Delete,
    Undelete,
    SelfCopy,
    Tag,
    Lock,
}

/// A client of the archive.
pub(super) struct Writer {
    pub serving: Serving,
    pub scenario: Scenario,
    pub contents: Rc<RefCell<Contents>>,
    pub history: History,
    pub random: Random,
}

/// What a client has been acknowledged so far.
pub(crate) struct Changes(Rc<RefCell<Contents>>);

impl Archive {
    /// Starts a client that changes keys until the shift is over or its node dies.
    pub(crate) fn change(&mut self, cluster: &Cluster, node: usize, (scenario, shift): (&Scenario, Rc<Shift>), random: Random) -> Changes {
        self.is_changing = true;
        let contents = Rc::new(RefCell::new(self.contents.clone()));
        if let Some(serving) = cluster.serving(node) {
            let runtime = serving.runtime.clone();
            let writer = Writer {
                serving,
                scenario: scenario.clone(),
                contents: contents.clone(),
                history: cluster.history().clone(),
                random,
            };
            runtime.spawn(writer.work(shift));
        }
        Changes(contents)
    }

    /// From now on these changes must be kept too.
    pub(crate) fn accept(&mut self, cluster: &mut Cluster, changes: Changes) -> Result<(), String> {
        (self.contents, self.is_changing) = (changes.0.borrow().clone(), false);
        self.list_again(cluster)
    }

    /// From now on its listing must stay as it is.
    pub(crate) fn list_again(&mut self, cluster: &mut Cluster) -> Result<(), String> {
        let contents = self.contents.clone();
        self.listed = at_some_node(cluster, async move |serving: Serving| contents.list(&serving).await)?;
        Ok(())
    }
}

impl Writer {
    async fn work(mut self, shift: Rc<Shift>) {
        let (at_work, runtime) = (AtWork::begin(shift), self.serving.runtime.clone());
        let mut keys: Vec<Bytes> = self.contents.borrow().versions.iter().map(|version| version.key.clone()).collect();
        let mut new_keys = 0;
        while !at_work.is_over() {
            let done = match self.random.pick(&keys).cloned() {
                Some(key) if new_keys == NEW_KEYS_PER_EVENT || self.random.percent(50) => self.rewrite(&key).await,
                _ => {
                    let key = self.new_key();
                    keys.push(key.clone());
                    new_keys += 1;
                    self.write_family(&key).await
                }
            };
            match done {
                Err(StoreError::Unavailable(_) | StoreError::Unknown(_) | StoreError::Busy | StoreError::Moved) | Ok(()) => {}
                // A drive that fails while it grows says that it is full.
                Err(StoreError::QuotaExceeded(_) | StoreError::Full) => self.history.count("archive changes refused"),
                Err(error) => self.history.problem(runtime.now(), format!("changing the archive: {error:?}")),
            }
            runtime.sleep(Duration::from_millis(self.random.between(1, 400))).await;
        }
    }

    pub fn new_key(&mut self) -> Bytes {
        Bytes::from(format!("item-{:08x}", self.random.bits() as u32))
    }

    /// Writes a new key, and changes it a few times.
    pub async fn write_family(&mut self, key: &Bytes) -> Result<(), StoreError> {
        for _ in 0..if self.random.percent(20) { 2 } else { 1 } {
            let size = match self.random.percent(80) {
                true => self.random.between(LARGE_BYTES, 3 * LARGE_BYTES),
                false => self.random.below(20_000),
            };
            let in_parts = self.scenario.has(Feature::Uploads) && self.random.percent(25);
            self.apply(
                key,
                if in_parts {
                    Change::PutInParts { size }
                } else {
                    Change::Put { size }
                },
            )
            .await?;
            for _ in 0..self.random.below(5) {
                self.rewrite(key).await?;
            }
        }
        if self.scenario.has(Feature::Uploads) && self.random.percent(25) {
            self.apply(key, Change::OpenUpload { size: LARGE_BYTES }).await?;
        }
        if self.random.percent(15) {
            self.apply(key, Change::Delete).await?;
        }
        Ok(())
    }

    /// Gives bytes that are already stored a new record.
    async fn rewrite(&mut self, key: &Bytes) -> Result<(), StoreError> {
        let choices = [
            (Feature::Undeletes, Change::Undelete),
            (Feature::SelfCopies, Change::SelfCopy),
            (Feature::Tags, Change::Tag),
            (Feature::Locks, Change::Lock),
        ];
        match self
            .random
            .weighted(&choices.map(|(feature, change)| (u64::from(self.scenario.has(feature)), change)))
        {
            Some(change) => self.apply(key, change).await,
            None => Ok(()),
        }
    }

    pub async fn apply(&mut self, key: &Bytes, change: Change) -> Result<(), StoreError> {
        let serving = self.serving.clone();
        let target = PutTarget {
            bucket: self.contents.borrow().bucket,
            key: key.clone(),
            condition: Condition::None,
        };
        let done = match change {
            Change::Put { size } => self.put(target, size).await,
            Change::PutInParts { size } => self.upload(target, size, true).await,
            Change::OpenUpload { size } => self.upload(target, size, false).await,
            Change::Delete => serving.store.delete(target).await.map(drop),
            Change::Undelete => self.undelete(target).await,
            Change::SelfCopy => self.copy_onto_itself(target).await,
            Change::Tag | Change::Lock => self.change_version(target, matches!(change, Change::Lock)).await,
        };
        self.history
            .event(serving.runtime.now(), &format!("archive {key:?}: {change:?}: {done:?}"));
        done
    }

    fn note(&self, target: &PutTarget, id: VersionId, (value, size): (u64, u64)) {
        self.contents.borrow_mut().versions.push(Version {
            key: target.key.clone(),
            id,
            value,
            size,
            is_held: false,
        });
    }

    async fn put(&mut self, target: PutTarget, size: u64) -> Result<(), StoreError> {
        let (store, value) = (&self.serving.store, self.random.bits());
        let asked = match self.scenario.has(Feature::Encryption) && self.random.percent(40) {
            true => AskedEncryption::Cluster,
            false => AskedEncryption::ByBucket,
        };
        let encryption = store.encryption_of_new((NAME, target.bucket), &target.key, asked).await?;
        let mut body = ValueBody::new(value, size, 1 << 16).encrypted(encryption);
        let stored = store.put(target.clone(), &mut body).await;
        if matches!(stored, Err(StoreError::Unknown(_))) {
            let key = target.key.clone();
            self.contents.borrow_mut().in_doubt.push(InDoubt { key, size });
        }
        let info = stored?;
        self.note(&target, info.version_id, (value, size));
        self.history
            .count_many("versions encrypted", usize::from(info.metadata.get(ENCRYPTION).is_some()));
        Ok(())
    }

    async fn upload(&mut self, target: PutTarget, size: u64, completes: bool) -> Result<(), StoreError> {
        let (store, value, bucket, key) = (&self.serving.store, self.random.bits(), target.bucket, &target.key);
        let upload = store.create_upload(bucket, key, metadata(value)).await?;
        let mut body = ValueBody::new(value, size, 1 << 16);
        let etag = store.put_part(bucket, key, upload, 1, &mut body).await?.etag;
        if !completes {
            self.contents.borrow_mut().uploads.push((key.clone(), upload));
            self.history.count("uploads left open");
            return Ok(());
        }
        let parts = [CompletePart { number: 1, etag }];
        let id = store
            .complete_upload(bucket, key, upload, &parts, Condition::None)
            .await?
            .version_id;
        self.note(&target, id, (value, size));
        Ok(())
    }

    async fn undelete(&self, target: PutTarget) -> Result<(), StoreError> {
        let store = &self.serving.store;
        if let Some(marker) = store.delete(target.clone()).await? {
            let remove = async || store.delete_version(target.bucket, &target.key, marker, false).await;
            patiently(&self.serving, remove).await?;
            self.history.count("undeletes");
        }
        Ok(())
    }

    /// As CopyObject does it. A copy that would store a large object again is given up, so equal ETags in a key mean one payload.
    async fn copy_onto_itself(&self, mut target: PutTarget) -> Result<(), StoreError> {
        let store = &self.serving.store;
        let (info, stored) = match store.get_for(Purpose::Copy, target.bucket, &target.key, None, None).await {
            Ok((info, _, _, body)) => (info, body.stored()),
            Err(StoreError::NoSuchKey | StoreError::Deleted(_)) => return Ok(()),
            Err(error) => return Err(error),
        };
        let (Some(stored), Some(value), None) = (stored, value_of(&info.metadata), info.metadata.get(ENCRYPTION)) else {
            return Ok(());
        };
        let mut body = ValueBody::new(value, info.size, 1 << 16).copy_of(stored);
        if info.size >= LARGE_BYTES {
            body = body.breaking_at(0);
        }
        target.condition = Condition::Version(info.version);
        match store.put(target.clone(), &mut body).await {
            Ok(copy) => self.note(&target, copy.version_id, (value, info.size)),
            Err(StoreError::Body(_) | StoreError::PreconditionFailed | StoreError::ConditionalConflict) => return Ok(()),
            Err(error) => return Err(error),
        }
        self.history
            .count_many("copies that share shards", usize::from(info.size >= LARGE_BYTES));
        Ok(())
    }

    async fn change_version(&mut self, target: PutTarget, locks: bool) -> Result<(), StoreError> {
        let versions = self.contents.borrow().versions.clone();
        let of_key: Vec<usize> = (0..versions.len()).filter(|index| versions[*index].key == target.key).collect();
        let Some(&index) = self.random.pick(&of_key) else { return Ok(()) };
        let (store, id, number) = (&self.serving.store, Some(versions[index].id), self.random.bits());
        if !locks {
            let tag = |metadata: &mut Metadata| {
                metadata.set_tags([("number", number.to_string().as_str())]);
                Ok(())
            };
            store.change_metadata(target.bucket, &target.key, id, &tag).await?;
            self.history.count("versions tagged");
            return Ok(());
        }
        // The same date on every node and at every time: retention cannot be shortened.
        let until_ms = (self.serving.runtime.wall_ms() / YEAR_MS + 3) * YEAR_MS;
        let retention = LockChange::Retention {
            to: Some(Retention {
                mode: RetentionMode::Compliance,
                until_ms,
            }),
            bypasses_governance: false,
        };
        let lock = if number.is_multiple_of(2) {
            retention
        } else {
            LockChange::LegalHold(true)
        };
        store.change_lock(target.bucket, &target.key, id, lock).await?;
        self.contents.borrow_mut().versions[index].is_held = true;
        self.history.count("versions locked");
        Ok(())
    }
}
