//! Reads of one object: all bytes come from one version, in parallel if they are many.

use crate::call::{Call, lock};
use crate::cause::explain;
use crate::direct::{self, download::DirectBody};
use crate::download::{Sink, Source, download, download_through};
use crate::error::{Error, Kind, Result};
use crate::gather;
use crate::holders::Direction;
use crate::object::{Allocator, Described, Location, ObjectInfo, Verifier, check_representation, content_range, whole_length};
use crate::pieces::{PIECE_BYTES, Piece, Segment};
use crate::request::Request;
use crate::response::Response;
use crate::session::Session;
use openlake_arena::BufferMut;
use openlake_checksum::combine;
use openlake_codec::Head;
use openlake_direct::{MAX_LENGTH_HEADER, MIN_BYTES, ShardMap};
use openlake_io::blocking::prefer_huge_pages;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// How often a read starts before it reports that the object keeps changing, or keeps arriving corrupted.
const MAX_STARTS: u32 = 5;

/// `request` is a HEAD of `location`.
pub(crate) fn stat(session: &Session, call: &Call<'_>, location: Location<'_>, request: &Request<'_>) -> Result<ObjectInfo> {
    let result = session.send(call, request, &mut |response| describe(&response.head));
    complete_stat(session, call, location, result)
}

/// The current version with its CRC, and all its headers. `None`: the key or its bucket is missing, and no request asks which.
pub(crate) fn head(session: &Session, call: &Call<'_>, location: Location<'_>) -> Result<Option<Described>> {
    let (request, mut headers) = (Request::for_object("HEAD", location).with_checksum_mode(), Vec::new());
    let result = session.send(call, &request, &mut |response| {
        headers = response
            .head
            .fields()
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect();
        describe(&response.head)
    });
    match result {
        Err(error) if error.status == 404 => Ok(None),
        result => complete_stat(session, call, location, result).map(|info| Some((info, headers))),
    }
}

/// The version in the response to a HEAD, and its size.
fn describe(head: &Head) -> Result<(ObjectInfo, Option<u64>)> {
    check_representation(head, &[200])?;
    Ok((ObjectInfo::new(head, 0), head.number("content-length")))
}

fn complete_stat(
    session: &Session,
    call: &Call<'_>,
    location: Location<'_>,
    result: Result<(ObjectInfo, Option<u64>)>,
) -> Result<ObjectInfo> {
    match result.map_err(|error| explain(session, call, location, error))? {
        (info, Some(size)) => Ok(ObjectInfo { size, ..info }),
        (info, None) => stat_by_range(session, call, location, info),
    }
}

/// Completes the response to a HEAD from which a proxy has dropped the length.
fn stat_by_range(session: &Session, call: &Call<'_>, location: Location<'_>, info: ObjectInfo) -> Result<ObjectInfo> {
    let request = Request::for_object("GET", location).header("range", "bytes=0-0");
    let result = session.send(call, &request, &mut |response| {
        let size = match content_range(&response.head) {
            Some([.., size]) => Some(size),
            None => whole_length(&response.head)?,
        };
        let size = size.ok_or_else(|| Error::malformed("the response has neither Content-Range nor Content-Length"))?;
        Ok(ObjectInfo::new(&response.head, size))
    });
    match result {
        Ok(ranged) if ranged.etag == info.etag => Ok(ObjectInfo { size: ranged.size, ..info }),
        Err(error) if error.status == 416 => Ok(info),
        result => result,
    }
}

pub(crate) fn current_version(session: &Session, call: &Call<'_>, location: Location<'_>) -> Result<ObjectInfo> {
    stat(session, call, location, &Request::for_object("HEAD", location).with_checksum_mode())
}

fn with_restarts<T>(session: &Session, mut read: impl FnMut() -> Result<T>) -> Result<T> {
    for _ in 1..MAX_STARTS {
        match read() {
            Err(error) if error.kind == Kind::Changed => session.counters.retries.add(1),
            result => return result,
        }
    }
    read()
}

/// What a GET without a range has returned.
enum Whole<Buffer> {
    Small(Buffer),
    /// Its bytes are still to be read, in parallel.
    Large(ObjectInfo),
    /// A proxy may have dropped the length. With the bytes of a small object, if nothing shows that they are complete.
    Unsized(ObjectInfo, Option<Buffer>),
}

pub(crate) fn get<A: Allocator>(session: &Arc<Session>, call: &Call<'_>, location: Location<'_>, allocator: &A) -> Result<A::Buffer> {
    with_restarts(session, || {
        let info = match begin_get(session, call, location, allocator)? {
            Whole::Small(buffer) => return Ok(buffer),
            Whole::Large(info) => info,
            Whole::Unsized(received, buffer) => {
                let info = current_version(session, call, location)?;
                if let Some(buffer) = buffer.filter(|_| (&received.etag, received.size) == (&info.etag, info.size)) {
                    session
                        .counters
                        .received_over_http(info.size, false, direct::why_read_was_relayed(session, info.size));
                    return Ok(buffer);
                }
                info
            }
        };
        let mut buffer = allocator.allocate_one(info.size)?;
        read_version(session, call, location, &info, &mut [(0, BufferMut::Host(buffer.as_mut()))])?;
        Ok(buffer)
    })
}

