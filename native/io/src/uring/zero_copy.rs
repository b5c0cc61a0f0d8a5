//! Chooses which sends are zero-copy, and holds their buffers (docs/internals/decisions/0051-buffers-and-sends.md).
//!
//! A zero-copy send completes twice. Its result ends the operation, so the sender continues at once. If the result has
//! `IORING_CQE_F_MORE`, a notification follows when the kernel no longer reads the buffers: after the peer has acknowledged them, or the
//! connection has died. That can be long after the token is reused and the socket is closed, so each send has its own `user_data`.

use crate::engine::Token;
use crate::engine::handle::SystemHandle;
use crate::system::files::total_bytes;
use crate::system::sockets;
use crate::work::{count_zero_copy_bytes, count_zero_copy_fallback};
use bytes::Bytes;
use io_uring::cqueue;
use std::collections::HashMap;
use std::net::IpAddr;
use std::ops::Range;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};

/// `IORING_SEND_ZC_REPORT_USAGE`, since Linux 6.2: the notification says whether the kernel copied after all.
pub(super) const REPORT_USAGE: u16 = 1 << 3;
/// `IORING_NOTIF_USAGE_ZC_COPIED`, in the result of a notification.
pub(super) const COPIED: i32 = i32::MIN;

/// The `user_data` of zero-copy sends begins here, above all tokens.
pub(super) const FIRST_DATA: u64 = 1 << 62;

/// Below this, pinning pages and a second completion cost about as much as the copy.
const SMALLEST_SEND_BYTES: usize = 64 << 10;
/// A packet holds few fragments, so a send of many small buffers would make small packets.
const SMALLEST_AVERAGE_BYTES: usize = 8 << 10;

/// A connection gives up after this many consecutive copied sends. One is no proof: the kernel also reports a copy if it appended a send to
/// the packet of the previous one.
pub(super) const ATTEMPTS: u32 = 3;

/// After the kernel ran out of locked memory, this many sends copy without trying.
const PAUSE_SENDS: u32 = 64;

/// The zero-copy sends of one ring.
#[derive(Default)]
pub(super) struct ZeroCopy {
    /// Limits `held_bytes`. 0 disables zero-copy sends.
    pub(super) limit_bytes: usize,
    pub(super) held_bytes: usize,
    paused_sends: u32,
    started: u64,
    /// By `user_data`.
    sends: HashMap<u64, HeldSend>,
}

struct HeldSend {
    token: Token,
    /// Weak, so that closing and detaching the socket do not wait for the notification.
    socket: Weak<SystemHandle>,
    buffers: Vec<Bytes>,
    /// Bytes of the first buffer that were sent before.
    skipped: usize,
    /// `None` until the result has come.
    sent: Option<usize>,
    /// `None` until the notification has come.
    copied: Option<bool>,
}

/// Whether a zero-copy send failed with an error that a copying send need not have. It has then sent nothing, because the kernel returns
/// the count instead of an error that follows progress.
pub(super) fn is_refusal(code: i32) -> bool {
    matches!(
        -code,
        libc::ENOMEM | libc::ENOBUFS | libc::EINVAL | libc::EOPNOTSUPP | libc::EMSGSIZE | libc::EFAULT
    )
}

impl ZeroCopy {
    /// Holds `buffers` for a zero-copy send of all but their first `done` bytes, and returns its `user_data`. `None` if it should copy.
    pub(super) fn begin(&mut self, token: Token, socket: &Arc<SystemHandle>, buffers: &[Bytes], done: usize) -> Option<u64> {
        let total = total_bytes(buffers);
        if self.limit_bytes == 0 || total - done < SMALLEST_SEND_BYTES.max(buffers.len() * SMALLEST_AVERAGE_BYTES) {
            return None;
        }
        let (indexes, skipped) = overlapping(buffers, done..total);
        let buffers = &buffers[indexes];
        let bytes = total_bytes(buffers);
        if self.held_bytes + bytes > self.limit_bytes || attempts_left(socket) == 0 {
            return None;
        }
        if self.paused_sends > 0 {
            self.paused_sends -= 1;
            return None;
        }
        let data = FIRST_DATA + self.started;
        self.started += 1;
        self.held_bytes += bytes;
        let send = HeldSend {
            token,
            socket: Arc::downgrade(socket),
            buffers: buffers.to_vec(),
            skipped,
            sent: None,
            copied: None,
        };
        self.sends.insert(data, send);
        Some(data)
    }

