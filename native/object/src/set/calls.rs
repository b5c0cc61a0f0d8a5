//! Concurrent calls to the slots of one erasure set.

use futures_util::future::LocalBoxFuture;
use smallvec::SmallVec;
use std::future::poll_fn;
use std::task::Poll;

/// Calls in flight. They progress only while [`Calls::next`] is awaited.
///
/// Every wake polls all of them. For the few calls of one set that is cheaper than `FuturesUnordered`, which allocates twice for itself and
/// once for each call, and wakes its task again after the first poll.
pub(crate) struct Calls<Reply>(SmallVec<LocalBoxFuture<'static, Reply>, 4>);

impl<Reply> Default for Calls<Reply> {
    fn default() -> Self {
        Calls(SmallVec::new())
    }
}

impl<Reply> Calls<Reply> {
    pub fn push(&mut self, call: LocalBoxFuture<'static, Reply>) {
        self.0.push(call);
    }
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
    /// The reply of the oldest call that has one, or `None` if no call is left. Dropping the future loses no reply.
    pub fn next(&mut self) -> impl Future<Output = Option<Reply>> + Unpin {
        poll_fn(|context| {
            for place in 0..self.0.len() {
                if let Poll::Ready(reply) = self.0[place].as_mut().poll(context) {
                    drop(self.0.remove(place));
                    return Poll::Ready(Some(reply));
                }
            }
            if self.0.is_empty() { Poll::Ready(None) } else { Poll::Pending }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_channel::oneshot;
    use futures_util::FutureExt;

    #[test]
    fn each_reply_comes_once_and_a_silent_call_delays_no_other() {
        let mut calls = Calls::default();
        let mut senders = Vec::new();
        for _ in 0..6 {
            let (sender, receiver) = oneshot::channel();
            calls.push(receiver.boxed_local());
            senders.push(sender);
        }
        for (slot, sender) in senders.into_iter().enumerate().rev() {
            assert_eq!(calls.next().now_or_never(), None);
            sender.send(slot).expect("the call waits");
            assert_eq!(calls.next().now_or_never(), Some(Some(Ok(slot))));
            assert_eq!(calls.0.len(), slot);
        }
        assert_eq!(calls.next().now_or_never(), Some(None));
    }
}
