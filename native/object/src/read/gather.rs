//! Collects the slots' states of a key.

use crate::protocol::evaluate::{Finding, evaluate};
use crate::read::plan::Goal;
use crate::read::round::{Reading, Requests, Round, Weight};
use crate::set::operation::Operation;
use crate::set::slot_order::{SlotOrder, quorum_order, read_order};
use openlake_drive::{Answer, KeyState, Request, ShardBytes, Want};
use smallvec::SmallVec;
use std::rc::Rc;

/// Answers to one `Read`, as they come.
pub(crate) struct Gather {
    pub operation: Rc<Operation>,
    want: Want,
    pub answers: SmallVec<(u8, KeyState), 2>,
    pub shards: Vec<(u8, ShardBytes)>,
}

impl Gather {
    pub fn new(operation: &Rc<Operation>, want: Want) -> Gather {
        Gather {
            operation: operation.clone(),
            want,
            answers: SmallVec::with_capacity(operation.quorum.read_data()),
            shards: Vec::new(),
        }
    }
    pub fn weight(&self) -> Weight {
        match self.want {
            Want::Blocks { count: count @ 1.., .. } => Weight::Blocks(count.into()),
            _ => Weight::Heads,
        }
    }
    pub fn evaluate(&self) -> Finding {
        evaluate(self.operation.quorum, &self.answers)
    }
    /// Asks all slots. Once W have answered, the others only get a while, and slow ones none.
    pub async fn all(operation: &Rc<Operation>) -> Gather {
        let (needed, ignored) = (operation.quorum.write(), operation.slow_slots());
        let mut gather = Gather::new(operation, Want::Heads);
        let mut round = Round::new(operation, Goal::Everyone { needed, ignored }, Weight::Heads);
        round.finish(&mut gather).await;
        gather
    }
}

impl Reading for Gather {
    fn order(&self) -> SlotOrder {
        match self.want {
            Want::Blocks { .. } => read_order(&self.operation),
            _ => quorum_order(&self.operation),
        }
    }
    fn ask(&self, slot: u8, requests: &mut Requests) {
        let (key, want) = (self.operation.key.clone(), self.want);
        let bytes = match want {
            Want::Blocks { count: 1.., .. } => self.operation.target().first_bytes(&self.operation.coordinator).mean(),
            _ => 0,
        };
        requests.send(slot, Request::Read { key, want }, bytes);
    }
    fn receive(&mut self, slot: u8, answer: Answer) -> bool {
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
}
