//! Queries the slots of a set for their state of a key, and collects the answers.

use crate::body::stripe::shards_needed;
use crate::protocol::evaluate::{Finding, evaluate};
use crate::read::fetches::Fetches;
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit, count};
use crate::set::slot_order::{quorum_order, read_order, small_object_order};
use openlake_drive::{Answer, KeyState, Request, ShardBytes, Want};
use smallvec::SmallVec;
use std::rc::Rc;
use std::time::Duration;

/// Once all slots were asked, slow ones get this multiple of the hedge delay before the key is resolved without them.
pub(crate) const STRAGGLER_FACTOR: u32 = 4;

/// Answers to one `Read`, as they come.
pub(crate) struct Gather {
    pub operation: Rc<Operation>,
    want: Want,
    pub answers: SmallVec<(u8, KeyState), 2>,
    pub shards: Vec<(u8, ShardBytes)>,
    asked: SlotMask,
    heard: SlotMask,
    /// Answers that came at once, and were not looked at yet.
    at_hand: SmallVec<(u8, Answer), 2>,
    pending: Fetches,
}

impl Gather {
    pub fn new(operation: &Rc<Operation>, want: Want) -> Gather {
        Gather {
            operation: operation.clone(),
            want,
            answers: SmallVec::with_capacity(operation.quorum.read_data()),
            shards: Vec::new(),
            asked: 0,
            heard: 0,
            at_hand: SmallVec::new(),
            pending: Fetches::default(),
        }
    }
    pub fn ask(&mut self, slot: u8) {
        self.asked |= bit(slot);
        let request = Request::Read {
            key: self.operation.key.clone(),
            want: self.want,
        };
        if let Some(answer) = self.operation.call_in_memory(slot, &request) {
            self.at_hand.push((slot, answer));
            return;
        }
        let bytes = match self.want {
            Want::Blocks { count: 1.., .. } => self.operation.target().first_bytes(&self.operation.coordinator).mean(),
            _ => 0,
        };
        self.pending.ask(&self.operation, slot, request, bytes);
    }
    /// Asks up to `most` more slots. Returns how many were left to ask.
    pub fn ask_more(&mut self, most: usize) -> usize {
        let mut count = 0;
        let order = match self.want {
            Want::Blocks { .. } => read_order(&self.operation),
            _ => quorum_order(&self.operation),
        };
        for slot in order {
            if count < most && self.asked & bit(slot) == 0 {
                self.ask(slot);
                count += 1;
            }
        }
        count
    }
    /// Asks the M slots that suffice for a small object.
    pub fn ask_for_small_object(&mut self) {
        for slot in small_object_order(&self.operation).into_iter().take(self.operation.quorum.read()) {
            self.ask(slot);
        }
    }
    /// Asks further slots if the newest version of the last answer needs more shards than were asked for.
    pub fn ask_for_enough_shards(&mut self) {
        let newest = self.answers.last().and_then(|(_, state)| state.records.first());
        let needed = newest.map_or(0, shards_needed);
        if needed <= count(self.asked) {
            return;
        }
        // The first calls may have gone to parity slots, whose blocks would have to be decoded.
        for slot in read_order(&self.operation).into_iter().take(needed) {
            if self.asked & bit(slot) == 0 {
                self.ask(slot);
            }
        }
    }
    /// The slots that have neither answered nor failed.
    pub fn unheard(&self) -> SlotMask {
        !self.heard
    }
    pub fn is_idle(&self) -> bool {
        self.pending() == 0
    }
    pub fn pending(&self) -> usize {
        self.at_hand.len() + self.pending.len()
    }
    pub fn evaluate(&self) -> Finding {
        evaluate(self.operation.quorum, &self.answers)
    }
    /// Waits for an answer. `Some(true)`: it counts; `Some(false)`: that slot failed; `None`: `wait` passed, or no slot is left to answer.
    pub async fn next(&mut self, wait: Duration) -> Option<bool> {
        if !self.at_hand.is_empty() {
            let (slot, answer) = self.at_hand.remove(0);
            self.heard |= bit(slot);
            return Some(self.take_up(slot, answer));
        }
        let wait = wait.min(self.operation.deadline.remaining());
        if self.pending.is_empty() || wait.is_zero() {
            return None;
        }
        let (slot, result) = self.pending.next(&self.operation, wait).await?;
        self.heard |= bit(slot);
        Some(result.is_ok_and(|answer| self.take_up(slot, answer)))
    }
    /// Notes an answer. Returns whether it counts.
    fn take_up(&mut self, slot: u8, answer: Answer) -> bool {
        let Answer::State { state, shard } = answer else { return false };
        self.answers.push((slot, state));
        if matches!(self.want, Want::Blocks { count: 1.., .. }) {
            let bytes = |shard: &ShardBytes| shard.blocks.iter().flatten().map(|block| block.bytes.len() as u64).sum();
            self.operation
                .target()
                .first_bytes(&self.operation.coordinator)
                .add(shard.as_ref().map_or(0, bytes));
        }
        self.shards.extend(shard.map(|shard| (slot, shard)));
        true
    }
    /// Asks all slots. Once W have answered, the others only get a while, and slow ones none.
    pub async fn all(operation: &Rc<Operation>) -> Gather {
        let mut gather = Gather::new(operation, Want::Heads);
        gather.ask_more(usize::MAX);
        while !gather.is_idle() {
            let enough = gather.answers.len() >= operation.quorum.write();
            if enough && gather.asked & gather.unheard() & !operation.slow_slots() == 0 {
                break;
            }
            let wait = if enough {
                operation.hedge_delay() * STRAGGLER_FACTOR
            } else {
                operation.deadline.remaining()
            };
            if gather.next(wait).await.is_none() {
                break;
            }
        }
        gather
    }
}
