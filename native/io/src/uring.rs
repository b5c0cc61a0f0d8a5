//! The io_uring engine. Operations go to the kernel in batches, with one system call per iteration of the event loop.
//!
//! Since Linux 6.1 the ring can belong to one thread (SINGLE_ISSUER) and complete operations only when that thread asks (DEFER_TASKRUN).
//! Sockets are blocking, so that the kernel waits until they are ready.

mod quiet_sends;
mod registered;
pub(crate) mod slot;
#[cfg(test)]
mod transfer_tests;
pub(crate) mod wake;
#[cfg(test)]
mod write_behind_tests;
mod zero_copy;

use crate::engine::time::Instant;
use crate::engine::{Completion, Engine, EngineKind, Operation, Platform, Token, WakeUp};
use crate::memory::arena::Arena;
use crate::system::System;
use crate::work::count_ring_enter;
use io_uring::types::{SubmitArgs, Timespec};
use io_uring::{IoUring, Probe, opcode, squeue};
use quiet_sends::QuietSends;
use registered::Registered;
use slot::{Progress, Slot};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use wake::WakeEvent;
use zero_copy::ZeroCopy;

/// Submissions per system call. More of them cost one more call.
const SUBMISSION_ENTRIES: u32 = 512;
/// Four completions per submission, as they gather while tasks run.
const COMPLETION_ENTRIES: u32 = 4 * SUBMISSION_ENTRIES;

/// Marks completions that belong to no operation: cancellations, and the read that waits for wakes.
const CANCEL_DATA: u64 = u64::MAX;
const WAKE_DATA: u64 = u64::MAX - 1;

pub(crate) struct UringEngine {
    ring: IoUring,
    system: System,
    /// Indexed by token. Boxed, as the kernel has pointers into them.
    #[expect(clippy::vec_box, reason = "a growing vector moves its elements, which the kernel points into")]
    slots: Vec<Box<Slot>>,
    /// Operations in flight.
    active: usize,
    /// Operations that needed no kernel.
    finished: Vec<Completion>,
    /// Completions that were copied out of the ring: (data, result, flags).
    harvest: Vec<(u64, i32, u32)>,
    wake: Box<WakeEvent>,
    /// Declared after `ring`, so that it is dropped after it.
    registered: Option<Registered>,
    zero_copy: ZeroCopy,
    quiet_sends: QuietSends,
}

impl UringEngine {
    /// An engine over a ring in the best mode of this kernel.
    pub(crate) fn new() -> io::Result<UringEngine> {
        match deferred_ring() {
            Err(error) if error.raw_os_error() == Some(libc::EINVAL) => UringEngine::over(plain_ring()?),
            result => {
                let mut engine = UringEngine::over(result?)?;
                engine.quiet_sends.is_supported = true;
                Ok(engine)
            }
        }
    }

    fn over(ring: IoUring) -> io::Result<UringEngine> {
        try_to_sleep(&ring)?;
        let mut engine = UringEngine {
            ring,
            system: System::new(false),
            slots: Vec::new(),
            active: 0,
            finished: Vec::new(),
            harvest: Vec::new(),
            wake: Box::new(WakeEvent::new()?),
            registered: None,
            zero_copy: ZeroCopy::default(),
            quiet_sends: QuietSends::default(),
        };
        engine.listen_for_wakes();
        Ok(engine)
    }

    fn listen_for_wakes(&mut self) {
        let entry = self.wake.read_entry().user_data(WAKE_DATA);
        // SAFETY: the entry points into the boxed `wake`, which is dropped only after the ring has ended all operations (`drop`).
        unsafe { self.push(entry) };
    }

    /// Queues an entry for the next system call.
    ///
    /// # Safety
    /// What the entry points to must stay valid and in place until its completion.
    unsafe fn push(&mut self, entry: squeue::Entry) {
        // SAFETY: promised by the caller.
        while unsafe { self.ring.submission().push(&entry) }.is_err() {
            // The queue is full, so it is submitted early. This may fail if the completion queue is full too, and then reading that helps.
            count_ring_enter();
            if self.ring.submit().is_err() {
                self.copy_completions();
            }
        }
    }

    /// Copies completions out of the ring.
    fn copy_completions(&mut self) {
        self.harvest.extend(
            self.ring
                .completion()
                .map(|entry| (entry.user_data(), entry.result(), entry.flags())),
        );
    }

