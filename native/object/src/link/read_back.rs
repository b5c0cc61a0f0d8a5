//! Reads a clean object's bytes back from the remote, and compares them with the local ones.

use crate::body::byte_span::ByteSpan;
use crate::link::checksum::Check;
use crate::link::context::Link;
use crate::link::failure::{Cause, Failure};
use crate::link::job::{Parts, Task};
use crate::link::node::Count;
use crate::link::records::has_pair;
use crate::metadata::link_mark::{DAMAGED, UPLOADED, is_fetched, is_of_unknown_source, is_stub};
use crate::store::get::{self, Purpose};
use crate::store::object_body::ObjectBody;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_drive::{Ballot, Head};
use openlake_remote::{Content, RemoteBucket, RemoteObject};
use std::ops::{Range, RangeInclusive};

/// What is read back of an object that has come from the remote. All of it would double the traffic of a dataset.
const PROOF_BYTES: u64 = 1 << 20;
/// What one step of an operation downloads.
pub(super) const STEP_BYTES: u64 = 128 << 20;
const PARTS_AT_ONCE: usize = 16;

/// For an object whose record notes that.
pub(super) fn known_damage() -> Failure {
    Failure::damage("the local object. 'openlake remote verify --download --repair' compares it again")
}

/// A fetched object has been read from the remote once.
fn may_be_upload(head: &Head) -> bool {
    has_pair(head, UPLOADED) || is_of_unknown_source(head)
}

/// Whether the remote has the object's bytes, or its first ones. Those of a stub only have to arrive, and those of an object that
/// cannot be read here have to match its checksum.
/// `Superseded`: the remote has another object, or none.
pub(super) async fn prove_readable(link: &Link, key: &Bytes, head: &Head) -> Result<(), Failure> {
    if has_pair(head, DAMAGED) {
        return Err(known_damage());
    }
    let is_whole = may_be_upload(head) && !is_stub(head) && Parts::of(head.size).is_none();
    let (remote, range) = (
        link.remote().await?,
        0..if is_whole { head.size } else { head.size.min(PROOF_BYTES) },
    );
    prove_range(link, &*remote, (key, head), range).await
}

async fn prove_range(link: &Link, remote: &dyn RemoteBucket, (key, head): (&Bytes, &Head), range: Range<u64>) -> Result<(), Failure> {
    match compare_bytes(link, remote, (key, head), range.clone(), !is_stub(head)).await {
        Err(failure) if failure.cause == Cause::Local => compare_bytes(link, remote, (key, head), range, false).await,
        compared => compared,
    }
}

/// The parts that have to be read back before an eviction: those of a large upload. Release 0.3.0 did not mark its uploads.
pub(super) fn parts_to_prove(head: &Head) -> Option<Parts> {
    Parts::of(head.size).filter(|_| has_pair(head, UPLOADED) || !is_fetched(head))
}

/// Has all nodes read back some parts of a clean object.
pub(super) async fn prove_parts(link: &Link, key: &Bytes, head: &Head, numbers: RangeInclusive<u16>) -> Result<(), Failure> {
    link.window.set_most(link.remote().await?.max_requests());
    let (origin, weight) = (head.origin, link.weight_of(head.size));
    let prove = async |number| {
        let task = Task::ReadBack { origin, number };
        link.window.run(weight, link.run_joined(key, task)).await.map(drop)
    };
    stream::iter(numbers).map(prove).buffer_unordered(PARTS_AT_ONCE).try_collect().await
}

/// A worker's side of that. Damage is noted in the record, so that the parts before it are not downloaded at every attempt.
pub(super) async fn prove_part(link: &Link, key: &Bytes, origin: Ballot, number: u16) -> Result<(), Failure> {
    let head = link.current(key).await?.filter(|head| head.origin == origin);
    let head = head.ok_or_else(Failure::superseded)?;
    let ByteSpan { first, length } = Parts::of(head.size).ok_or_else(Failure::superseded)?.span(number);
    let proven = prove_range(link, &*link.remote().await?, (key, &head), first..first + length).await;
    if proven.as_ref().is_err_and(|failure| failure.is_damage) {
        link.set_damaged(key, &head, true).await?;
    }
    proven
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
            let mut check = check_without_local(link, (key, head), &range, &download.object).await?;
            while let Some(piece) = download.content.next().await? {
                check.iter_mut().for_each(|check| check.update(&piece));
            }
            return Ok(check.is_none_or(|check| check.finish().is_ok()));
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

/// For a download that cannot be compared with local bytes. An upload may be readable again later, and then be the only good copy.
async fn check_without_local(
    link: &Link,
    (key, head): (&Bytes, &Head),
    range: &Range<u64>,
    theirs: &RemoteObject,
) -> Result<Option<Check>, Failure> {
    let check = match Parts::of(head.size).map(|parts| (parts, parts.number_at(range.start))) {
        _ if is_stub(head) || range.is_empty() => return Ok(None),
        Some((parts, number)) if parts.span(number).length == range.end - range.start => Check::of_part(link, key, head, number),
        None if *range == (0..head.size) => Check::of_object(link, key, head, theirs).await?,
        _ => return Ok(None),
    };
    match check.is_none() && may_be_upload(head) {
        true => Err(Failure::new(
            Cause::Unavailable,
            "the local object cannot be read, and has no checksum that would prove the remote's",
        )),
        false => Ok(check),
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
