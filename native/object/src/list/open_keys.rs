//! Keys of a page that M drives do not decide: the other drives are asked for all of them at once, and any still in doubt are resolved.

use crate::error::StoreError;
use crate::list::drive_pages::{Page, ask, scan};
use crate::protocol::evaluate::{Finding, evaluate};
use crate::read::resolve::resolve;
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream;
use openlake_drive::{Answer, Covers, Head, Key, KeyState};
use std::collections::BTreeMap;
use std::rc::Rc;

/// Keys resolved at the same time.
const RESOLVE_PARALLEL: usize = 8;

/// Asks the other drives for keys that M drives left open, then resolves the rest. Returns the first key that could not be resolved,
/// and why.
pub async fn settle(
    (operation, prefix): (&Rc<Operation>, &Bytes),
    asked: &[Page],
    mut open: BTreeMap<Bytes, Vec<(u8, KeyState)>>,
    is_shown: &dyn Fn(&Head) -> bool,
    evaluated: &mut Vec<(Bytes, Head)>,
) -> Result<Option<(Bytes, StoreError)>, StoreError> {
    let known: SlotMask = asked.iter().fold(0, |mask, page| mask | bit(page.slot));
    let (Some(first), Some(last)) = (open.keys().next().cloned(), open.keys().next_back().cloned()) else {
        return Ok(None);
    };
    // Enough for the open keys and others between them. If a page ends earlier, it answers for fewer of them.
    let limit = open.len() * 4 + 64;
    let request = scan(operation, prefix, first, limit);
    let others = operation.slots().filter(|slot| known & bit(*slot) == 0);
    let others = others.map(|slot| ask(operation, slot, request.clone()));
    for (slot, result) in futures_util::future::join_all(others).await {
        let Ok(Answer::Page { rows, covers, backfilling }) = result else {
            continue;
        };
        let end = match covers {
            Covers::End => last.clone(),
            Covers::UpTo(name) => name,
        };
        for row in rows.iter() {
            if let Some(answers) = open.get_mut(row.name) {
                answers.push((slot, row.state.to_state(Bytes::copy_from_slice)));
            }
        }
        if !backfilling {
            let silent = |answers: &&mut Vec<(u8, KeyState)>| answers.iter().all(|(answered, _)| *answered != slot);
            for answers in open.range_mut(..=end).map(|(_, answers)| answers).filter(silent) {
                answers.push((slot, KeyState::default()));
            }
        }
    }
    let mut unresolved = Vec::new();
    for (name, answers) in open {
        match evaluate(operation.quorum, &answers) {
            Finding::Committed(found) if is_shown(&found.head) => evaluated.push((name, found.head)),
            Finding::Committed(_) | Finding::Absent => {}
            Finding::InDoubt(_) | Finding::TooFew => unresolved.push(name),
        }
    }
    let key = &operation.key;
    let resolved: Vec<(Bytes, Result<Option<Head>, StoreError>)> = stream::iter(unresolved)
        .map(|name| async move {
            let sibling = operation.sibling(Key::new(key.bucket, key.space, name.clone()));
            let result = match sibling {
                Ok(operation) => resolve(&operation).await.map(|located| located.map(|located| located.head)),
                Err(error) => Err(error),
            };
            (name, result)
        })
        .buffer_unordered(RESOLVE_PARALLEL)
        .collect()
        .await;
    let mut blocked: Option<(Bytes, StoreError)> = None;
    for (name, result) in resolved {
        match result {
            Ok(head) => evaluated.extend(head.filter(is_shown).map(|head| (name, head))),
            Err(StoreError::NoSuchBucket) => return Err(StoreError::NoSuchBucket),
            Err(error) if blocked.as_ref().is_none_or(|(first, _)| name < *first) => blocked = Some((name, error)),
            Err(_) => {}
        }
    }
    Ok(blocked)
}
