//! A client's read of a linked bucket: from the drives, from parts as they are fetched, or straight from the remote.

use crate::admission::Intent;
use crate::body::memory::Hold;
use crate::error::{Pending, StoreError};
use crate::link::coordination::context::{Context, Link};
use crate::link::coordination::faults::{blamed, refuse_if_damaged};
use crate::link::coordination::job::{Outcome, Task};
use crate::link::coordination::node::Count;
use crate::link::coordination::records::{has_same_bytes, with_headers};
use crate::link::eviction::kept_misses::admits_miss;
use crate::link::fetch::fetched_parts::{CachedParts, cached_parts, distrust, open_parts};
use crate::link::import::refresh::ABSENT_FOR;
use crate::link::inspection::checksum::{Check, checked_span, has_checked_parts};
use crate::link::record::failure::{Cause, Failure};
use crate::metadata::link_mark::{is_stub, lacks_headers};
use crate::metadata::version_id::VersionId;
use crate::read::stripe_reader::MIN_READER_BYTES;
use crate::set::bucket_view::BucketView;
use crate::store::get::Opened;
use crate::store::object_body::{Continuation, ObjectBody, Source};
use crate::store::read_request::{Purpose, Range};
use crate::write::copy_version::is_inline;
use crate::write::put::needed_to_store;
use bytes::Bytes;
use futures_channel::oneshot;
use openlake_drive::{Ballot, Head, Kind};
use openlake_encryption::encrypted_length;
use openlake_qos::Direction;
use openlake_remote::Parts;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::rc::Rc;

/// How often a read begins again at one place, because the key's record has changed.
const RESTARTS: u32 = 8;
/// The parts that are fetched ahead of a client, within its range.
const PARTS_AHEAD: u16 = 16;

/// The rest of one response.
struct Reader {
    context: Rc<Context>,
    /// The client's view.
    bucket: BucketView,
    key: Bytes,
    version: Option<VersionId>,
    /// The record that was seen last.
    head: Head,
    end: u64,
    /// The parts of the range that the stub had when the response began.
    cached: CachedParts,
    fetches: BTreeMap<(Ballot, u16), oneshot::Receiver<Result<Outcome, Failure>>>,
    /// The bytes that were left at the last call, and how often in a row.
    stalled: (u64, u32),
    /// Of a copy: for its reads and its write.
    memory: Option<Hold>,
    /// The client has received wrong bytes, so its response must not end well.
    is_damaged: bool,
    /// The bucket keeps what it has instead.
    passes_through: bool,
    purpose: Purpose,
    /// Up to here, it is decided how the bytes are checked.
    check_end: u64,
    /// Of the bytes that no fetch has checked, and the first one that it has yet to see.
    check: Option<(Box<Check>, u64)>,
}

impl Context {
    /// Gives a key the record that the remote calls for, unless it has a complete one.
    pub async fn look_up(self: &Rc<Self>, bucket: BucketView, key: &Bytes) -> Result<(), StoreError> {
        let link = self.link_of(bucket).await?;
        let is_known = |head: Head| match head.kind {
            Kind::Data => !lacks_headers(&head),
            Kind::Tombstone => {
                let age_ms = link.coordinator().wall_ms().saturating_sub(head.origin.time_ms());
                link.is_pending(&head) || link.mark_of(&head).is_some() && u128::from(age_ms) < ABSENT_FOR.as_millis()
            }
        };
        if !link.current(key).await?.is_some_and(is_known) {
            link.run_joined(key, Task::Refresh).await?;
        }
        Ok(())
    }

