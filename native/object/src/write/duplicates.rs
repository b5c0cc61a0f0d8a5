//! Finds duplicates: other records of an object whose payload may be the same. Healing and moves share the shards of a duplicate instead
//! of storing the payload again (protocol.md, "Shared shards").

use crate::metadata::encryption::ENVELOPE;
use crate::metadata::lost::loss_mark;
use crate::metadata::value_of;
use crate::metadata::version_id::{VersionId, VersionPlace};
use crate::set::noncurrent_key::{noncurrent_key, noncurrent_prefix, noncurrent_version_of};
use bytes::Bytes;
use futures_channel::oneshot;
use openlake_drive::{Head, Key, Kind, Space};
use openlake_io::Instant;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;
use std::time::Duration;

/// The newest versions of an object are read for every lookup, because that is where clients add them.
pub(crate) const FIRST_ROWS: usize = 32;
const PAGE_ROWS: usize = 512;
/// How long the older versions are remembered.
const INDEX_LIFETIME: Duration = Duration::from_secs(60);

/// Equal for all records of an object that share shards. It proves nothing: clients can make ETags collide.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Fingerprint(u64);

impl Fingerprint {
    pub fn of(key: &Key, head: &Head) -> Fingerprint {
        let name = if is_version(key) { key.placement_name() } else { &key.name };
        let mut hasher = DefaultHasher::new();
        (key.bucket, name, head.payload_size, head.coding.manifest, head.etag).hash(&mut hasher);
        // Two uploads of one file have the same ETag, and different ciphertexts.
        value_of(&head.metadata, ENVELOPE).hash(&mut hasher);
        // A marked record has zeros where another record of the same PUT may have the bytes.
        loss_mark(&head.metadata).hash(&mut hasher);
        Fingerprint(hasher.finish())
    }
}

fn is_version(key: &Key) -> bool {
    matches!(key.space, Space::Object | Space::Version)
}

/// The key of the object that a record is a version of.
pub(crate) fn object_of(key: &Key) -> Option<Key> {
    is_version(key).then(|| Key::new(key.bucket, Space::Object, key.name.slice(..key.placement_name().len())))
}

/// Whether two records with one fingerprint stem from the same PUT, which proves that their payloads are equal.
pub(crate) fn are_of_one_put(one: &Head, other: &Head) -> bool {
    VersionPlace::of(one)
        .zip(VersionPlace::of(other))
        .is_some_and(|(one, other)| one.order == other.order)
}

/// Consecutive noncurrent versions.
pub(crate) struct VersionRows {
    /// A name may occur several times, and names of later objects may follow.
    pub rows: Vec<(Bytes, Head)>,
    /// The first name of the next page. `None`: there is none.
    pub next: Option<Bytes>,
}

/// The keys under which a duplicate may be stored. What they hold must be read and compared.
#[derive(Default)]
pub(crate) struct Candidates {
    object: Option<Key>,
    versions: Vec<VersionId>,
}

impl Candidates {
    pub fn keys(&self) -> impl Iterator<Item = Key> {
        let noncurrent = |object| self.versions.iter().map(move |version| noncurrent_key(object, *version));
        self.object.iter().cloned().chain(self.object.iter().flat_map(noncurrent))
    }
}

/// The noncurrent versions of an object that has many, so that they are not read again for each of them.
struct VersionIndex {
    object: Key,
    created: Instant,
    is_complete: Cell<bool>,
    versions: RefCell<BTreeMap<Fingerprint, Vec<VersionId>>>,
}

/// The state of one healer or mover.
#[derive(Default)]
pub(crate) struct Duplicates {
    /// With the tasks that wait for each.
    locked: RefCell<BTreeMap<Fingerprint, Vec<oneshot::Sender<()>>>>,
    index: RefCell<Option<Rc<VersionIndex>>>,
}

pub(crate) struct FingerprintLock<'owner> {
    owner: &'owner Duplicates,
    fingerprint: Fingerprint,
    pub has_waited: bool,
}

impl Drop for FingerprintLock<'_> {
    fn drop(&mut self) {
        self.owner.locked.borrow_mut().remove(&self.fingerprint);
    }
}

