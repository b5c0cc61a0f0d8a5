//! Moves the bytes of one ranged read: chooses the transport, and counts the bytes for it.

use crate::batch::{self, Entry};
use crate::call::Call;
use crate::config::Transport;
use crate::direct::{self, download::DirectBody};
use crate::discovery;
use crate::error::{Error, Kind, Result};
use crate::holders::Direction;
use crate::object::{Location, ObjectInfo, Verifier, check_representation, content_range, whole_length};
use crate::pieces::Piece;
use crate::rdma::{self, Outcome};
use crate::request::Request;
use crate::response::Response;
use crate::session::Session;
use crate::stats::{Reason, reason::RATE_LIMITED};
use crate::transports::wants_rdma;
use openlake_arena::engine::{self, Fill};
use openlake_checksum::Crc64;
use openlake_codec::Head;
use openlake_codec::uri::encode_key;
use openlake_direct::{LENGTH_HEADER, MAX_BYTES, MIN_BYTES};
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
    /// Valid if the source `is_combined`, or the bytes went to a sink.
    pub(crate) crc64: u64,
}

/// What a response has brought.
enum Received {
    Bytes(Downloaded),
    /// Shard maps for `length` bytes. They are read once the connection of the request is free for that.
    Maps {
        info: ObjectInfo,
        length: u64,
        maps: Vec<u8>,
        crc64: Option<u64>,
    },
}

/// Takes bytes of an object and their offset in it. A retry passes the same offsets again, and only the last bytes are verified.
pub type Sink<'a> = &'a dyn Fn(u64, &[u8]) -> Result<()>;

/// Where the bytes of a piece go, and whether they may come from their holders.
struct Reception<'a, 'memory> {
    piece: &'a mut Piece<'memory>,
    call: &'a Call<'a>,
    offers_direct: bool,
    /// Why they do not come by RDMA.
    reason: Reason,
    /// With it, the memory of the piece is only a window, which is filled and emptied until the piece has passed.
    sink: Option<Sink<'a>>,
}

/// Reads one piece.
pub(crate) fn download(session: &Arc<Session>, call: &Call<'_>, source: Source<'_>, piece: &mut Piece<'_>) -> Result<Downloaded> {
    let (reason, salvaged) = match download_by_rdma(session, call, source, piece)? {
        (Outcome::Moved(downloaded), _) | (_, Some(Received::Bytes(downloaded))) => return Ok(downloaded),
        (Outcome::Fallback(reason), salvaged) => (reason, salvaged),
    };
    let mut reception = Reception::new(call, piece, reason);
    match salvaged.map(|maps| reception.complete(session, maps)) {
        Some(Err(error)) if error.kind == Kind::Declined => {}
        Some(result) => return result,
        None => {}
    }
    download_by_tcp(session, source, reception)
}

/// Reads a piece that is longer than its memory, which RDMA cannot do.
pub(crate) fn download_through(
    session: &Arc<Session>,
    call: &Call<'_>,
    source: Source<'_>,
    piece: &mut Piece<'_>,
    sink: Sink<'_>,
) -> Result<Downloaded> {
    let reason = session.transports.reason_without_attempt(&session.config, piece.length);
    let mut reception = Reception::new(call, piece, reason);
    reception.sink = Some(sink);
    download_by_tcp(session, source, reception)
}

fn download_by_tcp(session: &Arc<Session>, source: Source<'_>, mut reception: Reception<'_, '_>) -> Result<Downloaded> {
    let call = reception.call;
    let has_batches = discovery::features(session, call)?.batch;
    let is_offered = direct::is_offered_for(session, call, Direction::Read, reception.piece.length)?;
    direct::with_fallback(session, Direction::Read, is_offered, |offers_direct| {
        reception.offers_direct = offers_direct;
        // S3 has no checksum for a range, but a batch entry has one.
        let as_batch = (has_batches && !source.is_combined).then(|| download_as_batch(session, call, source, &mut reception));
        as_batch.and_then(Result::transpose).unwrap_or_else(|| {
            from_version(source, |version_id| {
                download_as_get(session, call, source, version_id, &mut reception)
            })
        })
    })
}

