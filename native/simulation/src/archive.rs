//! A bucket that no client changes while keys move: versions, delete markers, legal holds, parts and open uploads must arrive as they
//! were, and each must be copied only when its home changes. The theme `Features` stocks it differently, and changes it during some events.

mod changes;
mod damage;
mod late_puts;
mod stocking;

use crate::cluster::Cluster;
use crate::node::Serving;
use crate::value::{ValueBody, first_wrong_byte, metadata};
use bytes::Bytes;
use openlake_drive::{Answer, Ballot, Key, Placement, Request, Space};
use openlake_object::{
    BucketView, CompletePart, Condition, LockChange, PartRange, PutTarget, StoreError, VersionId, VersionMarker, Versioning,
};
use openlake_peer::SlotId;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

pub(crate) const NAME: &str = "archive";
const LIMIT: Duration = Duration::from_secs(300);
const ATTEMPTS: usize = 100;
const PAUSE: Duration = Duration::from_millis(200);
/// Until versions are marked as committed on all drives.
const SETTLED: Duration = Duration::from_millis(1_500);
const PART_BYTES: u64 = 3_000;

/// A version that was written. Its content follows from `value`.
#[derive(Clone, Debug)]
struct Version {
    key: Bytes,
    id: VersionId,
    value: u64,
    size: u64,
    is_held: bool,
}

#[derive(Clone)]
struct Contents {
    /// PUTs with an unknown outcome, which may take effect at any time.
    pub in_doubt: Vec<late_puts::InDoubt>,
    bucket: BucketView,
    versions: Vec<Version>,
    uploads: Vec<(Bytes, [u8; 16])>,
}

/// The bucket, and what is known of its keys.
pub struct Archive {
    contents: Contents,
    /// Its versions and parts, as listings showed them before any move.
    listed: String,
    usage: [u64; 3],
    /// Each committed record that a drive was seen to hold, with its set.
    seen: Rc<RefCell<BTreeSet<(Key, u32, Ballot)>>>,
    /// The weights of each layout so far.
    placements: Vec<Placement>,
    /// Keys with an unrecoverable version or part.
    damaged: Vec<Bytes>,
    /// The versions of those keys.
    unreadable: Vec<Version>,
    /// A client is at work, whose uploads a sweep without a minimum age would remove.
    is_changing: bool,
}

/// Repeats a request that fails for reasons that pass.
pub(crate) async fn patiently<T>(serving: &Serving, mut request: impl AsyncFnMut() -> Result<T, StoreError>) -> Result<T, StoreError> {
    for _ in 1..ATTEMPTS {
        match request().await {
            Err(StoreError::Unavailable(_) | StoreError::Unknown(_) | StoreError::Busy | StoreError::Moved) => {
                serving.runtime.sleep(PAUSE).await;
            }
            result => return result,
        }
    }
    request().await
}

pub(crate) fn at_some_node<T: 'static>(
    cluster: &mut Cluster,
    task: impl AsyncFnOnce(Serving) -> Result<T, String> + 'static,
) -> Result<T, String> {
    let serving = cluster.members().filter_map(|node| cluster.serving(node)).last();
    let serving = serving.ok_or("no node serves")?;
    let runtime = serving.runtime.clone();
    let result = cluster.run_on(&runtime, LIMIT, async move { task(serving).await });
    result.ok_or("the archive's requests do not end")?
}

impl Archive {
    /// Writes `keys` objects. `size_of` gives the size of each by its number.
    ///
    /// # Errors
    /// Which request failed.
    pub fn write(cluster: &mut Cluster, keys: u64, size_of: fn(u64) -> u64) -> Result<Archive, String> {
        let contents = at_some_node(cluster, async move |serving: Serving| {
            let written = write_contents(&serving, keys, size_of).await;
            written.map_err(|error| format!("writing the archive: {error:?}"))
        })?;
        cluster.run_for(SETTLED);
        let listing = contents.clone();
        let mut archive = Archive {
            listed: at_some_node(cluster, async move |serving: Serving| listing.list(&serving).await)?,
            usage: settled_usage(cluster, contents.bucket.id)?,
            contents,
            seen: Rc::default(),
            placements: Vec::new(),
            damaged: Vec::new(),
            unreadable: Vec::new(),
            is_changing: false,
        };
        archive.watch(cluster);
        cluster.run_for(PAUSE);
        Ok(archive)
    }

    /// Notes the current weights, and has the first drive of each set report its keys. No time passes.
    pub fn watch(&mut self, cluster: &Cluster) {
        let weighted = cluster.layout().sets.iter().filter(|set| set.weight > 0);
        let placement = Placement(weighted.map(|set| (set.id, set.weight)).collect());
        if self.placements.last() != Some(&placement) {
            self.placements.push(placement);
        }
        for serving in cluster.members().filter_map(|node| cluster.serving(node)) {
            for drive in serving.drives.iter().filter(|drive| drive.identity().slot == 0) {
                let (drive, seen, bucket) = (drive.clone(), self.seen.clone(), self.contents.bucket.id);
                serving.runtime.spawn(async move {
                    for space in [Space::Object, Space::Version] {
                        let request = Request::HealScan {
                            bucket,
                            space,
                            from: Bytes::new(),
                            limit: 1000,
                            barrier: Ballot::ZERO,
                        };
                        let Answer::Page { rows, .. } = drive.handle_own(request).await else {
                            continue;
                        };
                        for row in rows.iter() {
                            let key = Key::new(bucket, space, Bytes::copy_from_slice(row.name));
                            let record = row.state.committed.map(|ballot| (key, drive.identity().set, ballot));
                            seen.borrow_mut().extend(record);
                        }
                    }
                });
            }
        }
    }

