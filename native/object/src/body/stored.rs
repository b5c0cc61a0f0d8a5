//! A reference to bytes that the drives of an erasure set already store.

use openlake_drive::{Head, Key, Space};

/// The location of a version's entire payload.
#[derive(Clone, Debug)]
pub struct StoredBytes {
    /// The erasure set's number.
    pub(crate) set: u32,
    pub(crate) key: Key,
    pub(crate) head: Head,
}

impl StoredBytes {
    /// Whether they belong to a version of the object that `key` is for. The parts of an upload are no version.
    pub(crate) fn are_of_object(&self, key: &Key) -> bool {
        let is_version = matches!(key.space, Space::Object | Space::Version);
        is_version && (self.key.bucket, self.key.placement_name()) == (key.bucket, key.placement_name())
    }
}
