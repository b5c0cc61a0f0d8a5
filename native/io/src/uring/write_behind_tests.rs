//! Tests write-behind against the kernel: the system calls that it saves, full sockets, and errors.

use super::transfer_tests::{loopback, pattern, read_all};
use super::{UringEngine, plain_ring};
use crate::engine::Engine;
use crate::engine::handle::Handle;
use crate::system::files::VECTORS_PER_CALL;
use crate::{AlignedBuffer, Runtime, Socket, WRITE_BEHIND_BYTES, skip_test, work_counts};
use bytes::Bytes;
use std::future::{pending, ready};
use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

/// Ends a test that would hang.
const DEADLOCK: Duration = Duration::from_secs(60);

fn with_runtime(test: impl AsyncFnOnce(&Runtime)) {
    let Some(engine) = UringEngine::new().ok().filter(Engine::has_quiet_sends) else {
        return skip_test("quiet sends need io_uring and Linux 6.1");
    };
    let runtime = Runtime::over(Box::new(engine));
    let began = runtime.now();
    runtime.run(runtime.timeout(DEADLOCK, test(&runtime))).expect("the test ends");
    assert!(runtime.now().since(began) < DEADLOCK, "only the timeout woke the core");
    runtime.shutdown();
}

fn connection(runtime: &Runtime) -> (Socket, TcpStream) {
    let (near, far) = loopback();
    let socket = Socket::new(runtime.executor.clone(), Handle::System(near));
    socket.set_write_behind(true);
    (socket, far)
}

async fn receive(socket: &Socket) -> std::io::Result<usize> {
    Ok(socket.receive(AlignedBuffer::with_capacity(4096)).await?.1)
}

/// `count` buffers. A full socket takes a part of a send only if the send spans two packets, so the lengths vary.
fn message(seed: usize, count: usize) -> Vec<Bytes> {
    let length = (WRITE_BEHIND_BYTES - seed * 37 % 5000) / count;
    (0..count).map(|index| pattern(seed + index, length).into()).collect()
}

/// Sends until the socket is full, and returns what it has accepted.
async fn fill(runtime: &Runtime, socket: &Socket, buffers_per_send: usize) -> Vec<u8> {
    let mut accepted = Vec::new();
    loop {
        let buffers = message(accepted.len(), buffers_per_send);
        let offered = buffers.concat();
        let given_up = runtime.sleep(Duration::from_millis(50));
        match socket.send_some(buffers, given_up).await.expect("the connection is open") {
            0 => return accepted,
            count => accepted.extend(&offered[..count]),
        }
    }
}

#[test]
fn a_request_and_its_response_take_one_system_call() {
    with_runtime(async |runtime| {
        let (socket, mut far) = connection(runtime);
        let echo = std::thread::spawn(move || {
            let mut byte = [0];
            while far.read_exact(&mut byte).is_ok() {
                far.write_all(&byte).expect("the connection is open");
            }
        });
        let before = work_counts().ring_enters;
        for _ in 0..100 {
            socket.send(vec![Bytes::from_static(b"x")]).await.expect("the peer reads");
            assert_eq!(receive(&socket).await.expect("the peer responds"), 1);
        }
        let enters = work_counts().ring_enters - before;
        assert!((100..110).contains(&enters), "{enters} system calls");
        socket.shutdown();
        echo.join().expect("the peer's thread");
    });
}

#[test]
fn a_full_socket_delays_no_other_and_delivers_every_byte_once() {
    with_runtime(async |runtime| {
        for buffers_per_send in [1, 3] {
            let (socket, far) = connection(runtime);
            let mut expected = fill(runtime, &socket, buffers_per_send).await;

            let (other, mut other_far) = connection(runtime);
            other_far.write_all(b"x").expect("the connection is open");
            assert_eq!(receive(&other).await.expect("the peer has sent"), 1);

            let reader = read_all(far);
            for seed in 0..600 {
                let mut buffers = message(seed, buffers_per_send);
                if seed % 50 == 0 {
                    buffers.push(pattern(seed, 2 * WRITE_BEHIND_BYTES).into());
                }
                expected.extend(buffers.concat());
                socket.send(buffers).await.expect("the peer reads");
            }
            socket.flush().await.expect("the peer reads");
            socket.shutdown();
            assert!(reader.join().expect("it reads") == expected);
        }
    });
}

