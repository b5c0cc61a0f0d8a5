//! Receives the pieces of a body into buffers of their own.

use super::{BodyEnd, Input};
use bytes::Bytes;
use openlake_io::AlignedBuffer;

/// A longer piece, such as the blocks of a direct upload, wakes its core for this many bytes instead of each TCP segment.
const LOW_WATER_BYTES: u32 = 384 << 10;
/// Covers the part of a TLS record that has left the socket, but is not decrypted yet.
const UNDECRYPTED_BYTES: usize = 32 << 10;
/// A piece is copied if its buffer is more than this many times as long, because a body is charged only for its bytes.
const MAX_OVERSIZE: usize = 8;

impl Input {
    /// Receives 1 to `want` bytes. `fill`: the body has that many, so wait until the piece is full.
    pub(super) async fn receive_piece(&mut self, want: u64, fill: bool) -> Result<Bytes, BodyEnd> {
        let want = want.min(self.piece_bytes);
        let held = self.buffer.unread().len();
        if held > 0 && (!fill || held as u64 >= want) {
            return Ok(self.buffer.take(want));
        }
        let want = want as usize;
        let mut buffer = AlignedBuffer::with_stale_capacity(want);
        buffer.append(self.buffer.unread());
        self.buffer.skip(held);
        let is_far_from_full = |buffer: &AlignedBuffer| buffer.len() + LOW_WATER_BYTES as usize + UNDECRYPTED_BYTES <= want;
        // After a failure the mark stays, but the connection serves no further request.
        if fill && is_far_from_full(&buffer) && self.stream.socket().set_low_water_mark(LOW_WATER_BYTES).is_ok() {
            while is_far_from_full(&buffer) {
                buffer = self.receive(buffer).await?;
            }
            self.stream.socket().set_low_water_mark(1).map_err(|_| BodyEnd::Broken)?;
        }
        while buffer.is_empty() || fill && buffer.len() < want {
            buffer = self.receive(buffer).await?;
        }
        if buffer.len() < want / MAX_OVERSIZE {
            return Ok(Bytes::copy_from_slice(buffer.as_slice()));
        }
        let mut piece = buffer.freeze();
        let surplus = piece.split_off(want.min(piece.len()));
        self.buffer.give_back(&surplus);
        Ok(piece)
    }

    /// Appends the next bytes of the body, unless the client is too slow.
    async fn receive(&mut self, buffer: AlignedBuffer) -> Result<AlignedBuffer, BodyEnd> {
        let began = self.runtime.now();
        let receive = self.timer.limit(began.after(self.pace.left), self.stream.receive(buffer));
        let lease = self.lease.upgrade();
        let received = match &lease {
            Some(lease) => lease.while_it_lasts(&self.runtime, receive).await,
            None => Ok(receive.await),
        };
        let waited = self.runtime.now().since(began);
        let bytes = match &received {
            Ok(Ok(Ok((_, length)))) => *length,
            _ => 0,
        };
        self.pace.note(bytes, waited);
        let received = received.map_err(|_| BodyEnd::GaveWay(self.pace))?;
        let received = received.map_err(|_| BodyEnd::Slow(self.pace))?;
        let (buffer, _) = received.ok().filter(|(_, length)| *length > 0).ok_or(BodyEnd::Broken)?;
        if let Some(lease) = lease {
            lease.note_moved(bytes);
        }
        Ok(buffer)
    }
}
