//! What the world and its engines share.

use crate::runtime::executor::Runtime;
use crate::sim::state::State;
use std::cell::{RefCell, RefMut};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// Nodes that were woken and need an iteration. Real threads may add some.
pub(crate) type WokenList = Arc<Mutex<Vec<(u32, u64)>>>;

/// What the world and its engines share.
pub(crate) struct Shared {
    pub(crate) state: RefCell<State>,
    pub(crate) woken: WokenList,
    /// The runtimes of running nodes.
    pub(crate) runtimes: RefCell<BTreeMap<u32, Runtime>>,
}

impl Shared {
    /// The state. Resources whose handles were dropped are closed first.
    pub(crate) fn enter(&self) -> RefMut<'_, State> {
        let mut state = self.state.borrow_mut();
        state.close_dropped();
        state
    }
}
