//! Checks fetched bytes against whatever checksum is known (linked-buckets.md, "Fetches and eviction").

use crate::body::checksum_kind::ChecksumKind;
use crate::link::coordination::context::{Context, Link};
use crate::link::coordination::job::{Outcome, Task};
use crate::link::inspection::part_sizes::part_sizes;
use crate::link::record::failure::{Cause, Failure};
use crate::metadata::link_mark::PART_DIGESTS;
use crate::metadata::value_of;
use bytes::Bytes;
use openlake_checksum::{Algorithm, Hasher, base64, from_hex, hex, stable_hash};
use openlake_drive::Head;
use openlake_remote::{Call, Content, Fault, MultipartMd5, Parts, RemoteError, RemoteObject, parse_etag};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

/// Wrong bytes in so many downloads in a row are the remote's, and not the network's.
const ATTEMPTS: u32 = 3;
/// The hex digits that a record keeps of each part's MD5, and of all together.
const PART_DIGITS: usize = 8;
const MAX_DIGITS: usize = 2048;
/// Below the read timeout of clients. The check goes on, and their next attempt joins it.
const RANGE_WAIT: Duration = Duration::from_secs(40);

/// A checksum of bytes that arrive in order.
pub(crate) struct Check {
    context: Rc<Context>,
    /// Of the object and the part.
    id: u64,
    source: &'static str,
    /// The first hex digits of the result.
    expected: String,
    hasher: Hasher,
    /// Takes the place of `hasher`.
    composite: Option<MultipartMd5>,
}

/// What a record keeps of the MD5s of its uploaded parts. `None`: they are too many.
pub(crate) fn part_digests(md5s: &[&str]) -> Option<String> {
    let digits = PART_DIGITS.min(MAX_DIGITS / md5s.len().max(1));
    let digests = md5s.iter().map(|md5| md5.get(..digits));
    digests.collect::<Option<String>>().filter(|_| digits > 0)
}

fn digest_of_part(stub: &Head, number: u16) -> Option<&str> {
    let digests = value_of(&stub.metadata, PART_DIGESTS)?;
    let digits = digests.len() / usize::from(Parts::of(stub.size)?.count());
    digests.get(usize::from(number.checked_sub(1)?) * digits..usize::from(number) * digits)
}

/// Whether the digests of a record's parts make a check of the whole object needless.
pub(crate) fn has_checked_parts(head: &Head) -> bool {
    digest_of_part(head, 1).is_some_and(|digest| digest.len() == PART_DIGITS)
}

/// The fewest bytes around an offset that can have a checksum: its part, or the whole object.
pub(crate) fn checked_span(head: &Head, offset: u64) -> Range<u64> {
    let parts = Parts::of(head.size).filter(|_| has_checked_parts(head));
    parts.map_or(0..head.size, |parts| parts.span(parts.number_at(offset)))
}

impl Check {
    fn new(link: &Link, (key, number): (&[u8], u16), source: &'static str, algorithm: Algorithm, expected: String) -> Check {
        Check {
            context: link.context.clone(),
            id: stable_hash(stable_hash(link.view.id ^ u64::from(number), key), expected.as_bytes()),
            source,
            expected,
            hasher: Hasher::new(algorithm),
            composite: None,
        }
    }

    pub fn of_part(link: &Link, key: &[u8], stub: &Head, number: u16) -> Option<Check> {
        let (source, digest) = ("the MD5 of the uploaded part", digest_of_part(stub, number)?);
        Some(Check::new(link, (key, number), source, Algorithm::Md5, digest.to_owned()))
    }

    /// For the `checked_span` that begins at `first`.
    pub async fn of_span(link: &Link, key: &[u8], stub: &Head, first: u64) -> Result<Option<Check>, Failure> {
        if let Some(parts) = Parts::of(stub.size).filter(|_| has_checked_parts(stub)) {
            return Ok(Check::of_part(link, key, stub, parts.number_at(first)));
        }
        if let Some(check) = Check::of_record(link, key, stub) {
            return Ok(Some(check));
        }
        // Only a remote that no longer has the object excuses the check: the fetched parts are then the last copy.
        let theirs = link.observe(&*link.any_remote().await?, key).await?;
        match theirs.filter(|theirs| link.mark_of(stub).is_some_and(|mark| mark.etag == theirs.etag)) {
            Some(theirs) => Check::of_object(link, key, stub, &theirs).await,
            None => Ok(None),
        }
    }