    /// Has a node sweep the bucket's uploads without a minimum age. It must find nothing to remove. No time passes.
    pub fn sweep(&self, cluster: &Cluster, node: usize) {
        let (Some(serving), bucket, false) = (cluster.serving(node), self.contents.bucket, self.is_changing) else {
            return;
        };
        let history = cluster.history().clone();
        serving.runtime.spawn(async move {
            if serving.store.reconciler.sweep_uploads(bucket, Duration::ZERO).await.is_ok() {
                history.count("sweeps");
            }
        });
    }

    /// Checks that at most 1.1 times as many keys were copied as changed their home. Faults may force a mover to repeat a copy, so
    /// repetitions count only if `counts_repetitions`. Returns the number of copies.
    ///
    /// # Errors
    /// The numbers.
    pub fn check_movement(&self, counts_repetitions: bool) -> Result<usize, String> {
        let seen = self.seen.borrow();
        let keys: BTreeSet<&Key> = seen.iter().map(|(key, ..)| key).collect();
        let places: BTreeSet<(&Key, u32)> = seen.iter().map(|(key, set, _)| (key, *set)).collect();
        let changes = |key: &Key| {
            let home = |placement: &Placement| placement.place(key.bucket, key.placement_name());
            self.placements.windows(2).filter(|pair| home(&pair[0]) != home(&pair[1])).count()
        };
        let least: usize = keys.iter().map(|key| changes(key)).sum();
        let copies = if counts_repetitions { seen.len() } else { places.len() } - keys.len();
        if copies * 10 > least * 11 {
            return Err(format!("the archive's keys were copied {copies} times, where {least} are enough"));
        }
        Ok(copies)
    }

    /// Checks listings, contents and legal holds.
    ///
    /// # Errors
    /// What has changed.
    pub fn verify(&self, cluster: &mut Cluster) -> Result<(), String> {
        let contents = self.contents.clone();
        let listed = at_some_node(cluster, async move |serving: Serving| {
            for version in &contents.versions {
                let checked = patiently(&serving, async || contents.check(&serving, version).await).await;
                checked.map_err(|error| format!("the archive's {version:?}: {error:?}"))?;
            }
            contents.list(&serving).await
        })?;
        if !late_puts::explain_changes(&self.contents.in_doubt, &self.listed, &listed) {
            return Err(format!("the archive was\n{}\nand is\n{listed}", self.listed));
        }
        Ok(())
    }

    /// After a purge, each key counts in one set only.
    ///
    /// # Errors
    /// The usage before and after.
    pub fn check_purged(&self, cluster: &mut Cluster) -> Result<(), String> {
        let (before, now) = (self.usage, usage(cluster, self.contents.bucket.id).0);
        if now != before {
            return Err(format!(
                "the sets hold {now:?} objects, versions and parts of the archive, not {before:?}"
            ));
        }
        Ok(())
    }
}

/// The usage once the drives of each set agree. A drive that stalls for longer than `SETTLED` still counts a deleted object.
fn settled_usage(cluster: &mut Cluster, bucket: u64) -> Result<[u64; 3], String> {
    for _ in 0..ATTEMPTS {
        let (usage, differing) = usage(cluster, bucket);
        let Some(counts) = differing else {
            return Ok(usage);
        };
        cluster.event(&format!("the drives of a set count {counts:?} in the archive"));
        cluster.run_for(PAUSE);
    }
    Err(format!(
        "the drives never agree on the archive's usage: {:?}",
        usage(cluster, bucket).1
    ))
}

/// Objects, noncurrent versions and parts, summed over the fullest drive of each set; and the counts of a set whose drives differ.
fn usage(cluster: &mut Cluster, bucket: u64) -> ([u64; 3], Option<Vec<[u64; 3]>>) {
    let counted = at_some_node(cluster, async move |serving: Serving| {
        let (mut sum, mut differing) = ([0; 3], None);
        let layout = serving.mesh.layout();
        for set in layout.sets.iter().filter(|set| !layout.is_written_off(set.id)) {
            let mut counts = vec![[0; 3]; set.slots.len()];
            for slot in 0..set.slots.len() as u8 {
                let (slot, request) = (SlotId { set: set.id, slot }, Request::Usage { from: bucket, limit: 1 });
                if let Ok(Answer::Usage { buckets, .. }) = serving.mesh.call(slot, None, request, LIMIT / 30).await
                    && let Some((_, usage)) = buckets.first().filter(|(id, _)| *id == bucket)
                {
                    counts[usize::from(slot.slot)] = [usage.objects, usage.older_versions, usage.parts];
                }
            }
            for (kind, total) in sum.iter_mut().enumerate() {
                *total += counts.iter().map(|count| count[kind]).max().unwrap_or(0);
            }
            if counts.iter().any(|count| *count != counts[0]) {
                differing = Some(counts);
            }
        }
        Ok((sum, differing))
    });
    counted.unwrap_or_default()
}

