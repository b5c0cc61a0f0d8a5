//! Revokes an access key while its records cannot be changed (protocol.md, "Revocation during an outage"). The id of its signer record is
//! blocked forever, so no message has to lift a block, and none can do so too early. The record gets a new id afterwards.

pub(crate) mod announce;
pub(crate) mod intents;
pub(crate) mod progress;

use crate::bucket::buckets::{Buckets, MAX_RACES, record_name, replace_as};
use crate::bucket::copies::write::update_copies;
use crate::bucket::lookup::live_record;
use crate::bucket::preflight::{check_records, shortfalls};
use crate::bucket::record::BucketState;
use crate::bucket::revocation::intents::Revocation;
use crate::bucket::{deleted, settings};
use crate::error::StoreError;
use crate::set::bucket_view::BucketView;
use std::rc::Rc;
use std::time::Duration;

/// How long a starting node waits for every set to list its intents. It exceeds the longest backoff of a link.
const LOAD_WAIT: Duration = Duration::from_secs(3);
const LOAD_PAUSE: Duration = Duration::from_millis(200);

/// Makes every reachable node refuse the signer whose record is this bucket. False: that is not possible, and nothing was stored.
pub(crate) async fn revoke(buckets: &Rc<Buckets>, bucket: &str, is_deletion: bool) -> Result<bool, StoreError> {
    // With one set, no other could take an intent.
    if buckets.coordinator.slots.layout().sets_with_keys().count() < 2 {
        return Ok(false);
    }
    let Ok(mut id) = live_record(buckets, bucket).await.map(|record| record.view.id) else {
        return Ok(false);
    };
    for round in 0..MAX_RACES {
        match intents::store(&buckets.coordinator, bucket, id, is_deletion).await {
            Err(StoreError::Unavailable(_)) if round == 0 => return Ok(false),
            stored => stored.map_err(StoreError::after_a_write)?,
        }
        enforce(buckets, id).await?;
        match live_record(buckets, bucket).await {
            // An earlier revocation was completed meanwhile, so the key may be active again.
            Ok(record) if record.view.id != id => id = record.view.id,
            Ok(_) | Err(StoreError::NoSuchBucket) => return Ok(true),
            Err(error) => return Err(error.after_a_write()),
        }
    }
    Err(StoreError::Unknown(format!("the record {bucket} kept changing")))
}

async fn enforce(buckets: &Rc<Buckets>, id: u64) -> Result<(), StoreError> {
    let unknown = |why: &str| StoreError::Unknown(format!("the revocation is stored, but not yet enforced: {why}"));
    announce::block(buckets, id);
    let answers = announce::announce(&buckets.coordinator, id, &[]).await;
    if let Some(node) = answers.unready.first() {
        return Err(unknown(&format!("node {node} is not ready to confirm it")));
    }
    // Otherwise this node is probably the one that is cut off, and most of the cluster still serves the key.
    let layout = buckets.coordinator.slots.layout();
    match shortfalls(&layout, &answers.confirmed).nth(layout.sets_with_keys().count() / 2) {
        Some(shortfall) => Err(unknown(&format!("most sets cannot be reached: {shortfall}"))),
        None => Ok(()),
    }
}

/// Blocks the signers of all intents before a node serves. Intents have no copies that could stand in for a set, so a set whose links are
/// not up yet is waited for.
pub(crate) async fn load(buckets: &Rc<Buckets>) {
    let coordinator = &buckets.coordinator;
    let until = coordinator.after(LOAD_WAIT);
    while !refresh(buckets).await.1 {
        if coordinator.runtime.now() >= until {
            return buckets.revocations.suspect();
        }
        coordinator.runtime.sleep(LOAD_PAUSE).await;
    }
}

/// The revocations that are not complete. Without `is_forced`, the drives are asked only if this node has reason to expect one.
pub(crate) async fn pending(buckets: &Rc<Buckets>, is_forced: bool) -> Vec<Revocation> {
    if !is_forced && !buckets.revocations.is_suspected() {
        return Vec::new();
    }
    let (mut found, _) = refresh(buckets).await;
    found.sort_by_key(|intent| intent.token);
    found.dedup_by_key(|intent| intent.token);
    found
}

/// Lists the intents and blocks their signers. Also returns whether every set answered.
async fn refresh(buckets: &Rc<Buckets>) -> (Vec<Revocation>, bool) {
    let before = buckets.revocations.snapshot();
    let (found, is_complete) = intents::list(&buckets.coordinator).await;
    for intent in &found {
        announce::block(buckets, intent.id);
    }
    if is_complete {
        buckets.revocations.settle(&before, |id| found.iter().any(|intent| intent.id == id));
    }
    (found, is_complete)
}

/// Ends a revocation. The caller has made the ordinary change, and every node enforces it.
pub(crate) async fn complete(buckets: &Rc<Buckets>, token: u64) -> Result<(), StoreError> {
    let (found, _) = intents::list(&buckets.coordinator).await;
    for intent in found.iter().filter(|intent| intent.token == token) {
        replace_id(buckets, &intent.bucket, intent.id).await?;
        intents::remove(&buckets.coordinator, intent).await?;
    }
    Ok(())
}

/// Gives a signer record a new id, unless it is gone or no longer has the blocked one.
async fn replace_id(buckets: &Rc<Buckets>, bucket: &str, blocked: u64) -> Result<(), StoreError> {
    let coordinator = &buckets.coordinator;
    match live_record(buckets, bucket).await {
        Ok(old) if old.view.id == blocked => {
            check_records(coordinator, &[&record_name(bucket), &deleted::note_name(blocked)]).await?;
            let id = coordinator.runtime.random_u64().max(1);
            // Without its text, the record would accept that of any late writer. A write after this copy fails the replacement.
            settings::copy_signer(buckets, bucket, old.view, id).await?;
            deleted::note(coordinator, bucket, blocked).await?;
            let view = BucketView { id, ..old.view };
            replace_as(buckets, bucket, &old, view, BucketState::Live).await.map(drop)
        }
        // Its writer may have ended before the copies. A later revocation that read them would block the wrong id.
        Ok(_) | Err(StoreError::NoSuchBucket) => update_copies(coordinator, &record_name(bucket)).await,
        Err(error) => Err(error),
    }
}
