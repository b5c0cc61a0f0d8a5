//! One core's memory budget for client bodies. It lets them wait for what the ledger decides (fair-shares.md, "Memory").

mod hold;

pub(crate) use hold::{ClientWait, Hold};

use crate::body::lease::MemoryLeases;
use crate::requester::account::{MemoryWait, current_user};
use futures_channel::oneshot;
use openlake_io::Runtime;
use openlake_qos::{Direction, Entry, STARVING_AFTER, User};
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

/// A stalled upload learns of its revocation when its sender is dropped.
type Ledger = openlake_qos::Ledger<oneshot::Sender<Hold>, oneshot::Sender<()>>;

pub(crate) struct BodyBudget {
    ledger: RefCell<Ledger>,
    leases: Rc<MemoryLeases>,
}

/// Counts a reader among those that share the memory for spans, until it is dropped.
pub(crate) struct Reader {
    budget: Rc<BodyBudget>,
    user: User,
}

impl Reader {
    pub fn join(budget: &Rc<BodyBudget>, user: User) -> Reader {
        budget.ledger.borrow_mut().add_reader(user);
        let budget = budget.clone();
        Reader { budget, user }
    }
    /// Its share of the memory that spans have or can get.
    pub fn share_bytes(&self) -> usize {
        self.budget.ledger.borrow().share_of_reader(self.user)
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.budget.ledger.borrow_mut().remove_reader(self.user);
    }
}

impl BodyBudget {
    pub fn new(bytes: usize) -> Rc<BodyBudget> {
        Rc::new(BodyBudget {
            ledger: RefCell::new(Ledger::new(bytes)),
            leases: Rc::default(),
        })
    }
    fn hold(self: &Rc<BodyBudget>, take: impl FnOnce(&mut Ledger) -> Option<Entry>) -> Option<Hold> {
        let entry = take(&mut self.ledger.borrow_mut())?;
        Some(Hold::new(self, entry))
    }
    /// Takes memory beyond what a body needs, if there is some to spare.
    pub fn take(self: &Rc<BodyBudget>, bytes: usize) -> Option<Hold> {
        self.hold(|ledger| ledger.take_spare(bytes))
    }
    /// Takes memory for blocks that a client is about to get: what is spare, or from the readers' reserve.
    pub fn take_span(self: &Rc<BodyBudget>, user: User, bytes: usize) -> Option<Hold> {
        self.hold(|ledger| ledger.take_span(user, bytes))
    }
    /// The same, to read further ahead of a client.
    pub fn take_ahead(self: &Rc<BodyBudget>, user: User, bytes: usize) -> Option<Hold> {
        self.hold(|ledger| ledger.take_ahead(user, bytes))
    }
    /// Takes what a body needs to make progress, if it is free.
    pub fn try_admit(self: &Rc<BodyBudget>, direction: Direction, bytes: usize) -> Option<Hold> {
        self.hold(|ledger| ledger.take_need(current_user(), direction, bytes))
    }
    /// The same, but waits for it. A caller that waits must hold no memory that others wait for.
    pub async fn admit(self: &Rc<BodyBudget>, runtime: &Runtime, direction: Direction, bytes: usize, timeout: Duration) -> Option<Hold> {
        if let Some(hold) = self.try_admit(direction, bytes) {
            return Some(hold);
        }
        let (ticket, admitted) = oneshot::channel();
        self.ledger
            .borrow_mut()
            .enqueue(current_user(), direction, bytes, ticket, runtime.now());
        self.wait(runtime, admitted, bytes, timeout).await
    }
    /// Waits in the queue. While it starves, it takes memory from slow clients.
    async fn wait(
        self: &Rc<BodyBudget>,
        runtime: &Runtime,
        admitted: oneshot::Receiver<Hold>,
        bytes: usize,
        timeout: Duration,
    ) -> Option<Hold> {
        self.admit_waiters();
        let (_again, _wait, began) = (AdmitAgain(self), MemoryWait::begin(runtime), runtime.now());
        // It is dropped first, so that the ledger sees that this body has given up.
        let mut admitted = admitted;
        loop {
            let left = timeout.saturating_sub(runtime.now().since(began));
            match runtime.timeout(left.min(STARVING_AFTER), &mut admitted).await {
                Ok(hold) => return hold.ok(),
                Err(_) if left <= STARVING_AFTER => return None,
                Err(_) => {}
            }
            let mut ledger = self.ledger.borrow_mut();
            drop(ledger.revoke(runtime.now()));
            self.leases.make_room(runtime.now(), ledger.counted_need(bytes));
        }
    }
    /// Changes the ledger, and admits the bodies for which there is memory then.
    fn change(self: &Rc<BodyBudget>, change: impl FnOnce(&mut Ledger)) {
        change(&mut self.ledger.borrow_mut());
        self.admit_waiters();
    }
    fn admit_waiters(self: &Rc<BodyBudget>) {
        while self.ledger.borrow().has_waiters() {
            let admitted = self.ledger.borrow_mut().admit(oneshot::Sender::is_canceled);
            let Some((ticket, entry)) = admitted else { return };
            drop(ticket.send(Hold::new(self, entry)));
        }
    }
}

/// Admits others when a waiter is gone, for whatever reason.
struct AdmitAgain<'budget>(&'budget Rc<BodyBudget>);

impl Drop for AdmitAgain<'_> {
    fn drop(&mut self) {
        self.0.admit_waiters();
    }
}

#[cfg(test)]
mod tests;
