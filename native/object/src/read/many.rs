//! Reads many small objects of one erasure set with one request to each drive.
//!
//! It returns only what a single read would return at once: a version with a commit mark, whose blocks came with the heads. All other keys
//! are left to [`crate::read::locate`], which hedges, resolves and reports.

use crate::protocol::evaluate::{Finding, evaluate};
use crate::read::fetches::Fetches;
use crate::read::gather::STRAGGLER_FACTOR;
use crate::read::version::{Located, Version};
use crate::set::operation::Operation;
use crate::set::slot_order::read_order;
use bytes::Bytes;
use openlake_drive::{Answer, Head, KeyState, Kind, Request, SMALL_PAYLOAD_BYTES, ShardBytes};
use smallvec::SmallVec;
use std::rc::Rc;

type States = std::vec::IntoIter<Option<(KeyState, Option<ShardBytes>)>>;

/// The head and payload of each name, which must belong to the set of `operation`. The result may end early.
pub(crate) async fn read_many(operation: &Rc<Operation>, names: Vec<Bytes>) -> Vec<Option<(Head, Vec<Bytes>)>> {
    let (count, quorum) = (names.len(), operation.quorum);
    let shard_bytes = operation.coordinator.first_bytes.mean().min(SMALL_PAYLOAD_BYTES);
    let request = Request::ReadMany {
        bucket: operation.key.bucket,
        names,
    };
    let mut fetches = Fetches::default();
    for slot in read_order(operation).into_iter().take(quorum.read_data()) {
        fetches.ask(operation, slot, request.clone(), shard_bytes * count as u64);
    }
    let mut answers: Vec<(u8, States)> = Vec::new();
    while !fetches.is_empty() {
        match fetches.next(operation, operation.hedge_delay() * STRAGGLER_FACTOR).await {
            Some((slot, Ok(Answer::States(states)))) if states.len() == count => answers.push((slot, states.into_iter())),
            _ => return Vec::new(),
        }
    }
    (0..count).map(|_| take_next(operation, &mut answers)).collect()
}

fn take_next(operation: &Rc<Operation>, answers: &mut [(u8, States)]) -> Option<(Head, Vec<Bytes>)> {
    let mut states: SmallVec<[(u8, KeyState); 2]> = SmallVec::new();
    let mut shards = Vec::with_capacity(answers.len());
    for (slot, rest) in answers.iter_mut() {
        if let Some((state, shard)) = rest.next().flatten() {
            states.push((*slot, state));
            shards.extend(shard.map(|shard| (*slot, shard)));
        }
    }
    let finding = (states.len() == answers.len()).then(|| evaluate(operation.quorum, &states))?;
    let Finding::Committed(found) = finding else { return None };
    if !found.marked || found.head.kind != Kind::Data || found.head.coding.manifest {
        return None;
    }
    let (head, holders) = (found.head, found.holders);
    let version = Version::new(operation, Located { head, holders, shards });
    let payload = version.payload_at_hand()?;
    Some((version.head, payload))
}
