//! A worker's side of an upload: sends one object, part or delete to the remote.

use crate::body::byte_span::ByteSpan;
use crate::error::StoreError;
use crate::link::coordination::context::Link;
use crate::link::coordination::job::{Choice, Outcome};
use crate::link::coordination::node::Count;
use crate::link::decision::compare::Ours;
use crate::link::decision::table::{self, Action, Contents};
use crate::link::record::failure::{Cause, Failure};
use crate::link::upload::receipt::{Receipt, check_stored};
use crate::metadata::Metadata;
use crate::metadata::link_mark::{Residency, expired_version};
use crate::metadata::lost::loss_mark;
use crate::metadata::version_id::is_restored;
use crate::read::locate::Need;
use crate::read::version::Located;
use crate::set::operation::Operation;
use crate::set::slot_mask::bit;
use crate::store::get::open_range;
use crate::store::object_body::ObjectBody;
use crate::store::read_request::Purpose;
use bytes::Bytes;
use futures_util::future::poll_fn;
use openlake_checksum::hex;
use openlake_checksum::md5::Md5;
use openlake_drive::{Head, Kind};
use openlake_peer::MAX_SKEW_MS;
use openlake_remote::{Call, Content, Fault, Parts, Payload, RemoteError, RemoteObject, Stamp, parse_etag};
use std::collections::VecDeque;
use std::ops::Range;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

/// A body of up to this size is always kept in memory between its digest and its request.
const ALWAYS_KEPT_BYTES: u64 = 128 << 10;

/// The remote's ETag, and the MD5 in hex.
type Sent = (String, String);

/// The bytes of a request: in memory, or read a second time.
enum Outgoing {
    Kept(VecDeque<Bytes>),
    Read(Box<ObjectBody>, Option<StoreError>),
}

impl Content for Outgoing {
    fn next(&mut self) -> Call<'_, Option<Bytes>> {
        Box::pin(async move {
            match self {
                Outgoing::Kept(pieces) => Ok(pieces.pop_front()),
                Outgoing::Read(body, failure) => {
                    let next = body.next().await.transpose();
                    next.map_err(|error| RemoteError::new(Fault::Unavailable, failure.insert(error).to_string()))
                }
            }
        })
    }
}

impl Link {
    /// Ends work at its deadline. The clock is read before each step of it, so a process that was paused sends nothing more.
    pub async fn until<T>(&self, not_after_ms: u64, work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
        let (coordinator, mut work) = (self.coordinator(), pin!(work));
        let checked = poll_fn(|context| match coordinator.wall_ms() < not_after_ms {
            true => work.as_mut().poll(context).map(Some),
            false => Poll::Ready(None),
        });
        let left = Duration::from_millis(not_after_ms.saturating_sub(coordinator.wall_ms()));
        coordinator.runtime.timeout(left, checked).await.ok().flatten().unwrap_or_else(|| {
            let text = format!("remote {}: an upload took too long", self.settings.target.remote);
            let (failure, is_in_doubt) = (Failure::new(Cause::Unavailable, text), true);
            Err(Failure { is_in_doubt, ..failure })
        })
    }

