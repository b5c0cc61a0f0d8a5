//! Runs blocking calls on separate threads. Registering a few MiB takes a millisecond, and connecting waits for address resolution; neither
//! may block a data core.

use crate::error::FabricError;
use futures_channel::oneshot;
use openlake_io::spawn_thread;

/// Runs `work` on its own thread. If the future is dropped, the result is dropped on that thread.
pub(crate) async fn aside<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, FabricError> {
    let (done, result) = oneshot::channel();
    spawn_thread("rdma", move || drop(done.send(work()))).map_err(|error| FabricError(error.to_string()))?;
    result
        .await
        .map_err(|_| FabricError("the thread of the call ended early".to_owned()))
}

/// Drops a value on a separate thread, or here if none can be started.
pub(crate) fn drop_aside(value: impl Send + 'static) {
    let _ = spawn_thread("rdma", move || drop(value));
}
