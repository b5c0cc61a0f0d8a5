//! Reads a clean object's bytes back from the remote, and compares them with the local ones.

use crate::link::context::Link;
use crate::link::failure::{Cause, Failure};
use crate::link::job::Parts;
use crate::link::node::Count;
use crate::link::records::has_pair;
use crate::metadata::link_mark::{DAMAGED, UPLOADED, is_stub};
use crate::store::get::{self, Purpose};
use crate::store::object_body::ObjectBody;
use bytes::Bytes;
use openlake_drive::Head;
use openlake_remote::{Content, RemoteBucket};
use std::ops::Range;

/// What an eviction reads back of a larger object. All of it would double the traffic, and the remote has checked the MD5 of each part.
const PROOF_BYTES: u64 = 1 << 20;

/// Whether the remote has the object's bytes, or its first ones. Those of a stub, or of an object that cannot be read here, only have to arrive.
/// `Superseded`: the remote has another object, or none.
pub(super) async fn prove_readable(link: &Link, key: &Bytes, head: &Head) -> Result<(), Failure> {
    if has_pair(head, DAMAGED) {
        return Err(Failure::damage("the local object"));
    }
    // A fetched object has been read from there once.
    let is_whole = has_pair(head, UPLOADED) && !is_stub(head) && Parts::of(head.size).is_none();
    let (remote, range) = (
        link.remote().await?,
        0..if is_whole { head.size } else { head.size.min(PROOF_BYTES) },
    );
    match compare_bytes(link, &*remote, (key, head), range.clone(), !is_stub(head)).await {
        Err(failure) if failure.cause == Cause::Local => compare_bytes(link, &*remote, (key, head), range, false).await,
        compared => compared,
    }
}

/// A difference counts only if a second download has one too.
pub(super) async fn compare_bytes(
    link: &Link,
    remote: &dyn RemoteBucket,
    (key, head): (&Bytes, &Head),
    range: Range<u64>,
    with_local: bool,
) -> Result<(), Failure> {
    let (name, mark) = (link.settings.remote_key(key)?, link.mark_of(head).ok_or_else(Failure::superseded)?);
    let is_equal = async || {
        // Some stores ignore a range of an encoded object.
        let asked = Some(range.clone()).filter(|range| *range != (0..head.size));
        let mut download = link.counted(remote.get(name, mark.etag, asked)).await?;
        if download.object.size != head.size {
            return Err(Failure::superseded());
        }
        if download.object.is_archived && !is_stub(head) {
            let text = "the remote has it in an archive tier, and can serve it only for a time";
            return Err(Failure::new(Cause::Rejected, text));
        }
        link.counters.add(Count::DownloadedBytes, range.end - range.start);
        if !with_local || range.is_empty() {
            while download.content.next().await?.is_some() {}
            return Ok(true);
        }
        let read = (Some(get::Range::FromTo(range.start, range.end - 1)), Purpose::Reply);
        let (current, .., body) = Box::pin(link.store().open(link.bucket, (key, None), read)).await?;
        match link.is_same_object(&current, head) && !is_stub(&current) {
            true => are_equal(&mut *download.content, body).await,
            false => Err(Failure::superseded()),
        }
    };
    match link.context.retrying(&is_equal).await? || link.context.retrying(&is_equal).await? {
        true => Ok(()),
        false => Err(Failure::damage("the local object")),
    }
}

async fn are_equal(theirs: &mut dyn Content, mut ours: ObjectBody) -> Result<bool, Failure> {
    let mut piece = Bytes::new();
    while let Some(mut local) = ours.next().await.transpose()? {
        while !local.is_empty() {
            if piece.is_empty() {
                let Some(next) = theirs.next().await? else { return Ok(false) };
                piece = next;
            }
            let length = piece.len().min(local.len());
            if piece.split_to(length) != local.split_to(length) {
                return Ok(false);
            }
        }
    }
    Ok(true)
}
