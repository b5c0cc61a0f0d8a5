//! Reads many small objects of one erasure set with one request to each of M drives. Further ones are asked for the objects that need more shards.
//!
//! It returns only what a single read would return at once: a version with a commit mark, whose blocks came with the heads. All other keys
//! are left to [`crate::read::locate`], which resolves and reports.

use crate::body::stripe::shards_needed;
use crate::protocol::evaluate::{Finding, evaluate};
use crate::read::plan::Goal;
use crate::read::round::{Reading, Requests, Round, Weight};
use crate::read::version::{Located, Version};
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, count};
use crate::set::slot_order::{SlotOrder, small_object_order};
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
    if operation.admit_read().is_err() {
        return vec![None; names.len()];
    }
    let (quorum, order) = (operation.quorum, small_object_order(operation));
    let recent = &operation.coordinator.recent_reads;
    let at_first = if recent.wide_objects.predicts(operation.key.bucket) {
        quorum.read_data()
    } else {
        quorum.read()
    };
    let mut answers: Vec<Answers> = names.iter().map(|_| Answers::default()).collect();
    let all = Batch::new(operation, &order, names.iter().zip(&mut answers));
    let slots = all.read(at_first, (operation.all_slots(), 0)).await;
    let incomplete = names
        .iter()
        .zip(&mut answers)
        .filter(|(_, answers)| answers.shards_needed() > at_first);
    Batch::new(operation, &order, incomplete).read(quorum.read_data(), slots).await;
    let decode = |answers: Answers| {
        if !answers.needs_single_read {
            recent.note_object(operation.key.bucket, answers.shards_needed() > quorum.read());
        }
        answers.decode(operation)
    };
    answers.into_iter().map(decode).collect()
}

/// The keys of one round.
struct Batch<'round> {
    operation: &'round Rc<Operation>,
    order: &'round SlotOrder,
    names: Vec<Bytes>,
    answers: Vec<&'round mut Answers>,
}

impl<'round> Batch<'round> {
    fn new(
        operation: &'round Rc<Operation>,
        order: &'round SlotOrder,
        keys: impl Iterator<Item = (&'round Bytes, &'round mut Answers)>,
    ) -> Self {
        let (names, answers) = keys.map(|(name, answers)| (name.clone(), answers)).unzip();
        Batch {
            operation,
            order,
            names,
            answers,
        }
    }

    fn request(&self) -> Request {
        let (bucket, names) = (self.operation.key.bucket, self.names.clone());
        Request::ReadMany { bucket, names }
    }

    /// Until `needed` slots have answered. It takes and returns the slots that are left to ask, and those that have answered.
    async fn read(mut self, needed: usize, slots: (SlotMask, SlotMask)) -> (SlotMask, SlotMask) {
        if self.names.is_empty() {
            return slots;
        }
        let weight = Weight::Blocks(self.request().blocks_to_read());
        let mut round = Round::continuing(self.operation, Goal::Quorum { first: 0, needed }, weight, slots);
        while count(round.plan.useful()) < needed && round.next(&mut self).await.is_some() && !self.operation.router.has_moved() {}
        (round.plan.unasked(), round.plan.useful())
    }
}

impl Reading for Batch<'_> {
    fn order(&self) -> SlotOrder {
        self.order.clone()
    }
    fn ask(&self, slot: u8, requests: &mut Requests) {
        let shard_bytes = self.operation.coordinator.first_bytes.mean().min(SMALL_PAYLOAD_BYTES);
        requests.send(slot, self.request(), shard_bytes * self.names.len() as u64);
    }
    fn receive(&mut self, slot: u8, answer: Answer) -> bool {
        match answer {
            Answer::States(states) if states.len() == self.answers.len() => {
                self.answers
                    .iter_mut()
                    .zip(states)
                    .for_each(|(answers, state)| answers.add(slot, state));
                true
            }
            _ => false,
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
