//! For whom a task works, and how long it has waited for memory.
//!
//! The account belongs to the task, not to an argument or a result, so that no path can lose the user or a wait: not an error, a restart or
//! a dropped future. Tasks that it spawns have none.

use futures_util::future::LocalBoxFuture;
use openlake_io::{Instant, Runtime};
use openlake_qos::User;
use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

/// A client that has only closed its sending side looks like one that has gone, so a short wait is no reason to examine it.
const LONG_WAIT: Duration = Duration::from_millis(100);

thread_local! {
    /// That of the future that is being polled.
    static CURRENT: RefCell<Option<Rc<RequestAccount>>> = const { RefCell::new(None) };
}

/// The wait until rate limits allow some bytes or keys.
pub type Pacing = LocalBoxFuture<'static, ()>;

/// The rate limits of a connection's current request.
pub trait UploadLimits {
    /// Pays for the next `bytes` of an upload in advance, so that receiving them waits for no limit. `None`: they are allowed already.
    fn prepay(self: Rc<Self>, bytes: u64) -> Option<Pacing>;
}

/// The account of a connection's current request.
pub struct RequestAccount {
    /// It is set once the signature is verified.
    pub user: Cell<User>,
    limits: Option<Rc<dyn UploadLimits>>,
    is_connected: Box<dyn Fn() -> bool>,
    /// Waits for memory that overlap, as those of a batch do, count once.
    memory_waits: Cell<u32>,
    waiting_since: Cell<Instant>,
    waited: Cell<Duration>,
}

impl RequestAccount {
    pub fn new(is_connected: impl Fn() -> bool + 'static, limits: Option<Rc<dyn UploadLimits>>) -> Rc<RequestAccount> {
        Rc::new(RequestAccount {
            user: Cell::new(User::NODE),
            limits,
            is_connected: Box::new(is_connected),
            memory_waits: Cell::new(0),
            waiting_since: Cell::default(),
            waited: Cell::default(),
        })
    }
    /// Runs `work` with this as its account.
    pub fn run<T>(self: &Rc<Self>, mut work: impl Future<Output = T> + Unpin) -> impl Future<Output = T> {
        poll_fn(move |context| {
            let outer = CURRENT.replace(Some(self.clone()));
            let polled = Pin::new(&mut work).poll(context);
            CURRENT.set(outer);
            polled
        })
    }
    /// The time of the waits for memory that have ended since the last call.
    pub fn take_memory_wait(&self) -> Duration {
        self.waited.take()
    }
}

/// The user for whom the calling task works.
pub fn current_user() -> User {
    CURRENT.with_borrow(|account| account.as_ref().map_or(User::NODE, |account| account.user.get()))
}

/// [`UploadLimits::prepay`] for the request of the calling task.
pub(crate) fn prepay_upload(bytes: u64) -> Option<Pacing> {
    CURRENT.with_borrow(|account| account.as_ref()?.limits.clone())?.prepay(bytes)
}

/// Whether the client of the calling task has gone while its request waited in a queue for this long.
pub fn has_client_gone(waited: Duration) -> bool {
    waited >= LONG_WAIT && CURRENT.with_borrow(Clone::clone).is_some_and(|account| !(account.is_connected)())
}

/// A wait of the calling task for memory, until it is dropped.
pub(crate) struct MemoryWait<'runtime> {
    runtime: &'runtime Runtime,
    account: Rc<RequestAccount>,
}

impl MemoryWait<'_> {
    pub fn begin(runtime: &Runtime) -> Option<MemoryWait<'_>> {
        let account = CURRENT.with_borrow(Clone::clone)?;
        if account.memory_waits.replace(account.memory_waits.get() + 1) == 0 {
            account.waiting_since.set(runtime.now());
        }
        Some(MemoryWait { runtime, account })
    }
}

impl Drop for MemoryWait<'_> {
    fn drop(&mut self) {
        let account = &self.account;
        if account.memory_waits.replace(account.memory_waits.get() - 1) == 1 {
            let waited = self.runtime.now().since(account.waiting_since.get());
            account.waited.update(|total| total + waited);
        }
    }
}
