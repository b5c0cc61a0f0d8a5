//! The queue from the data plane to JavaScript: requests, results of calls, and notices.
//!
//! JavaScript is woken when something comes into the empty queue, and then takes all that is there. So a busy node pays for one switch to
//! its thread, not for one per event. The queue stays short: `openlake_node` limits requests, there is one result for each call that JavaScript
//! makes, and notices are rare.

use crate::status::StatusObject;
use openlake_http::{ControlRequest, unknown_outcome};
use openlake_node::{ControlPlane, Done, NoticeKind};
use openlake_object::{BucketReport, BucketSettings, DeleteMarker, ObjectInfo, PartInfo, PartList};
use std::sync::{Arc, Mutex, PoisonError};

/// Tells JavaScript that there is something to take.
pub type Wake = Box<dyn Fn() + Send + Sync>;

/// A request for the control plane. Its reply must name the id.
pub struct Asked {
    pub id: u64,
    pub request: ControlRequest,
}

/// The result of a call.
pub enum Payload {
    Nothing,
    Flag(bool),
    BucketId(u64),
    ClusterVersion(u8),
    /// Name and creation time (ms) of every bucket.
    Buckets(Vec<(String, u64)>),
    /// A packed page of a list, see `list_page.rs`.
    Page(Vec<u8>),
    Head(Found),
    Deleted(Deleted),
    /// `Enabled` or `Suspended`; `None`: it never had versions.
    Versioning(Option<&'static str>),
    Settings(BucketSettings),
    /// A new upload, and the headers that tell how its object will be encrypted.
    Upload([u8; 16], Vec<(String, String)>),
    Parts(PartList),
    /// A page of an object's parts, and how many it has.
    ObjectParts(Found, Vec<PartInfo>, usize),
    Status(Box<StatusObject>),
    /// What buckets use, and how many erasure sets could not tell.
    Usage(Vec<BucketReport>, usize),
}

/// An object.
pub struct Found {
    pub info: ObjectInfo,
    /// What a reply calls its version, if it names it.
    pub version: Option<String>,
}

/// What a deletion did.
pub struct Deleted {
    /// It made a delete marker, or removed one.
    pub is_marker: bool,
    /// The delete marker that was made.
    pub version: Option<String>,
}

/// Why a call failed: a code of `node/engine/errors.ts`, and a text for clients. Empty: the code's own.
#[derive(Clone, Debug)]
pub struct Failure {
    pub code: &'static str,
    pub message: String,
    /// What is there in place of an object.
    pub marker: Option<DeleteMarker>,
}

impl Failure {
    pub fn new(code: &'static str, message: String) -> Failure {
        Failure {
            code,
            message,
            marker: None,
        }
    }
}

/// A call that has ended.
pub struct Completed {
    pub id: u32,
    pub outcome: Result<Payload, Failure>,
}

/// A message that no call asked for.
#[derive(Clone, Debug)]
pub struct Notice {
    pub kind: NoticeKind,
    pub message: String,
}

/// All that JavaScript takes at once.
#[derive(Default)]
pub struct Batch {
    pub requests: Vec<Asked>,
    pub completions: Vec<Completed>,
    pub notices: Vec<Notice>,
}

#[derive(Default)]
struct Inner {
    batch: Batch,
    is_woken: bool,
}

/// Shared by all cores and the JavaScript thread.
pub struct Queue {
    inner: Mutex<Inner>,
    wake: Wake,
}

impl Queue {
    /// An empty queue that calls `wake` when there is something to take.
    pub fn new(wake: Wake) -> Arc<Queue> {
        Arc::new(Queue {
            inner: Mutex::default(),
            wake,
        })
    }
    /// All that came since the last call. Only JavaScript's thread calls this.
    pub fn take(&self) -> Batch {
        let mut inner = self.inner.lock().unwrap_or_else(PoisonError::into_inner);
        inner.is_woken = false;
        std::mem::take(&mut inner.batch)
    }
    fn push(&self, append: impl FnOnce(&mut Batch)) {
        let must_wake = {
            let mut inner = self.inner.lock().unwrap_or_else(PoisonError::into_inner);
            append(&mut inner.batch);
            !std::mem::replace(&mut inner.is_woken, true)
        };
        if must_wake {
            (self.wake)();
        }
    }
}

impl ControlPlane for Queue {
    fn ask(&self, id: u64, request: ControlRequest) {
        self.push(|batch| batch.requests.push(Asked { id, request }));
    }
    fn notice(&self, kind: NoticeKind, message: String) {
        self.push(|batch| batch.notices.push(Notice { kind, message }));
    }
}

/// The duty to end one call. If it is dropped before, because a core has died, the call ends with an error.
pub struct Completion {
    id: u32,
    queue: Arc<Queue>,
    is_finished: bool,
}

impl Completion {
    /// For the call with this id.
    pub fn new(id: u32, queue: &Arc<Queue>) -> Completion {
        Completion {
            id,
            queue: queue.clone(),
            is_finished: false,
        }
    }
    /// Ends the call.
    pub fn finish(mut self, outcome: Result<Payload, Failure>) {
        self.complete(outcome);
    }
    /// Ends the call when the result is called; a failure is one of starting the node.
    pub fn into_done(self) -> Done {
        let failure = |message| Failure::new("ServiceUnavailable", message);
        Box::new(move |result| self.finish(result.map(|()| Payload::Nothing).map_err(failure)))
    }
    fn complete(&mut self, outcome: Result<Payload, Failure>) {
        self.is_finished = true;
        let id = self.id;
        self.queue.push(|batch| batch.completions.push(Completed { id, outcome }));
    }
}

impl Drop for Completion {
    fn drop(&mut self) {
        if !self.is_finished {
            let message = unknown_outcome("The data core that ran it has stopped.");
            self.complete(Err(Failure::new("ServiceUnavailable", message)));
        }
    }
}
