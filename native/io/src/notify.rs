//! A condition variable for the tasks of one core. The caller keeps the condition.

use crate::runtime::executor::Runtime;
use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::task::{Poll, Waker};
use std::time::Duration;

/// Wakes waiting tasks in the order of their arrival. A notification is not stored for later waiters.
#[derive(Default)]
pub struct Notify {
    /// Counts the calls of [`Notify::notify`].
    round: Cell<u64>,
    next_ticket: Cell<u64>,
    /// Sorted by ticket. It keeps its capacity, so that waiting does not allocate.
    waiters: RefCell<Vec<Waiter>>,
}

struct Waiter {
    ticket: u64,
    /// It stands for every [`Notify::wait`] of its task, so nothing replaces or removes it.
    is_shared: bool,
    waker: Waker,
}

impl Notify {
    /// Wakes all waiting tasks.
    #[inline]
    pub fn notify(&self) {
        self.round.set(self.round.get() + 1);
        self.waiters.borrow_mut().drain(..).for_each(|waiter| waiter.waker.wake());
    }

    /// Ready at the first notification after this call. A task is registered once, however many of its waits it cancels.
    pub fn wait(&self) -> impl Future<Output = ()> + '_ {
        let round = self.round.get();
        poll_fn(move |context| {
            if self.round.get() != round {
                return Poll::Ready(());
            }
            let is_own = |waiter: &Waiter| waiter.is_shared && waiter.waker.will_wake(context.waker());
            if !self.waiters.borrow().iter().any(is_own) {
                self.push(context.waker(), true);
            }
            Poll::Pending
        })
    }

    /// Waits until `check`, which runs at every poll, returns a value. It does not scan the other waiters, so it suits long queues.
    pub async fn until<T>(&self, mut check: impl FnMut() -> Option<T>) -> T {
        let mut ticket = None;
        poll_fn(|context| match check() {
            Some(value) => Poll::Ready(value),
            None => {
                self.register(&mut ticket, context.waker());
                Poll::Pending
            }
        })
        .await
    }

    /// Returns at the next notification, or after `timeout`. It leaves no waker behind, so it suits rare events.
    pub async fn wait_timeout(&self, runtime: &Runtime, timeout: Duration) {
        let _ = runtime.timeout(timeout, self.wait_or_unregister()).await;
    }

    async fn wait_or_unregister(&self) {
        let round = self.round.get();
        let mut registration = Registration {
            notify: self,
            ticket: None,
        };
        poll_fn(|context| {
            if self.round.get() != round {
                return Poll::Ready(());
            }
            self.register(&mut registration.ticket, context.waker());
            Poll::Pending
        })
        .await;
    }

    /// Keeps one waker for a future, which may be polled many times between notifications.
    fn register(&self, ticket: &mut Option<u64>, waker: &Waker) {
        match self.position(*ticket) {
            Some(at) => self.waiters.borrow_mut()[at].waker.clone_from(waker),
            None => *ticket = Some(self.push(waker, false)),
        }
    }

    fn position(&self, ticket: Option<u64>) -> Option<usize> {
        self.waiters.borrow().binary_search_by_key(&ticket?, |waiter| waiter.ticket).ok()
    }

    fn push(&self, waker: &Waker, is_shared: bool) -> u64 {
        let (ticket, waker) = (self.next_ticket.replace(self.next_ticket.get() + 1), waker.clone());
        self.waiters.borrow_mut().push(Waiter { ticket, is_shared, waker });
        ticket
    }
}

/// Removes its waiter when it is dropped.
struct Registration<'a> {
    notify: &'a Notify,
    ticket: Option<u64>,
}

impl Drop for Registration<'_> {
    fn drop(&mut self) {
        if let Some(at) = self.notify.position(self.ticket) {
            self.notify.waiters.borrow_mut().remove(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering};
    use std::task::{Context, Wake};

    #[derive(Default)]
    struct Task(AtomicU32);

    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn a_waiter_is_registered_once_and_woken_by_every_notification() {
        let (signal, is_done) = (Notify::default(), Cell::new(false));
        let tasks = [Arc::new(Task::default()), Arc::new(Task::default())];
        let mut first = pin!(signal.until(|| is_done.get().then_some(())));
        let mut second = pin!(signal.until(|| is_done.get().then_some(())));
        for round in 1..=3 {
            for _ in 0..100 {
                let wakers = tasks.clone().map(Waker::from);
                assert!(first.as_mut().poll(&mut Context::from_waker(&wakers[0])).is_pending());
                assert!(second.as_mut().poll(&mut Context::from_waker(&wakers[1])).is_pending());
            }
            assert_eq!(tasks.each_ref().map(Arc::strong_count), [2, 2], "the test's own and one waker");
            signal.notify();
            assert_eq!(tasks.each_ref().map(|task| task.0.load(Ordering::Relaxed)), [round, round]);
        }
        is_done.set(true);
        let waker = Waker::from(tasks[0].clone());
        assert!(first.as_mut().poll(&mut Context::from_waker(&waker)).is_ready());
    }

    #[test]
    fn a_canceled_wait_removes_only_its_own_waker() {
        let (signal, task) = (Notify::default(), Arc::new(Task::default()));
        let waker = Waker::from(task.clone());
        let mut context = Context::from_waker(&waker);
        let mut canceled = Box::pin(signal.wait_or_unregister());
        assert!(canceled.as_mut().poll(&mut context).is_pending());
        let mut kept = pin!(signal.wait());
        assert!(kept.as_mut().poll(&mut context).is_pending());
        assert!(pin!(signal.wait()).poll(&mut context).is_pending());
        drop(canceled);
        signal.notify();
        assert_eq!(task.0.load(Ordering::Relaxed), 1);
        assert!(kept.poll(&mut context).is_ready());
    }
}
