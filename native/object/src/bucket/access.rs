//! The settings that grant access to a bucket (protocol.md, "Authorization"). Its record has an access mark that changes with them.

use crate::bucket::buckets::Buckets;
use crate::set::bucket_view::{Access, BucketView};
use std::rc::Rc;

/// Access settings, as texts that the S3 port evaluates: the bucket policy, the ACL with object ownership, and the public access block.
pub const ACCESS_SETTINGS: [&str; 3] = ["policy", "acl", "public-access"];

/// Whether a setting is one of them.
pub(crate) fn is_decided_by(setting: &str) -> bool {
    ACCESS_SETTINGS.contains(&setting)
}

/// The bucket with a new mark.
pub(crate) fn renewed(buckets: &Rc<Buckets>, view: BucketView) -> BucketView {
    let mark = buckets.coordinator.runtime.random_u64().max(1);
    BucketView {
        access: Access::Marked(mark),
        ..view
    }
}
