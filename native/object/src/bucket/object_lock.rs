//! The bucket setting `object-lock`. Once it exists, versions can be locked, and versioning can no longer be suspended.
//!
//! ```text
//! enabled
//! default GOVERNANCE 30 days       COMPLIANCE, years: for versions that bring no retention. Without this line they get none
//! ```

use crate::bucket::buckets::Buckets;
use crate::bucket::cache_limits::require_durable;
use crate::bucket::lookup::live_record;
use crate::bucket::settings;
use crate::bucket::versioning::{self, OBJECT_LOCK};
use crate::commit::condition::Condition;
use crate::error::{BodyError, StoreError};
use crate::metadata::object_lock::{Retention, RetentionMode};
use crate::set::bucket_view::Versioning;
use bytes::Bytes;
use openlake_io::{line_format, utc_date};
use std::rc::Rc;

const DAY_MS: u64 = 24 * 3600 * 1000;

/// Writes the setting. The bucket must keep versions.
pub(crate) async fn write(buckets: &Rc<Buckets>, bucket: &str, text: Bytes) -> Result<(), StoreError> {
    let view = live_record(buckets, bucket).await?.view;
    require_durable(bucket, view, "Object Lock")?;
    if view.versioning != Versioning::Enabled {
        let message = "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration";
        return Err(StoreError::Body(BodyError::new("InvalidBucketState", message)));
    }
    settings::write(buckets, bucket, OBJECT_LOCK, Some(text), &Condition::None).await?;
    // Versioning may have been suspended just before the setting was there. From here on that is refused.
    let enabled = match live_record(buckets, bucket).await {
        Ok(record) if record.view.versioning == Versioning::Enabled => Ok(()),
        Ok(_) => versioning::set(buckets, bucket, Versioning::Enabled).await,
        Err(error) => Err(error),
    };
    enabled.map_err(StoreError::after_a_write)
}

/// The retention of a version that is written at this time and brings none.
pub(crate) fn default_retention(text: &str, now_ms: u64) -> Result<Option<Retention>, StoreError> {
    let Some(line) = line_format::get(text, "default") else {
        return Ok(None);
    };
    let retention = || {
        let mut words = line.split(' ');
        let mode = RetentionMode::from_name(words.next()?)?;
        let count = words.next()?.parse::<u32>().ok()?;
        let until_ms = match words.next()? {
            "days" => now_ms + u64::from(count) * DAY_MS,
            "years" => utc_date::years_later(now_ms, count.into()),
            _ => return None,
        };
        Some(Retention { mode, until_ms })
    };
    // Without it the version would be unprotected.
    let unreadable = || StoreError::Unavailable(format!("the default retention of the bucket cannot be read: {line:?}"));
    retention().map(Some).ok_or_else(unreadable)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_counts_from_now() {
        let now_ms = utc_date::parse("2028-02-29T10:00:00Z").expect("date");
        let until = |text: &str| {
            let retention = default_retention(text, now_ms);
            retention.map(|found| found.map(|found| (found.mode.name(), utc_date::format(found.until_ms))))
        };
        assert_eq!(until("enabled\n"), Ok(None));
        let days = until("enabled\ndefault GOVERNANCE 2 days\n");
        assert_eq!(days, Ok(Some(("GOVERNANCE", "2028-03-02T10:00:00.000Z".to_owned()))));
        let years = until("enabled\ndefault COMPLIANCE 1 years\n");
        assert_eq!(years, Ok(Some(("COMPLIANCE", "2029-03-01T10:00:00.000Z".to_owned()))));
        for text in ["default GOVERNANCE 2 weeks", "default STRICT 2 days", "default GOVERNANCE"] {
            assert!(matches!(until(text), Err(StoreError::Unavailable(_))), "{text}");
        }
    }
}
