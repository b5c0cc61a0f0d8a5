//! One lifecycle pass over a bucket's keys in one erasure set: finds what has expired, and removes it.

use crate::error::StoreError;
use crate::lifecycle::removal::{Doomed, RuledBucket, as_expired};
use crate::lifecycle::rules::Rules;
use crate::lifecycle::status::Expired;
use crate::list::set_cursor::SetCursor;
use crate::metadata::info::last_modified_ms;
use crate::metadata::version_id::{VersionId, VersionPlace};
use crate::multipart::list_uploads::begun_ms;
use crate::multipart::part::upload_of;
use crate::multipart::record::{Upload, UploadState};
use crate::pacing::pace::{MAX_AT_ONCE, Pace};
use crate::set::bucket_view::Versioning;
use crate::set::clocks::earliest_clock;
use crate::set::operation::Operation;
use crate::set::routing::Routing;
use crate::versions::noncurrent::NoncurrentVersions;
use bytes::Bytes;
use futures_util::future::join_all;
use openlake_drive::{Head, Key, Kind, Space};
use std::cell::{Cell, RefCell};
use std::rc::Rc;

/// Keys read at once.
const PAGE: usize = 1000;
/// Noncurrent versions read at once to find out whether there are any.
const FEW_ROWS: usize = 8;
/// Versions of one object that are removed before the walk continues.
const MAX_DOOMED: usize = 1000;
/// After each run of this many failures, a pass checks whether its set has lost the write quorum.
const FAILURES_PER_CHECK: u64 = 100;
/// Requests to the set's first drive for each removal, about.
const REQUESTS_EACH: u64 = 4;

/// What a pass works on.
pub(crate) struct Pass<'pass> {
    pub bucket: RuledBucket,
    /// Any operation on the bucket in this set.
    pub set: &'pass Rc<Operation>,
    pub rules: &'pass Rules,
    /// Fixed for the whole pass: a family that arrives meanwhile waits for the next one.
    pub routing: Routing,
    /// The time by which things are due.
    pub now_ms: u64,
    /// `None`: as fast as it goes.
    pub pace: Option<&'pass Pace>,
    /// Hears of each removal, and of each that failed.
    pub note: &'pass dyn Fn(Expired),
    pub expired: Cell<Expired>,
    /// Why the first removal failed that did.
    pub reason: RefCell<String>,
}

/// What has to go of one object. Its versions go one after the other, as they would be in each other's way.
struct Found {
    object: Rc<Operation>,
    doomed: Vec<Doomed>,
}

