//! Reads of one object: all bytes come from one version, in parallel if they are many.

use crate::call::Call;
use crate::cause::explain;
use crate::direct::{self, download::DirectBody};
use crate::download::{Source, download};
use crate::error::{Error, Kind, Result};
use crate::object::{Allocator, Location, ObjectInfo, Verifier};
use crate::pieces::{PIECE_BYTES, plan_reads};
use crate::request::Request;
use crate::response::Response;
use crate::session::Session;
use openlake_arena::BufferMut;
use openlake_checksum::combine;
use openlake_io::blocking::prefer_huge_pages;
use std::sync::Arc;

/// How often a read starts before it reports that the object keeps changing, or keeps arriving corrupted.
const MAX_STARTS: u32 = 5;

/// `request` is a HEAD of `location`.
pub(crate) fn stat(session: &Session, call: &Call<'_>, location: Location<'_>, request: &Request<'_>) -> Result<ObjectInfo> {
    let result = session.send(call, request, &mut |response| ObjectInfo::of_whole(&response.head));
    result.map_err(|error| explain(session, call, location, error))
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

pub(crate) fn get<A: Allocator>(session: &Arc<Session>, call: &Call<'_>, location: Location<'_>, allocator: &A) -> Result<A::Buffer> {
    let request = Request::for_object("GET", location).with_checksum_mode();
    with_restarts(session, || {
        let mut read_small = |response: &mut Response<'_>| -> Result<(ObjectInfo, Option<A::Buffer>)> {
            let info = ObjectInfo::of_whole(&response.head)?;
            // Abandoning the response of a large object costs little, and saves every small one a HEAD request.
            if info.size > PIECE_BYTES {
                return Ok((info, None));
            }
            let mut buffer = allocator.allocate_one(info.size)?;
            if let Some(maps) = response.shard_maps()? {
                let mut body = DirectBody::new(session, call, &maps, info.size)?;
                body.fill(buffer.as_mut())?;
                body.finish(info.crc64)?;
                return Ok((info, Some(buffer)));
            }
            let mut verifier = Verifier::new(&response.head, true);
            response.fill(buffer.as_mut(), &mut |bytes| verifier.update(bytes))?;
            session.counters.received_over_http(info.size, verifier.finish()?);
            Ok((info, Some(buffer)))
        };
        let offers_direct = direct::is_offered(session, None);
        let offered = offers_direct.then(|| session.send(call, &request.clone().offering_direct(), &mut read_small));
        let (info, small) = match offered.filter(|result| !result.as_ref().is_err_and(|error| error.kind == Kind::Declined)) {
            Some(result) => result?,
            None if session.config.transport.needs_rdma() => (current_version(session, call, location)?, None),
            None => session.send(call, &request, &mut read_small)?,
        };
        if let Some(buffer) = small {
            return Ok(buffer);
        }
        let mut buffer = allocator.allocate_one(info.size)?;
        read_version(session, call, location, &info, &mut [(0, BufferMut::Host(buffer.as_mut()))])?;
        Ok(buffer)
    })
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

/// Reads ranges that one request covers, which needs no version in advance. `None`: they need another number of requests.
fn read_single(
    session: &Arc<Session>,
    call: &Call<'_>,
    location: Location<'_>,
    ranges: &mut [(u64, BufferMut<'_>)],
) -> Result<Option<ObjectInfo>> {
    let mut pieces = plan_reads(ranges, PIECE_BYTES);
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
    let piece_bytes = direct::piece_bytes(session, total_bytes, ranges.iter().all(|(_, memory)| memory.gpu().is_none()));
    for _ in 0..MAX_STARTS {
        let pieces = plan_reads(ranges, piece_bytes);
        let covered = pieces.iter().try_fold(0, |end, piece| (piece.start == end).then_some(piece.end()));
        let expected = info.crc64.filter(|_| covered == Some(info.size));
        let source = Source {
            location,
            version: Some(info),
            is_combined: expected.is_some(),
        };
        let crcs = call.parallel(session.config.concurrency, pieces, |call, mut piece| {
            // The range lies within the version, so only a shorter object can fail to satisfy it.
            let downloaded = download(session, call, source, &mut piece);
            let downloaded = downloaded.map_err(|error| if error.status == 416 { Error::changed() } else { error })?;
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
