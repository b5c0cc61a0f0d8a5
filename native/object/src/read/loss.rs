//! Determines whether a key's newest version is unrecoverable, and which of its bytes are (protocol.md, "Unrecoverable versions"). Only the
//! answers of all slots prove that: an unavailable drive may return with the missing shard.

use crate::body::stripe::{geometry_of, shards_needed};
use crate::error::StoreError;
use crate::metadata::lost::LostRanges;
use crate::metadata::version_id::VersionPlace;
use crate::protocol::evaluate::{Finding, Found, evaluate};
use crate::read::locate::{Need, locate};
use crate::read::version::Located;
use crate::set::bucket_view::RESERVED_BUCKET;
use crate::set::noncurrent_key::noncurrent_key;
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, count};
use futures_util::future::join_all;
use openlake_drive::{Answer, Head, KeyState, Kind, Request, Space, Want};
use std::rc::Rc;
use std::time::Duration;

/// What could not be read is read once more after this time: a drive's error may pass.
pub(crate) const SECOND_LOOK: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Certainty {
    Committed,
    InDoubt,
    /// So many drives have lost the key that the version may have been replaced by one that none of them shows.
    MayBeStale,
}

/// The newest version of a key according to all slots.
pub(crate) struct Newest {
    /// `None`: every drive has lost it.
    pub head: Option<Head>,
    pub lacks_shards: bool,
    holders: SlotMask,
    certainty: Certainty,
    /// The slots that cannot report what they lack of the key.
    unknown: usize,
}

impl Newest {
    /// `None`: the key does not exist.
    pub fn of(operation: &Operation, answers: &[(u8, KeyState)]) -> Option<Newest> {
        let finding = evaluate(operation.quorum, answers);
        let certainty = match finding {
            Finding::Absent | Finding::Committed(_) => Certainty::Committed,
            Finding::InDoubt(_) => Certainty::InDoubt,
            Finding::TooFew => Certainty::MayBeStale,
        };
        let (head, holders, lacks_shards) = match finding {
            Finding::Absent => return None,
            Finding::TooFew => {
                let heads = answers.iter().flat_map(|(_, state)| &state.records);
                (heads.max_by_key(|head| head.ballot).cloned(), 0, true)
            }
            Finding::Committed(Found { head, holders, .. }) | Finding::InDoubt(Found { head, holders, .. }) => {
                let lacks_shards = count(holders) < shards_needed(&head);
                (Some(head), holders, lacks_shards)
            }
        };
        Some(Newest {
            head,
            lacks_shards,
            holders,
            certainty,
            unknown: answers.iter().filter(|(_, state)| state.backfilling.is_some()).count(),
        })
    }
}

/// Whether the writer of a version may still be busy with it.
pub(crate) fn is_recent(operation: &Operation, head: &Head) -> bool {
    let age_ms = operation.coordinator.wall_ms().saturating_sub(head.ballot.time_ms());
    u128::from(age_ms) < 2 * operation.coordinator.deadline.as_millis()
}

/// Whether a stripe has too few sound blocks. An error names a slot that does not answer.
pub(crate) async fn lacks_blocks(operation: &Rc<Operation>, head: &Head, index: u64) -> Result<bool, String> {
    operation.deadline.restart();
    let geometry = geometry_of(head.coding, head.payload_size);
    let request = Request::Blocks {
        key: operation.key.clone(),
        write_id: head.write_id,
        first: u32::try_from(index).unwrap_or(u32::MAX),
        count: 1,
    };
    let answers = join_all(operation.slots().map(|slot| operation.call(slot, request.clone()))).await;
    let mut sound = 0;
    for (slot, answer) in answers.into_iter().enumerate() {
        let has_block = match answer {
            Ok(Answer::Blocks(shard)) => shard.blocks.first().is_some_and(Option::is_some),
            Ok(Answer::Gone | Answer::Blank) => false,
            Ok(answer) => return Err(format!("slot {slot}: {answer}")),
            Err(error) => return Err(format!("slot {slot}: {error:?}")),
        };
        // Short objects leave some of the data blocks of their last stripe empty.
        sound += usize::from(has_block || geometry.block_length(slot, index) == 0);
    }
    Ok(sound < shards_needed(head))
}

/// Like [`locate`], for a copy: a version with too few shards is returned with the mark that its copy gets.
pub(crate) async fn locate_for_copy(operation: &Rc<Operation>, need: Need) -> Result<Option<Located>, StoreError> {
    match locate(operation, need).await {
        Err(error) if error.is_outage() => match Box::pin(markable(operation)).await {
            // One look proves nothing: slots answer at different times, so a version that has just been written may show on one alone.
            Some((head, newest)) if newest.lacks_shards => Box::pin(find_loss(operation, &head)).await.map(Some).ok_or(error),
            _ => Err(error),
        },
        located => located,
    }
}