#[test]
fn a_blocked_send_continues_while_its_sender_only_receives() {
    with_runtime(async |runtime| {
        let (socket, mut far) = connection(runtime);
        let expected = fill(runtime, &socket, 2).await;
        let peer = std::thread::spawn(move || {
            let mut received = vec![0; expected.len()];
            far.read_exact(&mut received).expect("all bytes arrive");
            far.write_all(&[1]).expect("the connection is open");
            received == expected
        });
        assert_eq!(receive(&socket).await.expect("the peer responds"), 1);
        assert!(peer.join().expect("the peer's thread"));
    });
}

#[test]
fn a_blocked_send_releases_the_block_that_it_was_cut_from() {
    with_runtime(async |runtime| {
        let (socket, _far) = connection(runtime);
        let block = Bytes::from(pattern(0, 8 * WRITE_BEHIND_BYTES));
        loop {
            let given_up = runtime.sleep(Duration::from_millis(50));
            let sent = socket.send_some(vec![block.slice(..WRITE_BEHIND_BYTES)], given_up).await;
            if sent.expect("the connection is open") == 0 {
                break;
            }
        }
        assert!(block.is_unique());
    });
}

#[test]
fn a_small_send_of_more_buffers_than_one_call_takes_is_complete() {
    with_runtime(async |runtime| {
        let (socket, far) = connection(runtime);
        let (buffers, reader) = (message(0, 2 * VECTORS_PER_CALL), read_all(far));
        let expected: Vec<u8> = buffers.concat();
        socket.send(buffers).await.expect("the peer reads");
        socket.flush().await.expect("the peer reads");
        socket.shutdown();
        assert!(reader.join().expect("it reads") == expected);
    });
}

#[test]
fn a_failure_ends_the_receive_and_fails_the_next_send() {
    with_runtime(async |runtime| {
        let (socket, _far) = connection(runtime);
        // Only sending fails, so nothing but the engine ends the receive.
        socket.shutdown_send();
        socket.send(message(0, 1)).await.expect("the result is not known yet");
        assert_eq!(receive(&socket).await.expect("the stream ends"), 0);
        let error = socket.send_some(message(0, 1), pending()).await.expect_err("the first send failed");
        assert_eq!(error.kind(), std::io::ErrorKind::BrokenPipe);
    });
}

#[test]
fn a_sender_that_gives_up_has_sent_only_what_was_accepted() {
    with_runtime(async |runtime| {
        let (socket, far) = connection(runtime);
        socket.send(message(1, 1)).await.expect("the socket has room");
        assert_eq!(socket.send_some(message(2, 1), ready(())).await.expect("it is open"), 0);
        drop(socket.detach().await.expect("nothing is in flight"));
        assert!(read_all(far).join().expect("it reads") == message(1, 1).concat());
    });
}

#[test]
fn dropping_a_blocked_socket_closes_it() {
    with_runtime(async |runtime| {
        let (near, far) = loopback();
        let descriptor = std::sync::Arc::downgrade(&near);
        let socket = Socket::new(runtime.executor.clone(), Handle::System(near));
        socket.set_write_behind(true);
        fill(runtime, &socket, 1).await;
        drop(socket);
        while descriptor.strong_count() > 0 {
            runtime.sleep(Duration::from_millis(1)).await;
        }
        drop(far);
    });
}

#[test]
fn more_sends_than_the_ring_holds_report_their_own_results() {
    with_runtime(async |runtime| {
        let (near, far) = loopback();
        let (broken, _broken_far) = loopback();
        let clone = broken.descriptor.try_clone().expect("there are descriptors");
        TcpStream::from(clone).shutdown(Shutdown::Write).expect("it is connected");
        let mut sockets = Vec::new();
        // The failures overflow the completion queue.
        for index in 0..6000 {
            let handle = if index % 6 == 0 { &near } else { &broken };
            let socket = Socket::new(runtime.executor.clone(), Handle::System(handle.clone()));
            socket.set_write_behind(true);
            socket
                .send(vec![Bytes::from_static(b"x")])
                .await
                .expect("the result is not known yet");
            sockets.push(socket);
        }
        let reader = read_all(far);
        for (index, socket) in sockets.into_iter().enumerate() {
            assert_eq!(socket.flush().await.is_ok(), index % 6 == 0, "send {index}");
        }
        drop(near);
        assert_eq!(reader.join().expect("it reads").len(), 1000);
    });
}

#[test]
fn a_send_on_an_older_kernel_waits_for_its_result() {
    let Ok(ring) = plain_ring() else {
        return skip_test("io_uring is unavailable");
    };
    let runtime = Runtime::over(Box::new(UringEngine::over(ring).expect("eventfd works")));
    let (socket, _far) = connection(&runtime);
    socket.shutdown_send();
    assert!(runtime.run(socket.send(message(0, 1))).is_err());
    runtime.shutdown();
}