    pub async fn get(
        self: &Rc<Self>,
        bucket: BucketView,
        (key, version): (&Bytes, Option<VersionId>),
        (range, purpose): (Option<Range>, Purpose),
        has_if_match: bool,
    ) -> Result<Opened, StoreError> {
        let mut may_ask_remote = bucket.imports();
        let mut count = Count::Hits;
        for _ in 0..RESTARTS {
            let opened = self.store.open(bucket, (key, version), (range, purpose)).await;
            if may_ask_remote && needs_look_up(&opened) {
                may_ask_remote = false;
                Box::pin(self.look_up(bucket, key)).await?;
                continue;
            }
            let (head, first, length, stored) = opened?;
            let reads_stub = is_stub(&head) && length > 0;
            if !reads_stub && bucket.imports() {
                self.note_read(bucket, key, count);
            }
            if !reads_stub && is_inline(&head) && !head.coding.manifest {
                return Ok((head, first, length, stored));
            }
            let mut reader = Box::new(Reader {
                context: self.clone(),
                bucket,
                key: key.clone(),
                version,
                head,
                end: first + length,
                cached: CachedParts::default(),
                fetches: BTreeMap::new(),
                stalled: (0, 0),
                memory: None,
                is_damaged: false,
                passes_through: false,
                purpose,
                check_end: 0,
                check: None,
            });
            let body = if reads_stub {
                let begun = match Box::pin(reader.begin(first, has_if_match, &mut count)).await {
                    Err(failure) if failure.cause == Cause::Superseded => continue,
                    begun => begun?,
                };
                self.note_read(bucket, key, count);
                begun
            } else {
                stored
            };
            return Ok((reader.head.clone(), first, length, body.continued_by(reader, length)));
        }
        Err(Failure::superseded().into())
    }
}

/// Whether only the remote can tell the key's state or its headers. The response to a small object's fetch has the headers.
fn needs_look_up(opened: &Result<Opened, StoreError>) -> bool {
    match opened {
        Ok((head, ..)) => lacks_headers(head) && (head.size == 0 || Parts::of(head.size).is_some()),
        Err(error) => matches!(error, StoreError::NoSuchKey | StoreError::NoSuchVersion),
    }
}

impl Reader {
    /// Opens the first bytes of a stub before the response begins, so that a failure can still become its status.
    async fn begin(&mut self, first: u64, has_if_match: bool, count: &mut Count) -> Result<ObjectBody, Failure> {
        let link = self.context.link_of(self.bucket).await?;
        let (first_missing, missing_bytes) = match Parts::of(self.head.size) {
            Some(parts) => self.find_cached(&link, parts, first, has_if_match).await?,
            None => (0, self.head.size),
        };
        if missing_bytes > 0 {
            *count = Count::Misses;
            self.passes_through =
                !link.settings.is_pinned(&self.key) && !admits_miss(&link, (&self.key, first_missing), missing_bytes).await;
        }
        let body = self.open_stub(first).await?;
        if self.purpose != Purpose::Copy {
            return Ok(body);
        }
        // A copy takes all its memory at once, and must hold none while it waits for that.
        drop(body);
        let store = &self.context.store;
        let operation = store.operation(self.bucket, &self.key, Intent::Read).await?;
        let needed = MIN_READER_BYTES + needed_to_store(&operation, encrypted_length(self.end - first));
        self.memory = Some(store.coordinator.admit(Direction::Download, needed).await?);
        Ok(ObjectBody::empty())
    }

    /// Looks up the parts of the range, and returns the first one that is missing and the size of all those.
    async fn find_cached(&mut self, link: &Link, parts: Parts, first: u64, has_if_match: bool) -> Result<(u16, u64), Failure> {
        let (stub, numbers) = (self.head.origin, parts.number_at(first)..=parts.number_at(self.end - 1));
        // The remote can serve what the drives cannot.
        self.cached = Box::pin(cached_parts(link, &self.key, stub, numbers.clone()))
            .await
            .unwrap_or_default();
        // The client's next range may be fetched from another version (linked-buckets.md, "Partly cached objects"). A download of the
        // first part is conditional, and finds that version itself.
        if !has_if_match && self.cached.write_ids.contains_key(numbers.start()) {
            link.run_joined(&self.key, Task::Revalidate { stub }).await?;
        }
        let mut missing = numbers.filter(|number| !self.cached.write_ids.contains_key(number));
        let bytes = missing
            .clone()
            .map(|number| parts.span(number))
            .map(|span| span.end - span.start)
            .sum();
        Ok((missing.next().unwrap_or(0), bytes))
    }

    /// Where the first cached part after this offset begins.
    fn next_cached(&self, offset: u64) -> Option<u64> {
        let parts = Parts::of(self.head.size)?;
        let (number, _) = self.cached.write_ids.range(parts.number_at(offset) + 1..).next()?;
        Some(parts.span(*number).start)
    }

