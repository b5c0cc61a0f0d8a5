//! Reads a key's record, and replaces it only while it is unchanged (linked-buckets.md, "States of a key").

use crate::admission::Intent;
use crate::commit::call_mark::in_same_call;
use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::commit::rules::{Bounds, WriteRules};
use crate::error::StoreError;
use crate::link::coordination::context::Link;
use crate::link::record::failure::{Cause, Failure};
use crate::list::page::{HeadPage, Listing, Walk, walk_past_unknown};
use crate::metadata::encryption::ENVELOPE;
use crate::metadata::info::last_modified_ms;
use crate::metadata::link_mark::{DAMAGED, LACKS_HEADERS, LinkMark, PART_DIGESTS, Residency, UPLOADED, fetched_after, is_stub, seen_at};
use crate::metadata::version_id::as_same_version;
use crate::metadata::{METADATA_BYTES, Metadata, STORED_MS, pairs_of, value_of, with_pairs, without_pairs};
use crate::protocol::proposal::Proposal;
use crate::read::locate::{Need, locate};
use crate::read::version::Located;
use crate::set::operation::Operation;
use crate::set::redirect::{across_layouts, following};
use crate::store::change_metadata::restamped;
use crate::write::put::{propose_tombstone, put_payload_under};
use bytes::Bytes;
use futures_util::FutureExt;
use openlake_drive::{FETCHED, Head, Kind, Shows, WriteId};
use openlake_remote::{RemoteObject, Stamp, parse_etag, travels};
use std::rc::Rc;

/// The keys of one request, locally and at the remote.
pub(crate) const PAGE: usize = 1000;

pub(crate) struct LocalPage {
    pub rows: Vec<(Bytes, Head)>,
    /// The key at which it ends, unless it is the last.
    pub end: Option<String>,
    /// It has only this key, whose state is unknown.
    pub unknown: Option<(Bytes, StoreError)>,
}

pub(crate) fn has_pair(head: &Head, name: &str) -> bool {
    value_of(&head.metadata, name).is_some()
}

pub(crate) fn headers_of(head: &Head) -> Vec<(&str, &str)> {
    pairs_of(&head.metadata).filter(|(name, _)| travels(name)).collect()
}

/// Whether two records have the same bytes, as far as a client can tell.
pub(crate) fn has_same_bytes(one: &Head, other: &Head) -> bool {
    (one.kind, one.size, one.etag, one.etag_parts) == (other.kind, other.size, other.etag, other.etag_parts)
}

/// A row of a listing that does not keep the memory of its whole page.
pub(crate) fn own_row(key: &Bytes, head: &Head) -> (Bytes, Head) {
    let metadata = Bytes::copy_from_slice(&head.metadata);
    (Bytes::copy_from_slice(key), Head { metadata, ..head.clone() })
}

/// The metadata of an object with the remote's headers in place of its own.
pub(crate) fn with_headers(metadata: &Bytes, object: &RemoteObject) -> Bytes {
    let mut metadata = with_pairs(&Bytes::new(), pairs_of(metadata).filter(|(name, _)| !travels(name)));
    for (name, value) in object.headers.iter().filter(|(name, _)| travels(name)) {
        if metadata.len() + name.len() + value.len() < METADATA_BYTES - 1024 {
            metadata = with_pairs(&metadata, [(name.as_str(), value.as_str())]);
        }
    }
    metadata
}

/// Lets a write replace only this record. `None`: only where there is none, not even a tombstone.
fn in_place_of(expected: Option<&Head>, write_id: WriteId) -> WriteRules {
    let expected = expected.map(|head| head.origin);
    let permit = move |found: Option<Head>| {
        let is_own = found.as_ref().is_some_and(|head| head.write_id == write_id);
        let holds = is_own || found.map(|head| head.origin) == expected;
        async move { holds.then_some(()).ok_or(StoreError::PreconditionFailed) }.boxed_local()
    };
    WriteRules::depending_on(&Condition::None, Box::new(permit))
}

