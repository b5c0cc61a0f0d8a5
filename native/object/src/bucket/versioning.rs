//! A bucket's versioning state. It is part of the bucket's record, so every request honors it (protocol.md, "Object versioning").

use crate::bucket::buckets::{Buckets, MAX_RACES, record_name, replace_as};
use crate::bucket::cache_limits::require_durable;
use crate::bucket::lookup::live_record;
use crate::bucket::preflight::check_change;
use crate::bucket::record::BucketState;
use crate::bucket::revision::bring_into_force;
use crate::bucket::settings;
use crate::error::StoreError;
use crate::set::bucket_view::{BucketView, Versioning};
use std::rc::Rc;

/// The setting of buckets whose versions can be locked.
pub(crate) const OBJECT_LOCK: &str = "object-lock";

/// Sets the state. When this returns, no write uses the previous one. Versioning can be suspended but never turned off, and with Object
/// Lock not even suspended.
pub(crate) async fn set(buckets: &Rc<Buckets>, name: &str, versioning: Versioning) -> Result<(), StoreError> {
    let mut old = live_record(buckets, name).await?;
    check_change(&buckets.coordinator, &[&record_name(name)]).await?;
    for _ in 0..MAX_RACES {
        let wanted = match (old.view.versioning, versioning) {
            (Versioning::Enabled | Versioning::Suspended, Versioning::Off) => Versioning::Suspended,
            (_, versioning) => versioning,
        };
        // In the loop: the name may belong to another bucket by now.
        if wanted != Versioning::Off {
            require_durable(name, old.view, "versioning")?;
            if old.view.imports() {
                let message = format!("The bucket {name} imports from a remote. Only a link in the mode Backup allows versioning.");
                return Err(StoreError::invalid_state(message));
            }
        }
        // Read after the record, which the setting changes as well: if that comes in between, the record is not replaced.
        if wanted == Versioning::Suspended && settings::read(buckets, name, OBJECT_LOCK).await?.is_some() {
            let message = "An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.";
            return Err(StoreError::invalid_state(message));
        }
        let view = BucketView {
            versioning: wanted,
            ..old.view
        };
        match replace_as(buckets, name, &old, view, BucketState::Live).await {
            Err(StoreError::ConditionalConflict) => old = live_record(buckets, name).await?,
            Err(error) => return Err(error),
            Ok(new) => {
                let applied = bring_into_force(buckets, name, new.view).await;
                return applied.map_err(StoreError::after_a_write);
            }
        }
    }
    Err(StoreError::ConditionalConflict)
}
