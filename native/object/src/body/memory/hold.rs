//! Memory that was taken from a core's budget. A running body can give its part back for a while, and wait for it again.

use super::BodyBudget;
use crate::body::lease::{Client, MemoryLease};
use crate::error::StoreError;
use futures_channel::oneshot;
use futures_util::future::{Either, select};
use openlake_io::{Instant, Runtime};
use openlake_qos::{Direction, Entry, Progress};
use std::mem::take;
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::time::Duration;

/// How long a body waits for its memory again: the read timeout of many clients.
const RESUME_TIMEOUT: Duration = Duration::from_secs(60);

/// Dropping it gives the memory back.
pub(crate) struct Hold {
    budget: Rc<BodyBudget>,
    entry: Entry,
    stalled_for: Duration,
    lease: Option<Rc<MemoryLease>>,
}

/// An upload waits for its client.
pub(crate) struct ClientWait {
    /// From then on the upload is stalled, and holds only `kept_bytes`.
    pub due: Instant,
    pub kept_bytes: usize,
    pub received_bytes: u64,
}

impl Hold {
    pub(super) fn new(budget: &Rc<BodyBudget>, entry: Entry) -> Hold {
        Hold {
            budget: budget.clone(),
            entry,
            stalled_for: Duration::ZERO,
            lease: None,
        }
    }

    pub fn bytes(&self) -> usize {
        self.entry.bytes()
    }

    /// Leases the memory to a client, who may have to give it back early. The result is void once the hold is dropped.
    pub fn lease_to(&mut self, client: Client) -> Weak<MemoryLease> {
        let lease = MemoryLease::new(&self.budget.leases, self.bytes(), client);
        let result = Rc::downgrade(&lease);
        self.lease = Some(lease);
        result
    }

    /// Releases all but `bytes`.
    pub fn shrink_to(&mut self, bytes: usize) {
        self.budget.change(|ledger| ledger.shrink(&mut self.entry, bytes));
    }

    /// Whether it is the need of a large body within its turn.
    pub fn is_running(&self) -> bool {
        self.entry.is_running()
    }

    /// Whether it is the need of a body in this direction that should be suspended, so that another body gets a turn.
    pub fn must_yield(&self, direction: Direction, runtime: &Runtime) -> bool {
        let ledger = self.budget.ledger.borrow();
        ledger.has_waiters() && ledger.must_yield(&self.entry, direction, runtime.now())
    }

    /// Releases all but `kept_bytes` until [`Hold::resume`].
    pub fn suspend(&mut self, kept_bytes: usize) {
        self.budget.change(|ledger| ledger.suspend(&mut self.entry, kept_bytes));
    }

    pub fn is_suspended(&self) -> bool {
        self.entry.is_suspended()
    }

    /// Waits for what it has given back.
    pub async fn resume(&mut self, runtime: &Runtime) -> Result<(), StoreError> {
        let ((ticket, admitted), bytes) = (oneshot::channel(), self.entry.given_back());
        self.budget.ledger.borrow_mut().enqueue_again(&self.entry, ticket, runtime.now());
        let admitted = self.budget.wait(runtime, admitted, bytes, RESUME_TIMEOUT).await;
        let entry = take(&mut admitted.ok_or(StoreError::Busy)?.entry);
        self.budget.change(|ledger| ledger.resume(&mut self.entry, entry));
        Ok(())
    }

    /// Waits for the client of a running upload. If that is late, it lends memory to other users meanwhile, and may be revoked.
    pub async fn await_client<T>(&mut self, runtime: &Runtime, wait: ClientWait, client: impl Future<Output = T>) -> Result<T, StoreError> {
        let mut client = pin!(client);
        match runtime.timeout(wait.due.since(runtime.now()), client.as_mut()).await {
            Ok(result) => Ok(result),
            Err(_) => Box::pin(self.stall(runtime, wait, client)).await,
        }
    }

    async fn stall<T>(&mut self, runtime: &Runtime, wait: ClientWait, client: impl Future<Output = T>) -> Result<T, StoreError> {
        let ((token, revoked), began) = (oneshot::channel(), runtime.now());
        let progress = Progress {
            received_bytes: wait.received_bytes,
            stalled_for: self.stalled_for,
        };
        self.budget
            .change(|ledger| ledger.stall(&mut self.entry, wait.kept_bytes, progress, token, began));
        let stalled = pin!(async {
            let result = client.await;
            self.stalled_for += runtime.now().since(began);
            self.resume(runtime).await.map(|()| result)
        });
        match select(stalled, revoked).await {
            Either::Left((result, _)) => result,
            Either::Right(_) => Err(StoreError::Busy),
        }
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.budget.change(|ledger| ledger.release(take(&mut self.entry)));
    }
}
