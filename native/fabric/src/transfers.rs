//! The reads and writes in flight on one endpoint.
//!
//! Most providers make progress only while their completion queue is polled. A task polls it while any transfer is in flight, and sleeps
//! until the queue's descriptor is readable.

use crate::abi;
use crate::endpoint::{Completion, Endpoint, RemoteSpan, Span};
use crate::library::FabricError;
use bytes::Bytes;
use openlake_io::{AlignedBuffer, Instant, Runtime, Watch};
use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

/// The remote process is considered dead if no transfer completes for this long.
const SILENCE: Duration = Duration::from_secs(10);

/// Writes sent before an endpoint was closed may arrive for this long, so the failure is reported only afterward.
const STRAGGLERS: Duration = Duration::from_secs(3);

/// The polling interval for a queue that has no descriptor, or whose connection is being established.
const PAUSE: Duration = Duration::from_micros(50);

/// The local memory of a transfer.
pub(crate) enum Memory {
    Source(Bytes),
    Target(AlignedBuffer),
}

enum State {
    Waiting(Option<Waker>),
    Done(Result<(), FabricError>),
    /// The transfer was canceled, but libfabric still uses the memory.
    Abandoned,
}

/// A transfer. The library gets its address as the context.
#[repr(C)]
struct Slot {
    /// The library's own notes.
    scratch: [u64; 8],
    index: usize,
    begun: Instant,
    memory: Memory,
    state: State,
}

/// The transfers of an endpoint.
pub(crate) struct Transfers {
    runtime: Runtime,
    /// `None` after a failure. It is declared before the slots, so that it is dropped before their memory.
    endpoint: RefCell<Option<Endpoint>>,
    watch: Option<Watch>,
    slots: RefCell<Vec<Option<Box<Slot>>>>,
    in_flight: Cell<usize>,
    progressing: Cell<bool>,
    /// Whether a transfer timed out.
    silent: Cell<bool>,
}

impl Transfers {
    pub(crate) fn new(runtime: &Runtime, endpoint: Endpoint) -> Result<Rc<Transfers>, FabricError> {
        let watch = match endpoint.descriptor() {
            Some(descriptor) => Some(runtime.watch(descriptor).map_err(|error| FabricError(error.to_string()))?),
            None => None,
        };
        Ok(Rc::new(Transfers {
            runtime: runtime.clone(),
            endpoint: RefCell::new(Some(endpoint)),
            watch,
            slots: RefCell::default(),
            in_flight: Cell::new(0),
            progressing: Cell::new(false),
            silent: Cell::new(false),
        }))
    }

    /// Polls the endpoint while other references to it exist. Offered regions need that to make progress.
    pub(crate) async fn serve(self: Rc<Self>) {
        while Rc::strong_count(&self) > 1 && self.reap().is_ok() {
            self.wait().await;
        }
    }

    /// Waits until there may be completions.
    async fn wait(&self) {
        match &self.watch {
            Some(watch) if self.with_endpoint(|endpoint| Ok(endpoint.may_sleep())) == Ok(true) => {
                // Some providers need to be asked now and then, for example to send again.
                let _ = self.runtime.timeout(Duration::from_millis(10), watch.readable()).await;
            }
            Some(_) => self.runtime.yield_now().await,
            None => self.runtime.sleep(PAUSE).await,
        }
    }

    /// Whether new transfers can begin.
    pub(crate) fn is_open(&self) -> bool {
        self.endpoint.borrow().is_some()
    }

    /// Whether a transfer timed out, which may indicate a broken path instead of a failed peer.
    pub(crate) fn was_silent(&self) -> bool {
        self.silent.get()
    }

    /// Calls the endpoint, if it is still open.
    pub(crate) fn with_endpoint<T>(&self, call: impl FnOnce(&Endpoint) -> Result<T, FabricError>) -> Result<T, FabricError> {
        match self.endpoint.borrow().as_ref() {
            Some(endpoint) => call(endpoint),
            None => Err(closed()),
        }
    }

    /// Runs a transfer to completion. Dropping the future does not stop the transfer.
    pub(crate) async fn transfer(self: &Rc<Self>, memory: Memory, at: RemoteSpan) -> Result<Memory, FabricError> {
        let running = Running {
            index: self.insert(memory),
            transfers: self,
        };
        self.begin(running.index, at).await?;
        self.in_flight.set(self.in_flight.get() + 1);
        if !self.progressing.replace(true) {
            self.runtime.spawn(progress(self.clone()));
        }
        let outcome = poll_fn(|context| {
            let mut slots = self.slots.borrow_mut();
            let Some(slot) = slots[running.index].as_mut() else {
                unreachable!("the slot of a transfer stays until its future ends")
            };
            match &mut slot.state {
                State::Done(outcome) => Poll::Ready(std::mem::replace(outcome, Ok(()))),
                state => {
                    *state = State::Waiting(Some(context.waker().clone()));
                    Poll::Pending
                }
            }
        });
        outcome.await?;
        match running.end() {
            Some(memory) => Ok(memory),
            None => unreachable!("a completed transfer has its memory"),
        }
    }

