//! Decides when the client of an upload is late, and what the upload holds while it waits for it (fair-shares.md, "Memory").

use crate::body::memory::{ClientWait, Hold};
use crate::body::stripe::BLOCK_SHIFT;
use crate::error::StoreError;
use openlake_io::{Instant, Runtime};
use std::time::Duration;

/// A body is received in pieces of this many blocks.
pub(super) const PIECE_BLOCKS: usize = 2;
const PIECE_BYTES: u64 = (PIECE_BLOCKS as u64) << BLOCK_SHIFT;
/// A client that is quicker reaches the end of a stripe, where uploads take turns, long before a waiting request is refused.
const TIME_PER_PIECE: Duration = Duration::from_millis(250);

/// The memory of an upload that is staged.
pub(super) struct UploadMemory<'hold> {
    pub hold: &'hold mut Hold,
    runtime: Runtime,
    stripe_bytes: u64,
    /// The number of the piece that is being received, and when it is late. A client can send it in any number of chunks.
    piece: Option<(u64, Instant)>,
}

impl<'hold> UploadMemory<'hold> {
    pub fn new(hold: &'hold mut Hold, runtime: &Runtime, stripe_bytes: u64) -> Self {
        UploadMemory {
            hold,
            runtime: runtime.clone(),
            stripe_bytes,
            piece: None,
        }
    }

    /// Waits for the bytes that follow the first `received_bytes`.
    pub async fn await_client<T>(&mut self, received_bytes: u64, client: impl Future<Output = T>) -> Result<T, StoreError> {
        let number = received_bytes / PIECE_BYTES;
        self.piece.take_if(|(earlier, _)| *earlier != number);
        let (_, due) = *self.piece.get_or_insert_with(|| (number, self.runtime.now().after(TIME_PER_PIECE)));
        let wait = ClientWait {
            due,
            kept_bytes: (received_bytes % self.stripe_bytes + PIECE_BYTES) as usize,
            received_bytes,
        };
        self.hold.await_client(&self.runtime, wait, client).await
    }
}

/// Waits for all of a body that is received into one buffer.
pub(super) async fn await_whole<T>(
    hold: &mut Hold,
    runtime: &Runtime,
    length: u64,
    client: impl Future<Output = T>,
) -> Result<T, StoreError> {
    let wait = ClientWait {
        due: runtime.now().after(TIME_PER_PIECE * length.div_ceil(PIECE_BYTES) as u32),
        kept_bytes: length as usize,
        received_bytes: 0,
    };
    hold.await_client(runtime, wait, client).await
}
