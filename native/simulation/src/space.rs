//! Space is conserved: the drives of a set use the same, and all sets together use what the listed versions and parts need. So a rebuilt
//! drive uses no more than its peers, a move adds nothing, and nothing leaks.

use crate::archive::{at_some_node, patiently};
use crate::cluster::Cluster;
use crate::node::Serving;
use bytes::Bytes;
use openlake_drive::{Answer, Request, Shows, Space};
use openlake_object::{BucketQuery, BucketView, Listing, PartRange, StoreError, VersionMarker};
use openlake_peer::SlotId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const TOLERANCE_PERCENT: u64 = 10;
/// A drive's index, the records of buckets, and what a crashed client has left until it expires.
const SLACK_BYTES: u64 = 256 << 10;
/// Shards up to this size are inline, so each record has its own.
const INLINE_BYTES: u64 = 64 << 10;
const GRANULE_BYTES: u64 = 16 << 10;
/// A key's record, and its rows in the indexes of the two checkpoints that a drive keeps.
const RECORD_BYTES: u64 = 1 << 10;
const PAGE_ROWS: usize = 1000;
const TIMEOUT: Duration = Duration::from_secs(10);

/// The drives of a set that has a weight.
#[derive(Debug)]
pub(crate) struct SetSpace {
    set: u32,
    data: u64,
    /// Of each slot, as the rule for full drives counts them: without dead records and cache buckets.
    used_bytes: Vec<u64>,
    /// Outside the reserve.
    capacity_bytes: u64,
}

impl SetSpace {
    fn fullest_bytes(&self) -> u64 {
        self.used_bytes.iter().copied().max().unwrap_or(0)
    }
    pub fn full_percent(&self) -> u64 {
        self.fullest_bytes() * 100 / self.capacity_bytes.max(1)
    }
}

/// A listed version or part.
struct Stored {
    size: u64,
    /// An earlier version of its key has the same bytes.
    is_repetition: bool,
}

fn tolerated(bytes: u64) -> u64 {
    bytes + bytes * TOLERANCE_PERCENT / 100
}

/// Asks the drives of all sets that have a weight.
pub(crate) fn measure(cluster: &mut Cluster) -> Result<Vec<SetSpace>, String> {
    at_some_node(cluster, async |serving: Serving| {
        let mut sets = Vec::new();
        for set in serving.mesh.layout().sets.iter().filter(|set| set.weight > 0) {
            let (mut used_bytes, mut capacity_bytes) = (Vec::new(), 0);
            for slot in (0..set.slots.len() as u8).map(|slot| SlotId { set: set.id, slot }) {
                let ask = async || match serving.mesh.call(slot, None, Request::Handoff { state: None }, TIMEOUT).await {
                    Ok(Answer::Handoff(status)) => Ok(status),
                    other => Err(StoreError::Unavailable(format!("{other:?}"))),
                };
                let status = patiently(&serving, ask)
                    .await
                    .map_err(|error| format!("{slot} reports no usage: {error}"))?;
                used_bytes.push(status.used_bytes);
                capacity_bytes = status.capacity_bytes;
            }
            sets.push(SetSpace {
                set: set.id,
                data: u64::from(set.data),
                used_bytes,
                capacity_bytes,
            });
        }
        Ok(sets)
    })
}

/// `unrecoverable_bytes`: what a rebuilt drive may lack.
pub(crate) fn check(cluster: &mut Cluster, unrecoverable_bytes: u64) -> Result<(), String> {
    let sets = measure(cluster)?;
    for SetSpace { set, used_bytes, .. } in &sets {
        let least = used_bytes.iter().copied().min().unwrap_or(0) + unrecoverable_bytes;
        if let Some(slot) = used_bytes.iter().position(|used| *used > tolerated(least) + SLACK_BYTES) {
            return Err(format!("slot {slot} of set {set} uses more than its peers: {used_bytes:?} bytes"));
        }
    }
    let stored = at_some_node(cluster, async |serving: Serving| {
        let listed = patiently(&serving, async || list_everything(&serving).await).await;
        listed.map_err(|error| format!("listing all buckets: {error:?}"))
    })?;
    // In bytes before erasure coding, so that sets of different codes add up. The widest code wastes the most.
    let data = sets.iter().map(|set| set.data).max().unwrap_or(1);
    let payloads: u64 = stored.iter().map(|stored| stored.payload_bytes(data)).sum();
    let records: u64 = sets.iter().map(|set| most_keys(cluster, set.set) * RECORD_BYTES * set.data).sum();
    let needed = payloads + records;
    let used: u64 = sets.iter().map(|set| set.fullest_bytes() * set.data).sum();
    let slack: u64 = sets.iter().map(|set| SLACK_BYTES * set.data).sum();
    if used > tolerated(needed) + slack {
        return Err(format!("the sets use {used} bytes for data that needs {needed}: {sets:?}"));
    }
    Ok(())
}