impl Duplicates {
    /// Duplicates are stored one after another, or none would find the other.
    pub async fn lock(&self, fingerprint: Fingerprint) -> FingerprintLock<'_> {
        let mut has_waited = false;
        while let Some(released) = self.lock_or_queue(fingerprint) {
            // Canceled when the lock is dropped.
            let _ = released.await;
            has_waited = true;
        }
        FingerprintLock {
            owner: self,
            fingerprint,
            has_waited,
        }
    }

    fn lock_or_queue(&self, fingerprint: Fingerprint) -> Option<oneshot::Receiver<()>> {
        let mut locked = self.locked.borrow_mut();
        let Some(waiting) = locked.get_mut(&fingerprint) else {
            locked.insert(fingerprint, Vec::new());
            return None;
        };
        let (sender, released) = oneshot::channel();
        waiting.push(sender);
        Some(released)
    }

    /// The candidates for a record. `read` returns at most so many rows of the space `Version`, from a name on.
    pub async fn candidates<E>(
        &self,
        (key, head): (&Key, &Head),
        now: Instant,
        read: impl AsyncFn(Bytes, usize) -> Result<VersionRows, E>,
    ) -> Result<Candidates, E> {
        let Some(object) = object_of(key) else {
            return Ok(Candidates::default());
        };
        let (fingerprint, prefix) = (Fingerprint::of(key, head), noncurrent_prefix(&object.name));
        let first = read(prefix.clone(), FIRST_ROWS).await?;
        let newest = versions_in(&object, &first).filter(|(found, _)| *found == fingerprint);
        let mut versions: Vec<VersionId> = newest.map(|(_, version)| version).collect();
        if let Some(second) = first.next.clone().filter(|name| name.starts_with(&prefix)) {
            let index = self.index_of(&object, now);
            let mut next = (!index.is_complete.get()).then_some(second);
            // Newer versions may push these out of the first page.
            let mut found: Vec<_> = versions_in(&object, &first).collect();
            while let Some(from) = next {
                let page = read(from, PAGE_ROWS).await?;
                found.extend(versions_in(&object, &page));
                next = page.next.filter(|name| name.starts_with(&prefix));
            }
            let mut known = index.versions.borrow_mut();
            if !index.is_complete.replace(true) {
                found.dedup();
                for (fingerprint, version) in found {
                    known.entry(fingerprint).or_default().push(version);
                }
            }
            let newest = versions.clone();
            let all = known.get(&fingerprint).into_iter().flatten();
            versions.extend(all.filter(|version| !newest.contains(version)));
        }
        versions.dedup();
        let object = Some(object);
        Ok(Candidates { object, versions })
    }

    fn index_of(&self, object: &Key, now: Instant) -> Rc<VersionIndex> {
        self.expire(now);
        let mut index = self.index.borrow_mut();
        index.take_if(|index| index.object != *object);
        let empty = || VersionIndex {
            object: object.to_own(),
            created: now,
            is_complete: Cell::new(false),
            versions: RefCell::default(),
        };
        index.get_or_insert_with(|| Rc::new(empty())).clone()
    }

    /// A record was stored with shards of its own.
    pub fn note_stored(&self, key: &Key, head: &Head) {
        if let Some(index) = &*self.index.borrow()
            && (key.bucket, key.space, key.placement_name()) == (index.object.bucket, Space::Version, &index.object.name[..])
            && let Some((_, version)) = noncurrent_version_of(&key.name)
        {
            let mut versions = index.versions.borrow_mut();
            versions.entry(Fingerprint::of(key, head)).or_default().insert(0, version);
        }
    }

    /// Frees the memory of an index that is too old to be used.
    pub fn expire(&self, now: Instant) {
        self.index.borrow_mut().take_if(|index| now.since(index.created) >= INDEX_LIFETIME);
    }
}

/// The rows of a page that are versions of the object and have a payload.
fn versions_in(object: &Key, page: &VersionRows) -> impl Iterator<Item = (Fingerprint, VersionId)> {
    page.rows.iter().filter_map(move |(name, head)| {
        let (of_object, version) = noncurrent_version_of(name)?;
        (of_object == object.name && head.kind == Kind::Data).then(|| (Fingerprint::of(object, head), version))
    })
}
