//! The acceptor's promises as a checker: what a drive has answered so far determines what it must answer later.

use crate::protocol::{Answer, Ballot, KeyState, Record};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
struct KeyModel {
    /// Every record that was ever sent, after the number of its write id and its payload.
    attempts: BTreeMap<Ballot, (u64, Vec<u8>, Record)>,
    acknowledged: BTreeSet<Ballot>,
    /// Highest ballot that was sent as committed.
    committed: Option<Ballot>,
    /// Promises reported, and what they listed.
    promises: Vec<(Ballot, BTreeSet<Ballot>, Option<Ballot>)>,
    /// Highest minimum ballot reported by a promise, a refusal or an acknowledgement.
    min_ballot: Ballot,
}

/// What a read that begins now must show of a key: its acknowledged records, and at least this minimum ballot.
pub type Owed = (BTreeSet<Ballot>, Ballot);

/// The checker.
#[derive(Default)]
pub struct Model {
    keys: BTreeMap<String, KeyModel>,
    last_id: u64,
    counter: u32,
    pub boots: Vec<u32>,
}

impl Model {
    pub fn begin_life(&mut self) {
        assert!(
            self.boots.is_sorted_by(|earlier, later| earlier < later),
            "boot numbers {:?}",
            self.boots
        );
    }
    /// How much was acknowledged and promised.
    pub fn reported(&self) -> usize {
        self.keys.values().map(|key| key.acknowledged.len() + key.promises.len()).sum()
    }
    /// Names of keys of which anything was acknowledged.
    pub fn acknowledged(&self) -> BTreeSet<String> {
        let acknowledged = self.keys.iter().filter(|(_, key)| !key.acknowledged.is_empty());
        acknowledged.map(|(name, _)| name.clone()).collect()
    }
    pub fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }
    /// A ballot around what the key has seen: mostly above, sometimes below its minimum ballot.
    pub fn near_ballot(&mut self, name: &str, now_ms: u64, choice: u64, node: u32) -> Ballot {
        let min_ballot = self.keys.get(name).map_or(Ballot::ZERO, |key| key.min_ballot);
        let clock = match choice {
            0 => (now_ms << 16) + self.last_id,
            1 => min_ballot.clock.saturating_sub(1).max(1),
            _ => min_ballot.clock.max(now_ms << 16) + 1 + self.last_id % 3,
        };
        // Never used twice.
        self.counter += 1;
        Ballot {
            clock,
            node,
            boot: self.counter,
        }
    }
    pub fn attempt(&mut self, name: &str, id: u64, payload: Vec<u8>, record: &Record) {
        let key = self.keys.entry(name.to_owned()).or_default();
        assert!(key.attempts.insert(record.ballot, (id, payload, record.clone())).is_none());
    }
    /// One of the records sent for a key.
    pub fn sent(&self, name: &str, choice: u64) -> Option<Record> {
        let attempts = &self.keys.get(name)?.attempts;
        attempts
            .values()
            .nth(choice as usize % attempts.len().max(1))
            .map(|(_, _, record)| record.clone())
    }
    pub fn id(&self, name: &str, ballot: Ballot) -> u64 {
        self.keys[name].attempts[&ballot].0
    }
    pub fn payload(&self, name: &str, ballot: Ballot) -> Vec<u8> {
        self.keys[name].attempts[&ballot].1.clone()
    }
    pub fn committed_sent(&mut self, name: &str, ballot: Ballot) {
        let key = self.keys.entry(name.to_owned()).or_default();
        key.committed = key.committed.max(Some(ballot));
    }
    pub fn published(&mut self, name: &str, ballot: Ballot, answer: &Answer) {
        let key = self.keys.entry(name.to_owned()).or_default();
        match answer {
            Answer::Ack => {
                for (promised, listed, committed) in &key.promises {
                    let allowed = ballot >= *promised || listed.contains(&ballot) || *committed > Some(ballot);
                    assert!(allowed, "{name}: {ballot} acknowledged, but {promised} was promised without it");
                }
                key.acknowledged.insert(ballot);
                key.min_ballot = key.min_ballot.max(ballot);
            }
            Answer::Refuse { min_ballot, committed, .. } => {
                assert!(
                    ballot < *min_ballot || committed.is_some_and(|committed| ballot <= committed),
                    "{name}: {ballot} refused for {min_ballot}"
                );
                key.min_ballot = key.min_ballot.max(*min_ballot);
            }
            Answer::ResolveFirst | Answer::Clock { .. } | Answer::NotStaged | Answer::Full => {}
            // Closed, or the device failed: no answer in the terms of the protocol.
            Answer::Failed(_) => {}
            other => panic!("{name}: {other:?}"),
        }
    }
    pub fn prepared(&mut self, name: &str, ballot: Ballot, answer: &Answer) {
        let key = self.keys.entry(name.to_owned()).or_default();
        match answer {
            Answer::Promise(state) => {
                let listed: BTreeSet<Ballot> = state.records.iter().map(|head| head.ballot).collect();
                for known in &key.acknowledged {
                    let excused = *known > ballot || key.committed > Some(*known) || listed.contains(known);
                    assert!(
                        excused,
                        "{name}: the promise of {ballot} does not list {known}, which was acknowledged"
                    );
                }
                key.min_ballot = key.min_ballot.max(ballot);
                key.promises.push((ballot, listed, state.committed));
            }
            Answer::Refuse { min_ballot, .. } => {
                assert!(ballot < *min_ballot);
                key.min_ballot = key.min_ballot.max(*min_ballot);
            }
            Answer::Clock { .. } | Answer::Full => {}
            // Closed, or the device failed: no answer in the terms of the protocol.
            Answer::Failed(_) => {}
            other => panic!("{name}: {other:?}"),
        }
    }
    /// What is owed of each key now.
    pub fn owed(&self) -> BTreeMap<String, Owed> {
        let owed = |key: &KeyModel| (key.acknowledged.clone(), key.min_ballot);
        self.keys.iter().map(|(name, key)| (name.clone(), owed(key))).collect()
    }
    /// What a read says must hold all that was acknowledged and not dropped, and nothing that nobody sent.
    pub fn check_state(&self, name: &str, state: &KeyState) {
        let owed = self.keys.get(name).map(|key| (key.acknowledged.clone(), key.min_ballot));
        self.check_state_since(&owed.unwrap_or_default(), name, state);
    }
    /// The same of a read that took a while: it must hold what was owed when it began.
    pub fn check_state_since(&self, (acknowledged, min_ballot): &Owed, name: &str, state: &KeyState) {
        let Some(key) = self.keys.get(name) else { return };
        let reported: Vec<Ballot> = state.records.iter().map(|head| head.ballot).collect();
        assert!(reported.is_sorted_by(|newer, older| newer > older), "{name}: {reported:?}");
        assert!(
            state.min_ballot >= *min_ballot,
            "{name}: the floor fell from {min_ballot} to {}",
            state.min_ballot
        );
        for ballot in &reported {
            assert!(key.attempts.contains_key(ballot), "{name}: nobody sent {ballot}");
        }
        for ballot in acknowledged {
            let dropped = key.committed > Some(*ballot);
            assert!(
                dropped || reported.contains(ballot),
                "{name}: {ballot} was acknowledged and is gone: {reported:?}, committed {:?}",
                key.committed
            );
        }
        assert!(
            state.committed <= key.committed,
            "{name}: nobody said that {:?} is committed",
            state.committed
        );
    }
}