    /// Decides how the next bytes are checked, up to `check_end`, before any are read that no fetch has checked.
    async fn choose_check(&mut self, link: &Link, first: u64, is_stored: bool) -> Result<(), Failure> {
        let (key, stub, span) = (&self.key, &self.head, checked_span(&self.head, first));
        if first < self.check_end || is_stored && has_checked_parts(stub) {
            return Ok(());
        }
        let (range, is_copy) = (first..self.end.min(span.end), self.purpose == Purpose::Copy);
        let check = if range == span {
            blamed(link, key, Box::pin(Check::of_span(link, key, stub, first)).await).await?
        } else if is_copy || has_checked_parts(stub) || Parts::of(stub.size).is_none() {
            Box::pin(Check::of_range(link, key, stub, range.clone())).await?
        } else {
            // A read of a range must not wait for all of a large object.
            None
        };
        (self.check, self.check_end) = (check.map(|check| (Box::new(check), first)), range.end);
        Ok(())
    }

    fn note_damage(&mut self) {
        self.is_damaged = true;
        let (context, bucket, offset) = (self.context.clone(), self.bucket, self.check_end - 1);
        let (key, stub) = (self.key.clone(), self.head.clone());
        self.context.store.coordinator.runtime.spawn(async move {
            if let Some(link) = context.link_of(bucket).await.ok().filter(|_| is_stub(&stub)) {
                // The next response meets the damage again.
                let _ = distrust(&link, &key, &stub, offset).await;
            }
        });
    }

    async fn admit(&self, length: u64) -> Result<Hold, StoreError> {
        let bytes = if self.memory.is_some() { 0 } else { length.min(MIN_READER_BYTES) };
        self.context.store.coordinator.admit(Direction::Download, bytes).await
    }

    /// `Superseded`: the key has another record, as it has after the fetch of a small object.
    async fn open_stub(&mut self, first: u64) -> Result<ObjectBody, Failure> {
        let (link, stub) = (self.context.link_of(self.bucket).await?, self.head.origin);
        let is_cached = |parts: Parts| self.cached.write_ids.contains_key(&parts.number_at(first));
        let opened = match Parts::of(self.head.size) {
            parts if self.passes_through && !parts.is_some_and(is_cached) => {
                let key = self.key.clone();
                return blamed(&link, &key, self.stream(&link, first).await).await;
            }
            Some(parts) => self.open_part(&link, parts, first).await,
            None => link
                .run_joined(&self.key, Task::Fetch { stub, number: 0 })
                .await
                .and(Err(Failure::superseded())),
        };
        match opened {
            // It cannot be stored at present.
            Err(failure) if matches!(failure.cause, Cause::Local | Cause::Lost) => self.stream(&link, first).await,
            opened => opened,
        }
    }

    async fn open_part(&mut self, link: &Rc<Link>, parts: Parts, first: u64) -> Result<ObjectBody, Failure> {
        self.choose_check(link, first, true).await?;
        let (stub, number) = (self.head.origin, parts.number_at(first));
        if !self.passes_through {
            self.fetch_ahead(link, number..=parts.number_at(self.end - 1).min(number + PARTS_AHEAD - 1));
        }
        let (write_id, metadata) = match self.cached.write_ids.get(&number) {
            Some(write_id) => (*write_id, self.cached.metadata.clone()),
            None => {
                let outcome = self.fetches.remove(&(stub, number)).ok_or_else(Failure::superseded)?.await;
                let Outcome::Fetched { write_id, metadata } = outcome.map_err(|_| Failure::superseded())?? else {
                    return Err(Failure::superseded());
                };
                (write_id, metadata)
            }
        };
        let end = self.end.min(parts.span(number).end);
        let place = self.admit(end - first).await?;
        open_parts(link, (&self.key, &self.head), (&[(number, write_id)], &metadata), first..end, place).await
    }

    fn fetch_ahead(&mut self, link: &Rc<Link>, numbers: RangeInclusive<u16>) {
        let stub = self.head.origin;
        for number in numbers.filter(|number| !self.cached.write_ids.contains_key(number)) {
            self.fetches.entry((stub, number)).or_insert_with(|| {
                let ((done, outcome), link, key) = (oneshot::channel(), link.clone(), self.key.clone());
                let fetch = async move { drop(done.send(link.run_joined(&key, Task::Fetch { stub, number }).await)) };
                self.context.store.coordinator.runtime.spawn(fetch);
                outcome
            });
        }
    }

