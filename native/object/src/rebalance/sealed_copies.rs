//! Copies under a seal: their memory, and the bytes that they leave staged when the seal times out.

use crate::read::version::{Located, ReadError};
use crate::set::operation::Operation;
use crate::write::duplicates::Candidates;
use crate::write::stage::Staged;
use crate::write::transfer::{Transferred, needed_to_transfer, transfer};
use futures_util::lock::Mutex;
use openlake_drive::{Ballot, Key, Position, WriteId};
use openlake_qos::Direction;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// Those of one mover.
#[derive(Default)]
pub(super) struct SealedCopies {
    /// The writes that a seal blocks may hold all memory, so one copy at a time may exceed the budget.
    overdraft: Mutex<()>,
    /// Copies that are in flight or were canceled, each with its target. A canceled copy is not unstaged at once, because drives would then
    /// refuse its next attempt, which has the same write id.
    unfinished: RefCell<BTreeMap<Key, (Rc<Operation>, WriteId)>>,
}

fn unstage(target: &Operation, write_id: WriteId) {
    Staged::new(write_id, Vec::new(), Ballot::ZERO).discard(target);
}

impl SealedCopies {
    /// As [`transfer`]. It never waits for the memory of clients, and may be canceled.
    pub async fn transfer(
        &self,
        source: &Rc<Operation>,
        located: Located,
        target: &Rc<Operation>,
        candidates: &Candidates,
    ) -> Result<Transferred, ReadError> {
        let needed = usize::try_from(needed_to_transfer(target, &located.head)).unwrap_or(usize::MAX);
        let memory = target.coordinator.body_budget.try_admit(Direction::Upload, needed);
        let _overdraft = match memory {
            Some(_) => None,
            None => Some(self.overdraft.lock().await),
        };
        let (key, write_id) = (&target.key, located.head.write_id);
        self.supersede(key, write_id);
        self.unfinished.borrow_mut().insert(key.clone(), (target.clone(), write_id));
        let copied = transfer(source, located, target, candidates, None).await;
        self.unfinished.borrow_mut().remove(key);
        copied
    }
    /// A copy of the key begins. It takes over what a canceled copy of the same write has staged, and the bytes of another write are freed.
    pub fn supersede(&self, key: &Key, write_id: WriteId) {
        let canceled = self.unfinished.borrow_mut().remove(key);
        if let Some((target, staged)) = canceled.filter(|(_, staged)| *staged != write_id) {
            unstage(&target, staged);
        }
    }
    /// Frees what remains of the canceled copies of keys that have been handed off.
    pub fn discard_below(&self, cursor: &Position) {
        self.unfinished.borrow_mut().retain(|key, (target, write_id)| {
            let has_moved = cursor.is_after(key.bucket, &key.name);
            if has_moved {
                unstage(target, *write_id);
            }
            !has_moved
        });
    }
}
