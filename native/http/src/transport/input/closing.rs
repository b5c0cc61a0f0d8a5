//! Detects the end of a connection, and closes it gracefully.

use super::{BodyState, Input};
use openlake_io::{AlignedBuffer, Socket};
use std::io;
use std::time::Duration;

/// How much a client may still send while it reads the last reply.
const LINGER_BYTES: u64 = 16 * 1024 * 1024;
/// How long a client that reads nothing may delay the end of its connection.
const FAREWELL: Duration = Duration::from_millis(200);

impl Input {
    /// The socket, for [`Socket::is_open`]. From now on it also fails if the client is unreachable for `timeout`.
    pub(crate) fn monitored_socket(&self, timeout: Duration) -> io::Result<Socket> {
        let socket = self.stream.socket();
        if !self.has_keepalive.get() {
            socket.keep_alive(timeout)?;
            self.has_keepalive.set(true);
        }
        Ok(socket.clone())
    }

    /// Sends TLS `close_notify`, so that the client can distinguish the close from a broken connection.
    pub(crate) async fn end_session(&self) {
        if self.is_secured() {
            let _ = self.timer.limit(self.after(FAREWELL), self.stream.end_send()).await;
        }
    }

    /// Performs a lingering close (RFC 9112 section 9.6): shuts down the sending side, then discards input until the client closes, 16 MiB
    /// have arrived, or `time` has passed. An immediate close would answer bytes in flight with a reset, and the client might lose the
    /// reply.
    pub(crate) async fn linger(&mut self, time: Duration) {
        let deadline = self.after(time);
        if self.timer.limit(deadline, self.stream.end_send()).await.is_err() {
            return;
        }
        let limit = match self.body {
            BodyState::Length(left) => left.min(LINGER_BYTES),
            _ => LINGER_BYTES,
        };
        let mut dropped = self.buffer.unread().len() as u64;
        while dropped < limit {
            let buffer = match self.is_done() {
                true => self.buffer.take_for_receive(),
                false => AlignedBuffer::with_capacity(64 * 1024),
            };
            match self.timer.limit(deadline, self.stream.receive(buffer)).await {
                Ok(Ok((_, length))) if length > 0 => dropped += length as u64,
                _ => return,
            }
        }
    }
}
