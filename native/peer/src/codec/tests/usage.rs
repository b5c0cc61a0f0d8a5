//! Messages about what buckets use.

use super::*;
use openlake_drive::BucketUsage;

pub fn request() -> impl Strategy<Value = Request> {
    any::<(u64, u32)>().prop_map(|(from, limit)| Request::Usage { from, limit })
}

pub fn answer() -> impl Strategy<Value = Answer> {
    let bucket = any::<(u64, [u64; BucketUsage::FIELDS])>().prop_map(|(bucket, usage)| (bucket, BucketUsage::from_array(usage)));
    (vec(bucket, 0..3), any::<(bool, bool)>()).prop_map(|(buckets, (has_more, is_complete))| Answer::Usage {
        buckets,
        has_more,
        is_complete,
    })
}