    /// Handles all completions. Partial operations continue; the others are appended to `completions`.
    fn reap(&mut self, completions: &mut Vec<Completion>) {
        // Asked first, because handling completions queues entries.
        let are_attempted = quiet_sends::are_attempted(&mut self.ring);
        self.copy_completions();
        let mut harvest = std::mem::take(&mut self.harvest);
        for (data, code, flags) in harvest.drain(..) {
            match data {
                CANCEL_DATA => {}
                WAKE_DATA => self.listen_for_wakes(),
                zero_copy::FIRST_DATA.. => {
                    if let Some(token) = self.zero_copy.complete(data, code, flags) {
                        self.advance(token, code, completions);
                    }
                }
                token => self.advance(token as Token, code, completions),
            }
        }
        if self.harvest.is_empty() {
            self.harvest = harvest;
        }
        while are_attempted && let Some((token, bytes)) = self.quiet_sends.pop_succeeded(&self.slots) {
            self.advance(token, bytes as i32, completions);
        }
    }

    fn advance(&mut self, token: Token, code: i32, completions: &mut Vec<Completion>) {
        match self.slots[token].advance(code) {
            Progress::Again => self.start(token),
            Progress::Ended(result) => {
                self.active -= 1;
                completions.push(Completion { token, result });
            }
        }
    }

    /// Whether the operation needs the kernel.
    fn prepare(&mut self, token: Token, operation: Operation) -> bool {
        while self.slots.len() <= token {
            self.slots.push(Box::default());
        }
        if let Progress::Ended(result) = self.slots[token].prepare(operation) {
            self.finished.push(Completion { token, result });
            return false;
        }
        self.active += 1;
        true
    }

    fn start(&mut self, token: Token) {
        let entry = self.slots[token].entry(token, &self.ring, self.registered.as_mut(), &mut self.zero_copy);
        // SAFETY: the entry points into the boxed slot and into buffers it owns; both stay until the completion is reaped, which
        // `drop` waits for too. `zero_copy` holds the buffers of a zero-copy send until its notification.
        unsafe { self.push(entry) };
    }

    /// Whether a system call would do nothing: no submissions, and no completions that wait for one.
    fn has_nothing_to_enter_for(&mut self) -> bool {
        let queue = self.ring.submission();
        queue.is_empty() && !queue.taskrun() && !queue.cq_overflow()
    }

    /// One system call: submits everything, and waits for a completion if `sleep` is given.
    fn enter(&mut self, sleep: Option<Duration>) {
        let result = match sleep {
            Some(Duration::ZERO) if self.has_nothing_to_enter_for() => return,
            Some(Duration::ZERO) => self.ring.submit(),
            None => self.ring.submit_and_wait(1),
            Some(duration) => {
                let time = Timespec::new().sec(duration.as_secs()).nsec(duration.subsec_nanos());
                self.ring.submitter().submit_with_args(1, &SubmitArgs::new().timespec(&time))
            }
        };
        count_ring_enter();
        match result.map_err(|error| error.raw_os_error()) {
            // The time is over, a signal came, the completion queue is full, or memory is short. Reading completions helps.
            Ok(_) | Err(Some(libc::ETIME | libc::EINTR | libc::EBUSY | libc::EAGAIN)) => {}
            Err(code) => panic!("io_uring_enter failed: {:?}", code.map(io::Error::from_raw_os_error)),
        }
    }
}

/// A ring for one thread, which completes operations only when that thread asks. So tasks are interrupted least.
fn deferred_ring() -> io::Result<IoUring> {
    IoUring::builder()
        .setup_single_issuer()
        .setup_defer_taskrun()
        .setup_taskrun_flag()
        .setup_cqsize(COMPLETION_ENTRIES)
        .build(SUBMISSION_ENTRIES)
}

/// A ring for kernels before 6.1.
fn plain_ring() -> io::Result<IoUring> {
    IoUring::builder().setup_cqsize(COMPLETION_ENTRIES).build(SUBMISSION_ENTRIES)
}

/// Sleeps for a moment. Kernels before 5.11 refuse a time limit (IORING_ENTER_EXT_ARG), and timers need it.
fn try_to_sleep(ring: &IoUring) -> io::Result<()> {
    let moment = Timespec::new().nsec(1);
    let slept = ring.submitter().submit_with_args(1, &SubmitArgs::new().timespec(&moment));
    match slept.map_err(|error| error.raw_os_error()) {
        Ok(_) | Err(Some(libc::ETIME | libc::EINTR)) => Ok(()),
        Err(_) => Err(io::Error::new(
            io::ErrorKind::Unsupported,
            "it cannot wait with a timeout, which Linux supports since 5.11",
        )),
    }
}

impl Engine for UringEngine {
    fn kind(&self) -> EngineKind {
        EngineKind::Uring
    }

    fn submit(&mut self, token: Token, operation: Operation) {
        if self.prepare(token, operation) {
            self.start(token);
        }
    }

    fn has_quiet_sends(&self) -> bool {
        self.quiet_sends.is_supported
    }

    fn submit_quietly(&mut self, token: Token, send: Operation) {
        if self.prepare(token, send) {
            self.slots[token].make_quiet();
            self.start(token);
            self.quiet_sends.tokens.push(token);
        }
    }

