//! Tells lifecycle rules whether a backup has the object that they are about to remove only here.

use crate::error::StoreError;
use crate::link::context::Context;
use crate::link::failure::Cause;
use crate::link::faults::known_fault;
use crate::link::look::{has_bytes_of, look};
use crate::link::records::has_pair;
use crate::metadata::link_mark::DAMAGED;
use crate::set::bucket_view::BucketView;
use bytes::Bytes;
use std::rc::Rc;

/// It reads no bytes, because a backup may be in an archive tier. An error: the remote cannot be asked about any key.
pub(super) async fn is_backed_up(context: Rc<Context>, bucket: BucketView, key: Bytes) -> Result<bool, StoreError> {
    let link = context.link_of(bucket).await?;
    let Some(head) = link
        .current(&key)
        .await?
        .filter(|head| !link.is_pending(head) && !has_pair(head, DAMAGED))
    else {
        return Ok(false);
    };
    let remote = link.remote().await?;
    match async { look(&link, &*remote, link.settings.remote_key(&key)?).await }.await {
        Ok(theirs) => Ok(theirs.is_some_and(|theirs| has_bytes_of(&head, &theirs)) && known_fault(&link, &key, &head).await.is_none()),
        Err(failure) if matches!(failure.cause, Cause::Rejected | Cause::Unavailable) => Ok(link.probe().await.map(|()| false)?),
        Err(failure) => Err(failure.into()),
    }
}
