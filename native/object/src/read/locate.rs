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
use crate::read::gather::{Gather, STRAGGLER_FACTOR};
use crate::read::locate_range::locate_range;
use crate::read::resolve::resolve;
use crate::read::slices::Slices;
use crate::read::version::Located;
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit, count};
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Ballot, Head, Kind, Want};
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
        let mut gather = ask_first_slots(operation, need);
        let finding = collect_answers(&mut gather, need, incomplete).await?;
        let Some(mut located) = conclude(operation, &mut gather, finding, need).await? else {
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
async fn collect_answers(gather: &mut Gather, need: Need, incomplete: Option<Ballot>) -> Result<Finding, StoreError> {
    let (operation, quorum) = (gather.operation.clone(), gather.operation.quorum);
    let mut all_asked = false;
    let finding = loop {
        let reply = gather.next(time_to_wait(gather, need, all_asked, incomplete)).await;
        if reply == Some(true) && gather.answers.len() >= quorum.read() {
            let finding = gather.evaluate();
            if is_final(&finding, need) {
                break finding;
            }
        }
        if reply == Some(true) && matches!(need, Need::Small { .. }) {
            gather.ask_for_enough_shards();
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
    Ok(finding)
}

fn ask_first_slots(operation: &Rc<Operation>, need: Need) -> Gather {
    let want = match need {
        Need::Peek => operation.target().properties().peek,
        Need::Head | Need::Range(_) => Want::Heads,
        Need::Data { first, count } => Want::Blocks { first, count },
        Need::Small { count } => Want::Blocks { first: 0, count },
    };
    let mut gather = Gather::new(operation, want);
    match need {
        Need::Peek | Need::Head | Need::Range(_) => drop(gather.ask_more(operation.quorum.read())),
        Need::Data { .. } => drop(gather.ask_more(operation.quorum.read_data())),
        Need::Small { .. } => gather.ask_for_small_object(),
    }
    gather
}

/// How long the next answer is worth waiting for.
fn time_to_wait(gather: &Gather, need: Need, all_asked: bool, incomplete: Option<Ballot>) -> Duration {
    let operation = &gather.operation;
    if !all_asked {
        return operation.hedge_delay();
    }
    // Below W answers nothing can be resolved, and with too few shards nothing can be decoded. Only the late slots can help, unless another
    // round is to come.
    let is_last_chance = |found: &Found| incomplete == Some(found.head.ballot) || gather.answers.len() < shards_needed(&found.head);
    let lacks_shards = || matches!(gather.evaluate(), Finding::Committed(found) if !need.is_met_by(&found) && is_last_chance(&found));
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

/// The version found, resolved if it is in doubt. It may have too few holders.
async fn conclude(operation: &Rc<Operation>, gather: &mut Gather, finding: Finding, need: Need) -> Result<Option<Located>, StoreError> {
    let shards = std::mem::take(&mut gather.shards);
    let located = |found: Found, shards| Located {
        shards,
        unheard: gather.unheard(),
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
