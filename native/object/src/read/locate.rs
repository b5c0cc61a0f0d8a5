//! Finds the version of a key that a reader may return, and resolves it first if it is in doubt (protocol.md, "Reads").
//!
//! ```text
//!   ask M drives (HEAD, small object), or R drives (GET, with the first blocks)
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
//!
//! The answers of a round are no snapshot: a late one can show a version that the others had not received yet. So too few holders are
//! final only if the round before found the same version (protocol.md, "Overwritten keys").

use crate::body::byte_span::ByteSpan;
use crate::body::memory::Hold;
use crate::body::stripe::{INLINE_BYTES, geometry_of, shards_needed};
use crate::error::StoreError;
use crate::protocol::evaluate::{Finding, Found};
use crate::read::gather::Gather;
use crate::read::locate_range::locate_range;
use crate::read::plan::Goal;
use crate::read::resolve::resolve;
use crate::read::round::{Reply, Round};
use crate::read::slices::Slices;
use crate::read::version::Located;
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit, count, mask_of};
use crate::set::slot_order::{read_order, small_object_order};
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Ballot, Head, Kind, Want};
use std::rc::Rc;

/// What a reader needs of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    /// Its head. One holder is enough.
    Head,
    /// The same without counting as a use of the object.
    Peek,
    /// Its bytes, these blocks at once.
    Data { first: u32, count: u32 },
    /// The same from the first block, of an object that may be small. More than M slots are asked only once an answer shows that it is not.
    Small { count: u32 },
    /// At most a stripe of its bytes. Only M slots need to answer.
    Range(ByteSpan),
}

