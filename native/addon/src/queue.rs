//! The queue from the data plane to JavaScript: requests, results of calls, and notices.
//!
//! JavaScript is woken when the queue becomes non-empty, and then drains it. So a busy node pays for one thread switch per batch,
//! not per event. The queue stays short: `openlake_node` limits requests, there is one result for each call that JavaScript
//! makes, and notices are rare.

use crate::link_status::{LinkReport, RawStep};
use crate::status::EngineStatus;
use napi_derive::napi;
use openlake_http::unknown_outcome;
use openlake_node::{ControlMessage, ControlPlane, Done, LayoutRead, NoticeKind};
use openlake_object::{BucketReport, BucketSettings, DeleteMarker, ObjectInfo, PartInfo, PartList, StoreError};
use std::sync::{Arc, Mutex, PoisonError};

/// Notifies JavaScript that the queue is not empty.
pub type Wake = Box<dyn Fn() + Send + Sync>;

/// A request for the control plane. Its reply must name the id.
pub struct Asked {
    pub id: u64,
    pub message: ControlMessage,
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
    /// A drive's layout record, if it has one.
    Layout(Option<Vec<u8>>),
    Head(Found),
    Deleted(RawDeletion),
    /// `Enabled` or `Suspended`; `None`: versioning was never enabled.
    Versioning(Option<&'static str>),
    Settings(BucketSettings),
    /// A new multipart upload and its server-side encryption headers.
    Upload([u8; 16], Vec<(String, String)>),
    Parts(PartList),
    /// A page of an object's parts, and how many it has.
    ObjectParts(Found, Vec<PartInfo>, usize),
    Status(Box<EngineStatus>),
    Links(Vec<LinkReport>),
    Step(RawStep),
    Revocations(Vec<RawRevocation>),
    /// Bucket usage, and the number of erasure sets that did not report.
    Usage(Vec<BucketReport>, usize),
}

/// An object.
pub struct Found {
    pub info: ObjectInfo,
    /// The version ID, if responses include it.
    pub version: Option<String>,
}

/// The result of a deletion.
#[napi(object)]
pub struct RawDeletion {
    /// A delete marker was created or removed.
    pub is_marker: bool,
    /// The version ID of the new delete marker.
    pub version: Option<String>,
}

/// A revocation that the identities may not have yet.
#[napi(object)]
pub struct RawRevocation {
    /// The hidden bucket that is the signer's record.
    pub bucket: String,
    pub is_deletion: bool,
    /// 16 hex digits.
    pub token: String,
}

/// Why a call failed: a code of `node/engine/errors.ts`, and a text for clients. Empty: the code's own.
#[derive(Clone, Debug)]
pub struct Failure {
    pub code: &'static str,
    pub message: String,
    /// The delete marker that was found instead of an object.
    pub marker: Option<DeleteMarker>,
    pub unavailable_set: Option<u32>,
}

impl Failure {
    pub fn new(code: &'static str, message: String) -> Failure {
        Failure {
            code,
            message,
            marker: None,
            unavailable_set: None,
        }
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Failure {
        let marker = match &error {
            StoreError::Deleted(marker) | StoreError::IsDeleteMarker(marker) => Some(marker.clone()),
            _ => None,
        };
        let unavailable_set = error.unavailable_set();
        let (code, message) = openlake_http::describe(error);
        Failure {
            code,
            message,
            marker,
            unavailable_set,
        }
    }
}

/// A call that has ended.
pub struct Completed {
    pub id: u32,
    pub outcome: Result<Payload, Failure>,
}

/// An unsolicited message of the data plane.
#[napi(object)]
pub struct Notice {
    /// `Log`: a log line. `CoreLost`: a data core died, and only a restart reopens its drives. `Fatal`: no drive is left.
    /// `Replaced`: the node's member was given to another machine.
    #[napi(ts_type = "'Log' | 'CoreLost' | 'Fatal' | 'Replaced'")]
    pub kind: String,
    pub message: String,
}

/// All that JavaScript takes at once.
#[derive(Default)]
pub struct Batch {
    pub messages: Vec<Asked>,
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
    fn ask(&self, id: u64, message: ControlMessage) {
        self.push(|batch| batch.messages.push(Asked { id, message }));
    }
    fn notice(&self, kind: NoticeKind, message: String) {
        let kind = format!("{kind:?}");
        self.push(|batch| batch.notices.push(Notice { kind, message }));
    }
}

/// Completes one call. If it is dropped unfinished, because a core has died, the call fails.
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
    /// Ends the call with a drive's layout record.
    pub fn into_layout_read(self) -> LayoutRead {
        let failure = |message| Failure::new("ServiceUnavailable", message);
        Box::new(move |result| self.finish(result.map(Payload::Layout).map_err(failure)))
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
