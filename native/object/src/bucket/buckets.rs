//! Reads and writes the records of buckets (protocol.md, "Buckets"). They are stored in the reserved bucket and are changed only by
//! conditional writes.

use crate::bucket::copies::read::read_head;
use crate::bucket::copies::write::update_copies;
use crate::bucket::preflight::check_records;
use crate::bucket::record::{BucketRecord, BucketState, describe, parse};
use crate::bucket::reserved::at_home;
use crate::bucket::revocation::progress::Progress;
use crate::bucket::table::{BucketTable, CoreTable};
use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::error::StoreError;
use crate::set::bucket_view::{BucketView, CacheLimits};
use crate::set::coordinator::Coordinator;
use crate::write::put::put_payload;
use bytes::Bytes;
use futures_channel::oneshot;
use openlake_drive::{ADDITION_MARK, Ballot};
use openlake_peer::Fences;
use std::cell::RefCell;
use std::collections::{HashMap, HashSet, VecDeque};
use std::rc::Rc;
use std::sync::Arc;

/// Who waits for the record of which bucket.
type Reads = RefCell<HashMap<String, Vec<oneshot::Sender<Result<BucketRecord, StoreError>>>>>;

/// By name and then by bucket, so that a lookup needs no owned key; each with the view under which it was read (`settings_cache.rs`).
type SettingsCache = RefCell<foldhash::HashMap<&'static str, foldhash::HashMap<String, (BucketView, Option<Rc<str>>)>>>;

/// One core's access to buckets. The table is shared by all cores of the node.
pub(crate) struct Buckets {
    pub coordinator: Rc<Coordinator>,
    /// The names in `reads` that no task is reading yet, the oldest first.
    pub queued_reads: RefCell<VecDeque<String>>,
    pub table: CoreTable,
    pub reads: Reads,
    pub settings_cache: SettingsCache,
    /// The records of settings that a task of this core keeps trying to bring into force.
    pub unfinished: RefCell<HashSet<String>>,
    pub fences: Arc<Fences>,
    pub revocations: Arc<Progress>,
}

impl Buckets {
    pub fn new(coordinator: &Rc<Coordinator>, table: Arc<BucketTable>, fences: Arc<Fences>, revocations: Arc<Progress>) -> Rc<Buckets> {
        Rc::new(Buckets {
            coordinator: coordinator.clone(),
            queued_reads: RefCell::default(),
            table: CoreTable::new(table),
            reads: Reads::default(),
            settings_cache: SettingsCache::default(),
            unfinished: RefCell::default(),
            fences,
            revocations,
        })
    }
    /// Updates the node's table and fences by a record that was read or written.
    pub fn learn(&self, name: &str, record: &BucketRecord) {
        self.fences.learn(record.view.id, record.view.revision);
        self.table.learn(name, record.view, record.state);
    }
}

pub(crate) const PREFIX: &str = "bucket/";

/// The hidden buckets that hold the identities. Their number is bounded, and a revocation on a full store may have to create one.
const IDENTITIES: &str = ".openlake.identities";

/// How often a change of a bucket's record begins again because another one was first.
pub(crate) const MAX_RACES: u32 = 16;

/// The name of a bucket's record in the reserved bucket.
pub(crate) fn record_name(bucket: &str) -> String {
    format!("{PREFIX}{bucket}")
}

/// Reads a bucket's record by quorum.
pub(crate) async fn read_record(buckets: &Rc<Buckets>, name: &str) -> Result<BucketRecord, StoreError> {
    match read_head(&buckets.coordinator, &record_name(name)).await {
        Ok(head) => {
            let record = parse(name, &head)?;
            buckets.learn(name, &record);
            Ok(record)
        }
        Err(StoreError::NoSuchKey) => {
            buckets.table.doubt(name);
            Err(StoreError::NoSuchBucket)
        }
        Err(error) => Err(error),
    }
}

