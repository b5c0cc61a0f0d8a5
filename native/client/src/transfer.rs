//! Moves the bytes of one ranged read or one upload request. `download` and `upload` choose the transport, and count the bytes for it.

use crate::batch::{self, Entry};
use crate::call::Call;
use crate::discovery;
use crate::error::{Error, Kind, Result};
use crate::head::Head;
use crate::object::{CRC64_HEADER, Location, ObjectInfo, Verifier, crc64_of, encode_crc64, encode_key};
use crate::pieces::{Piece, Segment};
use crate::rdma;
use crate::request::Request;
use crate::response::Response;
use crate::session::Session;
use crate::transports::{lease, wants_rdma};
use openlake_arena::{Buffer, BufferMut, Gpu, Need, SlotLease};
use openlake_checksum::Crc64;
use std::sync::Arc;

/// The object that the pieces of a read come from.
#[derive(Clone, Copy)]
pub(crate) struct Source<'a> {
    pub(crate) location: Location<'a>,
    /// The required version. `None`: the current one.
    pub(crate) version: Option<&'a ObjectInfo>,
    /// The caller combines the CRCs of all pieces, and compares the result with the object's.
    pub(crate) is_combined: bool,
}

pub(crate) struct Downloaded {
    pub(crate) info: ObjectInfo,
    /// Less than the piece's length if the object ends before.
    pub(crate) length: u64,
    /// Valid if the source `is_combined`.
    pub(crate) crc64: u64,
}

/// Reads one piece.
pub(crate) fn download(session: &Arc<Session>, call: &Call<'_>, source: Source<'_>, piece: &mut Piece<'_>) -> Result<Downloaded> {
    if wants_rdma(session.config.transport, piece.length as usize) {
        let by_rdma = from_version(source, |version_id| {
            let request = ranged_request(source, version_id, piece);
            rdma::get(session, call, &request, piece, &|head, piece| checked_range(head, source, piece))
        })?;
        if let Some((info, length, crc64)) = by_rdma {
            return Ok(Downloaded { info, length, crc64 });
        }
    }
    let mut staging = stage(session, call, piece.gpu(), piece.length as usize)?;
    // S3 has no checksum for a range, but a batch entry has one.
    if discovery::features(session, call)?.batch
        && !source.is_combined
        && let Some(downloaded) = download_as_batch(session, call, source, piece, &mut staging)?
    {
        return Ok(downloaded);
    }
    from_version(source, |version_id| {
        download_as_get(session, call, source, version_id, piece, &mut staging)
    })
}

/// Pinned host memory for an HTTP transfer to or from a GPU.
fn stage<'a>(session: &'a Session, call: &Call<'_>, gpu: Option<&'static Gpu>, bytes: usize) -> Result<Option<SlotLease<'a>>> {
    let need = Need {
        bytes,
        gpu,
        allows_direct: false,
    };
    gpu.map(|_| lease(call, &session.transports.http, need)).transpose()
}

/// Reading by version ID needs s3:GetObjectVersion, so it is tried only after the version has been replaced.
fn from_version<T>(source: Source<'_>, mut read: impl FnMut(Option<&str>) -> Result<T>) -> Result<T> {
    let result = read(None);
    let is_replaced = result
        .as_ref()
        .is_err_and(|error| matches!(error.kind, Kind::Changed | Kind::NotFound));
    let version_id = source.version.and_then(|version| version.version_id.as_deref());
    if !is_replaced || version_id.is_none() {
        return result;
    }
    match read(version_id) {
        Err(error) if matches!(error.kind, Kind::Denied | Kind::NotFound) => result,
        by_version => by_version,
    }
}

fn is_other_version(source: Source<'_>, info: &ObjectInfo) -> bool {
    source
        .version
        .is_some_and(|version| version.size != info.size || version.etag != info.etag)
}

/// `None`: a GET must read the piece, or report why it cannot.
fn download_as_batch(
    session: &Session,
    call: &Call<'_>,
    source: Source<'_>,
    piece: &mut Piece<'_>,
    staging: &mut Option<SlotLease<'_>>,
) -> Result<Option<Downloaded>> {
    let entry = format!("{}?range={}-{}\n", encode_key(source.location.key), piece.start, piece.end() - 1);
    let result = session.send(call, &batch::request(source.location.bucket, &entry), &mut |response| {
        let (length, info) = match batch::read_entry(response)? {
            Entry::Found { length, info } if !is_other_version(source, &info) => (length, info),
            _ => return Ok(None),
        };
        let mut crc = Crc64::new();
        check_length(piece, length, &info)?;
        receive(response, piece, staging, length, &mut |bytes| crc.update(bytes))?;
        batch::verify(response, &crc)?;
        session.counters.received_over_http(length, true);
        let crc64 = crc.finish();
        Ok(Some(Downloaded { info, length, crc64 }))
    });
    match result {
        Err(error) if batch::needs_fallback(&error) => Ok(None),
        result => result,
    }
}

fn ranged_request<'a>(source: Source<'a>, version_id: Option<&str>, piece: &Piece<'_>) -> Request<'a> {
    // MinIO ignores a range that ends beyond a signed 64-bit integer.
    let range = format!("bytes={}-{}", piece.start, (piece.end() - 1).min(i64::MAX as u64));
    let mut request = Request::for_object("GET", source.location).header("range", range);
    if let Some(version) = source.version.filter(|version| !version.etag.is_empty()) {
        request = request.header("if-match", format!("\"{}\"", version.etag));
    }
    if let Some(version_id) = version_id {
        request = request.query("versionId", version_id);
    }
    request
}

