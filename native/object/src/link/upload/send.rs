//! The leader's side of one key's upload or delete: chooses nodes, retries, and notes which requests are in doubt.

use crate::link::coordination::context::Link;
use crate::link::coordination::job::{Choice, Outcome, Task};
use crate::link::coordination::lease::Lease;
use crate::link::decision::table::Action;
use crate::link::inspection::examine::before_upload;
use crate::link::record::failure::{Cause, Failure};
use crate::link::upload::plan::Held;
use bytes::Bytes;
use openlake_drive::{Head, Kind};
use openlake_remote::{Parts, RemoteBucket, Window};
use std::cell::Cell;
use std::rc::Rc;

/// The attempts of a request. Giving up on a part would lose all others, so parts outlast an outage of about a minute.
const ATTEMPTS: u32 = 4;
const PATIENT_ATTEMPTS: u32 = 12;

/// Whether a request gets `PATIENT_ATTEMPTS`. One that is throttled always does.
#[derive(Clone, Copy)]
pub(super) enum Retries {
    Few,
    Many,
    /// The object may be unreadable, which would delay every round by a minute.
    ManyUnlessLocal,
}

impl Retries {
    fn is_patient_with(self, failure: &Failure) -> bool {
        match self {
            Retries::Few => failure.cause == Cause::Throttled,
            Retries::Many => true,
            Retries::ManyUnlessLocal => failure.cause != Cause::Local,
        }
    }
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

    pub(super) fn any_node(&self) -> u32 {
        let nodes = self.link.context.reachable();
        nodes[self.link.coordinator().runtime.random_u64() as usize % nodes.len()]
    }

    /// Repeats a request while that may help. It gets its deadline. `publishes`: the version that it makes visible at the remote.
    pub(super) async fn attempts<T>(
        &self,
        retries: Retries,
        size: u64,
        publishes: Option<(&Bytes, &Head)>,
        request: impl AsyncFn(u64) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let runtime = &self.link.coordinator().runtime;
        let began = runtime.now();
        let mut attempt = 0;
        loop {
            let sent = self.window.run(self.link.weight_of(size), async {
                if self.has_stopped.get() {
                    return Err(Failure::superseded());
                }
                let result = request(self.lease.not_after_ms()).await;
                result.inspect_err(|failure| self.note_doubt(publishes, failure))
            });
            let failure = match sent.await {
                Err(failure) if failure.is_transient() => failure,
                result => return result,
            };
            attempt += 1;
            let is_slow = runtime.now().since(began) >= self.remote.timeout();
            let is_persistent = attempt >= ATTEMPTS || is_slow;
            if is_persistent {
                self.report(&failure);
            }
            let is_patient = retries.is_patient_with(&failure);
            let gives_up = if is_patient { attempt >= PATIENT_ATTEMPTS } else { is_persistent };
            if gives_up {
                return Err(failure);
            }
            self.link.context.back_off(attempt - 1).await;
        }
    }

    /// A request whose outcome is unknown may still publish its version.
    fn note_doubt(&self, publishes: Option<(&Bytes, &Head)>, failure: &Failure) {
        let is_lost = failure.cause == Cause::Lost;
        if let Some((key, head)) = publishes
            && (failure.is_in_doubt || is_lost)
        {
            self.lease.doubt(key, head.origin, is_lost);
        }
    }

    /// Shows a failure in the link's status before the round ends. A local one must not hide that the last round left the link `Stuck`.
    fn report(&self, failure: &Failure) {
        let mut state = self.lease.state.borrow_mut();
        if failure.cause != Cause::Local || state.upload_failure.is_none() {
            state.upload_failure = Some(failure.clone());
        }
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
