//! Checks fetched bytes against whatever checksum is known (linked-buckets.md, "Fetches and eviction").

use crate::body::checksum_kind::ChecksumKind;
use crate::link::context::{Context, Link};
use crate::link::failure::{Cause, Failure};
use crate::link::job::{Parts, Task};
use crate::link::node::Count;
use crate::link::part_sizes::part_sizes;
use crate::link::wire::hash;
use crate::metadata::link_mark::{PART_DIGESTS, parse_etag};
use crate::metadata::{unhex, value_of};
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_checksum::{Algorithm, Hasher, base64, hex};
use openlake_drive::{Ballot, Head};
use openlake_remote::{Call, Content, Fault, RemoteError, RemoteObject};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

/// Wrong bytes in so many downloads in a row are the remote's, and not the network's.
const ATTEMPTS: u32 = 3;
/// The hex digits that a record keeps of each part's MD5, and of all together.
const PART_DIGITS: usize = 8;
const MAX_DIGITS: usize = 2048;
/// Below the read timeout of clients. The check goes on, and their next attempt joins it.
const SOURCE_WAIT: Duration = Duration::from_secs(40);
const SOURCE_PARTS_AT_ONCE: usize = 4;

/// A checksum of bytes that arrive in order.
pub(super) struct Check {
    context: Rc<Context>,
    /// Of the object and the part.
    id: u64,
    source: &'static str,
    /// The first hex digits of the result.
    expected: String,
    hasher: Hasher,
    composite: Option<Composite>,
}

/// The MD5 of the MD5s of parts.
struct Composite {
    /// Of the parts that follow the present one.
    sizes: std::vec::IntoIter<u64>,
    left_bytes: u64,
    digests: Hasher,
}

/// What a record keeps of the ETags of its uploaded parts. `None`: they are no MD5s, or too many.
pub(super) fn part_digests(etags: &[String]) -> Option<String> {
    let digits = PART_DIGITS.min(MAX_DIGITS / etags.len().max(1));
    let first = |etag: &String| unhex(etag).map(|_| etag[..digits].to_ascii_lowercase());
    etags.iter().map(first).collect::<Option<String>>().filter(|text| !text.is_empty())
}

fn digest_of_part(stub: &Head, number: u16) -> Option<&str> {
    let digests = value_of(&stub.metadata, PART_DIGESTS)?;
    let digits = digests.len() / usize::from(Parts::of(stub.size)?.count());
    digests.get(usize::from(number.checked_sub(1)?) * digits..usize::from(number) * digits)
}

impl Check {
    fn new(link: &Link, (key, number): (&[u8], u16), source: &'static str, algorithm: Algorithm, expected: String) -> Check {
        Check {
            context: link.context.clone(),
            id: hash(hash(link.view.id ^ u64::from(number), key), expected.as_bytes()),
            source,
            expected,
            hasher: Hasher::new(algorithm),
            composite: None,
        }
    }

    pub fn of_part(link: &Link, key: &[u8], stub: &Head, number: u16, theirs: &RemoteObject) -> Option<Check> {
        let digest = digest_of_part(stub, number).filter(|_| theirs.has_md5_etag)?;
        Some(Check::new(
            link,
            (key, number),
            "the MD5 of the uploaded part",
            Algorithm::Md5,
            digest.to_owned(),
        ))
    }

    /// For all parts of a stub together. `None` also if each of them is checked well enough when it is fetched.
    pub async fn of_large(link: &Link, key: &[u8], stub: &Head) -> Result<Option<Check>, Failure> {
        let (remote, name) = (link.any_remote().await?, link.settings.remote_key(key)?);
        let theirs = match link.context.retrying(async || link.counted(remote.head(name)).await).await {
            Ok(theirs) if link.mark_of(stub).is_some_and(|mark| mark.etag == theirs.etag) => theirs,
            Err(failure) if failure.is_transient() => return Err(failure),
            // The parts may be the last copy.
            _ => RemoteObject::default(),
        };
        if theirs.has_md5_etag && digest_of_part(stub, 1).is_some_and(|digest| digest.len() == PART_DIGITS) {
            return Ok(None);
        }
        Check::of_object(link, key, stub, &theirs).await
    }

