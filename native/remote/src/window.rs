//! Limits the concurrent requests to a remote: halved when it throttles or fails, and raised slowly while it does not.

use futures_channel::oneshot;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

/// What each success adds to the limit.
const GROWTH: f64 = 0.25;

/// The error of a request in a window.
pub trait Overload {
    /// Whether fewer requests may help.
    fn is_overload(&self) -> bool;
}

pub struct Window {
    most: Cell<f64>,
    limit: Cell<f64>,
    running: Cell<usize>,
    /// Rises with each halving. Requests that began before one do not cause another.
    epoch: Cell<u64>,
    waiting: RefCell<VecDeque<oneshot::Sender<()>>>,
}

struct Place<'window>(&'window Window, usize);

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let Place(window, weight) = *self;
        window.running.set(window.running.get() - weight);
        window.wake();
    }
}

impl Default for Window {
    fn default() -> Window {
        Window {
            most: Cell::new(f64::MAX),
            limit: Cell::new(f64::MAX),
            running: Cell::new(0),
            epoch: Cell::new(0),
            waiting: RefCell::default(),
        }
    }
}

impl Window {
    pub fn set_most(&self, requests: usize) {
        self.most.set(requests.max(1) as f64);
        self.limit.set(self.limit.get().min(self.most.get()));
    }
    /// Runs a request once there is room. It counts as `weight` requests.
    pub async fn run<T, E: Overload>(&self, weight: usize, request: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        // A waiter that is dropped after its wake-up passes that on.
        let _waiting = Place(self, 0);
        while self.is_full() {
            let (sender, receiver) = oneshot::channel();
            self.waiting.borrow_mut().push_back(sender);
            let _ = receiver.await;
        }
        self.running.set(self.running.get() + weight);
        let (_place, epoch) = (Place(self, weight), self.epoch.get());
        self.wake();
        let result = request.await;
        match &result {
            Ok(_) => self.limit.set((self.limit.get() + GROWTH * weight as f64).min(self.most.get())),
            Err(error) if error.is_overload() && epoch == self.epoch.get() => {
                self.limit.set((self.limit.get() / 2.0).max(self.most.get().min(4.0)));
                self.epoch.set(epoch + 1);
            }
            Err(_) => {}
        }
        result
    }
    fn is_full(&self) -> bool {
        self.running.get() as f64 >= self.limit.get()
    }
    /// Wakes one waiter, which wakes the next if room is left.
    fn wake(&self) {
        while !self.is_full() && self.waiting.borrow_mut().pop_front().is_some_and(|next| next.send(()).is_err()) {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    impl Overload for () {
        fn is_overload(&self) -> bool {
            false
        }
    }

    #[test]
    fn a_waiter_that_is_dropped_after_its_wake_up_passes_it_on() {
        let window = Window::default();
        window.set_most(1);
        let mut running = Box::pin(window.run(1, std::future::pending::<Result<(), ()>>()));
        let [mut dropped, mut last] = [(); 2].map(|()| Box::pin(window.run(1, std::future::ready(Ok::<_, ()>(())))));
        assert_eq!(running.as_mut().now_or_never(), None);
        assert_eq!([dropped.as_mut().now_or_never(), last.as_mut().now_or_never()], [None, None]);
        drop(running);
        drop(dropped);
        assert_eq!(last.now_or_never(), Some(Ok(())));
    }
}