/// Starting with a GET saves every small object a HEAD request. A node withholds the body of a large one. Other servers send it in vain, so
/// after that has happened, reads start with a HEAD until an object is small.
fn begin_get<A: Allocator>(session: &Session, call: &Call<'_>, location: Location<'_>, allocator: &A) -> Result<Whole<A::Buffer>> {
    let needs_rdma = session.config.transport.needs_rdma();
    if needs_rdma || session.expects_large.load(Ordering::Relaxed) {
        let info = current_version(session, call, location)?;
        if needs_rdma || info.size > PIECE_BYTES {
            return Ok(Whole::Large(info));
        }
        session.expects_large.store(false, Ordering::Relaxed);
    }
    let mut request = Request::for_object("GET", location).with_checksum_mode();
    if is_openlake(session) {
        request = request.header(MAX_LENGTH_HEADER, PIECE_BYTES.to_string());
    }
    let read = &mut |response: &mut Response<'_>| read_small(session, call, response, allocator);
    direct::with_fallback(
        session,
        Direction::Read,
        direct::is_offered(session, Direction::Read),
        |offers_direct| match offers_direct {
            true => session.send(call, &request.clone().offering_direct(), read),
            false => session.send(call, &request, read),
        },
    )
}

fn is_openlake(session: &Session) -> bool {
    lock(&session.features).is_some_and(|(features, _)| features.is_openlake)
}

/// Whether a node may have sent this body in place of the object. A proxy can drop the header that says so.
fn may_be_substitute(session: &Session, body: &[u8]) -> bool {
    let has_map = |text: &str| text.lines().next().is_none_or(|line| ShardMap::parse(line).is_some());
    (body.len() as u64) < MIN_BYTES && is_openlake(session) && std::str::from_utf8(body).is_ok_and(has_map)
}

fn read_small<A: Allocator>(session: &Session, call: &Call<'_>, response: &mut Response<'_>, allocator: &A) -> Result<Whole<A::Buffer>> {
    let Some(size) = whole_length(&response.head)? else {
        return read_unsized(session, response, allocator);
    };
    let (info, maps) = (ObjectInfo::new(&response.head, size), response.shard_maps()?);
    if size > PIECE_BYTES {
        let is_withheld = maps.is_some_and(|maps| maps.is_empty());
        session.expects_large.store(!is_withheld, Ordering::Relaxed);
        return Ok(Whole::Large(info));
    }
    let mut buffer = allocator.allocate_one(size)?;
    if let Some(maps) = maps {
        let mut body = DirectBody::new(session, call, &maps, size)?;
        body.fill(buffer.as_mut())?;
        body.finish(info.crc64, session.transports.reason_without_attempt(&session.config, size))?;
        return Ok(Whole::Small(buffer));
    }
    let mut verifier = Verifier::new(&response.head, true);
    response.fill(buffer.as_mut(), &mut |bytes| verifier.update(bytes))?;
    let verified = verifier.finish();
    if !matches!(verified, Ok(true)) && may_be_substitute(session, buffer.as_mut()) {
        return Ok(Whole::Unsized(info, verified.is_ok().then_some(buffer)));
    }
    session
        .counters
        .received_over_http(size, verified?, response.why_relayed(direct::why_read_was_relayed(session, size)));
    Ok(Whole::Small(buffer))
}

fn read_unsized<A: Allocator>(session: &Session, response: &mut Response<'_>, allocator: &A) -> Result<Whole<A::Buffer>> {
    let Some(bytes) = response.up_to(PIECE_BYTES as usize)? else {
        session.expects_large.store(true, Ordering::Relaxed);
        return Ok(Whole::Unsized(ObjectInfo::default(), None));
    };
    let mut verifier = Verifier::new(&response.head, true);
    verifier.update(&bytes);
    let verified = verifier.finish();
    if verified.is_err() && may_be_substitute(session, &bytes) {
        return Ok(Whole::Unsized(ObjectInfo::default(), None));
    }
    let (is_verified, size) = (verified?, bytes.len() as u64);
    let mut buffer = allocator.allocate_one(size)?;
    buffer.as_mut().copy_from_slice(&bytes);
    if !is_verified {
        return Ok(Whole::Unsized(ObjectInfo::new(&response.head, size), Some(buffer)));
    }
    session
        .counters
        .received_over_http(size, true, response.why_relayed(direct::why_read_was_relayed(session, size)));
    Ok(Whole::Small(buffer))
}

