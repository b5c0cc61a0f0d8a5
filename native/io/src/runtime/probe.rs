//! Probes whether io_uring works, by exercising everything that a node needs. Kernels and security policies may forbid the ring itself,
//! some operations, or waiting with a timeout, and the kernel version does not reveal that.

use crate::engine::EngineKind;
use crate::engine::file_options::OpenOptions;
use crate::engine::handle::DetachedHandle;
use crate::engine::time::Elapsed;
use crate::memory::buffer::AlignedBuffer;
use crate::runtime::executor::Runtime;
use crate::runtime::ring;
use crate::runtime::socket::{DetachedSocket, Socket};
use bytes::Bytes;
use std::future::Future;
use std::io;
use std::net::Ipv4Addr;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// A trial takes milliseconds. The limit is for busy machines, and ends one that hangs.
const TRIAL_LIMIT: Duration = Duration::from_secs(20);

/// The running program: a file that exists on every node.
const SOME_FILE: &str = "/proc/self/exe";

impl Runtime {
    /// The best engine that works here, and the reason as a text.
    pub fn probe() -> (EngineKind, String) {
        probe()
    }
}

/// Tries what a node does. The reason names the likely cause of a refusal.
fn probe() -> (EngineKind, String) {
    match within_limit(trial) {
        Ok(()) => (EngineKind::Uring, "io_uring works here".to_owned()),
        Err(error) => (EngineKind::Poll, format!("io_uring cannot be used: {error}")),
    }
}

/// Runs `trial` on a thread of its own. If it hangs, that thread is left behind.
fn within_limit(trial: impl FnOnce() -> io::Result<()> + Send + 'static) -> io::Result<()> {
    let (sender, receiver) = mpsc::channel();
    // This fails if the trial ends after the limit.
    crate::process::cpu::spawn_thread("probe", move || drop(sender.send(trial())))?;
    receiver.recv_timeout(TRIAL_LIMIT).unwrap_or_else(|error| {
        Err(io::Error::other(match error {
            RecvTimeoutError::Timeout => "its operations do not complete",
            RecvTimeoutError::Disconnected => "the probe panicked",
        }))
    })
}

fn trial() -> io::Result<()> {
    let runtime = Runtime::over(ring::uring()?);
    let outcome = runtime.run(use_as_a_node(&runtime));
    runtime.shutdown();
    outcome
}

/// Reads a file, sends bytes through a connection, and cancels a receive and an accept by timeouts. No packet leaves the machine. A missing
/// prerequisite, such as an address to listen on, does not count against the ring.
async fn use_as_a_node(runtime: &Runtime) -> io::Result<()> {
    let buffered = OpenOptions {
        buffered: true,
        ..OpenOptions::default()
    };
    if let Ok(file) = runtime.open(Path::new(SOME_FILE), &buffered).await {
        file.read(0, 512).await.map_err(refusal("a file read"))?;
    }
    let room = || AlignedBuffer::with_capacity(512);
    let (near, far) = UnixStream::pair()?;
    let (near, far) = (attach(runtime, near)?, attach(runtime, far)?);
    near.send(vec![b"trial"[..].into()]).await.map_err(refusal("a send"))?;
    far.receive(room()).await.map_err(refusal("a receive"))?;
    waits(runtime, "a receive", far.receive(room())).await?;
    match runtime.listen((Ipv4Addr::LOCALHOST, 0).into(), false) {
        Ok(listener) => waits(runtime, "an accept", listener.accept()).await,
        Err(_) => Ok(()),
    }
}

fn attach(runtime: &Runtime, stream: UnixStream) -> io::Result<Socket> {
    runtime.attach(DetachedSocket {
        connection: DetachedHandle::System(stream.into()),
        unread: Bytes::new(),
    })
}

/// Fails if an operation completes that should wait.
async fn waits<T>(runtime: &Runtime, name: &'static str, operation: impl Future<Output = io::Result<T>>) -> io::Result<()> {
    match runtime.timeout(Duration::from_millis(1), operation).await {
        Err(Elapsed) => Ok(()),
        Ok(Err(error)) => Err(refusal(name)(error)),
        Ok(Ok(_)) => Err(io::Error::other(format!("{name} completed although it should block"))),
    }
}

fn refusal(operation: &'static str) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{operation} failed ({error})"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_probe_that_panics_is_a_refusal() {
        let outcome = within_limit(|| panic!("this panic is part of the test"));
        assert!(outcome.expect_err("it panicked").to_string().contains("probe panicked"));
    }
}
