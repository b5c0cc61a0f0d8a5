//! The operations that other crates call.

mod bucket_settings;
pub(crate) mod change_metadata;
mod cluster;
mod direct_read;
pub(crate) mod encryption;
mod etag;
mod exists;
mod first_round;
pub(crate) mod get;
pub(crate) mod granted_shard;
mod multipart;
pub(crate) mod object_body;
mod object_lock;
mod object_parts;
pub(crate) mod ranges;
pub(crate) mod read_request;
mod reads;
pub(crate) mod remains;
mod slow_members;
pub(crate) mod small_objects;
mod usage;
mod versions;
mod writes;

use crate::admission::{Intent, destination_of, operation_on};
use crate::body::byte_span::ByteSpan;
use crate::body::held_memory::HeldMemory;
use crate::bucket::buckets::Buckets;
use crate::bucket::quota_check::Quotas;
use crate::catalog::Catalog;
use crate::cluster::node_state::NodeState;
use crate::cluster::registration::LocalSlot;
use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::error::{Pending, StoreError};
use crate::heal::healing::Healing;
use crate::lifecycle::daily::Lifecycle;
use crate::list::page as list;
use crate::list::page::{ListPage, Listing};
use crate::maintenance::drives::LocalDrives;
use crate::maintenance::reconciler::Reconciler;
use crate::metadata::Metadata;
use crate::metadata::info::{CacheWrite, ObjectInfo};
use crate::metadata::version_id::VersionId;
use crate::multipart::sweep::ReplacedUploads;
use crate::multipart::upload::UploadId;
use crate::read::find::find;
use crate::read::locate::Need;
use crate::set::bucket_view::BucketView;
use crate::set::coordinator::{Coordinator, CoordinatorOptions};
use crate::set::destination::Destination;
use crate::set::operation::Operation;
use crate::set::redirect::{across_layouts, following};
use crate::set::slots::Slots;
use crate::sizing::manifest_cache_bytes;
use bytes::Bytes;
use openlake_drive::{Ballot, Drive, Key, Space};
use openlake_io::Runtime;
use openlake_peer::Mesh;
use openlake_qos::Direction;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

/// Longest object key, in bytes.
pub(crate) const MAX_KEY_BYTES: usize = 1024;

/// What a store needs to begin.
#[derive(Clone)]
pub struct StoreOptions {
    pub node: u32,
    pub boot: u32,
    /// How long one operation may take in all, without the time that its body takes.
    pub deadline: Duration,
    /// Memory for the bodies of clients.
    pub body_bytes: usize,
    /// Shared by all cores of the node.
    pub state: Arc<NodeState>,
    /// All slots of this node. `join` registers them.
    pub slots: Vec<LocalSlot>,
    /// The drives that this core owns.
    pub drives: Vec<Drive>,
}

/// What to write.
#[derive(Clone, Debug)]
pub struct PutTarget {
    pub bucket: BucketView,
    pub key: Bytes,
    pub condition: Condition,
}

/// One core's access to the objects of the cluster. Cheap to clone.
#[derive(Clone)]
pub struct Store {
    pub catalog: Rc<Catalog>,
    pub drives: Rc<LocalDrives>,
    pub lifecycle: Rc<Lifecycle>,
    pub reconciler: Rc<Reconciler>,
    pub(crate) coordinator: Rc<Coordinator>,
    pub(crate) buckets: Rc<Buckets>,
    pub(crate) state: Arc<NodeState>,
    /// All slots of this node.
    slots: Rc<[LocalSlot]>,
    pub(crate) quotas: Rc<Quotas>,
}

