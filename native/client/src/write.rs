//! Uploads: one PutObject, or a parallel multipart upload that is aborted if it fails.

use crate::call::Call;
use crate::descriptors::Purpose;
use crate::discovery;
use crate::error::{Error, Result};
use crate::object::{CRC64_HEADER, Location, ObjectInfo, Pairs, check_stored, encode_crc64};
use crate::pieces::{PIECE_BYTES, part_bytes, plan_parts};
use crate::request::Request;
use crate::session::Session;
use crate::upload::upload;
use crate::xml;
use openlake_arena::Buffer;
use openlake_checksum::combine;
use openlake_codec::xml::{CompletedPart, completed_etag, completion, upload_id};
use openlake_direct::{ETAG_HEADER, MIN_BYTES};
use openlake_io::blocking;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// An abort delays the error or the Ctrl-C that caused it.
const ABORT_TIMEOUT: Duration = Duration::from_secs(10);

/// A small write mostly waits, and a drive flushes those that arrive together at once. A pool keeps so many idle connections.
const SMALL_WRITES_AT_ONCE: usize = 64;

/// What a write does if its key has an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Existing {
    Replace,
    /// A node that was paused may carry out an abandoned PutObject long after its retry, and so undo later writes. A multipart upload
    /// takes effect at most once, so on a cluster this write is one even if it is small.
    ReplaceOnce,
    /// The write fails with `PreconditionFailed`.
    Keep,
}

