//! Runs the two phases of the protocol, prepare and accept, for one operation on one key.
//!
//! ```text
//! prepare ----> W promises ----> evaluate   ----> propose (accept) ----> W acceptances: committed
//!    ^                                                 |
//!    +---------------- refused: higher ballot ---------+
//! ```
//!
//! Late answers count too: as soon as W drives have accepted any attempt of this write, it has succeeded.

mod replies;

use crate::protocol::decide::Attempt;
use crate::protocol::outcome::{Prepared, Proposed};
use crate::protocol::prepare_guard::PrepareGuard;
use crate::protocol::proposal::Proposal;
use crate::protocol::round::{Round, RoundState};
use crate::protocol::shared_write::SharedWrite;
use crate::set::calls::Calls;
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit, count};
use openlake_drive::{Answer, Ballot, KeyState, Request, WriteId};
use openlake_io::Instant;
use openlake_peer::CallError;
use smallvec::SmallVec;
use std::rc::Rc;
use std::time::Duration;

/// If some slots refused a prepare, the others get this multiple of the hedge delay: they may have queued it behind other writers.
const CONTENDED_TIMEOUT: u32 = 8;

/// An answer, or why there is none.
struct Reply {
    is_accept: bool,
    ballot: Ballot,
    slot: u8,
    result: Result<Answer, CallError>,
}

/// The proposer of one write, or of what resolves a key.
pub(crate) struct Proposer {
    operation: Rc<Operation>,
    min_ballot: Ballot,
    rounds: SmallVec<Round, 1>,
    answers: Vec<(u8, KeyState)>,
    prepared: Ballot,
    guard: Option<PrepareGuard>,
    refusals: SlotMask,
    closed: SlotMask,
    witnessed: Option<Ballot>,
    shared: Option<SharedWrite>,
    /// Slow slots get this multiple of the hedge delay in a prepare.
    wait_factor: u32,
    replies: Calls<Reply>,
}

impl Proposer {
    /// `min_ballot`: the highest ballot seen so far.
    pub fn new(operation: Rc<Operation>, min_ballot: Ballot) -> Proposer {
        Proposer {
            operation,
            min_ballot,
            rounds: SmallVec::new(),
            answers: Vec::new(),
            prepared: Ballot::ZERO,
            guard: None,
            refusals: 0,
            closed: 0,
            witnessed: None,
            shared: None,
            wait_factor: 1,
            replies: Calls::default(),
        }
    }
    /// The same for a write that others may propose too. All ballots are above the one that was promised before any coordinator proposed
    /// it.
    pub fn of_shared(operation: Rc<Operation>, min_ballot: Ballot, shared: Option<SharedWrite>) -> Proposer {
        let since = shared.map(|shared| shared.since);
        Proposer {
            shared,
            witnessed: since,
            ..Proposer::new(operation, min_ballot.max(since.unwrap_or(Ballot::ZERO)))
        }
    }
    /// Gives slow slots more time in the next prepare, as the last one left something open.
    pub fn wait_for_contention(&mut self) {
        self.wait_factor = (self.wait_factor * 4).min(256);
    }
    pub fn shared(&self) -> Option<SharedWrite> {
        self.shared
    }
    /// A new ballot, above all seen.
    pub fn next_ballot(&mut self) -> Ballot {
        let ballot = self.operation.next_ballot(self.min_ballot);
        self.min_ballot = self.min_ballot.max(ballot);
        ballot
    }
    /// The highest ballot seen or used.
    pub fn min_ballot(&self) -> Ballot {
        self.min_ballot
    }
    /// What is known of each attempt.
    pub fn attempts(&self) -> Vec<Attempt> {
        self.rounds.iter().filter(|round| round.own).map(Round::attempt).collect()
    }
    /// Whether the write may have taken effect, through this coordinator or another one.
    pub fn has_proposed(&self) -> bool {
        self.rounds.iter().any(|round| round.own) || self.shared.is_some_and(|shared| !shared.alone)
    }
    /// Whether this write was found re-proposed by another coordinator, and re-proposed here: those ballots are no attempts.
    pub fn has_finished(&self, write_id: WriteId) -> bool {
        self.rounds.iter().any(|round| !round.own && round.proposal.write_id() == write_id)
    }
    /// Whether drives had no room for the last proposal.
    pub fn met_no_room(&self) -> bool {
        self.rounds.last().is_some_and(Round::met_no_room)
    }
    /// Whether drives want the key resolved before they take more, although a prepare came before the last proposal. Returns true once.
    pub fn take_unresolved(&mut self) -> bool {
        self.rounds.last_mut().is_some_and(Round::take_unresolved)
    }
    /// All slots were asked again. The refusals of those that did not answer are doubtful: their drives may have been replaced.
    pub fn note_answers(&mut self, answers: &[(u8, KeyState)]) {
        self.rounds.iter_mut().for_each(Round::doubt_all);
        for (slot, state) in answers {
            self.note_memory(*slot, state.backfilling);
        }
    }
    /// The ballot of the last prepare.
    pub fn prepared(&self) -> Ballot {
        self.prepared
    }
    /// Promises of the last prepare.
    pub fn answers(&self) -> &[(u8, KeyState)] {
        &self.answers
    }
    /// Lowest ballot of this write that a read quorum promised or accepted.
    pub fn witnessed(&self) -> Option<Ballot> {
        let accepted = self
            .rounds
            .iter()
            .filter(|round| round.own && count(round.accepted) >= self.operation.quorum.read())
            .map(Round::ballot);
        accepted.chain(self.witnessed).min()
    }
    /// Before another prepare: records the last one, if a read quorum promised it.
    fn close_prepare(&mut self) {
        if self.answers.len() >= self.operation.quorum.read() {
            self.witnessed = Some(self.witnessed.map_or(self.prepared, |earlier| earlier.min(self.prepared)));
        }
    }

