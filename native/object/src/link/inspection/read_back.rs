//! Reads a clean object's bytes back from the remote, and compares them with the local ones.

use crate::link::coordination::context::Link;
use crate::link::coordination::job::Task;
use crate::link::coordination::node::Count;
use crate::link::coordination::records::has_pair;
use crate::link::decision::table::{Contents, Origin};
use crate::link::inspection::checksum::Check;
use crate::link::record::failure::{Cause, Failure};
use crate::metadata::link_mark::{DAMAGED, is_stub};
use crate::store::object_body::ObjectBody;
use crate::store::read_request::{self, Purpose};
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_checksum::{Algorithm, Hasher, base64};
use openlake_drive::{Ballot, Head};
use openlake_remote::{Content, Parts, RemoteBucket, RemoteObject};
use std::ops::{Range, RangeInclusive};

/// What is read back of an object that has come from the remote. All of it would double the traffic of a dataset.
const PROOF_BYTES: u64 = 1 << 20;
/// What one step of an operation downloads.
pub(crate) const STEP_BYTES: u64 = 128 << 20;
const PARTS_AT_ONCE: usize = 16;

/// For an object whose record notes that.
pub(crate) fn known_damage() -> Failure {
    Failure::damage("the local object. 'openlake remote verify --download --repair' compares it again")
}

/// A fetched object has been read from this remote once.
fn may_be_upload(link: &Link, head: &Head) -> bool {
    link.origin(head) != Origin::Fetched
}

/// Whether the remote has the object's bytes, or its first ones. Those of a stub only have to arrive, and those of an object that
/// cannot be read here have to match its checksum.
/// `Superseded`: the remote has another object, or none.
pub(crate) async fn prove_readable(link: &Link, key: &Bytes, head: &Head) -> Result<(), Failure> {
    if has_pair(head, DAMAGED) {
        return Err(known_damage());
    }
    let is_whole = may_be_upload(link, head) && !is_stub(head) && Parts::of(head.size).is_none();
    let end = if is_whole { head.size } else { head.size.min(PROOF_BYTES) };
    prove_range(link, &*link.remote().await?, (key, head), 0..end).await
}

async fn prove_range(link: &Link, remote: &dyn RemoteBucket, (key, head): (&Bytes, &Head), range: Range<u64>) -> Result<(), Failure> {
    match compare_bytes(link, remote, (key, head), range.clone(), !is_stub(head)).await {
        Err(failure) if failure.cause == Cause::Local => compare_bytes(link, remote, (key, head), range, false).await,
        compared => compared,
    }
}

/// The parts that have to be read back before an eviction, unless a checksum is proof: those of a large upload.
pub(crate) fn parts_to_prove(link: &Link, head: &Head) -> Option<Parts> {
    Parts::of(head.size).filter(|_| may_be_upload(link, head) && link.case(head, Contents::Objects).is_guarded())
}

/// The checksum of the whole object that the remote has computed, if the link relies on it.
pub(crate) fn stated_checksum(link: &Link, theirs: &RemoteObject) -> Option<(Algorithm, Vec<u8>)> {
    let (name, value) = theirs
        .checksum
        .as_ref()
        .filter(|_| !link.settings.proves_by_download && !theirs.is_archived)?;
    Algorithm::from_header(name).zip(base64::decode(value))
}

/// Whether that checksum is the one of the local bytes, and the remote serves one of them. Otherwise a download decides.
pub(crate) async fn is_proven_by_checksum(link: &Link, key: &Bytes, head: &Head, theirs: &RemoteObject) -> Result<bool, Failure> {
    let Some((algorithm, stated)) = stated_checksum(link, theirs) else {
        return Ok(false);
    };
    let ours = async {
        let (mut body, mut hasher) = (open_local(link, key, head, None).await?, Hasher::new(algorithm));
        while let Some(bytes) = body.next().await.transpose()? {
            link.coordinator().runtime.bulk_turn().await;
            hasher.update(&bytes);
        }
        Ok::<_, Failure>(hasher.finish()[..] == stated[..])
    };
    if ours.await != Ok(true) {
        return Ok(false);
    }
    match compare_bytes(link, &*link.remote().await?, (key, head), 0..head.size.min(1), true).await {
        // Some stores ignore a range of an encoded object.
        Err(failure) if failure.cause == Cause::Rejected => Ok(false),
        served => served.map(|()| true),
    }
}

async fn open_local(link: &Link, key: &Bytes, head: &Head, range: Option<read_request::Range>) -> Result<ObjectBody, Failure> {
    let (current, .., body) = Box::pin(link.store().open(link.bucket, (key, None), (range, Purpose::Reply))).await?;
    (link.is_same_object(&current, head) && !is_stub(&current))
        .then_some(body)
        .ok_or_else(Failure::superseded)
}

/// Has all nodes read back some parts of a clean object.
pub(crate) async fn prove_parts(link: &Link, key: &Bytes, head: &Head, numbers: RangeInclusive<u16>) -> Result<(), Failure> {
    link.window.set_most(link.remote().await?.max_requests());
    let (origin, weight) = (head.origin, link.weight_of(head.size));
    let prove = async |number| {
        let task = Task::ReadBack { origin, number };
        link.window.run(weight, link.run_joined(key, task)).await.map(drop)
    };
    stream::iter(numbers).map(prove).buffer_unordered(PARTS_AT_ONCE).try_collect().await
}

/// A worker's side of that. Damage is noted in the record, so that the parts before it are not downloaded at every attempt.
pub(crate) async fn prove_part(link: &Link, key: &Bytes, origin: Ballot, number: u16) -> Result<(), Failure> {
    let head = link.current(key).await?.filter(|head| head.origin == origin);
    let head = head.ok_or_else(Failure::superseded)?;
    let range = Parts::of(head.size).ok_or_else(Failure::superseded)?.span(number);
    let proven = prove_range(link, &*link.remote().await?, (key, &head), range).await;
    if proven.as_ref().is_err_and(|failure| failure.is_damage) {
        link.set_flag((key, &head), DAMAGED, true).await?;
    }
    proven
}

/// A difference counts only if a second download has one too.
pub(crate) async fn compare_bytes(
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
        let ours = open_local(link, key, head, Some(read_request::Range::FromTo(range.start, range.end - 1))).await?;
        are_equal(&mut *download.content, ours).await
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
        Some((parts, number)) if parts.span(number) == *range => Check::of_part(link, key, head, number),
        None if *range == (0..head.size) => Check::of_object(link, key, head, theirs).await?,
        _ => return Ok(None),
    };
    match check.is_none() && may_be_upload(link, head) {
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
