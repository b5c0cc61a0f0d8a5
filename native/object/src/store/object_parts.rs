//! Lists the parts of a multipart object.

use crate::admission::Intent;
use crate::error::{Pending, StoreError};
use crate::metadata::info::ObjectInfo;
use crate::metadata::link_mark::is_fetched;
use crate::metadata::version_id::VersionId;
use crate::multipart::manifest::read_manifest;
use crate::multipart::part::{PartInfo, PartRange};
use crate::read::find::find;
use crate::read::locate::Need;
use crate::read::restarts::Restarts;
use crate::read::version::ReadError;
use crate::set::bucket_view::BucketView;
use crate::set::redirect::following;
use crate::store::Store;
use bytes::Bytes;
use openlake_drive::WriteId;
use std::collections::HashMap;

impl Store {
    /// An object without its body, the wanted parts in order, and how many it has in all. None for an object that was stored at once.
    pub fn object_parts<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        version: Option<VersionId>,
        range: PartRange,
    ) -> Pending<'a, (ObjectInfo, Vec<PartInfo>, usize)> {
        Box::pin(following(async move || {
            let mut restarts = Restarts::default();
            while restarts.begin_attempt(&self.coordinator) {
                let newest = self.operation(bucket, key, Intent::Read).await?;
                let (operation, located) = find(&newest, version, Need::Data { first: 0, count: 1 }).await?;
                let info = ObjectInfo::of(&located.head);
                restarts.note_chosen(located.head.ballot);
                if !located.head.coding.manifest || is_fetched(&located.head) {
                    return Ok((info, Vec::new(), 0));
                }
                let manifest = match read_manifest(&operation, located).await {
                    Ok(manifest) => manifest,
                    Err(ReadError::Vanished) if operation.target().is_absent() => break,
                    Err(ReadError::Vanished) => continue,
                    Err(ReadError::Failed(error)) => return Err(operation.target().read_error(error)),
                };
                let wanted = range.select(&manifest.parts, |part| part.number);
                // Parts that the manifest does not name may still sort between those that it does.
                let after = wanted.first().map_or(0, |first| first.number.saturating_sub(1));
                let limit = wanted.last().map_or(0, |last| usize::from(last.number - after));
                let upload = self.upload_at(operation.destination(), bucket, key, manifest.upload);
                let stored = upload.parts_in(PartRange { after, limit }).await;
                let stored = stored.map_err(|error| operation.target().read_error(error))?;
                let stored: HashMap<WriteId, PartInfo> = stored.into_iter().map(|(info, head)| (head.write_id, info)).collect();
                let parts: Option<Vec<PartInfo>> = wanted.iter().map(|part| stored.get(&part.write_id).cloned()).collect();
                // If one is gone, so is this version of the object.
                if let Some(parts) = parts {
                    return Ok((info, parts, manifest.parts.len()));
                }
                if operation.target().is_absent() {
                    break;
                }
            }
            if bucket.properties().evicts {
                return Err(StoreError::NoSuchKey);
            }
            Err(StoreError::Unavailable(
                "read: the object was overwritten each time its parts were listed".to_owned(),
            ))
        }))
    }
}