fn download_as_get(
    session: &Session,
    call: &Call<'_>,
    source: Source<'_>,
    version_id: Option<&str>,
    piece: &mut Piece<'_>,
    staging: &mut Option<SlotLease<'_>>,
) -> Result<Downloaded> {
    let mut request = ranged_request(source, version_id, piece);
    if piece.start == 0 && !source.is_combined {
        request = request.with_checksum_mode();
    }
    session.send(call, &request, &mut |response| {
        let (length, info) = checked_range(&response.head, source, piece)?;
        let mut verifier = Verifier::new(&response.head, length == info.size && !source.is_combined);
        let mut crc = Crc64::new();
        receive(response, piece, staging, length, &mut |bytes| {
            if source.is_combined {
                crc.update(bytes)
            } else {
                verifier.update(bytes)
            }
        })?;
        session
            .counters
            .received_over_http(length, verifier.finish()? || source.is_combined);
        let crc64 = crc.finish();
        Ok(Downloaded { info, length, crc64 })
    })
}

fn checked_range(head: &Head, source: Source<'_>, piece: &Piece<'_>) -> Result<(u64, ObjectInfo)> {
    let (length, info) = returned_range(head, piece)?;
    // Not every store evaluates If-Match.
    if is_other_version(source, &info) {
        return Err(Error::changed());
    }
    check_length(piece, length, &info)?;
    Ok((length, info))
}

/// The number of bytes of `piece` in a response, and their object.
fn returned_range(head: &Head, piece: &Piece<'_>) -> Result<(u64, ObjectInfo)> {
    if head.status == 200 && piece.start == 0 {
        let info = ObjectInfo::of_whole(head)?;
        return Ok((info.size.min(piece.length), info));
    }
    let text = head.get("content-range").unwrap_or_default();
    let numbers = text.trim_start_matches("bytes").trim().split(['-', '/']);
    match numbers.map_while(|number| number.parse().ok()).collect::<Vec<u64>>()[..] {
        [first, last, size] if first == piece.start && first <= last && last < size => Ok((last - first + 1, ObjectInfo::new(head, size))),
        _ => Err(Error::malformed(format!(
            "Content-Range is '{text}', expected a range from byte {}",
            piece.start
        ))),
    }
}

fn check_length(piece: &Piece<'_>, length: u64, info: &ObjectInfo) -> Result<()> {
    let expected = piece.length.min(info.size.saturating_sub(piece.start));
    if length != expected {
        return Err(Error::malformed(format!(
            "the response has {length} bytes of the range, expected {expected}"
        )));
    }
    Ok(())
}

/// Receives the first `length` bytes of a piece.
fn receive(
    response: &mut Response<'_>,
    piece: &mut Piece<'_>,
    staging: &mut Option<SlotLease<'_>>,
    length: u64,
    digest: &mut dyn FnMut(&[u8]),
) -> Result<()> {
    if let Some(staging) = staging {
        return staging.scatter::<Error>(length as usize, piece.targets(), &mut |slice| response.fill(slice, &mut *digest));
    }
    let (mut left, mut gap) = (length as usize, Vec::new());
    for segment in &mut piece.segments {
        let memory: &mut [u8] = match segment {
            Segment::Fill(BufferMut::Host(memory)) => memory,
            Segment::Fill(BufferMut::Device(_)) => unreachable!("a piece on a GPU is staged"),
            Segment::Skip(length) => {
                gap.resize(*length, 0_u8);
                &mut gap
            }
        };
        let count = memory.len().min(left);
        response.fill(&mut memory[..count], digest)?;
        left -= count;
    }
    Ok(())
}

/// Uploads `sources` with a PutObject or UploadPart request. The result has their size and, if checksums are enabled, their CRC.
pub(crate) fn upload(session: &Arc<Session>, call: &Call<'_>, request: Request<'_>, sources: &[Buffer<'_>]) -> Result<ObjectInfo> {
    discovery::features(session, call)?;
    let info = match rdma::put(session, call, &request, sources)? {
        Some(info) => info,
        None => {
            let mut staging = stage(
                session,
                call,
                sources.iter().find_map(Buffer::gpu),
                sources.iter().map(Buffer::len).sum(),
            )?;
            let slices: Vec<&[u8]> = match &mut staging {
                Some(staging) => vec![staging.gather(sources)?],
                None => sources.iter().filter_map(Buffer::host).collect(),
            };
            upload_as_body(session, call, request, &slices)?
        }
    };
    call.add_progress(info.size);
    Ok(info)
}

fn upload_as_body<'a>(session: &Session, call: &Call<'_>, mut request: Request<'a>, slices: &[&'a [u8]]) -> Result<ObjectInfo> {
    let size: u64 = slices.iter().map(|slice| slice.len() as u64).sum();
    let crc64 = session.config.upload_checksums.then(|| crc64_of(slices));
    if let Some(crc64) = crc64 {
        request = request.header(CRC64_HEADER, encode_crc64(crc64));
    }
    let info = session.send(call, &request.data(slices), &mut |response| {
        ObjectInfo::of_write(&response.head, size)
    })?;
    session.counters.http_sent_bytes.add(size);
    Ok(ObjectInfo { crc64, ..info })
}