/// Fills as much of `memory` as the object has from `offset` on, and returns the count.
pub(crate) fn get_into(
    session: &Arc<Session>,
    call: &Call<'_>,
    location: Location<'_>,
    offset: u64,
    mut memory: BufferMut<'_>,
) -> Result<u64> {
    if !memory.is_empty() && memory.len() as u64 <= PIECE_BYTES - offset % PIECE_BYTES {
        return match read_single(session, call, location, &mut [(offset, memory.reborrow())]) {
            Err(error) if error.status == 416 => Ok(0),
            result => Ok(result?.map_or(0, |info| info.size.saturating_sub(offset).min(memory.len() as u64))),
        };
    }
    with_restarts(session, || {
        let info = current_version(session, call, location)?;
        let length = info.size.saturating_sub(offset).min(memory.len() as u64);
        read_version(
            session,
            call,
            location,
            &info,
            &mut [(offset, memory.reborrow().split_at(length as usize).0)],
        )?;
        Ok(length)
    })
}

/// Fills every range, from `version` or the current one, and returns the version that it read.
pub(crate) fn get_ranges(
    session: &Arc<Session>,
    call: &Call<'_>,
    location: Location<'_>,
    version: Option<&ObjectInfo>,
    ranges: &mut [(u64, BufferMut<'_>)],
) -> Result<ObjectInfo> {
    if let Some(version) = version {
        return read_version(session, call, location, version, ranges).map(|()| version.clone());
    }
    match read_single(session, call, location, ranges) {
        Ok(Some(info)) => return check_bounds(&info, ranges).map(|()| info),
        Err(error) if error.status != 416 => return Err(error),
        _ => {}
    }
    with_restarts(session, || {
        let info = current_version(session, call, location)?;
        read_version(session, call, location, &info, ranges).map(|()| info)
    })
}

/// Passes a range of a version through `window` to `sink`, and returns its CRC.
pub(crate) fn read_through(
    session: &Arc<Session>,
    call: &Call<'_>,
    (location, version): (Location<'_>, &ObjectInfo),
    range: Range<u64>,
    window: &mut [u8],
    sink: Sink<'_>,
) -> Result<u64> {
    let mut piece = Piece {
        start: range.start,
        length: range.end - range.start,
        segments: vec![Segment::Fill(BufferMut::Host(window))],
    };
    let source = Source {
        location,
        version: Some(version),
        is_combined: false,
    };
    let downloaded = download_through(session, call, source, &mut piece, sink);
    Ok(downloaded.map_err(changed_if_shorter)?.crc64)
}

/// For a range that lies within its version, which only a shorter object can fail to satisfy.
fn changed_if_shorter(error: Error) -> Error {
    if error.status == 416 { Error::changed() } else { error }
}

/// Reads ranges that one request covers, which needs no version in advance. `None`: they need another number of requests.
fn read_single(
    session: &Arc<Session>,
    call: &Call<'_>,
    location: Location<'_>,
    ranges: &mut [(u64, BufferMut<'_>)],
) -> Result<Option<ObjectInfo>> {
    let mut pieces = gather::plan(session, ranges, PIECE_BYTES);
    let [piece] = pieces.as_mut_slice() else { return Ok(None) };
    let source = Source {
        location,
        version: None,
        is_combined: false,
    };
    let downloaded = download(session, call, source, piece)?;
    call.add_progress(piece.wanted_bytes().min(downloaded.length));
    Ok(Some(downloaded.info))
}

fn check_bounds(info: &ObjectInfo, ranges: &[(u64, BufferMut<'_>)]) -> Result<()> {
    for (offset, memory) in ranges {
        let (length, size) = (memory.len() as u64, info.size);
        if length > size.saturating_sub(*offset) {
            return Err(Error::invalid(format!(
                "a range has {length} bytes at offset {offset}, expected it to end within the object's {size} bytes"
            )));
        }
    }
    Ok(())
}

fn read_version(
    session: &Arc<Session>,
    call: &Call<'_>,
    location: Location<'_>,
    info: &ObjectInfo,
    ranges: &mut [(u64, BufferMut<'_>)],
) -> Result<()> {
    check_bounds(info, ranges)?;
    for (_, memory) in ranges.iter_mut() {
        if let BufferMut::Host(memory) = memory {
            prefer_huge_pages(memory);
        }
    }
    let total_bytes = ranges.iter().map(|(_, memory)| memory.len() as u64).sum();
    let piece_bytes = direct::piece_bytes(session, total_bytes);
    for _ in 0..MAX_STARTS {
        let pieces = gather::plan(session, ranges, piece_bytes);
        let covered = pieces.iter().try_fold(0, |end, piece| (piece.start == end).then_some(piece.end()));
        let expected = info.crc64.filter(|_| covered == Some(info.size));
        let source = Source {
            location,
            version: Some(info),
            is_combined: expected.is_some(),
        };
        let pieces = gather::read_short(session, call, source, pieces).map_err(changed_if_shorter)?;
        let crcs = call.parallel(session.config.concurrency, pieces, |call, mut piece| {
            let downloaded = download(session, call, source, &mut piece).map_err(changed_if_shorter)?;
            call.add_progress(piece.wanted_bytes());
            Ok((downloaded.crc64, downloaded.length))
        })?;
        if expected.is_none_or(|expected| expected == crcs.iter().fold(0, |whole, (crc, length)| combine(whole, *crc, *length))) {
            return Ok(());
        }
        session.counters.retries.add(1);
    }
    Err(Error::corrupt())
}