async fn write_contents(serving: &Serving, keys: u64, size_of: fn(u64) -> u64) -> Result<Contents, StoreError> {
    let store = &serving.store;
    match patiently(serving, async || store.catalog.create_bucket(NAME).await).await {
        Ok(_) | Err(StoreError::PreconditionFailed) => {}
        Err(error) => return Err(error),
    }
    patiently(serving, async || store.catalog.set_versioning(NAME, Versioning::Enabled).await).await?;
    let bucket = patiently(serving, async || store.bucket(NAME).await).await?;
    let (mut versions, mut uploads) = (Vec::new(), Vec::new());
    for number in 0..keys {
        // Some names are prefixes of others, so cursors fall between close neighbors.
        let key = Bytes::from(format!("item-{number}"));
        let target = PutTarget {
            bucket,
            key: key.clone(),
            condition: Condition::None,
        };
        for value in (number * 2..).take(if number.is_multiple_of(3) { 2 } else { 1 }) {
            let size = size_of(number);
            let put = async || store.put(target.clone(), &mut ValueBody::new(value, size, 1 << 16)).await;
            // One of these objects stays current, and one becomes a noncurrent version.
            let id = match [6, 8].contains(&value) {
                true => put_in_parts(serving, &target, value, size).await?,
                false => patiently(serving, put).await?.version_id,
            };
            let is_held = value.is_multiple_of(4);
            if is_held {
                patiently(serving, async || {
                    store.change_lock(bucket, &key, Some(id), LockChange::LegalHold(true)).await
                })
                .await?;
            }
            versions.push(Version {
                key: key.clone(),
                id,
                value,
                size,
                is_held,
            });
        }
        if number % 5 == 1 {
            patiently(serving, async || store.delete(target.clone()).await).await?;
        }
        if number % 5 == 2 {
            let upload = patiently(serving, async || store.create_upload(bucket, &key, metadata(number)).await).await?;
            let put = async || {
                store
                    .put_part(bucket, &key, upload, 1, &mut ValueBody::new(number, PART_BYTES, 1 << 16))
                    .await
            };
            patiently(serving, put).await?;
            uploads.push((key, upload));
        }
    }
    Ok(Contents {
        in_doubt: Vec::new(),
        bucket,
        versions,
        uploads,
    })
}

async fn put_in_parts(serving: &Serving, target: &PutTarget, value: u64, size: u64) -> Result<VersionId, StoreError> {
    let (store, bucket, key) = (&serving.store, target.bucket, &target.key);
    let upload = patiently(serving, async || store.create_upload(bucket, key, metadata(value)).await).await?;
    let put = async || {
        store
            .put_part(bucket, key, upload, 1, &mut ValueBody::new(value, size, 1 << 16))
            .await
    };
    let etag = patiently(serving, put).await?.etag;
    let parts = [CompletePart { number: 1, etag }];
    let complete = async || store.complete_upload(bucket, key, upload, &parts, Condition::None).await;
    Ok(patiently(serving, complete).await?.version_id)
}

impl Contents {
    async fn list(&self, serving: &Serving) -> Result<String, String> {
        let (store, all) = (&serving.store, Bytes::new());
        let start = VersionMarker::default();
        let failed = |error: StoreError| format!("listing the archive: {error:?}");
        let page = patiently(serving, async || store.list_versions(self.bucket, (&all, &[]), &start, 1000).await).await;
        let mut lines: Vec<String> = page.map_err(failed)?.rows.iter().map(|row| format!("{row:?}")).collect();
        for (key, upload) in &self.uploads {
            let parts = patiently(serving, async || store.list_parts(self.bucket, key, *upload, PartRange::ALL).await).await;
            lines.push(format!("{key:?}: {:?}", parts.map_err(failed)?));
        }
        Ok(lines.join("\n"))
    }

    async fn check(&self, serving: &Serving, version: &Version) -> Result<(), StoreError> {
        let store = &serving.store;
        let (_, _, _, mut body) = store.get(self.bucket, &version.key, Some(version.id), None).await?;
        let mut position = 0;
        while let Some(bytes) = body.next().await {
            let bytes = bytes?;
            if let Some(byte) = first_wrong_byte(version.value, position, &bytes) {
                return Err(StoreError::Invalid(format!("byte {byte} is wrong")));
            }
            position += bytes.len() as u64;
        }
        if position != version.size {
            return Err(StoreError::Invalid(format!("it ends at byte {position}")));
        }
        if !version.is_held {
            return Ok(());
        }
        match store.delete_version(self.bucket, &version.key, version.id, true).await {
            Err(StoreError::Locked) => Ok(()),
            Err(error) => Err(error),
            Ok(_) => Err(StoreError::Invalid("its legal hold did not prevent its removal".to_owned())),
        }
    }
}
