//! Reads short ranges, of one object or many, in batches. What a batch does not bring is left to single requests, which report why.

use crate::batch::{self, Entry};
use crate::call::{Call, lock};
use crate::direct;
use crate::download::{Source, check_length, download, is_other_version};
use crate::error::{Error, Kind, Result};
use crate::object::{Location, ObjectInfo};
use crate::pieces::{PIECE_BYTES, Piece, plan_reads};
use crate::request::Request;
use crate::response::Response;
use crate::session::Session;
use openlake_arena::{BufferMut, engine};
use openlake_checksum::Crc64;
use openlake_codec::uri::encode_key;
use std::sync::Arc;

/// The longest entry that a node reads together with others.
const MAX_SHORT_BYTES: u64 = 256 << 10;
/// A read that spans no more than one block of a drive is not worth the request for its version, which a batch needs.
const BLOCK_BYTES: u64 = 128 << 10;
/// A batch grows beyond the first of each pair only if all of `concurrency` have that much. The second is what a node reads at once.
const BATCH_ENTRIES: (usize, usize) = (256, 1000);
const BATCH_BYTES: (u64, u64) = (1 << 20, 4 << 20);
/// A node's limit for the lines of a batch, and what a line may have besides its encoded key and version ID.
const MAX_LIST_BYTES: usize = 2 << 20;
const MAX_PARAMETER_BYTES: usize = 64;

/// Some ranges of one object.
pub struct ObjectRanges<'a> {
    pub url: &'a str,
    /// `None`: the current one.
    pub version: Option<ObjectInfo>,
    pub ranges: Vec<(u64, BufferMut<'a>)>,
}

enum Outcome {
    Unanswered,
    Read(ObjectInfo),
    /// The key has another version than the required one, or none.
    Replaced,
    Failed,
}

/// One entry of a batch.
struct Wanted<'a, 'memory> {
    source: Source<'a>,
    piece: Piece<'memory>,
    outcome: Outcome,
}

impl<'a, 'memory> Wanted<'a, 'memory> {
    fn new(source: Source<'a>, piece: Piece<'memory>) -> Self {
        let outcome = Outcome::Unanswered;
        Wanted { source, piece, outcome }
    }

    fn found(&self) -> Option<&ObjectInfo> {
        match &self.outcome {
            Outcome::Read(info) => Some(info),
            _ => None,
        }
    }

    fn is_unanswered(&self) -> bool {
        matches!(self.outcome, Outcome::Unanswered)
    }

    fn version_id(&self) -> Option<&str> {
        self.source.version?.version_id.as_deref()
    }

    fn line(&self, names_version: bool) -> String {
        let (key, first, last) = (encode_key(self.source.location.key), self.piece.start, self.piece.end() - 1);
        match self.version_id().filter(|_| names_version) {
            Some(id) => format!("{key}?range={first}-{last}&versionId={}\n", encode_key(id)),
            None => format!("{key}?range={first}-{last}\n"),
        }
    }

    fn max_line_bytes(&self) -> usize {
        3 * (self.source.location.key.len() + self.version_id().map_or(0, str::len)) + MAX_PARAMETER_BYTES
    }
}

/// Batches never travel by RDMA, which some transports require.
fn has_batches(session: &Session) -> bool {
    !session.config.transport.needs_rdma() && lock(&session.features).is_some_and(|(features, _)| features.batch)
}

fn is_short(piece: &Piece<'_>) -> bool {
    piece.length <= MAX_SHORT_BYTES
}

/// As [`plan_reads`]. With batches, another piece costs less than a wide gap.
pub(crate) fn plan<'a>(session: &Session, ranges: &'a mut [(u64, BufferMut<'_>)], piece_bytes: u64) -> Vec<Piece<'a>> {
    let pieces = plan_reads(ranges, piece_bytes);
    if matches!(pieces.as_slice(), [only] if only.length <= BLOCK_BYTES) || !has_batches(session) {
        return pieces;
    }
    pieces.into_iter().flat_map(Piece::split_if_sparse).collect()
}

/// Reads the short pieces of the source's version, and returns the pieces that need a request of their own.
pub(crate) fn read_short<'memory>(
    session: &Arc<Session>,
    call: &Call<'_>,
    source: Source<'_>,
    pieces: Vec<Piece<'memory>>,
) -> Result<Vec<Piece<'memory>>> {
    if source.is_combined || pieces.iter().filter(|piece| is_short(piece)).count() < 2 || !has_batches(session) {
        return Ok(pieces);
    }
    let (short, mut rest): (Vec<_>, Vec<_>) = pieces.into_iter().partition(is_short);
    let mut wanted: Vec<_> = short.into_iter().map(|piece| Wanted::new(source, piece)).collect();
    read_in_batches(session, call, &mut wanted, false)?;
    wanted.retain(|entry| entry.found().is_none());
    // One request waits out an overload, or reports the error, for all of them.
    if let Some(mut last) = wanted.pop() {
        download(session, call, source, &mut last.piece)?;
        call.add_progress(last.piece.wanted_bytes());
        let is_replaced = matches!(last.outcome, Outcome::Replaced);
        wanted.iter_mut().for_each(|entry| entry.outcome = Outcome::Unanswered);
        read_in_batches(session, call, &mut wanted, is_replaced)?;
    }
    let missing = wanted.into_iter().filter(|entry| entry.found().is_none());
    rest.extend(missing.map(|entry| entry.piece));
    Ok(rest)
}

