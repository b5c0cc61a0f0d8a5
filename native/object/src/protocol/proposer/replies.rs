//! Sends the requests of both phases, and records their answers.

use super::{Proposer, Reply};
use crate::set::slot_mask::{SlotMask, bit};
use futures_util::FutureExt;
use futures_util::future::{Either, select};
use openlake_drive::{Answer, Ballot, Request};
use openlake_io::Instant;
use std::pin::pin;
use std::time::Duration;

/// First wait before an unanswered accept is sent again. Doubles with each try.
const RESEND_AFTER: Duration = Duration::from_millis(10);
/// One ballot is sent to a slot at most so often.
const MAX_TRIES: u8 = 8;

impl Proposer {
    /// Up to which ballot a slot may lack what it had: its drive is being backfilled, or replaced another one.
    fn forgotten(&self, slot: u8, backfilling: Option<Ballot>) -> Option<Ballot> {
        backfilling.max(self.operation.coordinator.slots.forgotten(self.operation.slot_id(slot)))
    }
    /// The slot answers.
    pub(super) fn note_memory(&mut self, slot: u8, backfilling: Option<Ballot>) {
        let forgotten = self.forgotten(slot, backfilling);
        self.rounds.iter_mut().for_each(|round| round.note_memory(slot, forgotten));
    }

    /// Waits for one answer and notes it. False: `until` or the operation's deadline passed, or no slot is left to answer.
    pub(super) async fn next_reply(&mut self, until: Option<Instant>) -> bool {
        let deadline = self.operation.deadline.at();
        let until = until.map_or(deadline, |until| until.min(deadline));
        let runtime = &self.operation.coordinator.runtime;
        if until <= runtime.now() {
            return false;
        }
        let reply = {
            let alarm = pin!(runtime.sleep_until(until));
            match select(self.replies.next(), alarm).await {
                Either::Left((Some(reply), _)) => reply,
                Either::Left((None, _)) | Either::Right(_) => return false,
            }
        };
        if reply.is_accept {
            self.take_accept(reply)
        } else {
            self.take_prepare(reply)
        }
        true
    }

    fn take_accept(&mut self, reply: Reply) {
        let Some(index) = self.rounds.iter().position(|round| round.ballot() == reply.ballot) else {
            return;
        };
        let slot = reply.slot;
        let current = index + 1 == self.rounds.len();
        if let Ok(Answer::Refuse {
            min_ballot,
            committed,
            backfilling,
        }) = reply.result
        {
            self.min_ballot = self.min_ballot.max(min_ballot);
            self.operation.coordinator.learn_min_ballot(min_ballot);
            let forgotten = self.forgotten(slot, backfilling);
            return self.rounds[index].note_refusal(slot, committed, forgotten);
        }
        let round = &mut self.rounds[index];
        let hopeless = match reply.result {
            Ok(Answer::Ack) => return round.note_accepted(slot),
            Ok(Answer::NotStaged) => {
                round.flipped ^= bit(slot);
                false
            }
            Ok(Answer::ResolveFirst) => return round.note_unresolved(slot),
            Ok(Answer::Full | Answer::Behind | Answer::Redirect(_) | Answer::Sealed) => return round.note_untaken(slot),
            Err(_) => false,
            Ok(_) => true,
        };
        if round.note_silence(slot, hopeless) && current {
            let tries = self.rounds[index].tries(slot);
            if tries < MAX_TRIES {
                self.send_accept(index, slot, RESEND_AFTER * (1 << tries.min(6)) / 2);
            } else {
                self.rounds[index].note_silence(slot, true);
            }
        }
    }

    fn take_prepare(&mut self, reply: Reply) {
        if let Ok(Answer::Refuse { min_ballot, .. }) = &reply.result {
            self.min_ballot = self.min_ballot.max(*min_ballot);
            self.operation.coordinator.learn_min_ballot(*min_ballot);
        }
        if reply.ballot != self.prepared || self.closed & bit(reply.slot) != 0 {
            return;
        }
        self.closed |= bit(reply.slot);
        match reply.result {
            Ok(Answer::Promise(state)) => {
                self.min_ballot = self.min_ballot.max(state.min_ballot);
                let forgotten = self.forgotten(reply.slot, state.backfilling);
                for round in self.rounds.iter_mut().filter(|round| round.own) {
                    round.note_promise(reply.slot, &state, forgotten);
                }
                self.note_memory(reply.slot, state.backfilling);
                self.answers.push((reply.slot, state));
            }
            Ok(Answer::Refuse { backfilling, .. }) => {
                self.refusals |= bit(reply.slot);
                self.note_memory(reply.slot, backfilling);
            }
            _ => {}
        }
    }

    pub(super) fn send_accepts(&mut self, index: usize, slots: SlotMask) {
        for slot in self.operation.slots().filter(|slot| slots & bit(*slot) != 0) {
            self.send_accept(index, slot, Duration::ZERO);
        }
    }

    fn send_accept(&mut self, index: usize, slot: u8, delay: Duration) {
        let round = &mut self.rounds[index];
        let Some(record) = round.proposal.record(slot, round.flipped & bit(slot) != 0) else {
            return;
        };
        round.note_sent(slot);
        let operation = self.operation.clone();
        let (key, ballot) = (operation.key.clone(), record.ballot);
        let request = Request::Accept { key, record };
        let reply = async move {
            if !delay.is_zero() {
                operation.coordinator.runtime.sleep(delay.min(operation.deadline.remaining())).await;
            }
            let result = operation.ask(slot, &request).await;
            Reply {
                is_accept: true,
                ballot,
                slot,
                result,
            }
        };
        self.replies.push(reply.boxed_local());
    }

    pub(super) fn send_prepare(&mut self, slot: u8) {
        let operation = self.operation.clone();
        let ballot = self.prepared;
        let reply = async move {
            let key = operation.key.clone();
            let result = operation.ask(slot, &Request::Prepare { key, ballot }).await;
            Reply {
                is_accept: false,
                ballot,
                slot,
                result,
            }
        };
        self.replies.push(reply.boxed_local());
    }
}
