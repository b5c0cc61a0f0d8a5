//! Reads the small objects of a batch together.

use crate::body::encryption::is_encrypted;
use crate::metadata::info::ObjectInfo;
use crate::metadata::link_mark::is_stub;
use crate::metadata::version_id::VersionPlace;
use crate::read::many::read_many;
use crate::set::bucket_view::BucketView;
use crate::set::destination::Destination;
use crate::set::operation::Operation;
use crate::store::object_body::{ObjectBody, Source};
use crate::store::{Store, check_key, object_key};
use bytes::Bytes;
use futures_util::future::{LocalBoxFuture, join_all};
use openlake_drive::{Head, MAX_READ_NAMES, SMALL_PAYLOAD_BYTES};
use std::collections::BTreeMap;

/// The number of keys that [`Store::get_small`] should get at once, so that those of one set share requests even if there are dozens of sets.
pub const SMALL_OBJECTS_AT_ONCE: usize = 4 * MAX_READ_NAMES;

/// The newest version of an object with all of its bytes, or those of a range.
pub struct SmallObject<Reader = ObjectBody> {
    pub info: ObjectInfo,
    pub pieces: Vec<Bytes>,
    /// Has no bytes of its own. It holds the memory of `pieces`.
    pub reader: Reader,
}

impl Store {
    /// What [`Store::get`] returns for each key, if that is a small, unencrypted object in a healthy state and memory is spare. `None`
    /// says nothing about the key.
    pub fn get_small<'a>(&'a self, bucket: BucketView, keys: &'a [Bytes]) -> LocalBoxFuture<'a, Vec<Option<SmallObject>>> {
        Box::pin(async move {
            let mut objects: Vec<Option<SmallObject>> = keys.iter().map(|_| None).collect();
            let coordinator = &self.coordinator;
            if !bucket.properties().has_commit_marks {
                return objects;
            }
            coordinator.note_client();
            let began = coordinator.runtime.now();
            let mut sets: BTreeMap<u32, (Destination, Vec<usize>)> = BTreeMap::new();
            for (index, name) in keys.iter().enumerate().filter(|(_, name)| check_key(name).is_ok()) {
                if let Ok(home) = Destination::home_of(coordinator, &object_key(bucket, name)) {
                    sets.entry(home.set().id).or_insert((home, Vec::new())).1.push(index);
                }
            }
            let groups = sets
                .values()
                .flat_map(|(home, indexes)| indexes.chunks(MAX_READ_NAMES).map(move |indexes| (home, indexes)));
            let reads = groups.filter_map(|(home, indexes)| {
                let room = coordinator.body_budget.take(indexes.len() * SMALL_PAYLOAD_BYTES as usize)?;
                let first = object_key(bucket, &keys[indexes[0]]);
                let operation = Operation::at(coordinator, first, Some(bucket.terms()), home.clone()).ok()?;
                let names = indexes.iter().map(|index| keys[*index].clone()).collect();
                Some(async move {
                    let read = read_many(&operation, names).await;
                    drop(room);
                    indexes.iter().copied().zip(read)
                })
            });
            let found = join_all(reads).await;
            for (index, read) in found.into_iter().flatten() {
                objects[index] = read.and_then(|(head, pieces)| self.small_object(&head, pieces));
            }
            coordinator.note_served(began);
            objects
        })
    }

    fn small_object(&self, head: &Head, pieces: Vec<Bytes>) -> Option<SmallObject> {
        VersionPlace::of(head).filter(|_| !is_encrypted(&head.metadata) && !is_stub(head))?;
        let place = self.coordinator.body_budget.take(head.size as usize)?;
        Some(SmallObject {
            info: ObjectInfo::of(head),
            pieces,
            reader: ObjectBody::new(Source::Empty, None, place),
        })
    }
}
