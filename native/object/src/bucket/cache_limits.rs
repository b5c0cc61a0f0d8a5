//! Creates and resizes cache buckets, and refuses the features that they cannot have. The limits are part of the bucket's record.

use crate::bucket::buckets::{Buckets, MAX_RACES, create_as, read_record, record_name, replace_as};
use crate::bucket::lookup::live_record;
use crate::bucket::preflight::check_change;
use crate::bucket::record::BucketState;
use crate::bucket::revision::bring_into_force;
use crate::cache::lookup::deliver_limits;
use crate::error::StoreError;
use crate::set::bucket_view::{BucketView, CacheLimits};
use openlake_drive::Drive;
use openlake_peer::SlotId;
use std::rc::Rc;

/// The settings that a cache bucket cannot have, and the names of their features.
const DURABLE_SETTINGS: [(&str, &str); 3] = [
    ("quota", "a quota"),
    ("lifecycle", "lifecycle rules"),
    ("etag", "an ETag configuration"),
];

/// Creates a cache bucket; `PreconditionFailed` if the name is taken.
pub(crate) async fn create(
    buckets: &Rc<Buckets>,
    name: &str,
    limits: CacheLimits,
    creation_token: Option<String>,
) -> Result<BucketView, StoreError> {
    let view = create_as(buckets, name, Some(limits), creation_token).await?;
    // Only so that every node can name the bucket in the metrics of its drives.
    let _ = bring_into_force(buckets, name, view).await;
    // A drive keeps a part of its daily write limit for each bucket that it knows.
    deliver_limits(&buckets.coordinator, view, |_| true).await;
    Ok(view)
}

/// Replaces the limits. When this returns, no request uses the previous ones, nor does any drive that answers.
pub(crate) async fn resize(buckets: &Rc<Buckets>, name: &str, limits: CacheLimits) -> Result<(), StoreError> {
    for _ in 0..MAX_RACES {
        let old = live_record(buckets, name).await?;
        if old.view.cache.is_none() {
            return Err(StoreError::invalid_state(format!(
                "The bucket {name} is durable, and cannot become a cache bucket."
            )));
        }
        check_change(&buckets.coordinator, &[&record_name(name)]).await?;
        let view = BucketView {
            cache: Some(limits),
            ..old.view
        };
        match replace_as(buckets, name, &old, view, BucketState::Live).await {
            Err(StoreError::ConditionalConflict) => {}
            Err(error) => return Err(error),
            Ok(new) => {
                let applied = bring_into_force(buckets, name, new.view).await;
                deliver_limits(&buckets.coordinator, new.view, |_| true).await;
                return applied.map_err(StoreError::after_a_write);
            }
        }
    }
    Err(StoreError::ConditionalConflict)
}

/// Brings a drive up to date with the buckets that it knows: it may have missed a resize or a deletion, and no client may ever tell it.
pub(crate) async fn refresh(buckets: &Rc<Buckets>, drive: &Drive, slot: SlotId) {
    for id in drive.cache_bucket_ids() {
        let Some(name) = buckets.table.name_of(id) else {
            if buckets.table.is_replaced(id) {
                drive.forget_cache_bucket(id).await;
            }
            continue;
        };
        // The admission that delivers the limits renews a stale view.
        let view = match buckets.table.fresh(&name).filter(|view| view.id == id) {
            Some(view) => Ok(view),
            None => read_record(buckets, &name).await.map(|record| record.view),
        };
        match view {
            Ok(view) if view.id == id => deliver_limits(&buckets.coordinator, view, |other| other == slot).await,
            Ok(_) | Err(StoreError::NoSuchBucket) => drive.forget_cache_bucket(id).await,
            Err(_) => {}
        }
    }
}

/// Fails for a cache bucket, and names the feature that it cannot have.
pub(crate) fn require_durable(name: &str, view: BucketView, feature: &str) -> Result<(), StoreError> {
    match view.cache {
        Some(_) => Err(StoreError::invalid_state(format!(
            "The bucket {name} is a cache bucket, and cannot have {feature}."
        ))),
        None => Ok(()),
    }
}

/// Fails if the bucket is a cache, and the setting is only for durable buckets.
pub(crate) fn check_setting(name: &str, view: BucketView, setting: &str) -> Result<(), StoreError> {
    let durable = DURABLE_SETTINGS.iter().find(|(known, _)| *known == setting);
    durable.map_or(Ok(()), |(_, feature)| require_durable(name, view, feature))
}
