//! PUT and DELETE of an object.

use crate::admission::{Intent, prepare_blind_write};
use crate::body::stream::Body;
use crate::commit::call_mark::CallMark;
use crate::commit::condition::Condition;
use crate::commit::rules::WriteRules;
use crate::error::{Pending, StoreError};
use crate::metadata::info::ObjectInfo;
use crate::metadata::version_id::VersionId;
use crate::read::locate::{self, Need};
use crate::set::bucket_view::{BucketView, Versioning};
use crate::set::operation::Operation;
use crate::set::redirect::following;
use crate::store::{PutTarget, Store, check_key, info_of_label, object_key};
use crate::write::preserve::versioned_write;
use crate::write::put;
use crate::write::traces::end_write;
use bytes::Bytes;
use openlake_drive::{Ballot, WriteId};
use std::rc::Rc;

/// The duration of a longer upload depends on the client more than on the store.
const TIMED_BODY_BYTES: u64 = 64 << 10;

impl Store {
    /// Stores an object. Returns when it is committed.
    pub fn put<'a>(&'a self, target: PutTarget, body: &'a mut dyn Body) -> Pending<'a, ObjectInfo> {
        self.put_in_call(target, None, body)
    }
    /// The same for a call that the client may retry automatically: if the condition fails because of what an earlier attempt wrote, this
    /// one succeeds as that would have.
    pub fn put_in_call<'a>(&'a self, target: PutTarget, call: Option<CallMark>, body: &'a mut dyn Body) -> Pending<'a, ObjectInfo> {
        Box::pin(async move {
            check_key(&target.key)?;
            self.coordinator.note_client();
            let began = self.coordinator.runtime.now();
            let _admission = self.admit(&target, body.length()).await?;
            body.want_checksum(None).map_err(StoreError::Body)?;
            prepare_blind_write(&self.coordinator, &object_key(target.bucket, &target.key), target.bucket.terms()).await;
            let (operation, rules) = self.write_operation(&target).await?;
            let received = put::receive_object(&operation, self.write_id(&target, call), body).await?;
            let mut receiver = Some((operation, rules));
            let (origin, cache_write) = following(async || {
                let (operation, rules) = match receiver.take() {
                    Some(first) => first,
                    None if received.is_in_memory() => self.write_operation(&target).await?,
                    None => return Err(StoreError::Moved),
                };
                let proposed = received.propose(&operation, &rules, Ballot::ZERO).await?;
                end_write(&operation);
                Ok((proposed, operation.target().outcome()))
            })
            .await?;
            if body.length() <= TIMED_BODY_BYTES {
                self.coordinator.note_served(began);
            }
            let version = target.bucket.versioning.id_of_new(origin);
            Ok(info_of_label(&received.label, body.length(), origin, version, cache_write))
        })
    }
    /// Deletes an object; also succeeds if there was none. With a condition: only if that holds. Where versions are kept, returns the id of
    /// the delete marker that is the newest one now.
    pub fn delete(&self, target: PutTarget) -> Pending<'_, Option<VersionId>> {
        self.delete_in_call(target, None)
    }
    /// The same for a call that the client may retry automatically; see [`Store::put_in_call`].
    pub fn delete_in_call(&self, target: PutTarget, call: Option<CallMark>) -> Pending<'_, Option<VersionId>> {
        Box::pin(async move {
            check_key(&target.key)?;
            prepare_blind_write(&self.coordinator, &object_key(target.bucket, &target.key), target.bucket.terms()).await;
            let origin = following(async || {
                let (operation, rules) = self.write_operation(&target).await?;
                let proposed = put::put_tombstone_as(&operation, self.write_id(&target, call), &rules).await;
                proposed.inspect(|_| end_write(&operation))
            })
            .await?;
            let versioning = target.bucket.versioning;
            Ok((versioning != Versioning::Off).then(|| versioning.id_of_new(origin)))
        })
    }
    /// Whether a write of this call wrote what the key holds.
    pub fn was_written_in<'a>(&'a self, bucket: BucketView, key: &'a Bytes, call: CallMark) -> Pending<'a, bool> {
        Box::pin(async move {
            let found = following(async || locate::locate(&self.operation(bucket, key, Intent::Read).await?, Need::Peek).await).await?;
            Ok(found.is_some_and(|located| call.wrote(&located.head)))
        })
    }
    /// For a new write. Only conditions can fail because of an earlier try.
    fn write_id(&self, target: &PutTarget, call: Option<CallMark>) -> WriteId {
        let random = self.coordinator.new_write_id();
        match call {
            Some(call) if target.condition != Condition::None => call.apply(random),
            _ => random,
        }
    }
    async fn write_operation(&self, target: &PutTarget) -> Result<(Rc<Operation>, WriteRules), StoreError> {
        let operation = self.operation(target.bucket, &target.key, Intent::Write).await?;
        let rules = versioned_write(&operation, target.bucket.versioning, &target.condition);
        Ok((operation, rules))
    }
}
