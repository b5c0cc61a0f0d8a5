//! The leader's side of one key's upload or delete: chooses nodes, retries, and notes which requests are in doubt.

use crate::link::coordination::context::Link;
use crate::link::coordination::job::{Choice, Outcome, Task};
use crate::link::coordination::lease::Lease;
use crate::link::coordination::node::Count;
use crate::link::decision::table::Action;
use crate::link::inspection::checksum::part_digests;
use crate::link::inspection::examine::before_upload;
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::state::KeyNote;
use crate::link::upload::plan::Held;
use crate::link::upload::receipt::{Receipt, check_parts, check_stored};
use crate::metadata::link_mark::LinkMark;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use openlake_drive::{Head, Kind};
use openlake_remote::{Parts, RemoteBucket, Window};
use std::cell::Cell;
use std::rc::Rc;

/// The attempts of a request. Giving up on a part would lose all others, so parts outlast an outage of about a minute.
const ATTEMPTS: u32 = 4;
const PATIENT_ATTEMPTS: u32 = 12;

/// Whether a request gets `PATIENT_ATTEMPTS`. One that is throttled always does.
#[derive(Clone, Copy)]
enum Retries {
    Few,
    Many,
    /// The object may be unreadable, which would delay every round by a minute.
    ManyUnlessLocal,
}

pub(crate) struct Sender<'leader> {
    pub link: &'leader Link,
    pub lease: &'leader Lease,
    pub window: &'leader Window,
    pub remote: Rc<dyn RemoteBucket>,
    pub held: Held,
    /// The round gives up: no further request begins.
    pub has_stopped: Cell<bool>,
}

