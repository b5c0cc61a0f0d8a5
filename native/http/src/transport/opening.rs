//! Detects from the first byte of a connection whether the client uses TLS.
//!
//! Where TLS is configured, one port takes both. A TLS handshake begins with a byte that no request begins with.

use crate::tls::ClientTls;
use crate::transport::input::SLOW_HEAD;
use crate::transport::read_buffer::ReadBuffer;
use crate::transport::stream::Stream;
use crate::transport::timer::Timer;
use bytes::Bytes;
use openlake_io::{Runtime, Socket};
use openlake_tls::HANDSHAKE;
use std::time::Duration;

/// The timeouts for receiving a request's head.
#[derive(Clone, Copy)]
pub(crate) struct HeadTimeouts {
    /// For the first byte of a request.
    pub idle: Duration,
    /// From there to the end of its head.
    pub arrival: Duration,
}

/// The stream of a new connection, and what was received of its first request already. `None`: the client is gone, or TLS failed.
pub(crate) async fn open(
    runtime: &Runtime,
    socket: &Socket,
    tls: &ClientTls,
    timer: &Timer,
    head_timeouts: HeadTimeouts,
) -> Option<(Stream, ReadBuffer)> {
    let mut held = ReadBuffer::new();
    let began = runtime.now();
    let first = timer
        .limit_idle(began, began.after(head_timeouts.idle), socket.receive(held.take_for_receive()))
        .await;
    let (buffer, _) = first.ok()?.ok().filter(|(_, length)| *length > 0)?;
    held.restore(buffer);
    if held.unread().first() != Some(&HANDSHAKE) {
        return Some((Stream::plain(socket.clone()), held));
    }
    let early = Bytes::copy_from_slice(held.unread());
    held.skip(early.len());
    let now = runtime.now();
    let handshake = tls.accept(runtime, socket, early);
    let session = timer
        .limit_idle(now.after(SLOW_HEAD), now.after(head_timeouts.arrival), handshake)
        .await;
    Some((Stream::secured(socket.clone(), session.ok()?.ok()?), held))
}
