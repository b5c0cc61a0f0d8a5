//! Tests zero-copy sends and registered buffers against the kernel. Loopback copies on delivery, but until then it refers to the sender's
//! pages as a NIC does, so a buffer that is reused too early corrupts the stream there too.

mod small_limit;

use super::registered::has_ample_locked_memory;
use super::zero_copy::{ATTEMPTS, COPIED, may_be_remote};
use super::*;
use crate::engine::Output;
use crate::engine::handle::{Handle, SystemHandle};
use crate::memory::arena;
use crate::{AlignedBuffer, Durability, buffer_memory, skip_test, work_counts};
use bytes::Bytes;
use std::io::Read;
use std::net::{TcpListener, TcpStream};
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::UnixStream;
use std::sync::atomic::Ordering::Relaxed;

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;
/// `IORING_CQE_F_MORE` and `IORING_CQE_F_NOTIF`.
const MORE: u32 = 1 << 1;
const NOTIFICATION: u32 = 1 << 3;

/// Runs `test` on a thread with its own counters and arena, if the kernel is Linux 6.2 or newer. `create` makes the engine there.
fn with_prepared_engine(create: fn() -> io::Result<UringEngine>, test: fn(UringEngine)) {
    let run = move || {
        let Ok(mut engine) = create() else {
            return skip_test("io_uring is unavailable");
        };
        let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").expect("procfs is mounted");
        if release.split('.').map_while(|part| part.parse().ok()).collect::<Vec<u32>>() < vec![6, 2] {
            return skip_test("zero-copy sends need Linux 6.2");
        }
        engine.reserve_memory(arena::install(4 * MIB).expect("there is memory"), MIB);
        // Also under a small locked memory limit, where a node would not try.
        engine.zero_copy.limit_bytes = MIB;
        test(engine);
    };
    std::thread::spawn(run).join().expect("the thread of the test");
}

fn with_engine(test: fn(UringEngine)) {
    with_prepared_engine(UringEngine::new, test);
}

fn set_option(socket: &impl AsRawFd, level: i32, option: i32, value: usize) -> bool {
    let value = value as libc::c_int;
    // SAFETY: the pointer and length describe `value`, alive during the call.
    unsafe { libc::setsockopt(socket.as_raw_fd(), level, option, (&raw const value).cast(), 4) == 0 }
}

/// A connection whose sender buffers a few hundred KiB, and whose receiver buffers much less.
pub(super) fn loopback() -> (Arc<SystemHandle>, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("loopback works");
    assert!(set_option(&listener, libc::SOL_SOCKET, libc::SO_RCVBUF, 16 * KIB));
    let sender = TcpStream::connect(listener.local_addr().expect("it is bound")).expect("it listens");
    assert!(set_option(&sender, libc::SOL_SOCKET, libc::SO_SNDBUF, 200 * KIB));
    (SystemHandle::socket(sender.into()), listener.accept().expect("it connects").0)
}

/// A loopback connection that keeps trying zero-copy sends.
fn forced() -> (Arc<SystemHandle>, TcpStream) {
    let (sender, receiver) = loopback();
    sender.zero_copy_attempts.store(1_000_000, Relaxed);
    (sender, receiver)
}

pub(super) fn pattern(seed: usize, length: usize) -> Vec<u8> {
    (0..length).map(|index| (index % 251 + index / 4093 + seed) as u8).collect()
}

/// The pattern in pooled memory, which the next buffer overwrites once this one is dropped.
fn pooled(seed: usize, length: usize) -> Bytes {
    let mut buffer = AlignedBuffer::with_stale_capacity(length);
    buffer.append(&pattern(seed, length));
    buffer.freeze()
}

pub(super) fn read_all(mut receiver: impl Read + Send + 'static) -> std::thread::JoinHandle<Vec<u8>> {
    std::thread::spawn(move || {
        let mut all = Vec::new();
        receiver.read_to_end(&mut all).expect("the sender closes in order");
        all
    })
}

impl UringEngine {
    fn finish(&mut self) -> io::Result<Output> {
        let mut completions = Vec::new();
        while completions.is_empty() {
            self.wait(None, &mut completions);
        }
        assert_eq!(completions.len(), 1);
        completions.remove(0).result
    }

    fn perform(&mut self, operation: Operation) -> Output {
        self.submit(0, operation);
        self.finish().expect("the operation succeeds")
    }

    fn send(&mut self, socket: &Arc<SystemHandle>, buffers: Vec<Bytes>) {
        let socket = Handle::System(socket.clone());
        self.perform(Operation::Send { socket, buffers });
    }

    fn await_notifications(&mut self) {
        while self.zero_copy.held_bytes > 0 {
            let until = self.system.now().after(Duration::from_millis(10));
            self.wait(Some(until), &mut Vec::new());
        }
    }