/// The keys of a set's drives. They include tombstones, which stay for an hour.
fn most_keys(cluster: &Cluster, set: u32) -> u64 {
    let drives = cluster.members().flat_map(|node| cluster.open_drives(node));
    let keys = drives.filter(|drive| drive.identity().set == set).map(|drive| drive.status().keys);
    keys.max().unwrap_or(0)
}

/// What takes the space on the fullest drive. This kills its node.
pub(crate) fn explain(cluster: &mut Cluster) -> Option<String> {
    let fullest = measure(cluster).ok()?.into_iter().max_by_key(SetSpace::fullest_bytes)?;
    let slot = SlotId {
        set: fullest.set,
        slot: fullest.used_bytes.iter().position(|used| *used == fullest.fullest_bytes())? as u8,
    };
    let drive = cluster.inspect(slot)?;
    let runs: Vec<u64> = drive.runs.iter().map(|run| run.bytes).collect();
    Some(format!(
        "; after a restart, {slot} has {} keys, {} bytes in its log, and {} in extents, among them index runs of {runs:?}",
        drive.keys, drive.live_log_bytes, drive.bulk_bytes
    ))
}

impl Stored {
    fn payload_bytes(&self, data: u64) -> u64 {
        match self.size <= INLINE_BYTES * data {
            // A live byte of the log counts as 1/0.85 bytes.
            true => self.size * 100 / 85,
            false if self.is_repetition => 0,
            false => self.size + GRANULE_BYTES / 2 * data,
        }
    }
}

async fn list_everything(serving: &Serving) -> Result<Vec<Stored>, StoreError> {
    let mut stored = Vec::new();
    for (_, bucket, _) in serving.store.catalog.list_buckets(&BucketQuery::ALL).await? {
        if bucket.cache.is_none() {
            list_bucket(serving, bucket, &mut stored).await?;
        }
    }
    Ok(stored)
}

async fn list_bucket(serving: &Serving, bucket: BucketView, stored: &mut Vec<Stored>) -> Result<(), StoreError> {
    let (store, all, mut payloads) = (&serving.store, Bytes::new(), BTreeSet::new());
    let mut next = Some(VersionMarker::default());
    while let Some(after) = next {
        let page = store.list_versions(bucket, (&all, &[]), &after, PAGE_ROWS).await?;
        stored.extend(page.rows.into_iter().map(|version| Stored {
            size: version.row.size,
            is_repetition: !payloads.insert((version.row.key, version.row.etag)),
        }));
        next = page.next;
    }
    for upload in store.list_uploads(bucket, Listing::new(b"", b"", b"", PAGE_ROWS)).await?.rows {
        let sizes = match store.list_parts(bucket, &upload.key, upload.etag, PartRange::ALL).await {
            Err(StoreError::NoSuchUpload) => parts_on_drives(serving, bucket, &upload.key, upload.etag).await?,
            listed => listed?.parts.iter().map(|part| part.size).collect(),
        };
        let is_repetition = false;
        stored.extend(sizes.into_iter().map(|size| Stored { size, is_repetition }));
    }
    Ok(())
}

/// The sizes of the parts of a listed upload whose Complete has an unknown outcome. It keeps them for a retry, but no longer lists them.
async fn parts_on_drives(serving: &Serving, bucket: BucketView, key: &[u8], upload: [u8; 16]) -> Result<Vec<u64>, StoreError> {
    let mut sizes = BTreeMap::new();
    for set in serving.mesh.layout().sets.iter().filter(|set| set.weight > 0) {
        let prefix = Bytes::from([key, b"\0", &upload].concat());
        let request = Request::List {
            bucket: bucket.id,
            space: Space::Part,
            from: prefix.clone(),
            prefix,
            delimiter: Bytes::new(),
            limit: PAGE_ROWS as u32,
            shows: Shows::Objects,
        };
        let rows = match serving.mesh.call(SlotId { set: set.id, slot: 0 }, None, request, TIMEOUT).await {
            Ok(Answer::Page { rows, .. }) => rows.to_rows(),
            other => return Err(StoreError::Unavailable(format!("{other:?}"))),
        };
        sizes.extend(
            rows.into_iter()
                .filter_map(|row| Some((row.name, row.state.records.iter().map(|head| head.size).max()?))),
        );
    }
    Ok(sizes.into_values().collect())
}
