//! Lets a copy share the shards of a duplicate that its target holds already (rebalancing.md, "Copying a key").

use crate::body::stored::StoredBytes;
use crate::body::stream::Body;
use crate::error::StoreError;
use crate::read::locate::{Need, locate};
use crate::read::stripe_reader::StripeReader;
use crate::read::version::{Located, ReadError, Version};
use crate::set::operation::Operation;
use crate::write::copied_body::{CopiedBody, PacedBody, Pacer};
use crate::write::duplicates::{Candidates, Fingerprint, are_of_one_put};
use crate::write::stage::Staged;
use crate::write::stage_share::share_or_supply;
use bytes::Bytes;
use openlake_drive::Coding;
use openlake_drive::mutation::{Mutation, is_on};
use std::rc::Rc;

/// Stages the payload in the target by reference. `None`: it has no duplicate that can be read, and the payload must be copied.
pub(super) async fn stage_duplicate(
    (source, located): (&Rc<Operation>, &Located),
    (target, coding): (&Rc<Operation>, Coding),
    candidates: &Candidates,
    pacer: Option<&dyn Pacer>,
) -> Result<Option<Staged>, ReadError> {
    let head = &located.head;
    for key in candidates.keys() {
        let other = target.sibling(key).map_err(ReadError::Failed)?;
        let Ok(Some(held)) = locate(&other, Need::Head).await else {
            continue;
        };
        // Slots that hold an earlier copy of this very record reuse its bytes anyway.
        let is_itself = held.head.write_id == head.write_id;
        if is_itself || held.head.coding != coding || Fingerprint::of(&other.key, &held.head) != Fingerprint::of(&source.key, head) {
            continue;
        }
        let stored = StoredBytes {
            set: target.set().id,
            key: other.key.clone(),
            head: held.head.clone(),
        };
        let is_proven = are_of_one_put(head, &held.head) || is_on(Mutation::SharedUncompared);
        if !is_proven && !are_equal((source, located), Version::for_copy(&other, held), pacer).await? {
            continue;
        }
        if let Ok(staged) = share_or_supply(target, head.write_id, &stored, target.quorum.handoff()).await {
            return Ok(Some(staged));
        }
    }
    Ok(None)
}

/// Compares two payloads of one length, byte for byte. Only a failure to read the source is an error.
async fn are_equal((source, located): (&Rc<Operation>, &Located), held: Version, pacer: Option<&dyn Pacer>) -> Result<bool, ReadError> {
    source.deadline.restart();
    let mut copied = CopiedBody::open(source, Located::new(located.head.clone(), located.holders)).await?;
    let held = StripeReader::new(held, 0, copied.length);
    let compared = match pacer {
        Some(pacer) => compare(&mut PacedBody::new(&mut copied, pacer), held).await,
        None => compare(&mut copied, held).await,
    };
    compared.map_err(|error| ReadError::Failed(copied.failure.unwrap_or(error)))
}

async fn compare(body: &mut dyn Body, mut held: StripeReader) -> Result<bool, StoreError> {
    let mut expected = Bytes::new();
    while let Some(mut piece) = body.next().await.map_err(StoreError::Body)? {
        while !piece.is_empty() {
            if expected.is_empty() {
                let Some(Ok(next)) = held.next().await else { return Ok(false) };
                expected = next;
            }
            let length = piece.len().min(expected.len());
            if piece.split_to(length) != expected.split_to(length) {
                return Ok(false);
            }
        }
    }
    Ok(true)
}
