//! Blocking sockets, threads and clocks, for a library that runs inside another program and borrows its memory.
//!
//! An engine owns the buffers of an operation until the kernel returns them, even after a cancellation. A blocking call can use borrowed
//! memory, and leaves no ring or thread behind that a forked child could inherit. Nothing here is simulated.

use crate::process::cpu::spawn_thread;
use crate::system::entropy::Entropy;
use crate::system::{clock, sockets};
use std::io::{self, IoSlice, Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, Shutdown, SocketAddr, TcpStream, ToSocketAddrs, UdpSocket};
use std::os::fd::AsRawFd;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

/// The longest time that a call of this module blocks, so that its caller can notice a cancellation.
pub const TICK: Duration = Duration::from_millis(50);
/// The same for the reads and writes of a [`Stream`], whose caller also compares the progress of its streams.
pub const STREAM_TICK: Duration = Duration::from_millis(10);

/// Monotonic time.
pub fn now() -> crate::engine::time::Instant {
    clock::now()
}

/// Milliseconds since 1970.
pub fn wall_ms() -> u64 {
    clock::wall_ms()
}

/// 64 random bits. Each call is a system call.
pub fn random_u64() -> u64 {
    let mut bytes = [0; 8];
    Entropy::new().fill(&mut bytes);
    u64::from_le_bytes(bytes)
}

/// The soft limit of the process for file descriptors.
pub fn open_files_limit() -> u64 {
    let mut limit = libc::rlimit {
        rlim_cur: 1024,
        rlim_max: 0,
    };
    // SAFETY: `limit` is writable for the call's duration. After a failure it has the usual value.
    unsafe { libc::getrlimit(libc::RLIMIT_NOFILE, &mut limit) };
    limit.rlim_cur
}

/// Whether this process or host is short of descriptors or memory, which says nothing about a peer.
pub fn is_local_shortage(error: &io::Error) -> bool {
    matches!(
        error.raw_os_error(),
        Some(libc::EMFILE | libc::ENFILE | libc::ENOBUFS | libc::ENOMEM)
    )
}

/// Sleeps for `duration`, but at most one [`TICK`].
pub fn sleep(duration: Duration) {
    thread::sleep(duration.min(TICK));
}

/// Runs `work` on up to `count` threads, and returns after all have ended. Meanwhile this thread calls `on_tick` every [`TICK`].
pub fn run_threads(name: &str, count: usize, work: &(dyn Fn() + Sync), on_tick: &dyn Fn()) -> io::Result<()> {
    thread::scope(|scope| {
        let (running, finished) = mpsc::channel::<()>();
        for index in 0..count {
            let running = running.clone();
            let started = thread::Builder::new().name(name.to_owned()).spawn_scoped(scope, move || {
                work();
                drop(running);
            });
            match started {
                Ok(_) => {}
                Err(error) if index == 0 => return Err(error),
                Err(_) => break,
            }
        }
        drop(running);
        while finished.recv_timeout(TICK) == Err(RecvTimeoutError::Timeout) {
            on_tick();
        }
        Ok(())
    })
}

/// Asks for transparent huge pages where `memory` spans some. Faulting in fresh memory 4 KiB at a time costs more than filling it.
#[cfg(target_os = "linux")]
pub fn prefer_huge_pages(memory: &mut [u8]) {
    const HUGE_PAGE_BYTES: usize = 2 << 20;
    let skipped = memory.as_ptr().align_offset(HUGE_PAGE_BYTES);
    let length = memory.len().saturating_sub(skipped) / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES;
    if length > 0 {
        // SAFETY: the range lies within `memory`, and this advice does not change its content.
        unsafe { libc::madvise(memory[skipped..].as_mut_ptr().cast(), length, libc::MADV_HUGEPAGE) };
    }
}

/// Only Linux has transparent huge pages.
#[cfg(not(target_os = "linux"))]
pub fn prefer_huge_pages(_memory: &mut [u8]) {}

/// The address of this host on the route to `host`. No packet is sent.
pub fn source_address(host: &str, port: u16) -> io::Result<IpAddr> {
    let target = (host, port)
        .to_socket_addrs()?
        .min_by_key(SocketAddr::is_ipv6)
        .ok_or(io::ErrorKind::NotFound)?;
    let any: IpAddr = if target.is_ipv4() {
        Ipv4Addr::UNSPECIFIED.into()
    } else {
        Ipv6Addr::UNSPECIFIED.into()
    };
    let socket = UdpSocket::bind((any, 0))?;
    socket.connect(target)?;
    Ok(socket.local_addr()?.ip())
}

/// A connection attempt. It runs on a thread of its own, because name resolution cannot be interrupted.
pub struct Connecting(Receiver<io::Result<Stream>>);