    /// Handles a completion. If it is the result, returns the token of its operation.
    pub(super) fn complete(&mut self, data: u64, code: i32, flags: u32) -> Option<Token> {
        let send = self.sends.get_mut(&data)?;
        if cqueue::notif(flags) {
            send.copied = Some(code & COPIED != 0);
            if send.sent.is_some() {
                self.release(data);
            }
            return None;
        }
        let (token, sent) = (send.token, code.max(0) as usize);
        send.sent = Some(sent);
        // The kernel refers only to what it took.
        let (taken, _) = overlapping(&send.buffers, send.skipped..send.skipped + sent);
        self.held_bytes -= total_bytes(&send.buffers[taken.end..]);
        send.buffers.truncate(taken.end);
        if is_refusal(code) {
            count_zero_copy_fallback();
            match -code {
                libc::ENOMEM | libc::ENOBUFS => self.paused_sends = PAUSE_SENDS,
                // The kernel does not know REPORT_USAGE.
                libc::EINVAL => self.limit_bytes = 0,
                _ => update_attempts(&send.socket, |_| 0),
            }
        }
        if !cqueue::more(flags) || send.copied.is_some() {
            self.release(data);
        }
        Some(token)
    }

    fn release(&mut self, data: u64) {
        let Some(send) = self.sends.remove(&data) else { return };
        self.held_bytes -= total_bytes(&send.buffers);
        match (send.sent, send.copied) {
            (Some(1..), Some(true)) => {
                count_zero_copy_fallback();
                update_attempts(&send.socket, |left| left.saturating_sub(1));
            }
            (Some(sent @ 1..), Some(false)) => {
                count_zero_copy_bytes(sent);
                update_attempts(&send.socket, |_| ATTEMPTS);
            }
            // A send of nothing, such as a cancelled one, always counts as copied for the kernel.
            _ => {}
        }
    }
}

impl Drop for ZeroCopy {
    /// Leaks the buffers that the kernel still sends from, at most `limit_bytes`. Reusing them would send other data to the peer, and
    /// waiting would let a peer that does not read delay the shutdown.
    fn drop(&mut self) {
        self.sends.drain().for_each(|(_, send)| std::mem::forget(send.buffers));
    }
}

/// The indexes of the buffers that hold `bytes`, and the offset of its start in the first of them.
fn overlapping(buffers: &[Bytes], bytes: Range<usize>) -> (Range<usize>, usize) {
    let (mut indexes, mut skipped, mut position) = (0..0, bytes.start, 0);
    for buffer in buffers {
        if position >= bytes.end {
            break;
        }
        position += buffer.len();
        indexes.end += 1;
        if position <= bytes.start {
            indexes.start += 1;
            skipped -= buffer.len();
        }
    }
    (indexes, skipped)
}

/// Within a host the kernel always copies, and pinning would only add to that.
pub(super) fn may_be_remote(local: IpAddr, peer: IpAddr) -> bool {
    local != peer && !peer.to_canonical().is_loopback()
}

/// Examines a connection at its first large send.
fn attempts_left(socket: &SystemHandle) -> u32 {
    if socket.zero_copy_attempts.load(Relaxed) == SystemHandle::UNEXAMINED {
        let is_remote = match (sockets::local_address(socket.raw()), sockets::peer_address(socket.raw())) {
            (Ok(local), Ok(peer)) => may_be_remote(local.ip(), peer.ip()),
            _ => false,
        };
        socket.zero_copy_attempts.store(if is_remote { ATTEMPTS } else { 0 }, Relaxed);
    }
    socket.zero_copy_attempts.load(Relaxed)
}

fn update_attempts(socket: &Weak<SystemHandle>, update: impl FnOnce(u32) -> u32) {
    if let Some(socket) = socket.upgrade() {
        let attempts = &socket.zero_copy_attempts;
        attempts.store(update(attempts.load(Relaxed)), Relaxed);
    }
}
