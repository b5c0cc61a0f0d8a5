//! Descriptors of other libraries, such as the completion queue of a NIC.

use crate::engine::handle::Handle;
use crate::engine::{Operation, Output, mismatch};
use crate::runtime::executor::Executor;
use crate::runtime::pending_operation::PendingOperation;
use std::io;
use std::os::fd::BorrowedFd;
use std::rc::Rc;

/// A descriptor that is only polled for readiness. Its owner reads from it.
pub struct Watch {
    executor: Rc<Executor>,
    handle: Handle,
}

impl Watch {
    /// A duplicate is watched, as the engine may use the number until a cancelled wait has ended.
    pub(crate) fn new(executor: Rc<Executor>, descriptor: BorrowedFd<'_>) -> io::Result<Watch> {
        let handle = Handle::socket(descriptor.try_clone_to_owned()?);
        Ok(Watch { executor, handle })
    }

    /// Waits until there is something to read. Only one call at a time.
    pub async fn readable(&self) -> io::Result<()> {
        let descriptor = self.handle.clone();
        match PendingOperation::submit(&self.executor, Operation::Watch { descriptor }).await? {
            Output::Done => Ok(()),
            _ => Err(mismatch()),
        }
    }
}