impl Sender<'_> {
    /// Sends a version that was logged, while no other version of its key is in doubt. `marks`: whether a tombstone becomes clean.
    /// `may_be_unreadable`: its key had a local failure in the previous round.
    pub async fn send(&self, key: &Bytes, listed: &Head, marks: bool, may_be_unreadable: bool) -> Result<Outcome, Failure> {
        let (link, lease) = (self.link, self.lease);
        match Box::pin(before_upload(link, &*self.remote, key, listed)).await? {
            (Action::Refuse, _) => return Err(refusal(link)),
            (Action::Adopt, Some(theirs)) => {
                // Listings have the milliseconds.
                let marked = link.mark_clean_since(theirs.last_modified_ms + 999, (key, listed), &theirs.etag, None);
                return Box::pin(link.until(lease.not_after_ms(), marked)).await.map(|()| Outcome::Done);
            }
            _ => {}
        }
        if let Some(parts) = Parts::at_most(listed.size, self.remote.max_parts()) {
            let retries = if may_be_unreadable {
                Retries::ManyUnlessLocal
            } else {
                Retries::Many
            };
            return Box::pin(self.send_parts(key, listed, parts, retries)).await.map(|()| Outcome::Done);
        }
        let has_failed = Cell::new(false);
        let request = async |not_after_ms| {
            if let Some((operation, located)) = self.held.get(key).filter(|(_, held)| held.head.origin == listed.origin) {
                return link
                    .until(not_after_ms, Box::pin(link.upload_version(key, operation, located.clone())))
                    .await;
            }
            let choice = match link.settings.is_last(key) {
                _ if !lease.in_doubt(key).is_empty() => Choice::Unchanged,
                true => Choice::Listed,
                false => Choice::Newest,
            };
            let listed = listed.clone();
            let task = match listed.kind {
                Kind::Data => Task::Upload {
                    listed,
                    choice,
                    not_after_ms,
                },
                Kind::Tombstone => Task::Delete {
                    listed,
                    marks,
                    not_after_ms,
                },
            };
            link.run_on(self.any_node(), key, task).await
        };
        loop {
            match self.attempts(Retries::Few, listed.size, Some((key, listed)), request).await {
                // It was overwritten while it was being read.
                Err(failure) if failure.cause == Cause::Superseded && !has_failed.replace(true) => {}
                outcome => return outcome,
            }
        }
    }

    fn any_node(&self) -> u32 {
        let nodes = self.link.context.reachable();
        nodes[self.link.coordinator().runtime.random_u64() as usize % nodes.len()]
    }

    /// Repeats a request while that may help. It gets its deadline. `publishes`: the version that it makes visible at the remote.
    async fn attempts<T>(
        &self,
        retries: Retries,
        size: u64,
        publishes: Option<(&Bytes, &Head)>,
        request: impl AsyncFn(u64) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let (mut attempt, began) = (0, self.link.coordinator().runtime.now());
        loop {
            let sent = self.window.run(self.link.weight_of(size), async {
                if self.has_stopped.get() {
                    return Err(Failure::superseded());
                }
                request(self.lease.not_after_ms()).await.inspect_err(|failure| {
                    if let Some((key, head)) = publishes.filter(|_| failure.is_in_doubt || failure.cause == Cause::Lost) {
                        self.lease.doubt(key, head.origin, failure.cause == Cause::Lost);
                    }
                })
            });
            let failure = match sent.await {
                Err(failure) if failure.is_transient() => failure,
                result => return result,
            };
            attempt += 1;
            let is_slow = self.link.coordinator().runtime.now().since(began) >= self.remote.timeout();
            // A local failure must not hide that the last round left the link `Stuck`.
            if (attempt >= ATTEMPTS || is_slow) && (failure.cause != Cause::Local || self.lease.state.borrow().upload_failure.is_none()) {
                self.lease.state.borrow_mut().upload_failure = Some(failure.clone());
            }
            let is_patient = match retries {
                Retries::Few => failure.cause == Cause::Throttled,
                Retries::Many => true,
                Retries::ManyUnlessLocal => failure.cause != Cause::Local,
            };
            if attempt >= if is_patient { PATIENT_ATTEMPTS } else { ATTEMPTS } || is_slow && !is_patient {
                return Err(failure);
            }
            self.link.context.back_off(attempt - 1).await;
        }
    }

    async fn send_parts(&self, key: &Bytes, listed: &Head, parts: Parts, retries: Retries) -> Result<(), Failure> {
        let (link, remote) = (self.link, &self.remote);
        let name = link.check_uploadable(key, listed)?;
        // An earlier attempt may have succeeded unnoticed. Before a repair, the stamp may be on other bytes.
        let may_have_arrived = !is_repair(link, listed) && !self.lease.in_doubt(key).is_empty();
        let arrived = async || {
            let theirs = link.counted(remote.head(name)).await.ok()?;
            link.is_upload_of(listed, &theirs).then_some(theirs.etag)
        };
        if may_have_arrived && let Some(etag) = arrived().await {
            return link
                .until(self.lease.not_after_ms(), link.mark_clean(key, listed, &etag, None))
                .await;
        }
        let headers = link.headers_to_send(name, listed);
        let create = async |_| link.counted(remote.create_upload(name, &headers)).await;
        let upload = self.attempts(Retries::Few, 0, None, create).await?;
        let note = KeyNote::new(name.as_bytes(), &upload);
        self.lease.state.borrow_mut().uploads.push(note.clone());
        self.lease.publish();
        let (is_usual_cut, has_failed) = (Parts::of(listed.size) == Some(parts), Cell::new(false));
        let part = async |number| {
            let request = async |_| {
                if has_failed.get() {
                    return Err(Failure::superseded());
                }
                let (node, listed, upload) = (self.any_node(), listed.clone(), upload.clone());
                if let Some(range) = (!is_usual_cut).then(|| parts.span(number)) {
                    let (first, length) = (range.start, range.end - range.start);
                    let task = Task::UploadRange {
                        listed,
                        upload,
                        number,
                        first,
                        length,
                    };
                    return match link.offer(node, key, task.clone()).await? {
                        Some(outcome) => Ok(outcome),
                        None => link.run_on(link.coordinator().node, key, task).await,
                    };
                }
                let hashed = Task::UploadHashedPart {
                    listed: listed.clone(),
                    upload: upload.clone(),
                    number,
                };
                match link.offer(node, key, hashed).await? {
                    Some(outcome) => Ok(outcome),
                    None => link.run_on(node, key, Task::UploadPart { listed, upload, number }).await,
                }
            };
            let sent = self.attempts(retries, listed.size, None, request).await;
            match sent.inspect_err(|_| has_failed.set(true))? {
                Outcome::SentPart { etag, md5 } => Ok((number, etag, Some(md5))),
                Outcome::Sent { etag } => Ok((number, etag, None)),
                _ => Err(Failure::superseded()),
            }
        };
        let sent = stream::iter(1..=parts.count()).map(part).buffer_unordered(remote.max_requests());
        // A part that is still on its way would outlive the abort of its upload.
        let mut sent = sent.collect::<Vec<_>>().await.into_iter().collect::<Result<Vec<_>, _>>()?;
        sent.sort_unstable();
        let receipts = sent.iter().filter_map(|(number, etag, md5)| {
            let (range, md5) = (parts.span(*number), md5.as_deref()?);
            Some(Receipt { range, md5, etag })
        });
        let receipts: Vec<_> = receipts.collect();
        check_parts(&receipts)?;
        let (etags, md5s): (Vec<String>, Vec<_>) = sent.iter().map(|(_, etag, md5)| (etag.clone(), md5.clone())).unzip();
        let complete = async |not_after_ms| {
            link.until(not_after_ms, link.counted(remote.complete_upload(name, &upload, &etags)))
                .await
        };
        let etag = match self.attempts(Retries::Many, 0, Some((key, listed)), complete).await {
            Ok(etag) => etag,
            Err(failure) if is_repair(link, listed) => return Err(failure),
            Err(failure) => arrived().await.ok_or(failure)?,
        };
        self.lease.state.borrow_mut().uploads.retain(|open| *open != note);
        let check = async |_| Box::pin(check_stored(link, (key, listed), &etag, receipts.last())).await;
        self.attempts(Retries::Many, 0, None, check).await?;
        link.counters.add(Count::UploadedObjects, 1);
        let digests = part_digests(&md5s).filter(|_| is_usual_cut);
        link.until(self.lease.not_after_ms(), link.mark_clean(key, listed, &etag, digests.as_deref()))
            .await
    }
}

/// Why a version is not sent over a newer object.
fn refusal(link: &Link) -> Failure {
    let name = &link.name;
    let keep = match link.view.mode.imports() {
        true => format!("'openlake remote sync {name} --force' to take the remote's"),
        false => "copy the remote's object into the bucket".to_owned(),
    };
    let text = format!(
        "the remote has an object with another ETag or other headers, which is newer or was restored. Run 'openlake remote link {name} --force' to overwrite it, or {keep}"
    );
    Failure::new(Cause::Rejected, text)
}

fn is_repair(link: &Link, head: &Head) -> bool {
    LinkMark::of(head, link.repair_id()).is_some()
}

/// Aborts the multipart uploads that earlier rounds or leaders have left open at the remote, as far as it answers.
pub(crate) async fn abort_uploads(link: &Link, lease: &Lease, remote: &dyn RemoteBucket) {
    let open = lease.state.borrow().uploads.clone();
    for note in open {
        let aborted = link.counted(remote.abort_upload(&note.key, &note.text)).await;
        if aborted.is_err_and(|failure| failure.cause != Cause::Rejected) {
            return;
        }
        lease.state.borrow_mut().uploads.retain(|open| *open != note);
    }
}
