//! Reads many objects, or tests their existence: in batches on OpenLake, and with parallel GET or HEAD requests on other stores.

use crate::batch::{self, Entry};
use crate::call::Call;
use crate::cause::explain;
use crate::direct::{self, download::DirectBody};
use crate::error::{Error, Kind, Result};
use crate::holders::Direction;
use crate::object::{Allocator, Location};
use crate::read;
use crate::request::Request;
use crate::response::Response;
use crate::session::{Features, Session};
use openlake_checksum::Crc64;
use openlake_codec::uri::encode_key;
use openlake_io::blocking::{self, prefer_huge_pages};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Even with the longest keys, these stay within the limits of the server.
const MAX_BATCH_KEYS: usize = 256;
const MAX_EXISTS_KEYS: usize = 1024;
/// Smaller objects are collected until they have this size, and get their memory in one call of the allocator. Python's needs the GIL, for
/// which a thread can wait 5 ms.
const STAGING_BYTES: usize = 1 << 20;

/// Keys of one bucket, with their positions in the caller's list.
type Group<'a> = Vec<(usize, Location<'a>)>;

/// Runs `run` on groups of up to `group_keys` keys, and returns one output for each location.
fn in_groups<'a, T: Send>(
    session: &Session,
    call: &Call<'_>,
    locations: &[Location<'a>],
    group_keys: usize,
    run: impl Fn(&Call<'_>, &[Location<'a>]) -> Result<Vec<T>> + Sync,
) -> Result<Vec<T>> {
    let mut by_bucket: BTreeMap<&str, Group<'a>> = BTreeMap::new();
    for (index, location) in locations.iter().enumerate() {
        by_bucket.entry(location.bucket).or_default().push((index, *location));
    }
    let groups: Vec<_> = by_bucket.values().flat_map(|keys| keys.chunks(group_keys)).collect();
    let outputs = call.parallel(session.config.concurrency, groups, |call, group| {
        let (indexes, locations): (Vec<usize>, Vec<Location<'a>>) = group.iter().copied().unzip();
        Ok(indexes.into_iter().zip(run(call, &locations)?).collect::<Vec<_>>())
    })?;
    let mut outputs: Vec<(usize, T)> = outputs.into_iter().flatten().collect();
    outputs.sort_unstable_by_key(|(index, _)| *index);
    Ok(outputs.into_iter().map(|(_, output)| output).collect())
}

fn key_lines(locations: &[Location<'_>]) -> String {
    locations.iter().map(|location| encode_key(location.key) + "\n").collect()
}

/// With `keep_errors`, an object that cannot be read fails only its own result.
pub(crate) fn get_many<A: Allocator>(
    session: &Arc<Session>,
    call: &Call<'_>,
    features: Features,
    locations: &[Location<'_>],
    allocator: &A,
    keep_errors: bool,
) -> Result<Vec<Result<A::Buffer>>> {
    let share = locations.len().div_ceil(session.config.concurrency);
    let group_keys = if features.batch { share.clamp(1, MAX_BATCH_KEYS) } else { 1 };
    in_groups(session, call, locations, group_keys, |call, group| {
        let mut entries: Entries<A::Buffer> = group.iter().map(|_| None).collect();
        if group.len() > 1 {
            match get_batch(session, call, group, allocator, &mut entries) {
                Err(error) if error.ends_operation() => return Err(error),
                Err(error) if error.code == "NoSuchBucket" => entries.fill_with(|| Some(Err(error.clone()))),
                // One unreadable object aborts the whole response. Single requests find out which one it is.
                _ => {}
            }
        }
        let mut results = Vec::with_capacity(group.len());
        for (location, entry) in group.iter().zip(entries) {
            let result = entry.unwrap_or_else(|| read::get(session, call, *location, allocator));
            match result.map_err(|error| error.about(location.url)) {
                Err(error) if !keep_errors || error.ends_operation() => return Err(error),
                result => results.push(result),
            }
        }
        Ok(results)
    })
}

/// `None`: the entry failed in a way that a retry may overcome.
type Entries<Buffer> = Vec<Option<Result<Buffer>>>;

/// A retry asks only for the entries that have not arrived.
fn get_batch<A: Allocator>(
    session: &Session,
    call: &Call<'_>,
    group: &[Location<'_>],
    allocator: &A,
    entries: &mut Entries<A::Buffer>,
) -> Result<()> {
    let bucket = group[0].bucket;
    session.retry(call, &Request::for_bucket("POST", bucket), &mut |wait, target| {
        let missing = group.iter().copied().enumerate().filter(|(index, _)| entries[*index].is_none());
        let (indexes, locations): (Vec<usize>, Vec<Location<'_>>) = missing.unzip();
        let lines = key_lines(&locations);
        let mut request = batch::request(bucket, &lines);
        if direct::is_offered(session, Direction::Read) {
            request = request.offering_direct();
        }
        let mut staging = Staging::default();
        let result = session.send_once(wait, target, &request, &mut |response| {
            read_batch(session, call, response, allocator, (&indexes, entries), &mut staging)
        });
        staging.flush(allocator, entries).and(result)
    })
}

fn read_batch<A: Allocator>(
    session: &Session,
    call: &Call<'_>,
    response: &mut Response<'_>,
    allocator: &A,
    (indexes, entries): (&[usize], &mut Entries<A::Buffer>),
    staging: &mut Staging,
) -> Result<()> {
    let began = blocking::now();
    for &index in indexes {
        let length = match batch::read_entry(response)? {
            Entry::Found { length, maps: None, .. } => length,
            // The node signs all grants at the start.
            Entry::Found { .. } if direct::is_expiring(began) => continue,
            Entry::Found {
                length, maps: Some(maps), ..
            } => {
                entries[index] = match read_shards(session, call, &maps, length, allocator) {
                    Err(error) if error.kind == Kind::Declined => None,
                    buffer => Some(Ok(buffer?)),
                };
                continue;
            }
            Entry::Failed(error) => {
                entries[index] = matches!(error.kind, Kind::NotFound | Kind::Denied).then_some(Err(error));
                continue;
            }
        };
        let mut receive = |memory: &mut [u8]| {
            let mut crc = Crc64::new();
            response.fill(memory, &mut |bytes| crc.update(bytes))?;
            batch::verify(response, &crc)
        };
        if length < STAGING_BYTES as u64 {
            staging.add(index, length as usize, receive)?;
        } else {
            let mut buffer = allocator.allocate_one(length)?;
            prefer_huge_pages(buffer.as_mut());
            receive(buffer.as_mut())?;
            entries[index] = Some(Ok(buffer));
        }
        session
            .counters
            .received_over_http(length, true, response.why_relayed(direct::why_read_was_relayed(session, length)));
        if staging.used_bytes >= STAGING_BYTES {
            staging.flush(allocator, entries)?;
        }
    }
    Ok(())
}

fn read_shards<A: Allocator>(session: &Session, call: &Call<'_>, maps: &[u8], length: u64, allocator: &A) -> Result<A::Buffer> {
    let mut body = DirectBody::new(session, call, maps, length)?;
    let mut buffer = allocator.allocate_one(length)?;
    prefer_huge_pages(buffer.as_mut());
    body.fill(buffer.as_mut())?;
    body.finish(None, session.transports.reason_without_attempt(&session.config, length))
        .map(|_| buffer)
}

/// Small objects that have no memory of their own yet.
#[derive(Default)]
struct Staging {
    memory: Vec<u8>,
    used_bytes: usize,
    indexes: Vec<usize>,
    sizes: Vec<usize>,
}

impl Staging {
    fn add(&mut self, index: usize, size: usize, receive: impl FnOnce(&mut [u8]) -> Result<()>) -> Result<()> {
        let end = self.used_bytes + size;
        if self.memory.len() < end {
            self.memory.resize(end, 0);
        }
        receive(&mut self.memory[self.used_bytes..end])?;
        self.used_bytes = end;
        self.indexes.push(index);
        self.sizes.push(size);
        Ok(())
    }

    fn flush<A: Allocator>(&mut self, allocator: &A, entries: &mut [Option<Result<A::Buffer>>]) -> Result<()> {
        if self.sizes.is_empty() {
            return Ok(());
        }
        let mut rest = self.memory.as_slice();
        let buffers = allocator.allocate(&self.sizes)?;
        for (index, mut buffer) in self.indexes.drain(..).zip(buffers) {
            let (bytes, after) = rest.split_at(buffer.as_mut().len());
            buffer.as_mut().copy_from_slice(bytes);
            entries[index] = Some(Ok(buffer));
            rest = after;
        }
        self.sizes.clear();
        self.used_bytes = 0;
        Ok(())
    }
}

pub(crate) fn exists(session: &Session, call: &Call<'_>, features: Features, locations: &[Location<'_>]) -> Result<Vec<Option<bool>>> {
    if features.exists {
        match in_groups(session, call, locations, MAX_EXISTS_KEYS, |call, group| {
            exists_as_batch(session, call, group)
        }) {
            Err(error) if batch::needs_fallback(&error) && error.code != "NoSuchBucket" => {}
            result => return result,
        }
    }
    let found = call.parallel(session.config.concurrency, locations.to_vec(), |call, location| {
        match session.send(call, &Request::for_object("HEAD", location), &mut |_| Ok(true)) {
            Err(error) if error.kind == Kind::NotFound => Ok(false),
            result => result.map_err(|error| explain(session, call, location, error).about(location.url)),
        }
    })?;
    // One object proves that its bucket exists.
    let hits = locations.iter().zip(&found).filter(|(_, found)| **found);
    let mut known: BTreeSet<&str> = hits.map(|(location, _)| location.bucket).collect();
    for location in locations.iter().filter(|location| known.insert(location.bucket)) {
        let cause = explain(session, call, *location, Error::from_status(404, None, None));
        if cause.kind != Kind::NotFound || cause.code == "NoSuchBucket" {
            return Err(cause.about(location.url));
        }
    }
    Ok(found.into_iter().map(Some).collect())
}

fn exists_as_batch(session: &Session, call: &Call<'_>, group: &[Location<'_>]) -> Result<Vec<Option<bool>>> {
    let lines = key_lines(group);
    let request = Request::for_bucket("POST", group[0].bucket).query("exists", "").document(&lines);
    let request = request.header("x-openlake-report-unreachable", "1");
    let bitmaps = session.send(call, &request, &mut |response| response.document());
    let bitmaps = bitmaps.map_err(|error| error.about(group[0].url))?;
    let bitmap_bytes = group.len().div_ceil(8);
    if ![bitmap_bytes, 2 * bitmap_bytes].contains(&bitmaps.len()) {
        return Err(Error::malformed(format!(
            "the bitmap has {} bytes, expected one bit for each of {} keys",
            bitmaps.len(),
            group.len()
        )));
    }
    let (found, unreachable) = bitmaps.split_at(bitmap_bytes);
    let has = |bitmap: &[u8], index: usize| bitmap.get(index / 8).is_some_and(|byte| (byte >> (index % 8)) & 1 == 1);
    let presence = |index| (!has(unreachable, index)).then(|| has(found, index));
    Ok((0..group.len()).map(presence).collect())
}
