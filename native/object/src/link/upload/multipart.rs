//! The leader's side of a large object's upload: creates it at the remote, lets nodes send the parts, completes it and checks the result.

use crate::link::coordination::context::Link;
use crate::link::coordination::job::{Outcome, Task};
use crate::link::coordination::node::Count;
use crate::link::inspection::checksum::part_digests;
use crate::link::record::failure::Failure;
use crate::link::record::state::KeyNote;
use crate::link::upload::receipt::{Receipt, check_parts, check_stored};
use crate::link::upload::send::{Retries, Sender};
use crate::metadata::link_mark::LinkMark;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use openlake_drive::Head;
use openlake_remote::Parts;
use std::cell::Cell;

/// A multipart upload that is open at the remote.
struct Upload<'version> {
    key: &'version Bytes,
    listed: &'version Head,
    /// The key as text.
    name: &'version str,
    id: String,
    parts: Parts,
}

impl Upload<'_> {
    /// False if the remote's limit of parts has made them larger.
    fn has_usual_parts(&self) -> bool {
        Parts::of(self.listed.size) == Some(self.parts)
    }
}

struct SentPart {
    number: u16,
    etag: String,
    /// In hex.
    md5: String,
}

impl SentPart {
    fn receipt(&self, parts: Parts) -> Receipt<'_> {
        Receipt {
            range: parts.span(self.number),
            md5: &self.md5,
            etag: &self.etag,
        }
    }
}

impl Sender<'_> {
    pub(super) async fn send_parts(&self, key: &Bytes, listed: &Head, parts: Parts, retries: Retries) -> Result<(), Failure> {
        let link = self.link;
        let name = link.check_uploadable(key, listed)?;
        // An earlier attempt may have succeeded unnoticed. Before a repair, the stamp may be on other bytes.
        let may_have_arrived = !is_repair(link, listed) && !self.lease.in_doubt(key).is_empty();
        if may_have_arrived && let Some(etag) = self.etag_if_arrived(name, listed).await {
            return self.mark_clean((key, listed), &etag, None).await;
        }

        let id = self.create_upload(name, listed).await?;
        // With this note, a later round or leader aborts the upload.
        let note = KeyNote::new(name.as_bytes(), &id);
        self.lease.state.borrow_mut().uploads.push(note.clone());
        self.lease.publish();
        let upload = Upload {
            key,
            listed,
            name,
            id,
            parts,
        };

        let sent = self.send_all(&upload, retries).await?;
        let receipts: Vec<_> = sent.iter().map(|part| part.receipt(parts)).collect();
        check_parts(&receipts)?;
        let etag = self.complete(&upload, &sent).await?;
        self.lease.state.borrow_mut().uploads.retain(|open| *open != note);

        let check = async |_| Box::pin(check_stored(link, (key, listed), &etag, receipts.last())).await;
        self.attempts(Retries::Many, 0, None, check).await?;
        link.counters.add(Count::UploadedObjects, 1);
        let md5s: Vec<_> = sent.iter().map(|part| part.md5.as_str()).collect();
        let digests = part_digests(&md5s).filter(|_| upload.has_usual_parts());
        self.mark_clean((key, listed), &etag, digests.as_deref()).await
    }

    async fn etag_if_arrived(&self, name: &str, listed: &Head) -> Option<String> {
        let theirs = self.link.counted(self.remote.head(name)).await.ok()?;
        self.link.is_upload_of(listed, &theirs).then_some(theirs.etag)
    }

    async fn create_upload(&self, name: &str, listed: &Head) -> Result<String, Failure> {
        let headers = self.link.headers_to_send(name, listed);
        let create = async |_| self.link.counted(self.remote.create_upload(name, &headers)).await;
        self.attempts(Retries::Few, 0, None, create).await
    }

    /// In the order of their numbers. After one has failed, no further request begins.
    async fn send_all(&self, upload: &Upload<'_>, retries: Retries) -> Result<Vec<SentPart>, Failure> {
        let has_failed = Cell::new(false);
        let send = async |number| {
            let request = async |_| match has_failed.get() {
                true => Err(Failure::superseded()),
                false => self.request_part(upload, number).await,
            };
            let outcome = self.attempts(retries, upload.listed.size, None, request).await;
            match outcome.inspect_err(|_| has_failed.set(true))? {
                Outcome::SentPart { etag, md5 } => Ok(SentPart { number, etag, md5 }),
                _ => Err(Failure::superseded()),
            }
        };
        let numbers = stream::iter(1..=upload.parts.count());
        // A part that is still on its way would outlive the abort of its upload, so a failure waits for all.
        let results: Vec<_> = numbers.map(send).buffer_unordered(self.remote.max_requests()).collect().await;
        let mut sent = results.into_iter().collect::<Result<Vec<_>, _>>()?;
        sent.sort_unstable_by_key(|part| part.number);
        Ok(sent)
    }

    async fn request_part(&self, upload: &Upload<'_>, number: u16) -> Result<Outcome, Failure> {
        let (listed, id) = (upload.listed.clone(), upload.id.clone());
        let task = if upload.has_usual_parts() {
            Task::UploadHashedPart {
                listed,
                upload: id,
                number,
            }
        } else {
            let range = upload.parts.span(number);
            Task::UploadRange {
                listed,
                upload: id,
                number,
                first: range.start,
                length: range.end - range.start,
            }
        };
        self.link.run_on(self.any_node(), upload.key, task).await
    }

    /// Returns the object's ETag, also if a request has succeeded without an answer.
    async fn complete(&self, upload: &Upload<'_>, sent: &[SentPart]) -> Result<String, Failure> {
        let link = self.link;
        let etags: Vec<String> = sent.iter().map(|part| part.etag.clone()).collect();
        let request = async |not_after_ms| {
            let completed = link.counted(self.remote.complete_upload(upload.name, &upload.id, &etags));
            link.until(not_after_ms, completed).await
        };
        match self.attempts(Retries::Many, 0, Some((upload.key, upload.listed)), request).await {
            Ok(etag) => Ok(etag),
            Err(failure) if is_repair(link, upload.listed) => Err(failure),
            Err(failure) => self.etag_if_arrived(upload.name, upload.listed).await.ok_or(failure),
        }
    }

    async fn mark_clean(&self, (key, listed): (&Bytes, &Head), etag: &str, digests: Option<&str>) -> Result<(), Failure> {
        let marked = self.link.mark_clean(key, listed, etag, digests);
        self.link.until(self.lease.not_after_ms(), marked).await
    }
}

fn is_repair(link: &Link, head: &Head) -> bool {
    LinkMark::of(head, link.repair_id()).is_some()
}
