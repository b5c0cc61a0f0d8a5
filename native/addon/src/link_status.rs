//! Linked buckets for JavaScript: their settings, status and counters.

use napi_derive::napi;
use openlake_object as object;

/// The link of a bucket to a prefix of a remote bucket.
#[napi(object)]
pub struct RawLink {
    pub remote: String,
    pub bucket: String,
    /// Empty, or ends in a slash.
    pub prefix: String,
    #[napi(ts_type = "'Backup' | 'ReadOnly' | 'WriteBack'")]
    pub mode: String,
    /// Only for `Backup`. `WriteBack` always does.
    pub mirrors_deletes: bool,
    /// 0: no limit.
    pub max_bytes: f64,
    /// 0: no limit.
    pub max_pending_bytes: f64,
    /// 0: only on request.
    pub sync_interval_seconds: f64,
    /// Suffixes of keys.
    pub upload_last: Vec<String>,
    /// Prefixes that are never evicted.
    pub pins: Vec<String>,
    /// Whether fetched copies are guarded like uploads. Absent in a change: as before.
    pub guards_fetched: Option<bool>,
    /// A full bucket stores no further misses.
    pub keeps_cached: bool,
    /// A checksum is no proof for an eviction.
    pub proves_by_download: bool,
    pub remote_expirations: Vec<RawExpiration>,
}

/// The remote deletes the objects with this prefix on purpose.
#[napi(object)]
pub struct RawExpiration {
    pub prefix: String,
    pub seconds: f64,
}

/// A key that cannot be uploaded or read, or that differs at the remote.
#[napi(object)]
pub struct StuckUpload {
    pub key: String,
    pub reason: String,
}

/// The state of a link in the whole cluster.
#[napi(object)]
pub struct LinkStatus {
    #[napi(
        ts_type = "'Synced' | 'Syncing' | 'Importing' | 'Stuck' | 'Unavailable' | 'Denied' | 'Suspended' | 'Unlinking' | 'Diverged' | 'Degraded'"
    )]
    pub state: String,
    /// Empty unless something is wrong.
    pub reason: String,
    pub pending_objects: f64,
    pub pending_deletes: f64,
    pub pending_bytes: f64,
    /// All writes before this time have reached the remote. 0: not known of any time yet.
    pub synced_through_ms: f64,
    /// The age of that recovery point, or of the link. 0 if nothing is pending.
    pub lag_seconds: f64,
    /// Whether the first import is complete.
    pub is_imported: bool,
    /// What the last periodic import has listed at the remote; during the first one, so far.
    pub remote_objects: f64,
    pub remote_bytes: f64,
    /// When that import began. 0: none has ended.
    pub imported_ms: f64,
    pub stuck_count: f64,
    /// The first ten.
    pub stuck_keys: Vec<StuckUpload>,
    /// When the link was made.
    pub linked_ms: f64,
    /// Whether the mode uploads, and so verifies automatically.
    pub uploads: bool,
    /// The end of the last complete verification. 0: there was none.
    pub verified_ms: f64,
    /// The objects that the remote lacks or has in another version, and the first ten.
    pub difference_count: f64,
    pub different_keys: Vec<StuckUpload>,
    /// The keys that cannot be read from the remote, up to 100, and the first ten.
    pub unreadable_count: f64,
    pub unreadable_keys: Vec<StuckUpload>,
}

/// What nodes have counted for a link since they started.
#[napi(object)]
pub struct LinkCounters {
    /// GETs that needed no remote, and those that did.
    pub hits: f64,
    pub misses: f64,
    pub evictions: f64,
    pub uploaded_objects: f64,
    pub uploaded_bytes: f64,
    pub downloaded_bytes: f64,
    /// Requests to the remote, by outcome. A 404 or a 412 counts as succeeded.
    pub succeeded_requests: f64,
    pub throttled_requests: f64,
    pub failed_requests: f64,
}

/// A linked bucket.
#[napi(object)]
pub struct LinkReport {
    pub name: String,
    pub link: RawLink,
    pub status: LinkStatus,
    /// The expirations that hold an import before it deletes a guarded object.
    pub unconfirmed_expirations: Option<Vec<RawExpiration>>,
    /// Fetched copies are guarded only because the link is from 0.4.0 or older.
    pub is_guard_inherited: Option<bool>,
    /// The sum over the nodes that answer. Only if one bucket was asked for.
    pub counters: Option<LinkCounters>,
}

/// A linked bucket on this node.
#[napi(object)]
pub struct NodeLink {
    pub bucket: String,
    pub counters: LinkCounters,
    /// Only on the link's leader.
    pub status: Option<LinkStatus>,
}

