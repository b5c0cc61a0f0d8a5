//! Administers buckets: creates, lists, configures and deletes them, and reports their usage.

use crate::bucket::buckets::{self, Buckets};
use crate::bucket::listing::{BucketQuery, list_live};
use crate::bucket::quota_check::Quotas;
use crate::bucket::quota_ledger::Amount;
use crate::bucket::revocation::intents::Revocation;
use crate::bucket::settings::{self, BucketSettings};
use crate::bucket::{cache_limits, cache_usage, creation, delete, object_lock, revocation, usage, versioning};
use crate::cluster::node_state::NodeState;
use crate::commit::condition::Condition;
use crate::error::Pending;
use crate::set::bucket_view::{BucketView, CacheLimits, Versioning};
use crate::set::redirect::across_layouts;
use bytes::Bytes;
use futures_util::future::{join, join_all};
use openlake_drive::{BucketUsage, CacheUsage};
use std::rc::Rc;
use std::sync::Arc;

/// Buckets whose quotas are read at a time.
const AT_ONCE: usize = 64;

/// A bucket's usage, at most half a minute ago, and its quota.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketReport {
    pub name: String,
    pub usage: BucketUsage,
    /// [`u64::MAX`]: no limit.
    pub quota: Amount,
    /// Set for a cache bucket.
    pub cache: Option<CacheReport>,
}

/// The limits of a cache bucket, and its usage now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CacheReport {
    pub limits: CacheLimits,
    pub usage: CacheUsage,
    /// Drives that did not answer, and are missing from `usage`.
    pub unavailable_drives: u32,
}

pub struct Catalog {
    pub(crate) buckets: Rc<Buckets>,
    pub(crate) quotas: Rc<Quotas>,
    pub(crate) state: Arc<NodeState>,
}

