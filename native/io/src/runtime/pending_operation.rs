//! The future of one operation.

use crate::engine::{Engine, Operation, Output, Token};
use crate::runtime::executor::Executor;
use crate::runtime::operations::Slot;
use crate::work::count_submission;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};

/// An operation that the engine works on. Dropping this cancels it.
pub(crate) struct PendingOperation {
    executor: Rc<Executor>,
    token: Option<Token>,
}

impl PendingOperation {
    /// Starts an operation.
    pub(crate) fn submit(executor: &Rc<Executor>, operation: Operation) -> PendingOperation {
        PendingOperation::start(executor, |engine, token| engine.submit(token, operation))
    }

    /// Starts a send that nobody waits for yet. Call [`PendingOperation::expedite`] before waiting.
    pub(crate) fn submit_quietly(executor: &Rc<Executor>, send: Operation) -> PendingOperation {
        PendingOperation::start(executor, |engine, token| engine.submit_quietly(token, send))
    }

    fn start(executor: &Rc<Executor>, submit: impl FnOnce(&mut dyn Engine, Token)) -> PendingOperation {
        count_submission();
        let token = executor.operations.borrow_mut().insert();
        submit(executor.engine.borrow_mut().as_mut(), token);
        PendingOperation {
            executor: executor.clone(),
            token: Some(token),
        }
    }

    /// Tells the engine that a task waits for this quiet send.
    pub(crate) fn expedite(&self) {
        if let Some(token) = self.token {
            self.executor.engine.borrow_mut().expedite(token);
        }
    }

    /// Asks the engine to end it early. It still has to be awaited.
    pub(crate) fn cancel(&self) {
        if let Some(token) = self.token {
            let waiting = matches!(self.executor.operations.borrow().slots[token], Slot::Waiting(_));
            if waiting {
                self.executor.engine.borrow_mut().cancel(token);
            }
        }
    }
}

impl Future for PendingOperation {
    type Output = io::Result<Output>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let Some(token) = self.token else {
            return Poll::Ready(Err(io::Error::other("an operation was awaited after its end")));
        };
        let executor = self.executor.clone();
        let mut operations = executor.operations.borrow_mut();
        match &mut operations.slots[token] {
            Slot::Waiting(Some(waker)) => {
                if !waker.will_wake(context.waker()) {
                    waker.clone_from(context.waker());
                }
                Poll::Pending
            }
            Slot::Waiting(waker) => {
                *waker = Some(context.waker().clone());
                Poll::Pending
            }
            _ => {
                self.token = None;
                match operations.release(token) {
                    Slot::Done(result) => Poll::Ready(result),
                    _ => unreachable!("token {token} belongs to a future, thus is waiting or done"),
                }
            }
        }
    }
}

impl Drop for PendingOperation {
    fn drop(&mut self) {
        let Some(token) = self.token else { return };
        let mut operations = self.executor.operations.borrow_mut();
        if matches!(operations.slots[token], Slot::Waiting(_)) {
            let waiting = std::mem::replace(&mut operations.slots[token], Slot::Orphan);
            drop(operations);
            drop(waiting);
            self.executor.engine.borrow_mut().cancel(token);
        } else {
            let done = operations.release(token);
            drop(operations);
            drop(done);
        }
    }
}
