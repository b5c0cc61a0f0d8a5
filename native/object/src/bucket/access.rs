//! The settings that grant access to a bucket (protocol.md, "Authorization"). Its record has an access mark that changes with them.

use crate::bucket::buckets::Buckets;
use crate::error::StoreError;
use crate::set::bucket_view::{Access, BucketView};
use std::rc::Rc;

/// Access settings, as texts that the S3 port evaluates: the bucket policy, the ACL with object ownership, and the public access block.
pub const ACCESS_SETTINGS: [&str; 3] = ["policy", "acl", "public-access"];

/// Nodes of 0.1.0 speak an older protocol and do not enforce policies.
const ENFORCED_SINCE: u8 = 2;

/// Whether a setting is one of them.
pub(crate) fn is_decided_by(setting: &str) -> bool {
    ACCESS_SETTINGS.contains(&setting)
}

/// Refuses to write such a setting while any node would not enforce it.
pub(crate) fn check(buckets: &Rc<Buckets>, setting: &str) -> Result<(), StoreError> {
    if is_decided_by(setting) && buckets.coordinator.cluster_version() < ENFORCED_SINCE {
        let reason = "a node runs a release that does not support bucket policies, or has not been reached yet";
        return Err(StoreError::Unavailable(reason.to_owned()));
    }
    Ok(())
}

/// The bucket with a new mark.
pub(crate) fn renewed(buckets: &Rc<Buckets>, view: BucketView) -> BucketView {
    let mark = buckets.coordinator.runtime.random_u64().max(1);
    BucketView {
        access: Access::Marked(mark),
        ..view
    }
}