impl Existing {
    fn commit(self, request: Request<'_>) -> Request<'_> {
        match self {
            Existing::Replace | Existing::ReplaceOnce => request.committing(),
            Existing::Keep => request.header("if-none-match", "*").committing(),
        }
    }
}

/// Stores the concatenation of `slices`.
pub(crate) fn put(
    session: &Arc<Session>,
    call: &Call<'_>,
    location: Location<'_>,
    slices: &[Buffer<'_>],
    existing: Existing,
    headers: &[(String, String)],
) -> Result<ObjectInfo> {
    let size: u64 = slices.iter().map(|slice| slice.len() as u64).sum();
    let needs_upload = existing == Existing::ReplaceOnce && size > 0 && discovery::features(session, call)?.is_openlake;
    if size <= PIECE_BYTES && !needs_upload {
        return upload(
            session,
            call,
            existing.commit(Request::for_object("PUT", location).headers(headers)),
            slices,
        );
    }
    let part_bytes = part_bytes(size, discovery::features(session, call)?.is_openlake);
    let upload_id = create(session, call, location, headers)?;
    let parts: Vec<(u32, Vec<Buffer<'_>>)> = (1..).zip(plan_parts(slices, part_bytes as usize)).collect();
    let uploaded = call.parallel(session.config.concurrency, parts, |call, (number, part)| {
        upload_part(session, call, (location, &upload_id), number, &part)
    });
    let completed = uploaded.and_then(|parts| complete(session, call, (location, &upload_id), &parts, existing, &[]));
    completed.map_err(|error| match abort(session, location, &upload_id) {
        Err(failure) if failure.status != 404 => Error {
            message: format!("{}; multipart upload {upload_id} could not be aborted: {failure}", error.message),
            open_upload: Some(upload_id.as_str().into()),
            ..error
        },
        _ => error,
    })
}

/// One of the objects of `put_many`.
pub struct NewObject<'a> {
    pub url: &'a str,
    pub bytes: &'a [u8],
    pub headers: &'a Pairs,
}

/// Runs `put` for many objects at once. After a failure it starts no more, which get `None`, because only the caller knows whether they
/// would all fail alike.
pub(crate) fn put_many(
    session: &Session,
    call: &Call<'_>,
    objects: &[NewObject<'_>],
    put: impl Fn(&Call<'_>, &NewObject<'_>) -> Result<ObjectInfo> + Sync,
) -> Result<Vec<Option<Result<ObjectInfo>>>> {
    let has_failed = AtomicBool::new(false);
    let width = SMALL_WRITES_AT_ONCE.min(session.descriptors.capacity(Purpose::Request));
    call.parallel(width, objects.iter().collect(), |call, object| {
        if has_failed.load(Ordering::Relaxed) {
            return Ok(None);
        }
        match put(call, object).inspect_err(|_| has_failed.store(true, Ordering::Relaxed)) {
            Err(error) if error.ends_operation() => Err(error),
            result => Ok(Some(result)),
        }
    })
}

/// A multipart upload: its object and its ID.
type Upload<'a> = (Location<'a>, &'a str);

pub(crate) fn upload_part(
    session: &Arc<Session>,
    call: &Call<'_>,
    (location, upload_id): Upload<'_>,
    number: u32,
    slices: &[Buffer<'_>],
) -> Result<ObjectInfo> {
    let mut request = Request::for_object("PUT", location).query("partNumber", &number.to_string());
    // No node sees all bytes of a direct upload, and MD5 would be the largest cost of any other. The ETag of a multipart object is not its
    // MD5 anyway, unlike that of a PutObject, on which tools such as rclone rely.
    if discovery::features(session, call)?.etag && slices.iter().map(Buffer::len).sum::<usize>() as u64 >= MIN_BYTES {
        request = request.header(ETAG_HEADER, "CRC64");
    }
    upload(session, call, request.query("uploadId", upload_id), slices)
}

pub(crate) fn create(session: &Session, call: &Call<'_>, location: Location<'_>, headers: &[(String, String)]) -> Result<String> {
    let mut request = Request::for_object("POST", location).headers(headers).query("uploads", "");
    if session.config.upload_checksums {
        request = request.header("x-amz-checksum-algorithm", "CRC64NVME");
        request = request.header("x-amz-checksum-type", "FULL_OBJECT");
    }
    session.send(call, &request, &mut |response| xml::read_document(&response.document()?, upload_id))
}

pub(crate) fn complete(
    session: &Session,
    call: &Call<'_>,
    (location, upload_id): Upload<'_>,
    parts: &[ObjectInfo],
    existing: Existing,
    conditions: &[(String, String)],
) -> Result<ObjectInfo> {
    let document = completion(parts.iter().map(|part| CompletedPart {
        etag: &part.etag,
        crc64: part.crc64.map(encode_crc64),
    }));
    let size: u64 = parts.iter().map(|part| part.size).sum();
    let crc64 = parts
        .iter()
        .try_fold(0, |whole, part| part.crc64.map(|crc| combine(whole, crc, part.size)));
    let mut request = Request::for_object("POST", location).query("uploadId", upload_id);
    request = request.headers(conditions);
    if let Some(crc64) = crc64 {
        request = request.header(CRC64_HEADER, encode_crc64(crc64));
        request = request.header("x-amz-checksum-type", "FULL_OBJECT");
    }
    session.send(call, &existing.commit(request.document(&document)), &mut |response| {
        let etag = xml::read_document(&response.document()?, completed_etag)?;
        check_stored(&response.head)?;
        let info = ObjectInfo::new(&response.head, size);
        ObjectInfo { etag, crc64, ..info }.with_etag(&response.head)
    })
}

/// Has a call of its own, because that of the upload may be cancelled.
pub(crate) fn abort(session: &Session, location: Location<'_>, upload_id: &str) -> Result<()> {
    let began = blocking::now();
    let is_in_time = |_: u64| blocking::now().since(began) < ABORT_TIMEOUT;
    let mut request = Request::for_object("DELETE", location).query("uploadId", upload_id);
    request.max_attempts = Some(4);
    match session.send(&Call::new(Some(&is_in_time)), &request, &mut |_| Ok(())) {
        // An earlier attempt may have aborted it.
        Err(error) if error.code == "NoSuchUpload" => Ok(()),
        result => result,
    }
}
