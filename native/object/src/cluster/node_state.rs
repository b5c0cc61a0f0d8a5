//! State that all cores of a node share: ballots, known buckets, and the progress of joining.

use crate::bucket::quota_ledger::QuotaLedger;
use crate::bucket::revocation::progress::Progress;
use crate::bucket::table::BucketTable;
use crate::bucket::usage::LastUsage;
use crate::read::span_workers::SpanWorkers;
use crate::set::ballots::Ballots;
use crate::set::client_latency::NodeLatency;
use crate::set::cluster_version::RecordedVersion;
use crate::slowness::service::Slowness;
use openlake_encryption::KeyRing;
use openlake_peer::{Clock, Fences};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

/// One for each node, made before the first [`crate::Store`].
#[derive(Debug)]
pub struct NodeState {
    pub(crate) ballots: Arc<Ballots>,
    pub(crate) fences: Arc<Fences>,
    pub(crate) buckets: Arc<BucketTable>,
    pub(crate) revocations: Arc<Progress>,
    pub(crate) usage: Arc<LastUsage>,
    pub(crate) quotas: Arc<QuotaLedger>,
    pub(crate) keys: Arc<KeyRing>,
    pub(crate) cluster_version: Arc<RecordedVersion>,
    pub(crate) client_latency: Arc<NodeLatency>,
    pub(crate) span_workers: Arc<SpanWorkers>,
    pub(crate) slowness: Arc<Slowness>,
    /// One of the cores is reloading the records of buckets.
    pub(crate) is_reloading: AtomicBool,
    join_status: Mutex<String>,
}

impl NodeState {
    /// With the clock and fences that the node's meshes use too.
    pub fn new(clock: Arc<Clock>, fences: Arc<Fences>) -> Arc<NodeState> {
        Arc::new(NodeState {
            ballots: Arc::new(Ballots::new(clock)),
            fences,
            buckets: Arc::default(),
            revocations: Arc::default(),
            usage: Arc::default(),
            quotas: Arc::default(),
            keys: Arc::default(),
            cluster_version: Arc::default(),
            client_latency: Arc::default(),
            span_workers: Arc::default(),
            slowness: Arc::default(),
            is_reloading: AtomicBool::new(false),
            join_status: Mutex::new("not started".to_owned()),
        })
    }
    /// The master keys of the cluster, which encrypt objects. None at first.
    pub fn keys(&self) -> &KeyRing {
        &self.keys
    }
    /// How far joining the cluster has come, for people.
    pub fn join_status(&self) -> String {
        self.join_status.lock().unwrap_or_else(|poisoned| poisoned.into_inner()).clone()
    }
    pub(crate) fn set_join_status(&self, text: String) {
        *self.join_status.lock().unwrap_or_else(|poisoned| poisoned.into_inner()) = text;
    }
}
