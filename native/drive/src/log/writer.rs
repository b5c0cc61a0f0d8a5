//! Between the log and the device: issues the log's writes, hands on what became durable, reacts to errors.

use crate::device::io::DriveIo;
use crate::format::{DriveSeed, Place};
use crate::health::Health;
use crate::health::state::DriveState;
use crate::log::append::{Log, LogFailed, LogWrite};
use crate::log::batch::ClosedBatch;
use crate::protocol::Answer;
use crate::versions::Effect;
use crate::volume::{DeviceParts, Volume};
use openlake_io::{Durability, Instant, Notify, Runtime};
use std::cell::{Cell, Ref, RefCell, RefMut};
use std::collections::HashSet;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

/// A second failed log write within this time is a failed drive.
const SECOND_ERROR: Duration = Duration::from_secs(60);

/// The owner of the log: it knows what records mean, which the log does not.
pub(crate) trait LogOwner: 'static {
    /// A batch is about to leave: what can wait may ride along.
    fn fill_batch(&self);
    /// A batch is durable: takes its effects out and applies them.
    fn take_effect(&self, batch: &mut ClosedBatch<Effect>);
    /// All batches that one write made durable have taken effect.
    fn after_effects(self: &Rc<Self>);
}

/// The log of an open drive.
pub(crate) struct LogWriter {
    pub(super) runtime: Runtime,
    pub(super) io: Rc<DriveIo>,
    pub(super) health: Rc<Health>,
    pub(super) volume: Rc<Volume>,
    pub seed: DriveSeed,
    log: RefCell<Log<Effect>>,
    has_work: Cell<bool>,
    woken: Notify,
    last_error: Cell<Option<Instant>>,
    /// Segments with zeros written into them in this run.
    pub(super) zeroed: RefCell<HashSet<u32>>,
}

impl LogWriter {
    /// Writes nothing before [`LogWriter::run`].
    pub fn new(device: DeviceParts, seed: DriveSeed, log: Log<Effect>) -> LogWriter {
        LogWriter {
            runtime: device.runtime.clone(),
            io: device.io.clone(),
            health: device.health.clone(),
            volume: device.volume.clone(),
            seed,
            log: RefCell::new(log),
            has_work: Cell::new(false),
            woken: Notify::default(),
            last_error: Cell::new(None),
            zeroed: RefCell::default(),
        }
    }
    /// The log as it is.
    pub fn borrow(&self) -> Ref<'_, Log<Effect>> {
        self.log.borrow()
    }
    /// The same, to append to it; [`LogWriter::wake`] then sends it on its way.
    pub fn borrow_mut(&self) -> RefMut<'_, Log<Effect>> {
        self.log.borrow_mut()
    }
    /// Notifies the writer that a batch is ready.
    pub fn wake(&self) {
        if !self.has_work.replace(true) {
            self.woken.notify();
        }
    }
    /// Lets the writer's task look whether the drive is closed.
    pub fn end(&self) {
        self.woken.notify();
    }
    /// Issues writes as long as the drive is open. Requests of one iteration of the executor gather in one batch first.
    pub async fn run<Owner: LogOwner>(self: Rc<LogWriter>, owner: Rc<Owner>) {
        while !self.health.is_closed() {
            let is_woken = || (self.has_work.get() || self.health.is_closed()).then_some(());
            self.woken.until(is_woken).await;
            self.runtime.yield_now().await;
            self.has_work.set(false);
            self.issue(&owner);
        }
    }
    fn issue<Owner: LogOwner>(self: &Rc<LogWriter>, owner: &Rc<Owner>) {
        loop {
            if self.log.borrow().should_close() {
                owner.fill_batch();
                self.log.borrow_mut().close();
            }
            let Some(write) = self.log.borrow_mut().next_write() else { break };
            let (writer, owner) = (self.clone(), owner.clone());
            self.runtime.spawn(async move { writer.write(write, &owner).await });
        }
        self.volume.changed.notify();
    }
    async fn write<Owner: LogOwner>(&self, write: LogWrite, owner: &Rc<Owner>) {
        let result = self.io.write(write.place, vec![write.bytes], Durability::Sync).await;
        if let Err(error) = &result {
            self.health.counters.errors.add(1);
            self.health.suspect(describe(write.place, error));
        }
        self.complete(write.sequence, result.is_ok(), &**owner);
        owner.after_effects();
        self.resolve_error();
        self.log.borrow_mut().wake_decided();
        self.wake();
        self.volume.changed.notify();
        self.volume.wanted.notify();
    }
    /// Notes that a write ended, and applies the effects of the batches that are acknowledged by that.
    pub fn complete(&self, sequence: u64, succeeded: bool, owner: &impl LogOwner) {
        self.log.borrow_mut().complete(sequence, succeeded);
        loop {
            let Some(mut batch) = self.log.borrow_mut().acknowledge_next() else {
                return;
            };
            owner.take_effect(&mut batch);
            self.log.borrow_mut().recycle(batch);
        }
    }
    /// When writes failed and all others have ended: writes the same records into the next segment, once.
    pub fn resolve_error(&self) {
        if !self.log.borrow().is_stuck() {
            return;
        }
        let now = self.runtime.now();
        let again = self
            .last_error
            .replace(Some(now))
            .is_some_and(|last| now.0.saturating_sub(last.0) < SECOND_ERROR.as_nanos() as u64);
        let relocated = !again && self.log.borrow_mut().relocate();
        if !relocated {
            let text = match self.health.state() {
                DriveState::Suspect(concern) => concern.to_string(),
                _ => "the log cannot be written".to_owned(),
            };
            self.health.fail(text);
        }
    }
    /// Waits until a batch is durable; otherwise the answer that explains why it will not be.
    pub async fn durable(&self, ordinal: u64) -> Result<(), Answer> {
        let decided = poll_fn(|context| {
            let mut log = self.log.borrow_mut();
            match log.is_durable(ordinal) {
                Some(result) => Poll::Ready(result),
                None => {
                    log.wait(ordinal, context.waker());
                    Poll::Pending
                }
            }
        });
        decided
            .await
            .map_err(|LogFailed| Answer::Failed(self.health.failure().unwrap_or_default()))
    }
    /// Waits until everything appended so far is durable.
    pub async fn all_durable(&self) -> Result<(), Answer> {
        let last = self.log.borrow().last_ordinal();
        // The task that appended it last may have ended before it woke the writer.
        self.wake();
        self.durable(last).await
    }
}

fn describe(place: Place, error: &std::io::Error) -> String {
    let (segment, offset) = (place.segment(), place.offset());
    format!("a write of the log failed in segment {segment} at {offset}: {error}")
}