    /// Writes `buffers` to a new file with direct I/O and reads them back. Returns the bytes that each did through registered buffers.
    fn write_and_read(&mut self, buffers: Vec<Bytes>) -> (usize, usize) {
        let folder = std::env::current_exe().expect("the test has a path").with_file_name("");
        let mut options = std::fs::File::options();
        options.read(true).write(true).custom_flags(libc::O_TMPFILE | libc::O_DIRECT);
        let file = options.open(folder).expect("the build folder supports direct I/O");
        let file = Handle::System(Arc::new(SystemHandle::new(file.into(), true, 0)));
        let (expected, before) = (buffers.concat(), work_counts().registered_bytes);
        self.perform(Operation::Write {
            file: file.clone(),
            offset: 8192,
            buffers,
            durability: Durability::Sync,
        });
        let written = work_counts().registered_bytes;
        let length = expected.len() + 4096;
        let mut buffer = AlignedBuffer::with_stale_capacity(length);
        buffer.spare_mut().fill(0);
        let offset = 8192;
        let read = self.perform(Operation::Read {
            file,
            offset,
            buffer,
            length,
        });
        assert!(matches!(read, Output::Read(buffer) if buffer.as_slice() == expected));
        ((written - before) as usize, (work_counts().registered_bytes - written) as usize)
    }
}

#[test]
fn whole_and_partial_sends_arrive_intact() {
    with_engine(|mut engine| {
        let (sender, receiver) = forced();
        let (reader, mut expected) = (read_all(receiver), Vec::new());
        for round in 0..60 {
            let lengths = [&[300 * KIB][..], &[100, 0, 200 * KIB, 70_001], &[500]][round % 3];
            let mut buffers: Vec<Bytes> = lengths.iter().map(|length| pooled(round, *length)).collect();
            expected.extend(buffers.concat());
            if round % 2 == 0 {
                engine.send(&sender, std::mem::take(&mut buffers));
            }
            while buffers.iter().any(|buffer| !buffer.is_empty()) {
                let (socket, offered) = (Handle::System(sender.clone()), buffers.clone());
                let Output::Sent(mut sent) = engine.perform(Operation::SendSome { socket, buffers: offered }) else {
                    panic!("another output")
                };
                buffers
                    .iter_mut()
                    .for_each(|buffer| sent -= buffer.split_to(sent.min(buffer.len())).len());
                assert!(engine.zero_copy.held_bytes <= MIB);
            }
        }
        drop(sender);
        assert!(reader.join().expect("it reads") == expected);
        engine.await_notifications();
        assert!(
            work_counts().zero_copy_fallbacks >= 20,
            "the sends were zero-copy, and loopback copied"
        );
        assert_eq!(buffer_memory().in_use, 0);
    });
}

#[test]
fn buffers_are_held_across_close_until_the_peer_reads() {
    with_engine(|mut engine| {
        let (sender, receiver) = forced();
        engine.zero_copy.limit_bytes = 200 * KIB;
        for seed in 0..3 {
            engine.send(&sender, vec![pooled(seed, 96 * KIB)]);
        }
        assert!(Arc::try_unwrap(sender).is_ok(), "the socket can be detached or closed");
        assert_eq!(
            buffer_memory().in_use,
            192 * KIB as i64,
            "the third send exceeded the limit and copied"
        );
        let others = [7, 8, 9].map(|seed| pooled(seed, 96 * KIB));
        assert!(read_all(receiver).join().expect("it reads") == [0, 1, 2].map(|seed| pattern(seed, 96 * KIB)).concat());
        drop(others);
        engine.await_notifications();
        assert_eq!(buffer_memory().in_use, 0);
    });
}

#[test]
fn a_cancelled_send_reports_nothing_sent_and_a_reset_releases_the_rest() {
    with_engine(|mut engine| {
        let (sender, receiver) = forced();
        engine.zero_copy.limit_bytes = 64 * MIB;
        let ended = loop {
            let (socket, buffers) = (Handle::System(sender.clone()), vec![pooled(0, 128 * KIB)]);
            engine.submit(0, Operation::SendSome { socket, buffers });
            engine.cancel(0);
            if let Err(error) = engine.finish() {
                break error;
            }
        };
        assert_eq!(ended.kind(), io::ErrorKind::Interrupted);
        assert!(buffer_memory().in_use > 0);
        drop(receiver);
        engine.await_notifications();
        assert_eq!(buffer_memory().in_use, 0);
    });
}

#[test]
fn the_kernel_releases_the_buffers_of_a_closed_connection_whose_peer_never_reads() {
    with_engine(|mut engine| {
        const TCP_RTO_MAX_MS: i32 = 44;
        let (sender, _receiver) = forced();
        if !set_option(&sender.descriptor, libc::IPPROTO_TCP, TCP_RTO_MAX_MS, 1000) {
            return skip_test("before Linux 6.15, the kernel takes minutes to give up");
        }
        engine.send(&sender, vec![pooled(0, 128 * KIB)]);
        drop(sender);
        assert!(buffer_memory().in_use > 0);
        engine.await_notifications();
        assert_eq!(buffer_memory().in_use, 0);
    });
}