    /// Refuses an object that no attempt can upload.
    pub fn check_uploadable<'key>(&self, key: &'key [u8], head: &Head) -> Result<&'key str, Failure> {
        if loss_mark(&head.metadata).is_some() {
            return Err(Failure::new(Cause::Rejected, "the object is unrecoverable"));
        }
        if Metadata::decode(&head.metadata).needs_customer_key() {
            let text = "the object is encrypted with a customer-provided key";
            return Err(Failure::new(Cause::Rejected, text));
        }
        self.settings.remote_key(key)
    }

    /// Sends an object that travels whole, and marks it clean.
    pub async fn upload(&self, key: &Bytes, listed: &Head, choice: Choice) -> Result<Outcome, Failure> {
        let found = self.locate(key, Need::Data { first: 0, count: 0 }).await?;
        let Some((operation, current)) = found.filter(|(_, current)| self.mark_of(&current.head).is_none()) else {
            return Ok(Outcome::Done);
        };
        let newest = current.head.clone();
        let is_newer = choice == Choice::Newest && newest.kind == Kind::Data && Parts::of(newest.size).is_none() && !is_restored(&newest);
        let located = match is_newer || self.is_same_object(&newest, listed) {
            true => current,
            false if choice == Choice::Unchanged => return Err(Failure::superseded()),
            false => everywhere(&operation, listed),
        };
        self.upload_version(key, &operation, located).await
    }

    pub async fn upload_version(&self, key: &Bytes, operation: &Rc<Operation>, located: Located) -> Result<Outcome, Failure> {
        let head = located.head.clone();
        let (name, remote) = (self.check_uploadable(key, &head)?, self.remote().await?);
        let headers = self.headers_to_send(name, &head);
        let put = async |payload: Payload<'_>| {
            let Payload { length, md5, content } = payload;
            self.counted(remote.put(name, &headers, Payload { length, md5, content })).await
        };
        let (etag, md5) = match self.send_range(operation, located, 0..head.size, put).await {
            Err(failure) if failure.cause == Cause::Superseded => {
                let tombstone = self.current(key).await?.filter(|head| head.kind == Kind::Tombstone);
                return tombstone.map(|tombstone| Outcome::Deleted { tombstone }).ok_or(failure);
            }
            sent => sent?,
        };
        let (range, md5, etag) = (0..head.size, &*md5, &*etag);
        Box::pin(check_stored(self, (key, &head), etag, Some(&Receipt { range, md5, etag }))).await?;
        self.counters.add(Count::UploadedObjects, 1);
        self.mark_clean(key, &head, etag, Some(md5)).await?;
        Ok(Outcome::Done)
    }

    /// `range`: the part's bytes, unless they are the usual ones.
    pub async fn upload_part(
        &self,
        key: &Bytes,
        listed: &Head,
        (upload, number): (&str, u16),
        range: Option<Range<u64>>,
    ) -> Result<Sent, Failure> {
        let found = self.locate(key, Need::Data { first: 0, count: 0 }).await?;
        let (operation, current) = found.ok_or_else(Failure::superseded)?;
        let located = if self.is_same_object(&current.head, listed) {
            current
        } else {
            everywhere(&operation, listed)
        };
        let (name, remote) = (self.settings.remote_key(key)?, self.remote().await?);
        let range = range.unwrap_or(Parts::of(listed.size).ok_or_else(Failure::superseded)?.span(number));
        let put = async |payload: Payload<'_>| {
            let Payload { length, md5, content } = payload;
            self.counted(remote.put_part(name, upload, number, Payload { length, md5, content }))
                .await
        };
        self.send_range(&operation, located, range, put).await
    }

    /// Sends a delete, unless the link keeps deleted objects, or the remote has a later version or one that the link may not delete.
    pub async fn delete(&self, key: &Bytes, listed: &Head, marks: bool) -> Result<Outcome, Failure> {
        if self.current(key).await?.is_none_or(|current| self.mark_of(&current).is_some()) {
            return Ok(Outcome::Done);
        }
        if let (true, Ok(name)) = (self.view.mirrors_deletes, self.settings.remote_key(key)) {
            let remote = self.remote().await?;
            let (expired, is_limited) = (expired_version(listed), remote.deletes_only_own());
            if (expired.is_some() || is_limited)
                && let Some(theirs) = self.observe(&*remote, key).await?
                && (is_limited && Stamp::of(&theirs).is_none_or(|stamp| stamp.link != self.view.id)
                    || expired.is_some_and(|version| !self.expires(listed, version, &theirs)))
            {
                let kept = match self.view.mode.imports() {
                    true => self.put_stub_of(key, Some(listed), &theirs, Residency::Stub).await,
                    false => self.mark_clean(key, listed, "", None).await,
                };
                return kept.map(|()| Outcome::Done);
            }
            match self.counted(remote.delete(name)).await {
                // A key that the remote refuses to name, or that someone has deleted there instead, is not there.
                Err(failure) if failure.is_in_doubt || !matches!(failure.cause, Cause::Rejected | Cause::Unavailable) => {
                    return Err(failure);
                }
                Err(failure) if self.observe(&*remote, key).await != Ok(None) => return Err(failure),
                _ => {}
            }
        }
        if marks {
            self.mark_clean(key, listed, "", None).await?;
        }
        Ok(Outcome::Done)
    }

    /// A rule was applied to a record, which may have been older than the remote's object.
    fn expires(&self, tombstone: &Head, (seen_ms, etag): (u64, &str), theirs: &RemoteObject) -> bool {
        let ours = Ours {
            size: theirs.size,
            given_etag: Some(parse_etag(etag)),
            own_etag: None,
            seen_ms: seen_ms + MAX_SKEW_MS,
            ..Ours::default()
        };
        self.case(tombstone, Contents::Objects)
            .action(table::Purpose::ExpireRemotely, self.compare(&ours, Some(theirs)))
            == Action::Proceed
    }

    /// Reads a range for its MD5, which a request needs before its body, and sends it.
    async fn send_range(
        &self,
        operation: &Rc<Operation>,
        located: Located,
        range: Range<u64>,
        send: impl AsyncFnOnce(Payload<'_>) -> Result<String, Failure>,
    ) -> Result<Sent, Failure> {
        let (first, length) = (range.start, range.end - range.start);
        let (coordinator, version) = (self.coordinator(), Located::new(located.head.clone(), located.holders));
        let open = async |located| {
            operation.deadline.restart();
            Box::pin(open_range(operation, (located, None), ByteSpan { first, length }, Purpose::Reply)).await
        };
        let mut body = open(located).await?;
        let room = self.context.kept.take(length as usize);
        let room = room.and_then(|kept| Some((kept, coordinator.body_budget.take(length as usize)?)));
        let (keeps, mut pieces, mut md5) = (room.is_some() || length <= ALWAYS_KEPT_BYTES, VecDeque::new(), Md5::new());
        while let Some(bytes) = body.next().await.transpose()? {
            if length > ALWAYS_KEPT_BYTES {
                coordinator.runtime.bulk_turn().await;
            }
            md5.update(&bytes);
            pieces.extend(keeps.then_some(bytes));
        }
        drop(body);
        let mut outgoing = if keeps {
            Outgoing::Kept(pieces)
        } else {
            Outgoing::Read(Box::new(open(version).await?), None)
        };
        let md5 = md5.finish();
        let content = &mut outgoing;
        let sent = send(Payload { length, md5, content }).await;
        if let Outgoing::Read(_, Some(error)) = outgoing {
            return Err(error.into());
        }
        sent.map(|etag| (etag, hex(&md5)))
            .inspect(|_| self.counters.add(Count::UploadedBytes, length))
    }
}

/// A version that is no longer current. Drives keep large ones for a while.
fn everywhere(operation: &Operation, listed: &Head) -> Located {
    Located::new(listed.clone(), operation.slots().fold(0, |mask, slot| mask | bit(slot)))
}