    /// Sends a proposal to its slots and waits for the outcome. `held`: slots that accepted this ballot before. `own`: an attempt of this
    /// write, not the version of another writer.
    pub async fn propose(&mut self, proposal: Proposal, held: SlotMask, own: bool) -> Proposed {
        let operation = self.operation.clone();
        if let Some(guard) = &mut self.guard {
            guard.note_accept(proposal.ballot());
        }
        let index = self.rounds.len();
        let round = Round::new(proposal, own, held, operation.quorum.slots());
        let targets = round.targets();
        let slow = if round.proposal.is_inline() {
            operation.slots_to_leave_out(targets)
        } else {
            0
        };
        self.rounds.push(round);
        self.send_accepts(index, targets & !slow);
        if slow != 0 && !Box::pin(self.is_accepted_by_default_quorum(index)).await {
            self.send_accepts(index, slow);
        }
        let mut until: Option<Instant> = None;
        loop {
            if let Some(ballot) = self.own_committed()
                && ballot != self.rounds[index].ballot()
            {
                return Proposed::OwnCommitted(ballot);
            }
            match self.rounds[index].state(operation.quorum.write()) {
                RoundState::Committed => return Proposed::Committed,
                RoundState::Refused => return Proposed::Refused,
                RoundState::Silent if !self.rounds[index].awaits_more_untaken() => return Proposed::Silent,
                RoundState::Doubtful | RoundState::Silent if until.is_none() => {
                    until = Some(operation.coordinator.after(operation.hedge_delay()))
                }
                RoundState::Doubtful | RoundState::Silent | RoundState::Open => {}
            }
            if !self.next_reply(until).await {
                let refused = self.rounds[index].state(operation.quorum.write()) == RoundState::Doubtful;
                return if refused { Proposed::Refused } else { Proposed::Silent };
            }
        }
    }

    /// Waits for that while the slots answer as usual.
    async fn is_accepted_by_default_quorum(&mut self, index: usize) -> bool {
        let (needed, delay) = (self.operation.quorum.default_write(), self.operation.hedge_delay());
        let until = self.operation.coordinator.after(delay * CONTENDED_TIMEOUT);
        while count(self.rounds[index].accepted) < needed {
            if self.rounds[index].met_trouble() || !self.next_reply(Some(until)).await {
                return false;
            }
        }
        true
    }

