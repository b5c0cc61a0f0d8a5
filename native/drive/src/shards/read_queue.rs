//! Holds back the reads that would only queue in the device, where they could not be dropped, and would delay writes and lookups
//! (protocol.md, "Overload").

use futures_channel::oneshot;
use openlake_io::{Instant, Runtime};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

/// The blocks that the device gets at once: after a pause, and at least. The least is two reads, so that it never waits for the next.
const FIRST_DEPTH: u64 = 32;
const MIN_DEPTH: u64 = 10;
/// The depth grows while reads wait here and take less than this in the device, and shrinks while they take longer.
const TARGET: Duration = Duration::from_millis(100);
const PAUSE: Duration = Duration::from_secs(1);
/// How often a waiting read checks whether it is still of use.
const CHECK_EVERY: Duration = Duration::from_millis(250);
/// If no read has ended for this long, a further one starts: the device may be retrying a few bad sectors.
const STALLED_AFTER: Duration = Duration::from_secs(2);

pub(crate) struct ReadQueue {
    runtime: Runtime,
    depth: Cell<u64>,
    running: Cell<u64>,
    /// When a read last began or ended.
    moved: Cell<Instant>,
    waiting: RefCell<VecDeque<(u64, oneshot::Sender<ReadTurn>)>>,
}

/// Counts a read as running until it is dropped.
pub(crate) struct ReadTurn {
    queue: Rc<ReadQueue>,
    blocks: u64,
    /// `None`: the read has not begun, and says nothing about the device.
    began: Option<Instant>,
}

impl ReadQueue {
    pub fn new(runtime: &Runtime) -> Rc<ReadQueue> {
        Rc::new(ReadQueue {
            runtime: runtime.clone(),
            depth: Cell::new(FIRST_DEPTH),
            running: Cell::new(0),
            moved: Cell::new(runtime.now()),
            waiting: RefCell::default(),
        })
    }

    /// A turn, unless the read has to wait for one.
    pub fn try_begin(self: &Rc<Self>, blocks: u64) -> Option<ReadTurn> {
        if self.running.get() == 0 && self.runtime.now().since(self.moved.get()) > PAUSE {
            self.depth.update(|depth| depth.min(FIRST_DEPTH));
        }
        (self.waiting.borrow().is_empty() && self.fits(blocks)).then(|| self.turn(blocks).begun())
    }

    /// Waits in the order of arrival. `None`: the read is no longer of use.
    pub async fn begin(self: &Rc<Self>, blocks: u64, is_of_use: impl Fn() -> bool) -> Option<ReadTurn> {
        let (sender, mut receiver) = oneshot::channel();
        self.waiting.borrow_mut().push_back((blocks, sender));
        self.admit(false);
        loop {
            let turn = self.runtime.timeout(CHECK_EVERY, &mut receiver).await;
            if !is_of_use() {
                return None;
            }
            match turn {
                Ok(turn) => return turn.ok().map(ReadTurn::begun),
                Err(_) => self.admit(self.runtime.now().since(self.moved.get()) > STALLED_AFTER),
            }
        }
    }

    fn fits(&self, blocks: u64) -> bool {
        self.running.get() == 0 || self.running.get() + blocks <= self.depth.get()
    }

    fn turn(self: &Rc<Self>, blocks: u64) -> ReadTurn {
        self.running.update(|running| running + blocks);
        self.moved.set(self.runtime.now());
        ReadTurn {
            queue: self.clone(),
            blocks,
            began: None,
        }
    }

    /// `takes_one`: the first read starts even if it does not fit.
    fn admit(self: &Rc<Self>, mut takes_one: bool) {
        loop {
            let is_due = |(blocks, sender): &mut (u64, oneshot::Sender<_>)| takes_one || sender.is_canceled() || self.fits(*blocks);
            let Some((blocks, sender)) = self.waiting.borrow_mut().pop_front_if(is_due) else {
                return;
            };
            if !sender.is_canceled() {
                takes_one = false;
                let _ = sender.send(self.turn(blocks));
            }
        }
    }
}

impl ReadTurn {
    fn begun(mut self) -> ReadTurn {
        self.began = Some(self.queue.runtime.now());
        self
    }
}

impl Drop for ReadTurn {
    fn drop(&mut self) {
        let (queue, now) = (&self.queue, self.queue.runtime.now());
        let has_waiters = !queue.waiting.borrow().is_empty();
        // Over all the reads that run together, the depth doubles or halves.
        match self.began.map(|began| now.since(began) > TARGET) {
            Some(true) => queue
                .depth
                .update(|depth| depth.saturating_sub(self.blocks.div_ceil(2)).max(MIN_DEPTH)),
            Some(false) if has_waiters => queue.depth.update(|depth| depth + self.blocks),
            _ => {}
        }
        queue.running.update(|running| running - self.blocks);
        queue.moved.set(now);
        queue.admit(false);
    }
}
