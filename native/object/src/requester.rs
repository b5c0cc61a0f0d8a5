//! The client for which a task writes, and whether it has given up during a stall of this node (protocol.md, "Abandoned writes").
//!
//! A client that gives up writes again through another node, and its first write would undo that. So every proposal of a new version is
//! preceded by [`check_requester`]. The requester belongs to the task, not to an argument, so that no operation can forget to pass it on.
//! Tasks that it spawns have none.

pub(crate) mod account;
mod stalls;

pub use stalls::Stalls;

use crate::error::StoreError;
use futures_util::future::LocalBoxFuture;
use openlake_io::{Instant, Runtime};
use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;

thread_local! {
    /// That of the future that is being polled.
    static CURRENT: RefCell<Option<Rc<Requester>>> = const { RefCell::new(None) };
}

/// The sender of a request.
pub struct Requester {
    runtime: Runtime,
    stalls: Arc<Stalls>,
    is_waiting: Box<dyn Fn() -> LocalBoxFuture<'static, bool>>,
    /// When the node read the head of the request.
    pub began: Cell<Instant>,
}

impl Requester {
    /// `is_waiting` examines the client's connection. It is called only after a stall, because a client that has merely closed its sending
    /// side looks like one that has gone.
    pub fn new(runtime: &Runtime, stalls: Arc<Stalls>, is_waiting: impl Fn() -> LocalBoxFuture<'static, bool> + 'static) -> Rc<Requester> {
        Rc::new(Requester {
            runtime: runtime.clone(),
            stalls,
            is_waiting: Box::new(is_waiting),
            began: Cell::new(runtime.now()),
        })
    }
    /// The one for which the calling task works.
    pub fn current() -> Option<Rc<Requester>> {
        CURRENT.with_borrow(Clone::clone)
    }
    /// Whether a stall may have delayed the request, and the client no longer waits.
    pub async fn has_given_up(&self) -> bool {
        self.stalls.may_have_delayed(self.began.get(), self.runtime.now()) && !(self.is_waiting)().await
    }
}

/// Runs `work` with this as its [`Requester::current`].
pub fn on_behalf_of<T>(mut requester: Option<Rc<Requester>>, mut work: impl Future<Output = T> + Unpin) -> impl Future<Output = T> {
    poll_fn(move |context| {
        let outer = CURRENT.replace(requester.take());
        let polled = Pin::new(&mut work).poll(context);
        requester = CURRENT.replace(outer);
        polled
    })
}

/// For steps that finish or take back what a request has stored: they must run even if its client has gone.
pub(crate) fn without_requester<T>(work: impl Future<Output = T>) -> impl Future<Output = T> {
    on_behalf_of(None, Box::pin(work))
}

/// Fails if the client of the calling task has given up. Call it after the ballot is chosen: if the node stalls later, whatever the client
/// writes next has a higher one.
pub async fn check_requester() -> Result<(), StoreError> {
    match Requester::current() {
        Some(requester) if requester.has_given_up().await => Err(StoreError::Unavailable(
            "write: the node has stalled, and the client has closed its connection".to_owned(),
        )),
        _ => Ok(()),
    }
}