impl Catalog {
    /// Creates a bucket. `PreconditionFailed`: it exists.
    pub fn create_bucket<'a>(&'a self, name: &'a str) -> Pending<'a, BucketView> {
        Box::pin(async move { buckets::create(&self.buckets, name).await })
    }
    /// Live buckets in order: name, view, time of creation in ms.
    pub fn list_buckets<'a>(&'a self, query: &'a BucketQuery) -> Pending<'a, Vec<(String, BucketView, u64)>> {
        Box::pin(async move {
            let live = across_layouts(&self.buckets.coordinator, async || list_live(&self.buckets, query).await).await?;
            Ok(live
                .into_iter()
                .map(|(name, record)| (name, record.view, record.created_ms))
                .collect())
        })
    }
    /// Deletes a bucket if it is empty, so that no write slips in meanwhile (protocol.md, "Buckets"). `Ok(false)`: not empty.
    pub fn delete_bucket<'a>(&'a self, name: &'a str) -> Pending<'a, bool> {
        Box::pin(async move { delete::delete(&self.buckets, name).await })
    }
    /// Creates a cache bucket. `PreconditionFailed`: a bucket of either kind has the name.
    pub fn create_cache_bucket<'a>(&'a self, name: &'a str, limits: CacheLimits) -> Pending<'a, BucketView> {
        Box::pin(cache_limits::create(&self.buckets, name, limits, None))
    }
    /// Creates a bucket of either kind whose record has a token until [`Catalog::end_creation`]. `PreconditionFailed`: the name is taken.
    pub fn begin_creation<'a>(&'a self, name: &'a str, cache: Option<CacheLimits>, token: &'a str) -> Pending<'a, BucketView> {
        Box::pin(creation::begin(&self.buckets, name, cache, token))
    }
    /// Whether a bucket has this creation token.
    pub fn has_creation_token<'a>(&'a self, name: &'a str, token: &'a str) -> Pending<'a, bool> {
        Box::pin(async move { Ok(creation::find(&self.buckets, name, token).await?.is_some()) })
    }
    /// Gives a bucket a setting, unless it has that already. False: it does not have this creation token.
    pub fn add_creation_setting<'a>(&'a self, bucket: &'a str, token: &'a str, name: &'a str, text: Bytes) -> Pending<'a, bool> {
        Box::pin(creation::add_setting(&self.buckets, bucket, token, name, text))
    }
    /// Removes this creation token of a bucket, or any if none is given.
    pub fn end_creation<'a>(&'a self, name: &'a str, token: Option<&'a str>) -> Pending<'a, ()> {
        Box::pin(creation::end(&self.buckets, name, token))
    }
    /// Replaces the limits of a cache bucket. `InvalidBucketState`: the bucket is durable.
    pub fn resize_cache<'a>(&'a self, name: &'a str, limits: CacheLimits) -> Pending<'a, ()> {
        Box::pin(cache_limits::resize(&self.buckets, name, limits))
    }
    /// The name under which this node last saw a bucket id.
    pub fn bucket_name(&self, id: u64) -> Option<String> {
        self.buckets.table.name_of(id)
    }
    /// Enables or suspends versioning. Applied on every node when this returns.
    pub fn set_versioning<'a>(&'a self, bucket: &'a str, versioning: Versioning) -> Pending<'a, ()> {
        Box::pin(async move { versioning::set(&self.buckets, bucket, versioning).await })
    }
    /// Enables Object Lock permanently, with the default retention of this text (see `bucket/object_lock.rs`). `InvalidBucketState`:
    /// versioning is not enabled.
    pub fn write_object_lock<'a>(&'a self, bucket: &'a str, text: Bytes) -> Pending<'a, ()> {
        Box::pin(async move { object_lock::write(&self.buckets, bucket, text).await })
    }
    /// The applied value of a bucket's setting; `None`: there is none.
    pub fn read_bucket_settings<'a>(&'a self, bucket: &'a str, name: &'a str) -> Pending<'a, Option<BucketSettings>> {
        Box::pin(async move { settings::read(&self.buckets, bucket, name).await })
    }
    /// The same, but fails while a change of it is half done and cannot be finished. These reads are linearizable.
    pub fn read_applied_bucket_settings<'a>(&'a self, bucket: &'a str, name: &'a str) -> Pending<'a, Option<BucketSettings>> {
        Box::pin(async move { settings::read_applied(&self.buckets, bucket, name).await })
    }
    /// Replaces a setting, or removes it if there is no text; applied on every node when this returns. `condition` refers to the setting.
    pub fn write_bucket_settings<'a>(
        &'a self,
        bucket: &'a str,
        name: &'a str,
        text: Option<Bytes>,
        condition: Condition,
    ) -> Pending<'a, ()> {
        Box::pin(async move { settings::write(&self.buckets, bucket, name, text, &condition).await })
    }
    /// Makes every reachable node refuse the signer whose record is this bucket, also while a set is down. False: nothing was stored.
    pub fn revoke_signer<'a>(&'a self, bucket: &'a str, is_deletion: bool) -> Pending<'a, bool> {
        Box::pin(revocation::revoke(&self.buckets, bucket, is_deletion))
    }
    /// Those of these revocations that are not complete. Without `is_forced`, the drives are asked only if this node expects one.
    pub fn list_revocations(&self, is_forced: bool) -> Pending<'_, Vec<Revocation>> {
        Box::pin(async move { Ok(revocation::pending(&self.buckets, is_forced).await) })
    }
    /// Ends a revocation whose change of the identities is enforced.
    pub fn complete_revocation(&self, token: u64) -> Pending<'_, ()> {
        Box::pin(revocation::complete(&self.buckets, token))
    }
    /// Reports of all buckets, and the number of erasure sets that are missing because none of their drives reported.
    pub fn report_buckets(&self) -> Pending<'_, (Vec<BucketReport>, usize)> {
        Box::pin(async move {
            let buckets = self.list_buckets(&BucketQuery::ALL).await?;
            let named = buckets.into_iter().map(|(name, view, _)| (name, view));
            Ok(self.report(named.collect()).await)
        })
    }
    /// The same of one bucket.
    pub fn report_bucket<'a>(&'a self, bucket: &'a str) -> Pending<'a, (Vec<BucketReport>, usize)> {
        Box::pin(async move {
            let view = self.buckets.find(bucket).await?;
            Ok(self.report(vec![(bucket.to_owned(), view)]).await)
        })
    }
    async fn report(&self, buckets: Vec<(String, BucketView)>) -> (Vec<BucketReport>, usize) {
        let caches: Vec<u64> = buckets.iter().filter_map(|(_, view)| view.cache.map(|_| view.id)).collect();
        let durable = usage::recent(&self.buckets.coordinator, &self.state.usage);
        let (used, cached) = join(durable, cache_usage::sum(&self.buckets.coordinator, &caches)).await;
        let mut reports = Vec::with_capacity(buckets.len());
        for some in buckets.chunks(AT_ONCE) {
            let quotas = join_all(some.iter().map(|(name, view)| self.quotas.quota_of(*view, Some(name)))).await;
            for ((name, view), quota) in some.iter().zip(quotas) {
                let cache = view.cache.map(|limits| CacheReport {
                    limits,
                    usage: cached.buckets.get(&view.id).copied().unwrap_or_default(),
                    unavailable_drives: cached.unavailable_drives,
                });
                let mut usage = used.of(view.id);
                if let Some(cache) = cache {
                    (usage.objects, usage.bytes) = (cache.usage.objects, cache.usage.bytes);
                }
                let name = name.clone();
                reports.push(BucketReport { name, usage, quota, cache });
            }
        }
        (reports, used.missing_sets)
    }
}