impl Store {
    /// Over the links of a mesh.
    pub fn new(runtime: &Runtime, mesh: &Mesh, options: StoreOptions) -> Store {
        Store::over(runtime, Rc::new(mesh.clone()), options)
    }
    /// Over any way to the slots; tests and the simulation bring their own.
    pub fn over(runtime: &Runtime, slots: Rc<dyn Slots>, options: StoreOptions) -> Store {
        let state = options.state;
        let (fences, table) = (state.fences.clone(), state.buckets.clone());
        slots.on_touched(Box::new(move |name, id, revision| {
            fences.learn(id, revision);
            // Of a row that is in doubt, nothing else counts.
            table.touch(name, BucketView::without_settings(id, revision));
        }));
        let coordinator = Coordinator::new(
            runtime,
            slots,
            CoordinatorOptions {
                node: options.node,
                boot: options.boot,
                deadline: options.deadline,
                body_bytes: options.body_bytes,
                manifest_bytes: manifest_cache_bytes(options.body_bytes),
                ballots: state.ballots.clone(),
                keys: state.keys.clone(),
                cluster_version: state.cluster_version.clone(),
                slow_members: state.slowness.members.clone(),
            },
        );
        state.slowness.add_core(&coordinator);
        let latency = state.client_latency.clone();
        latency.add_core(coordinator.client_latency.clone());
        coordinator.slots.report_latency(Box::new(move || latency.counts()));
        let buckets = Buckets::new(&coordinator, state.buckets.clone(), state.fences.clone(), state.revocations.clone());
        let revisions: Weak<Buckets> = Rc::downgrade(&buckets);
        coordinator.set_buckets(revisions);
        let healing = Healing::new(&coordinator, &state, options.drives);
        let quotas = Quotas::new(&buckets, state.quotas.clone(), usage::UPLOAD_COUNTERS);
        Store {
            catalog: Rc::new(Catalog {
                buckets: buckets.clone(),
                quotas: quotas.clone(),
                state: state.clone(),
            }),
            drives: Rc::new(LocalDrives::new(&healing, &state)),
            lifecycle: Rc::new(Lifecycle::new(&healing, &buckets)),
            reconciler: Rc::new(Reconciler {
                healing,
                buckets: buckets.clone(),
                state: state.clone(),
                replaced_uploads: ReplacedUploads::default(),
            }),
            slots: options.slots.into(),
            quotas,
            state,
            coordinator,
            buckets,
        }
    }
    pub(crate) async fn operation(&self, bucket: BucketView, key: &Bytes, intent: Intent) -> Result<Rc<Operation>, StoreError> {
        operation_on(&self.coordinator, object_key(bucket, key), bucket.terms(), intent).await
    }
    /// An upload in the presumed home of its object.
    pub(crate) async fn upload<'request>(
        &'request self,
        bucket: BucketView,
        object: &'request Bytes,
        upload: [u8; 16],
        intent: Intent,
    ) -> Result<UploadId<'request>, StoreError> {
        let destination = destination_of(&self.coordinator, &object_key(bucket, object), bucket.terms(), intent).await?;
        Ok(self.upload_at(destination, bucket, object, upload))
    }
    fn upload_at<'request>(
        &'request self,
        destination: Destination,
        bucket: BucketView,
        object: &'request Bytes,
        upload: [u8; 16],
    ) -> UploadId<'request> {
        UploadId {
            coordinator: &self.coordinator,
            destination,
            bucket: bucket.id,
            terms: Some(bucket.terms()),
            object,
            upload,
            versioning: bucket.versioning,
        }
    }
    /// The live bucket of a name.
    pub fn bucket<'a>(&'a self, name: &'a str) -> Pending<'a, BucketView> {
        Box::pin(async move { self.buckets.find(name).await })
    }
    /// An object without its body. In a cache bucket this is a lookup, which is counted and pins the object.
    pub fn head<'a>(&'a self, bucket: BucketView, key: &'a Bytes, version: Option<VersionId>) -> Pending<'a, ObjectInfo> {
        self.find_head(bucket, key, version, Need::Head)
    }
    /// The same without any effect on a cache: for a decision about a request, which may yet be refused.
    pub fn peek<'a>(&'a self, bucket: BucketView, key: &'a Bytes, version: Option<VersionId>) -> Pending<'a, ObjectInfo> {
        self.find_head(bucket, key, version, Need::Peek)
    }
    fn find_head<'a>(&'a self, bucket: BucketView, key: &'a Bytes, version: Option<VersionId>, need: Need) -> Pending<'a, ObjectInfo> {
        Box::pin(async move {
            let found = following(async || find(&self.operation(bucket, key, Intent::Read).await?, version, need).await).await;
            found.map(|(_, located)| ObjectInfo::of(&located.head))
        })
    }
    /// An object without its body, and the range of its part. A plain object is its own part 1.
    pub fn part_span<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        version: Option<VersionId>,
        part: get::PartQuery,
    ) -> Pending<'a, (ObjectInfo, Option<ByteSpan>)> {
        Box::pin(async move {
            let (head, span) = following(async || {
                let operation = self.operation(bucket, key, Intent::Read).await?;
                get::part_span(&operation, version, part)
                    .await
                    .map_err(|error| operation.target().read_error(error))
            })
            .await?;
            Ok((ObjectInfo::of(&head), span))
        })
    }
    /// Waits for memory for a body that the caller buffers entirely.
    pub fn hold_memory(&self, bytes: u64) -> Pending<'_, HeldMemory> {
        Box::pin(async move { self.coordinator.admit(Direction::Upload, bytes).await.map(HeldMemory::new) })
    }
    /// Whether `bytes` of that memory could be used to read ahead: no body waits, and enough would remain for what bodies need.
    pub fn has_spare_memory(&self, bytes: usize) -> bool {
        self.coordinator.body_budget.take(bytes).is_some()
    }
    /// A page of keys.
    pub fn list(&self, bucket: BucketView, listing: Listing) -> Pending<'_, ListPage> {
        Box::pin(async move { across_layouts(&self.coordinator, async || list::list(&self.coordinator, bucket, &listing).await).await })
    }
}

pub(crate) fn object_key(bucket: BucketView, key: &Bytes) -> Key {
    Key::new(bucket.id, Space::Object, key.clone())
}

fn check_key(key: &Bytes) -> Result<(), StoreError> {
    if (1..=MAX_KEY_BYTES).contains(&key.len()) {
        return Ok(());
    }
    Err(StoreError::Invalid(format!(
        "key of {} bytes: must have 1 to {MAX_KEY_BYTES}",
        key.len()
    )))
}

fn info_of_label(label: &Label, size: u64, origin: Ballot, version_id: VersionId, cache_write: Option<CacheWrite>) -> ObjectInfo {
    ObjectInfo {
        size,
        etag: label.etag,
        etag_parts: label.etag_parts,
        last_modified_ms: origin.time_ms(),
        metadata: Metadata::decode(&label.metadata),
        version: origin,
        version_id,
        cache_write,
    }
}