/// Reads all blocks of the version `head`, which an earlier read has found, and returns it with the mark that its copy gets. `None`: it is
/// no longer the newest, or nothing proves that more is lost than its own mark says.
pub(crate) async fn find_loss(operation: &Rc<Operation>, head: &Head) -> Option<Located> {
    let (found, newest) = markable(operation).await?;
    if (found.origin, found.write_id) != (head.origin, head.write_id) {
        return None;
    }
    if newest.lacks_shards {
        return Some(Located::new(LostRanges::everything().mark(found), 0));
    }
    let geometry = geometry_of(found.coding, found.payload_size);
    let mut lost = LostRanges::of(&found.metadata);
    let unmarked = (0..geometry.stripes()).filter(|index| !lost.covers(&geometry.stripe_range(*index)));
    let suspect = unreadable_among(operation, &found, unmarked).await?;
    operation.coordinator.runtime.sleep(SECOND_LOOK).await;
    let stripes = unreadable_among(operation, &found, suspect.into_iter()).await?;
    lost.extend(stripes.into_iter().map(|index| geometry.stripe_range(index)));
    Some(Located::new(lost.mark(found), newest.holders))
}

/// The newest version with its mark, if it has too few shards and the key cannot be resolved, now or after one more replacement. Until
/// then, its shards are kept.
pub(crate) async fn find_unresolvable(operation: &Rc<Operation>) -> Option<Located> {
    let (head, newest) = markable(operation).await?;
    let is_resolvable = newest.certainty == Certainty::Committed && newest.unknown + 1 < operation.quorum.write();
    if !newest.lacks_shards || is_resolvable || is_recent(operation, &head) {
        return None;
    }
    find_loss(operation, &head).await.filter(|marked| marked.head.payload_size == 0)
}

/// The stripes that have too few sound blocks. `None`: there is none, or some slot does not answer.
async fn unreadable_among(operation: &Rc<Operation>, head: &Head, stripes: impl Iterator<Item = u64>) -> Option<Vec<u64>> {
    let mut unreadable = Vec::new();
    for index in stripes {
        if lacks_blocks(operation, head, index).await.ok()? {
            unreadable.push(index);
        }
    }
    (!unreadable.is_empty()).then_some(unreadable)
}

/// The key's newest version, if all slots answer and a mark would keep clients from reading it.
async fn markable(operation: &Rc<Operation>) -> Option<(Head, Newest)> {
    let (coordinator, key) = (&operation.coordinator, &operation.key);
    // An upload's record passes its metadata on to the object, and the cluster cannot do without its own records.
    let is_client_data = key.bucket != RESERVED_BUCKET && key.space != Space::Upload && operation.target().properties().has_redundancy;
    let is_down = |slot: u8| coordinator.slot_health.is_down(operation.slot_id(slot));
    if !is_client_data || operation.slots().any(is_down) {
        return None;
    }
    let newest = newest_on_all(operation).await?;
    let head = newest.head.clone().filter(|head| head.kind == Kind::Data && head.size > 0)?;
    if newest.certainty == Certainty::MayBeStale && Box::pin(may_survive_as_noncurrent(operation, &head)).await {
        return None;
    }
    (newest.certainty == Certainty::Committed || !is_recent(operation, &head)).then_some((head, newest))
}

/// Whether some bytes of the version may be readable under its noncurrent key. A marked record under the object's key would hide them, and
/// replace them with the next write.
async fn may_survive_as_noncurrent(operation: &Rc<Operation>, head: &Head) -> bool {
    let Some(place) = VersionPlace::of(head).filter(|_| operation.key.space == Space::Object) else {
        return false;
    };
    let Ok(noncurrent) = operation.sibling(noncurrent_key(&operation.key, place.id)) else {
        return true;
    };
    let Some(answers) = states_on_all(&noncurrent).await else {
        return true;
    };
    let has_payload = |head: Head| head.kind == Kind::Data && head.payload_size > 0;
    Newest::of(&noncurrent, &answers).is_some_and(|newest| !newest.lacks_shards && newest.head.is_some_and(has_payload))
}

/// `None`: the key does not exist, or some slot does not answer.
async fn newest_on_all(operation: &Rc<Operation>) -> Option<Newest> {
    Newest::of(operation, &states_on_all(operation).await?)
}

/// `None`: some slot does not answer.
async fn states_on_all(operation: &Rc<Operation>) -> Option<Vec<(u8, KeyState)>> {
    operation.deadline.restart();
    let request = Request::Read {
        key: operation.key.clone(),
        want: Want::Heads,
    };
    let results = join_all(operation.slots().map(|slot| operation.call(slot, request.clone()))).await;
    let state_of = |(slot, result)| match result {
        Ok(Answer::State { state, .. }) => Some((slot, state)),
        _ => None,
    };
    operation.slots().zip(results).map(state_of).collect()
}