/// Writes a bucket's record under a condition. The result has a new revision and ETag.
async fn write_record(
    buckets: &Rc<Buckets>,
    name: &str,
    mut record: BucketRecord,
    condition: &Condition,
) -> Result<BucketRecord, StoreError> {
    let etag = buckets.coordinator.new_write_id().0;
    let mut metadata = describe(&record);
    if *condition == Condition::Absent && !name.starts_with(IDENTITIES) {
        metadata.pairs.push(("space".to_owned(), ADDITION_MARK.to_owned()));
    }
    let label = Label {
        etag,
        metadata: metadata.encode(),
        ..Label::default()
    };
    let revision = at_home(&buckets.coordinator, &record_name(name), async |operation| {
        put_payload(operation, buckets.coordinator.new_write_id(), &Bytes::new(), &label, condition).await
    })
    .await?;
    // Before any node learns the revision: it refuses older ones, also while only the copies can be read.
    let copied = update_copies(&buckets.coordinator, &record_name(name)).await;
    copied.map_err(StoreError::after_a_write)?;
    (record.view.revision, record.etag) = (revision, etag);
    buckets.learn(name, &record);
    Ok(record)
}

/// Creates a durable bucket; `PreconditionFailed` if the name is taken.
pub(crate) async fn create(buckets: &Rc<Buckets>, name: &str) -> Result<BucketView, StoreError> {
    create_as(buckets, name, None, None).await
}

/// The same for either kind of bucket. One write decides the kind, so a cache is never seen as a durable bucket.
pub(crate) async fn create_as(
    buckets: &Rc<Buckets>,
    name: &str,
    cache: Option<CacheLimits>,
    creation_token: Option<String>,
) -> Result<BucketView, StoreError> {
    let coordinator = &buckets.coordinator;
    if let Err(error) = check_records(coordinator, &[&record_name(name)]).await {
        return Err(read_record(buckets, name).await.map_or(error, |_| StoreError::PreconditionFailed));
    }
    let id = coordinator.runtime.random_u64().max(1);
    let view = BucketView {
        cache,
        ..BucketView::without_settings(id, Ballot::ZERO)
    };
    let record = BucketRecord {
        view,
        state: BucketState::Live,
        created_ms: coordinator.wall_ms(),
        creation_token,
        etag: [0; 16],
    };
    match write_record(buckets, name, record, &Condition::Absent).await {
        Err(StoreError::PreconditionFailed) => {
            // An earlier try may have ended before it wrote the copies.
            let copied = update_copies(coordinator, &record_name(name)).await;
            copied
                .map_err(StoreError::before_any_write)
                .and(Err(StoreError::PreconditionFailed))
        }
        written => written.map(|record| record.view),
    }
}

/// Writes the record in the place of `old`. `ConditionalConflict`: another change was first.
pub(crate) async fn replace(buckets: &Rc<Buckets>, name: &str, old: &BucketRecord, state: BucketState) -> Result<BucketRecord, StoreError> {
    replace_as(buckets, name, old, old.view, state).await
}

/// The same with another view; its revision does not count.
pub(crate) async fn replace_as(
    buckets: &Rc<Buckets>,
    name: &str,
    old: &BucketRecord,
    view: BucketView,
    state: BucketState,
) -> Result<BucketRecord, StoreError> {
    rewrite(
        buckets,
        name,
        BucketRecord {
            view,
            state,
            ..old.clone()
        },
    )
    .await
}

/// The same with any changes of a record that was read. It must still have that one's ETag.
pub(crate) async fn rewrite(buckets: &Rc<Buckets>, name: &str, changed: BucketRecord) -> Result<BucketRecord, StoreError> {
    let condition = Condition::Matches {
        etag: changed.etag,
        parts: 0,
    };
    write_record(buckets, name, changed, &condition).await.map_err(raced)
}

/// Another change of the same record came first.
pub(crate) fn raced(error: StoreError) -> StoreError {
    if error == StoreError::PreconditionFailed {
        StoreError::ConditionalConflict
    } else {
        error
    }
}