/// For each object, whether all of its ranges were filled, from one version. One with a long range is not tried.
pub(crate) fn read_objects(session: &Session, call: &Call<'_>, objects: &mut [ObjectRanges<'_>]) -> Result<Vec<bool>> {
    let mut are_read = vec![false; objects.len()];
    if !has_batches(session) {
        return Ok(are_read);
    }
    let mut planned = Vec::with_capacity(objects.len());
    for (index, object) in objects.iter_mut().enumerate() {
        let pieces = plan_reads(&mut object.ranges, PIECE_BYTES);
        let pieces: Vec<_> = pieces.into_iter().flat_map(Piece::split_if_sparse).collect();
        if let Ok(location) = Location::of_object(object.url)
            && !pieces.is_empty()
            && pieces.iter().all(is_short)
        {
            let source = Source {
                location,
                version: object.version.as_ref(),
                is_combined: false,
            };
            planned.push((index, source, pieces));
        }
    }
    // Neighbors in a batch share a lookup, and the blocks that they touch.
    planned.sort_by_key(|(_, source, pieces)| (source.location.bucket, source.location.key, pieces[0].start));
    let (mut wanted, mut places) = (Vec::new(), Vec::with_capacity(planned.len()));
    for (index, source, pieces) in planned {
        places.push((index, wanted.len()..wanted.len() + pieces.len()));
        wanted.extend(pieces.into_iter().map(|piece| Wanted::new(source, piece)));
    }
    read_in_batches(session, call, &mut wanted, false)?;
    for (index, place) in places {
        let entries = &wanted[place];
        let is_of = |first: &ObjectInfo, entry: &Wanted<'_, '_>| {
            let is_same = entry.found().is_some_and(|info| info.size == first.size && info.etag == first.etag);
            is_same && entry.piece.end() <= first.size
        };
        are_read[index] = entries[0]
            .found()
            .is_some_and(|first| entries.iter().all(|entry| is_of(first, entry)));
    }
    Ok(are_read)
}

/// Cuts the entries into batches, each of one bucket.
fn divide<'w, 'a, 'memory>(mut rest: &'w mut [Wanted<'a, 'memory>], concurrency: usize) -> Vec<&'w mut [Wanted<'a, 'memory>]> {
    let total_bytes: u64 = rest.iter().map(|entry| entry.piece.length).sum();
    let max_entries = rest.len().div_ceil(concurrency).clamp(BATCH_ENTRIES.0, BATCH_ENTRIES.1);
    let max_bytes = total_bytes.div_ceil(concurrency as u64).clamp(BATCH_BYTES.0, BATCH_BYTES.1);
    let mut batches = Vec::new();
    while let Some(bucket) = rest.first().map(|entry| entry.source.location.bucket) {
        let (mut bytes, mut list_bytes) = (0, 0);
        let fitting = rest.iter().take(max_entries).take_while(|entry| {
            bytes += entry.piece.length;
            list_bytes += entry.max_line_bytes();
            entry.source.location.bucket == bucket && bytes <= max_bytes && list_bytes <= MAX_LIST_BYTES
        });
        let count = fitting.count().max(1);
        let (batch, after) = rest.split_at_mut(count);
        batches.push(batch);
        rest = after;
    }
    batches
}

/// `names_version`: as in `download`, reading by version ID needs another permission.
fn read_in_batches(session: &Session, call: &Call<'_>, wanted: &mut [Wanted<'_, '_>], names_version: bool) -> Result<()> {
    let concurrency = session.config.concurrency;
    let read = call.parallel(concurrency, divide(wanted, concurrency), |call, batch| {
        read_batch(session, call, batch, names_version)
    });
    read.map(drop)
}