    /// Passes the next bytes through without storing them.
    async fn stream(&mut self, link: &Link, first: u64) -> Result<ObjectBody, Failure> {
        Box::pin(refuse_if_damaged(link, &self.key, &self.head)).await?;
        // The response for a whole object has its checksum, which spares a HEAD.
        let is_whole = (first, self.end, self.check_end) == (0, self.head.size, 0) && Parts::of(self.end).is_none();
        if !is_whole {
            self.choose_check(link, first, false).await?;
        }
        let end = if is_whole { self.end } else { self.check_end };
        let range = first..end.min(self.next_cached(first).unwrap_or(end));
        let download = async || link.download(&self.key, &self.head, (!is_whole).then_some(range.clone())).await;
        let download = link.context.retrying(download).await?;
        if is_whole {
            let check = Box::pin(Check::of_object(link, &self.key, &self.head, &download.object)).await?;
            (self.check, self.check_end) = (check.map(|check| (Box::new(check), 0)), self.end);
        }
        link.counters.add(Count::DownloadedBytes, range.end - first);
        if lacks_headers(&self.head) {
            self.head.metadata = with_headers(&self.head.metadata, &download.object);
        }
        let place = self.admit(range.end - first).await?;
        Ok(ObjectBody::new(Source::Remote(download.content), None, place))
    }

    /// Opens the rest from whatever record has these bytes now, or else from the remote.
    async fn reopen(&mut self, first: u64) -> Result<ObjectBody, Failure> {
        // They may have been evicted, or belong to a stub that is gone.
        self.cached = CachedParts::default();
        let read = (Some(Range::FromTo(first, self.end - 1)), Purpose::Reply);
        let found = self.context.store.open(self.bucket, (&self.key, self.version), read).await;
        match found {
            Ok((head, .., body)) if has_same_bytes(&head, &self.head) && !is_stub(&head) && self.stalled.1 < RESTARTS / 2 => {
                self.head = head;
                Ok(body)
            }
            Ok((head, ..)) if has_same_bytes(&head, &self.head) && is_stub(&head) => {
                self.head = head;
                self.open_stub(first).await
            }
            Err(error) if !self.bucket.imports() => Err(error.into()),
            Ok(_) if !self.bucket.imports() => Err(Failure::superseded()),
            other => {
                drop(other);
                self.stream(&*self.context.link_of(self.bucket).await?, first).await
            }
        }
    }
}

impl Continuation for Reader {
    fn is_checking(&self) -> bool {
        self.check.is_some()
    }

    fn accepts(&mut self, left: u64, bytes: &[u8]) -> bool {
        let Some((check, unseen)) = &mut self.check else { return true };
        // Bytes that a slow client did not take come twice.
        let first = self.end - left;
        let end = self.check_end.min(first + bytes.len() as u64);
        if (first..end).contains(unseen) {
            check.update(&bytes[(*unseen - first) as usize..(end - first) as usize]);
            *unseen = end;
        }
        let ended = self.check.take_if(|(_, unseen)| *unseen == self.check_end);
        if ended.is_some_and(|(check, _)| !check.holds()) {
            self.note_damage();
        }
        !self.is_damaged
    }

    fn open(&mut self, left: u64) -> Pending<'_, ObjectBody> {
        Box::pin(async move {
            loop {
                self.stalled = (left, if self.stalled.0 == left { self.stalled.1 + 1 } else { 0 });
                if self.stalled.1 >= RESTARTS || self.is_damaged {
                    return Err(StoreError::Unavailable(
                        "read: the object was overwritten, damaged at the remote, or cannot be read".to_owned(),
                    ));
                }
                let opened = match is_stub(&self.head) && self.stalled.1 == 0 {
                    true => self.open_stub(self.end - left).await,
                    false => self.reopen(self.end - left).await,
                };
                match opened {
                    Err(failure) if failure.cause == Cause::Superseded => {}
                    opened => return Ok(opened?),
                }
            }
        })
    }
}
