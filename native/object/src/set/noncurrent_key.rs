//! The keys under which noncurrent versions are stored.

use crate::metadata::version_id::VersionId;
use bytes::{BufMut, Bytes, BytesMut};
use openlake_drive::{Ballot, Key, Space, WriteId};

/// The key of a noncurrent version. Newer ones sort first, and `null` before them.
pub(crate) fn noncurrent_key(object: &Key, version: VersionId) -> Key {
    let order = match version {
        VersionId::Null => [0; 16],
        VersionId::Named(ballot) => ballot.to_bytes().map(|byte| !byte),
    };
    let mut name = BytesMut::with_capacity(object.name.len() + 17);
    name.put_slice(object.placement_name());
    name.put_u8(0);
    name.put_slice(&order);
    Key::new(object.bucket, Space::Version, name.freeze())
}

/// Maps the write id of a current version to that of its noncurrent record and back, so that a version is not preserved twice.
pub(crate) fn twin(write_id: WriteId) -> WriteId {
    WriteId(write_id.0.map(|byte| !byte))
}

/// The common prefix of the names of an object's noncurrent versions.
pub(crate) fn noncurrent_prefix(object: &[u8]) -> Bytes {
    let mut prefix = BytesMut::with_capacity(object.len() + 1);
    prefix.put_slice(object);
    prefix.put_u8(0);
    prefix.freeze()
}

/// The object's key and the version's id in the name of a noncurrent version.
pub(crate) fn noncurrent_version_of(name: &Bytes) -> Option<(Bytes, VersionId)> {
    let at = name.len().checked_sub(Space::Version.suffix_bytes())?;
    let order: [u8; 16] = name.get(at + 1..)?.try_into().ok()?;
    let id = match order {
        [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0] => VersionId::Null,
        _ => VersionId::Named(Ballot::from_bytes(order.map(|byte| !byte))),
    };
    Some((name.slice(..at), id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn null_comes_first_and_then_the_youngest() {
        let object = Key {
            bucket: 1,
            space: Space::Object,
            name: Bytes::from_static(b"a/b"),
        };
        let named = |ms: u64| {
            VersionId::Named(Ballot {
                clock: ms << 16,
                node: 1,
                boot: 2,
            })
        };
        let ids = [VersionId::Null, named(9), named(8), named(1)];
        let keys = ids.map(|id| noncurrent_key(&object, id));
        assert!(keys.is_sorted());
        for (key, id) in keys.iter().zip(ids) {
            assert_eq!(noncurrent_version_of(&key.name), Some((object.name.clone(), id)));
            assert_eq!(key.placement_name(), &object.name[..]);
            assert!(key.name.starts_with(&noncurrent_prefix(b"a/b")));
        }
    }
}
