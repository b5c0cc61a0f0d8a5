//! Wakes the tasks of a core that wait for an event.

use futures_channel::oneshot;
use openlake_io::Runtime;
use std::cell::RefCell;
use std::time::Duration;

#[derive(Default)]
pub(super) struct Signal(RefCell<Vec<oneshot::Sender<()>>>);

impl Signal {
    /// Returns at the next notification, or after `most`.
    pub async fn wait(&self, runtime: &Runtime, most: Duration) {
        let (sender, receiver) = oneshot::channel();
        self.0.borrow_mut().retain(|sender| !sender.is_canceled());
        self.0.borrow_mut().push(sender);
        let _ = runtime.timeout(most, receiver).await;
    }
    pub fn notify(&self) {
        self.0.take().into_iter().for_each(|sender| sender.send(()).unwrap_or_default());
    }
}
