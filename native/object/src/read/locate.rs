//! Finds the version of a key that a reader may return, and resolves it first if it is in doubt (protocol.md, "Reads").
//!
//! ```text
//!   ask M drives (HEAD), or R drives (GET, with the first blocks)
//!        |
//!        v            answers show a committed version, or that there is none
//!   wait for answers -----------------------------------------------------------> return it
//!    |     ^    |
//!    |     |    | one is late: ask one more drive; a bad answer, or doubt: ask all
//!    |     +----+
//!    | all were asked, and those that answer leave it in doubt
//!    v
//!   resolve the key, then return what that found
//! ```

use crate::body::memory::Hold;
use crate::body::stripe::{BLOCK_SHIFT, shards_needed};
use crate::error::StoreError;
use crate::protocol::evaluate::{Finding, Found};
use crate::read::gather::{Gather, STRAGGLER_FACTOR};
use crate::read::resolve::resolve;
use crate::read::version::Located;
use crate::set::operation::Operation;
use crate::set::slot_mask::count;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Head, Kind, Want};
use std::rc::Rc;
use std::time::Duration;

/// What a reader needs of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    /// Its head. One holder is enough.
    Head,
    /// The same without counting as a use of the object.
    Peek,
    /// Its bytes, these blocks at once.
    Data { first: u32, count: u32 },
}

impl Need {
    /// Whether enough of the version was found.
    fn is_met_by(self, found: &Found) -> bool {
        matches!(self, Need::Head | Need::Peek) || count(found.holders) >= shards_needed(&found.head)
    }
    /// Without memory to spare, blocks do not come with the head.
    pub fn as_memory_allows(self, operation: &Operation) -> (Need, Option<Hold>) {
        let Need::Data { first, count: count @ 1.. } = self else {
            return (self, None);
        };
        let bytes = (count as usize * operation.quorum.data()) << BLOCK_SHIFT;
        let hold = operation.coordinator.body_budget.take(bytes);
        let count = if hold.is_some() { count } else { 0 };
        (Need::Data { first, count }, hold)
    }
}

/// The head of a live object.
pub(crate) async fn head(operation: &Rc<Operation>) -> Result<Head, StoreError> {
    match locate(operation, Need::Head).await? {
        Some(located) if located.head.kind == Kind::Data => Ok(located.head),
        _ => Err(StoreError::NoSuchKey),
    }
}

/// The version to return; `None` if the key does not exist. A tombstone is returned as such.
pub(crate) async fn locate(operation: &Rc<Operation>, need: Need) -> Result<Option<Located>, StoreError> {
    let quorum = operation.quorum;
    let (want, at_first) = match need {
        Need::Peek => (operation.target().properties().peek, quorum.read()),
        Need::Head => (Want::Heads, quorum.read()),
        Need::Data { first, count } => (Want::Blocks { first, count }, quorum.read_data()),
    };
    let mut gather = Gather::new(operation, want);
    gather.ask_more(at_first);
    let mut all_asked = false;
    let finding = loop {
        let reply = gather.next(time_to_wait(&gather, need, all_asked)).await;
        if reply == Some(true) && gather.answers.len() >= quorum.read() {
            let finding = gather.evaluate();
            if is_final(&finding, need) {
                break finding;
            }
        }
        match reply {
            _ if operation.router.has_moved() => return Err(StoreError::Moved),
            None if all_asked => break gather.evaluate(),
            Some(_) if all_asked && gather.is_idle() => break gather.evaluate(),
            // One more slot for each that is late.
            None => {
                let hedged = gather.ask_more(gather.pending().max(1));
                operation.caller().count_degraded(|reads| reads.hedged += hedged as u64);
                all_asked = hedged == 0;
            }
            // A slot failed, or the answers of all that were asked are inconclusive.
            Some(is_good) if !all_asked && (!is_good || gather.is_idle()) => {
                gather.ask_more(usize::MAX);
                all_asked = true;
            }
            Some(_) => {}
        }
    };
    conclude(operation, &mut gather, finding, need).await
}

/// How long the next answer is worth waiting for.
fn time_to_wait(gather: &Gather, need: Need, all_asked: bool) -> Duration {
    let operation = &gather.operation;
    if !all_asked {
        return operation.hedge_delay();
    }
    // Below W answers nothing can be resolved, and with too few shards nothing can be decoded. Only the late slots can help.
    let lacks_shards = || matches!(gather.evaluate(), Finding::Committed(found) if !need.is_met_by(&found));
    if gather.answers.len() < operation.quorum.write() || lacks_shards() {
        return operation.deadline.remaining();
    }
    operation.hedge_delay() * STRAGGLER_FACTOR
}

/// Whether more answers would change nothing.
fn is_final(finding: &Finding, need: Need) -> bool {
    match finding {
        Finding::Absent => true,
        Finding::Committed(found) => need.is_met_by(found),
        Finding::InDoubt(found) => is_on(Mutation::NoWriteBack) && need.is_met_by(found),
        Finding::TooFew => false,
    }
}

/// The version found, resolved if it is in doubt.
async fn conclude(operation: &Rc<Operation>, gather: &mut Gather, finding: Finding, need: Need) -> Result<Option<Located>, StoreError> {
    let shards = std::mem::take(&mut gather.shards);
    let located = |found: Found, shards| Located {
        head: found.head,
        holders: found.holders,
        shards,
    };
    match finding {
        Finding::Absent => Ok(None),
        Finding::Committed(found) if need.is_met_by(&found) => {
            if !found.marked {
                operation.send_committed(found.head.ballot, found.accepted);
            }
            Ok(Some(located(found, shards)))
        }
        Finding::InDoubt(found) if is_on(Mutation::NoWriteBack) && need.is_met_by(&found) => Ok(Some(located(found, shards))),
        Finding::InDoubt(_) => {
            operation.caller().count_degraded(|reads| reads.repairs += 1);
            Ok(Box::pin(resolve(operation)).await?.map(|located| Located { shards, ..located }))
        }
        Finding::Committed(found) => {
            let (had, needed) = (count(found.holders), shards_needed(&found.head));
            Err(operation.unavailable(&format!("read: {had} of the {needed} shards needed were found")))
        }
        Finding::TooFew => {
            let (had, slots, needed) = (gather.answers.len(), operation.quorum.slots(), operation.quorum.read());
            Err(operation.unavailable(&format!("read: {had} of {slots} slots answered, at least {needed} needed")))
        }
    }
}