    /// For a copy of a range of a stub, which is stored for good. The whole object is checked once for lasting damage, and the range is
    /// compared with another download.
    pub async fn of_range(link: &Link, key: &Bytes, stub: &Head, range: Range<u64>) -> Result<Check, Failure> {
        let (runtime, task) = (&link.coordinator().runtime, Task::CheckSource { stub: stub.origin });
        let text = "The source is being checked against its checksum at the remote. Repeat the copy later, or warm the source first.";
        let checked = runtime.timeout(SOURCE_WAIT, link.run_joined(key, task)).await;
        checked.map_err(|_| Failure::new(Cause::Throttled, text))??;
        let download = async || {
            let mut hasher = Hasher::new(Algorithm::Crc64Nvme);
            let mut content = link.download(key, stub, Some(range.clone())).await?.content;
            while let Some(bytes) = content.next().await? {
                hasher.update(&bytes);
            }
            link.counters.add(Count::DownloadedBytes, range.end - range.start);
            Ok(hex(&hasher.finish()))
        };
        let expected = link.context.retrying(download).await?;
        Ok(Check::new(link, (key, 0), "another download", Algorithm::Crc64Nvme, expected))
    }

    pub async fn of_object(link: &Link, key: &[u8], stub: &Head, theirs: &RemoteObject) -> Result<Option<Check>, Failure> {
        let check = |source, algorithm, value: &[u8]| Check::new(link, (key, 0), source, algorithm, hex(value));
        let kind = ChecksumKind::of(&stub.metadata).filter(|kind| !kind.composite);
        let own = kind.and_then(|kind| Some((kind.algorithm, value_of(&stub.metadata, kind.algorithm.header_name())?)));
        let stated = theirs.checksum.as_ref();
        let stated = stated.and_then(|(name, value)| Some((Algorithm::from_header(name)?, value.as_str())));
        for (source, checksum) in [("the checksum that it was written with", own), ("the remote's checksum", stated)] {
            if let Some((algorithm, value)) = checksum.and_then(|(algorithm, value)| Some((algorithm, base64::decode(value)?)))
                && value.len() == algorithm.length_bytes()
            {
                return Ok(Some(check(source, algorithm, &value)));
            }
        }
        if let Some(digest) = value_of(&stub.metadata, PART_DIGESTS)
            .filter(|_| Parts::of(stub.size).is_none())
            .and_then(unhex)
        {
            return Ok(Some(check("the MD5 of its upload", Algorithm::Md5, &digest)));
        }
        let mark = link.mark_of(stub).ok_or_else(Failure::superseded)?;
        let (digest, count) = parse_etag(mark.etag);
        if !theirs.has_md5_etag || !mark.etag.to_ascii_lowercase().starts_with(&hex(&digest)) {
            return Ok(None);
        }
        let source = "its ETag. If the ETags of this remote are no MD5s, declare it with etags: Opaque";
        if count == 0 {
            return Ok(Some(check(source, Algorithm::Md5, &digest)));
        }
        let check = check(source, Algorithm::Md5, &digest);
        let is_suspect = [check.id, !check.id].into_iter().any(|id| link.context.strikes.has(id));
        let mut sizes = Box::pin(part_sizes(link, key, (stub.size, count), is_suspect)).await?.into_iter();
        Ok(sizes.next().map(|left_bytes| {
            let digests = Hasher::new(Algorithm::Md5);
            let composite = Some(Composite {
                sizes,
                left_bytes,
                digests,
            });
            Check { composite, ..check }
        }))
    }

