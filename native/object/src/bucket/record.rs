//! The record of a bucket.
//!
//! Key `bucket/NAME` of the reserved bucket, no payload, metadata pairs `id` (16 hex digits), `state` (`live`, `deleting`), `created` (ms
//! since 1970), `versioning` (`enabled` or `suspended`) once it was set, and `access` (16 hex digits, new with each change) once anyone but
//! the root user may have been granted access. Its ETag is random and new with every version, so that a condition on it means "this very
//! version". The bucket's revision is the record's origin ballot.

use crate::error::StoreError;
use crate::metadata::Metadata;
use crate::set::bucket_view::{Access, BucketView, Versioning};
use openlake_drive::Head;

/// Buckets whose names begin so are the control plane's own, for users and their keys: no client sees them.
pub(crate) const HIDDEN: &str = ".openlake";

/// A bucket's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BucketState {
    Live,
    Deleting,
}

/// A bucket's record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BucketRecord {
    pub view: BucketView,
    pub state: BucketState,
    pub created_ms: u64,
    pub etag: [u8; 16],
}

const VERSIONING: &str = "versioning";
const ACCESS: &str = "access";

/// The metadata of a bucket's record.
pub(crate) fn describe(view: &BucketView, state: BucketState, created_ms: u64) -> Metadata {
    let state = if state == BucketState::Live { "live" } else { "deleting" };
    let versioning = match view.versioning {
        Versioning::Off => None,
        Versioning::Enabled => Some("enabled"),
        Versioning::Suspended => Some("suspended"),
    };
    let pairs = [
        ("id", format!("{:016x}", view.id)),
        ("state", state.to_owned()),
        ("created", created_ms.to_string()),
    ];
    let access = match view.access {
        Access::Owner | Access::Marked(0) => None,
        Access::Marked(mark) => Some(format!("{mark:016x}")),
    };
    let pairs = pairs.into_iter().chain(versioning.map(|text| (VERSIONING, text.to_owned())));
    let pairs = pairs.chain(access.map(|text| (ACCESS, text)));
    Metadata {
        pairs: pairs.map(|(name, value)| (name.to_owned(), value)).collect(),
    }
}

pub(crate) fn parse(name: &str, head: &Head) -> Result<BucketRecord, StoreError> {
    let metadata = Metadata::decode(&head.metadata);
    let id = metadata.get("id").and_then(|id| u64::from_str_radix(id, 16).ok());
    let state = match metadata.get("state") {
        Some("live") => Some(BucketState::Live),
        Some("deleting") => Some(BucketState::Deleting),
        _ => None,
    };
    let versioning = match metadata.get(VERSIONING) {
        None => Some(Versioning::Off),
        Some("enabled") => Some(Versioning::Enabled),
        Some("suspended") => Some(Versioning::Suspended),
        Some(_) => None,
    };
    let access = match metadata.get(ACCESS) {
        None => Some(0),
        Some(mark) => u64::from_str_radix(mark, 16).ok(),
    };
    let created_ms = metadata.get("created").and_then(|created| created.parse().ok());
    match (id, state, created_ms, versioning, access) {
        (Some(id), Some(state), Some(created_ms), Some(versioning), Some(mark)) => Ok(BucketRecord {
            view: BucketView {
                id,
                revision: head.origin,
                versioning,
                access: Access::Marked(mark),
                signer: None,
            },
            state,
            created_ms,
            etag: head.etag,
        }),
        _ => Err(StoreError::Unavailable(format!(
            "the record of bucket {name} cannot be read: {:?}",
            metadata.pairs
        ))),
    }
}