/// Also returns what a declined request has brought instead.
fn download_by_rdma(
    session: &Arc<Session>,
    call: &Call<'_>,
    source: Source<'_>,
    piece: &mut Piece<'_>,
) -> Result<(Outcome<Downloaded>, Option<Received>)> {
    let (config, mut salvaged) = (&session.config, None);
    if !wants_rdma(config.transport, piece.length as usize) {
        return Ok((
            Outcome::Fallback(session.transports.reason_without_attempt(config, piece.length)),
            None,
        ));
    }
    let offers_direct = config.transport == Transport::Auto && piece.length <= MAX_BYTES && direct::is_offered(session, Direction::Read);
    let mut salvage = |response: &mut Response<'_>, piece: &mut Piece<'_>, reason: Reason| {
        // Nothing would verify a relayed range on its own.
        if source.is_combined || response.head.get(LENGTH_HEADER).is_some() {
            let mut reception = Reception::new(call, piece, reason);
            reception.offers_direct = offers_direct;
            salvaged = Some(reception.read_get(session, source, response)?);
        }
        Ok(())
    };
    let outcome = from_version(source, |version_id| {
        let request = ranged_request(source, version_id, piece);
        let request = if offers_direct { request.offering_direct() } else { request };
        rdma::get(
            session,
            call,
            &request,
            piece,
            (&|head, piece| checked_range(head, source, piece), &mut salvage),
        )
    })?;
    Ok(match outcome {
        Outcome::Moved((info, length, crc64)) => (Outcome::Moved(Downloaded { info, length, crc64 }), None),
        Outcome::Fallback(reason) => (Outcome::Fallback(reason), salvaged),
    })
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

pub(crate) fn is_other_version(source: Source<'_>, info: &ObjectInfo) -> bool {
    source
        .version
        .is_some_and(|version| version.size != info.size || version.etag != info.etag)
}

/// `None`: a GET must read the piece, or report why it cannot.
fn download_as_batch(
    session: &Session,
    call: &Call<'_>,
    source: Source<'_>,
    reception: &mut Reception<'_, '_>,
) -> Result<Option<Downloaded>> {
    let (first, last) = (reception.piece.start, reception.piece.end() - 1);
    let entry = format!("{}?range={first}-{last}\n", encode_key(source.location.key));
    let request = reception.offer(batch::request(source.location.bucket, &entry));
    let result = session.send(call, &request, &mut |response| {
        let (length, info, maps) = match batch::read_entry(response)? {
            Entry::Found { length, info, maps } if !is_other_version(source, &info) => (length, info, maps),
            _ => return Ok(None),
        };
        check_length(reception.piece, length, &info)?;
        if let Some(maps) = maps {
            let crc64 = None;
            return Ok(Some(Received::Maps { info, length, maps, crc64 }));
        }
        reception.note_relayed(session, length);
        let mut crc = Crc64::new();
        reception.receive(length, &mut |slice| {
            response.fill(slice, &mut |bytes| crc.update(bytes)).map(|()| slice.len())
        })?;
        batch::verify(response, &crc)?;
        session
            .counters
            .received_over_http(length, true, response.why_relayed(reception.why_relayed(session, length)));
        let crc64 = crc.finish();
        Ok(Some(Received::Bytes(Downloaded { info, length, crc64 })))
    });
    match result {
        Err(error) if batch::needs_fallback(&error) => Ok(None),
        result => result?.map(|received| reception.complete(session, received)).transpose(),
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
    reception: &mut Reception<'_, '_>,
) -> Result<Downloaded> {
    let mut request = reception.offer(ranged_request(source, version_id, reception.piece));
    if reception.piece.start == 0 && !source.is_combined {
        request = request.with_checksum_mode();
    }
    let received = session.send(call, &request, &mut |response| reception.read_get(session, source, response))?;
    reception.complete(session, received)
}

fn checked_range(head: &Head, source: Source<'_>, piece: &Piece<'_>) -> Result<(u64, ObjectInfo)> {
    let (length, info) = returned_range(head, source, piece)?;
    // Not every store evaluates If-Match.
    if is_other_version(source, &info) {
        return Err(Error::changed());
    }
    check_length(piece, length, &info)?;
    Ok((length, info))
}

/// The number of bytes of `piece` in a response, and their object.
fn returned_range(head: &Head, source: Source<'_>, piece: &Piece<'_>) -> Result<(u64, ObjectInfo)> {
    if head.status == 200 && piece.start == 0 {
        let size = whole_length(head)?.or(source.version.map(|version| version.size));
        let size = size.ok_or_else(|| Error::malformed("the response has neither Content-Range nor Content-Length"))?;
        return Ok((size.min(piece.length), ObjectInfo::new(head, size)));
    }
    check_representation(head, &[206, 200])?;
    match content_range(head) {
        Some([first, last, size]) if first == piece.start => Ok((last - first + 1, ObjectInfo::new(head, size))),
        _ => Err(Error::malformed(format!(
            "Content-Range is '{}', expected a range from byte {}",
            head.get("content-range").unwrap_or_default(),
            piece.start
        ))),
    }
}

pub(crate) fn check_length(piece: &Piece<'_>, length: u64, info: &ObjectInfo) -> Result<()> {
    let expected = piece.length.min(info.size.saturating_sub(piece.start));
    if length != expected {
        return Err(Error::malformed(format!(
            "the response has {length} bytes of the range, expected {expected}"
        )));
    }
    Ok(())
}

impl<'a, 'memory> Reception<'a, 'memory> {
    fn new(call: &'a Call<'a>, piece: &'a mut Piece<'memory>, reason: Reason) -> Self {
        Reception {
            call,
            offers_direct: false,
            piece,
            reason,
            sink: None,
        }
    }

    /// Reads the response to a ranged GET.
    fn read_get(&mut self, session: &Session, source: Source<'_>, response: &mut Response<'_>) -> Result<Received> {
        let (length, info) = checked_range(&response.head, source, self.piece)?;
        if let Some(maps) = response.shard_maps()? {
            let crc64 = info.crc64.filter(|_| length == info.size);
            return Ok(Received::Maps { info, length, maps, crc64 });
        }
        self.note_relayed(session, length);
        let mut verifier = Verifier::new(&response.head, length == info.size && !source.is_combined);
        let mut crc = Crc64::new();
        let needs_crc = source.is_combined || self.sink.is_some();
        let mut digest = |bytes: &[u8]| {
            verifier.update(bytes);
            if needs_crc {
                crc.update(bytes);
            }
        };
        self.receive(length, &mut |slice| response.fill(slice, &mut digest).map(|()| slice.len()))?;
        // With status 200, the server has ignored the range.
        if response.head.status == 206 || length == info.size {
            response.expect_end()?;
        }
        let reason = response.why_relayed(self.why_relayed(session, length));
        session
            .counters
            .received_over_http(length, verifier.finish()? || source.is_combined, reason);
        let crc64 = crc.finish();
        Ok(Received::Bytes(Downloaded { info, length, crc64 }))
    }

    fn why_relayed(&self, session: &Session, length: u64) -> Reason {
        match self.reason {
            RATE_LIMITED => RATE_LIMITED,
            _ => direct::why_relayed(session, Direction::Read, length, self.offers_direct),
        }
    }

    fn offer<'r>(&self, request: Request<'r>) -> Request<'r> {
        let request = request.instead_of_rdma(self.reason);
        if self.offers_direct { request.offering_direct() } else { request }
    }

    fn note_relayed(&self, session: &Session, length: u64) {
        if self.offers_direct && length >= MIN_BYTES {
            direct::note_relayed(session);
        }
    }

    /// Reads the bytes that shard maps stand for.
    fn complete(&mut self, session: &Session, received: Received) -> Result<Downloaded> {
        match received {
            Received::Bytes(downloaded) => Ok(downloaded),
            Received::Maps { info, length, maps, crc64 } => {
                let mut body = DirectBody::new(session, self.call, &maps, length)?;
                self.receive(length, &mut |slice| body.read(slice))?;
                body.finish(crc64, self.reason).map(|crc64| Downloaded { info, length, crc64 })
            }
        }
    }

    /// Passes the memory for the first `length` bytes of the piece to `fill`, in order.
    fn receive(&mut self, length: u64, fill: Fill<'_, Error>) -> Result<()> {
        if let Some(sink) = self.sink {
            return self.piece.pass_through(length, fill, sink);
        }
        if let Some(gpu) = self.piece.gpu() {
            return engine::receive(gpu, length as usize, self.piece.targets(), fill, &|| self.call.check());
        }
        self.piece.fill_on_host(length, fill)
    }
}
