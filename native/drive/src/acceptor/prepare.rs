//! `Prepare`: promises, kept in memory up to a bound that is durable ahead of them (protocol.md, "Prepare").

use crate::acceptor::Acceptor;
use crate::acceptor::min_ballots::bound_clock;
use crate::format::STATE_RECORD_BYTES;
use crate::protocol::{Answer, Ballot, Key, KeyState};
use crate::space::Claim;
use crate::versions::may_promise;
use std::rc::Rc;

/// Promises for keys without records; beyond this the drive's minimum ballot rises over them instead.
const PROMISES_LIMIT: usize = 16_384;

impl Acceptor {
    /// Promises to accept nothing below `ballot`, or refuses.
    pub async fn prepare(self: &Rc<Acceptor>, key: &Key, ballot: Ballot) -> Answer {
        let mut has_lease = false;
        loop {
            if let Err(answer) = self.index.load(key).await {
                return answer;
            }
            if let Some(text) = self.health.failure() {
                return Answer::Failed(text);
            }
            if let Some(answer) = self.check_clock(key, ballot) {
                return answer;
            }
            if !may_promise(self.min_ballot(key), ballot) {
                self.contention.note_refusal(key, self.runtime.now());
                self.contention.give_up(key, ballot);
                return self.refuse(key).await;
            }
            if !std::mem::replace(&mut has_lease, true) && self.contention.take(key, ballot, self.runtime.now()).is_err() {
                if !self.contention.wait(&self.runtime, key, ballot).await {
                    return self.refuse(key).await;
                }
                continue;
            }
            if !self.index.has_memory(false) {
                match self.index.await_memory(false).await {
                    Ok(()) => continue,
                    Err(answer) => return answer,
                }
            }
            let uncovered = ballot.clock > self.state.get().bound_clock;
            if uncovered && !self.capacity.has_log_room(STATE_RECORD_BYTES, Claim::Removal) {
                match self.capacity.await_log_room(STATE_RECORD_BYTES, Claim::Removal).await {
                    Ok(()) => continue,
                    Err(answer) => return answer,
                }
            }
            let now = self.runtime.wall_ms();
            self.last_prepare_ms.set(now);
            if uncovered {
                if self.append_bound(bound_clock(ballot)).is_err() {
                    continue;
                }
                self.log.wake();
            }
            // Decided: from here on the promise holds. It is sent once everything that it reports is durable.
            let (state, pending) = self.promise(key, ballot);
            if (pending || ballot.clock > self.durable_bound.get())
                && let Err(answer) = self.log.all_durable().await
            {
                return answer;
            }
            return Answer::Promise(state);
        }
    }
    fn promise(&self, key: &Key, ballot: Ballot) -> (KeyState, bool) {
        self.highest_promise.set(self.highest_promise.get().max(ballot));
        let mut index = self.index.borrow_mut();
        // A row without versions may go at any time, and a promise in it with it.
        let has_versions = index.get(key).is_some_and(|row| !row.entries().is_empty());
        if has_versions && let Some(row) = index.change(key) {
            row.raise_min_ballot(ballot);
            let acceptor = self.state.get();
            return (
                row.state(acceptor.drive_min_ballot, self.backfilling_of(key), true),
                row.has_pending(),
            );
        }
        drop(index);
        let mut promises = self.promises.borrow_mut();
        promises.insert(key.to_own(), ballot);
        let mut acceptor = self.state.get();
        if promises.len() > PROMISES_LIMIT {
            // Minimum ballots may rise at any time; all of these are below the bound, which is what a restart would make of them.
            acceptor.drive_min_ballot = acceptor
                .drive_min_ballot
                .max(promises.values().copied().max().unwrap_or(Ballot::ZERO));
            self.state.set(acceptor);
            promises.clear();
        }
        let min_ballot = acceptor.drive_min_ballot.max(ballot);
        (
            KeyState {
                records: Vec::new(),
                committed: None,
                backfilling: self.backfilling_of(key),
                min_ballot,
            },
            false,
        )
    }
}