impl Need {
    /// Whether enough of the version was found.
    fn is_met_by(self, found: &Found) -> bool {
        self.is_met_with(&found.head, found.holders)
    }
    fn is_met_with(self, head: &Head, holders: SlotMask) -> bool {
        matches!(self, Need::Head | Need::Peek | Need::Range(_)) || count(holders) >= shards_needed(head)
    }
    /// Without memory to spare, blocks do not come with the head.
    pub fn as_memory_allows(self, operation: &Operation) -> (Need, Option<Hold>) {
        let stripes = |count: u32| count as usize * operation.stripe_bytes() as usize;
        let (bytes, without_blocks) = match self {
            Need::Data { first, count } => (stripes(count), Need::Data { first, count: 0 }),
            Need::Small { count } => (stripes(count), Need::Small { count: 0 }),
            Need::Range(span) => (span.length as usize, Need::Range(ByteSpan { length: 0, ..span })),
            Need::Head | Need::Peek => (0, self),
        };
        let hold = (bytes > 0).then(|| operation.coordinator.body_budget.take(bytes)).flatten();
        (if hold.is_some() { self } else { without_blocks }, hold)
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
    if let Need::Range(range) = need
        && let Some(located) = Box::pin(locate_range(operation, range)).await
    {
        return Ok(located);
    }
    let mut incomplete = None;
    loop {
        let mut gather = Gather::new(operation, want_of(operation, need));
        let (finding, unheard) = collect_answers(&mut gather, need, incomplete).await?;
        let Some(mut located) = conclude(&mut gather, finding, unheard, need).await? else {
            return Ok(None);
        };
        if let Need::Range(_) = need {
            return Ok(Some(Located::for_slices(operation, located.head, Slices::default())));
        }
        if need.is_met_with(&located.head, located.holders) {
            return Ok(Some(located));
        }
        let (had, needed) = (count(located.holders), shards_needed(&located.head));
        let previous = incomplete.replace(located.head.ballot);
        if previous == incomplete || gather.answers.len() < needed || operation.deadline.remaining().is_zero() {
            return Err(operation.unavailable(&format!("read: {had} of the {needed} shards needed were found")));
        }
        // Writers may be faster than any round. The slots have accepted this version by now, and keep it for readers.
        if previous.is_some() && outlives_overwrite(&located.head) {
            located.holders |= gather.answers.iter().fold(0, |mask, (slot, _)| mask | bit(*slot));
            return Ok(Some(located));
        }
    }
}

/// Whether drives keep the shards of the version for a while after it is overwritten.
fn outlives_overwrite(head: &Head) -> bool {
    geometry_of(head.coding, head.payload_size).shard_length(0) > INLINE_BYTES as u64
}

/// Asks further slots until the answers are final, or none is left. `incomplete`: the version of which the round before lacked shards.
/// Also returns the slots that have neither answered nor failed.
async fn collect_answers(gather: &mut Gather, need: Need, incomplete: Option<Ballot>) -> Result<(Finding, SlotMask), StoreError> {
    let operation = gather.operation.clone();
    let mut round = Round::new(&operation, first_goal(&operation, need), gather.weight());
    let finding = loop {
        let reply = round.next(gather).await;
        if reply == Some(Reply::Useful) && gather.answers.len() >= operation.quorum.read() {
            let finding = gather.evaluate();
            if is_final(&finding, need) {
                break finding;
            }
        }
        match (round.plan.goal, reply) {
            _ if operation.router.has_moved() => return Err(StoreError::Moved),
            (Goal::Everyone { .. }, None) => break gather.evaluate(),
            (Goal::Everyone { .. }, Some(_)) => round.plan.goal = goal_of_all(gather, need, incomplete),
            (Goal::Quorum { needed, .. }, Some(Reply::Useful)) if matches!(need, Need::Small { .. }) => {
                round.plan.goal = goal_of_wider(gather, needed).unwrap_or(round.plan.goal);
            }
            (_, Some(Reply::Useful)) => {}
            // A slot failed, or the answers of all that were asked are inconclusive.
            (_, Some(Reply::Useless) | None) => round.plan.restart_with(goal_of_all(gather, need, incomplete)),
        }
    };
    Ok((finding, round.plan.unasked() | round.plan.awaited()))
}

fn want_of(operation: &Operation, need: Need) -> Want {
    match need {
        Need::Peek => operation.target().properties().peek,
        Need::Head | Need::Range(_) => Want::Heads,
        Need::Data { first, count } => Want::Blocks { first, count },
        Need::Small { count } => Want::Blocks { first: 0, count },
    }
}

fn first_goal(operation: &Operation, need: Need) -> Goal {
    let quorum = operation.quorum;
    let (first, needed) = match need {
        Need::Peek | Need::Head | Need::Range(_) => (0, quorum.read()),
        Need::Data { .. } => (0, quorum.read_data()),
        Need::Small { .. } => (
            mask_of(small_object_order(operation).into_iter().take(quorum.read())),
            quorum.read(),
        ),
    };
    Goal::Quorum { first, needed }
}

/// The goal for the newest version of the last answer, if that needs more shards than were `expected`.
fn goal_of_wider(gather: &Gather, expected: usize) -> Option<Goal> {
    let newest = gather.answers.last().and_then(|(_, state)| state.records.first());
    let needed = newest.map(shards_needed).filter(|needed| *needed > expected)?;
    // The first calls may have gone to parity slots, whose blocks would have to be decoded.
    let first = mask_of(read_order(&gather.operation).into_iter().take(needed));
    Some(Goal::Quorum { first, needed })
}

/// Below W answers nothing can be resolved, and with too few shards nothing can be decoded. Only the late slots can help then, unless
/// another round is to come.
fn goal_of_all(gather: &Gather, need: Need, incomplete: Option<Ballot>) -> Goal {
    let quorum = gather.operation.quorum;
    let is_last_chance = |found: &Found| incomplete == Some(found.head.ballot) || gather.answers.len() < shards_needed(&found.head);
    let lacks_shards = || matches!(gather.evaluate(), Finding::Committed(found) if !need.is_met_by(&found) && is_last_chance(&found));
    let needs_all = gather.answers.len() >= quorum.write() && lacks_shards();
    let needed = if needs_all { quorum.slots() } else { quorum.write() };
    Goal::Everyone { needed, ignored: 0 }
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

/// The version found, resolved if it is in doubt. It may have too few holders.
async fn conclude(gather: &mut Gather, finding: Finding, unheard: SlotMask, need: Need) -> Result<Option<Located>, StoreError> {
    let (operation, shards) = (&gather.operation, std::mem::take(&mut gather.shards));
    let located = |found: Found, shards| Located {
        shards,
        unheard,
        ..Located::new(found.head, found.holders)
    };
    match finding {
        Finding::Absent => Ok(None),
        Finding::Committed(found) => {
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
        Finding::TooFew => {
            let (had, slots, needed) = (gather.answers.len(), operation.quorum.slots(), operation.quorum.read());
            Err(operation.unavailable(&format!("read: {had} of {slots} slots answered, at least {needed} needed")))
        }
    }
}
