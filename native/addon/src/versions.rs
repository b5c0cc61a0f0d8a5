//! The store operations for versioning and Object Lock.

use crate::primitives::{ListQuery, ObjectPlace, Outcome, delete_object};
use crate::queue::{Failure, Payload, RawDeletion};
use crate::version_page::pack_versions;
use napi_derive::napi;
use openlake_node::Serving;
use openlake_object::{Condition, LockChange, RemainsKind, Retention, RetentionMode, StoreError, VersionId, VersionMarker, Versioning};

/// `Enabled`, `Suspended`, or nothing for an unversioned bucket.
pub async fn read_versioning(serving: Serving, bucket: String) -> Outcome {
    let bucket = serving.storage.bucket(&bucket).await?;
    Ok(Payload::Versioning(match bucket.versioning {
        Versioning::Off => None,
        Versioning::Enabled => Some("Enabled"),
        Versioning::Suspended => Some("Suspended"),
    }))
}

/// Enables or suspends versioning.
pub async fn write_versioning(serving: Serving, bucket: String, is_enabled: bool) -> Outcome {
    let versioning = if is_enabled { Versioning::Enabled } else { Versioning::Suspended };
    serving.storage.set_versioning(&bucket, versioning).await?;
    Ok(Payload::Nothing)
}

/// Removes one version of an object permanently.
pub async fn delete_version(serving: Serving, place: ObjectPlace, bypasses_governance: bool) -> Outcome {
    let bucket = serving.storage.bucket(&place.bucket).await?;
    let version = place.version.unwrap_or(VersionId::Null);
    // In an unversioned bucket, `null` is the object itself.
    if (bucket.versioning, version) == (Versioning::Off, VersionId::Null) {
        return delete_object(serving, place.bucket, place.key, Condition::None).await;
    }
    let removed = serving
        .storage
        .delete_version(bucket, &place.key, version, bypasses_governance)
        .await?;
    Ok(Payload::Deleted(RawDeletion {
        is_marker: removed.is_some_and(|removed| removed.was_marker),
        version: None,
    }))
}

/// One packed page of versions. `version`: the one of the key `after` that the last page ended with.
pub async fn list_versions(serving: Serving, ListQuery { bucket, listing }: ListQuery, version: Option<VersionId>) -> Outcome {
    let bucket = serving.storage.bucket(&bucket).await?;
    let after = VersionMarker {
        key: listing.after,
        version,
    };
    let names = (&listing.prefix, &listing.delimiter[..]);
    let page = serving.storage.list_versions(bucket, names, &after, listing.limit).await?;
    Ok(Payload::Page(pack_versions(page)))
}

/// One packed page of what is left of a lost set. The query's prefix and delimiter are ignored.
pub async fn list_remains(serving: Serving, ListQuery { bucket, listing }: ListQuery, set: u32, kind: String) -> Outcome {
    let kind = match kind.as_str() {
        "current" => RemainsKind::Current,
        "noncurrent" => RemainsKind::Noncurrent,
        "uploads" => RemainsKind::Uploads,
        other => return Err(StoreError::Invalid(format!("kind is '{other}', expected current, noncurrent or uploads")).into()),
    };
    let (storage, limit) = (&serving.storage, listing.limit as u32);
    let bucket = storage.bucket(&bucket).await?;
    let page = storage.list_remains((set, kind), bucket, &listing.after, limit).await?;
    Ok(Payload::Page(pack_versions(page)))
}

/// A change of a version's legal hold or retention.
#[napi(object)]
pub struct RawLockChange {
    /// If present, only the legal hold changes.
    pub legal_hold: Option<bool>,
    /// Mode and date of the new retention. Empty: the retention is removed.
    pub retention: Vec<String>,
    pub bypasses_governance: bool,
}

/// Enables Object Lock, which is irreversible, with the default retention in `text`.
pub async fn write_object_lock(serving: Serving, bucket: String, text: String) -> Outcome {
    serving.storage.write_object_lock(&bucket, text.into()).await?;
    Ok(Payload::Nothing)
}

/// Changes the lock of a version, if its current retention allows that.
pub async fn change_lock(serving: Serving, place: ObjectPlace, change: RawLockChange) -> Outcome {
    let change = match change.legal_hold {
        Some(is_on) => LockChange::LegalHold(is_on),
        None => LockChange::Retention {
            to: read_retention(&change.retention)?,
            bypasses_governance: change.bypasses_governance,
        },
    };
    let bucket = serving.storage.bucket(&place.bucket).await?;
    serving.storage.change_lock(bucket, &place.key, place.version, change).await?;
    Ok(Payload::Nothing)
}

fn read_retention(retention: &[String]) -> Result<Option<Retention>, Failure> {
    let [mode, until] = retention else { return Ok(None) };
    let found = RetentionMode::from_name(mode).and_then(|mode| Retention::new(mode, until));
    let message = || format!("RetainUntilDate is {until:?}, expected a date like 2030-12-31T23:59:59Z.");
    found.map(Some).ok_or_else(|| Failure::new("MalformedXML", message()))
}