    fn expedite(&mut self, token: Token) {
        self.quiet_sends.is_awaited |= self.slots[token].quiet_bytes().is_some();
    }

    fn cancel(&mut self, token: Token) {
        if self.slots[token].ask_to_cancel() {
            let entry = opcode::AsyncCancel::new(self.slots[token].user_data(token))
                .build()
                .user_data(CANCEL_DATA);
            // SAFETY: the entry points to nothing.
            unsafe { self.push(entry) };
        }
    }

    fn wait(&mut self, until: Option<Instant>, completions: &mut Vec<Completion>) {
        completions.append(&mut self.finished);
        self.reap(completions);
        let sleep = if completions.is_empty() && !self.quiet_sends.is_awaited {
            until.map(|until| until.since(self.system.now()))
        } else {
            Some(Duration::ZERO)
        };
        self.enter(sleep);
        self.reap(completions);
    }

    fn wake_handle(&self) -> Arc<dyn WakeUp> {
        self.wake.handle()
    }

    fn reserve_memory(&mut self, arena: Option<Arc<Arena>>, zero_copy_bytes: usize) {
        let mut probe = Probe::new();
        // The kernel charges both registered buffers and zero-copy sends to the user's locked memory.
        if !registered::has_ample_locked_memory() || self.ring.submitter().register_probe(&mut probe).is_err() {
            return;
        }
        if probe.is_supported(opcode::SendMsgZc::CODE) {
            self.zero_copy.limit_bytes = zero_copy_bytes;
        }
        if self.registered.is_none() {
            self.registered = arena.and_then(|arena| Registered::new(&self.ring, &probe, arena));
        }
    }

    fn platform(&mut self) -> &mut dyn Platform {
        &mut self.system
    }
}

impl Drop for UringEngine {
    /// Ends all operations before their memory is freed, as the kernel may write into it until each is complete.
    fn drop(&mut self) {
        let mut ended = Vec::new();
        for token in 0..self.slots.len() {
            self.cancel(token);
        }
        while self.active > 0 {
            self.enter(Some(Duration::from_millis(100)));
            self.reap(&mut ended);
        }
        // The read of the wake event completes when it is woken.
        let waker = self.wake.handle();
        waker.wake_up();
        loop {
            self.enter(Some(Duration::from_millis(100)));
            self.copy_completions();
            let mut is_woken = false;
            for (data, code, flags) in self.harvest.drain(..) {
                is_woken |= data == WAKE_DATA;
                self.zero_copy.complete(data, code, flags);
            }
            if is_woken {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AlignedBuffer, Runtime};
    use bytes::Bytes;

    #[test]
    fn a_plain_ring_does_the_same() {
        let Ok(ring) = plain_ring() else {
            return crate::skip_test("io_uring is unavailable");
        };
        let runtime = Runtime::over(Box::new(UringEngine::over(ring).expect("eventfd works")));
        let remote = runtime.remote();
        let (sender, receiver) = futures_channel::oneshot::channel();
        runtime.run(async {
            let listener = runtime.listen(([127, 0, 0, 1], 0).into(), false).expect("loopback works");
            let connect = runtime.connect(listener.local_address().expect("it is bound"));
            let (client, server) = futures_util::join!(connect, listener.accept());
            let (client, (server, _)) = (client.expect("it listens"), server.expect("it connects"));
            // More buffers than the submission queue has entries.
            let buffers: Vec<Bytes> = (0..5000u32).map(|index| Bytes::copy_from_slice(&index.to_le_bytes())).collect();
            let sending = async {
                for chunk in buffers.chunks(100) {
                    client.send(chunk.to_vec()).await.expect("the peer reads");
                }
            };
            let receiving = async {
                let mut all = Vec::new();
                while all.len() < 20_000 {
                    let (buffer, _) = server.receive(AlignedBuffer::with_capacity(4096)).await.expect("the peer sends");
                    all.extend_from_slice(buffer.as_slice());
                }
                all
            };
            let ((), all) = futures_util::join!(sending, receiving);
            assert_eq!(all, buffers.concat());
            let sleeps = (0..600).map(|_| runtime.timeout(Duration::from_millis(1), listener_of(&runtime)));
            assert!(
                futures_util::future::join_all(sleeps).await.iter().all(Result::is_err),
                "nobody connects"
            );
            crate::process::cpu::spawn_thread("waker", move || {
                std::thread::sleep(Duration::from_millis(10));
                remote.post(Box::new(move |_| sender.send(()).expect("the receiver waits")));
            })
            .expect("a thread starts");
            receiver.await.expect("the post runs");
        });
        runtime.shutdown();
    }

    /// An accept that runs until it is cancelled.
    async fn listener_of(runtime: &Runtime) {
        let listener = runtime.listen(([127, 0, 0, 1], 0).into(), false).expect("loopback works");
        let _ = listener.accept().await;
    }
}