/// A retry asks only for the entries that have not arrived.
fn read_batch(session: &Session, call: &Call<'_>, batch: &mut [Wanted<'_, '_>], names_version: bool) -> Result<()> {
    let bucket = batch[0].source.location.bucket;
    let gpu = batch.iter().find_map(|entry| entry.piece.gpu());
    // The bytes for a GPU are collected, so that one submission copies many ranges.
    let mut staged = gpu.map(|_| vec![0; batch.iter().map(|entry| entry.piece.length as usize).sum()]);
    let reason = session.transports.reason_without_attempt(&session.config, MAX_SHORT_BYTES);
    let result = session.retry(call, &Request::for_bucket("POST", bucket), &mut |wait, target| {
        let unanswered = batch.iter().filter(|entry| entry.is_unanswered());
        let lines: String = unanswered.map(|entry| entry.line(names_version)).collect();
        let request = batch::request(bucket, &lines).instead_of_rdma(reason);
        session.send_once(wait, target, &request, &mut |response| {
            let mut rest = staged.as_deref_mut();
            for entry in batch.iter_mut() {
                let place = rest.as_mut().and_then(|rest| rest.split_off_mut(..entry.piece.length as usize));
                if entry.is_unanswered() {
                    entry.outcome = read_entry(response, entry, place)?;
                }
            }
            Ok(())
        })
    });
    let (mut received_bytes, mut wanted_bytes) = (0, 0);
    for (piece, info) in batch.iter().filter_map(|entry| Some((&entry.piece, entry.found()?))) {
        received_bytes += piece.length.min(info.size.saturating_sub(piece.start));
        wanted_bytes += piece.wanted_bytes();
    }
    let why_relayed = direct::why_read_was_relayed(session, MAX_SHORT_BYTES);
    session.counters.received_over_http(received_bytes, true, why_relayed);
    result.or_else(|error| if batch::needs_fallback(&error) { Ok(()) } else { Err(error) })?;
    if let (Some(gpu), Some(staged)) = (gpu, &staged) {
        let mut unsent = staged.as_slice();
        let fill = &mut |step: &mut [u8]| {
            let (bytes, after) = unsent.split_at(step.len());
            step.copy_from_slice(bytes);
            unsent = after;
            Ok(step.len())
        };
        engine::receive::<Error>(gpu, staged.len(), targets_of_found(batch), fill, &|| call.check())?;
    }
    call.add_progress(wanted_bytes);
    Ok(())
}

/// The buffers of the entries that were read, with their offsets in the concatenation of all entries.
fn targets_of_found<'b>(batch: &'b mut [Wanted<'_, '_>]) -> Vec<(usize, BufferMut<'b>)> {
    let (mut targets, mut end) = (Vec::with_capacity(batch.len()), 0);
    for entry in batch {
        let start = end;
        end += entry.piece.length as usize;
        if entry.found().is_some() {
            targets.extend(entry.piece.targets().into_iter().map(|(offset, memory)| (start + offset, memory)));
        }
    }
    targets
}

/// With `staged`, the bytes go there instead of into the piece.
fn read_entry(response: &mut Response<'_>, entry: &mut Wanted<'_, '_>, staged: Option<&mut [u8]>) -> Result<Outcome> {
    let (length, info) = match batch::read_entry(response)? {
        Entry::Found { length, info, maps: None } => (length, info),
        Entry::Found { .. } => return Err(Error::malformed("a batch entry has shard maps, expected its bytes")),
        // Only a shorter object fails to satisfy a range of the required one.
        Entry::Failed(error) if error.kind == Kind::NotFound || error.status == 416 => return Ok(Outcome::Replaced),
        Entry::Failed(_) => return Ok(Outcome::Failed),
    };
    check_length(&entry.piece, length, &info)?;
    let (mut crc, is_replaced) = (Crc64::new(), is_other_version(entry.source, &info));
    let mut fill = |slice: &mut [u8]| response.fill(slice, &mut |bytes| crc.update(bytes)).map(|()| slice.len());
    match staged {
        _ if is_replaced => fill(&mut vec![0; length as usize]).map(drop)?,
        Some(staged) => fill(&mut staged[..length as usize]).map(drop)?,
        None => entry.piece.fill_on_host(length, &mut fill)?,
    }
    batch::verify(response, &crc)?;
    Ok(if is_replaced { Outcome::Replaced } else { Outcome::Read(info) })
}
