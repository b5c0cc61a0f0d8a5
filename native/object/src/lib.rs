//! Objects over erasure sets: the coordinator of the per-key protocol (docs/internals/protocol.md), and what S3 needs of it.
//!
//! It does not distinguish local from remote drives, and knows neither HTTP nor XML. Each folder depends only on those below it:
//!
//! ```text
//!             PUT                                       GET
//!              |                                         |                        ^ bytes
//! store        | Store::put                              | get.rs                 | object_body.rs
//!              v                                         v                        |
//! multipart    |                                         | manifest.rs -> part_reader.rs, only for multipart objects
//!              v                                         |                        |
//! write       put.rs ---------> stage.rs: large bodies   |                        |
//!              v                                         |                        |
//! commit      unconditional.rs or conditional.rs         v                        |
//! read         |                                        locate.rs ---> version.rs -> stripe_reader.rs
//!              v                                         | in doubt: resolve.rs
//! protocol    proposer.rs: prepare, accept               | evaluate.rs: what do the answers prove?
//!              v                                         v
//! set         operation.rs: asks each slot of the key's erasure set, within the deadline
//! ```
//!
//! `admission` chooses where a client's request goes. `cache`, `list`, `bucket` and `cluster` build on reads and writes; `heal` repairs the
//! drives of this node, `rebalance` moves objects between sets, `lifecycle` applies lifecycle rules, and `maintenance` runs these three.
//! `slowness` finds slow members. `link`, above the store, keeps linked buckets and their remotes alike.

#![forbid(unsafe_code)]

mod admission;
mod body;
mod bucket;
mod cache;
mod catalog;
mod cluster;
mod commit;
mod error;
mod heal;
mod lifecycle;
mod link;
mod list;
mod maintenance;
mod metadata;
mod multipart;
mod pacing;
mod protocol;
mod read;
mod rebalance;
mod requester;
mod set;
mod sizing;
mod slowness;
mod store;
mod versions;
mod write;

pub use body::byte_span::ByteSpan;
pub use body::checksum_kind::ChecksumKind;
pub use body::encryption::{AskedEncryption, CustomerKey, NewEncryption};
pub use body::held_memory::HeldMemory;
pub use body::lease::{MemoryLease, Revoked};
pub use body::stored::StoredBytes;
pub use body::stream::{Body, DirectBody, Finish, SpareMemory};
pub use body::wrapping_keys::{KMS_KEY_NOT_FOUND, KeyService, ServiceKey, WantedKey};
pub use bucket::access::ACCESS_SETTINGS;
pub use bucket::listing::BucketQuery;
pub use bucket::quota_ledger::Amount;
pub use bucket::record::BucketState;
pub use bucket::revocation::intents::Revocation;
pub use bucket::settings::BucketSettings;
pub use catalog::{BucketReport, CacheReport, Catalog};
pub use cluster::node_state::NodeState;
pub use cluster::registration::LocalSlot;
pub use commit::call_mark::CallMark;
pub use commit::condition::Condition;
pub use error::{BodyError, DeleteMarker, Pending, StoreError};
pub use heal::options::HealOptions;
pub use heal::status::HealStatus;
pub use lifecycle::daily::Lifecycle;
pub use lifecycle::rules::{Due, Rules as LifecycleRules};
pub use lifecycle::status::{Expired, LifecycleStatus};
pub use link::coordination::node::{LinkCounters, NodeLink, NodeLinks};
pub use link::record::difference::{Difference, DifferenceKind};
pub use link::record::link_status::{LinkState, LinkStatus};
pub use link::record::settings::LinkSettings;
pub use link::record::step::{LinkOperation, Step};
pub use link::service::linked_store::LinkedStore;
pub use link::service::links::Links;
pub use link::service::report::LinkReport;
pub use list::page::{ListPage, ListRow, Listing};
pub use maintenance::drives::LocalDrives;
pub use maintenance::reconciler::Reconciler;
pub use metadata::encryption::{CUSTOMER_ALGORITHM, ENCRYPTION, ENCRYPTION_REPLY_HEADERS, SERVICE_KEY};
pub use metadata::etag::EtagAlgorithm;
pub use metadata::info::{CacheWrite, ObjectInfo, Presence};
pub use metadata::object_lock::{AskedLock, LEGAL_HOLD, LOCK_MODE, LockChange, RETAIN_UNTIL, Retention, RetentionMode, cannot_lock};
pub use metadata::version_id::{NoVersionId, VersionId};
pub use metadata::{INITIATOR, METADATA_BYTES, Metadata, STORAGE_CLASS};
pub use multipart::complete::{MIN_PART_BYTES, check_order as check_part_order, etag_of as etag_of_parts};
pub use multipart::finished::{ExpectedChecksum, must_have as must_have_checksum};
pub use multipart::list_uploads::start_of as start_of_uploads;
pub use multipart::part::{CompletePart, PartInfo, PartList, PartRange};
pub use multipart::part_checksum::{PartChecksum, finished as finished_metadata, named as checksum_of_upload, of_part as checksum_of_part};
pub use multipart::upload::UploadInfo;
pub use openlake_drive::CacheUsage;
pub use openlake_encryption::{DataKey, KeyRing, MasterKey};
pub use openlake_peer::{AddressCredits, CLIENT_KEEPALIVE_TIMEOUT, ClientCredit, ClientRegion};
pub use openlake_peer::{Bearer, Protection};
pub use openlake_qos::User;
pub use openlake_remote::{Mode, Target};
pub use read::rdma::Piece;
pub use rebalance::status::{RebalanceOptions, RebalanceStatus};
pub use requester::account::{Pacing, RequestAccount, UploadLimits, current_user, has_client_gone};
pub use requester::{Requester, Stalls, check_requester, on_behalf_of};
pub use set::bucket_view::{Access, BucketView, CacheLimits, LinkView, RESERVED_BUCKET, SignerView, Versioning};
pub use set::cluster_version::NEWEST_CLUSTER_VERSION;
pub use set::degraded_reads::DegradedReads;
pub use set::placement::place;
pub use set::slot_calls::SlotCalls;
pub use set::slots::{Slots, TouchedListener};
pub use set::slow_members::{SlowCause, SlowEvidence, SlowMember};
pub use sizing::{MemoryShares, choose_cores};
pub use store::change_metadata::MetadataChange;
pub use store::encryption::opens as opens_object;
pub use store::get::PartQuery;
pub use store::granted_shard::{GrantedShard, ShardRefusal, ShardRequest};
pub use store::object_body::ObjectBody;
pub use store::ranges::{MAX_BATCHED_RANGE_BYTES, MAX_RANGE_BATCH_BYTES};
pub use store::read_request::{Purpose, Range, clip};
pub use store::remains::RemainsKind;
pub use store::small_objects::{SMALL_OBJECTS_AT_ONCE, SmallObject};
pub use store::{PutTarget, Store, StoreOptions};
pub use versions::list::{VersionMarker, VersionPage, VersionRow};
pub use versions::removal::Removed;
