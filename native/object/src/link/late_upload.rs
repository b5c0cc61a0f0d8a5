//! Recognizes the objects that the link's own requests have stored late (linked-buckets.md, "Late requests").

use crate::link::context::Link;
use crate::link::failure::{Cause, Failure};
use crate::link::health::Health;
use crate::link::read_back::{STEP_BYTES, compare_bytes};
use crate::link::stamp::Stamp;
use crate::link::wire::hash;
use crate::metadata::info::last_modified_ms;
use crate::metadata::link_mark::{Residency, is_stub, seen_ms};
use bytes::Bytes;
use openlake_drive::Head;
use openlake_remote::{RemoteBucket, RemoteObject};

/// Whether an earlier upload of the key has taken effect later than any should. Without a request in doubt, an older version at the
/// remote is one that someone has restored, and so is one that the remote stored before ours.
pub(super) async fn is_late_upload(link: &Link, key: &[u8], head: &Head, theirs: &RemoteObject) -> Result<bool, Failure> {
    let is_older = Stamp::of(theirs).is_some_and(|stamp| stamp.link == link.view.id && stamp.time_ms < last_modified_ms(head));
    if !is_older || !link.view.mode.uploads() || theirs.last_modified_ms < seen_ms(head) / 1000 * 1000 {
        return Ok(false);
    }
    was_in_doubt(link, key).await
}

/// Whether the record's own upload has taken effect a second time. With SSE-KMS, that changes the ETag. The bytes decide, because a
/// rewrite of the object can keep its stamp.
pub(super) async fn is_duplicate_upload(
    link: &Link,
    remote: &dyn RemoteBucket,
    key: &Bytes,
    head: &Head,
    theirs: &RemoteObject,
) -> Result<bool, Failure> {
    let is_alike = head.size == theirs.size && Stamp::of(theirs) == Some(link.stamp(head));
    if !is_alike || is_stub(head) || head.size > STEP_BYTES || !was_in_doubt(link, key).await? {
        return Ok(false);
    }
    let metadata = link.marked(&head.metadata, Residency::Clean, &theirs.etag);
    let with_their_etag = Head { metadata, ..head.clone() };
    match Box::pin(compare_bytes(link, remote, (key, &with_their_etag), 0..head.size, true)).await {
        // A local object that cannot be read must not block the comparison.
        Err(failure) if failure.is_transient() && failure.cause != Cause::Local => Err(failure),
        compared => Ok(compared.is_ok()),
    }
}

async fn was_in_doubt(link: &Link, key: &[u8]) -> Result<bool, Failure> {
    Ok(Health::read(link)
        .await?
        .doubted
        .iter()
        .any(|doubted| doubted.key_hash == hash(0, key)))
}