impl Link {
    /// An operation that fails if the bucket turns out to have another link.
    pub async fn operation(&self, key: &Bytes) -> Result<Rc<Operation>, StoreError> {
        let operation = self.store().operation(self.bucket, key, Intent::Write).await?;
        operation.terms.require_link(self.view);
        Ok(operation)
    }
    pub async fn locate(&self, key: &Bytes, need: Need) -> Result<Option<(Rc<Operation>, Located)>, StoreError> {
        following(async || {
            let operation = self.store().operation(self.bucket, key, Intent::Read).await?;
            Ok(locate(&operation, need).await?.map(|located| (operation, located)))
        })
        .await
    }
    /// The key's record, which may be a tombstone.
    pub async fn current(&self, key: &Bytes) -> Result<Option<Head>, StoreError> {
        Ok(self.locate(key, Need::Head).await?.map(|(_, located)| located.head))
    }
    /// The objects that follow a key.
    pub async fn page(&self, prefix: &str, after: &str) -> Result<LocalPage, StoreError> {
        let (coordinator, listing) = (self.coordinator(), Listing::new(prefix.as_bytes(), b"", after.as_bytes(), PAGE));
        let objects = Walk::objects(&listing, Shows::Objects);
        let list = async || walk_past_unknown(coordinator, self.bucket, &listing, &objects).await;
        let HeadPage { rows, next, unknown, .. } = Box::pin(across_layouts(coordinator, list)).await?;
        let end = next.as_ref().map(|next| String::from_utf8_lossy(next).into_owned());
        let unknown = next.zip(unknown);
        Ok(LocalPage { rows, end, unknown })
    }
    pub fn mark_of<'head>(&self, head: &'head Head) -> Option<LinkMark<'head>> {
        LinkMark::of(head, self.view.id)
    }
    pub fn is_pending(&self, head: &Head) -> bool {
        self.view.pending().admits_head(head)
    }
    pub fn marked(&self, metadata: &Bytes, residency: Residency, etag: &str) -> Bytes {
        let link = self.view.id;
        LinkMark { link, residency, etag }.put_on(metadata)
    }
    /// Identifies an object across changes of its tags, its eviction and its fetch.
    pub fn stamp(&self, head: &Head) -> Stamp {
        let (time_ms, headers) = (last_modified_ms(head), pairs_of(&head.metadata));
        Stamp::new(self.view.id, time_ms, (head.size, &head.etag), headers)
    }
    /// In the mark of an object that is pending because the remote has lost it.
    pub fn repair_id(&self) -> u64 {
        !self.view.id
    }
    pub fn is_same_object(&self, one: &Head, other: &Head) -> bool {
        one.kind == other.kind && (one.origin == other.origin || one.kind == Kind::Data && self.stamp(one) == self.stamp(other))
    }
    pub fn headers_to_send(&self, key: &str, head: &Head) -> Vec<(String, String)> {
        self.stamp(head).with_headers(key, &headers_of(head))
    }

    /// Notes that the remote has just stored this version under `etag`, unless the key has another one by now. `digests`: of its parts.
    pub async fn mark_clean(&self, key: &Bytes, sent: &Head, etag: &str, digests: Option<&str>) -> Result<(), Failure> {
        self.mark_clean_since(self.coordinator().wall_ms(), (key, sent), etag, digests)
            .await
    }
    pub async fn mark_clean_since(
        &self,
        stored_ms: u64,
        (key, sent): (&Bytes, &Head),
        etag: &str,
        digests: Option<&str>,
    ) -> Result<(), Failure> {
        let clean = |metadata: &Bytes| {
            let digests = digests.filter(|digests| metadata.len() + digests.len() < METADATA_BYTES - 1024);
            let pairs = digests.map(|digests| (PART_DIGESTS, digests)).into_iter().chain([(UPLOADED, "")]);
            let metadata = with_pairs(&without_pairs(metadata, &[PART_DIGESTS, UPLOADED, DAMAGED, LACKS_HEADERS]), pairs);
            self.marked(&seen_at(&metadata, stored_ms), Residency::Clean, etag)
        };
        let marked = match sent.kind {
            Kind::Tombstone => {
                self.put_tombstone(key, sent, &as_same_version(sent, &sent.metadata, last_modified_ms(sent)))
                    .await
            }
            Kind::Data => self.rewrite(key, sent, clean).await,
        };
        marked.or_else(|failure| if failure.cause == Cause::Superseded { Ok(()) } else { Err(failure) })
    }
    /// Notes whether the remote's copy of a clean object has a fault that its listing does not show.
    pub async fn set_flag(&self, (key, head): (&Bytes, &Head), flag: &'static str, is_set: bool) -> Result<(), Failure> {
        let change = |metadata: &Bytes| with_pairs(&without_pairs(metadata, &[flag]), is_set.then_some((flag, "")));
        match has_pair(head, flag) == is_set {
            true => Ok(()),
            false => Box::pin(self.rewrite(key, head, change)).await,
        }
    }
    /// Makes a clean object pending.
    pub async fn upload_again(&self, key: &Bytes, head: &Head) -> Result<(), Failure> {
        let (link, residency, etag) = (self.repair_id(), Residency::Clean, "");
        self.rewrite(key, head, |metadata| LinkMark { link, residency, etag }.put_on(metadata))
            .await
    }
    /// Changes the metadata of an object that has its data.
    pub async fn rewrite(&self, key: &Bytes, object: &Head, change: impl Fn(&Bytes) -> Bytes) -> Result<(), Failure> {
        let found = self.locate(key, Need::Data { first: 0, count: 0 }).await?;
        let found = found.filter(|(_, located)| self.is_same_object(&located.head, object) && !is_stub(&located.head));
        let (operation, located) = found.ok_or_else(Failure::superseded)?;
        let metadata = restamped(&located.head, Metadata::decode(&change(&located.head.metadata)));
        let write_id = in_same_call(&located.head, self.coordinator().new_write_id());
        self.store()
            .store_again(self.bucket, key, &operation, located, (write_id, &metadata))
            .await?;
        Ok(())
    }
    /// Replaces a record by a clean tombstone.
    pub async fn put_tombstone(&self, key: &Bytes, expected: &Head, metadata: &Bytes) -> Result<(), Failure> {
        let (operation, write_id) = (self.operation(key).await?, self.coordinator().new_write_id());
        let write_id = if expected.kind == Kind::Tombstone {
            in_same_call(expected, write_id)
        } else {
            write_id
        };
        let draft = Proposal::tombstone(&operation, write_id, false).with_metadata(self.marked(metadata, Residency::Clean, ""));
        propose_tombstone(&operation, draft, &in_place_of(Some(expected), write_id)).await?;
        Ok(())
    }
    /// Replaces a record by a stub of what the remote has.
    pub async fn put_stub_of(
        &self,
        key: &Bytes,
        expected: Option<&Head>,
        object: &RemoteObject,
        residency: Residency,
    ) -> Result<(), Failure> {
        let (etag, etag_parts) = parse_etag(&object.etag);
        // In whole seconds, as the response to a HEAD has it.
        let stored_ms = (object.last_modified_ms / 1000 * 1000).to_string();
        let stored = with_pairs(&Bytes::new(), [(STORED_MS, stored_ms.as_str())]);
        let stored = fetched_after(&seen_at(&stored, object.last_modified_ms), self.binding.moved_ms);
        let label = Label {
            etag,
            etag_parts,
            metadata: self.marked(&with_headers(&stored, object), residency, &object.etag),
            size: Some(object.size),
            // A client waits for it, also on full drives.
            is_copy: residency != Residency::Listed,
            ..Label::default()
        };
        self.put_record(key, expected, label).await
    }
    /// Replaces an object or a stub by a new stub of the same remote object.
    pub async fn put_stub_again(&self, key: &Bytes, head: &Head) -> Result<(), Failure> {
        let mark = self.mark_of(head).ok_or_else(Failure::superseded)?;
        // An empty stub that has its headers is clean, and counts against a quota of objects.
        let residency = if head.size == 0 { Residency::Listed } else { Residency::Stub };
        self.put_stub(residency, key, head, &head.metadata, mark.etag).await
    }
    /// The same with this metadata.
    pub async fn put_stub(&self, residency: Residency, key: &Bytes, head: &Head, metadata: &Bytes, etag: &str) -> Result<(), Failure> {
        let metadata = without_pairs(metadata, &[ENVELOPE, FETCHED, DAMAGED, "openlake-lost"]);
        let label = Label {
            etag: head.etag,
            etag_parts: head.etag_parts,
            metadata: self.marked(&restamped(head, Metadata::decode(&metadata)), residency, etag),
            size: Some(head.size),
            is_copy: true,
            ..Label::default()
        };
        self.put_record(key, Some(head), label).await
    }
    async fn put_record(&self, key: &Bytes, expected: Option<&Head>, mut label: Label) -> Result<(), Failure> {
        if self.view.is_unlinking {
            return Err(Failure::new(Cause::Local, format!("bucket {} is being unlinked", self.name)));
        }
        let mark = value_of(&label.metadata, openlake_drive::LINK_MARK).and_then(LinkMark::parse);
        if let Some(mark) = mark.filter(|mark| mark.residency == Residency::Stub && label.size == Some(0)) {
            // There is nothing to fetch.
            label.metadata = self.marked(&label.metadata, Residency::Clean, mark.etag);
        }
        let put = async || {
            let (operation, write_id) = (self.operation(key).await?, self.coordinator().new_write_id());
            let rules = in_place_of(expected, write_id);
            put_payload_under(&operation, write_id, &Bytes::new(), &label, &rules, Bounds::default()).await
        };
        match following(put).await {
            // Two imports of one key can preempt each other. Callers read the record again in any case.
            Err(StoreError::Unknown(_)) => Err(Failure::superseded()),
            put => Ok(put.map(drop)?),
        }
    }
}