    /// Responses see the same download as the check of the stored parts, and must not use up its attempts.
    pub fn for_response(self) -> Check {
        Check { id: !self.id, ..self }
    }

    pub fn update(&mut self, mut bytes: &[u8]) {
        while let Some(composite) = &mut self.composite
            && bytes.len() as u64 > composite.left_bytes
        {
            let (last, rest) = bytes.split_at(composite.left_bytes as usize);
            let mut part = std::mem::replace(&mut self.hasher, Hasher::new(Algorithm::Md5));
            part.update(last);
            composite.digests.update(&part.finish());
            (composite.left_bytes, bytes) = (composite.sizes.next().unwrap_or(u64::MAX), rest);
        }
        if let Some(composite) = &mut self.composite {
            composite.left_bytes -= bytes.len() as u64;
        }
        self.hasher.update(bytes);
    }

    /// `Unavailable`: another download may have the right bytes.
    pub fn finish(self) -> Result<(), Failure> {
        let mut found = self.hasher.finish();
        if let Some(mut composite) = self.composite {
            composite.digests.update(&found);
            found = composite.digests.finish();
        }
        let (strikes, now) = (&self.context.strikes, self.context.store.coordinator.runtime.now());
        if !hex(&found).starts_with(&self.expected) {
            let cause = match strikes.add(self.id, now).count < ATTEMPTS {
                true => Cause::Unavailable,
                false => Cause::Rejected,
            };
            return Err(Failure {
                cause,
                ..Failure::damage(self.source)
            });
        }
        strikes.clear(self.id);
        Ok(())
    }
}

/// Downloads the stub with this origin for its checksum, if one is known, without storing it.
pub(super) async fn check_source(link: &Link, key: &Bytes, origin: Ballot) -> Result<(), Failure> {
    let stub = link.current(key).await?.filter(|head| head.origin == origin);
    let stub = stub.ok_or_else(Failure::superseded)?;
    let cut = Parts::of(stub.size);
    let download = async |number| {
        let range = cut.map(|cut| cut.span(number)).map(|(first, length)| first..first + length);
        let attempt = async || {
            let (mut content, mut pieces) = (link.download(key, &stub, range.clone()).await?.content, Vec::new());
            while let Some(bytes) = content.next().await? {
                pieces.push(bytes);
            }
            Ok(pieces)
        };
        link.context.retrying(attempt).await
    };
    let attempt = async || {
        let Some(mut check) = Check::of_large(link, key, &stub).await? else {
            return Ok(());
        };
        let mut parts = stream::iter(1..=cut.map_or(1, Parts::count))
            .map(&download)
            .buffered(SOURCE_PARTS_AT_ONCE);
        while let Some(pieces) = parts.try_next().await? {
            for bytes in pieces {
                link.coordinator().runtime.bulk_turn().await;
                check.update(&bytes);
            }
        }
        link.counters.add(Count::DownloadedBytes, stub.size);
        check.finish()
    };
    link.context.retrying(attempt).await
}

/// A download whose last piece is withheld if the bytes are wrong.
pub(super) struct Checked {
    pub content: Box<dyn Content>,
    pub check: Option<Check>,
    pub left_bytes: u64,
    pub is_damaged: bool,
}

impl Content for Checked {
    fn next(&mut self) -> Call<'_, Option<Bytes>> {
        Box::pin(async {
            let piece = self.content.next().await?;
            if let Some((check, piece)) = self.check.as_mut().zip(piece.as_ref()) {
                check.update(piece);
                self.left_bytes = self.left_bytes.saturating_sub(piece.len() as u64);
            }
            let Some(Err(failure)) = self.check.take_if(|_| self.left_bytes == 0).map(Check::finish) else {
                return Ok(piece);
            };
            self.is_damaged = true;
            let fault = if failure.cause == Cause::Rejected {
                Fault::Rejected
            } else {
                Fault::Unavailable
            };
            Err(RemoteError::new(fault, failure.text))
        })
    }
}