impl Pass<'_> {
    /// Walks all keys that the rules are about.
    pub async fn run(&self) -> Result<(), StoreError> {
        let set = self.set;
        let keeps_versions = self.bucket.view.versioning != Versioning::Off;
        for prefix in self.rules.prefixes_of_objects(keeps_versions) {
            self.objects(set, &prefix, keeps_versions).await?;
        }
        for prefix in self.rules.prefixes_of_uploads() {
            self.uploads(set, &prefix).await?;
        }
        Ok(())
    }

    async fn objects(&self, set: &Rc<Operation>, prefix: &Bytes, keeps_versions: bool) -> Result<(), StoreError> {
        let cursor = self.cursor(set, Space::Object, prefix)?;
        let mut cursor = if keeps_versions {
            cursor.showing(openlake_drive::Shows::Markers)
        } else {
            cursor
        };
        // Otherwise only whether an expired delete marker is alone.
        let looks_at_all = keeps_versions && self.rules.are_about_older_versions();
        let versions = set.sibling(self.key(Space::Version, Bytes::new()))?;
        let mut noncurrent = NoncurrentVersions::of_set(versions, if looks_at_all { PAGE } else { FEW_ROWS }, &self.routing);
        while self.fill(&mut cursor).await? {
            let mut page = Vec::new();
            while let Some((key, head)) = cursor.pop() {
                let is_expired = self.rules.is_expired(&key, &head, self.now_ms);
                if !is_expired && !looks_at_all {
                    continue;
                }
                let object = set.sibling(self.key(Space::Object, key))?;
                let doomed = match looks_at_all || head.kind == Kind::Tombstone {
                    true => self.versions(&object, &mut noncurrent, &head, is_expired).await,
                    false => Ok(vec![current(&head)]),
                };
                match doomed {
                    Ok(doomed) if doomed.is_empty() => {}
                    Ok(doomed) => page.push(Found { object, doomed }),
                    Err(StoreError::Moved) => {}
                    Err(error) => self.note_failure(error).await?,
                }
            }
            self.remove(page).await?;
        }
        Ok(())
    }

    /// What has to go of an object whose versions are kept.
    async fn versions(
        &self,
        object: &Rc<Operation>,
        noncurrent: &mut NoncurrentVersions,
        newest: &Head,
        is_expired: bool,
    ) -> Result<Vec<Doomed>, StoreError> {
        let Some(place) = VersionPlace::of(newest) else {
            return Ok(Vec::new());
        };
        let is_marker = newest.kind == Kind::Tombstone;
        let mut doomed = Vec::new();
        if is_expired && !is_marker {
            doomed.push(current(newest));
        }
        let (mut since_ms, mut newer) = (last_modified_ms(newest), 0);
        let mut older = noncurrent.of_object(object, place, None).await?;
        let mut has_skipped = false;
        loop {
            let (place, head) = match older.next().await {
                Ok(Some(version)) => version,
                Ok(None) => break,
                // Without this version, the older ones count as younger and fewer, so none of them expires early.
                Err(error) if error != StoreError::Moved && older.skip_blocked() => {
                    has_skipped = true;
                    self.note_failure(error).await?;
                    continue;
                }
                Err(error) => return Err(error),
            };
            let key = &object.key.name;
            if self.rules.is_noncurrent_expired(key, &head, since_ms, newer, self.now_ms) {
                doomed.push(Doomed::Version {
                    id: place.id,
                    origin: head.origin,
                    is_lone_marker: false,
                });
            }
            (since_ms, newer) = (last_modified_ms(&head), newer + 1);
            if doomed.len() >= MAX_DOOMED {
                let doomed = std::mem::take(&mut doomed);
                let object = object.clone();
                self.remove(vec![Found { object, doomed }]).await?;
            }
        }
        if is_expired && is_marker && newer == 0 && !has_skipped && is_alone(object, place).await? {
            doomed.push(Doomed::Version {
                id: place.id,
                origin: newest.origin,
                is_lone_marker: true,
            });
        }
        Ok(doomed)
    }

    async fn uploads(&self, set: &Rc<Operation>, prefix: &Bytes) -> Result<(), StoreError> {
        let mut cursor = self.cursor(set, Space::Upload, prefix)?;
        while self.fill(&mut cursor).await? {
            let mut page = Vec::new();
            while let Some((name, head)) = cursor.pop() {
                let Some((key, id)) = upload_of(&name, Space::Upload) else {
                    continue;
                };
                if !self.rules.is_upload_over(&key, begun_ms(id, &head), self.now_ms) {
                    continue;
                }
                // The sweep of uploads ends a Complete or Abort that was cut short. A later release may have other states.
                if let Ok(record) = Upload::of_head(&head)
                    && record.state == UploadState::Open
                {
                    let object = set.sibling(self.key(Space::Object, key))?;
                    let doomed = vec![Doomed::Upload { id, record }];
                    page.push(Found { object, doomed });
                }
            }
            self.remove(page).await?;
        }
        Ok(())
    }

    fn key(&self, space: Space, name: Bytes) -> Key {
        let bucket = self.bucket.view.id;
        Key { bucket, space, name }
    }
    fn cursor(&self, set: &Rc<Operation>, space: Space, prefix: &Bytes) -> Result<SetCursor, StoreError> {
        let operation = set.sibling(self.key(space, prefix.clone()))?;
        Ok(SetCursor::new(operation, prefix.clone(), prefix.clone()).of_home(&self.routing))
    }

    /// Reads the next keys. False: there are no more. A key that cannot be resolved is passed.
    async fn fill(&self, cursor: &mut SetCursor) -> Result<bool, StoreError> {
        loop {
            self.paced(1, cursor.fill(PAGE)).await?;
            if cursor.peek().is_some() {
                return Ok(true);
            }
            match cursor.skip_blocked() {
                Some((_, error)) => self.note_failure(error).await?,
                None => return Ok(false),
            }
        }
    }

    /// Removes what was found, of several objects at once.
    async fn remove(&self, found: Vec<Found>) -> Result<(), StoreError> {
        let mut found = found.into_iter().peekable();
        while found.peek().is_some() {
            let at_once = self.pace.map_or(MAX_AT_ONCE, |pace| pace.at_once(MAX_AT_ONCE));
            let some: Vec<Found> = found.by_ref().take(at_once).collect();
            let requests = some.iter().map(|found| found.doomed.len() as u64).sum::<u64>() * REQUESTS_EACH;
            let removals = some.iter().map(|found| self.remove_of_object(found));
            let results = self.paced(requests, join_all(removals)).await;
            results.into_iter().collect::<Result<(), StoreError>>()?;
        }
        Ok(())
    }
    async fn remove_of_object(&self, found: &Found) -> Result<(), StoreError> {
        for doomed in &found.doomed {
            // An outage of the remote ends the pass, as each key would wait for it.
            if matches!(doomed, Doomed::Object { .. }) && self.bucket.lacks_backup(&found.object.key.name).await? {
                continue;
            }
            found.object.deadline.restart();
            match self.bucket.remove(&found.object, doomed).await {
                Ok(true) => self.count(expired_by(doomed)),
                Ok(false) => {}
                // The pass of the family's new set takes over.
                Err(StoreError::Moved) => break,
                Err(error) => self.note_failure(error).await?,
            }
        }
        Ok(())
    }

    async fn paced<T>(&self, requests: u64, work: impl Future<Output = T>) -> T {
        match self.pace {
            Some(pace) => {
                pace.note_own(requests);
                pace.step(work).await
            }
            None => work.await,
        }
    }
    fn count(&self, one: Expired) {
        let mut expired = self.expired.get();
        expired += one;
        self.expired.set(expired);
        (self.note)(one);
    }
    /// Notes that something could not be removed or read. An error if there is no use in going on. The number of failures is no reason:
    /// every pass would end at the same keys.
    async fn note_failure(&self, error: StoreError) -> Result<(), StoreError> {
        self.bucket.must_be_as_read()?;
        self.count(Expired {
            failed: 1,
            ..Expired::default()
        });
        if self.reason.borrow().is_empty() {
            self.reason.replace(error.to_string());
        }
        let is_check_due = self.expired.get().failed.is_multiple_of(FAILURES_PER_CHECK);
        if is_check_due && earliest_clock(self.set, self.set.quorum.write()).await.is_none() {
            return Err(error);
        }
        Ok(())
    }
}

fn current(head: &Head) -> Doomed {
    Doomed::Object {
        origin: head.origin,
        is_null: VersionPlace::of(head).is_some_and(|place| place.id == VersionId::Null),
        for_remote: as_expired(head),
    }
}

fn expired_by(doomed: &Doomed) -> Expired {
    let mut expired = Expired::default();
    *match doomed {
        Doomed::Object { .. } => &mut expired.objects,
        Doomed::Version { is_lone_marker: true, .. } => &mut expired.markers,
        Doomed::Version { .. } => &mut expired.versions,
        Doomed::Upload { .. } => &mut expired.uploads,
    } = 1;
    expired
}

/// Whether no version lies below the marker at `place`. The pass's own walk of versions may have run ahead before the marker was written,
/// and removing a marker that hides a version would undelete the object.
async fn is_alone(object: &Rc<Operation>, place: VersionPlace) -> Result<bool, StoreError> {
    let mut noncurrent = NoncurrentVersions::new(object, FEW_ROWS)?;
    Ok(noncurrent.of_object(object, place, None).await?.next().await?.is_none())
}