    fn insert(&self, memory: Memory) -> usize {
        let mut slots = self.slots.borrow_mut();
        let index = slots.iter().position(Option::is_none).unwrap_or_else(|| {
            slots.push(None);
            slots.len() - 1
        });
        slots[index] = Some(Box::new(Slot {
            scratch: [0; 8],
            index,
            begun: self.runtime.now(),
            memory,
            // libfabric does not use the memory until the transfer has started.
            state: State::Done(Err(closed())),
        }));
        index
    }

    /// Submits a transfer, retrying until the connection is up and the queue has room.
    async fn begin(&self, index: usize, at: RemoteSpan) -> Result<(), FabricError> {
        let asked = self.runtime.now();
        loop {
            let code = self.with_endpoint(|endpoint| {
                let mut slots = self.slots.borrow_mut();
                let Some(slot) = slots[index].as_mut() else {
                    unreachable!("the slot of a transfer stays until its future ends")
                };
                let span = match &mut slot.memory {
                    Memory::Source(bytes) => Span::Source(bytes.as_ptr(), bytes.len()),
                    Memory::Target(buffer) => {
                        let room = buffer.as_mut_slice();
                        Span::Target(room.as_mut_ptr(), room.len())
                    }
                };
                let context: *mut Slot = &raw mut **slot;
                // SAFETY: the slot is boxed, and owns its memory. It goes only after its completion, or after the endpoint.
                let code = unsafe { endpoint.begin(span, at, context.cast()) };
                if code == 0 {
                    slot.state = State::Waiting(None);
                    slot.begun = self.runtime.now();
                }
                Ok(code)
            })?;
            match code {
                0 => return Ok(()),
                abi::TRY_AGAIN if self.runtime.now().since(asked) < SILENCE => {}
                abi::TRY_AGAIN => {
                    self.silent.set(true);
                    return Err(FabricError("timed out connecting to the remote endpoint".to_owned()));
                }
                code => return self.with_endpoint(|endpoint| Err(endpoint.error("the transfer could not start", code))),
            }
            self.reap()?;
            self.runtime.sleep(PAUSE).await;
        }
    }

    /// Drains the completion queue, and returns the number of completions.
    fn reap(&self) -> Result<usize, FabricError> {
        let mut count = 0;
        while let Some(Completion { context, outcome }) = self.with_endpoint(Endpoint::next_completion)? {
            if context.is_null() {
                // The error belongs to a connection, not to a transfer.
                continue;
            }
            count += 1;
            // SAFETY: every context is a slot that has not completed yet, and those stay where they are.
            let index = unsafe { (*context.cast::<Slot>()).index };
            self.complete(index, outcome);
        }
        Ok(count)
    }

    fn complete(&self, index: usize, outcome: Result<(), FabricError>) {
        self.in_flight.set(self.in_flight.get() - 1);
        let mut slots = self.slots.borrow_mut();
        let Some(slot) = slots[index].as_mut() else { return };
        match std::mem::replace(&mut slot.state, State::Done(outcome)) {
            State::Waiting(Some(waker)) => waker.wake(),
            State::Abandoned => slots[index] = None,
            _ => {}
        }
    }

    /// Whether a transfer waits for a side that is silent.
    fn is_stuck(&self) -> bool {
        let now = self.runtime.now();
        let slots = self.slots.borrow();
        let mut in_flight = slots.iter().flatten().filter(|slot| !matches!(slot.state, State::Done(_)));
        in_flight.any(|slot| now.since(slot.begun) > SILENCE)
    }

    /// Closes the endpoint, so that nothing more is sent or written into memory of this process.
    fn close(&self) {
        let endpoint = self.endpoint.borrow_mut().take();
        drop(endpoint);
    }
}

/// Polls for completions until no transfer is in flight.
async fn progress(transfers: Rc<Transfers>) {
    let runtime = transfers.runtime.clone();
    let mut looked = runtime.now();
    let failure = loop {
        if let Err(failure) = transfers.reap() {
            break failure;
        }
        if runtime.now().since(looked) > Duration::from_secs(1) {
            looked = runtime.now();
            if transfers.is_stuck() {
                transfers.silent.set(true);
                break FabricError("no transfer to the remote endpoint completed for 10 s".to_owned());
            }
        }
        if transfers.in_flight.get() == 0 {
            transfers.progressing.set(false);
            return;
        }
        transfers.wait().await;
    };
    transfers.close();
    runtime.sleep(STRAGGLERS).await;
    let waiting: Vec<usize> = {
        let slots = transfers.slots.borrow();
        let in_flight = slots.iter().flatten().filter(|slot| !matches!(slot.state, State::Done(_)));
        in_flight.map(|slot| slot.index).collect()
    };
    for index in waiting {
        transfers.complete(index, Err(failure.clone()));
    }
}

fn closed() -> FabricError {
    FabricError("the endpoint was closed after an error".to_owned())
}

/// The slot of a transfer whose future is alive.
struct Running<'t> {
    transfers: &'t Transfers,
    index: usize,
}

impl Running<'_> {
    /// The memory of a completed transfer.
    fn end(self) -> Option<Memory> {
        let slot = self.transfers.slots.borrow_mut()[self.index].take();
        slot.map(|slot| slot.memory)
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        let mut slots = self.transfers.slots.borrow_mut();
        let slot = &mut slots[self.index];
        match slot.as_mut().map(|slot| &mut slot.state) {
            Some(state @ State::Waiting(_)) => *state = State::Abandoned,
            Some(State::Done(_)) => *slot = None,
            _ => {}
        }
    }
}