/// The progress of an operation after a step.
#[napi(object)]
pub struct RawStep {
    /// For the next step; URL-safe. Absent: the operation is complete.
    pub token: Option<String>,
    /// The operation of which this step was a part: `warm` begins with a `sync`, and a repair ends with a `flush`.
    #[napi(ts_type = "'flush' | 'sync' | 'warm' | 'evict' | 'unlink' | 'verify'")]
    pub phase: String,
    /// All steps of the phase so far. Not for `flush`, whose progress is the link's status.
    pub objects: f64,
    pub bytes: f64,
    /// What this step of a `verify` has found, or what an `evict` had to keep.
    pub differences: Vec<RawDifference>,
}

/// A key in which a bucket and its remote differ.
#[napi(object)]
pub struct RawDifference {
    pub key: String,
    #[napi(ts_type = "'Missing' | 'Different' | 'Unlisted' | 'Unreadable' | 'Archived' | 'RemoteOnly'")]
    pub kind: String,
    /// May be empty.
    pub reason: String,
    pub is_repaired: bool,
}

pub fn difference_object(difference: object::Difference) -> RawDifference {
    RawDifference {
        key: difference.key,
        kind: format!("{:?}", difference.kind),
        reason: difference.reason,
        is_repaired: difference.is_repaired,
    }
}

fn expiration_objects(expirations: Vec<(String, u64)>) -> Vec<RawExpiration> {
    let object = |(prefix, seconds)| RawExpiration {
        prefix,
        seconds: seconds as f64,
    };
    expirations.into_iter().map(object).collect()
}

pub fn report_object(report: object::LinkReport) -> LinkReport {
    let settings = report.settings;
    LinkReport {
        name: report.name,
        link: RawLink {
            remote: settings.target.remote,
            bucket: settings.target.bucket,
            prefix: settings.target.prefix,
            mode: settings.target.mode.name().to_owned(),
            mirrors_deletes: settings.mirrors_deletes,
            max_bytes: settings.max_bytes as f64,
            max_pending_bytes: settings.max_pending_bytes as f64,
            sync_interval_seconds: settings.sync_interval_seconds as f64,
            upload_last: settings.upload_last,
            pins: settings.pins,
            guards_fetched: settings.guards_fetched,
            keeps_cached: settings.keeps_cached,
            proves_by_download: settings.proves_by_download,
            remote_expirations: expiration_objects(settings.remote_expirations),
        },
        status: status_object(report.status),
        unconfirmed_expirations: Some(expiration_objects(report.unconfirmed_expirations)),
        is_guard_inherited: Some(report.is_guard_inherited),
        counters: report.counters.map(counters_object),
    }
}

pub fn node_link_object(link: object::NodeLink) -> NodeLink {
    NodeLink {
        bucket: link.bucket,
        counters: counters_object(link.counters),
        status: link.status.map(status_object),
    }
}

fn status_object(status: object::LinkStatus) -> LinkStatus {
    let keys = |keys: Vec<(String, String)>| keys.into_iter().map(|(key, reason)| StuckUpload { key, reason }).collect();
    LinkStatus {
        state: format!("{:?}", status.state),
        reason: status.reason,
        pending_objects: status.pending_objects as f64,
        pending_deletes: status.pending_deletes as f64,
        pending_bytes: status.pending_bytes as f64,
        synced_through_ms: status.synced_through_ms as f64,
        lag_seconds: status.lag_ms as f64 / 1000.0,
        is_imported: status.is_imported,
        remote_objects: status.remote_objects as f64,
        remote_bytes: status.remote_bytes as f64,
        imported_ms: status.imported_ms as f64,
        stuck_count: status.stuck_count as f64,
        stuck_keys: keys(status.stuck_keys),
        linked_ms: status.linked_ms as f64,
        uploads: status.uploads,
        verified_ms: status.verified_ms as f64,
        difference_count: status.difference_count as f64,
        different_keys: keys(status.different_keys),
        unreadable_count: status.unreadable_count as f64,
        unreadable_keys: keys(status.unreadable_keys),
    }
}

fn counters_object(counters: object::LinkCounters) -> LinkCounters {
    LinkCounters {
        hits: counters.hits as f64,
        misses: counters.misses as f64,
        evictions: counters.evictions as f64,
        uploaded_objects: counters.uploaded_objects as f64,
        uploaded_bytes: counters.uploaded_bytes as f64,
        downloaded_bytes: counters.downloaded_bytes as f64,
        succeeded_requests: counters.succeeded_requests as f64,
        throttled_requests: counters.throttled_requests as f64,
        failed_requests: counters.failed_requests as f64,
    }
}
