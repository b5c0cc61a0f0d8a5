//! The drive's copy of its set's handoff state (rebalancing.md, "The handoff record").
//!
//! A new state applies to requests at once, which is safe because it is committed. It is reported only when it is durable, together with
//! every write that was admitted before it.

pub mod gate;
pub mod purge;
mod purge_progress;
pub mod writes;

use crate::acceptor::Acceptor;
use crate::acceptor::collect::just_above;
use crate::acceptor::layout_record::local_key;
use crate::capacity::{Capacity, RecordParts};
use crate::device::options::Tuning;
use crate::format::{Feature, Superblock};
use crate::handoff::purge_progress::{PURGE_DELAY, PurgeProgress};
use crate::handoff::writes::AdmittedWrites;
use crate::health::Health;
use crate::log::writer::LogWriter;
use crate::protocol::{Answer, HandoffState, HandoffStatus};
use crate::volume::{DeviceParts, Volume};
use bytes::Bytes;
use futures_util::lock::Mutex;
use openlake_io::Runtime;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

const RECORD: &str = "handoff";
const UNKNOWN_RECORD: &[u8] = &[0];

/// What a drive knows of its set's handoff record.
#[derive(Clone, Default)]
enum Knowledge {
    #[default]
    Unknown,
    Absent,
    State(Rc<HandoffState>),
}

impl Knowledge {
    fn state(&self) -> Option<&Rc<HandoffState>> {
        match self {
            Knowledge::State(state) => Some(state),
            Knowledge::Unknown | Knowledge::Absent => None,
        }
    }
    fn sequence(&self) -> u64 {
        self.state().map_or(0, |state| state.sequence)
    }
    fn epoch(&self) -> u32 {
        self.state().map_or(0, |state| state.placements.epoch)
    }
}

/// The handoff state of one drive, and what depends on it.
pub(crate) struct Handoff {
    runtime: Runtime,
    health: Rc<Health>,
    volume: Rc<Volume>,
    log: Rc<LogWriter>,
    capacity: Rc<Capacity>,
    acceptor: Rc<Acceptor>,
    set: u32,
    /// The superblock had the feature when the drive was opened.
    had_feature: bool,
    /// What requests are checked against.
    current: RefCell<Knowledge>,
    /// What a restart would find. No write is in flight that an earlier state admitted.
    stored: RefCell<Knowledge>,
    is_stored: Cell<bool>,
    /// Serializes changes. If one is canceled, the next completes it.
    lock: Mutex<()>,
    pub writes: AdmittedWrites,
    purge: RefCell<PurgeProgress>,
    purge_delay: Duration,
}

