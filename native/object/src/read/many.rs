//! Reads many small objects of one erasure set with one request to each of M drives. Further ones are asked for the objects that need more shards.
//!
//! It returns only what a single read would return at once: a version with a commit mark, whose blocks came with the heads. All other keys
//! are left to [`crate::read::locate`], which hedges, resolves and reports.

use crate::body::stripe::shards_needed;
use crate::protocol::evaluate::{Finding, evaluate};
use crate::read::fetches::Fetches;
use crate::read::gather::STRAGGLER_FACTOR;
use crate::read::version::{Located, Version};
use crate::set::operation::Operation;
use crate::set::slot_order::small_object_order;
use bytes::Bytes;
use openlake_drive::{Answer, Head, KeyState, Kind, Request, SMALL_PAYLOAD_BYTES, ShardBytes};
use smallvec::SmallVec;
use std::rc::Rc;

/// What the drives have answered for one name.
#[derive(Default)]
struct Answers {
    states: SmallVec<(u8, KeyState), 3>,
    shards: Vec<(u8, ShardBytes)>,
    needs_single_read: bool,
}

/// The head and payload of each name, which must belong to the set of `operation`.
pub(crate) async fn read_many(operation: &Rc<Operation>, names: Vec<Bytes>) -> Vec<Option<(Head, Vec<Bytes>)>> {
    let (quorum, order) = (operation.quorum, small_object_order(operation));
    let recent = &operation.coordinator.recent_reads;
    let at_first = if recent.wide_objects.predicts(operation.key.bucket) {
        quorum.read_data()
    } else {
        quorum.read()
    };
    let mut answers: Vec<Answers> = names.iter().map(|_| Answers::default()).collect();
    ask(operation, &order[..at_first], names.iter().zip(&mut answers).collect()).await;
    let incomplete = names
        .iter()
        .zip(&mut answers)
        .filter(|(_, answers)| answers.shards_needed() > at_first);
    ask(operation, &order[at_first..quorum.read_data()], incomplete.collect()).await;
    let decode = |answers: Answers| {
        if !answers.needs_single_read {
            recent.note_object(operation.key.bucket, answers.shards_needed() > quorum.read());
        }
        answers.decode(operation)
    };
    answers.into_iter().map(decode).collect()
}

async fn ask(operation: &Rc<Operation>, slots: &[u8], mut keys: Vec<(&Bytes, &mut Answers)>) {
    if keys.is_empty() {
        return;
    }
    let shard_bytes = operation.coordinator.first_bytes.mean().min(SMALL_PAYLOAD_BYTES);
    let request = Request::ReadMany {
        bucket: operation.key.bucket,
        names: keys.iter().map(|(name, _)| (*name).clone()).collect(),
    };
    let mut fetches = Fetches::default();
    for slot in slots {
        fetches.ask(operation, *slot, request.clone(), shard_bytes * keys.len() as u64);
    }
    while !fetches.is_empty() {
        match fetches.next(operation, operation.hedge_delay() * STRAGGLER_FACTOR).await {
            Some((slot, Ok(Answer::States(states)))) if states.len() == keys.len() => {
                keys.iter_mut()
                    .zip(states)
                    .for_each(|((_, answers), state)| answers.add(slot, state));
            }
            _ => return keys.into_iter().for_each(|(_, answers)| answers.needs_single_read = true),
        }
    }
}

impl Answers {
    fn add(&mut self, slot: u8, answer: Option<(KeyState, Option<ShardBytes>)>) {
        let Some((state, shard)) = answer else {
            self.needs_single_read = true;
            return;
        };
        self.states.push((slot, state));
        self.shards.extend(shard.map(|shard| (slot, shard)));
    }

    /// For the newest version that the first drive has, unless the key is left to a single read.
    fn shards_needed(&self) -> usize {
        let newest = self.states.first().and_then(|(_, state)| state.records.first());
        newest
            .filter(|head| !self.needs_single_read && !head.coding.manifest)
            .map_or(0, shards_needed)
    }

    fn decode(self, operation: &Rc<Operation>) -> Option<(Head, Vec<Bytes>)> {
        let finding = (!self.needs_single_read).then(|| evaluate(operation.quorum, &self.states))?;
        let Finding::Committed(found) = finding else { return None };
        if !found.marked || found.head.kind != Kind::Data || found.head.coding.manifest {
            return None;
        }
        let located = Located {
            shards: self.shards,
            ..Located::new(found.head, found.holders)
        };
        let version = Version::new(operation, located);
        let payload = version.payload_at_hand()?;
        Some((version.head, payload))
    }
}
