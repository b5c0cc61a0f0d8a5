//! Moves a connection to the core that it was assigned to for direct transfers. Each moves at most once.

use crate::state::transfer_cores::Assignment;
use crate::transport::read_buffer::ReadBuffer;
use crate::transport::stream::Stream;
use openlake_io::RemoteHandle;
use std::cell::RefCell;

/// Starts to serve a connection.
pub(super) type Adopt = Box<dyn Fn(Stream, ReadBuffer, Assignment)>;

thread_local! {
    static ADOPT: RefCell<Option<Adopt>> = const { RefCell::new(None) };
}

/// Sets what becomes of the connections that are handed to the calling core.
pub(super) fn adopt_with(adopt: Adopt) {
    ADOPT.set(Some(adopt));
}

/// `held`: what was received and is not answered yet. If anything fails, the connection is closed, and its client reads other shards.
pub(super) async fn hand_over(core: &RemoteHandle, stream: Stream, held: ReadBuffer, assignment: Assignment) {
    let Ok(stream) = stream.detach().await else { return };
    core.post(Box::new(move |runtime| {
        ADOPT.with_borrow(|adopt| {
            if let (Some(adopt), Ok(stream)) = (adopt, stream.attach(runtime)) {
                adopt(stream, held, assignment);
            }
        });
    }));
}