#[test]
fn a_ring_ends_without_waiting_for_the_peer_and_its_last_bytes_stay_intact() {
    with_engine(|mut engine| {
        let (sender, receiver) = forced();
        engine.send(&sender, vec![pooled(0, 128 * KIB)]);
        drop((sender, engine));
        let _other = pooled(1, 128 * KIB);
        assert!(read_all(receiver).join().expect("it reads") == pattern(0, 128 * KIB));
    });
}

#[test]
fn loopback_never_tries_and_a_connection_that_is_copied_stops() {
    with_engine(|mut engine| {
        for (attempts, fallbacks) in [(SystemHandle::UNEXAMINED, 0), (ATTEMPTS, ATTEMPTS)] {
            let (sender, receiver) = loopback();
            sender.zero_copy_attempts.store(attempts, Relaxed);
            let _reader = read_all(receiver);
            for seed in 0..6 {
                engine.send(&sender, vec![pooled(seed, 128 * KIB)]);
                engine.await_notifications();
            }
            assert_eq!(
                (work_counts().zero_copy_fallbacks, work_counts().zero_copy_bytes),
                (fallbacks.into(), 0)
            );
        }
    });
}

#[test]
fn only_a_peer_with_another_address_than_ours_or_loopback_may_be_remote() {
    let peers = ["10.0.0.2", "10.0.0.1", "127.0.0.2", "::ffff:127.0.0.2", "::1"];
    let remote = peers.map(|peer| may_be_remote([10, 0, 0, 1].into(), peer.parse().expect("an address")));
    assert_eq!(remote, [true, false, false, false, false]);
}

/// Only a NIC sends without a copy, and only old kernels return EINVAL, so this test supplies the completions.
#[test]
fn a_send_without_a_copy_restores_the_attempts_and_an_old_kernel_ends_them() {
    with_engine(|mut engine| {
        let ((sender, _receiver), sends) = (forced(), &mut engine.zero_copy);
        sender.zero_copy_attempts.store(ATTEMPTS, Relaxed);
        let buffers = [0, 1, 2].map(|seed| pooled(seed, 64 * KIB));
        for usage in [COPIED, COPIED, 0, COPIED, COPIED, 0] {
            let data = sends.begin(5, &sender, &buffers, 70 * KIB).expect("it is tried");
            assert_eq!(sends.complete(data, 1000, MORE), Some(5));
            assert_eq!(sends.held_bytes, 64 * KIB, "only the second buffer was taken");
            assert_eq!((sends.complete(data, usage, NOTIFICATION), sends.held_bytes), (None, 0));
        }
        assert_eq!((work_counts().zero_copy_bytes, work_counts().zero_copy_fallbacks), (2000, 4));
        let data = sends.begin(5, &sender, &buffers, 0).expect("it is tried");
        assert_eq!((sends.complete(data, -libc::EINVAL, 0), sends.held_bytes), (Some(5), 0));
        assert_eq!(sends.begin(5, &forced().0, &buffers, 0), None);
    });
}

#[test]
fn a_socket_without_zero_copy_gets_every_byte_once() {
    with_engine(|mut engine| {
        let (sender, receiver) = UnixStream::pair().expect("a socket pair");
        let (sender, reader) = (SystemHandle::socket(sender.into()), read_all(receiver));
        sender.zero_copy_attempts.store(ATTEMPTS, Relaxed);
        (0..2).for_each(|seed| engine.send(&sender, vec![pooled(seed, 500 * KIB)]));
        drop(sender);
        assert!(reader.join().expect("it reads") == [0, 1].map(|seed| pattern(seed, 500 * KIB)).concat());
        assert_eq!(work_counts().zero_copy_fallbacks, 1);
    });
}

#[test]
fn direct_io_is_registered_only_within_the_arena() {
    with_engine(|mut engine| {
        if !has_ample_locked_memory() {
            return skip_test("the locked memory limit is too low for registered buffers");
        }
        assert_eq!(engine.write_and_read(vec![pooled(0, 128 * KIB)]), (128 * KIB, 128 * KIB));
        // The registration grows.
        let _low = pooled(1, 2 * MIB);
        assert_eq!(engine.write_and_read(vec![pooled(2, MIB).slice(4096..)]), (MIB - 4096, MIB - 4096));
        let mut probe = Probe::new();
        engine.ring.submitter().register_probe(&mut probe).expect("the kernel has probes");
        let vectored = usize::from(probe.is_supported(opcode::WritevFixed::CODE)) * 192 * KIB;
        let (first, second) = (pooled(3, 128 * KIB), pooled(4, 64 * KIB));
        assert_eq!(engine.write_and_read(vec![second, first]), (vectored, 192 * KIB));
        assert_eq!(engine.write_and_read(vec![pooled(5, 128 * KIB), pooled(6, 4096)]), (0, 132 * KIB));
        assert_eq!(engine.write_and_read(vec![pooled(7, 3 * MIB)]), (0, 0), "the arena is full");
        // The kernel refuses an index that has no buffer.
        engine.ring.submitter().unregister_buffers().expect("the table exists");
        assert_eq!(engine.write_and_read(vec![pooled(8, 128 * KIB)]), (0, 0));
    });
}
