//! Tells lifecycle rules whether a backup has the object that they are about to remove only here.

use crate::error::StoreError;
use crate::link::context::Context;
use crate::link::failure::{Cause, Failure};
use crate::link::faults::known_fault;
use crate::link::health::Health;
use crate::link::look::{has_bytes_of, is_listed_in_link, look};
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
    let ask = async {
        let name = link.settings.remote_key(&key)?;
        let is_there = look(&link, &*remote, name)
            .await?
            .is_some_and(|theirs| has_bytes_of(&head, &theirs));
        // A restore misses a key that is not listed. That takes a page to find out, so only once a verification has met one.
        let may_be_unlisted = Health::read(&link).await?.found.others > 0;
        Ok::<_, Failure>(is_there && (!may_be_unlisted || is_listed_in_link(&link, &*remote, name).await?))
    };
    match ask.await {
        Ok(is_there) => Ok(is_there && known_fault(&link, &key, &head).await.is_none()),
        Err(failure) if matches!(failure.cause, Cause::Rejected | Cause::Unavailable) => Ok(link.probe().await.map(|()| false)?),
        Err(failure) => Err(failure.into()),
    }
}
