//! A socket operation that is tried again whenever its descriptor is ready.

use crate::engine::handle::{Handle, SystemHandle};
use crate::engine::{Operation, Output};
use crate::memory::buffer::AlignedBuffer;
use crate::poll::descriptors::Direction;
use crate::process::calls::retry;
use crate::system::files::{fill_vectors, total_bytes};
use crate::system::sockets;
use bytes::Bytes;
use std::io;
use std::os::fd::RawFd;
use std::sync::Arc;

#[cfg(target_os = "linux")]
const SEND_FLAGS: i32 = libc::MSG_NOSIGNAL;
/// Other systems have the socket option SO_NOSIGPIPE instead.
#[cfg(not(target_os = "linux"))]
const SEND_FLAGS: i32 = 0;

pub(crate) struct Transfer {
    handle: Arc<SystemHandle>,
    work: Work,
}

enum Work {
    Accept,
    Connect,
    Receive(Option<AlignedBuffer>),
    Send { buffers: Vec<Bytes>, done: usize, total: usize },
    SendSome(Vec<Bytes>),
    Watch,
}

/// The result of one try.
pub(crate) enum Step {
    Ended(io::Result<Output>),
    Blocked,
}

impl Transfer {
    /// Prepares a socket operation. A connect begins here.
    pub(crate) fn new(operation: Operation) -> io::Result<Transfer> {
        let (handle, work) = match operation {
            Operation::Accept { listener } => (listener.system()?.clone(), Work::Accept),
            Operation::Receive { socket, buffer } => (socket.system()?.clone(), Work::Receive(Some(buffer))),
            Operation::Send { socket, buffers } => {
                let total = total_bytes(&buffers);
                (socket.system()?.clone(), Work::Send { buffers, done: 0, total })
            }
            Operation::Watch { descriptor } => (descriptor.system()?.clone(), Work::Watch),
            Operation::SendSome { socket, buffers } => (socket.system()?.clone(), Work::SendSome(buffers)),
            Operation::Connect { address, from } => {
                let descriptor = sockets::create_from(from, &address, true)?;
                let handle = SystemHandle::socket(descriptor);
                match sockets::connect(handle.raw(), &address) {
                    Err(error) if error.raw_os_error() != Some(libc::EINPROGRESS) => return Err(error),
                    _ => (handle, Work::Connect),
                }
            }
            _ => {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidInput,
                    "a file operation reached the sockets' side",
                ));
            }
        };
        Ok(Transfer { handle, work })
    }

    pub(crate) fn raw(&self) -> RawFd {
        self.handle.raw()
    }

    pub(crate) fn direction(&self) -> Direction {
        match self.work {
            Work::Accept | Work::Receive(_) | Work::Watch => Direction::Readable,
            Work::Connect | Work::Send { .. } | Work::SendSome(_) => Direction::Writable,
        }
    }

    /// Does as much as possible without blocking.
    pub(crate) fn step(&mut self) -> Step {
        let raw = self.handle.raw();
        let result = match &mut self.work {
            Work::Accept => sockets::accept(raw, true).map(|(descriptor, peer)| Output::Accepted(Handle::socket(descriptor), peer)),
            Work::Connect => finish_connect(&self.handle),
            Work::Receive(buffer) => receive(raw, buffer),
            Work::Send { buffers, done, total } => send(raw, buffers, done, *total),
            Work::SendSome(buffers) => send_once(raw, buffers, 0, &mut Vec::new()).map(Output::Sent),
            Work::Watch => has_input(raw),
        };
        match result {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Step::Blocked,
            result => Step::Ended(result),
        }
    }
}

/// The result of a connect; `WouldBlock` if there is none yet.
fn finish_connect(handle: &Arc<SystemHandle>) -> io::Result<Output> {
    sockets::connect_outcome(handle.raw())?;
    match sockets::peer_address(handle.raw()) {
        Err(error) if error.kind() == io::ErrorKind::NotConnected => Err(io::ErrorKind::WouldBlock.into()),
        Err(error) => Err(error),
        Ok(_) => Ok(Output::Connected(Handle::System(handle.clone()))),
    }
}

/// `WouldBlock` if there is nothing to read.
fn has_input(raw: RawFd) -> io::Result<Output> {
    let mut asked = libc::pollfd {
        fd: raw,
        events: libc::POLLIN,
        revents: 0,
    };
    // SAFETY: the pointer is to one entry, which lives until the call returns.
    match retry(|| unsafe { libc::poll(&raw mut asked, 1, 0) })? {
        0 => Err(io::ErrorKind::WouldBlock.into()),
        _ => Ok(Output::Done),
    }
}

fn receive(raw: RawFd, buffer: &mut Option<AlignedBuffer>) -> io::Result<Output> {
    let Some(target) = buffer else {
        unreachable!("a receive owns its buffer until it ends")
    };
    let room = target.spare_mut();
    // SAFETY: pointer and length describe `room`, exclusively borrowed during the call.
    let count = retry(|| unsafe { libc::recv(raw, room.as_mut_ptr().cast(), room.len(), 0) })? as usize;
    let length = target.len();
    target.set_len(length + count);
    match buffer.take() {
        Some(buffer) => Ok(Output::Received(buffer, count)),
        None => unreachable!("it was there above"),
    }
}

fn send(raw: RawFd, buffers: &[Bytes], done: &mut usize, total: usize) -> io::Result<Output> {
    let mut vectors = Vec::with_capacity(buffers.len());
    while *done < total {
        *done += send_once(raw, buffers, *done, &mut vectors)?;
    }
    Ok(Output::Done)
}

/// Sends as much as the socket accepts, starting at byte `done`, and returns the count.
fn send_once(raw: RawFd, buffers: &[Bytes], done: usize, vectors: &mut Vec<libc::iovec>) -> io::Result<usize> {
    fill_vectors(vectors, buffers, done);
    // SAFETY: msghdr is plain old data, for which all zeros is a valid value.
    let mut message: libc::msghdr = unsafe { std::mem::zeroed() };
    message.msg_iov = vectors.as_mut_ptr();
    message.msg_iovlen = vectors.len() as _;
    // SAFETY: the message points to `vectors`, and those into `buffers`; both outlive the call, which only reads them.
    Ok(retry(|| unsafe { libc::sendmsg(raw, &message, SEND_FLAGS) })? as usize)
}