    /// Asks all slots to promise a new ballot. Once W did, `enough` decides whether their answers suffice; if not, the slow ones get a
    /// grace period.
    pub async fn prepare(&mut self, enough: impl Fn(&Proposer) -> bool) -> Prepared {
        let operation = self.operation.clone();
        let (write, slots) = (operation.quorum.write(), operation.quorum.slots());
        self.close_prepare();
        self.prepared = self.next_ballot();
        self.guard = Some(PrepareGuard::new(operation.clone(), self.prepared));
        self.answers.clear();
        self.rounds.iter_mut().for_each(Round::doubt_all);
        (self.refusals, self.closed) = (0, 0);
        for slot in operation.slots() {
            self.send_prepare(slot);
        }
        let (mut until, mut had_enough): (Option<Instant>, bool) = (None, false);
        loop {
            if let Some(origin) = self.own_committed() {
                return Prepared::OwnCommitted(origin);
            }
            let answered = count(self.closed);
            let promised = self.answers.len() >= write;
            // Slow slots are awaited only after a prepare has left something open.
            let unawaited = if self.wait_factor == 1 { operation.slow_slots() } else { 0 };
            if promised && (count(self.closed | unawaited) == slots || enough(self)) {
                return Prepared::Promised(self.prepared);
            }
            if !promised && self.answers.len() + (slots - answered) < write {
                return self.fell_short();
            }
            // With W promises, the others can only add information. With fewer, they may be queued behind other writers.
            if promised && !had_enough {
                (until, had_enough) = (Some(operation.coordinator.after(operation.hedge_delay() * self.wait_factor)), true);
            } else if until.is_none() && self.refusals != 0 {
                until = Some(
                    operation
                        .coordinator
                        .after(operation.hedge_delay() * self.wait_factor * CONTENDED_TIMEOUT),
                );
            }
            if !self.next_reply(until).await {
                return if promised {
                    Prepared::Promised(self.prepared)
                } else {
                    self.fell_short()
                };
            }
        }
    }

    fn fell_short(&mut self) -> Prepared {
        self.abandon_prepare();
        if self.refusals != 0 { Prepared::Refused } else { Prepared::TooFew }
    }
    /// Nothing will be proposed at the prepared ballot: unblocks the writers queued behind it.
    pub fn abandon_prepare(&mut self) {
        self.guard = None;
    }

    /// Waits at most `wait` for the slots that are up and have not answered the last proposal.
    pub async fn await_stragglers(&mut self, wait: Duration) {
        let operation = self.operation.clone();
        let until = operation.coordinator.after(wait);
        let is_up = |slot: u8| !operation.coordinator.slot_health.is_down(operation.slot_id(slot));
        let is_awaited = |round: &Round| operation.slots().any(|slot| round.open() & bit(slot) != 0 && is_up(slot));
        while self.rounds.last().is_some_and(is_awaited) && self.next_reply(Some(until)).await {}
    }

    /// Waits at most `wait` until `needed` slots have accepted the last proposal, or all have answered.
    pub async fn await_acceptances(&mut self, needed: usize, wait: Duration) {
        let until = self.operation.coordinator.after(wait);
        let is_awaited = |round: &Round| count(round.accepted) < needed && round.open() != 0;
        while self.rounds.last().is_some_and(is_awaited) && self.next_reply(Some(until)).await {}
    }

    /// An attempt that W drives accepted, if there is one.
    pub fn own_committed(&self) -> Option<Ballot> {
        let write = self.operation.quorum.write();
        self.rounds
            .iter()
            .find(|round| round.own && count(round.accepted) >= write)
            .map(Round::ballot)
    }

    /// The version at `ballot` is committed: marks it on the drives that accepted it, and in the background on those that still do. Returns
    /// the slots that have it so far.
    pub fn mark_committed(self, ballot: Ballot) -> SlotMask {
        let operation = self.operation;
        let accepted = self
            .rounds
            .iter()
            .filter(|round| round.ballot() == ballot)
            .fold(0, |mask, round| mask | round.accepted);
        // A prepare shows that others may be waiting for this key.
        let may_wait = self.prepared == Ballot::ZERO && self.rounds.iter().all(|round| round.own);
        send_marks(&operation, ballot, accepted, may_wait);
        let mut replies = self.replies;
        if replies.is_empty() {
            operation.note_missing(accepted);
            return accepted;
        }
        let runtime = operation.coordinator.runtime.clone();
        runtime.spawn(async move {
            let mut all = accepted;
            while let Some(reply) = replies.next().await {
                if reply.is_accept && reply.ballot == ballot && reply.result == Ok(Answer::Ack) {
                    send_marks(&operation, ballot, bit(reply.slot), may_wait);
                    all |= bit(reply.slot);
                }
            }
            operation.note_missing(all);
        });
        accepted
    }
}

/// Sends commit marks. With `may_wait`, they travel with the next requests to their nodes if those come soon.
fn send_marks(operation: &Operation, ballot: Ballot, slots: SlotMask, may_wait: bool) {
    if !may_wait {
        return operation.send_committed(ballot, slots);
    }
    for slot in operation.slots().filter(|slot| slots & bit(*slot) != 0) {
        let (id, key) = (operation.slot_id(slot), operation.key.clone());
        operation.coordinator.slots.piggyback(id, Request::MarkCommitted { key, ballot });
    }
}