    /// For a range within one `checked_span`. The first range of a span takes a download of all of it.
    pub async fn of_range(link: &Link, key: &Bytes, stub: &Head, range: Range<u64>) -> Result<Option<Check>, Failure> {
        let (head, first, end) = (stub.clone(), range.start, range.end);
        let derived = link.run_joined(key, Task::Checksum { head, first, end });
        let text = "The object is being checked against its checksum at the remote. Repeat the request later, or warm the object first.";
        let derived = link.coordinator().runtime.timeout(RANGE_WAIT, derived).await;
        let Outcome::Checksum { crc } = derived.map_err(|_| Failure::new(Cause::Throttled, text))?? else {
            return Ok(None);
        };
        let (source, expected) = ("a checked download", format!("{crc:016x}"));
        Ok(Some(Check::new(link, (key, 0), source, Algorithm::Crc64Nvme, expected)))
    }

    /// `value`: in base64.
    fn of_checksum(link: &Link, key: &[u8], source: &'static str, algorithm: Algorithm, value: &str) -> Option<Check> {
        let value = base64::decode(value).filter(|value| value.len() == algorithm.length_bytes())?;
        Some(Check::new(link, (key, 0), source, algorithm, hex(&value)))
    }

    /// For the whole object, without asking the remote.
    fn of_record(link: &Link, key: &[u8], stub: &Head) -> Option<Check> {
        let written = ChecksumKind::of(&stub.metadata).filter(|kind| !kind.composite).and_then(|kind| {
            let value = value_of(&stub.metadata, kind.algorithm.header_name())?;
            Check::of_checksum(link, key, "the checksum that it was written with", kind.algorithm, value)
        });
        written.or_else(|| {
            let digest: [u8; 16] = from_hex(value_of(&stub.metadata, PART_DIGESTS).filter(|_| Parts::of(stub.size).is_none())?)?;
            Some(Check::new(link, (key, 0), "the MD5 of its upload", Algorithm::Md5, hex(&digest)))
        })
    }

    /// `theirs`: what the remote has said of the whole object.
    pub async fn of_object(link: &Link, key: &[u8], stub: &Head, theirs: &RemoteObject) -> Result<Option<Check>, Failure> {
        let stated =
            |(name, value): &(String, String)| Check::of_checksum(link, key, "the remote's checksum", Algorithm::from_header(name)?, value);
        if let Some(check) = Check::of_record(link, key, stub).or_else(|| stated(theirs.checksum.as_ref()?)) {
            return Ok(Some(check));
        }
        let mark = link.mark_of(stub).ok_or_else(Failure::superseded)?;
        let (digest, count) = parse_etag(mark.etag);
        if !theirs.has_md5_etag || !mark.etag.to_ascii_lowercase().starts_with(&hex(&digest)) {
            return Ok(None);
        }
        let source = "its ETag. If the ETags of this remote are no MD5s, declare it with etags: Opaque";
        let check = Check::new(link, (key, 0), source, Algorithm::Md5, hex(&digest));
        if count == 0 {
            return Ok(Some(check));
        }
        let is_suspect = link.context.strikes.has(!check.id);
        let composite = MultipartMd5::new(Box::pin(part_sizes(link, key, stub.size, count, is_suspect)).await?);
        Ok(composite.is_some().then_some(Check { composite, ..check }))
    }

    /// Whether the bytes were right. Unlike `finish`, it counts no attempt: many responses may have seen the same download.
    pub fn holds(self) -> bool {
        let found = self
            .composite
            .map_or_else(|| hex(&self.hasher.finish()), |parts| hex(&parts.finish()));
        let holds = found.starts_with(&self.expected);
        if !holds {
            // The next check asks for the size of each part.
            self.context.strikes.add(!self.id, self.context.store.coordinator.runtime.now());
        }
        holds
    }

    pub fn update(&mut self, bytes: &[u8]) {
        match &mut self.composite {
            Some(composite) => composite.update(bytes),
            None => self.hasher.update(bytes),
        }
    }

    /// `Unavailable`: another download may have the right bytes.
    pub fn finish(self) -> Result<(), Failure> {
        let (context, id, source) = (self.context.clone(), self.id, self.source);
        if self.holds() {
            context.strikes.clear(id);
            return Ok(());
        }
        let cause = match context.strikes.add(id, context.store.coordinator.runtime.now()).count < ATTEMPTS {
            true => Cause::Unavailable,
            false => Cause::Rejected,
        };
        Err(Failure {
            cause,
            ..Failure::damage(source)
        })
    }
}

/// A download whose last piece is withheld if the bytes are wrong.
pub(crate) struct Checked {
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