impl Connecting {
    /// Tries the addresses of `host` for `timeout` each. It starts at a random one, which spreads connections over them.
    pub fn start(host: &str, port: u16, timeout: Duration) -> io::Result<Connecting> {
        let (sender, receiver) = mpsc::channel();
        let host = host.to_owned();
        spawn_thread("openlake-dial", move || {
            let _ = sender.send(connect(&host, port, timeout));
        })?;
        Ok(Connecting(receiver))
    }

    /// The connection, or `WouldBlock` after one [`TICK`].
    pub fn finish(&self) -> io::Result<Stream> {
        match self.0.recv_timeout(TICK) {
            Ok(result) => result,
            Err(RecvTimeoutError::Timeout) => Err(io::ErrorKind::WouldBlock.into()),
            Err(RecvTimeoutError::Disconnected) => Err(io::Error::other("the connecting thread exited without a result")),
        }
    }
}

fn connect(host: &str, port: u16, timeout: Duration) -> io::Result<Stream> {
    let mut addresses: Vec<SocketAddr> = (host, port).to_socket_addrs()?.collect();
    // The resolver sorts the family that this machine can reach first.
    let is_ipv4 = addresses.first().is_some_and(SocketAddr::is_ipv4);
    let preferred = addresses.iter().take_while(|address| address.is_ipv4() == is_ipv4).count();
    addresses[..preferred].rotate_left(random_u64() as usize % preferred.max(1));
    let mut failure = io::Error::new(io::ErrorKind::NotFound, format!("{host} has no address"));
    for address in addresses {
        match TcpStream::connect_timeout(&address, timeout) {
            Ok(stream) => {
                sockets::tune(stream.as_raw_fd(), &address)?;
                stream.set_read_timeout(Some(STREAM_TICK))?;
                stream.set_write_timeout(Some(STREAM_TICK))?;
                return Ok(Stream(stream));
            }
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

/// A TCP connection whose reads and writes fail with `WouldBlock` after one [`STREAM_TICK`] without progress. Dropping it only closes
/// the descriptor, so a forked child can drop its copy without disturbing the parent.
pub struct Stream(TcpStream);

impl Stream {
    /// Whether nothing has arrived: neither bytes, nor the end of the connection. It does not block.
    pub fn is_silent(&self) -> bool {
        let mut byte = 0_u8;
        // SAFETY: the descriptor is open, and `byte` is writable for the call's duration.
        let count = unsafe { libc::recv(self.0.as_raw_fd(), (&raw mut byte).cast(), 1, libc::MSG_PEEK | libc::MSG_DONTWAIT) };
        count < 0 && io::Error::last_os_error().kind() == io::ErrorKind::WouldBlock
    }

    /// The bytes that have arrived and were not read yet. It does not block.
    pub fn unread_bytes(&self) -> usize {
        let mut count: libc::c_int = 0;
        // SAFETY: the descriptor is open, and `count` is writable for the call's duration. After a failure it is still 0.
        unsafe { libc::ioctl(self.0.as_raw_fd(), libc::FIONREAD, &raw mut count) };
        usize::try_from(count).unwrap_or_default()
    }

    /// Waits for at most one [`STREAM_TICK`] until one of `streams` is no longer silent.
    pub fn await_any<'a>(streams: impl Iterator<Item = &'a Stream>) -> io::Result<()> {
        let entry = |stream: &Stream| libc::pollfd {
            fd: stream.0.as_raw_fd(),
            events: libc::POLLIN,
            revents: 0,
        };
        let mut entries: Vec<libc::pollfd> = streams.map(entry).collect();
        let timeout_ms = STREAM_TICK.as_millis() as libc::c_int;
        // SAFETY: the descriptors are open, and the entries are writable for the call's duration.
        match unsafe { libc::poll(entries.as_mut_ptr(), entries.len() as libc::nfds_t, timeout_ms) } {
            ..0 => Err(io::Error::last_os_error()),
            _ => Ok(()),
        }
    }

    /// Ends the connection, even if a forked child still has its descriptor. Dropping the stream then resets it.
    pub fn shutdown(&self) {
        let linger = libc::linger { l_onoff: 1, l_linger: 0 };
        let (value, length) = ((&raw const linger).cast(), size_of::<libc::linger>() as libc::socklen_t);
        // SAFETY: the descriptor is open, and the value has the option's type and the stated size.
        unsafe { libc::setsockopt(self.0.as_raw_fd(), libc::SOL_SOCKET, libc::SO_LINGER, value, length) };
        let _ = self.0.shutdown(Shutdown::Both);
    }
}

impl Read for Stream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.write_vectored(slices)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
