//! The tuples in which objects and headers pass between Python and the client.

use openlake_client::ObjectInfo;

/// Size, ETag and version ID.
pub(crate) type Version = (u64, String, Option<String>);
pub(crate) type Pairs = Vec<(String, String)>;

pub(crate) fn version_of(info: ObjectInfo) -> Version {
    (info.size, info.etag, info.version_id)
}

pub(crate) fn info_of((size, etag, version_id): Version) -> ObjectInfo {
    ObjectInfo {
        size,
        etag,
        version_id,
        ..ObjectInfo::default()
    }
}