impl Handoff {
    /// Unknown until [`Handoff::restore`].
    pub fn new(device: DeviceParts, records: RecordParts, acceptor: &Rc<Acceptor>, superblock: &Superblock, tuning: &Tuning) -> Handoff {
        Handoff {
            runtime: device.runtime.clone(),
            health: device.health.clone(),
            volume: device.volume.clone(),
            log: records.log.clone(),
            capacity: records.capacity.clone(),
            acceptor: acceptor.clone(),
            set: superblock.identity.set,
            had_feature: superblock.features.has(Feature::Handoff),
            current: RefCell::default(),
            stored: RefCell::default(),
            is_stored: Cell::new(true),
            lock: Mutex::new(()),
            writes: AdmittedWrites::default(),
            purge: RefCell::default(),
            purge_delay: tuning.purge_delay.unwrap_or(PURGE_DELAY),
        }
    }
    /// Loads what an earlier run stored. `is_damaged`: the log may have lost records, and so a later state.
    pub async fn restore(&self, is_damaged: bool) {
        if self.had_feature && is_damaged {
            // If this fails, the drive takes no writes at all, and the next start finds the same damage.
            self.forget().await.ok();
            return;
        }
        let found = match self.acceptor.read_local(RECORD.to_owned()).await {
            Ok(Some(bytes)) if !bytes.is_empty() => {
                HandoffState::decode(&bytes).map_or(Knowledge::Unknown, |state| Knowledge::State(Rc::new(state)))
            }
            Ok(_) if !self.had_feature => Knowledge::Absent,
            Ok(_) | Err(_) => Knowledge::Unknown,
        };
        self.current.replace(found.clone());
        self.note_stored(found);
    }
    /// The state that requests are checked against.
    pub fn state(&self) -> Option<Rc<HandoffState>> {
        self.current.borrow().state().cloned()
    }
    pub fn is_unknown(&self) -> bool {
        matches!(*self.current.borrow(), Knowledge::Unknown)
    }
    /// Answers `Handoff`. A message cannot end an unknown state, because it may be older than a seal.
    pub async fn answer(&self, state: Option<Box<HandoffState>>) -> Answer {
        // The answer also tells the mover that this slot can take copies.
        if let Some(text) = self.health.failure() {
            return Answer::Failed(text);
        }
        if let Some(state) = state {
            let _turn = self.lock.lock().await;
            if !self.is_unknown()
                && let Err(answer) = self.advance(*state).await
            {
                return answer;
            }
        }
        if self.is_unknown() {
            return unknown();
        }
        let (stored, supply) = (self.stored.borrow(), self.capacity.supply());
        let space = self.volume.space();
        Answer::Handoff(HandoffStatus {
            sequence: stored.sequence(),
            epoch: stored.epoch(),
            is_purged: self.is_purged(),
            used_bytes: space.counted_bytes(),
            capacity_bytes: space.usable_bytes(supply),
        })
    }
    /// Makes the state unknown, durably. It sets no feature, because the set may have no state.
    pub async fn forget(&self) -> Result<(), Answer> {
        let _turn = self.lock.lock().await;
        self.switch(Knowledge::Unknown);
        self.store().await
    }
    /// Takes the result of a quorum read.
    pub async fn learn(&self, state: Option<HandoffState>) -> Result<(), Answer> {
        let _turn = self.lock.lock().await;
        match state {
            Some(state) => return self.advance(state).await,
            None if self.is_unknown() => self.switch(Knowledge::Absent),
            None => {}
        }
        self.store().await
    }
    async fn advance(&self, state: HandoffState) -> Result<(), Answer> {
        if state.sequence == 0 || HandoffState::decode(&state.encode()).as_ref() != Some(&state) {
            return Err(Answer::Failed(format!(
                "handoff state {} is malformed or too large",
                state.sequence
            )));
        }
        if state.sequence > self.current.borrow().sequence() {
            self.volume.enable(Feature::Handoff).await?;
            self.switch(Knowledge::State(Rc::new(state)));
        }
        self.store().await
    }
    fn switch(&self, knowledge: Knowledge) {
        self.current.replace(knowledge);
        self.is_stored.set(false);
        self.writes.begin_state();
    }
    async fn store(&self) -> Result<(), Answer> {
        if self.is_stored.get() {
            return Ok(());
        }
        let current = self.current.borrow().clone();
        if current.epoch() != self.stored.borrow().epoch() {
            // Voids fills that began earlier: their family may have left and returned since.
            let min_ballot = self.acceptor.state().drive_min_ballot;
            self.acceptor.raise_drive_min_ballot(just_above(min_ballot)).await?;
        }
        self.writes.earlier_ended().await;
        let bytes = match &current {
            Knowledge::Unknown => Bytes::from_static(UNKNOWN_RECORD),
            Knowledge::Absent => Bytes::new(),
            Knowledge::State(state) => state.encode(),
        };
        self.acceptor.keep_local(local_key(RECORD.to_owned()), bytes).await?;
        // A write that was canceled after its append has ended, but may not be durable yet.
        self.log.all_durable().await?;
        self.note_stored(current);
        Ok(())
    }
    fn note_stored(&self, knowledge: Knowledge) {
        self.purge
            .borrow_mut()
            .note_state(knowledge.state(), self.runtime.now(), self.purge_delay);
        self.stored.replace(knowledge);
        self.is_stored.set(true);
    }
}

fn unknown() -> Answer {
    Answer::Failed("the drive has not yet read which keys its set has handed off".to_owned())
}
