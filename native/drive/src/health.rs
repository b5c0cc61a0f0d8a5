//! A drive's health: state, counters, device latency, and the impact of its background work.

pub mod background_impact;
pub mod counter;
pub mod counters;
pub mod latency;
pub mod rebuilding;
pub mod state;

use crate::health::background_impact::BackgroundImpact;
use crate::health::counters::Counters;
use crate::health::state::{Concern, DriveState};
use std::cell::{Cell, OnceCell, RefCell};
use std::rc::Rc;

/// Health of an open drive, shared by its parts.
pub(crate) struct Health {
    state: RefCell<DriveState>,
    /// Takes no more requests, but still writes its last records.
    is_closing: Cell<bool>,
    is_closed: Cell<bool>,
    /// Wakes the tasks that wait for what a failed drive never does.
    when_failed: OnceCell<Box<dyn Fn()>>,
    pub counters: Rc<Counters>,
    pub impact: BackgroundImpact,
}

impl Health {
    /// A healthy drive.
    pub fn new(counters: Rc<Counters>) -> Health {
        Health {
            state: RefCell::new(DriveState::Healthy),
            is_closing: Cell::new(false),
            is_closed: Cell::new(false),
            when_failed: OnceCell::new(),
            counters,
            impact: BackgroundImpact::default(),
        }
    }
    /// `wake` is called once the drive has failed.
    pub fn when_failed(&self, wake: impl Fn() + 'static) {
        self.when_failed.set(Box::new(wake)).ok();
    }
    /// Why the drive takes no requests, if so.
    pub fn failure(&self) -> Option<String> {
        if self.is_closed.get() {
            return Some("the drive is closed".to_owned());
        }
        match &*self.state.borrow() {
            DriveState::Failed(text) => Some(text.clone()),
            DriveState::Healthy | DriveState::Suspect(_) | DriveState::Rebuilding(_) => None,
        }
    }
    /// Whether the drive works. One that closes is about to write its last checkpoint, behind which nothing shall come.
    pub fn is_at_work(&self) -> bool {
        self.failure().is_none() && !self.is_closing.get()
    }
    /// The state as it was noted last.
    pub fn state(&self) -> DriveState {
        self.state.borrow().clone()
    }
    /// Notes how the drive was found.
    pub fn set_state(&self, state: DriveState) {
        *self.state.borrow_mut() = state;
    }
    /// The drive is read-only from now on.
    pub fn fail(&self, text: String) {
        self.counters.errors.add(1);
        self.set_state(DriveState::Failed(text));
        if let Some(wake) = self.when_failed.get() {
            wake();
        }
    }
    /// The drive works on, but an operator should look at it.
    pub fn suspect(&self, concern: impl Into<Concern>) {
        let mut state = self.state.borrow_mut();
        if !matches!(&*state, DriveState::Failed(_)) {
            *state = DriveState::Suspect(concern.into());
        }
    }
    /// Whether the drive is closed.
    pub fn is_closed(&self) -> bool {
        self.is_closed.get()
    }
    /// Whether it writes its last records.
    pub fn is_closing(&self) -> bool {
        self.is_closing.get()
    }
    /// Begins to close; whether that had begun before.
    pub fn begin_closing(&self) -> bool {
        self.is_closing.replace(true)
    }
    /// The drive is closed.
    pub fn close(&self) {
        self.is_closed.set(true);
    }
}
